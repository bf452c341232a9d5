//! Models the repositories of one node: every call with text ids, with and without a store, and with failing puts and
//! reads.

use std::convert::Infallible;
use std::sync::Arc;

use concord_systems::map::FlatSet;
use concord_systems::merkle::driver::drive;
use concord_systems::stats::disk::Disk;
use concord_systems::stats::space::{Layout, Text};
use concord_systems::stats::strategy::Strategies;
use concord_systems::stats::{CallId, Failure, Input, Op, Output, Query, Returns, Stat, State};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use stateright::Model;

use crate::checker::{self, Bound, Bounds, Checkable, Stated};
use crate::documented_model;
use crate::predicates::{invariant, last_step, requested};
use crate::registry::{Budget, Precompiled, Status, VariantOf};
use crate::{merkle, readable};

use super::display;
use super::oracle::{self, Done};
use super::properties::wrapped_counter;
use super::protocol::op_name;
use super::variants::repeated_like_raises;

/// Returns the model `stats/repositories`.
pub fn model() -> Precompiled<impl Checkable> {
    documented_model("stats/repositories", correct, properties, variants())
}

type Id = Arc<str>;
type Core = State<Text<u32>>;
type Image = Disk<Text<u32>>;

/// The id of the tweet that most calls use.
const TWEET: &str = "t1";
/// The id of a reply in the thread of [`TWEET`].
const REPLY: &str = "r";
/// The id of the actual parent of [`REPLY`].
const PARENT: &str = "p";
/// Ids that resemble [`TWEET`]: one has it as a prefix, and one looks like a path below its likes.
const NEIGHBOURS: [&str; 2] = ["t10", "t1/likes/x"];

/// The (statistic, tweet id) counters that callers read.
const COUNTERS: [(Stat, &str); 5] = [
    (Stat::Likes, TWEET),
    (Stat::Retweets, TWEET),
    (Stat::Replies, TWEET),
    (Stat::Replies, PARENT),
    (Stat::Views, TWEET),
];

/// The model of one node and its callers.
#[derive(Debug)]
pub(super) struct Repositories {
    strategies: Strategies,
    calls: u8,
    faults: u8,
    lives: u8,
    menu: Vec<Op<Id>>,
}

/// The state of the node and the history of its callers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Node {
    machine: Option<Arc<Core>>,
    /// The disk, while the node is stopped.
    disk: Option<Arc<Image>>,
    calls: u8,
    faults: u8,
    lives: u8,
    /// The operations that users performed.
    done: Vec<Done<Id>>,
    /// The counters whose own entry is stale, because a put failed or the node ran without its store.
    outstanding: FlatSet<(Stat, Id)>,
    flags: Flags,
}

/// The history variables: the kinds of call and read result that have occurred.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Flags {
    /// Whether a call that adds one to a counter failed to raise the count by exactly one.
    unraised: bool,
    /// Whether a count was wrong although users acted only on the tweet and its replies.
    miscounted: bool,
    /// Whether a count was wrong after a user liked one of the [`NEIGHBOURS`].
    leaked: bool,
    /// Whether a read whose store query failed returned a number other than the local counter.
    hidden: bool,
    /// Whether a successful like returned a count that omits a like.
    left_out: bool,
    /// Whether a read whose store query failed fell back to the local counter.
    fell_back: bool,
    /// Whether a like was repeated after its store write had failed.
    retried: bool,
}

/// A step of the node or of a caller.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    /// The node starts, with or without its replicated store.
    Start(Crdt),
    /// The node stops between calls.
    Stop,
    /// A user performs an operation.
    Call(Op<Id>, Fault),
    /// A caller reads the counter with this index in [`COUNTERS`].
    Read(u8, Fault),
}

/// Whether a node runs with its replicated store.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Crdt {
    With,
    Without,
}

/// The store failure injected into a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Fault {
    None,
    /// The write to the replicated store fails and stores nothing.
    Write,
    Read,
}

const CALL: CallId = 0;

type Outcome = Result<Returns<Id>, Failure>;

