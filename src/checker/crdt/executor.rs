//! Runs the user's code. This is the only part of the search that is compiled for each type.
//!
//! Replicas, messages and values need not be `Send`, so each thread has its own executor. To get a value that another
//! thread produced, an executor replays the inputs that produced it. A *reaction* is the result of giving one input to
//! a replica.

use std::any::Any;
use std::cell::RefCell;
use std::hash::BuildHasher;
use std::mem::ManuallyDrop;
use std::rc::Rc;
use std::slice;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, OnceLock};

use concord_search::invalid::refuse;
use concord_search::panics::catch_panic;
use foldhash::HashMap;
use foldhash::quality::FixedState;

use super::history::{
    Failure, Histories, History, HistoryId, Input, Inputs, OpSet, Value, ValueId,
};
use super::invariant::InvariantInfo;
use super::live::{Replicas, TypedReplicas};
use super::spec::{Event, Read, Specification};
use super::{Replicated, diagnosis};

const CONFIGURED: &str = "the bounds enable only inputs that have a callback";

type Callback<F> = Option<Arc<F>>;

/// The user's closures that were passed to a `Convergence`: the constructor, the sync callbacks and the properties.
#[expect(clippy::type_complexity, reason = "each signature occurs once")]
pub(super) struct Callbacks<R: Replicated> {
    /// Takes the index of a replica and the number of replicas.
    pub(super) new: Arc<dyn Fn(usize, usize) -> R + Send + Sync>,
    /// Whether `new` reads the number of replicas.
    pub(super) takes_count: bool,
    pub(super) state: Callback<dyn Fn(&R) -> R::Message + Send + Sync>,
    pub(super) delta: Callback<dyn Fn(&mut R, &R) -> R::Message + Send + Sync>,
    pub(super) request: Callback<dyn Fn(&mut R) -> Box<dyn Any> + Send + Sync>,
    pub(super) reply: Callback<dyn Fn(&mut R, &dyn Any) -> R::Message + Send + Sync>,
    pub(super) session: Callback<dyn Fn(&mut R, &mut R) + Send + Sync>,
    pub(super) reload: Callback<dyn Fn(R) -> R + Send + Sync>,
    pub(super) begin: Callback<dyn Fn(&mut R) + Send + Sync>,
    pub(super) commit: Callback<dyn Fn(&mut R) -> Option<R::Message> + Send + Sync>,
    pub(super) batch: Callback<dyn Fn(&[&R::Message]) -> R::Message + Send + Sync>,
    pub(super) collect: Callback<dyn Fn(&mut R) + Send + Sync>,
    pub(super) flush: Callback<dyn Fn(&R) + Send + Sync>,
    pub(super) specifications: Vec<Specification<R::Op, R::Value>>,
    pub(super) invariants: Vec<(
        InvariantInfo,
        Arc<dyn Fn(&[&R::Value]) -> Option<String> + Send + Sync>,
    )>,
}

impl<R: Replicated> Callbacks<R> {
    /// Returns why some values violate the invariant with this index, if they do.
    pub(super) fn invariant(&self, index: usize, values: &[&R::Value]) -> Option<String> {
        let (InvariantInfo { name, .. }, violation) = &self.invariants[index];
        catch_panic(|| violation(values)).unwrap_or_else(|panic| {
            refuse(format_args!("the invariant `{name}` panicked: {panic}"))
        })
    }
}

impl<R: Replicated> Clone for Callbacks<R> {
    fn clone(&self) -> Self {
        Callbacks {
            new: Arc::clone(&self.new),
            takes_count: self.takes_count,
            state: self.state.clone(),
            delta: self.delta.clone(),
            request: self.request.clone(),
            reply: self.reply.clone(),
            session: self.session.clone(),
            reload: self.reload.clone(),
            begin: self.begin.clone(),
            commit: self.commit.clone(),
            batch: self.batch.clone(),
            collect: self.collect.clone(),
            flush: self.flush.clone(),
            specifications: self.specifications.clone(),
            invariants: self.invariants.clone(),
        }
    }
}

/// A type-erased [`Replicated`] type, which creates an executor for each thread.
pub(super) trait DataType: Send + Sync {
    fn executor(self: Arc<Self>) -> Box<dyn Executor>;

    /// Returns an empty set of live replicas, for one walk.
    fn replicas(self: Arc<Self>) -> Box<dyn Replicas>;

    /// Returns whether a replica depends on the number of replicas.
    fn takes_count(&self) -> bool;
}

