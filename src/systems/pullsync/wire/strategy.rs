//! Switches between correct framing and upstream's (spec 11).

use concord_base::{choices, strategies};

strategies! {
    /// The correct or defective framing behaviors that one side uses.
    pub struct Strategies {
        /// How a stream cut after a length prefix is reported (D9).
        pub frame_end: FrameEnd,
        /// Whether oversized messages are written (D10).
        pub oversized: Oversized,
        /// Whether bytes buffered after a range request are kept (D12).
        pub leftover: Leftover,
        /// How a short read of a body is handled.
        pub body: Body,
    }
}

choices! {
    /// The interpretation of a stream that ends right after a length prefix.
    FrameEnd {
        /// A stream that ends right after a length prefix is reported as truncated (spec 6, rule 4).
        Cut,
        /// A stream that ends right after a length prefix is reported as cleanly closed (D9).
        Clean,
    }
    /// The handling of an outgoing message above the size limit.
    Oversized {
        /// A message above the size limit is not written (spec 6).
        Refused,
        /// A message above the size limit is written, and the reader rejects it (D10).
        Written,
    }
    /// The handling of bytes that arrive together with a range request.
    Leftover {
        /// Bytes that arrive together with a range request are kept for the next read (spec 6).
        Kept,
        /// Bytes that arrive together with a range request are lost, because the reader is replaced (D12).
        Lost,
    }
    /// The handling of a body that arrives in several reads.
    Body {
        /// The reader waits until a frame's whole body has arrived (spec 6, rule 4).
        Whole,
        /// The reader treats a partly received body as complete, and pads it with zeros.
        OneRead,
    }
}

impl Strategies {
    /// The behavior that the specification requires.
    pub const CORRECT: Self = Self {
        frame_end: FrameEnd::Cut,
        oversized: Oversized::Refused,
        leftover: Leftover::Kept,
        body: Body::Whole,
    };

    /// The behavior of the upstream version that the specification describes, with all its defects.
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
