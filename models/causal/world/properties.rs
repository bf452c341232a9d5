//! The properties of the world.

use concord_model_harness::comparisons::comparison;
use concord_model_harness::world::Requirement;

pub(super) const CAUSAL_DELIVERY: Requirement = Requirement {
    name: "causal_exactly_once",
    ids: "causal_order exactly_once no_gap log_drains",
    statement: "A received message waits exactly until its causal past is delivered, and is then delivered once.",
};
pub(super) const CLOCK_IS_DELIVERED: Requirement = Requirement {
    name: "clock_is_delivered",
    ids: "clock_is_delivered",
    statement: "The clock counts the delivered messages, and the heads name the latest ones.",
};
pub(super) const STAMP_UNIQUE: Requirement = Requirement {
    name: "stamp_unique",
    ids: "stamp_unique",
    statement: "A message has the next sequence number of its incarnation, and that number never wraps.",
};
pub(super) const MATCHES_OR_SET: Requirement = Requirement {
    name: "matches_or_set",
    ids: "convergence exactly_once",
    statement: "The sets hold the delivered adds that no delivered removal has observed, and calls and queries \
                answer accordingly.",
};
pub(super) const NO_LOSS: Requirement = Requirement {
    name: "no_loss",
    ids: "no_loss ack_honest clock_monotone",
    statement: "A confirmed message survives every crash and power loss, neither of them passes for damage, and \
                recovery applies every intact entry.",
};
pub(super) const TRACKS_PEERS: Requirement = Requirement {
    name: "tracks_peers",
    ids: "ack_honest",
    statement: comparison!("A replica credits each peer with the messages of its latest report."),
};
pub(super) const KEEPS_MISSING: Requirement = Requirement {
    name: "keeps_missing",
    ids: "no_loss log_drains",
    statement: comparison!(
        "The log keeps the messages that a peer lacks and can use, up to its maximum size."
    ),
};
pub(super) const SENDS_MISSING: Requirement = Requirement {
    name: "sends_missing",
    ids: "",
    statement: comparison!(
        "An exchange carries the messages that the peer lacks, or a snapshot if they are no longer kept."
    ),
};
pub(super) const DETECTS_DAMAGE: Requirement = Requirement {
    name: "detects_damage",
    ids: "",
    statement: comparison!(
        "Recovery distinguishes damaged bytes from torn ones, and a repair waits for the messages that are \
                known to be lost."
    ),
};
pub(super) const BOUNDED_FILES: Requirement = Requirement {
    name: "bounded_files",
    ids: "",
    statement: comparison!(
        "A checkpoint replaces the journal once that outgrows it, and at a shutdown."
    ),
};
pub(super) const BOUNDED_TRANSFERS: Requirement = Requirement {
    name: "bounded_transfers",
    ids: "",
    statement: comparison!(
        "A piece fits its window, which follows the round trips. Writes during a transfer cost no further snapshot, \
                until their queue is full and stops growing. The transfers of a silent peer are discarded."
    ),
};
pub(super) const NO_POISON: Requirement = Requirement {
    name: "no_poison",
    ids: "no_poison",
    statement: "A valid update is accepted with any payload. A malformed one is rejected and changes nothing.",
};
pub(super) const CODEC_ROUND_TRIP: Requirement = Requirement {
    name: "codec_round_trip",
    ids: "codec_round_trip",
    statement: "Messages, updates, checkpoints and clock files are read as they were written.",
};
pub(super) const EXCHANGE_ENDS: Requirement = Requirement {
    name: "exchange_ends",
    ids: "progress",
    statement: "An exchange ends after a bounded number of packets, even if each connection breaks after one piece, or the \
                exchange outlasts periods of expiry.",
};
pub(super) const EVENTUAL_DELIVERY: Requirement = Requirement {
    name: "eventual_delivery",
    ids: "eventual_delivery convergence progress",
    statement: "Every exchange ends, and replicas that are connected, even through others, get equal heads and sets.",
};
pub(super) const LOG_DRAINS: Requirement = Requirement {
    name: "log_drains",
    ids: "log_drains",
    statement: "A replica that is connected to every peer eventually keeps no message for them.",
};

pub(super) const INVARIANTS: &[Requirement] = &[
    CAUSAL_DELIVERY,
    CLOCK_IS_DELIVERED,
    STAMP_UNIQUE,
    MATCHES_OR_SET,
    NO_LOSS,
    TRACKS_PEERS,
    KEEPS_MISSING,
    SENDS_MISSING,
    DETECTS_DAMAGE,
    BOUNDED_FILES,
    BOUNDED_TRANSFERS,
    NO_POISON,
    CODEC_ROUND_TRIP,
    EXCHANGE_ENDS,
];

pub(super) const WITNESSES: &[(&str, &str)] = &[
    (
        "log_drained",
        "A replica dropped its last message, because every peer had it.",
    ),
    (
        "message_relayed",
        "A replica got a message from another member than its sender.",
    ),
    (
        "concurrent_delivered",
        "A replica delivered two messages of which neither follows the other.",
    ),
    ("update_rejected", "A replica rejected a malformed update."),
    (
        "waiting_delivered",
        "A message was delivered after it had waited for its cause.",
    ),
    (
        "waiting_in_snapshot",
        "A snapshot included a waiting message.",
    ),
    (
        "snapshots_joined",
        "A replica joined a snapshot that lacked some of its messages.",
    ),
    (
        "fork_merged",
        "An incarnation continued from several heads of its member.",
    ),
    (
        "backlog_overflowed",
        "The log dropped a message that a peer lacks.",
    ),
    (
        "messages_transferred",
        "Messages that exceeded the window arrived in pieces.",
    ),
    ("snapshot_transferred", "A snapshot arrived in pieces."),
    (
        "journal_outgrown",
        "A journal grew until a checkpoint was due.",
    ),
    (
        "clean_start",
        "A process started without replacing the files.",
    ),
    (
        "checkpoint_interrupted",
        "A process started from the files of two generations.",
    ),
    ("torn_write", "Recovery found a torn write."),
    (
        "entry_salvaged",
        "Recovery applied an entry that follows a damaged one.",
    ),
    ("repaired", "A repair ended without an accepted loss."),
];

pub(super) const RARE_WITNESSES: &[(&str, &str)] = &[
    (
        "long_queue_released",
        "More than 32 messages waited, which takes another data structure, and all were released.",
    ),
    (
        "queue_overflowed",
        "A message was written while the queue behind a snapshot exceeded its limit.",
    ),
    (
        "repair_stuck",
        "A repair stayed pending, because no peer had a message that was known to be lost.",
    ),
    (
        "weak_link_crossed",
        "A transfer ended although each connection broke after one piece.",
    ),
];
