//! `maintain`, `defrag --rolling` and `wait` twice at once, killed, and with members that are full, paused, slow or
//! unreachable.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;

use super::{MEBIBYTE, advertise, error, ours, raise_alarm, run, run_at, with_endpoints};
use crate::quorum::{leader, without_quorum};
use crate::support::etcd::Cluster;
use crate::support::live::Live;
use crate::support::run::in_parallel;
use crate::support::{Etcd, Fake, relay, retry_until_success};

/// Both commands, such that they defragment every member.
const COMMANDS: [&str; 2] = ["defrag --rolling", "maintain --rule dbSize>0"];

/// The ID of the lease that is the lock.
const LOCK: i64 = i64::from_be_bytes(*b"\0defrag\0");

/// The ends of the paths of two RPCs in HPACK's Huffman code.
const DEFRAGMENT: &[u8] = b"\x10\xac\x5f\x2c\xb6\x0e\x6a\x4b\x52\x7f";
const MOVE_LEADER: &[u8] = b"\x10\xac\x68\x3f\x72\xe7\x28\xe4\x2d\x9f";

/// A relay in front of a member that holds back a request, so that a test can act at exactly that point.
struct Breakpoint(Arc<Mutex<Option<Trigger>>>);

struct Trigger {
    path: &'static [u8],
    reached: Sender<()>,
    resume: Receiver<()>,
}

impl Breakpoint {
    fn before(cluster: &mut Cluster, member: usize) -> Self {
        let trigger = Arc::<Mutex<Option<Trigger>>>::default();
        let shared = Arc::clone(&trigger);
        let front = relay::observing(address(&cluster.members[member]), move |bytes| {
            let matches =
                |it: &mut Trigger| bytes.windows(it.path.len()).any(|part| part == it.path);
            let found = shared.lock().expect("a lock is poisoned").take_if(matches);
            if let Some(Trigger { reached, resume, .. }) = found {
                let _ = (reached.send(()), resume.recv());
            }
        });
        advertise(cluster, member, front);
        Self(trigger)
    }

    /// Runs a command until it sends a request, which is held back until the second result is dropped.
    fn run_until(&self, path: &'static [u8], cluster: &Cluster, line: &str) -> (Live, Sender<()>) {
        let ((reached, is_reached), (hold, resume)) = (channel(), channel());
        *self.0.lock().expect("a lock is poisoned") = Some(Trigger { path, reached, resume });
        let job = Live::start(run(cluster, line));
        let was_sent = is_reached.recv_timeout(Duration::from_secs(90)).is_ok();
        assert!(was_sent, "{line}: {}{}", job.stdout(), job.stderr());
        (job, hold)
    }
}

fn address(member: &Etcd) -> SocketAddr {
    member.address().parse().expect("invalid address")
}

/// Returns the times at which a member started (1) and finished (-1) a defragmentation, from its log.
fn defragmentations(member: &Etcd) -> Vec<(String, i32)> {
    let log = std::fs::read_to_string(member.data().with_file_name("log")).expect("no log");
    let event = |line: &str| {
        let entry: Value = serde_json::from_str(line).ok()?;
        let change = match entry["msg"].as_str()? {
            "starting defragment" => 1,
            "finished defragment" => -1,
            _ => return None,
        };
        Some((entry["ts"].to_string(), change))
    };
    log.lines().filter_map(event).collect()
}

/// `EXCLUSION_ROUNDS` sets the number of rounds.
#[test]
fn simultaneous_jobs_on_a_full_cluster_defragment_one_member_at_a_time() {
    let rounds =
        std::env::var("EXCLUSION_ROUNDS").map_or(2, |it| it.parse().expect("not a number"));
    let cluster = Cluster::start(3);
    for key in 0..4 {
        cluster.members[0].put(&[key], &vec![b'v'; MEBIBYTE]);
    }
    for round in 1..=rounds {
        raise_alarm(&cluster.members[0], "NOSPACE");
        let waits = Live::start(run(&cluster, "wait cluster --for no-alarm --timeout 5m"));
        let jobs = [COMMANDS[1], COMMANDS[1], COMMANDS[0]];
        in_parallel(jobs, |line| ours(&cluster, line).assert_succeeds());
        let mut events: Vec<_> = cluster.members.iter().flat_map(defragmentations).collect();
        assert_eq!(events.len(), 2 * 3 * jobs.len() * round);
        events.sort();
        let mut running = 0;
        for (time, change) in events {
            running += change;
            assert!(running <= 1, "round {round}: two defragmentations at {time}");
        }
        assert_eq!(waits.end().status, 0);
        ours(&cluster, "alarm list").assert_prints("");
        ours(&cluster, "lease list").assert_prints("found 0 leases\n");
    }
}