pub(super) trait Executor {
    /// Gives the last of `inputs` to a replica, and memoizes the resulting history. Replays it `repeats` times, and
    /// unwinds if a replay differs.
    fn execute(&mut self, table: &Histories, inputs: Inputs, repeats: usize) -> HistoryId;

    /// Returns why some values violate the invariant with this index, if they do.
    fn invariant(&mut self, table: &Histories, index: usize, values: &[ValueId]) -> Option<String>;
}

thread_local! {
    /// This thread's executor, with the id of the [`Histories`] table that its caches refer to.
    static CURRENT: RefCell<Option<(u64, Box<dyn Executor>)>> = const { RefCell::new(None) };
}

/// Passes this thread's executor for a table to `call`.
pub(super) fn with<T>(
    data_type: &Arc<dyn DataType>,
    table: &Histories,
    call: impl FnOnce(&mut dyn Executor) -> T,
) -> T {
    let current = CURRENT.take().filter(|(id, _)| *id == table.id);
    let (_, mut executor) = current.unwrap_or_else(|| (table.id, Arc::clone(data_type).executor()));
    let result = call(&mut *executor);
    CURRENT.set(Some((table.id, executor)));
    result
}

/// Drops this thread's cached replicas and messages if they belong to the [`Histories`] table with this id.
pub(super) fn release(table: u64) {
    drop(CURRENT.try_with(|current| current.borrow_mut().take_if(|(id, _)| *id == table)));
}

impl<R: Replicated + 'static> DataType for Callbacks<R> {
    fn executor(self: Arc<Self>) -> Box<dyn Executor> {
        Box::new(TypedExecutor {
            callbacks: self,
            live: Default::default(),
            outputs: HashMap::default(),
            values: HashMap::default(),
            value_ids: HashMap::default(),
            op_texts: HashMap::default(),
            satisfying: Default::default(),
        })
    }

    fn replicas(self: Arc<Self>) -> Box<dyn Replicas> {
        Box::new(TypedReplicas::new(self))
    }

    fn takes_count(&self) -> bool {
        self.takes_count
    }
}

struct TypedExecutor<R: Replicated> {
    callbacks: Arc<Callbacks<R>>,
    /// The latest instance of each replica, with its history. An input that extends that history needs no replay.
    live: [Option<(HistoryId, Live<R>)>; super::bounds::MAX_REPLICAS],
    outputs: HashMap<HistoryId, Rc<Output<R>>>,
    values: HashMap<ValueId, Rc<R::Value>>,
    value_ids: HashMap<Rc<R::Value>, ValueId>,
    op_texts: HashMap<Vec<R::Op>, Arc<[Arc<str>]>>,
    /// The last case that satisfied the specifications, with the set of those that constrained it. Consecutive steps
    /// often share a case.
    satisfying: (Case, u8),
}

/// Everything that the verdicts of the specifications on a history depend on.
#[derive(Default, PartialEq)]
struct Case {
    operations: Vec<HistoryId>,
    value: Option<ValueId>,
    /// The fields of each distinct [`Read`], if a specification uses them.
    reads: Vec<(OpSet, OpSet, ValueId)>,
}

/// A replica instance, with its current value and its possible operations.
struct Live<R: Replicated> {
    /// Boxed, because replays nest and a replica can be large.
    replica: Box<R>,
    value: R::Value,
    ops: Vec<R::Op>,
}

impl<R: Replicated> Live<R> {
    fn checksum(&self) -> u32 {
        FixedState::default().hash_one((&self.value, &self.ops)) as u32
    }
}

/// The operation, message or request that a replica produced on an input.
enum Output<R: Replicated> {
    Operation(R::Op, Option<R::Message>),
    Message(R::Message),
    Request(Box<dyn Any>),
}

impl<R: Replicated> Output<R> {
    fn message(&self) -> Option<&R::Message> {
        match self {
            Output::Operation(_, message) => message.as_ref(),
            Output::Message(message) => Some(message),
            Output::Request(_) => None,
        }
    }
}

struct Reaction<R: Replicated> {
    live: Live<R>,
    output: Option<Output<R>>,
    /// The other replica after a sync session, before its value is read.
    peer: Option<Box<R>>,
}

