//! Switches between correct and defective behavior: one per known upstream defect (spec 9) or additional seeded bug.

use serde::Serialize;

use crate::choices::choices;

/// The correct or defective behaviors that a node uses. Production nodes use [`Strategies::CORRECT`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// How duplicates are detected (D1).
    pub duplicates: Duplicates,
    /// Which messages must be delivered before another (spec 2, rule 4).
    pub dependencies: Dependencies,
    /// The order of a submit's writes (D2, D31).
    pub submit_order: SubmitOrder,
    /// When messages are stamped (D3).
    pub stamping: Stamping,
    /// When a message counts as confirmed (D4).
    pub confirmation: Confirmation,
    /// The order of a delivery's writes (D5).
    pub delivery_order: DeliveryOrder,
    /// How undecodable input is handled (D6).
    pub malformed: Malformed,
    /// How recovery handles a torn log tail (D7, D8).
    pub torn_tail: TornTail,
    /// How entries are removed from a log (D9).
    pub removal: Removal,
    /// How the clock is saved (D10).
    pub clock_save: ClockSave,
    /// The number of receivers per node (D11).
    pub receivers: Receivers,
    /// Whether peers are served independently (D12).
    pub sending: Sending,
    /// How the scan handles a waiting entry (D16).
    pub waiting_entry: WaitingEntry,
    /// Whether delivered entries are removed (D17).
    pub delivered_entries: DeliveredEntries,
    /// How clock overflow is handled (D18).
    pub overflow: Overflow,
    /// How a rename's contents are parsed (D19).
    pub rename: RenameContents,
    /// Whether formatters validate fields (D20).
    pub representable: Representable,
    /// The effect of a create on existing mails (D25).
    pub create: CreateEffect,
    /// The effect of a delete on existing mails (D26).
    pub delete: DeleteEffect,
    /// How an OR-set add is identified (D27, D28).
    pub identity: Identity,
    /// The effect of removing an absent pair (D29).
    pub absent: Absent,
    /// Whether received messages are checked for group membership (D33).
    pub membership: Membership,
}

choices! {
    /// The condition under which a message is a duplicate.
    Duplicates {
        /// Its sequence number is at most the sender's clock entry (spec 2, rule 4).
        AtOrBelow,
        /// Its sequence number equals the sender's clock entry, and all its dependencies are delivered (D1).
        EqualOnly,
    }
    /// The messages that must be delivered before a message.
    Dependencies {
        /// All messages that its stamp covers (spec 2, rule 4).
        All,
        /// Only the sender's earlier messages, which gives FIFO order. A seeded bug that upstream does not have.
        OwnOnly,
    }
    /// The order of a submit's writes.
    SubmitOrder {
        /// The send log, then the state record (spec 6.2).
        LogFirst,
        /// The node's clock entry, then the send log, then the effect (D2).
        ClockFirst,
        /// The effect and the clock, then the send log (D31).
        StateFirst,
    }
    /// When a message gets its stamp.
    Stamping {
        /// At submit time.
        AtSubmit,
        /// At send time, so the log holds unstamped messages (D3). Text profile only.
        AtSend,
    }
    /// When a message counts as stored by a peer.
    Confirmation {
        /// The peer confirms it after syncing.
        AfterSync,
        /// The peer confirms it before syncing. A seeded bug that upstream does not have.
        BeforeSync,
        /// The sender has written it to the network (D4).
        OnWrite,
    }
    /// The order of a delivery's writes.
    DeliveryOrder {
        /// Effect and clock atomically, then the entry's removal (spec 6.4).
        Together,
        /// Effect, then clock, then the entry's removal (D5).
        EffectFirst,
    }
    /// The handling of received bytes that cannot be decoded.
    Malformed {
        /// The transfer is refused (6.3).
        Refused,
        /// The bytes are stored, and crash the node when it applies them, as does an opaque payload (D6).
        Fatal,
    }
    /// How recovery handles an incomplete record at the end of a log.
    TornTail {
        /// The torn tail is removed (spec 6.6).
        Cut,
        /// The torn tail stays, and the next append is concatenated to it (D7, D8).
        Kept,
    }
    /// How entries are removed from a log.
    Removal {
        /// In one atomic write (spec 6.1).
        Atomic,
        /// In two writes: the rest is copied to the front, then the file is truncated (D9).
        InPlace,
    }
    /// How the clock is saved.
    ClockSave {
        /// Atomically, with the rest of the state record.
        Atomic,
        /// In a separate file that is overwritten in place, so a crash may leave only a prefix (D10).
        InPlace,
    }
    /// How many receivers a node has.
    Receivers {
        /// One receiver, which uses the node's clock.
        One,
        /// One receiver per peer, each with its own clock. They share a socket and get transfers in turn (D11).
        PerPeer,
    }
    /// How a node schedules transfers to its peers.
    Sending {
        /// Each peer is served independently.
        Independent,
        /// Peers are served in sequence, so one that never confirms blocks the later ones (D12).
        InTurn,
    }
    /// How the scan handles an entry with an undelivered dependency.
    WaitingEntry {
        /// The scan continues with the next entry.
        Passed,
        /// The scan retries the entry forever (D16).
        LookedAtForever,
    }
    /// Whether a delivered entry is removed from the receive log.
    DeliveredEntries {
        /// The entry is removed.
        Removed,
        /// The entry stays in the log (D17).
        Kept,
    }
    /// The result of a submit at the maximum clock value.
    Overflow {
        /// The submit fails with a clock overflow (spec 2, rule 3).
        Refused,
        /// The clock entry wraps to 0 (D18).
        Wraps,
    }
    /// The source of a mail's contents when a rename is parsed.
    RenameContents {
        /// The mail's own triple.
        SameTriple,
        /// The wrong list, which always panics (D19).
        WrongList,
    }
    /// Whether formatters check names and payloads.
    Representable {
        /// Unrepresentable fields are rejected.
        Checked,
        /// Any field is written, even if it cannot be parsed again (D20).
        Unchecked,
    }
    /// The effect of a create on the mailbox's existing mails.
    CreateEffect {
        /// The mails are kept.
        LeavesMails,
        /// The mails are removed (D25).
        ResetsMails,
    }
    /// The effect of a delete on the mailbox's mails.
    DeleteEffect {
        /// Only the mails that the sender had observed are removed.
        DropsSeen,
        /// All mails are removed (D26).
        DropsAll,
    }
    /// The identity of an OR-set add.
    Identity {
        /// An add is identified by its message.
        Dot,
        /// An add is identified by its tag (D27, D28).
        Tag,
    }
    /// The effect of removing an absent pair.
    Absent {
        /// The removal is ignored.
        Ignored,
        /// The node crashes (D29).
        Fatal,
    }
    /// Whether a receive checks that the sender and the clock's names belong to the group.
    Membership {
        /// Unknown names are rejected (spec 6.3).
        Checked,
        /// A dependency on an unknown member waits forever, and a missing sender entry counts as 0 (D33).
        Unchecked,
    }
}