impl Repositories {
    /// Steps the core, and immediately answers its disk and network requests. Returns the result of a call that ended.
    fn drive(machine: &mut Core, input: Input<Text<u32>>, fault: Fault) -> Option<Outcome> {
        // A single node writes its blocks in sequence, so their count is a unique address.
        let address = machine.disk().store.blocks.len() as u32;
        let address = (fault != Fault::Write).then_some(address);
        let mut returned = None;
        let Ok(()) = drive(
            machine,
            input,
            |_| address,
            |output| {
                if let Output::Returned { result, .. } = output {
                    returned = Some(result);
                    return Ok(None);
                }
                Ok::<_, Infallible>(output.answer(true))
            },
        );
        returned
    }

    fn call(node: &mut Node, op: Op<Id>, fault: Fault) -> Option<()> {
        let machine = Arc::make_mut(node.machine.as_mut()?);
        let counter = oracle::counter(&node.done, &op);
        let counter = counter.map(|(stat, id)| (stat, Id::clone(id)))?;
        let (stat, id) = &counter;
        let local = machine.local().clone();
        let count = machine.count(*stat, id, false).unwrap_or(0);
        let stood = oracle::count(&node.done, *stat, id);
        let input = Input::Call {
            call: CALL,
            op: op.clone(),
            read_fails: fault == Fault::Read,
        };
        let outcome = Self::drive(machine, input, fault)?;
        let changed = *machine.local() != local;
        let now = machine.count(*stat, id, false).unwrap_or(0);
        let own = machine.own_entry(*stat, id);
        let published = outcome.is_ok() && machine.store().is_some();

        if changed || outcome.is_ok() {
            node.done.push(Done {
                op: op.clone(),
                returned: outcome.clone().ok(),
            });
        }
        let stands = oracle::count(&node.done, *stat, id);
        let was_outstanding = node.outstanding.contains(&counter);
        if outcome.is_ok() && stands == stood + 1 && !was_outstanding {
            node.flags.unraised |= now.wrapping_sub(count) != 1;
        }
        if let (Op::Like { .. }, Ok(Returns::Count(count))) = (&op, &outcome) {
            node.flags.left_out |= *count < stands;
            node.flags.retried |= was_outstanding && !changed;
        }
        let hides = outcome == Err(Failure::WriteFailed)
            || changed && machine.store().is_none() && has_entry(machine, *stat, id);
        if hides {
            node.outstanding.insert(counter, ());
        } else if published && own.is_some() && own == machine.local().counter(*stat, id) {
            node.outstanding.remove(&counter);
        }
        Some(())
    }

    fn read(node: &mut Node, counter: u8, fault: Fault) -> Option<()> {
        let (stat, id) = COUNTERS.get(usize::from(counter))?;
        let (stat, id) = (*stat, Id::from(*id));
        let fails = fault == Fault::Read;
        let machine = Arc::make_mut(node.machine.as_mut()?);
        let local = machine.local().counter(stat, &id);
        let has_store = machine.store().is_some();
        let input = Input::Query {
            call: CALL,
            query: Query::Count(stat, Id::clone(&id)),
            read_fails: fails,
        };
        let count = match Self::drive(machine, input, fault)? {
            Ok(Returns::Count(count)) => Some(count),
            _ => None,
        };
        let flags = &mut node.flags;
        if fails {
            flags.hidden |= count.is_some() && count != local;
            flags.fell_back |= has_store && count.is_some_and(|count| count > 0);
        } else if !node.outstanding.contains(&(stat, Id::clone(&id)))
            && count.unwrap_or(0) != oracle::count(&node.done, stat, &id)
        {
            let mut neighbours = NEIGHBOURS.map(Id::from).into_iter();
            let beside = neighbours.any(|id| oracle::ever_liked(&node.done, &id) > 0);
            flags.leaked |= beside;
            flags.miscounted |= !beside;
        }
        Some(())
    }
}

/// Returns whether the disk has an own entry for a counter, even if the node runs without its store.
fn has_entry(machine: &Core, stat: Stat, id: &Id) -> bool {
    let entries = &machine.disk().store.entries;
    entries.contains(&machine.own_key(stat, id))
}

