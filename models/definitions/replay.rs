//! The trace interpreter of each system. The interpreters are generic, and this crate instantiates them because it is
//! optimized.

use std::io;

use concord_checker::registry::Source;
use concord_systems::replay::{Reference, Replayed};

/// Replays a trace of `counter`.
pub fn counter(source: &mut dyn Source, reference: Reference) -> io::Result<Replayed> {
    concord_systems::counter::replay::replay_against(source, reference)
}

/// Replays a trace of `stats`.
pub fn stats(source: &mut dyn Source, reference: Reference) -> io::Result<Replayed> {
    concord_systems::stats::replay::replay_against(source, reference)
}

/// Replays a trace of `broadcast`.
pub fn broadcast(source: &mut dyn Source, reference: Reference) -> io::Result<Replayed> {
    concord_systems::broadcast::replay::replay_against(source, reference)
}

/// Replays a trace of `causal`, which has only the correct reference.
pub fn causal(source: &mut dyn Source, _: Reference) -> io::Result<Replayed> {
    concord_systems::causal::replay::replay(source)
}

/// Replays a trace of `pullsync`, which has only the correct reference.
pub fn pullsync(source: &mut dyn Source, _: Reference) -> io::Result<Replayed> {
    concord_systems::pullsync::replay::replay(source)
}

/// Replays a trace of `catalog`, which has only the correct reference.
pub fn catalog(source: &mut dyn Source, _: Reference) -> io::Result<Replayed> {
    concord_systems::catalog::replay::replay(source)
}
