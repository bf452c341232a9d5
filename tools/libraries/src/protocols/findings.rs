//! The confirmed violations of protocols.

use raft::ReadOnlyOption;

use crate::plain::{Observation, foca, raft as plain_raft};

/// A plain program, with its name.
pub type Program = (&'static str, fn() -> Observation);

pub struct Finding {
    /// The name by which rows refer to the finding.
    pub name: &'static str,
    pub title: &'static str,
    pub text: &'static str,
    /// The program that must show the violation.
    pub program: Program,
    /// The control: a program without the cause, which must show no violation.
    pub control: Program,
}

pub const FINDINGS: [Finding; 3] = [
    Finding {
        name: "exchange",
        title: "foca 0.11: two members tell each other without end that they are down",
        text: "This is [known](https://github.com/caio/foca/issues/25), and was fixed in 0.12.0, whose changelog recommends the upgrade. It \
            needs the option `notify_down_members`. Once two members have declared each other down, each answers the \
            other's `TurnUndead` with its own, until one forgets the other after `remove_down_after`, 24 hours by default.",
        program: (
            "foca::foca_0_11::mutual_down()",
            foca::foca_0_11::mutual_down,
        ),
        control: (
            "foca::foca_0_12::mutual_down()",
            foca::foca_0_12::mutual_down,
        ),
    },
    Finding {
        name: "lease",
        title: "raft: a lease-based read is stale although no clock drifts",
        text: "A leader checks its quorum once per election timeout, so it can serve reads for up to two timeouts after its \
            last contact. The followers may elect a successor after one. The shortest counterexample has ticks out of phase; \
            the plain program ticks all nodes in lockstep.\n\n\
            Contract: `ReadOnlyOption::LeaseBased` ensures linearizability by the leader's lease, and warns of unbounded \
            clock drift.\n\n\
            Arguable: The option is not the default, and the documentation suggests `Safe`. The same timing is \
            [discussed](https://github.com/etcd-io/raft/issues/166) for etcd's Raft, from which the library is ported.",
        program: ("raft::isolated_leader(LeaseBased)", || {
            plain_raft::isolated_leader(ReadOnlyOption::LeaseBased)
        }),
        control: ("raft::isolated_leader(Safe)", || {
            plain_raft::isolated_leader(ReadOnlyOption::Safe)
        }),
    },
    Finding {
        name: "duplicate",
        title: "raft: a duplicate of a forwarded read lets a later read be stale",
        text: "A leader matches responses to its heartbeats by the context of a read, and a quorum for one read also confirms \
            all reads before it in the queue. A late duplicate of `MsgReadIndex` puts an old context behind a new read. A \
            delayed response for the old context then confirms both, although another leader has been elected.\n\n\
            Contract: `ReadOnlyOption::Safe` guarantees linearizability by communicating with the quorum.\n\n\
            Arguable: The documentation does not say whether the transport may duplicate messages, and TCP does not. \
            etcd has [a report](https://github.com/etcd-io/etcd/issues/20418) of this mechanism, with a retry in place of the \
            duplicate.",
        program: ("raft::late_response(true)", || {
            plain_raft::late_response(true)
        }),
        control: ("raft::late_response(false)", || {
            plain_raft::late_response(false)
        }),
    },
];