/// Returns the operations that users may perform.
fn menu() -> Vec<Op<Id>> {
    let id = |id: &str| Id::from(id);
    let like = |tweet, user| Op::Like {
        tweet: id(tweet),
        user: id(user),
    };
    let retweet = |by| Op::Retweet {
        tweet: id(TWEET),
        author: id("u"),
        by: Some(id(by)),
    };
    let unretweet = |stored| Op::Unretweet {
        tweet: id(stored),
        by: id("u"),
    };
    // This call names the wrong parent.
    let delete_reply = Op::DeleteReply {
        root: id(TWEET),
        parent: id(TWEET),
        id: id(REPLY),
    };
    vec![
        like(TWEET, "u"),
        like(TWEET, "v"),
        like(NEIGHBOURS[0], "v"),
        like(NEIGHBOURS[1], "u"),
        Op::Unlike {
            tweet: id(TWEET),
            user: id("v"),
        },
        Op::DeleteTweet {
            tweet: id(TWEET),
            user: id("u"),
        },
        retweet("u"),
        retweet("v"),
        unretweet(TWEET),
        unretweet("RT:t1"),
        Op::Reply {
            root: id(TWEET),
            parent: Some(id(PARENT)),
            id: id(REPLY),
        },
        delete_reply,
        Op::View { tweet: id(TWEET) },
    ]
}

impl Model for Repositories {
    type State = Node;
    type Action = Action;

    fn init_states(&self) -> Vec<Node> {
        vec![Node {
            machine: None,
            disk: Some(Arc::default()),
            calls: self.calls,
            faults: self.faults,
            lives: self.lives,
            done: Vec::new(),
            outstanding: FlatSet::new(),
            flags: Flags::default(),
        }]
    }

    fn actions(&self, node: &Node, actions: &mut Vec<Action>) {
        if node.machine.is_none() {
            if node.lives > 0 {
                actions.extend([Crdt::With, Crdt::Without].map(Action::Start));
            }
            return;
        }
        if node.lives > 0 {
            actions.push(Action::Stop);
        }
        if node.calls > 0 {
            for op in &self.menu {
                actions.push(Action::Call(op.clone(), Fault::None));
                if node.faults > 0 {
                    actions.push(Action::Call(op.clone(), Fault::Write));
                }
                // Only likes ask for a count.
                if node.faults > 0 && matches!(op, Op::Like { .. } | Op::Unlike { .. }) {
                    actions.push(Action::Call(op.clone(), Fault::Read));
                }
            }
        }
        for counter in 0..COUNTERS.len() as u8 {
            actions.push(Action::Read(counter, Fault::None));
            actions.push(Action::Read(counter, Fault::Read));
        }
    }

    fn next_state(&self, last: &Node, action: Action) -> Option<Node> {
        let mut node = last.clone();
        match action {
            Action::Start(crdt) => {
                node.lives = node.lives.checked_sub(1)?;
                let disk = Image::clone(&*node.disk.take()?);
                let crdt = crdt == Crdt::With;
                let layout = Layout::Documented;
                let machine = State::open("a".into(), layout, disk, crdt, self.strategies);
                node.machine = Some(Arc::new(machine));
            }
            Action::Stop => {
                let machine = node.machine.take()?;
                node.disk = Some(Arc::new(machine.disk().clone()));
            }
            Action::Call(op, fault) => {
                node.calls = node.calls.checked_sub(1)?;
                if fault != Fault::None {
                    node.faults = node.faults.checked_sub(1)?;
                }
                Self::call(&mut node, op, fault)?;
            }
            Action::Read(counter, fault) => Self::read(&mut node, counter, fault)?,
        }
        Some(node)
    }
}

type Claim = crate::checker::Claim<Repositories>;

impl Checkable for Repositories {
    fn bounds(&self) -> Bounds {
        checker::bounds([
            ("calls", self.calls),
            ("faults", self.faults),
            ("lives", self.lives),
            ("menu", self.menu.len() as u8),
        ])
    }