impl<R: Replicated> Executor for TypedExecutor<R> {
    fn execute(&mut self, table: &Histories, inputs: Inputs, repeats: usize) -> HistoryId {
        let before = (inputs.last != Input::Start).then(|| self.restore(table, inputs.parent));
        let mut reaction = self.react(table, &inputs, before);
        let peer = reaction.as_mut().ok().and_then(|it| it.peer.take());
        let id = self.record(table, inputs, reaction);
        if let (Some(peer), Input::Session(before, initiates)) = (peer, inputs.last) {
            let inputs = table.extend(before, Input::Session(inputs.parent, !initiates));
            let reaction = read(table, &inputs, peer).map(|live| Reaction {
                live,
                output: None,
                peer: None,
            });
            self.record(table, inputs, reaction);
        }
        if repeats > 0 && table[id].panic().is_none() {
            let live = std::mem::take(&mut self.live);
            for _ in 0..repeats {
                self.restore(table, id);
                self.live = Default::default();
            }
            self.live = live;
        }
        id
    }

    fn invariant(&mut self, table: &Histories, index: usize, values: &[ValueId]) -> Option<String> {
        let values = Vec::from_iter(values.iter().map(|id| self.value(table, *id)));
        let values = Vec::from_iter(values.iter().map(|value| &**value));
        self.callbacks.invariant(index, &values)
    }
}

impl<R: Replicated> TypedExecutor<R> {
    /// Gives the last of `inputs` to a replica that has had all earlier ones, or constructs the replica for `Start`.
    /// Returns the message of a panic as the error.
    fn react(
        &mut self,
        table: &Histories,
        inputs: &Inputs,
        before: Option<Live<R>>,
    ) -> Result<Reaction<R>, String> {
        let Some(Live { replica, ops, .. }) = before else {
            let new = || (self.callbacks.new)(inputs.replica.into(), table.bounds.replicas);
            let replica = catch_panic(|| Box::new(new()))?;
            return Ok(Reaction {
                live: read(table, inputs, replica)?,
                output: None,
                peer: None,
            });
        };
        let (mut received, mut peer) = (None, None);
        match inputs.last {
            Input::Receive(id) | Input::Reply(id) => received = Some(self.output(table, id)),
            Input::SendDelta(id) | Input::Session(id, _) => peer = Some(self.restore(table, id)),
            _ => {}
        }
        // A panic leaks the replicas: their destructors could panic again.
        let mut replicas = ManuallyDrop::new((Some(replica), peer));
        let output = catch_panic(|| {
            let (replica, peer) = &mut *replicas;
            let peer = peer.as_mut().map(|peer| &mut *peer.replica);
            self.call(inputs.last, replica, &ops, received.as_deref(), peer)
                .expect(CONFIGURED)
        })?;
        let (replica, mut peer) = ManuallyDrop::into_inner(replicas);
        if let Input::SendDelta(id) = inputs.last {
            self.live[usize::from(table[id].inputs.replica)] = peer.take().map(|peer| (id, peer));
        }
        Ok(Reaction {
            live: read(table, inputs, replica.expect(CONFIGURED))?,
            output,
            peer: peer.map(|peer| peer.replica),
        })
    }

    /// Calls the user's code for an input. Returns `None` if an argument or the callback is missing.
    fn call(
        &self,
        input: Input,
        slot: &mut Option<Box<R>>,
        ops: &[R::Op],
        received: Option<&Output<R>>,
        peer: Option<&mut R>,
    ) -> Option<Option<Output<R>>> {
        let (callbacks, replica) = (&*self.callbacks, slot.as_deref_mut()?);
        let mut output = None;
        match (input, received) {
            (Input::Apply(index), _) => {
                let op = ops.get(index as usize)?;
                output = Some(Output::Operation(op.clone(), replica.apply(op)));
            }
            (Input::Receive(_), Some(received)) => {
                if let Some(message) = received.message() {
                    replica.receive(message);
                }
            }
            (Input::SendState, _) => {
                let state = callbacks.state.as_ref()?(replica);
                output = Some(Output::Message(state));
            }
            (Input::SendDelta(_), _) => {
                let delta = callbacks.delta.as_ref()?(replica, peer?);
                output = Some(Output::Message(delta));
            }
            (Input::Request, _) => {
                let request = callbacks.request.as_ref()?(replica);
                output = Some(Output::Request(request));
            }
            (Input::Reply(_), Some(Output::Request(request))) => {
                let reply = callbacks.reply.as_ref()?(replica, &**request);
                output = Some(Output::Message(reply));
            }
            (Input::Session(_, true), _) => callbacks.session.as_ref()?(replica, peer?),
            (Input::Session(_, false), _) => callbacks.session.as_ref()?(peer?, replica),
            (Input::Reload, _) => *slot = Some(Box::new(callbacks.reload.as_ref()?(*slot.take()?))),
            (Input::Start | Input::Receive(_) | Input::Reply(_), _) => return None,
        }
        Some(output)
    }

