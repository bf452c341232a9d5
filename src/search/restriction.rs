//! The ways in which a model is smaller than the real system, each with its text, its meaning and its remedy.

use std::fmt::{self, Display};
use std::time::Duration;

use serde::{Serialize, Serializer};

use crate::readable::counted;

/// Defines [`Restriction`] from one row for each variant. `text` has the arguments of `format!`.
macro_rules! restrictions {
    ($(
        $name:ident $(($($field:ident: $type:ty),+))? {
            text: [$($text:tt)+],
            meaning: $meaning:literal,
            remedy: $remedy:expr,
        }
    )+) => {
        /// A way in which a model is smaller or gentler than the real system. A pass holds only under its restrictions.
        ///
        /// It displays and serializes as the text that reports print.
        ///
        /// ```
        /// # use concord_search::restriction::Restriction;
        /// let restriction = Restriction::NoDuplicates;
        /// assert_eq!(restriction.to_string(), "no duplicates");
        /// assert_eq!(restriction.meaning(), Some("A real message can arrive twice."));
        /// ```
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Restriction {
            $(
                #[doc = $meaning]
                $name $({ $($field: $type),+ })?,
            )+
            /// A restriction that merely repeats a setting, or that a model or a node declares itself.
            Other(String),
        }

        impl Restriction {
            /// Returns what a check misses because of the restriction, unless it is [`Restriction::Other`].
            #[must_use]
            pub fn meaning(&self) -> Option<&'static str> {
                match self {
                    $(Self::$name { .. } => Some($meaning),)+
                    Self::Other(_) => None,
                }
            }

            /// Returns how to lift the restriction, unless it is [`Restriction::Other`].
            #[must_use]
            pub fn remedy(&self) -> Option<&'static str> {
                match self {
                    $(Self::$name { .. } => Some($remedy),)+
                    Self::Other(_) => None,
                }
            }
        }

        impl Display for Restriction {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(Self::$name $({ $($field),+ })? => write!(f, $($text)+),)+
                    Self::Other(text) => f.write_str(text),
                }
            }
        }
    };
}

const CHECK_AS_NODE: &str =
    "Set `calls` in the scenario, so that the program is also checked as a node.";

