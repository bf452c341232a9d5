//! The facts that a history records: its operations in the order of invocation, their keys and their sessions.

use foldhash::HashMap;
use indexmap::IndexSet;
use serde_json::Value;

use super::Level;
use super::table::{Table, narrow};
use crate::history::convergence::FinalReads;
use crate::history::{History, LogError, Operation, Outcome};

/// The index of an operation in [`Execution::nodes`].
pub(super) type Id = u32;

/// The update that gives every object its initial value. It precedes every operation.
pub(super) const INITIAL: Id = 0;

/// An update with its writer: the entry of a vector clock that counts it. One writer's updates are ordered by session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stamp {
    pub(super) writer: u32,
    pub(super) update: Id,
}

/// Splits sorted stamps into the run of each writer, starting with the last writer.
pub(super) fn by_writer(mut stamps: &[Stamp]) -> impl Iterator<Item = &[Stamp]> {
    std::iter::from_fn(move || {
        let writer = stamps.last()?.writer;
        stamps.split_off(stamps.partition_point(|stamp| stamp.writer < writer)..)
    })
}

/// How an operation uses its object. A compare-and-set both reads and updates.
#[derive(Clone, Copy, Default)]
pub(super) struct Access {
    pub(super) is_read: bool,
    pub(super) is_update: bool,
    /// Whether the operation may have had no effect, although it succeeded.
    pub(super) is_optional: bool,
}

/// An operation that succeeded, or an update with an unknown outcome.
pub(super) struct Node<'a> {
    pub(super) operation: &'a Operation,
    pub(super) key: u32,
    pub(super) is_read: bool,
    pub(super) is_update: bool,
    /// Whether the operation has certainly taken effect. Any other takes effect only if a read needs it.
    pub(super) is_certain: bool,
    pub(super) is_final: bool,
    /// The number of earlier invocations of updates of the key.
    round: u32,
    pub(super) session: u32,
    /// Whether the later operations of the session follow this one: it is certain, and overlaps no earlier one.
    pub(super) extends_session: bool,
    /// The latest operation that this one follows in its session, or [`INITIAL`].
    pub(super) previous: Id,
    pub(super) previous_read: Id,
    pub(super) previous_update: Id,
    writer: u32,
}

#[derive(Default)]
pub(super) struct Key {
    /// The updates of the key, sorted.
    pub(super) updates: Vec<Stamp>,
    /// The final reads of the key, in the order of completion.
    pub(super) final_reads: Vec<Id>,
    pub(super) has_uncertain_update: bool,
}

#[derive(Default)]
struct Session {
    last: Id,
    writer: Option<u32>,
}

pub(super) struct Execution<'a> {
    pub(super) level: Level,
    pub(super) nodes: Table<Node<'a>>,
    pub(super) keys: Table<Key>,
    pub(super) writers: u32,
    pub(super) are_finals_marked: bool,
    /// The number of successful operations that overlap the previous one of their session.
    pub(super) overlapping: usize,
    /// Whether a successful update may have had no effect.
    pub(super) has_optional: bool,
}

impl<'a> Execution<'a> {
    /// Collects the operations that may have an effect or a result. `initial` is a placeholder for [`INITIAL`].
    pub(super) fn new(
        history: &'a History,
        initial: &'a Operation,
        finals: &FinalReads,
        level: Level,
        access: impl Fn(&Operation) -> Result<Access, String>,
    ) -> Result<Self, LogError> {
        let operations = history.operations();
        let mut nodes = Vec::with_capacity(operations.len() + 1);
        nodes.push(Node::new(initial, Access::default()));
        let mut keys = IndexSet::<&Option<Value>, foldhash::fast::RandomState>::default();
        let mut order = Vec::with_capacity(operations.len());
        for (index, operation) in operations.iter().enumerate() {
            order.push((operation.invoked.position, operation.end(), index));
        }
        order.sort_unstable();
        for (_, _, index) in order {
            let operation = &operations[index];
            let access = access(operation).map_err(|why| operation.error(why))?;
            let is_relevant = match operation.outcome {
                Outcome::Ok => access.is_read || access.is_update,
                Outcome::Info => access.is_update,
                Outcome::Fail => false,
            };
            if is_relevant {
                nodes.push(Node {
                    key: narrow(keys.insert_full(&operation.key).0),
                    is_final: finals.is_final[index],
                    ..Node::new(operation, access)
                });
            }
        }
        let mut execution = Execution {
            level,
            nodes: Table(nodes),
            keys: Table(keys.iter().map(|_| Key::default()).collect()),
            writers: 0,
            overlapping: 0,
            has_optional: false,
            are_finals_marked: !finals.convergence.inferred,
        };
        execution.link_sessions();
        execution.index_keys();
        Ok(execution)
    }

