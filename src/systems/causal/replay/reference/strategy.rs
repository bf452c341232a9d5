//! Switches between correct and defective behavior: one for each defect that upstream still has (spec 9).

use concord_base::{choices, strategies};

strategies! {
    /// The correct or defective behaviors that a node uses. The interpreter uses [`Strategies::CORRECT`].
    pub struct Strategies {
        /// How already delivered messages are recognized (upstream defect D1).
        pub duplicates: Duplicates,
        /// The order of the disk writes when a message is submitted (upstream defects D2, D31).
        pub submit_order: SubmitOrder,
        /// The order of the disk writes when a message is delivered (upstream defect D5).
        pub delivery_order: DeliveryOrder,
        /// How undecodable input is handled (upstream defect D6).
        pub malformed: Malformed,
        /// How recovery handles an incomplete record at the end of a log (upstream defects D7, D8).
        pub torn_tail: TornTail,
        /// Whether entries are removed from a log atomically (upstream defect D9).
        pub removal: Removal,
        /// Whether the clock is saved atomically (upstream defect D10).
        pub clock_save: ClockSave,
        /// Whether one unresponsive peer blocks transfers to the others (upstream defect D12).
        pub sending: Sending,
        /// How the scan of the receive log handles an entry that is not yet deliverable (upstream defect D16).
        pub waiting_entry: WaitingEntry,
        /// Whether delivered entries are removed from the receive log (upstream defect D17).
        pub delivered_entries: DeliveredEntries,
        /// How clock overflow is handled (upstream defect D18).
        pub overflow: Overflow,
        /// How an OR-set add is identified (upstream defects D27, D28).
        pub identity: Identity,
        /// The effect of removing an OR-set element that is absent (upstream defect D29).
        pub absent: Absent,
        /// Whether received messages are checked for group membership (upstream defect D33).
        pub membership: Membership,
    }
}

choices! {
    /// The condition under which a message is a duplicate.
    Duplicates {
        /// A message is a duplicate if its sequence number is at most the receiver's clock entry for its sender (spec
        /// 2, rule 4).
        AtOrBelow,
        /// A message is a duplicate only if its sequence number equals the receiver's clock entry for its sender, and
        /// all its dependencies are delivered (upstream defect D1).
        EqualOnly,
    }
    /// The order of the disk writes when a message is submitted.
    SubmitOrder {
        /// A submit writes the send log first, then the clock and the OR-sets (spec 6.2).
        LogFirst,
        /// A submit writes the node's clock entry first, then the send log, then the OR-sets (upstream defect D2).
        ClockFirst,
        /// A submit writes the clock and the OR-sets first, then the send log (upstream defect D31).
        StateFirst,
    }
    /// The order of the disk writes when a message is delivered.
    DeliveryOrder {
        /// A delivery writes the OR-sets and the clock atomically, then removes the log entry (spec 6.4).
        Together,
        /// A delivery writes the OR-sets, then the clock separately, then removes the log entry (upstream defect D5).
        EffectFirst,
    }
    /// The handling of received bytes that cannot be decoded.
    Malformed {
        /// A transfer with undecodable bytes is refused (spec 6.3).
        Refused,
        /// Undecodable bytes are stored, and crash the node when it tries to deliver them. So does a payload that is
        /// not a valid operation (upstream defect D6).
        Fatal,
    }
    /// How recovery handles an incomplete record at the end of a log.
    TornTail {
        /// Recovery removes an incomplete record at the end of a log (spec 6.6).
        Cut,
        /// Recovery keeps an incomplete record at the end of a log, so the next append is concatenated to it (upstream
        /// defects D7, D8).
        Kept,
    }
    /// How entries are removed from a log.
    Removal {
        /// Log entries are removed in one atomic write (spec 6.1).
        Atomic,
        /// Log entries are removed in two writes: the remaining ones are copied to the front, then the file is
        /// truncated (upstream defect D9).
        InPlace,
    }
    /// How the clock is saved.
    ClockSave {
        /// The clock is saved atomically, together with the OR-sets and the ack cursors.
        Atomic,
        /// The clock is saved in a separate file that is overwritten in place, so a crash may leave only a prefix
        /// (upstream defect D10).
        InPlace,
    }
    /// How a node schedules transfers to its peers.
    Sending {
        /// Messages are sent to each peer independently of the other peers.
        Independent,
        /// Messages are sent to one peer after another, so a peer that never confirms blocks the later ones (upstream
        /// defect D12).
        InTurn,
    }
    /// How the scan of the receive log handles an entry with an undelivered dependency.
    WaitingEntry {
        /// The scan of the receive log skips an entry that is not yet deliverable.
        Passed,
        /// The scan of the receive log retries an undeliverable entry forever (upstream defect D16).
        LookedAtForever,
    }
    /// Whether a delivered entry is removed from the receive log.
    DeliveredEntries {
        /// A delivered entry is removed from the receive log.
        Removed,
        /// A delivered entry stays in the receive log (upstream defect D17).
        Kept,
    }
    /// The result of a submit at the maximum clock value.
    Overflow {
        /// A submit fails if the node's clock entry is at its maximum (spec 2, rule 3).
        Refused,
        /// A submit wraps the node's clock entry from its maximum to 0 (upstream defect D18).
        Wraps,
    }
    /// The identity of an OR-set add.
    Identity {
        /// An OR-set add is identified by the sender and sequence number of its message.
        Dot,
        /// An OR-set add is identified only by its tag, which may be reused (upstream defects D27, D28).
        Tag,
    }
    /// The effect of removing an OR-set element that is absent.
    Absent {
        /// Removing an absent OR-set element has no effect.
        Ignored,
        /// Removing an absent OR-set element crashes the node (upstream defect D29).
        Fatal,
    }
    /// Whether a receive checks that the sender and the clock's names belong to the group.
    Membership {
        /// A message that names a node outside the group is rejected (spec 6.3).
        Checked,
        /// Messages are accepted without a membership check. One that depends on an unknown node waits forever, and a
        /// missing sender entry counts as 0 (upstream defect D33).
        Unchecked,
    }
}

impl Strategies {
    /// The behavior that the specification requires.
    pub const CORRECT: Self = Self {
        duplicates: Duplicates::AtOrBelow,
        submit_order: SubmitOrder::LogFirst,
        delivery_order: DeliveryOrder::Together,
        malformed: Malformed::Refused,
        torn_tail: TornTail::Cut,
        removal: Removal::Atomic,
        clock_save: ClockSave::Atomic,
        sending: Sending::Independent,
        waiting_entry: WaitingEntry::Passed,
        delivered_entries: DeliveredEntries::Removed,
        overflow: Overflow::Refused,
        identity: Identity::Dot,
        absent: Absent::Ignored,
        membership: Membership::Checked,
    };

    /// The defects of upstream's framed version `master` (spec 9), except `Sending::InTurn`, which has a separate
    /// variant.
    pub const UPSTREAM: Self = Self {
        duplicates: Duplicates::EqualOnly,
        submit_order: SubmitOrder::ClockFirst,
        delivery_order: DeliveryOrder::EffectFirst,
        malformed: Malformed::Fatal,
        torn_tail: TornTail::Kept,
        removal: Removal::InPlace,
        clock_save: ClockSave::InPlace,
        waiting_entry: WaitingEntry::LookedAtForever,
        delivered_entries: DeliveredEntries::Kept,
        overflow: Overflow::Wraps,
        identity: Identity::Tag,
        absent: Absent::Fatal,
        membership: Membership::Unchecked,
        ..Self::CORRECT
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
