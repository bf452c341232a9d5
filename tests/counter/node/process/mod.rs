//! Tests of `concord counter node`.

#[cfg(unix)]
mod cluster;
#[cfg(unix)]
mod full;
#[path = "../peer.rs"]
#[allow(dead_code, reason = "these tests use only a part")]
mod peer;
mod posts;
mod requests;
#[cfg(unix)]
mod resp;
#[cfg(unix)]
mod stopping;