impl Strategies {
    /// The behavior that the specification requires.
    pub const CORRECT: Self = Self {
        duplicates: Duplicates::AtOrBelow,
        dependencies: Dependencies::All,
        submit_order: SubmitOrder::LogFirst,
        stamping: Stamping::AtSubmit,
        confirmation: Confirmation::AfterSync,
        delivery_order: DeliveryOrder::Together,
        malformed: Malformed::Refused,
        torn_tail: TornTail::Cut,
        removal: Removal::Atomic,
        clock_save: ClockSave::Atomic,
        receivers: Receivers::One,
        sending: Sending::Independent,
        waiting_entry: WaitingEntry::Passed,
        delivered_entries: DeliveredEntries::Removed,
        overflow: Overflow::Refused,
        rename: RenameContents::SameTriple,
        representable: Representable::Checked,
        create: CreateEffect::LeavesMails,
        delete: DeleteEffect::DropsSeen,
        identity: Identity::Dot,
        absent: Absent::Ignored,
        membership: Membership::Checked,
    };

    /// The behavior of the newest upstream version, which uses the framed profile.
    pub const UPSTREAM: Self = Self::UPSTREAM_FRAMED;

    /// The defects of upstream's text versions v0.1.0 to v0.4.1 (spec 9), except [`Receivers::PerPeer`] and
    /// [`Sending::InTurn`]. These two prevent most deliveries and would mask the rest, so they have separate variants.
    /// The submit order, including D2, results from stamping at send time and writing the effect first.
    pub const UPSTREAM_TEXT: Self = Self {
        duplicates: Duplicates::EqualOnly,
        submit_order: SubmitOrder::StateFirst,
        stamping: Stamping::AtSend,
        confirmation: Confirmation::OnWrite,
        delivery_order: DeliveryOrder::EffectFirst,
        malformed: Malformed::Fatal,
        torn_tail: TornTail::Kept,
        removal: Removal::InPlace,
        clock_save: ClockSave::InPlace,
        overflow: Overflow::Wraps,
        rename: RenameContents::WrongList,
        representable: Representable::Unchecked,
        create: CreateEffect::ResetsMails,
        delete: DeleteEffect::DropsAll,
        identity: Identity::Tag,
        membership: Membership::Unchecked,
        ..Self::CORRECT
    };

    /// The defects of upstream's framed version `master` (spec 9), except [`Sending::InTurn`], which has a separate
    /// variant.
    pub const UPSTREAM_FRAMED: Self = Self {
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
