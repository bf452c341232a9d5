//! Outgoing TCP connections, and the loopback restriction for nodes without certificates.

use std::io;
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::time::Duration;

/// Connects to the first address that answers.
pub(super) fn connect(address: impl ToSocketAddrs, timeout: Duration) -> io::Result<TcpStream> {
    let mut last = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    for address in address.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, timeout) {
            Ok(socket) => return Ok(socket),
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// Connects to `address` only if every address that it resolves to is a loopback address.
pub(crate) fn connect_loopback(address: &str, timeout: Duration) -> io::Result<TcpStream> {
    let resolved: Vec<_> = address.to_socket_addrs()?.collect();
    resolved.iter().try_for_each(require_loopback)?;
    connect(&resolved[..], timeout)
}

pub(crate) fn require_loopback(address: &SocketAddr) -> io::Result<()> {
    if is_loopback(address) {
        return Ok(());
    }
    let why = "without certificates only loopback addresses are allowed";
    Err(io::Error::new(io::ErrorKind::PermissionDenied, why))
}

/// Returns the first address among `local` and `peers` that is not a loopback address.
pub(crate) fn exposed<'a>(
    local: SocketAddr,
    mut peers: impl Iterator<Item = &'a str>,
) -> Option<String> {
    if !is_loopback(&local) {
        return Some(local.to_string());
    }
    // A name that does not resolve yet passes; `connect_loopback` checks it again.
    let is_remote = |address: &&str| {
        let resolved = address.to_socket_addrs();
        resolved.is_ok_and(|mut resolved| !resolved.all(|at| is_loopback(&at)))
    };
    peers.find(is_remote).map(str::to_owned)
}

fn is_loopback(address: &SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

#[cfg(test)]
mod tests {
    /// Checks that non-loopback addresses are reported. Opens no connection.
    #[test]
    fn non_loopback_addresses_are_reported() {
        let exposed = |listens: &str, peers: &[&str]| {
            super::exposed(listens.parse().expect("an address"), peers.iter().copied())
        };
        assert_eq!(exposed("127.0.0.1:1", &["127.0.0.2:1", "[::1]:1"]), None);
        assert_eq!(exposed("[::1]:1", &["[::ffff:127.0.0.1]:1"]), None);
        assert_eq!(exposed("0.0.0.0:1", &[]).as_deref(), Some("0.0.0.0:1"));
        let peers = ["127.0.0.1:1", "192.0.2.1:1"];
        assert_eq!(exposed("127.0.0.1:1", &peers).as_deref(), Some(peers[1]));
    }
}
