//! Runs the user's code on live replicas. This is the only part of a simulation that is compiled for each type.

use std::any::Any;
use std::fmt::Debug;
use std::hash::{BuildHasher, Hash};
use std::rc::Rc;
use std::sync::Arc;

use concord_search::simulator::{EventKind, Shape};
use foldhash::HashSet;
use foldhash::quality::FixedState;

use super::observer::{Operation, Reading};
use crate::crdt::Replicated;
use crate::crdt::executor::Callbacks;
use crate::crdt::spec::{Event, Read};

/// Two characters that no operation keeps. An operation that is offered for two characters depends on neither.
pub(super) const PROBES: [char; 2] = ['+', '#'];

const CONFIGURED: &str = "only inputs that have a callback are enabled";

/// An operation, a message or a request.
pub(super) type Payload = Rc<dyn Any>;

/// A value that a replica has read.
pub(in crate::crdt) trait Value: Any + Debug {
    fn equals(&self, other: &dyn Value) -> bool;
    fn hash_value(&self) -> u64;
}

impl<T: Any + Debug + Eq + Hash> Value for T {
    fn equals(&self, other: &dyn Value) -> bool {
        *self == *get::<T>(other)
    }

    fn hash_value(&self) -> u64 {
        FixedState::default().hash_one(self)
    }
}

/// The replicas of one execution. Every method may panic in the user's code.
pub(in crate::crdt) trait Replicas {
    /// Constructs the next of `count` replicas.
    fn push(&mut self, count: u8);

    /// Lists a replica's operations for a character, or else those that need none. Returns their number.
    fn offer(&mut self, replica: u8, fresh: Option<char>) -> usize;

    /// Returns the shape of each listed operation.
    fn shapes(&self) -> Vec<Shape>;

    /// Returns the `Debug` text of a listed operation.
    fn text(&self, index: usize) -> String;

    /// Returns whether a listed operation is also offered for another character.
    fn is_offered(&self, replica: u8, index: usize, probe: char) -> bool;

    /// Applies a listed operation, and returns it with its message.
    fn apply(&mut self, replica: u8, index: usize) -> (Payload, Option<Payload>);

    /// Gives any other input to a replica, and returns its output.
    fn call(
        &mut self,
        kind: EventKind,
        replica: u8,
        peer: u8,
        received: &[&dyn Any],
    ) -> Option<Payload>;

    fn read(&self, replica: u8) -> Box<dyn Value>;

    /// Waits until a replica has processed its inputs.
    fn flush(&self, replica: u8);

    /// Forgets a replica that has panicked, because its destructor could panic again.
    fn leak(&mut self, replica: u8);

    /// Evaluates a specification on a value. Returns why it is violated, or else whether it constrains the value.
    fn evaluate(
        &self,
        specification: usize,
        operations: &[&Operation],
        readings: &[&Reading],
        value: &dyn Value,
    ) -> Result<bool, String>;

    /// Evaluates an invariant on some values. Returns why it is violated, if it is.
    fn invariant(&self, index: usize, values: &[&dyn Value]) -> Option<String>;
}

pub(in crate::crdt) struct TypedReplicas<R: Replicated> {
    callbacks: Arc<Callbacks<R>>,
    /// Boxed, because a replica can be large.
    replicas: Vec<Option<Box<R>>>,
    ops: Vec<R::Op>,
}

impl<R: Replicated> TypedReplicas<R> {
    pub(in crate::crdt) fn new(callbacks: Arc<Callbacks<R>>) -> Self {
        TypedReplicas {
            callbacks,
            replicas: Vec::new(),
            ops: Vec::new(),
        }
    }

    fn replica(&self, replica: u8) -> &R {
        let replica = self.replicas[usize::from(replica)].as_ref();
        replica.expect("a panic ends the execution")
    }
}

