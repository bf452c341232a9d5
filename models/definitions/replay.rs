//! The trace interpreter of each system. The interpreters are generic, and this crate instantiates them because it is
//! optimized.

use std::io;

use concord_checker::registry::Source;
use concord_trace::{Reference, Replayed};

/// Replays a trace of `counter`.
pub fn counter(source: &mut dyn Source, reference: Reference) -> io::Result<Replayed> {
    concord_counter::replay::replay_against(source, reference)
}

/// Replays a trace of `stats`.
pub fn stats(source: &mut dyn Source, reference: Reference) -> io::Result<Replayed> {
    concord_stats::replay::replay_against(source, reference)
}

/// Replays a trace of `broadcast`.
pub fn broadcast(source: &mut dyn Source, reference: Reference) -> io::Result<Replayed> {
    concord_broadcast::replay::replay_against(source, reference)
}

/// Replays a trace of `causal`, which has only the correct reference.
pub fn causal(source: &mut dyn Source, _: Reference) -> io::Result<Replayed> {
    concord_causal::replay::replay(source)
}

/// Replays a trace of `pullsync`, which has only the correct reference.
pub fn pullsync(source: &mut dyn Source, _: Reference) -> io::Result<Replayed> {
    concord_pullsync::replay::replay(source)
}

/// Replays a trace of `catalog`, which has only the correct reference.
pub fn catalog(source: &mut dyn Source, _: Reference) -> io::Result<Replayed> {
    concord_catalog::replay::replay(source)
}
