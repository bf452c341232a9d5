//! The points at which a trace can crash a node (spec 6.5).

use std::num::NonZeroU64;

/// The point within an operation at which a node crashes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CrashPoint {
    /// The node crashes between two operations.
    Idle,
    /// The node crashes while a submit appends its record to the send log.
    SendTorn {
        /// The number of bytes of the record that survive, capped at its length.
        bytes: u64,
    },
    /// The node crashes after a submit has appended its record to the send log, but before it updates the state.
    SendAfterLog,
    /// The node crashes after all writes of a submit, but before it answers.
    SendAfterState,
    /// The node crashes while it appends a received transfer to the receive log.
    ReceiveTorn {
        /// The number of bytes of the transfer that survive, capped at its length.
        bytes: u64,
    },
    /// The node crashes after storing a received transfer, but before confirming it.
    ReceiveAfterLog,
    /// The node crashes while delivering received messages, before delivery `nth` is written.
    ApplyBeforeState {
        /// The position of the interrupted delivery among those of the operation, from 1.
        nth: NonZeroU64,
    },
    /// The node crashes after writing delivery `nth` to the state record, but before removing its log entry.
    ApplyAfterState {
        /// The position of the interrupted delivery among those of the operation, from 1.
        nth: NonZeroU64,
    },
    /// The node crashes after saving a peer's acknowledgement, but before truncating the send log.
    AckBeforeTruncate,
}
