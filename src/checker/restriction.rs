//! The wording of the restrictions that `check -v` explains. The checks and the explanations share it, so that they
//! cannot drift apart.

/// A part of "at most 1 message of a timer per link".
pub const TIMER_MESSAGES: &str = "of a timer per link";
/// A part of "timer_messages=2 searched only up to 1000000 states".
pub const PARTIAL_SEARCH: &str = "searched only up to";
/// A restriction of timers.
pub const EXACT_TIMERS: &str = "timers fire exactly after their durations";
/// A part of "timers fire within 1% of their durations".
pub const DRIFTING_TIMERS: &str = "of their durations";
/// A part of "maximum firings per timer and start of a node: 2".
pub const TIMER_FIRINGS: &str = "maximum firings per timer and start of a node";
/// A restriction of timers.
pub const WAITING_TIMERS: &str = "no time passes while a due timer waits for messages";
/// A restriction of a cluster.
pub const MERGED_MESSAGES: &str = "equal messages merged";
/// A restriction of a cluster.
pub const ATOMIC_WRITES: &str = "a step's writes precede its crash";
/// A restriction of nodes.
pub const ONE_ID_ORDER: &str = "one order of fresh ids";
/// A restriction of walks of nodes.
pub const RANDOM_ID_ORDER: &str = "each walk orders fresh ids at random";
/// A restriction of nodes.
pub const IDEAL_CONNECTIONS: &str =
    "connections have unlimited buffers, and are accepted before they are connected";
/// A restriction of a cluster.
pub const ATOMIC_START: &str = "no crash during a first start";
/// A restriction of a cluster.
pub const ATOMIC_SENDS: &str = "atomic sends";
/// A restriction of a cluster.
pub const SINGLE_NODE_PARTITIONS: &str = "partitions isolate single nodes";
/// A restriction of a cluster.
pub const LOSSLESS_FAULTS: &str = "crashes and partitions drop no messages";
/// A restriction of walks.
pub const ONE_OPEN_CALL: &str = "one open call per node";
/// A part of "the depth lets timers fire only in the first 2.0s of virtual time".
pub const EARLY_TIMERS: &str = "the depth lets timers fire only in the first";
/// A part of "a walk ends once its liveness properties have held for up to …".
pub const SETTLED_WALK: &str = "a walk ends once its liveness properties have held";
/// A part of "a livelock is suspected after 10000 fair steps (settle_steps)".
pub const SUSPECTED_LIVELOCK: &str = "a livelock is suspected after";
/// A part of "a walk is undecided if ticks have used up the fair steps …".
pub const UNDECIDED_WALK: &str = "a walk is undecided if";
/// A part of "not enough time for all 10000 walks".
pub const UNFINISHED_WALKS: &str = "not enough time for all";
/// A part of "not enough time to search operations=4".
pub const NO_TIME: &str = "not enough time to search";
/// A part of "not enough memory to search operations=4".
pub const NO_MEMORY: &str = "not enough memory to search";
/// A restriction of a data type.
pub const CAUSAL_DELIVERY: &str = "causal delivery";
/// A restriction of a data type.
pub const FIFO_DELIVERY: &str = "FIFO delivery";
/// A restriction of a data type.
pub const NO_DUPLICATES: &str = "no duplicates";
/// A restriction of a data type.
pub const NO_OVERTAKING: &str = "no operation arrives after a sync has carried it";
/// A part of "at most 1 overtaken operation, and only up to operations=2".
pub const ONE_OVERTAKING: &str = "overtaken operation";
/// A restriction of a data type.
pub const ONLY_SYNCS: &str = "operations travel only by sync";
/// A restriction of a data type.
pub const SILENT_OPERATIONS: &str = "operations without a message travel only by sync";
/// A restriction of a data type.
pub const NO_RESTARTS: &str = "no restarts";
/// A restriction of a data type.
pub const ATOMIC_SESSIONS: &str = "atomic sessions";
/// A restriction of a data type.
pub const ONE_REPLY: &str = "one reply per request";
/// A restriction of a data type.
pub const CLOSED_STATES: &str = "only causally closed states are compared";
/// A restriction of a data type.
pub const UNKNOWN_VISIBILITY: &str = "specifications skip operations of unknown visibility";
/// A restriction of a data type.
pub const EVERY_READ: &str = "a read after every input";
/// A part of "transactions only in walks".
pub const ONLY_IN_WALKS: &str = "only in walks";
/// A part of "at most 62 fresh characters".
pub const FRESH_CHARACTERS: &str = "fresh characters";
/// A restriction of a data type in another language.
pub const JOINED_SENDS: &str = "atomic sends, which arrive together";
/// A restriction of a data type in another language.
pub const LOST_START_MESSAGES: &str = "messages of starts and restarts are lost";
/// A restriction of a data type in another language.
pub const NO_TIMERS: &str = "no timers";
/// A restriction of a data type in another language.
pub const SYNC_TIMERS: &str = "timers fire only to sync, all at once";
/// A restriction of a data type in another language.
pub const UNCHANGED_SENDER: &str = "a merge leaves its sender unchanged";
/// A restriction of a data type in another language.
pub const NO_HISTORY_INVARIANTS: &str = "history invariants are not checked";
/// A restriction of a data type in another language.
pub const LOST_RESPONSES: &str = "messages sent on receipt are lost";
