//! Where correct frames and those of upstream differ (11).

use serde::Serialize;

use crate::choices::choices;

/// The choices of one side's frames.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// D9.
    pub frame_end: FrameEnd,
    /// D10.
    pub oversized: Oversized,
    /// D12.
    pub leftover: Leftover,
    /// A defect of our own.
    pub body: Body,
}

choices! {
    /// A stream that ends right behind the length of a frame.
    FrameEnd {
        /// It was cut (6, rule 4).
        Cut,
        /// It came to its end (D9).
        Clean,
    }
    /// A body that no reader accepts.
    Oversized {
        /// It is not written (6).
        Refused,
        /// It is written (D10).
        Written,
    }
    /// What arrives together with the range of a request.
    Leftover {
        /// It is read next (6).
        Kept,
        /// It is lost, as the reader is replaced (D12).
        Lost,
    }
    /// A body that arrives in several pieces.
    Body {
        /// It is waited for (6, rule 4).
        Whole,
        /// What is there of it is taken, and zeros for the rest, as by a read whose count nobody looks at.
        OneRead,
    }
}

impl Strategies {
    /// What the spec demands.
    pub const CORRECT: Self = Self {
        frame_end: FrameEnd::Cut,
        oversized: Oversized::Refused,
        leftover: Leftover::Kept,
        body: Body::Whole,
    };

    /// The version that was studied, with no remedy.
    pub const UPSTREAM: Self = Self {
        frame_end: FrameEnd::Clean,
        oversized: Oversized::Written,
        leftover: Leftover::Lost,
        body: Body::Whole,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
