//! Crash points, and the writes of an operation that survive each one (spec 6.5).

use std::num::NonZeroU64;

use super::log::LogName;
use crate::replay::{Change, Output, Write};

/// The point within an operation at which a node crashes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CrashPoint {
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

impl CrashPoint {
    /// Returns the crash point's name in traces (spec 11.3).
    pub const fn name(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::SendTorn { .. } => "send_torn",
            Self::SendAfterLog => "send_after_log",
            Self::SendAfterState => "send_after_state",
            Self::ReceiveTorn { .. } => "receive_torn",
            Self::ReceiveAfterLog => "receive_after_log",
            Self::ApplyBeforeState { .. } => "apply_before_state",
            Self::ApplyAfterState { .. } => "apply_after_state",
            Self::AckBeforeTruncate => "ack_before_truncate",
        }
    }

    /// Returns the writes in `outputs` that survive a crash at this point, in order. All survive if the operation ends
    /// before the point.
    pub fn survivors(self, outputs: &[Output]) -> Vec<Write> {
        let writes = outputs.iter().filter_map(Output::as_write);
        let mut survivors = Vec::new();
        let mut deliveries = 0;
        for write in writes {
            deliveries += u64::from(is_delivery(write));
            match self.verdict(write, deliveries) {
                Verdict::Survives => survivors.push(write.clone()),
                Verdict::Last => {
                    survivors.push(write.clone());
                    return survivors;
                }
                Verdict::Torn(bytes) => {
                    survivors.extend(torn(write, bytes));
                    return survivors;
                }
                Verdict::Lost => return survivors,
            }
        }
        survivors
    }

    fn verdict(self, write: &Write, deliveries: u64) -> Verdict {
        match self {
            Self::Idle | Self::SendAfterState => Verdict::Survives,
            Self::SendTorn { bytes } if appends(write, LogName::Send) => Verdict::Torn(bytes),
            Self::SendAfterLog if appends(write, LogName::Send) => Verdict::Last,
            Self::ReceiveTorn { bytes } if appends(write, LogName::Receive) => Verdict::Torn(bytes),
            Self::ReceiveAfterLog if appends(write, LogName::Receive) => Verdict::Last,
            Self::ApplyBeforeState { nth } if deliveries == nth.get() => Verdict::Lost,
            Self::ApplyAfterState { nth } if deliveries == nth.get() => Verdict::Last,
            Self::AckBeforeTruncate if shortens(write) => Verdict::Lost,
            Self::SendTorn { .. }
            | Self::SendAfterLog
            | Self::ReceiveTorn { .. }
            | Self::ReceiveAfterLog
            | Self::ApplyBeforeState { .. }
            | Self::ApplyAfterState { .. }
            | Self::AckBeforeTruncate => Verdict::Survives,
        }
    }
}

/// The effect of a crash on one write.
enum Verdict {
    Survives,
    /// The write survives, and all later writes are lost.
    Last,
    /// Only a prefix of the write survives, with this length in bytes. All later writes are lost.
    Torn(u64),
    /// The write and all later ones are lost.
    Lost,
}

fn appends(write: &Write, to: LogName) -> bool {
    matches!(write, Write::Append { log, .. } if *log == to)
}

fn shortens(write: &Write) -> bool {
    matches!(write, Write::Truncate { .. } | Write::Overwrite { .. })
}

fn is_delivery(write: &Write) -> bool {
    matches!(
        write,
        Write::Change(Change::Delivered(_) | Change::Effect(_))
    )
}

/// Truncates an append to `kept` bytes. Returns `None` if no bytes remain.
fn torn(write: &Write, kept: u64) -> Option<Write> {
    let Write::Append { log, bytes } = write else {
        return None;
    };
    let kept = usize::try_from(kept).unwrap_or(usize::MAX);
    let bytes = bytes.slice(..kept.min(bytes.len()));
    (!bytes.is_empty()).then_some(Write::Append { log: *log, bytes })
}
