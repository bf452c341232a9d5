//! TCP and TLS code that the transports share. Each transport defines its own wire format.

pub(crate) mod dialer;
pub(crate) mod listener;
pub(crate) mod sockets;
pub(crate) mod tls;
