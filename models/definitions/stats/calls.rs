//! Compares valid, invalid and overlapping calls on one node with counts that the oracle recomputes from the history.

use std::collections::VecDeque;
use std::mem;

use concord_systems::machine::Machine as _;
use concord_systems::map::{FlatMap, FlatSet};
use concord_systems::merkle::{self, Image as _};
use concord_systems::stats::disk::{Disk, Write};
use concord_systems::stats::space::{Layout, Small};
use concord_systems::stats::strategy::{Repeats, Strategies};
use concord_systems::stats::{
    CallId, Failure, Input, Op, Output, Query, Returns, Stat, State, TweetStats,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::checker::Checkable;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::merkle::count_text;
use crate::readable;
use crate::registry::Precompiled;
use crate::rounds::Rounds;

use super::display::{self, counter_text};
use super::oracle::{self, Done};
use super::protocol::op_text;
use super::{NESTED, TWEET};

/// Returns the model `stats/calls`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<Calls>()
}

type Outcome = Result<Returns<u8>, Failure>;
type Counter = (Stat, u8);

const EMPTY: u8 = u8::MAX;
/// The ids whose counts are compared. Each but the last differs from [`TWEET`] in one bit.
const IDS: [u8; 6] = [TWEET, NESTED, 0, 0x11, 0x81, EMPTY];

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    Call(Op<u8>),
    /// A caller overwrites this node's entry for the tweet's likes with the given value.
    Put(u64),
    Query {
        fails: bool,
    },
    /// The store write in progress completes, or fails with the given error.
    Finish(Option<Failure>),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Calls {
    core: State<Small>,
    reference: Reference,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Put {
    call: CallId,
    counter: Counter,
    value: u64,
    op: Option<Op<u8>>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Reference {
    /// The key layout, or `None` if the node runs without a store.
    layout: Option<Layout>,
    done: Vec<Done<u8>>,
    /// The counters that any call has changed so far.
    touched: FlatSet<Counter>,
    entries: FlatMap<Counter, u64>,
    /// The queued puts. The first one holds the write lock.
    puts: VecDeque<Put>,
    calls: VecDeque<(CallId, Op<u8>)>,
    queries: Vec<(CallId, bool)>,
}

/// Returns the error for invalid arguments (STA-10 to STA-16).
fn refusal(op: &Op<u8>) -> Option<Failure> {
    Some(match *op {
        Op::Like { tweet: EMPTY, .. }
        | Op::Unlike { tweet: EMPTY, .. }
        | Op::View { tweet: EMPTY } => Failure::EmptyTweetId,
        Op::Like { user: EMPTY, .. } | Op::Unlike { user: EMPTY, .. } => Failure::EmptyUserId,
        Op::Retweet { by: None, .. } => Failure::RetweetByUnknown,
        Op::Unretweet { tweet, by } if [tweet, by].contains(&EMPTY) => Failure::EmptyTweetOrUserId,
        Op::Reply { root: EMPTY, .. } => Failure::EmptyRoot,
        Op::Reply {
            parent: None | Some(EMPTY),
            ..
        } => Failure::EmptyParent,
        Op::Reply { root, id, .. } if root == id => Failure::TweetNotReply,
        Op::DeleteReply { root, parent, id } if [root, parent, id].contains(&EMPTY) => {
            Failure::EmptyReplyIds
        }
        _ => return None,
    })
}

impl Reference {
    fn unused_call(&self) -> CallId {
        let calls = self.calls.iter().map(|(call, _)| call);
        let calls = calls.chain(self.queries.iter().map(|(call, _)| call));
        calls
            .chain(self.puts.iter().map(|put| &put.call))
            .max()
            .map_or(0, |call| call + 1)
    }

    fn local(&self, counter: Counter) -> Option<u64> {
        self.touched
            .contains(&counter)
            .then(|| oracle::count(&self.done, counter.0, &counter.1))
    }

    fn count(&self, counter: Counter, fails: bool) -> Result<u64, Failure> {
        match (self.layout.filter(|_| !fails), self.entries.get(&counter)) {
            _ if counter.1 == EMPTY => Err(Failure::EmptyTweetId),
            (None, _) => self.local(counter).ok_or(counter.0.not_found()),
            (Some(_), None) => Ok(self.local(counter).unwrap_or(0)),
            (Some(Layout::Documented), Some(entry)) => Ok(*entry),
            // No read finds a write in this layout (T-1).
            (Some(Layout::Shipped), Some(_)) => Ok(0),
        }
    }

    fn result(&self, op: Option<&Op<u8>>) -> Outcome {
        match op {
            Some(Op::Like { tweet, .. } | Op::Unlike { tweet, .. }) => {
                self.count((Stat::Likes, *tweet), false).map(Returns::Count)
            }
            Some(Op::Retweet { tweet, .. }) => Ok(Returns::Stored(*tweet)),
            _ => Ok(Returns::Nothing),
        }
    }

    /// Commits a call in the reference, and returns its result unless it must wait for a store write.
    fn begin(&mut self, call: CallId, op: Op<u8>) -> Option<Outcome> {
        if let Some(failure) = refusal(&op) {
            return Some(Err(failure));
        }
        let (stat, &id) = oracle::counter(&self.done, &op).expect("a valid call has a counter");
        let (counter, before) = ((stat, id), oracle::count(&self.done, stat, &id));
        self.done.push(Done {
            op: op.clone(),
            returned: None,
        });
        let value = oracle::count(&self.done, stat, &id);
        if value == before {
            self.done.pop();
            if matches!(op, Op::Unretweet { .. } | Op::DeleteReply { .. }) {
                return Some(Err(Failure::NotFound));
            }
        } else {
            self.touched.insert(counter, ());
        }
        let retries = stat == Stat::Likes
            && self.touched.contains(&counter)
            && self.entries.get(&counter) != Some(&value);
        if self.layout.is_none() || value == before && !retries {
            return Some(self.result(Some(&op)));
        }
        self.puts.push_back(Put {
            call,
            counter,
            value,
            op: Some(op),
        });
        None
    }

    fn step(&mut self, call: CallId, action: Action) -> Vec<(CallId, Outcome)> {
        let mut returned = Vec::new();
        let is_unlocked = self.puts.is_empty() || matches!(action, Action::Finish(_));
        match action {
            Action::Call(op) => self.calls.push_back((call, op)),
            Action::Put(_) if self.layout.is_none() => returned.push((call, Err(Failure::NoCrdt))),
            Action::Put(value) => self.puts.push_back(Put {
                call,
                counter: (Stat::Likes, TWEET),
                value,
                op: None,
            }),
            Action::Query { fails } => self.queries.push((call, fails)),
            Action::Finish(failure) => {
                let put = self.puts.pop_front().expect("a put is in progress");
                if failure != Some(Failure::WriteFailed) {
                    self.entries.insert(put.counter, put.value);
                }
                returned.push((put.call, failure.map_or(self.result(put.op.as_ref()), Err)));
            }
        }
        if is_unlocked {
            for (call, fails) in mem::take(&mut self.queries) {
                let [likes, retweets, replies, views] =
                    Stat::ALL.map(|stat| self.count((stat, TWEET), fails).unwrap_or(0));
                let stats = TweetStats {
                    tweet: TWEET,
                    likes,
                    retweets,
                    replies,
                    views,
                };
                returned.push((call, Ok(Returns::Stats(stats))));
            }
        }
        while self.puts.is_empty()
            && let Some((call, op)) = self.calls.pop_front()
        {
            returned.extend(self.begin(call, op).map(|result| (call, result)));
        }
        returned
    }
}

impl Calls {
    /// Runs an action on the core, and returns the calls that ended.
    fn run(&mut self, call: CallId, action: &Action) -> Result<Vec<(CallId, Outcome)>, String> {
        let mut disk = self.core.disk().clone();
        let mut next = Some(match *action {
            Action::Call(ref op) => Input::Call {
                call,
                op: op.clone(),
                read_fails: false,
            },
            Action::Put(value) => Input::Put {
                call,
                tweet: TWEET,
                stat: Stat::Likes,
                value,
            },
            Action::Query { fails } => Input::Query {
                call,
                query: Query::TweetStats(TWEET),
                read_fails: fails,
            },
            Action::Finish(Some(Failure::WriteFailed)) => Input::Store(merkle::Input::Stored(None)),
            Action::Finish(_) => {
                let block = self.core.store().and_then(|store| store.storing());
                let block = block.expect("a put is in progress");
                disk.store
                    .blocks
                    .insert(block.small_address(), block.clone());
                Input::Store(merkle::Input::Stored(Some(block.small_address())))
            }
        });
        let (mut returned, mut outputs, mut unsynced) = (Vec::new(), Vec::new(), Vec::new());
        let mut rounds = Rounds::of("the call");
        while let Some(input) = next.take() {
            rounds.count();
            self.core.step(input, &mut outputs);
            for output in outputs.drain(..) {
                match output {
                    Output::Commit(changes) => unsynced.push(Write::Local(changes)),
                    Output::Store(merkle::Output::Write(write)) => unsynced.push(write.into()),
                    Output::Store(merkle::Output::Sync) => {
                        unsynced.drain(..).for_each(|write| disk.apply(&write))
                    }
                    Output::Returned { call, result } => returned.push((call, result)),
                    output => next = next.or(output.answer(*action == Action::Finish(None))),
                }
            }
            compare!("the synced disk", *self.core.disk(), disk);
            if next.is_some() && self.core.is_idle() {
                return Err("the node is idle during a call".to_owned());
            }
        }
        Ok(returned)
    }
}

impl Pair for Calls {
    type Strategies = Strategies;
    type Action = Action;

    const NAME: &str = "stats/calls";
    const STATEMENT: &str = comparison!(
        "Calls and queries return in order, each with the error or count that \
        follows from the history. Every change is synced in the step that makes it."
    );
    const WITNESS: (&str, &str) = ("calls_wait", "A call and a query wait for a store write.");
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[SeededBug {
        name: "repeats_raise_counts",
        statement: "A repeated retweet or reply is counted again.",
        seed: |strategies| strategies.repeats = Repeats::Counted,
    }];
    const SETUPS: &[&str] = &["documented", "shipped", "without_store"];
    const KINDS: &[&str] = &["call", "invalid_call", "put", "query", "finish"];
    const STEPS: u8 = 4;

    fn new(setup: &str, strategies: Strategies) -> Self {
        let layout = if setup == "shipped" {
            Layout::Shipped
        } else {
            Layout::Documented
        };
        let has_store = setup != "without_store";
        Self {
            core: State::open(0, layout, Disk::default(), has_store, strategies),
            reference: Reference {
                layout: has_store.then_some(layout),
                ..Reference::default()
            },
        }
    }

    fn actions(&self) -> Vec<Action> {
        let (tweet, user) = (TWEET, 2);
        let reply = |root, parent, id| Op::Reply { root, parent, id };
        let mut ops = vec![
            Op::Like { tweet, user },
            Op::Unlike { tweet, user },
            Op::Retweet {
                tweet,
                author: user,
                by: Some(user),
            },
            Op::Unretweet { tweet, by: user },
            reply(0, Some(tweet), 3),
            Op::DeleteReply {
                root: 0,
                parent: 0,
                id: 3,
            },
            Op::View { tweet: NESTED },
        ];
        let mut actions = vec![
            Action::Put(5),
            Action::Query { fails: false },
            Action::Query { fails: true },
        ];
        if self.reference.puts.is_empty() {
            ops.extend([
                Op::Like { tweet: EMPTY, user },
                Op::Unlike { tweet, user: EMPTY },
                Op::Retweet {
                    tweet,
                    author: user,
                    by: None,
                },
                Op::Unretweet { tweet, by: EMPTY },
                Op::Unretweet {
                    tweet: EMPTY,
                    by: user,
                },
                reply(EMPTY, Some(tweet), 3),
                reply(0, Some(EMPTY), 3),
                reply(3, Some(tweet), 3),
                Op::DeleteReply {
                    root: 0,
                    parent: EMPTY,
                    id: 3,
                },
                Op::View { tweet: EMPTY },
            ]);
        } else {
            actions.extend(
                [
                    None,
                    Some(Failure::WriteFailed),
                    Some(Failure::PublishFailed),
                ]
                .map(Action::Finish),
            );
        }
        actions.extend(ops.into_iter().map(Action::Call));
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Call(op) if refusal(op).is_some() => "invalid_call",
            Action::Call(_) => "call",
            Action::Put(_) => "put",
            Action::Query { .. } => "query",
            Action::Finish(_) => "finish",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        let call = self.reference.unused_call();
        compare!(
            "the calls that returned",
            self.run(call, &action)?,
            self.reference.step(call, action)
        );
        let Self { core, reference } = self;
        let storing = core.store().and_then(|store| store.storing());
        compare!(
            "the value that is being stored",
            storing.map(|block| block.value),
            reference.puts.front().map(|put| put.value)
        );
        compare!(
            "whether the node is idle",
            core.is_idle(),
            reference.puts.is_empty()
        );
        compare!(
            "the statistics of an empty id",
            core.tweet_stats(&EMPTY, false),
            Err(Failure::EmptyTweetId)
        );
        for (stat, id) in IDS
            .into_iter()
            .flat_map(|id| Stat::ALL.map(|stat| (stat, id)))
        {
            compare!(
                format!("the count of {}", counter_text((stat, id))),
                core.count(stat, &id, false),
                reference.count((stat, id), false),
                |count: &Result<u64, Failure>| count_text(*count)
            );
        }
        Ok(())
    }

    fn describe(action: &Action) -> String {
        match action {
            Action::Call(op) => match refusal(op) {
                Some(failure) => format!("{} (invalid: {failure:?})", op_text(op)),
                None => op_text(op),
            },
            Action::Put(value) => format!("overwrite the own entry of the likes with {value}"),
            Action::Query { fails: false } => "query the statistics".to_owned(),
            Action::Query { fails: true } => "query the statistics, reads fail".to_owned(),
            Action::Finish(None) => "the put succeeds".to_owned(),
            Action::Finish(Some(failure)) => format!("the put ends with {failure:?}"),
        }
    }

    fn displayed(&self) -> Value {
        let (disk, reference) = (self.core.disk(), &self.reference);
        let entries = disk
            .store
            .entries
            .iter()
            .map(|(key, entry)| (format!("{key:?}"), entry.value.into()));
        let counters = reference
            .touched
            .keys()
            .map(|counter| (counter_text(*counter), reference.local(*counter).into()));
        let puts = reference
            .puts
            .iter()
            .map(|put| format!("{} = {}", counter_text(put.counter), put.value));
        let calls = reference.calls.iter().map(|(_, op)| op_text(op));
        let queries = reference.queries.iter().map(|_| "query".to_owned());
        let reference = readable::parts([
            ("counters", readable::parts(counters)),
            ("puts", puts.collect()),
            ("waiting", calls.chain(queries).collect()),
        ]);
        readable::parts([
            ("local", display::small_local(&disk.local)),
            ("entries", readable::parts(entries)),
            ("reference", reference),
        ])
    }

    fn is_witness(&self) -> bool {
        !self.reference.calls.is_empty() && !self.reference.queries.is_empty()
    }
}