    fn kinds(&self) -> Vec<&'static str> {
        let mut kinds = vec!["start", "start_without_store", "stop"];
        for op in &self.menu {
            if !kinds.contains(&op_name(op)) {
                kinds.push(op_name(op));
            }
        }
        kinds.extend(["call_unwritable", "call_unreadable", "read", "read_fails"]);
        kinds
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        requested(&[(
            "faults",
            self.faults,
            &["call_unwritable", "call_unreadable"],
        )])
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Start(Crdt::With) => "start",
            Action::Start(Crdt::Without) => "start_without_store",
            Action::Stop => "stop",
            Action::Call(op, Fault::None) => op_name(op),
            Action::Call(_, Fault::Write) => "call_unwritable",
            Action::Call(_, Fault::Read) => "call_unreadable",
            Action::Read(_, Fault::Read) => "read_fails",
            Action::Read(..) => "read",
        }
    }

    fn describe(&self, action: &Action) -> String {
        match action {
            Action::Start(Crdt::With) => "start".to_owned(),
            Action::Start(Crdt::Without) => "start without store".to_owned(),
            Action::Stop => "stop".to_owned(),
            Action::Call(op, fault) => format!("{}{}", op_text(op), fault.text()),
            Action::Read(counter, fault) => {
                let (stat, id) = COUNTERS[usize::from(*counter)];
                format!("count {} of {id}{}", stat.segment(), fault.text())
            }
        }
    }

    fn displayed(&self, node: &Node) -> Value {
        let runs = match &node.machine {
            Some(machine) if machine.store().is_some() => "with store",
            Some(_) => "without store",
            None => "no",
        };
        let outstanding = node
            .outstanding
            .keys()
            .map(|(stat, id)| format!("{} of {id}", stat.segment()));
        let expected = COUNTERS.into_iter().filter_map(|(stat, id)| {
            let count = oracle::count(&node.done, stat, &Id::from(id));
            (count > 0).then(|| (format!("{} of {id}", stat.segment()), Value::from(count)))
        });
        let is_wrong = node.flags.miscounted || node.flags.leaked || node.flags.hidden;
        readable::parts([
            ("expected", readable::parts(expected)),
            ("wrong read", is_wrong.then_some(true).into()),
            ("runs", runs.into()),
            (
                "local",
                display::local(&node.image().local, Id::to_string, Id::to_string),
            ),
            (
                "entries",
                merkle::totals(&node.image().store, |key| key.to_string()),
            ),
            ("outstanding puts", outstanding.collect()),
        ])
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        vec![
            ("calls", Bound::number(&mut self.calls)),
            ("faults", Bound::number(&mut self.faults)),
            ("lives", Bound::number(&mut self.lives)),
        ]
    }

    fn claims(&self) -> Vec<Claim> {
        checker::claims(properties(self))
    }
}

impl Fault {
    const fn text(self) -> &'static str {
        match self {
            Self::None => "",
            Self::Write => ", the put fails",
            Self::Read => ", reads fail",
        }
    }
}

fn op_text(op: &Op<Id>) -> String {
    let name = op_name(op);
    match op {
        Op::Like { tweet, user } | Op::Unlike { tweet, user } | Op::DeleteTweet { tweet, user } => {
            format!("{name} {tweet} by {user}")
        }
        Op::Retweet { tweet, author, by } => {
            let by = by.as_deref().unwrap_or("nobody");
            format!("{name} {tweet} of {author} by {by}")
        }
        Op::Unretweet { tweet, by } => format!("{name} {tweet} by {by}"),
        Op::Reply { root, parent, id } => {
            let parent = parent.as_deref().unwrap_or("nothing");
            format!("{name} {id} to {parent} under {root}")
        }
        Op::DeleteReply { root, parent, id } => format!("{name} {id} to {parent} under {root}"),
        Op::View { tweet } => format!("{name} {tweet}"),
    }
}

impl Node {
    /// Returns the running machine's disk image, or the disk of the stopped node.
    fn image(&self) -> &Image {
        match (&self.machine, &self.disk) {
            (Some(machine), _) => machine.disk(),
            (None, Some(disk)) => disk,
            (None, None) => unreachable!("a stopped node has a disk"),
        }
    }
}

