//! The confirmed violations of protocols.

use raft::ReadOnlyOption;

use crate::plain::{Finding, foca, foca_renewal, omnipaxos, raft as plain_raft};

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

/// The findings that only walks have reached.
pub const SIMULATED: [Finding; 5] = [
    Finding {
        name: "delta",
        title: "omnipaxos: a server that catches up by a snapshot loses decided entries",
        text: "A server that is behind receives a snapshot of the entries after its decided index, and merges it into a \
            snapshot of its own log. `sync_log` raises the decided index first, and so asks the storage for entries that \
            the server does not have. `MemoryStorage` then returns none at all, and the server's earlier entries are \
            missing from its state. One disconnection suffices, if the entry type uses snapshots. The plain program never \
            calls `snapshot`.\n\n\
            Contract: Decided entries are strongly consistent and linearizable. The plain program calls `reconnected` at \
            both ends, as the documentation asks.",
        program: (
            "omnipaxos::reconnected_follower::<true>()",
            omnipaxos::reconnected_follower::<true>,
        ),
        control: (
            "omnipaxos::reconnected_follower::<false>()",
            omnipaxos::reconnected_follower::<false>,
        ),
    },
    Finding {
        name: "batch",
        title: "raft: with `batch_append`, a leader commits an entry that no follower has",
        text: "The leader adds entries to an empty `MsgAppend` that it has not yet sent, without checking that they follow \
            the message's `index`. After a rejection they do not. A follower that has meanwhile received these entries \
            acknowledges an index beyond its log, and the next leader commits another entry there. Other walks end in \
            a panic after such a message. It takes two appends that arrive out of order, and a leader that handles two \
            messages before one `ready`.\n\n\
            Contract: All nodes commit the same entries. The option is not the default, and its documentation has no warning.",
        program: ("raft::overtaken_append(true)", || {
            plain_raft::overtaken_append(true)
        }),
        control: ("raft::overtaken_append(false)", || {
            plain_raft::overtaken_append(false)
        }),
    },
    Finding {
        name: "demoted",
        title: "raft: a leader that has become a learner serves stale reads if one voter remains",
        text: "A leader keeps its role after it has applied its own demotion. If the configuration has a single voter, it \
            answers `read_index` at once, without checking that it is that voter. The voter can meanwhile elect itself and \
            commit writes.\n\n\
            Contract: `ReadOnlyOption::Safe` guarantees linearizability by communicating with the quorum.\n\n\
            Arguable: An application can transfer the leadership before it demotes a leader, although the documentation \
            does not ask for that. A comment in `post_conf_change` lists stepping down as work to do.",
        program: ("raft::demoted_leader(&[3, 1])", || {
            plain_raft::demoted_leader(&[3, 1])
        }),
        control: ("raft::demoted_leader(&[1])", || {
            plain_raft::demoted_leader(&[1])
        }),
    },
    Finding {
        name: "renewals",
        title: "foca: members that renew their identities at the same time stop forever",
        text: "A member that receives `TurnUndead` renews its identity, and its timers lapse until it accepts another packet. \
            If its peers renew too, each addresses the others by their old identities, and all packets are ignored. The members \
            list each other as active under these identities, and neither probe nor announce again.\n\n\
            Arguable: The documentation does not promise recovery in every case, and an application can announce by a timer of \
            its own. The glue does so only for addresses without an active member.",
        program: ("foca_renewal::concurrent_renewals(2)", || {
            foca_renewal::concurrent_renewals(2)
        }),
        control: ("foca_renewal::concurrent_renewals(1)", || {
            foca_renewal::concurrent_renewals(1)
        }),
    },
    Finding {
        name: "ourselves",
        title: "foca: a member announces itself to its own address, and gets an error",
        text: "A member records its own former identity as down. With `periodic_announce_to_down_members`, it sends an \
            `Announce` there, and `handle_data` returns `DataFromOurselves`, which the documentation attributes to wrong or \
            crafted packets. The member's state is not harmed.",
        program: ("foca_renewal::announcement_to_down(0)", || {
            foca_renewal::announcement_to_down(0)
        }),
        control: ("foca_renewal::announcement_to_down(2)", || {
            foca_renewal::announcement_to_down(2)
        }),
    },
];
