//! Compares overlapping calls on one counter with a reference: a queue of writes over two totals.

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;

use concord_systems::counter::{
    Acknowledged, CallId, Commit, DataKey, Direction, Failure, FlushedTotal, Generation, Input,
    Output, QueryEnd, State, Strategies, Text,
};
use concord_systems::machine::Machine as _;
use concord_systems::merkle::{self, Disk, Entry};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::checker::Checkable;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::registry::Precompiled;
use crate::{merkle::totals, readable};

use super::reads::without_generation;

/// Returns the model `counter/calls`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<Calls>()
}

type Keys = Text<u32>;
type Returned = (CallId, Result<Option<u64>, Failure>);

const DIRECTIONS: [Direction; 2] = [Direction::Incr, Direction::Decr];
/// The number of increments that the other node contributes to the counter.
const FOREIGN: u64 = 1;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    Bump(Direction),
    /// The driver reports its running total of increments to the counter.
    Count(u64),
    /// A caller overwrites the other node's entry with a raw put.
    RawPut,
    Flush,
    Read(QueryEnd),
    /// The disk stores all blocks of the write in progress, or fails.
    Stored(bool),
    /// The oldest pending announcement to the peers succeeds (`true`) or fails.
    Published(bool),
    Close,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Calls {
    core: State<Keys>,
    key: DataKey,
    /// The store keys of this node's two sub-counters and of the other node's sub-counter.
    full: [Arc<str>; 3],
    reference: Reference,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Write {
    call: CallId,
    is_flush: bool,
    /// The amounts by which the write raises the durable totals.
    adds: [u64; 2],
    callers: Vec<CallId>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Reference {
    /// The point at which a grouped commit is acknowledged, or `None` if commits are not grouped.
    grouped: Option<Acknowledged>,
    /// For each of the two totals, whether a resumed process still has to read it from the store.
    unread: [bool; 2],
    durable: [u64; 2],
    unflushed: [u64; 2],
    /// The calls that wait for the next flush.
    callers: Vec<CallId>,
    waiting: VecDeque<Write>,
    writing: Option<Write>,
    publishing: VecDeque<Write>,
    closed: bool,
}

impl Reference {
    fn unused_call(&self) -> CallId {
        let writes = self
            .waiting
            .iter()
            .chain(&self.writing)
            .chain(&self.publishing);
        let calls = writes.flat_map(|write| &write.callers).chain(&self.callers);
        calls.max().map_or(0, |call| call + 1)
    }

    fn step(&mut self, call: CallId, action: Action) -> Vec<Returned> {
        let mut returned = Vec::new();
        let mut end =
            |calls: &[CallId], result| returned.extend(calls.iter().map(|call| (*call, result)));
        let mut write = Write {
            call,
            is_flush: false,
            adds: [0; 2],
            callers: vec![call],
        };
        match action {
            Action::Stored(ok) => match self.writing.take().expect("a write is in progress") {
                write if ok => {
                    for (at, added) in write.adds.into_iter().enumerate() {
                        self.durable[at] += added;
                        self.unflushed[at] -= if write.is_flush { added } else { 0 };
                        self.unread[at] &= added == 0;
                    }
                    self.publishing.push_back(write);
                }
                write if write.is_flush => end(&write.callers, Err(Failure::FlushFailed)),
                write => end(&write.callers, Err(Failure::WriteFailed)),
            },
            Action::Published(ok) => {
                let write = self
                    .publishing
                    .pop_front()
                    .expect("a publication is in progress");
                end(
                    &write.callers,
                    if ok {
                        Ok(None)
                    } else {
                        Err(Failure::PublishFailed)
                    },
                );
            }
            Action::Close => {
                self.closed = true;
                for write in self.waiting.drain(..) {
                    end(&write.callers, Err(Failure::Closed));
                }
                end(&mem::take(&mut self.callers), Err(Failure::Closed));
            }
            Action::Count(_) if self.closed => {}
            _ if self.closed => end(&[call], Err(Failure::Closed)),
            Action::Count(total) => {
                self.unflushed[0] = self.unflushed[0].max(total.saturating_sub(self.durable[0]))
            }
            Action::Read(QueryEnd::Complete) => end(&[call], Ok(Some(value(self.durable)))),
            Action::Read(QueryEnd::Cut(_)) => end(&[call], Err(Failure::Closed)),
            Action::Read(QueryEnd::Failed) => end(&[call], Err(Failure::QueryFailed)),
            Action::RawPut => self.waiting.push_back(write),
            Action::Bump(direction) if self.grouped.is_none() => {
                write.adds[direction as usize] = 1;
                self.waiting.push_back(write);
            }
            Action::Bump(direction) => {
                self.unflushed[direction as usize] += 1;
                match self.grouped {
                    Some(Acknowledged::Counted) => end(&[call], Ok(None)),
                    _ => self.callers.push(call),
                }
            }
            Action::Flush => {
                self.callers.append(&mut write.callers);
                if !self.waiting.iter().any(|write| write.is_flush) {
                    self.waiting.push_back(Write {
                        is_flush: true,
                        ..write
                    });
                }
            }
        }
        while self.writing.is_none()
            && let Some(mut write) = self.waiting.pop_front()
        {
            if write.is_flush {
                (write.adds, write.callers) = (self.unflushed, mem::take(&mut self.callers));
            }
            match write.is_flush && write.adds == [0; 2] {
                true => end(&write.callers, Ok(None)),
                false => self.writing = Some(write),
            }
        }
        returned
    }
}

fn value([up, down]: [u64; 2]) -> u64 {
    (FOREIGN + up).saturating_sub(down)
}

impl Calls {
    fn inputs(&self, call: CallId, action: Action) -> Vec<Input<Keys>> {
        let key = self.key.clone();
        vec![match action {
            Action::Bump(direction) => Input::Bump {
                call,
                direction,
                key,
                unreadable: false,
            },
            Action::Count(total) => Input::Count {
                direction: Direction::Incr,
                key,
                total,
            },
            Action::RawPut => Input::RawPut {
                call,
                key: Arc::clone(&self.full[2]),
                value: FOREIGN.to_be_bytes()[..].into(),
            },
            Action::Flush => Input::Flush { call },
            Action::Read(end) => {
                return vec![Input::Read { call, key }, Input::Queried { call, end }];
            }
            Action::Stored(false) => Input::Store(merkle::Input::Stored(None)),
            Action::Stored(true) => {
                let adds = self.reference.writing.iter().flat_map(|write| write.adds);
                let blocks = adds.filter(|added| *added > 0).count().max(1);
                let addresses = (self.core.store().disk().blocks.len() as u32..).take(blocks);
                return addresses
                    .map(|address| Input::Store(merkle::Input::Stored(Some(address))))
                    .collect();
            }
            Action::Published(ok) => Input::Published {
                call: self.reference.publishing[0].call,
                ok,
            },
            Action::Close => Input::Close,
        }]
    }

    fn observe(&self) -> Comparison {
        let Self {
            core,
            key,
            full,
            reference,
        } = self;
        let counted = [0, 1].map(|at| reference.durable[at] + reference.unflushed[at]);
        compare!("the live value", core.live_value(key), Ok(value(counted)));
        compare!(
            "whether bumps are unflushed",
            core.has_unflushed(),
            counted != reference.durable
        );
        compare!(
            "whether writers wait",
            core.has_waiting_writers(),
            !reference.waiting.is_empty()
        );
        compare!(
            "whether a block is being stored",
            core.store().storing().is_some(),
            reference.writing.is_some()
        );
        let flush = reference.writing.as_ref().filter(|write| write.is_flush);
        compare!(
            "whether a flush is in progress",
            core.is_flushing(),
            flush.is_some()
        );
        compare!(
            "the callers of the current and the next flush",
            core.flush_callers(),
            [
                flush.map_or(&[][..], |flush| &flush.callers),
                &reference.callers
            ]
        );
        for (at, direction) in DIRECTIONS.into_iter().enumerate() {
            let durable = reference.durable[at];
            compare!(
                "the flushed and the counted total",
                (core.flushed(direction, key), core.counted(direction, key)),
                (durable, counted[at])
            );
            let entry = core.store().disk().entries.get(&full[at]);
            compare!(
                [
                    "the stored increments, as bytes",
                    "the stored decrements, as bytes"
                ][at],
                entry.map_or(&[0; 8][..], |entry| &entry.value),
                durable.to_be_bytes()
            );
        }
        let (mut released, mut expected) = (core.clone(), core.store().clone());
        released.release();
        expected.release();
        compare!(
            "the store after releasing its memory",
            *released.store(),
            expected
        );
        Ok(())
    }

    /// Compares the stored records that the core asks its driver for with those that the write needs.
    fn observe_lookups(&self, input: &Input<Keys>) -> Comparison {
        if let Input::Bump { direction, .. } | Input::Count { direction, .. } = input {
            let own = &self.full[*direction as usize];
            let unread = self.reference.unread[*direction as usize].then(|| Arc::clone(own));
            compare!(
                "the entries that a write looks up",
                self.core.lookups(input).keys,
                unread.as_slice()
            );
            compare!(
                "whether the node writes its own and the other entry",
                [own, &self.full[2]].map(|key| self.core.writes(key)),
                [true, false]
            );
        }
        Ok(())
    }
}

impl Pair for Calls {
    type Strategies = Strategies;
    type Action = Action;

    const NAME: &str = "counter/calls";
    const STATEMENT: &str = comparison!(
        "Every call returns in the same step and with the same result as in a \
        reference queue of writes. Totals are stored under the keys of CTR-3, in the format of \
        CTR-6."
    );
    const WITNESS: (&str, &str) = ("flush_waits", "A flush waits behind another write.");
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[SeededBug {
        name: "flush_writes_difference",
        statement: "A flush writes the change since the last flush instead of the total.",
        seed: |strategies| strategies.flushed = FlushedTotal::Difference,
    }];
    const SETUPS: &[&str] = &["each_bump", "grouped", "deferred_and_resumed"];
    const KINDS: &[&str] = &["write", "flush", "read", "stored", "published", "close"];
    const STEPS: u8 = 5;

    fn new(setup: &str, mut strategies: Strategies) -> Self {
        let (grouped, resumes, key, normal) = match setup {
            "each_bump" => (None, false, "k//./x/../t/", "/k/t"),
            "grouped" => (Some(Acknowledged::Flushed), false, "..", ""),
            _ => (Some(Acknowledged::Counted), true, "k", "/k"),
        };
        strategies.commit = grouped.map_or(Commit::EachBump, Commit::Grouped);
        let path = |direction, node| {
            Arc::from(format!(
                "/STATS/{direction}{normal}/{node}/{}",
                "07".repeat(16)
            ))
        };
        let full = [path("incr", "a"), path("decr", "a"), path("incr", "b")];
        let mut entries = vec![(path("incr", "b"), FOREIGN), (path("incr", "a/nested"), 9)];
        if resumes {
            strategies = strategies.resuming();
            entries.push((path("incr", "a"), 1));
        }
        let entries = entries.into_iter().map(|(key, total)| {
            (
                key,
                Entry {
                    priority: 0,
                    value: total.to_be_bytes()[..].into(),
                },
            )
        });
        let disk = Disk {
            entries: entries.collect(),
            ..Disk::default()
        };
        Self {
            core: State::open("a".into(), Generation([7; 16]), disk, strategies),
            key: DataKey::new(key),
            full,
            reference: Reference {
                grouped,
                unread: [resumes; 2],
                durable: [resumes.into(), 0],
                ..Reference::default()
            },
        }
    }

    fn actions(&self) -> Vec<Action> {
        let reference = &self.reference;
        let mut actions = vec![
            Action::Flush,
            Action::Close,
            Action::Read(QueryEnd::Complete),
        ];
        actions.extend(DIRECTIONS.map(Action::Bump));
        match reference.grouped {
            None => actions.push(Action::RawPut),
            Some(Acknowledged::Counted) => actions.extend([1, 2].map(Action::Count)),
            Some(_) => actions.extend([QueryEnd::Cut(0), QueryEnd::Failed].map(Action::Read)),
        }
        if reference.writing.is_some() {
            actions.extend([true, false].map(Action::Stored));
        }
        if !reference.publishing.is_empty() {
            actions.extend([true, false].map(Action::Published));
        }
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Bump(_) | Action::Count(_) | Action::RawPut => "write",
            Action::Flush => "flush",
            Action::Read(_) => "read",
            Action::Stored(_) => "stored",
            Action::Published(_) => "published",
            Action::Close => "close",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        let call = self.reference.unused_call();
        let mut outputs = Vec::new();
        for input in self.inputs(call, action) {
            self.observe_lookups(&input)?;
            self.core.step(input, &mut outputs);
        }
        let (mut returned, mut requests) = (Vec::new(), Vec::new());
        for output in outputs {
            match output {
                Output::Returned { call, result } => returned.push((call, result)),
                Output::Publish { call, .. } | Output::Query { call } => requests.push(call),
                Output::Store(_) => {}
            }
        }
        let request = match action {
            Action::Stored(true) => self.reference.writing.as_ref().map(|write| write.call),
            Action::Read(_) if !self.reference.closed => Some(call),
            _ => None,
        };
        compare!(
            "the calls that publish or query",
            requests,
            request.as_slice()
        );
        compare!(
            "the calls that returned",
            returned,
            self.reference.step(call, action)
        );
        self.observe()
    }

    fn describe(action: &Action) -> String {
        let text = match action {
            Action::Bump(Direction::Incr) => "increment",
            Action::Bump(Direction::Decr) => "decrement",
            Action::Count(total) => return format!("hand over a total of {total} increments"),
            Action::RawPut => "rewrite the entry of b",
            Action::Flush => "flush",
            Action::Read(QueryEnd::Complete) => "read",
            Action::Read(QueryEnd::Cut(_)) => "read, whose query is cut short",
            Action::Read(QueryEnd::Failed) => "read, whose query fails",
            Action::Stored(true) => "the disk stores the write",
            Action::Stored(false) => "the disk fails the write",
            Action::Published(true) => "the publication succeeds",
            Action::Published(false) => "the publication fails",
            Action::Close => "close",
        };
        text.to_owned()
    }

    fn displayed(&self) -> Value {
        let reference = &self.reference;
        let entries = totals(self.core.store().disk(), |key| without_generation(key));
        let by_direction = |[up, down]: [u64; 2]| Value::from(format!("+{up} -{down}"));
        let writes = |writes: &VecDeque<Write>| {
            writes
                .iter()
                .map(|write| format!("call {}", write.call))
                .collect()
        };
        let writing = reference.writing.as_ref().map(|write| write.adds);
        let reference = readable::parts([
            ("durable", by_direction(reference.durable)),
            ("unflushed", by_direction(reference.unflushed)),
            ("waiting", writes(&reference.waiting)),
            ("writing", writing.map(by_direction).into()),
            ("publishing", writes(&reference.publishing)),
            ("closed", reference.closed.into()),
        ]);
        readable::parts([
            ("entries", entries),
            ("reference", readable::flagged(reference)),
        ])
    }

    fn is_witness(&self) -> bool {
        self.reference.waiting.iter().any(|write| write.is_flush)
    }
}
