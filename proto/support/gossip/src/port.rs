//! Refuses a port that another program listens on.
//!
//! libp2p lets several processes listen on one TCP port. The system would then give each new connection to any of them.

use std::net::{IpAddr, SocketAddr};

use libp2p::Multiaddr;
use rustix::io::Errno;
use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, socket_with, sockopt};

/// Returns the first address whose port is taken.
pub(crate) fn taken(listen: &[Multiaddr]) -> Option<&Multiaddr> {
    listen.iter().find(|address| parse(&address.to_string()).is_some_and(|(at, kind)| try_to_bind(at, kind) == Err(Errno::ADDRINUSE)))
}

/// The socket of an address such as `/ip4/0.0.0.0/tcp/4001`.
fn parse(address: &str) -> Option<(SocketAddr, SocketType)> {
    let mut parts = address.split('/').skip(2);
    let ip: IpAddr = parts.next()?.parse().ok()?;
    let kind = if parts.next()? == "tcp" { SocketType::STREAM } else { SocketType::DGRAM };
    Some((SocketAddr::new(ip, parts.next()?.parse().ok()?), kind))
}

fn try_to_bind(at: SocketAddr, kind: SocketType) -> Result<(), Errno> {
    let family = if at.is_ipv6() { AddressFamily::INET6 } else { AddressFamily::INET };
    let socket = socket_with(family, kind, SocketFlags::CLOEXEC, None)?;
    if at.is_ipv6() {
        sockopt::set_ipv6_v6only(&socket, true)?;
    }
    if kind == SocketType::STREAM {
        // Closed connections of an earlier process do not matter.
        sockopt::set_socket_reuseaddr(&socket, true)?;
    }
    bind(&socket, &at)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use std::net::{TcpListener, UdpSocket};

    #[test]
    fn a_port_is_taken_while_somebody_listens_on_it() {
        let (tcp, udp) = (TcpListener::bind("127.0.0.1:0").unwrap(), UdpSocket::bind("127.0.0.1:0").unwrap());
        let addresses = [
            "/ip4/127.0.0.1/tcp/0".to_owned(),
            format!("/ip4/127.0.0.1/udp/{}/quic-v1", udp.local_addr().unwrap().port()),
            format!("/ip4/127.0.0.1/tcp/{}", tcp.local_addr().unwrap().port()),
        ];
        let listen = addresses.map(|address| address.parse::<Multiaddr>().unwrap());
        assert_eq!(taken(&listen), Some(&listen[1]));
        drop(udp);
        assert_eq!(taken(&listen), Some(&listen[2]));
        drop(tcp);
        assert_eq!(taken(&listen), None);
    }
}