impl<R: Replicated + 'static> TypedReplicas<R> {
    /// Returns `None` if the callback or a replica is missing.
    fn try_call(
        &mut self,
        kind: EventKind,
        [replica, peer]: [usize; 2],
        received: &[&dyn Any],
    ) -> Option<Option<Payload>> {
        let callbacks = &*self.callbacks;
        let sent = |message: R::Message| Some(payload(message));
        if let Ok([Some(replica), Some(peer)]) = self.replicas.get_disjoint_mut([replica, peer]) {
            match kind {
                EventKind::SendDelta => {
                    return Some(sent(callbacks.delta.as_ref()?(replica, peer)));
                }
                EventKind::Session => {
                    callbacks.session.as_ref()?(replica, peer);
                    return Some(None);
                }
                _ => {}
            }
        }
        let slot = &mut self.replicas[replica];
        let replica = slot.as_deref_mut()?;
        let messages = received.iter().map(|message| get::<R::Message>(*message));
        match kind {
            EventKind::SendState => return Some(sent(callbacks.state.as_ref()?(replica))),
            EventKind::Request => return Some(Some(payload(callbacks.request.as_ref()?(replica)))),
            EventKind::Reply => {
                let request = get::<Box<dyn Any>>(received[0]);
                return Some(sent(callbacks.reply.as_ref()?(replica, &**request)));
            }
            EventKind::Commit => return Some(callbacks.commit.as_ref()?(replica).and_then(sent)),
            EventKind::Begin => callbacks.begin.as_ref()?(replica),
            EventKind::Collect => callbacks.collect.as_ref()?(replica),
            EventKind::Reload => {
                let reloaded = callbacks.reload.as_ref()?(*slot.take()?);
                *slot = Some(Box::new(reloaded));
            }
            EventKind::Batch if !received.is_empty() => {
                replica.receive(&callbacks.batch.as_ref()?(&Vec::from_iter(messages)));
            }
            _ => messages.for_each(|message| replica.receive(message)),
        }
        Some(None)
    }
}

impl<R: Replicated + 'static> Replicas for TypedReplicas<R> {
    fn push(&mut self, count: u8) {
        let replica = (self.callbacks.new)(self.replicas.len(), count.into());
        self.replicas.push(Some(Box::new(replica)));
    }

    fn offer(&mut self, replica: u8, fresh: Option<char>) -> usize {
        let replica = self.replica(replica);
        let offered = |fresh| replica.ops(fresh);
        let mut ops = offered(fresh.unwrap_or(PROBES[0]));
        if fresh.is_none() {
            let others = HashSet::from_iter(offered(PROBES[1]));
            ops.retain(|op| others.contains(op));
        }
        self.ops = ops;
        self.ops.len()
    }

    fn shapes(&self) -> Vec<Shape> {
        self.ops.iter().map(|op| Shape::of(op)).collect()
    }

    fn text(&self, index: usize) -> String {
        format!("{:?}", self.ops[index])
    }

    fn is_offered(&self, replica: u8, index: usize, probe: char) -> bool {
        self.replica(replica).ops(probe).contains(&self.ops[index])
    }

    fn apply(&mut self, replica: u8, index: usize) -> (Payload, Option<Payload>) {
        let op = self.ops.swap_remove(index);
        let replica = self.replicas[usize::from(replica)].as_mut();
        let message = replica.expect("a panic ends the execution").apply(&op);
        (Rc::new(op), message.map(payload))
    }

    fn call(
        &mut self,
        kind: EventKind,
        replica: u8,
        peer: u8,
        received: &[&dyn Any],
    ) -> Option<Payload> {
        let output = self.try_call(kind, [replica.into(), peer.into()], received);
        output.expect(CONFIGURED)
    }

    fn read(&self, replica: u8) -> Box<dyn Value> {
        Box::new(self.replica(replica).value())
    }

    fn flush(&self, replica: u8) {
        if let Some(flush) = &self.callbacks.flush {
            flush(self.replica(replica));
        }
    }

    fn leak(&mut self, replica: u8) {
        std::mem::forget(
            self.replicas
                .get_mut(usize::from(replica))
                .map(Option::take),
        );
    }

    fn evaluate(
        &self,
        specification: usize,
        operations: &[&Operation],
        readings: &[&Reading],
        value: &dyn Value,
    ) -> Result<bool, String> {
        let events = operations.iter().map(|operation| Event {
            replica: operation.before.replica.into(),
            op: get::<R::Op>(&*operation.op),
            before: get::<R::Value>(&*operation.before.value),
            after: get::<R::Value>(&*operation.after.value),
            id: operation.index,
            seen: operation.before.seen.words(),
        });
        let reads = readings.iter().map(|reading| Read {
            visible: reading.visible.words(),
            seen: reading.seen.words(),
            value: get::<R::Value>(&*reading.value),
        });
        let check = &self.callbacks.specifications[specification].check;
        check(&Vec::from_iter(events), &Vec::from_iter(reads), get(value))
    }

    fn invariant(&self, index: usize, values: &[&dyn Value]) -> Option<String> {
        let values = Vec::from_iter(values.iter().map(|value| get::<R::Value>(*value)));
        self.callbacks.invariant(index, &values)
    }
}

fn payload<T: 'static>(value: T) -> Payload {
    Rc::new(value)
}

fn get<T: 'static>(value: &dyn Any) -> &T {
    let value = value.downcast_ref::<T>();
    value.expect("values go back to the type that they came from")
}
