//! Replays on code with defects.

use std::io::{self, BufRead, Seek};

use super::{Replay, Words};
use crate::catalog::strategy::Strategies;
use crate::replay::{self, Replayed};

/// Replays a trace on a variant, to see whether the trace distinguishes it from the correct code.
///
/// # Errors
/// If reading `source` fails.
pub fn replay(source: impl BufRead + Seek, strategies: Strategies) -> io::Result<Replayed> {
    replay::replay(source, |words: &Words| Ok(Replay::new(words, strategies)))
}
