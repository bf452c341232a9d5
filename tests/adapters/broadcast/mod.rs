//! The broadcaster on its gossip transport.

#[cfg(target_os = "linux")]
mod burst;
mod gossip;
mod heartbeats;