    /// Adds the history that results from an input to the table, and returns its id.
    fn record(
        &mut self,
        table: &Histories,
        inputs: Inputs,
        reaction: Result<Reaction<R>, String>,
    ) -> HistoryId {
        let mut history = History {
            inputs,
            has_message: false,
            checksum: 0,
            ops: None,
            value: OnceLock::new(),
            failure: OnceLock::new(),
            constrained: AtomicU8::new(0),
        };
        let Reaction { live, output, .. } = match reaction {
            Ok(reaction) => reaction,
            Err(panic) => {
                history.failure = Box::new(Failure::Panic(panic)).into();
                return table.publish(table.push(history));
            }
        };
        history.has_message = output.as_ref().is_some_and(|it| it.message().is_some());
        history.checksum = live.checksum();
        history.ops = (!live.ops.is_empty()).then(|| self.texts(&live.ops));
        let id = table.push(history);
        self.outputs.extend(output.map(|it| (id, Rc::new(it))));
        let value = self.intern(table, &live.value, id);
        table[id].value.get_or_init(|| value);
        if let Some(failure) = self.check_specifications(table, id, &live.value) {
            table[id].failure.get_or_init(|| Box::new(failure));
        }
        let published = table.publish(id);
        if published == id {
            self.live[usize::from(inputs.replica)] = Some((table.continuation(id), live));
        }
        published
    }

    /// Returns a replica instance with this history. Replays the inputs that the cached instance lacks, or else all
    /// inputs.
    fn restore(&mut self, table: &Histories, id: HistoryId) -> Live<R> {
        let replica = table[id].inputs.replica;
        let (mut missing, mut live) = (Vec::new(), None);
        for prefix in table.prefixes(id).chain([replica.into()]) {
            live = self.live[usize::from(replica)].take_if(|(live, _)| *live == prefix);
            if live.is_some() {
                break;
            }
            missing.push(prefix);
        }
        let mut live = live.map(|(_, live)| live);
        for prefix in missing.into_iter().rev() {
            live = Some(self.replay(table, prefix, live));
        }
        live.expect("a history is live or has an input")
    }

    /// Replays the last input of a history. Unwinds if the replica behaves differently than the first time.
    fn replay(&mut self, table: &Histories, id: HistoryId, before: Option<Live<R>>) -> Live<R> {
        let history = &table[id];
        let differs = |now: String| -> ! { refuse(diagnosis::nondeterminism(table, id, &now)) };
        let reaction = self.react(table, &history.inputs, before);
        let Reaction { live, output, .. } =
            reaction.unwrap_or_else(|panic| differs(format!("panicked: {panic}")));
        let has_message = output.as_ref().is_some_and(|it| it.message().is_some());
        if live.checksum() != history.checksum || has_message != history.has_message {
            let value = format!("{:?}", live.value);
            differs(match value == table.text(id) {
                false => format!("read {value}"),
                true if has_message != history.has_message => "sent another message".to_owned(),
                true => format!("offered other operations: {:?}", &*live.ops),
            });
        }
        if let Some(output) = output {
            self.outputs.entry(id).or_insert_with(|| Rc::new(output));
        }
        live
    }

    fn output(&mut self, table: &Histories, id: HistoryId) -> Rc<Output<R>> {
        if let Some(output) = self.outputs.get(&id) {
            return Rc::clone(output);
        }
        self.restore(table, id);
        Rc::clone(&self.outputs[&id])
    }

    fn value(&mut self, table: &Histories, id: ValueId) -> Rc<R::Value> {
        if let Some(value) = self.values.get(&id) {
            return Rc::clone(value);
        }
        let value = self.restore(table, table.value(id).witness).value;
        self.remember(id, value)
    }

    fn remember(&mut self, id: ValueId, value: R::Value) -> Rc<R::Value> {
        let value = Rc::new(value);
        self.values.insert(id, Rc::clone(&value));
        self.value_ids.insert(Rc::clone(&value), id);
        value
    }

    /// Returns the id of a value. Ids are valid on all threads, and only values that are equal by `==` share one.
    fn intern(&mut self, table: &Histories, value: &R::Value, witness: HistoryId) -> ValueId {
        if let Some(id) = self.value_ids.get(value) {
            return *id;
        }
        let (hash, mut nth) = (FixedState::default().hash_one(value), 0);
        loop {
            let id = table.nth_value(hash, nth, || Value {
                text: format!("{value:?}").into(),
                witness,
            });
            if table.value(id).witness == witness {
                self.remember(id, value.clone());
                return id;
            }
            if *self.value(table, id) == *value {
                return id;
            }
            nth += 1;
        }
    }

