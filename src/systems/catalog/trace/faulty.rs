//! Replays catalog traces with defects enabled.

use std::io::{self, BufRead, Seek};

use concord_trace::Replayed;

use super::{Replay, TraceConfig};
use crate::strategy::Strategies;

/// Replays a trace with the defects in `strategies`, to see whether the trace distinguishes them from the correct code.
///
/// # Errors
/// If reading `source` fails.
pub fn replay(source: impl BufRead + Seek, strategies: Strategies) -> io::Result<Replayed> {
    concord_trace::replay(source, |words: &TraceConfig| {
        Ok(Replay::new(words, strategies))
    })
}
