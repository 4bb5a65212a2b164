//! Resolves host names.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::cause::Cause;

/// Resolves a host name. `localhost` needs no resolver, which containers may lack.
pub async fn resolve(host: &str, port: u16) -> Result<Vec<SocketAddr>, Cause> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }
    if host.trim_end_matches('.').eq_ignore_ascii_case("localhost") {
        let loopback = [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)];
        return Ok(loopback.map(|address| SocketAddr::new(address, port)).to_vec());
    }
    let unknown = |why: String| Cause::NameNotFound { host: host.to_owned(), why };
    let found = tokio::net::lookup_host((host, port)).await.map_err(|err| {
        let text = err.to_string();
        unknown(text.rsplit(": ").next().unwrap_or(&text).to_lowercase())
    })?;
    let mut addresses = Vec::new();
    for address in found {
        if !addresses.contains(&address) {
            addresses.push(address);
        }
    }
    if addresses.is_empty() { Err(unknown("it has none".to_owned())) } else { Ok(addresses) }
}