    fn texts(&mut self, ops: &[R::Op]) -> Arc<[Arc<str>]> {
        if let Some(texts) = self.op_texts.get(ops) {
            return Arc::clone(texts);
        }
        let texts: Arc<[_]> = ops.iter().map(|op| format!("{op:?}").into()).collect();
        self.op_texts.insert(ops.to_vec(), Arc::clone(&texts));
        texts
    }

    fn check_specifications(
        &mut self,
        table: &Histories,
        id: HistoryId,
        value: &R::Value,
    ) -> Option<Failure> {
        let inputs = &table[id].inputs;
        let checks_gaps = table.bounds.checks_gaps;
        if self.callbacks.specifications.is_empty() || !(inputs.is_closed() || checks_gaps) {
            return None;
        }
        let case = self.case(table, id);
        if case == self.satisfying.0 {
            table[id]
                .constrained
                .store(self.satisfying.1, Ordering::Relaxed);
            return None;
        }
        let values = Vec::from_iter(case.reads.iter().map(|read| self.value(table, read.2)));
        let reads = case.reads.iter().zip(&values);
        let reads = Vec::from_iter(reads.map(|((visible, seen, _), value)| Read {
            visible: slice::from_ref(visible),
            seen: slice::from_ref(seen),
            value: &**value,
        }));
        let mut parts = Vec::new();
        for &id in &case.operations {
            let inputs = &table[id].inputs;
            let before = self.value(table, *table[inputs.parent].value.get()?);
            let after = self.value(table, *table[id].value.get()?);
            parts.push((inputs, self.output(table, id), before, after));
        }
        let events = parts.iter().filter_map(|(inputs, output, before, after)| {
            let Output::Operation(op, _) = &**output else {
                return None;
            };
            Some(Event {
                replica: inputs.replica.into(),
                op,
                before: &**before,
                after: &**after,
                id: table.operation(inputs).trailing_zeros() as usize,
                seen: slice::from_ref(&table[inputs.parent].inputs.seen),
            })
        });
        let (events, mut violated) = (Vec::from_iter(events), Vec::new());
        let mut constrained = 0;
        for (index, specification) in self.callbacks.specifications.iter().enumerate() {
            if specification
                .info
                .applies(inputs.is_closed(), inputs.is_causal, checks_gaps)
            {
                let result = catch_panic(|| (specification.check)(&events, &reads, value));
                let result = result.unwrap_or_else(|panic| {
                    let name = specification.info.name;
                    refuse(format_args!("the specification `{name}` panicked: {panic}"))
                });
                constrained |= u8::from(result != Ok(false)) << index;
                violated.extend(result.err().map(|why| (index, why)));
            }
        }
        table[id].constrained.store(constrained, Ordering::Relaxed);
        if !violated.is_empty() {
            return Some(Failure::Specifications(violated));
        }
        self.satisfying = (case, constrained);
        None
    }

    fn case(&self, table: &Histories, id: HistoryId) -> Case {
        let mut reads = Vec::new();
        if self
            .callbacks
            .specifications
            .iter()
            .any(|it| it.info.uses_reads)
        {
            reads.extend(table.reads(id).into_iter().filter_map(|id| {
                Some((
                    table.visible(id),
                    table[id].inputs.seen,
                    *table[id].value.get()?,
                ))
            }));
            reads.sort_unstable();
            reads.dedup();
        }
        let mut operations = table.operations(id);
        operations.retain(|op| table[id].inputs.seen & table.operation(&table[*op].inputs) != 0);
        Case {
            operations,
            value: table[id].value.get().copied(),
            reads,
        }
    }
}

/// Reads a replica's value and operations. Every input is followed by the same reads, live or in a replay.
fn read<R: Replicated>(
    table: &Histories,
    inputs: &Inputs,
    replica: Box<R>,
) -> Result<Live<R>, String> {
    let (bounds, replica) = (&table.bounds, ManuallyDrop::new(replica));
    let may_apply = (inputs.past.count_ones() as usize) < bounds.operations;
    let fresh = may_apply.then(|| bounds.fresh(inputs.replica, inputs.applied + 1));
    let ops = |fresh| replica.ops(fresh);
    let (value, ops) = catch_panic(|| (replica.value(), fresh.map_or_else(Vec::new, ops)))?;
    Ok(Live {
        replica: ManuallyDrop::into_inner(replica),
        value,
        ops,
    })
}