fn excess_likes(_: &Repositories, node: &Node) -> Option<String> {
    let tweet = Id::from(TWEET);
    let local = node.image().local.counter(Stat::Likes, &tweet).unwrap_or(0);
    let users = oracle::count(&node.done, Stat::Likes, &tweet);
    if local > users {
        return Some(format!(
            "the local counter has {local} likes of {tweet}, but the number of users who like it is {users}"
        ));
    }
    let own = node.machine.as_ref()?.own_entry(Stat::Likes, &tweet)?;
    let users = oracle::ever_liked(&node.done, &tweet);
    (own > users).then(|| format!("the own entry has {own} likes of {tweet}, but the number of users who ever liked it is {users}"))
}

fn negative_counter(_: &Repositories, node: &Node) -> Option<String> {
    wrapped_counter(node.image(), Id::to_string)
}

fn wrong_likers(_: &Repositories, node: &Node) -> Option<String> {
    let tweet = Id::from(TWEET);
    let expected = oracle::likers(&node.done, &tweet);
    let listed = node.machine.as_ref()?.likers(&tweet);
    (!listed.iter().eq(expected.iter().copied()))
        .then(|| format!("the node lists {listed:?} as likers of {tweet}, expected {expected:?}"))
}

/// Describes the result of the read that ends a path.
fn wrong_read(_: &Repositories, nodes: &[Node], actions: &[Action]) -> String {
    let (_, node) = last_step(nodes);
    let (Some(machine), Some(Action::Read(counter, fault))) = (&node.machine, actions.last())
    else {
        return String::new();
    };
    let (stat, id) = COUNTERS[usize::from(*counter)];
    let (id, fails) = (Id::from(id), *fault == Fault::Read);
    let count = merkle::count_text(machine.count(stat, &id, fails));
    let read = format!("the count of {} of {id} is {count}", stat.segment());
    if fails {
        let local = machine
            .local()
            .counter(stat, &id)
            .map_or(String::new(), |local| {
                format!(" or the local counter {local}")
            });
        return format!("the store query failed, but {read}; expected an error{local}");
    }
    let liked = NEIGHBOURS
        .into_iter()
        .filter(|id| oracle::ever_liked(&node.done, &Id::from(*id)) > 0);
    let liked: String = liked
        .map(|id| format!("; the likes of {id} must not count"))
        .collect();
    format!(
        "{read}, expected {}{liked}",
        oracle::count(&node.done, stat, &id)
    )
}

fn count_not_raised(_: &Repositories, nodes: &[Node], _: &[Action]) -> String {
    let (before, after) = last_step(nodes);
    let cause = after.done.last().and_then(|Done { op, .. }| {
        let (stat, id) = oracle::counter(&before.done, op)?;
        let count = |node: &Node| Some(node.machine.as_ref()?.count(stat, id, false).unwrap_or(0));
        let (was, now) = (count(before)?, count(after)?);
        Some(format!(
            "{} took the count of {} of {id} from {was} to {now}, expected {}",
            op_text(op),
            stat.segment(),
            was.wrapping_add(1)
        ))
    });
    cause.unwrap_or_default()
}

fn like_left_out(_: &Repositories, node: &Node) -> String {
    match node.done.last() {
        Some(Done {
            op: op @ Op::Like { tweet, .. },
            returned: Some(Returns::Count(count)),
        }) => {
            let likes = oracle::count(&node.done, Stat::Likes, tweet);
            format!(
                "{} succeeded and returned the count {count}, expected at least {likes}",
                op_text(op)
            )
        }
        _ => String::new(),
    }
}

fn counted_across_lives(model: &Repositories, node: &Node) -> bool {
    let has_store = |machine: &Arc<Core>| machine.store().is_some();
    let restarted = node.lives + 1 < model.lives;
    restarted && node.machine.as_ref().is_some_and(has_store) && !node.done.is_empty()
}

fn counter_back_at_zero(_: &Repositories, node: &Node) -> bool {
    let mut counters = node.image().local.counters.values();
    counters.any(|count| *count == 0)
}

