//! The broadcaster on its gossip transport.

mod bad_peers;
#[cfg(target_os = "linux")]
mod burst;
mod gossip;
mod heartbeats;
mod limits;
mod losses;
