//! The confirmed violations, each with the documented contract that it concerns.

pub struct Finding {
    pub title: &'static str,
    pub description: &'static str,
    pub contract: &'static str,
    /// Why the library's authors might not consider it a defect.
    pub objection: Option<&'static str>,
}

const APPLY_UPDATE: &str = "`TransactionMut::apply_update` stashes an update whose predecessors are missing, and \
    postpones it until they arrive.";
const PER_ACTOR_ORDER: &str =
    "`CmRDT::Op` promises convergence if the operations of each actor are applied in order.";
const MERGE: &str = "The README states that merging is commutative and associative, and that merging a stale state has \
    no effect.";
const VALIDATION: &str = "The survey does not call the optional `validate_op`, which could refuse some of these operations.";

pub const PENDING: Finding = Finding {
    title: "yrs: an update stays pending after its predecessors have arrived",
    description: "A replica that receives all updates out of order does not show all of them. Text, arrays, XML \
        fragments and maps have this symptom.",
    contract: APPLY_UPDATE,
    objection: None,
};

pub const GAP: Finding = Finding {
    title: "yrs: a difference omits an update that lies behind a gap",
    description: "A replica shows an author's second update without having the first. Its difference for a peer that \
        has the first update does not contain the second.",
    contract: "`ReadTxn::encode_state_as_update_v1` encodes the difference to the given state vector, including \
        pending updates.",
    objection: Some(
        "The documentation does not say that an update behind a gap counts as pending.",
    ),
};

pub const FORMATTING: Finding = Finding {
    title: "yrs: formatting differs under causal delivery",
    description: "Two replicas that have exchanged the updates of all their edits show one character with and without \
        bold.",
    contract: "`TextRef` is a shared type with formatting attributes whose conflicts are resolved consistently. \
        `Options::cleanup_formatting` removes attributes that can no longer be rendered.",
    objection: Some(
        "Applying a remote update can remove formatting as a new local change. An application that also forwards the \
        updates of such transactions would send that change.",
    ),
};

pub const REGISTERS: Finding = Finding {
    title: "crdts: a map of registers keeps a removed value",
    description: "After a key is removed concurrently with a write, one replica still shows the value that the remove \
        had seen.",
    contract: PER_ACTOR_ORDER,
    objection: None,
};

pub const REGISTERS_REORDERED: Finding = Finding {
    title: "crdts: a map of registers diverges permanently under per-actor order",
    description: "A replica removes a key before it has the first of two writes. It ends with the first write and the \
        others with the second, and merging does not reconcile them.",
    contract: PER_ACTOR_ORDER,
    objection: Some(VALIDATION),
};

pub const REGISTERS_MERGED: Finding = Finding {
    title: "crdts: merging a stale map of registers restores an overwritten value",
    description: "A replica merges a peer's current state and then an older one, and shows both the old and the new \
        value.",
    contract: MERGE,
    objection: None,
};

pub const SETS: Finding = Finding {
    title: "crdts: a map of sets restores a removed member under per-actor order",
    description: "A replica receives a member's remove, removes the key, and then receives the member's add. The member \
        returns.",
    contract: PER_ACTOR_ORDER,
    objection: Some(VALIDATION),
};

pub const SETS_MERGED: Finding = Finding {
    title: "crdts: merging a stale map of sets changes the value",
    description: "After merging a state in which a key was removed, a replica still shows a member that the remove had \
        seen. Merging an older state of the same peer then drops it.",
    contract: MERGE,
    objection: None,
};
