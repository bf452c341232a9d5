//! TCP and TLS code that the transports share. Each transport defines its own wire format.

pub(crate) mod dialer;
pub(crate) mod listener;
pub(crate) mod sockets;
pub(crate) mod tls;

/// The addresses that a transport without certificates may use.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Access {
    /// The listener and all peers must have loopback addresses.
    #[default]
    Loopback,
    /// Any address is allowed. Whoever can reach the listener counts as a peer, and nothing is encrypted.
    Open,
}
