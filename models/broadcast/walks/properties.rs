//! The properties of `broadcast/walks`.

use concord_model_harness::world::Requirement;

pub(super) const NO_PANIC: Requirement = Requirement {
    name: "no_panic",
    ids: "BRC-S1",
    statement: "No interleaving appends to a closed queue.",
};
pub(super) const MATCHES_QUEUE: Requirement = Requirement {
    name: "matches_queue",
    ids: "BRC-S2 BRC-S3 BRC-S4 BRC-S5 BRC-S7 BRC-S9",
    statement: "The queued, dropped and returned messages are those of a sequential drop-oldest queue.",
};
pub(super) const ACCOUNTING: Requirement = Requirement {
    name: "accounting",
    ids: "BRC-S6",
    statement: "The counts, the receipts and the reported losses match the fate of each message.",
};
pub(super) const MUTUAL_EXCLUSION: Requirement = Requirement {
    name: "mutual_exclusion",
    ids: "",
    statement: "The mutex is locked exactly while one call is in its critical section.",
};
pub(super) const ORDERLY_SHUTDOWN: Requirement = Requirement {
    name: "orderly_shutdown",
    ids: "BRC-S8 BRC-S10 BRC-S11",
    statement: "The queue closes only after cancellation, stays closed, and then accepts no message. The end comes \
                after its last message.",
};
pub(super) const SELECTS_READY_CASE: Requirement = Requirement {
    name: "selects_ready_case",
    ids: "BRC-L2 BRC-L4",
    statement: "A Next call takes only a ready case. It is parked only without one, or while each message has another Next \
                call to take it. It stops only for its own signal or the end of the stream.",
};
pub(super) const PUBLISHES_ONCE: Requirement = Requirement {
    name: "publishes_once",
    ids: "",
    statement: "A Broadcast call publishes its message once, and returns the publisher's result.",
};
pub(super) const CALLS_RETURN: Requirement = Requirement {
    name: "calls_return",
    ids: "BRC-L1 BRC-L3",
    statement: "Every call returns, unless it waits for a message or for its own publication.",
};