#[test]
fn the_lock_of_a_killed_job_excludes_others_until_it_expires() {
    // The first holds the lease from before the alarm, the second a marker.
    in_parallel(COMMANDS.into_iter().zip([false, true]), |(command, is_full)| {
        let mut cluster = Cluster::start(3);
        let breakpoint = Breakpoint::before(&mut cluster, 0);
        if is_full {
            raise_alarm(&cluster.members[1], "NOSPACE");
        }
        let line = format!("{command} --only m0 --move-leader=false");
        let (job, _hold) = breakpoint.run_until(DEFRAGMENT, &cluster, &line);
        assert_eq!(job.end_with_signal(Signal::KILL).status, 128 + 9);
        raise_alarm(&cluster.members[1], "NOSPACE");
        ours(&cluster, "defrag --rolling --gate-timeout 3s")
            .assert_fails(1, "another rolling defragmentation is running");
        ours(&cluster, "maintain").assert_succeeds();
        ours(&cluster, "put key value").assert_prints("OK\n");
    });
}

#[test]
fn a_job_copes_with_a_lost_lock_a_lost_request_and_a_signal() {
    let mut cluster = Cluster::start(3);
    let breakpoint = Breakpoint::before(&mut cluster, 0);
    retry_until_success(|| ours(&cluster, "move-leader m0"));
    let (mut job, hold) = breakpoint.run_until(MOVE_LEADER, &cluster, "defrag --rolling --only m0");
    let revoke = || ours(&cluster, &format!("lease revoke {LOCK:x}")).assert_succeeds();
    revoke();
    cluster.members[1].grant(LOCK, 600);
    drop(hold);
    job.wait_for_error("another rolling defragmentation is running");
    assert_eq!(defragmentations(&cluster.members[0]), []);
    revoke();
    let end = job.end();
    assert!(end.status == 0 && end.stdout.ends_with("; 1 of 3 members defragmented\n"), "{end:?}");

    // The request of a follower is lost, and etcd-defrag continues after an error.
    let (job, _hold) =
        breakpoint.run_until(DEFRAGMENT, &cluster, "maintain --cluster --command-timeout 3s");
    let end = job.end();
    assert_eq!(
        (end.status, end.stdout.matches("Finished defragmenting").count()),
        (1, 2),
        "{end:?}"
    );

    // An interrupted job removes its marker.
    raise_alarm(&cluster.members[0], "NOSPACE");
    let (job, _hold) = breakpoint.run_until(DEFRAGMENT, &cluster, COMMANDS[1]);
    let alarms = || ours(&cluster, "alarm list").text().lines().count();
    assert_eq!(alarms(), 2);
    let end = job.end_with_signal(Signal::TERM);
    assert!(
        end.stderr.ends_with("Error: interrupted while defragmenting the members\n"),
        "{end:?}"
    );
    assert_eq!((end.status, alarms()), (128 + 15, 1));
}

#[test]
fn a_job_ends_if_its_member_is_paused_or_dies_behind_a_load_balancer() {
    let mut cluster = Cluster::start(1);
    let breakpoint = Breakpoint::before(&mut cluster, 0);
    for (command, dies) in COMMANDS.into_iter().zip([false, true]) {
        let line = format!("{command} --gate-timeout 3s --command-timeout 3s");
        let (job, hold) = breakpoint.run_until(DEFRAGMENT, &cluster, &line);
        if dies {
            cluster.kill(0);
        } else {
            cluster.members[0].freeze();
        }
        drop(hold);
        let end = job.end();
        assert!(
            end.status == 1 && end.stderr.contains("(the member stopped responding)"),
            "{end:?}"
        );
        assert!(end.stderr.ends_with("Error: 1 member could not be defragmented\n"), "{end:?}");
        assert!(!end.stdout.contains("no active alarms"), "{end:?}");
        cluster.members[0].restart();
    }
    let (job, _hold) = breakpoint.run_until(DEFRAGMENT, &cluster, "defrag --rolling --timeout 6s");
    let end = job.end();
    assert!(end.status == 124 && end.stderr.contains(") has not finished; "), "{end:?}");
    assert!(
        end.stderr.ends_with("timed out after 6s while defragmenting the members\n"),
        "{end:?}"
    );
}