// `check -v` explains the restrictions in this order.
restrictions! {
    TimerMessages (max: u8) {
        text: ["at most {} of a timer per link", counted((*max).into(), "message")],
        meaning: "More rounds of one timer's messages can be in flight at once.",
        remedy: "Raise `timer_messages`. Walks and the pair invariant have no such bound.",
    }
    Preemptions (max: u8) {
        text: ["the default order of steps, with {}", counted((*max).into(), "preemption")],
        meaning: "In the default order, each exchange of messages ends before a timer, a call or a fault follows, and the nodes' timers take turns.",
        remedy: "Raise `preemptions`. Walks on live nodes and the pair invariant have no such bound.",
    }
    PartialSearch (bound: &'static str, value: u64, states: usize) {
        text: ["{bound}={value} searched only up to {states} states"],
        meaning: "The second search, with this larger bound, did not finish.",
        remedy: "Set that bound, which selects one complete search.",
    }
    Depth (steps: usize) {
        text: ["paths of at most {}", counted(*steps, "step")],
        meaning: "A violation can need more steps.",
        remedy: "Raise the bound `depth`, or remove it.",
    }
    ExactTimers {
        text: ["timers fire exactly after their durations"],
        meaning: "Real clocks drift and jump, and processes pause.",
        remedy: "Set `clock_drift`. With 1, timers fire in any order.",
    }
    DriftingTimers (ppm: u64) {
        text: ["timers fire within {}% of their durations", *ppm as f64 / 1e4],
        meaning: "Real clocks can drift further or jump, and processes pause.",
        remedy: "Raise `clock_drift`. With 1, timers fire in any order.",
    }
    TimerFirings (maxima: String) {
        text: ["maximum firings per timer and start of a node: {maxima}"],
        meaning: "Further firings are not checked, nor anything after the deadline of the next one.",
        remedy: "Remove `timer_firings`.",
    }
    WaitingTimers {
        text: ["no time passes while a due timer waits for messages"],
        meaning: "A timer's messages can be delayed for more of its periods than the bound on timers allows.",
        remedy: "Remove `timer_messages` and `slow_timers`.",
    }
    MergedMessages {
        text: ["equal messages merged"],
        meaning: "Two equal retransmissions in flight count as one, so only one of them arrives.",
        remedy: "Set `duplicates` or, for nodes, pass `--bound unmerged=1`. Their walks merge nothing.",
    }
    AtomicWrites {
        text: ["a step's writes precede its crash"],
        meaning: "A real crash can lose a call before its handler has saved anything.",
        remedy: "Set `calls` to a number, which includes the executions without that call. If the real program \
            sends before it saves, let the node save in a later step.",
    }
    OneIdOrder {
        text: ["one order of fresh ids"],
        meaning: "A bug can need the ids to compare in another way.",
        remedy: "Check again with `--bound reversed_ids=1`, and run `simulate`, whose walks try other orders. If walks \
            have this restriction too, update the node's library.",
    }
    TwoIdOrders {
        text: ["two orders of fresh ids"],
        meaning: "One order is the reverse of the other. A bug can need three or more ids in yet another order.",
        remedy: "Run `simulate`, whose walks try other orders, or let `choose` decide the comparison.",
    }
    RandomIdOrder {
        text: ["each walk orders fresh ids at random"],
        meaning: "The ids compare as random UUIDs would, so the walks can miss a bug that needs a rare order.",
        remedy: "Take more walks, or let `choose` decide the comparison.",
    }
    IdealConnections {
        text: ["connections have unlimited buffers, and are accepted before they are connected"],
        meaning: "No write blocks, and no connection waits in a listener's backlog.",
        remedy: "No setting adds these. Data can still arrive arbitrarily late, and an end may write before it is \
            connected.",
    }
    AtomicStart {
        text: ["no crash during a first start"],
        meaning: "A crash can lose the first messages of a `Protocol` or `Replica`.",
        remedy: "Set `losses`. A check of nodes has this crash by default.",
    }
    AtomicSends {
        text: ["atomic sends"],
        meaning: "A real crash can fall between two sends of one step.",
        remedy: "Use `Cluster::with_real_network`.",
    }
    SingleNodePartitions {
        text: ["partitions isolate single nodes"],
        meaning: "A real partition can separate any two groups, also in only one direction.",
        remedy: "Use `Cluster::with_real_network`.",
    }
    LosslessFaults {
        text: ["crashes and partitions drop no messages"],
        meaning: "A real message to a node that is down or cut off can be lost.",
        remedy: "Use `Cluster::with_real_network`.",
    }
    OneOpenCall {
        text: ["one open call per node"],
        meaning: "Calls do not overlap at a node that replies in a later step. That is also true of a search.",
        remedy: "Raise `clients_per_node`.",
    }
    EarlyTimers (time: Duration) {
        text: ["the depth lets timers fire only in the first {time:.1?} of virtual time"],
        meaning: "The walks end before later timers are due.",
        remedy: "Run `simulate` with a larger `--depth`.",
    }
    SettledWalk (timeouts: usize) {
        text: ["a walk ends once its liveness properties have held for up to {timeouts} timeouts, or after an idle year"],
        meaning: "The nodes could still diverge later.",
        remedy: "Run `simulate` with a larger `--depth`, or rely on a search.",
    }
    SuspectedLivelock (steps: usize) {
        text: ["a livelock is suspected after {} (settle_steps)", counted(*steps, "fair step")],
        meaning: "This hides no bug, but a node that needs more steps to settle gets a false alarm.",
        remedy: "Raise `settle_steps`.",
    }
    UndecidedWalk (condition: &'static str) {
        text: ["a walk is undecided if {condition}"],
        meaning: "Such a walk says nothing about the liveness properties.",
        remedy: "Raise `settle_steps`, or tick less often.",
    }
    UnfinishedWalks (count: u64) {
        text: ["not enough time for all {count} walks"],
        meaning: "The check has covered its default extent, and has spent the rest of the timeout on further walks.",
        remedy: "Raise `--timeout`.",
    }
    NoTime (bound: &'static str, value: u64) {
        text: ["not enough time to search {bound}={value}"],
        meaning: "The check has covered its default extent, and has tried a larger search in the rest of the timeout.",
        remedy: "Raise `--timeout`, or set that bound, which makes its search required.",
    }
    NoMemory (bound: &'static str, value: u64) {
        text: ["not enough memory to search {bound}={value}"],
        meaning: "The check has covered its default extent, and a larger search has run out of memory.",
        remedy: "Raise `--memory`, or set that bound, which makes its search required.",
    }
    CausalDelivery {
        text: ["causal delivery"],
        meaning: "On a network that reorders more, an operation can arrive before those that its author had seen.",
        remedy: "Set `delivery`, or compare all networks with `networks`.",
    }
    FifoDelivery {
        text: ["FIFO delivery"],
        meaning: "On a network that reorders more, two operations of one author can overtake each other.",
        remedy: "Set `delivery`, or compare all networks with `networks`.",
    }
    NoDuplicates {
        text: ["no duplicates"],
        meaning: "A real message can arrive twice.",
        remedy: "Set `duplicates`, or compare all networks with `networks`.",
    }
    NoOvertaking {
        text: ["no operation arrives after a sync has carried it"],
        meaning: "An operation that arrives both by a sync and in its own message could be applied twice.",
        remedy: "A further search covers this by default, unless `duplicates` is 0 or no operation has a message.",
    }
    OneOvertaking (up_to: Option<(&'static str, u64)>) {
        text: ["at most 1 overtaken operation{}", only_up_to(*up_to)],
        meaning: "An operation is overtaken if a sync carries it before its own message arrives. The search let that \
            happen once in each execution. If a number of operations is named, longer executions had none.",
        remedy: "Walks have any number of them. Set `duplicates` to make them part of the whole search, unless \
            operations travel only by sync.",
    }
    OnlySyncs {
        text: ["operations travel only by sync"],
        meaning: "The messages that `apply` returns are never delivered.",
        remedy: "Set any other `delivery`.",
    }
    SilentOperations {
        text: ["operations without a message travel only by sync"],
        meaning: "A sync hides an `apply` that forgets to send its message.",
        remedy: "Also check with 0 syncs.",
    }
    NoRestarts {
        text: ["no restarts"],
        meaning: "No replica is saved and loaded again.",
        remedy: "Set `reloads`.",
    }
    AtomicSessions {
        text: ["atomic sessions"],
        meaning: "No other step happens during a sync session.",
        remedy: "Use `requests` or `deltas` for a protocol of one round, and a check of nodes for a longer one.",
    }
    OneReply {
        text: ["one reply per request"],
        meaning: "Several real peers can reply to one request.",
        remedy: "With 2 `requests`, a replica can ask two peers before either replies.",
    }
    ClosedStates {
        text: ["only causally closed states are compared"],
        meaning: "The value of a replica is not compared while it lacks a dependency of one of its operations. \
            Lasting damage shows once the dependency arrives.",
        remedy: "Add an invariant, which is checked in those states too.",
    }
    UnknownVisibility {
        text: ["specifications skip operations of unknown visibility"],
        meaning: "No specification judges an operation whose author lacked a dependency. `converges` still applies.",
        remedy: "Also check with the default delivery, which has no such operations.",
    }
    EveryRead {
        text: ["a read after every input"],
        meaning: "A read that repairs the replica can hide a bug.",
        remedy: "The default walks skip reads, unless there is an invariant. With `operations`, also set `walks`.",
    }
    OnlyInWalks (steps: &'static str) {
        text: ["{steps} only in walks"],
        meaning: "The search does not take these steps, so only some of their orders are checked.",
        remedy: "The default walks take them. If the check has no walks, run `simulate`.",
    }
    FreshCharacters (max: usize) {
        text: ["at most {max} fresh characters"],
        meaning: "No walk inserts more items than that.",
        remedy: "Set `unicode`.",
    }
    JoinedSends {
        text: ["atomic sends, which arrive together"],
        meaning: "No step happens between the messages of one call.",
        remedy: CHECK_AS_NODE,
    }
    LostStartMessages {
        text: ["messages of starts and restarts are lost"],
        meaning: "A recovery protocol never runs.",
        remedy: "Set `calls` and `crashes` in the scenario, so that the program is also checked as a node.",
    }
    NoTimers {
        text: ["no timers"],
        meaning: "The program's timers never fire.",
        remedy: CHECK_AS_NODE,
    }
    SyncTimers {
        text: ["timers fire only to sync, all at once"],
        meaning: "Timers that do other work, and the order of timers, are not checked.",
        remedy: CHECK_AS_NODE,
    }
    UnchangedSender {
        text: ["a merge leaves its sender unchanged"],
        meaning: "A real timer can change its node, as by clearing a buffer. One that changes the view is refused.",
        remedy: CHECK_AS_NODE,
    }
    NoHistoryInvariants {
        text: ["history invariants are not checked"],
        meaning: "The check of a data type records no calls and replies.",
        remedy: CHECK_AS_NODE,
    }
    LostResponses {
        text: ["messages sent on receipt are lost"],
        meaning: "Walks deliver no acknowledgements or relays. The search delivers them, except for responses to \
            overtaken operations, and refuses a node that they change.",
        remedy: CHECK_AS_NODE,
    }
}

fn only_up_to(bound: Option<(&str, u64)>) -> String {
    bound.map_or_else(String::new, |(name, value)| {
        format!(", and only up to {name}={value}")
    })
}

impl<T: Into<String>> From<T> for Restriction {
    fn from(text: T) -> Self {
        Self::Other(text.into())
    }
}

impl Serialize for Restriction {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Returns the texts of these restrictions in one line.
#[must_use]
pub fn join(restrictions: &[Restriction]) -> String {
    Vec::from_iter(restrictions.iter().map(Restriction::to_string)).join("; ")
}