    fn link_sessions(&mut self) {
        let is_causal = self.level == Level::Causal;
        let mut numbers = HashMap::default();
        let mut sessions = Vec::new();
        for id in self.ids() {
            let node = &self.nodes[id];
            // Session guarantees hold for each key on its own.
            let name = (&node.operation.process, (!is_causal).then_some(node.key));
            let number = *numbers.entry(name).or_insert_with(|| {
                sessions.push(Session::default());
                sessions.len() - 1
            });
            let session = &mut sessions[number];
            let last = &self.nodes[session.last];
            let follows = session.last == INITIAL
                || last.operation.precedes(node.operation)
                || self.level.has_sessions() && last.end() == node.start();
            let previous = if follows { session.last } else { last.previous };
            let before = &self.nodes[previous];
            let previous_read = if before.is_read {
                previous
            } else {
                before.previous_read
            };
            let previous_update = if before.is_update {
                previous
            } else {
                before.previous_update
            };

            let node = &mut self.nodes[id];
            node.session = narrow(number);
            node.extends_session = follows && node.is_certain;
            self.has_optional |= !node.is_certain && node.operation.outcome == Outcome::Ok;
            self.overlapping += usize::from(!follows && node.is_certain);
            node.previous = previous;
            node.previous_read = previous_read;
            node.previous_update = previous_update;
            if node.extends_session {
                session.last = id;
            }
            if node.is_update {
                // An uncertain update ends its writer, since the later updates of the session do not follow it.
                let writer = if follows { session.writer.take() } else { None };
                node.writer = writer.unwrap_or(self.writers);
                if node.extends_session {
                    session.writer = Some(node.writer);
                }
                self.writers = self.writers.max(node.writer + 1);
            }
        }
    }

    fn index_keys(&mut self) {
        for id in self.ids() {
            let stamp = self.stamp(id);
            let node = &mut self.nodes[id];
            let key = &mut self.keys[node.key];
            node.round = narrow(key.updates.len());
            key.updates.extend(node.is_update.then_some(stamp));
            key.has_uncertain_update |= !node.is_certain;
        }
        for key in self.keys.iter_mut() {
            key.updates.sort_unstable();
        }
        let final_reads = self.ids().filter(|id| self.nodes[*id].is_final);
        for id in self.by_completion(final_reads) {
            self.keys[self.nodes[id].key].final_reads.push(id);
        }
    }

    /// Returns the groups of final reads that have one key and no update of it in between.
    pub(super) fn rounds(&self) -> impl Iterator<Item = &[Id]> {
        let is_one_round =
            |one: &Id, other: &Id| self.nodes[*one].round == self.nodes[*other].round;
        let final_reads = self.keys.iter().map(|key| &key.final_reads);
        final_reads.flat_map(move |reads| reads.chunk_by(is_one_round))
    }

    /// Returns every operation but [`INITIAL`].
    pub(super) fn ids(&self) -> std::ops::Range<Id> {
        1..narrow(self.nodes.len())
    }

    pub(super) fn by_completion(&self, ids: impl Iterator<Item = Id>) -> Vec<Id> {
        let mut ends: Vec<_> = ids.map(|id| (self.nodes[id].end(), id)).collect();
        ends.sort_unstable();
        ends.iter().map(|(_, id)| *id).collect()
    }

    pub(super) fn stamp(&self, update: Id) -> Stamp {
        let writer = self.nodes[update].writer;
        Stamp { writer, update }
    }

    /// Returns the prefix of the sorted `ids` that was invoked at or before a position.
    pub(super) fn invoked_by<'b>(&self, ids: &'b [Id], position: u64) -> &'b [Id] {
        &ids[..ids.partition_point(|id| self.nodes[*id].start() <= position)]
    }
}

impl<'a> Node<'a> {
    fn new(operation: &'a Operation, access: Access) -> Self {
        Node {
            operation,
            key: 0,
            is_read: access.is_read,
            is_update: access.is_update,
            is_certain: operation.outcome == Outcome::Ok && !access.is_optional,
            is_final: false,
            round: 0,
            session: 0,
            extends_session: false,
            previous: INITIAL,
            previous_read: INITIAL,
            previous_update: INITIAL,
            writer: 0,
        }
    }

    pub(super) fn start(&self) -> u64 {
        self.operation.invoked.position
    }

    pub(super) fn end(&self) -> u64 {
        self.operation.end()
    }
}
