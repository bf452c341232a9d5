//! The memoization table of a CRDT check. A replica's state is identified by its *history*: the sequence of its inputs.
//!
//! The table holds no value of the user's types, so all threads share it.

use std::hash::BuildHasher;
use std::iter::successors;
use std::ops::Index;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use foldhash::HashMap;
use foldhash::fast::FixedState;
use xxhash_rust::xxh3::xxh3_128;

use super::bounds::{Bounds, MAX_REPLICAS};
use super::executor;

const SHARDS: usize = 64;

/// The index of a replica's input history in [`Histories`]. The empty history of replica `r` has the index `r`.
pub(super) type HistoryId = u32;
/// The id of an interned value that a replica has read.
pub(super) type ValueId = u32;
/// A bit set of operations, indexed by [`Bounds::slot`].
pub(super) type OpSet = u64;

/// An input to a replica. A message is identified by the history whose last input produced it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Input {
    /// Constructs the replica.
    Start,
    /// Applies the operation with this index in `ops`.
    Apply(u32),
    Receive(HistoryId),
    /// Sends the replica's full state. The replica does not change, so its history continues from before this input.
    SendState,
    /// Computes a delta for the replica with this history.
    SendDelta(HistoryId),
    Request,
    Reply(HistoryId),
    /// Runs a sync session with the replica that has this history. The flag is set on the initiator's side.
    Session(HistoryId, bool),
    Reload,
}

impl Input {
    pub(super) fn sends(self) -> bool {
        use Input::{Apply, Reply, Request, SendDelta, SendState};
        matches!(
            self,
            Apply(_) | SendState | SendDelta(_) | Request | Reply(_)
        )
    }
}

/// A sequence of inputs to one replica, with derived data that does not depend on the user's code.
#[derive(Clone, Copy)]
pub(super) struct Inputs {
    /// The history before the last input. An empty history is its own parent.
    pub(super) parent: HistoryId,
    pub(super) last: Input,
    pub(super) replica: u8,
    /// The number of inputs in the sequence.
    pub(super) len: u16,
    /// The number of operations that the replica itself has applied.
    pub(super) applied: u8,
    /// The longest proper prefix of this history whose last input sends a message.
    previous_send: Option<HistoryId>,
    /// The operations that the replica has applied or received.
    pub(super) seen: OpSet,
    /// The operations in `seen` and all their causal predecessors.
    pub(super) past: OpSet,
    /// Whether every operation in `past` was applied by a replica whose own operations were causally closed.
    pub(super) is_causal: bool,
    /// Whether any input came from another replica.
    pub(super) has_received: bool,
    /// A hash of the inputs that is equal in every table and process.
    pub(super) digest: [u8; 16],
}

impl Inputs {
    pub(super) fn is_closed(&self) -> bool {
        self.seen == self.past
    }
}

/// A replica's sequence of inputs, and the memoized result of the last input.
pub(super) struct History {
    pub(super) inputs: Inputs,
    /// Whether the last input produced a message.
    pub(super) has_message: bool,
    /// A hash of the replica's value and possible operations. A replay that gives another hash is nondeterministic.
    pub(super) checksum: u32,
    /// The `Debug` texts of the operations that the replica can apply next, or `None` if the bounds allow no more.
    pub(super) ops: Option<Arc<[Arc<str>]>>,
    /// The replica's value after the last input. It is set before other threads see the history, unless the replica
    /// panicked.
    pub(super) value: OnceLock<ValueId>,
    pub(super) failure: OnceLock<Box<Failure>>,
    /// The specifications that constrain the value, one bit each. It is set before other threads see the history.
    pub(super) constrained: AtomicU8,
}

pub(super) enum Failure {
    Panic(String),
    /// The index of each violated specification, with the reason.
    Specifications(Vec<(usize, String)>),
}

impl History {
    pub(super) fn panic(&self) -> Option<&str> {
        match &**self.failure.get()? {
            Failure::Panic(message) => Some(message),
            Failure::Specifications(_) => None,
        }
    }

    pub(super) fn is_constrained_by(&self, specification: usize) -> bool {
        self.constrained.load(Ordering::Relaxed) >> specification & 1 == 1
    }

    pub(super) fn violated(&self) -> &[(usize, String)] {
        match self.failure.get().map(Box::as_ref) {
            Some(Failure::Specifications(violated)) => violated,
            _ => &[],
        }
    }
}

/// An interned value of a replica. User values cannot cross threads, so another thread gets its copy by replaying the
/// history `witness`.
pub(super) struct Value {
    pub(super) text: Box<str>,
    pub(super) witness: HistoryId,
}

