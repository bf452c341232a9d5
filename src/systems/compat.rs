//! Deprecated items. Free functions and type aliases are re-exported at their original paths.

use std::io::{self, BufRead, Seek};

use bytes::Bytes;

use crate::catalog::{Admission, Level, Memory, Settings, store};
use crate::pullsync::interval::{self, Gap, IntervalSet, InvalidRange, ParseError};
use crate::pullsync::strategy::Intervals;
use crate::pullsync::wire::{self, FrameError, Kind, Message, Reader};
use crate::replay::Replayed;
use crate::sync::Loaded;
use crate::{broadcast, catalog, causal, counter, merkle, pullsync, stats};

/// Adds a deprecated alias of an associated constant to each of the types.
macro_rules! alias {
    ($old:ident = $new:ident, $note:literal, for $($type:ty),+) => {
        $(impl $type {
            #[doc = concat!("Earlier name of [`Self::", stringify!($new), "`].")]
            #[deprecated(note = $note)]
            pub const $old: Self = Self::$new;
        })+
    };
}

alias! {
    REFERENCE = UPSTREAM, "use `UPSTREAM`",
    for broadcast::Strategies, counter::Strategies, merkle::Strategies, stats::Strategies
}

alias! {
    REMEDIED = CORRECT, "use `CORRECT`",
    for broadcast::Strategies, counter::Strategies, merkle::Strategies, stats::Strategies
}

alias! {
    REFERENCE = CORRECT, "use `CORRECT`",
    for catalog::Strategies, catalog::shell::Strategies, causal::Strategies, causal::shell::Strategies,
        pullsync::Strategies, pullsync::shell::Strategies, wire::Strategies, Intervals
}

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

impl Memory {
    /// Earlier name of [`store::faulty::lose_watermark`].
    #[doc(hidden)]
    #[deprecated(note = "use `store::faulty::lose_watermark`; no correct store does this")]
    pub fn lose_watermark(&mut self, to: u64) {
        store::faulty::lose_watermark(self, to);
    }
}

impl Settings {
    /// Earlier name of [`Settings::correct`].
    #[deprecated(note = "use `correct`")]
    pub const fn reference(level: Level, admission: Admission) -> Self {
        Self::correct(level, admission)
    }
}

/// Earlier name of [`catalog::trace::faulty::replay()`].
#[doc(hidden)]
#[deprecated(note = "use `replay`")]
pub fn replay_on(
    source: impl BufRead + Seek,
    strategies: catalog::Strategies,
) -> io::Result<Replayed> {
    catalog::trace::faulty::replay(source, strategies)
}

/// Earlier name of [`Loaded`].
#[deprecated(note = "use `Loaded`")]
pub type Held<T> = Loaded<T>;
