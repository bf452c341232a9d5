//! Replays catalog traces with defects enabled.

use std::io::{self, BufRead, Seek};

use super::{Replay, TraceConfig};
use crate::catalog::strategy::Strategies;
use crate::replay::{self, Replayed};

/// Replays a trace with the defects in `strategies`, to see whether the trace distinguishes them from the correct code.
///
/// # Errors
/// If reading `source` fails.
pub fn replay(source: impl BufRead + Seek, strategies: Strategies) -> io::Result<Replayed> {
    replay::replay(source, |words: &TraceConfig| {
        Ok(Replay::new(words, strategies))
    })
}
