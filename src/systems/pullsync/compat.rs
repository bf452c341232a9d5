//! Deprecated items. Free functions are re-exported at their original paths.

use bytes::Bytes;
use concord_base::alias;

use crate::interval::{self, Gap, IntervalSet, InvalidRange, ParseError};
use crate::strategy::Intervals;
use crate::wire::{self, FrameError, Kind, Message, Reader};
use crate::{Strategies, shell};

alias!(REFERENCE = CORRECT, "use `CORRECT`", for Strategies, shell::Strategies, wire::Strategies, Intervals);

impl IntervalSet {
    /// Earlier name of [`interval::faulty::add`].
    #[doc(hidden)]
    #[deprecated(note = "use `add`")]
    pub fn add_by(&mut self, from: u64, to: u64, how: Intervals) -> Result<(), InvalidRange> {
        interval::faulty::add(self, from, to, how)
    }

    /// Earlier name of [`interval::faulty::merge`].
    #[doc(hidden)]
    #[deprecated(note = "use `merge`")]
    pub fn merge_by(&mut self, other: &Self, how: Intervals) {
        interval::faulty::merge(self, other, how);
    }

    /// Earlier name of [`interval::faulty::next`].
    #[doc(hidden)]
    #[deprecated(note = "use `next`")]
    pub fn next_by(&self, ceiling: Option<u64>, how: Intervals) -> Gap {
        interval::faulty::next(self, ceiling, how)
    }

    /// Earlier name of [`interval::faulty::decode_into`].
    #[doc(hidden)]
    #[deprecated(note = "use `decode`")]
    pub fn decode_into(&mut self, text: &[u8], how: Intervals) -> Result<(), ParseError> {
        interval::faulty::decode_into(self, text, how)
    }
}

impl Reader {
    /// Earlier name of [`wire::faulty::next`].
    #[doc(hidden)]
    #[deprecated(note = "use `next`")]
    pub fn next_by(
        &mut self,
        kind: Kind,
        how: &wire::Strategies,
    ) -> Result<Option<Message>, FrameError> {
        wire::faulty::next(self, kind, how)
    }

    /// Earlier name of [`wire::faulty::end`].
    #[doc(hidden)]
    #[deprecated(note = "use `end`")]
    pub fn end_by(&self, how: &wire::Strategies) -> FrameError {
        wire::faulty::end(self, how)
    }
}

/// Earlier name of [`wire::faulty::frame()`].
#[doc(hidden)]
#[deprecated(note = "use `frame`")]
pub fn frame_by(message: &Message, how: &wire::Strategies) -> Result<Bytes, FrameError> {
    wire::faulty::frame(message, how)
}
