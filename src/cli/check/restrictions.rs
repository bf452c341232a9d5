//! The meaning and the remedy of each restriction, which `check -v` prints below the verdict.
//!
//! A restriction that merely repeats a setting has no entry, and neither has one that a model declares itself.

use std::collections::BTreeSet;

use concord_checker::restriction;

use Text::{Contains, Is};

/// How to recognize a restriction.
enum Text {
    Is(&'static str),
    /// For a restriction with a variable part, such as a number.
    Contains(&'static str),
}

struct Explanation {
    text: Text,
    meaning: &'static str,
    remedy: &'static str,
}

impl Explanation {
    fn applies_to(&self, restriction: &str) -> bool {
        match self.text {
            Is(text) => restriction == text,
            Contains(text) => restriction.contains(text),
        }
    }
}

/// Returns the lines that explain these restrictions. Those that differ only in their variable part share one explanation.
pub(super) fn explain(restrictions: &[&str]) -> Vec<String> {
    let mut lines = Vec::new();
    for explanation in EXPLANATIONS {
        let applying = restrictions.iter().filter(|it| explanation.applies_to(it));
        let texts = BTreeSet::from_iter(applying);
        if !texts.is_empty() {
            lines.extend(texts.iter().map(|text| format!("restriction: {text}")));
            lines.push(format!("  meaning: {}", explanation.meaning));
            lines.push(format!("  remedy: {}", explanation.remedy));
        }
    }
    lines
}

const CHECK_AS_NODE: &str =
    "Set `calls` in the scenario, so that the program is also checked as a node.";

const EXPLANATIONS: &[Explanation] = &[
    Explanation {
        text: Contains(restriction::TIMER_MESSAGES),
        meaning: "More rounds of one timer's messages can be in flight at once.",
        remedy: "Raise `timer_messages`. Walks and the pair invariant have no such bound.",
    },
    Explanation {
        text: Contains(restriction::PARTIAL_SEARCH),
        meaning: "The second search, with this larger bound, did not finish.",
        remedy: "Set that bound, which selects one complete search.",
    },
    Explanation {
        text: Is(restriction::EXACT_TIMERS),
        meaning: "Real clocks drift and jump, and processes pause.",
        remedy: "Set `clock_drift`. With 1, timers fire in any order.",
    },
    Explanation {
        text: Contains(restriction::DRIFTING_TIMERS),
        meaning: "Real clocks can drift further or jump, and processes pause.",
        remedy: "Raise `clock_drift`. With 1, timers fire in any order.",
    },
    Explanation {
        text: Contains(restriction::TIMER_FIRINGS),
        meaning: "Further firings are not checked, nor anything after the deadline of the next one.",
        remedy: "Remove `timer_firings`.",
    },
    Explanation {
        text: Is(restriction::WAITING_TIMERS),
        meaning: "A timer's messages can be delayed for more of its periods than the bound on timers allows.",
        remedy: "Remove `timer_messages` and `slow_timers`.",
    },
    Explanation {
        text: Is(restriction::MERGED_MESSAGES),
        meaning: "Two equal retransmissions in flight count as one, so only one of them arrives.",
        remedy: "Set `duplicates` or, for nodes, pass `--bound unmerged=1`. Their walks merge nothing.",
    },
    Explanation {
        text: Is(restriction::ATOMIC_WRITES),
        meaning: "A real crash can lose a call before its handler has saved anything.",
        remedy: "Set `calls` to a number, which includes the executions without that call. If the real program \
            sends before it saves, let the node save in a later step.",
    },
    Explanation {
        text: Is(restriction::ONE_ID_ORDER),
        meaning: "A bug can need the ids to compare in another way.",
        remedy: "Run `simulate`, whose walks try other orders, or let `choose` decide the comparison. If walks have \
            this restriction too, update the node's library.",
    },
    Explanation {
        text: Is(restriction::RANDOM_ID_ORDER),
        meaning: "The ids compare as random UUIDs would, so the walks can miss a bug that needs a rare order.",
        remedy: "Take more walks, or let `choose` decide the comparison.",
    },
    Explanation {
        text: Is(restriction::IDEAL_CONNECTIONS),
        meaning: "No write blocks, and no connection waits in a listener's backlog.",
        remedy: "No setting adds these. Data can still arrive arbitrarily late, and an end may write before it is \
            connected.",
    },
    Explanation {
        text: Is(restriction::ATOMIC_START),
        meaning: "A crash can lose the first messages of a `Protocol` or `Replica`.",
        remedy: "Set `losses`. A check of nodes has this crash by default.",
    },
    Explanation {
        text: Is(restriction::ATOMIC_SENDS),
        meaning: "A real crash can fall between two sends of one step.",
        remedy: "Use `Cluster::with_real_network`.",
    },
    Explanation {
        text: Is(restriction::SINGLE_NODE_PARTITIONS),
        meaning: "A real partition can separate any two groups, also in only one direction.",
        remedy: "Use `Cluster::with_real_network`.",
    },
    Explanation {
        text: Is(restriction::LOSSLESS_FAULTS),
        meaning: "A real message to a node that is down or cut off can be lost.",
        remedy: "Use `Cluster::with_real_network`.",
    },
    Explanation {
        text: Is(restriction::ONE_OPEN_CALL),
        meaning: "Calls do not overlap at a node that replies in a later step. That is also true of a search.",
        remedy: "Raise `clients_per_node`.",
    },
    Explanation {
        text: Contains(restriction::EARLY_TIMERS),
        meaning: "The walks end before later timers are due.",
        remedy: "Run `simulate` with a larger `--depth`.",
    },
    Explanation {
        text: Contains(restriction::SETTLED_WALK),
        meaning: "The nodes could still diverge later.",
        remedy: "Run `simulate` with a larger `--depth`, or rely on a search.",
    },
    Explanation {
        text: Contains(restriction::SUSPECTED_LIVELOCK),
        meaning: "This hides no bug, but a node that needs more steps to settle gets a false alarm.",
        remedy: "Raise `settle_steps`.",
    },
    Explanation {
        text: Contains(restriction::UNDECIDED_WALK),
        meaning: "Such a walk says nothing about the liveness properties.",
        remedy: "Raise `settle_steps`, or tick less often.",
    },
    Explanation {
        text: Contains(restriction::UNFINISHED_WALKS),
        meaning: "The check has covered its default extent, and has spent the rest of the timeout on further walks.",
        remedy: "Raise `--timeout`.",
    },
    Explanation {
        text: Contains(restriction::NO_TIME),
        meaning: "The check has covered its default extent, and has tried a larger search in the rest of the timeout.",
        remedy: "Raise `--timeout`, or set that bound, which makes its search required.",
    },
    Explanation {
        text: Contains(restriction::NO_MEMORY),
        meaning: "The check has covered its default extent, and a larger search has run out of memory.",
        remedy: "Raise `--memory`, or set that bound, which makes its search required.",
    },
    Explanation {
        text: Is(restriction::CAUSAL_DELIVERY),
        meaning: "On a network that reorders more, an operation can arrive before those that its author had seen.",
        remedy: "Set `delivery`, or compare all networks with `networks`.",
    },
    Explanation {
        text: Is(restriction::FIFO_DELIVERY),
        meaning: "On a network that reorders more, two operations of one author can overtake each other.",
        remedy: "Set `delivery`, or compare all networks with `networks`.",
    },
    Explanation {
        text: Is(restriction::NO_DUPLICATES),
        meaning: "A real message can arrive twice.",
        remedy: "Set `duplicates`, or compare all networks with `networks`.",
    },
    Explanation {
        text: Is(restriction::NO_OVERTAKING),
        meaning: "An operation that arrives both by a sync and in its own message could be applied twice.",
        remedy: "A further search covers this by default, unless `duplicates` is 0 or no operation has a message.",
    },
    Explanation {
        text: Contains(restriction::ONE_OVERTAKING),
        meaning: "An operation is overtaken if a sync carries it before its own message arrives. The search let that \
            happen once in each execution. If a number of operations is named, longer executions had none.",
        remedy: "Walks have any number of them. Set `duplicates` to make them part of the whole search, unless \
            operations travel only by sync.",
    },
    Explanation {
        text: Is(restriction::ONLY_SYNCS),
        meaning: "The messages that `apply` returns are never delivered.",
        remedy: "Set any other `delivery`.",
    },
    Explanation {
        text: Is(restriction::SILENT_OPERATIONS),
        meaning: "A sync hides an `apply` that forgets to send its message.",
        remedy: "Also check with 0 syncs.",
    },
    Explanation {
        text: Is(restriction::NO_RESTARTS),
        meaning: "No replica is saved and loaded again.",
        remedy: "Set `reloads`.",
    },
    Explanation {
        text: Is(restriction::ATOMIC_SESSIONS),
        meaning: "No other step happens during a sync session.",
        remedy: "Use `requests` or `deltas` for a protocol of one round, and a check of nodes for a longer one.",
    },
    Explanation {
        text: Is(restriction::ONE_REPLY),
        meaning: "Several real peers can reply to one request.",
        remedy: "With 2 `requests`, a replica can ask two peers before either replies.",
    },
    Explanation {
        text: Is(restriction::CLOSED_STATES),
        meaning: "The value of a replica is not compared while it lacks a dependency of one of its operations. \
            Lasting damage shows once the dependency arrives.",
        remedy: "Add an invariant, which is checked in those states too.",
    },
    Explanation {
        text: Is(restriction::UNKNOWN_VISIBILITY),
        meaning: "No specification judges an operation whose author lacked a dependency. `converges` still applies.",
        remedy: "Also check with the default delivery, which has no such operations.",
    },
    Explanation {
        text: Is(restriction::EVERY_READ),
        meaning: "A read that repairs the replica can hide a bug.",
        remedy: "The default walks skip reads, unless there is an invariant. With `operations`, also set `walks`.",
    },
    Explanation {
        text: Contains(restriction::ONLY_IN_WALKS),
        meaning: "The search does not take these steps, so only some of their orders are checked.",
        remedy: "The default walks take them. If the check has no walks, run `simulate`.",
    },
    Explanation {
        text: Contains(restriction::FRESH_CHARACTERS),
        meaning: "No walk inserts more items than that.",
        remedy: "Set `unicode`.",
    },
    Explanation {
        text: Is(restriction::JOINED_SENDS),
        meaning: "No step happens between the messages of one call.",
        remedy: CHECK_AS_NODE,
    },
    Explanation {
        text: Is(restriction::LOST_START_MESSAGES),
        meaning: "A recovery protocol never runs.",
        remedy: "Set `calls` and `crashes` in the scenario, so that the program is also checked as a node.",
    },
    Explanation {
        text: Is(restriction::NO_TIMERS),
        meaning: "The program's timers never fire.",
        remedy: CHECK_AS_NODE,
    },
    Explanation {
        text: Is(restriction::SYNC_TIMERS),
        meaning: "Timers that do other work, and the order of timers, are not checked.",
        remedy: CHECK_AS_NODE,
    },
    Explanation {
        text: Is(restriction::UNCHANGED_SENDER),
        meaning: "A real timer can change its node, as by clearing a buffer. One that changes the view is refused.",
        remedy: CHECK_AS_NODE,
    },
    Explanation {
        text: Is(restriction::NO_HISTORY_INVARIANTS),
        meaning: "The check of a data type records no calls and replies.",
        remedy: CHECK_AS_NODE,
    },
    Explanation {
        text: Is(restriction::LOST_RESPONSES),
        meaning: "Walks deliver no acknowledgements or relays. The search delivers them, except for responses to \
            overtaken operations, and refuses a node that they change.",
        remedy: CHECK_AS_NODE,
    },
];