fn neighbours_liked(_: &Repositories, node: &Node) -> bool {
    let mut ids = [TWEET, NEIGHBOURS[0], NEIGHBOURS[1]]
        .map(Id::from)
        .into_iter();
    ids.all(|id| oracle::ever_liked(&node.done, &id) > 0)
}

/// Returns the model without defects.
pub(super) fn correct(budget: Budget) -> Repositories {
    let calls = match budget {
        Budget::Quick => 3,
        Budget::Full => 4,
    };
    Repositories {
        strategies: Strategies::CORRECT,
        calls,
        faults: 1,
        lives: 2,
        menu: menu(),
    }
}

/// Returns the properties of `stats/repositories`.
pub(super) fn properties(_: &Repositories) -> Vec<Stated<Repositories>> {
    vec![
        invariant!(
            "per_user_once",
            excess_likes,
            "A tweet's local like count is at most the number of users who like it, and the node's \
             replicated entry is at most the number who ever did."
        )
        .id("STA-S1")
        .witness("like_retried"),
        Claim::always("read_your_writes", |_, node| !node.flags.unraised)
            .stated(
                "A successful call that adds one raises its count by exactly one, unless the \
                 node's replicated entry is stale.",
            )
            .explains_path(count_not_raised)
            .id("STA-S4")
            .witness("counted_across_lives"),
        Claim::always("sum_of_nodes", |_, node| !node.flags.miscounted)
            .stated(
                "On a single node, a count equals the number of distinct current likes, retweets, \
                 replies or views, unless the node's replicated entry is stale.",
            )
            .explains_path(wrong_read)
            .id("STA-S5")
            .witness("counter_back_at_zero"),
        Claim::always("error_visible", |_, node| !node.flags.hidden)
            .stated("If its store query fails, a read returns an error or the local counter.")
            .explains_path(wrong_read)
            .id("STA-S7")
            .witness("count_fell_back"),
        invariant!(
            "local_never_negative",
            negative_counter,
            "No local counter wraps below 0."
        )
        .id("STA-S8")
        .witness("counter_back_at_zero"),
        Claim::always("key_isolation", |_, node| !node.flags.leaked)
            .stated(
                "Liking one tweet never changes a count of another, however similar their ids are.",
            )
            .explains_path(wrong_read)
            .id("STA-S10")
            .witness("neighbours_liked"),
        Claim::always("success_counts_own_like", |_, node| !node.flags.left_out)
            .stated(
                "A successful like, even a repeated one, returns a count that includes every \
                 current like on this node.",
            )
            .explains(like_left_out)
            .witness("like_retried"),
        invariant!(
            "likers_of_tweet",
            wrong_likers,
            "Listing a tweet's likers returns exactly the users who like it."
        )
        .witness("neighbours_liked"),
        Claim::sometimes("count_fell_back", |_, node| node.flags.fell_back)
            .stated("A read whose store query failed returned the local counter, which was not 0."),
        Claim::sometimes("like_retried", |_, node| node.flags.retried)
            .stated("A like whose store write had failed was repeated and succeeded."),
        Claim::sometimes("counted_across_lives", counted_across_lives).stated(
            "A node that restarted with a store still counts operations from before the restart.",
        ),
        Claim::sometimes("counter_back_at_zero", counter_back_at_zero)
            .stated("A local counter has returned to 0."),
        Claim::sometimes("neighbours_liked", neighbours_liked)
            .stated("Users liked a tweet and both tweets with similar ids."),
    ]
}

type Variant = VariantOf<Repositories>;