#[test]
fn the_timeout_ends_each_command_that_waits_for_a_paused_member() {
    let cluster = Cluster::start(3);
    let leader = leader(&cluster);
    cluster.members[(leader + 1) % 3].freeze();
    let wait = "wait cluster --for healthy";
    let killed = Live::start(run(&cluster, &format!("{wait} --timeout 10m")));
    let others = [wait, wait, "defrag --cluster", "endpoint hashkv --cluster --compare"];
    in_parallel(COMMANDS.into_iter().chain(others), |command| {
        let line = format!("{command} --timeout 2s --command-timeout 10m --dial-timeout 10m");
        let outcome = run_at(&cluster.members[leader], &line);
        assert!(outcome.status == 124 && error(&outcome).contains("timed out"), "{outcome}");
    });
    assert_eq!(killed.end_with_signal(Signal::TERM).status, 128 + 15);
}

#[test]
fn members_that_are_only_unreachable_are_not_to_be_restarted() {
    let mut cluster = Cluster::start(3);
    let nowhere = Fake::refusing();
    for member in [1, 2] {
        advertise(&mut cluster, member, nowhere.address());
    }
    retry_until_success(|| ours(&cluster, "move-leader m1"));
    let forwarded = |line: &str| run_at(&cluster.members[0], line);
    in_parallel(COMMANDS, |command| {
        let outcome = forwarded(&format!("{command} --gate-timeout 1s"));
        let hint = "hint: the cluster has a quorum, but only 1 of 3 voting members can be reached";
        assert!(outcome.status == 1 && outcome.said().contains(hint), "{outcome}");
    });
    let text = forwarded("wait cluster --for quorum").assert_succeeds().text();
    assert!(text.contains("1 of 3 voting members respond, m1 leads"), "{text}");
    let text = forwarded("doctor -w json").text();
    assert!(text.contains("the read proves that a quorum is running"), "{text}");
    assert!(!text.contains("restart") && !text.contains("member remove"), "{text}");
    ours(&cluster, "defrag --rolling").assert_succeeds();
}

/// Returns the address of a relay that delays all data from clients.
fn slow_link(server: SocketAddr, delay: Duration) -> SocketAddr {
    let listener = TcpListener::bind(("127.0.0.1", 0)).expect("could not bind a port");
    let address = listener.local_addr().expect("no local address");
    let forward = move |mut client: TcpStream| -> io::Result<()> {
        let mut server = TcpStream::connect(server)?;
        let (mut from_server, mut to_client) = (server.try_clone()?, client.try_clone()?);
        thread::spawn(move || io::copy(&mut from_server, &mut to_client));
        let (queue, queued) = channel::<(Instant, Vec<u8>)>();
        thread::spawn(move || {
            queued.into_iter().try_for_each(|(received, bytes)| {
                sleep(delay.saturating_sub(received.elapsed()));
                server.write_all(&bytes)
            })
        });
        let mut bytes = [0; 4096];
        while let length @ 1.. = client.read(&mut bytes)? {
            let _ = queue.send((Instant::now(), bytes[..length].to_vec()));
        }
        Ok(())
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            thread::spawn(move || forward(client));
        }
    });
    address
}

#[test]
fn a_member_is_not_blamed_for_a_slow_link() {
    let mut cluster = Cluster::start(1);
    let relay = slow_link(address(&cluster.members[0]), Duration::from_millis(1050));
    advertise(&mut cluster, 0, relay);
    in_parallel(
        ["defrag --rolling --dry-run", "wait cluster --for healthy --timeout 1m"],
        |line| {
            let line = format!("{line} --dial-timeout 20s --command-timeout 20s");
            with_endpoints(&format!("http://{relay}"), &line).outcome().assert_succeeds();
        },
    );
}

#[test]
fn a_missing_leader_is_reported_instead_of_invalid_syntax_or_a_lagging_learner() {
    let (_cluster, endpoint) = without_quorum();
    in_parallel(
        ["move-leader m1", "member remove m1", "member promote 1 --wait --timeout 1s"],
        |line| {
            let outcome =
                with_endpoints(&endpoint, &format!("{line} --command-timeout 2s")).outcome();
            let text = outcome.said();
            assert!(![0, 124].contains(&outcome.status), "{outcome}");
            assert!(!text.contains("invalid syntax") && !text.contains("in sync"), "{outcome}");
            assert!(line.contains("remove") || text.contains("no leader"), "{outcome}");
        },
    );
}
