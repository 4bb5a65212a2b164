//! Two name servers. The first label of a name selects how they respond.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use hickory_proto::op::{Message, MessageType, ResponseCode};
use hickory_proto::rr::rdata::{A, AAAA, CNAME, SRV};
use hickory_proto::rr::{Name, RData, Record, RecordType};

use super::ADDRESS;

pub const FIRST: &str = "127.0.0.53";
pub const SECOND: &str = "127.0.0.54";

/// Offsets of the low bytes of the record counts in a header.
const ANSWERS: usize = 7;
const AUTHORITIES: usize = 9;
const ADDITIONALS: usize = 11;

/// The zone `corp.test`, whose hosts are this machine.
#[derive(Default)]
pub struct Zone {
    /// The port in SRV records.
    port: u16,
    queries: Mutex<BTreeSet<String>>,
    first_asked: Mutex<BTreeMap<String, Instant>>,
}

impl Zone {
    /// Starts the servers, which run until the program ends.
    pub fn serve(port: u16) -> Arc<Self> {
        let zone = Arc::new(Self { port, ..Self::default() });
        for server in [FIRST, SECOND] {
            zone.listen(server);
        }
        zone
    }

    pub fn listen(self: &Arc<Self>, server: &'static str) {
        let udp = UdpSocket::bind(format!("{server}:53")).expect("could not bind port 53");
        let tcp = TcpListener::bind(format!("{server}:53")).expect("could not bind port 53");
        let zone = Arc::clone(self);
        thread::spawn(move || {
            let mut query = [0; 1500];
            while let Ok((length, client)) = udp.recv_from(&mut query) {
                for packet in zone.respond(server, "udp", &query[..length]) {
                    // The client may have closed its socket.
                    let _ = udp.send_to(&packet, client);
                }
            }
        });
        let zone = Arc::clone(self);
        thread::spawn(move || {
            for stream in tcp.incoming().flatten() {
                let _ = zone.respond_on(server, stream);
            }
        });
    }

    /// Returns the distinct queries since the last call.
    pub fn take_queries(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.queries.lock().expect("a lock is poisoned"))
    }

    fn respond_on(&self, server: &str, mut stream: TcpStream) -> io::Result<()> {
        let mut length = [0; 2];
        stream.read_exact(&mut length)?;
        let mut query = vec![0; u16::from_be_bytes(length).into()];
        stream.read_exact(&mut query)?;
        let packet = self.respond(server, "tcp", &query).concat();
        let length = u16::try_from(packet.len()).map_err(io::Error::other)?;
        stream.write_all(&[&length.to_be_bytes(), &packet[..]].concat())
    }

    fn respond(&self, server: &str, protocol: &str, query: &[u8]) -> Vec<Vec<u8>> {
        let mut message = Message::from_vec(query).expect("invalid query");
        let (owner, kind) = (message.queries[0].name().clone(), message.queries[0].query_type());
        let (name, edns) = (owner.to_ascii().to_lowercase(), message.edns.take().is_some());
        let logged = format!("{server} {protocol} {kind} {name} edns={edns}");
        self.queries.lock().expect("a lock is poisoned").insert(logged);
        let host = name.trim_start_matches("_etcd-client._tcp.");
        let label = host.split('.').next().unwrap_or_default();
        let in_zone = name.ends_with(".corp.test.") && !label.starts_with('_');
        let behavior = match label.split_once('-') {
            Some(("outside", how)) if !in_zone => how,
            _ if !in_zone => "nxdomain",
            Some(("first", how)) if server == FIRST => how,
            Some(("v4", how)) if kind == RecordType::A => how,
            Some(("v6", how)) if kind == RecordType::AAAA => how,
            Some(("udp", how)) if protocol == "udp" => how,
            Some(("briefly", how)) if self.age(&name) < Duration::from_secs(1) => how,
            _ => label,
        };
        message.metadata.message_type = MessageType::Response;
        message.metadata.recursion_available = behavior != "lame";
        message.metadata.truncation = behavior == "truncated";
        match behavior {
            "nxdomain" => message.metadata.response_code = ResponseCode::NXDomain,
            "servfail" => message.metadata.response_code = ResponseCode::ServFail,
            "refused" => message.metadata.response_code = ResponseCode::Refused,
            "empty" | "lame" => {}
            _ => {
                let records = self.records(kind, behavior).into_iter();
                message
                    .add_answers(records.map(|data| Record::from_rdata(owner.clone(), 60, data)));
            }
        }
        packets(message.to_vec().expect("could not encode the response"), behavior)
    }

    fn records(&self, kind: RecordType, behavior: &str) -> Vec<RData> {
        let etcd = Name::from_ascii("etcd.corp.test.").expect("invalid name");
        let local = Ipv4Addr::LOCALHOST;
        match (kind, behavior) {
            (RecordType::A, "alias") => vec![RData::CNAME(CNAME(etcd)), RData::A(A(local))],
            // Without a route, global, and local.
            (RecordType::A, "several") => {
                [Ipv4Addr::new(10, 9, 9, 8), ADDRESS, local].map(|ip| RData::A(A(ip))).into()
            }
            (RecordType::A, _) => vec![RData::A(A(local))],
            (RecordType::AAAA, _) => vec![RData::AAAA(AAAA(local.to_ipv6_mapped()))],
            (RecordType::SRV, _) => vec![RData::SRV(SRV::new(0, 0, self.port, etcd))],
            _ => Vec::new(),
        }
    }

    /// Returns the time since the first query for a name.
    fn age(&self, name: &str) -> Duration {
        let mut times = self.first_asked.lock().expect("a lock is poisoned");
        times.entry(name.to_owned()).or_insert_with(Instant::now).elapsed()
    }
}

/// Returns the packets to send for a response.
fn packets(mut packet: Vec<u8>, behavior: &str) -> Vec<Vec<u8>> {
    const CUT_RECORD: &[u8] = b"\x05ab";
    let options = |high_code| [0, 0, 41, 4, 208, high_code, 0, 0, 0, 0, 0];
    let mut append = |section: usize, records: &[&[u8]]| {
        for record in records {
            packet[section] += 1;
            packet.extend(*record);
        }
    };
    match behavior {
        "truncated" | "badanswer" => append(ANSWERS, &[CUT_RECORD]),
        "badauthority" => append(AUTHORITIES, &[CUT_RECORD]),
        "badadditional" => append(ADDITIONALS, &[CUT_RECORD]),
        "twoopt" => append(ADDITIONALS, &[&options(0), &options(1)]),
        "badversion" => append(ADDITIONALS, &[&options(1)]),
        "noise" => return vec![packet[..5].to_vec(), packet[..14].to_vec(), packet],
        "silent" => return Vec::new(),
        _ => {}
    }
    vec![packet]
}