/// Returns the variants of `stats/repositories`.
pub(super) fn variants() -> Vec<Variant> {
    use Status::{Fixed, Present};
    use concord_systems::stats::strategy::{
        Deletion, History, Isolation, Listing, OwnRetweet, PutFailure, QueryFailure, RepeatedLike,
        Repeats, RepliesUnder, ReplyParent, RetweetCounter, Subtraction,
    };
    vec![
        Variant::upstream(
            "upstream",
            &[
                "T-2", "T-5", "T-7", "T-9", "T-10", "T-12", "T-13", "T-18", "T-19",
            ],
            &[
                "read_your_writes",
                "sum_of_nodes",
                "error_visible",
                "key_isolation",
                "success_counts_own_like",
                "likers_of_tweet",
            ],
            Present,
            "The repositories with all upstream defects, except those in counting retweets.",
            |model| model.strategies = Strategies::UPSTREAM,
        ),
        Variant::upstream(
            "failed_read_is_zero",
            &["T-2"],
            &["error_visible"],
            Fixed,
            "A failed store read returns 0 instead of an error, so the fallback to the local \
             counter is never used.",
            |model| model.strategies.query_failure = QueryFailure::TakenForZero,
        ),
        Variant::upstream(
            "history_hidden",
            &["T-5"],
            &["read_your_writes"],
            Present,
            "An empty store hides the counts from the time when the node ran without a store.",
            |model| model.strategies.history = History::Hidden,
        ),
        Variant::upstream(
            "retweets_uncounted",
            &["T-6"],
            &["sum_of_nodes"],
            Fixed,
            "A retweet raises the local counter only if that counter exists, but nothing creates \
             it.",
            |model| model.strategies.retweets = RetweetCounter::OnlyIfExists,
        ),
        Variant::upstream(
            "retweets_twice",
            &["T-6"],
            &["sum_of_nodes"],
            Fixed,
            "A retweet raises an existing counter by two.",
            |model| model.strategies.retweets = RetweetCounter::Twice,
        ),
        Variant::upstream(
            "repeats_counted",
            &["T-7"],
            &["sum_of_nodes"],
            Present,
            "A user's repeated retweet, or a reply with a repeated id, is counted again.",
            |model| model.strategies.repeats = Repeats::Counted,
        ),
        Variant::upstream(
            "parent_believed",
            &["T-9"],
            &["sum_of_nodes"],
            Fixed,
            "Deleting a reply lowers the counter of the parent that the caller names, instead of \
             the stored parent.",
            |model| model.strategies.reply_parent = ReplyParent::Given,
        ),
        Variant::upstream(
            "own_retweet_prefixed",
            &["T-10"],
            &["sum_of_nodes"],
            Present,
            "A user's retweet of their own tweet is stored under a prefixed id, so undoing it \
             lowers no counter.",
            |model| model.strategies.own_retweet = OwnRetweet::Prefixed,
        ),
        Variant::upstream(
            "deletion_swapped",
            &["T-12"],
            &["sum_of_nodes"],
            Present,
            "Deleting a tweet calls unlike with the tweet and the user swapped, so the like \
             remains.",
            |model| model.strategies.deletion = Deletion::Swapped,
        ),
        Variant::upstream(
            "failed_like_final",
            &["T-13"],
            &["success_counts_own_like"],
            Fixed,
            "After a like's store write fails, repeating the like has no effect and returns a sum \
             that omits it.",
            |model| model.strategies.put_failure = PutFailure::FailsCall,
        ),
        repeated_like_raises(|model: &mut Repositories| {
            model.strategies.repeated_like = RepeatedLike::RaisesEntry
        }),
        Variant::upstream(
            "replies_under_root",
            &["T-17"],
            &["sum_of_nodes"],
            Fixed,
            "Replies are counted under the thread's root in the store, but under their parent \
             locally.",
            |model| model.strategies.replies_under = RepliesUnder::Root,
        ),
        Variant::upstream(
            "nested_ids",
            &["T-18"],
            &["key_isolation"],
            Present,
            "A sum includes every entry under its key prefix, even entries of nested ids.",
            |model| model.strategies.isolation = Isolation::AnyDepth,
        ),
        Variant::upstream(
            "listed_by_string",
            &["T-19"],
            &["likers_of_tweet"],
            Present,
            "A tweet's likers are listed by string prefix, so users who like t10 are also listed \
             for t1.",
            |model| model.strategies.listing = Listing::StringPrefix,
        ),
        Variant::mutant(
            "subtraction_wraps",
            &["local_never_negative"],
            "Deleting a reply from a parent with no replies wraps its counter around to a huge \
             number.",
            |model| {
                model.strategies.subtraction = Subtraction::Wraps;
                model.strategies.reply_parent = ReplyParent::Given;
            },
        ),
    ]
}