type Shard = Mutex<HashMap<(HistoryId, Input), HistoryId>>;

/// The table of all replica histories and values of one search or one random walk.
pub(super) struct Histories {
    /// The table's id, which is unique in the process.
    pub(super) id: u64,
    pub(super) bounds: Bounds,
    all: boxcar::Vec<History>,
    children: [Shard; SHARDS],
    values: boxcar::Vec<Value>,
    values_by_hash: Mutex<HashMap<(u64, usize), ValueId>>,
}

impl Histories {
    pub(super) fn new(bounds: Bounds) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        Histories {
            id: NEXT_ID.fetch_add(1, Ordering::Relaxed),
            bounds,
            all: boxcar::Vec::new(),
            children: std::array::from_fn(|_| Shard::default()),
            values: boxcar::Vec::new(),
            values_by_hash: Mutex::default(),
        }
    }

    /// Returns the input sequence that consists of the history `parent` followed by `input`.
    pub(super) fn extend(&self, parent: HistoryId, input: Input) -> Inputs {
        if input == Input::Start {
            return Inputs {
                parent,
                last: input,
                replica: parent as u8,
                len: 0,
                applied: 0,
                previous_send: None,
                seen: 0,
                past: 0,
                is_causal: true,
                has_received: false,
                digest: u128::from(parent).to_le_bytes(),
            };
        }
        let before = &self[parent].inputs;
        let mut after = Inputs {
            parent,
            last: input,
            len: before.len + 1,
            previous_send: self.sends(parent).next(),
            digest: self.digest(before, input),
            ..*before
        };
        match input {
            Input::Apply(_) => {
                after.applied += 1;
                after.seen |= self.operation(&after);
                after.past |= after.seen;
                after.is_causal &= before.is_closed();
            }
            Input::Receive(source) | Input::Session(source, _) => {
                let (is_session, source) = (matches!(input, Input::Session(..)), &self[source]);
                after.seen |= match source.inputs.last {
                    Input::Apply(_) if !is_session => self.operation(&source.inputs),
                    _ => source.inputs.seen,
                };
                after.past |= source.inputs.past;
                after.is_causal &= source.inputs.is_causal;
                after.has_received |= is_session || source.has_message;
            }
            _ => {}
        }
        after
    }

    fn digest(&self, before: &Inputs, input: Input) -> [u8; 16] {
        let of = |id: HistoryId| self[id].inputs.digest;
        let (tag, argument) = match input {
            Input::Start => (0, [0; 16]),
            Input::Apply(index) => (1, u128::from(index).to_le_bytes()),
            Input::Receive(id) => (2, of(id)),
            Input::SendState => (3, [0; 16]),
            Input::SendDelta(id) => (4, of(id)),
            Input::Request => (5, [0; 16]),
            Input::Reply(id) => (6, of(id)),
            Input::Reload => (7, [0; 16]),
            Input::Session(id, initiates) => (8 + u8::from(initiates), of(id)),
        };
        xxh3_128([before.digest, [tag; 16], argument].as_flattened()).to_le_bytes()
    }

    /// Returns the set that contains only the last operation that the replica itself applied.
    pub(super) fn operation(&self, inputs: &Inputs) -> OpSet {
        1 << self.bounds.slot(inputs.replica, inputs.applied)
    }

    /// Returns the nonempty prefixes of a history, longest first.
    pub(super) fn prefixes(&self, id: HistoryId) -> impl Iterator<Item = HistoryId> {
        successors(Some(id), |id| Some(self[*id].inputs.parent))
            .take_while(|id| self[*id].inputs.last != Input::Start)
    }

    /// Returns the prefixes of a history that end with sending a message, longest first.
    pub(super) fn sends(&self, id: HistoryId) -> impl Iterator<Item = HistoryId> {
        let inputs = &self[id].inputs;
        let first = inputs.last.sends().then_some(id).or(inputs.previous_send);
        successors(first, |id| self[*id].inputs.previous_send)
    }

    /// Returns the operations in a history's causal past, in causal order. Each is given as the history that ends by
    /// applying it.
    pub(super) fn operations(&self, id: HistoryId) -> Vec<HistoryId> {
        let (mut found, mut operations, mut pending) = (0, Vec::new(), vec![id]);
        while let Some(id) = pending.pop() {
            for prefix in self.prefixes(id) {
                let inputs = &self[prefix].inputs;
                match inputs.last {
                    _ if inputs.past & !found == 0 => break,
                    Input::Apply(_) if found & self.operation(inputs) == 0 => {
                        found |= self.operation(inputs);
                        operations.push(prefix);
                    }
                    Input::Receive(source) | Input::Session(source, _) => pending.push(source),
                    _ => {}
                }
            }
        }
        operations.sort_unstable_by_key(|id| self.causal_rank(*id));
        operations
    }

    /// Returns the reads in a history's causal past: its own, and those of each sender before it sent. Each is given as
    /// the history that ends with it.
    pub(super) fn reads(&self, id: HistoryId) -> Vec<HistoryId> {
        // The number of each replica's inputs that were visited.
        let mut visited = [0; MAX_REPLICAS];
        let mut reads = Vec::new();
        let mut pending = vec![id];
        while let Some(id) = pending.pop() {
            let id = self.continuation(id);
            let Inputs { replica, len, .. } = self[id].inputs;
            let visited = &mut visited[usize::from(replica)];
            for prefix in self.prefixes(id).take(len.saturating_sub(*visited).into()) {
                reads.push(prefix);
                if let Input::Receive(source) | Input::Session(source, _) = self[prefix].inputs.last
                {
                    pending.push(source);
                }
            }
            *visited = len.max(*visited);
        }
        reads
    }

    /// Returns the operations of a history's longest causally closed prefix. The replica cannot have buffered any of them.
    pub(super) fn visible(&self, id: HistoryId) -> OpSet {
        let mut prefixes = self.prefixes(id).map(|id| &self[id].inputs);
        prefixes
            .find(|inputs| inputs.is_closed())
            .map_or(0, |inputs| inputs.seen)
    }

    /// Returns a key that sorts an operation after all that its author had seen.
    pub(super) fn causal_rank(&self, operation: HistoryId) -> (u32, u8) {
        let inputs = &self[operation].inputs;
        (inputs.past.count_ones(), inputs.replica)
    }

    /// Returns the history from which the replica continues: `id` itself, or its parent if the last input only sent the
    /// state.
    pub(super) fn continuation(&self, id: HistoryId) -> HistoryId {
        let (history, parent) = (&self[id], self[id].inputs.parent);
        // Sending a state that changes the value, or panics, is a violation and must stay visible.
        match history.inputs.last == Input::SendState && history.value == self[parent].value {
            true => parent,
            false => id,
        }
    }

    /// Returns the memoized history that extends `parent` by `input`.
    pub(super) fn child(&self, parent: HistoryId, input: Input) -> Option<HistoryId> {
        self.shard(parent).get(&(parent, input)).copied()
    }

    /// Appends a history to the table and returns its id. [`Histories::child`] finds it only once it is published.
    pub(super) fn push(&self, history: History) -> HistoryId {
        HistoryId::try_from(self.all.push(history)).expect("memory ends before 2^32 histories")
    }

    /// Makes a history visible to [`Histories::child`] and returns its id. If another thread published an equal history
    /// first, returns that one's id.
    pub(super) fn publish(&self, id: HistoryId) -> HistoryId {
        let Inputs { parent, last, .. } = self[id].inputs;
        *self.shard(parent).entry((parent, last)).or_insert(id)
    }

    fn shard(&self, parent: HistoryId) -> MutexGuard<'_, HashMap<(HistoryId, Input), HistoryId>> {
        let shard = &self.children[FixedState::default().hash_one(parent) as usize % SHARDS];
        shard.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn value(&self, id: ValueId) -> &Value {
        &self.values[id as usize]
    }

    /// Returns the `Debug` text of the value that a replica with this history reads.
    pub(super) fn text(&self, id: HistoryId) -> &str {
        let value = self[id].value.get();
        value.map_or(super::diagnosis::PANICKED, |value| &self.value(*value).text)
    }

    /// Returns the id of the `nth` interned value with this hash, counted from 0. Interns `new()` if there is none yet.
    pub(super) fn nth_value(&self, hash: u64, nth: usize, new: impl FnOnce() -> Value) -> ValueId {
        let by_hash = self.values_by_hash.lock();
        let mut by_hash = by_hash.unwrap_or_else(PoisonError::into_inner);
        let entry = by_hash.entry((hash, nth));
        *entry.or_insert_with(|| self.values.push(new()) as ValueId)
    }
}

impl Index<HistoryId> for Histories {
    type Output = History;

    #[inline]
    fn index(&self, id: HistoryId) -> &History {
        &self.all[id as usize]
    }
}

impl Drop for Histories {
    fn drop(&mut self) {
        executor::release(self.id);
    }
}
