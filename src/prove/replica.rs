//! Provable types as replicas for the checker of CRDTs.

use std::fmt::Debug;
use std::hash::Hash;

use concord_checker::crdt::Replicated;

use crate::data::Data;
use crate::traits::{OpBased, StateBased};

/// Returns a replica of a state-based type, for [`Convergence::new`](concord_checker::crdt::Convergence::new).
///
/// It offers up to 8 operations on the integers 0 to 2. Its messages and its value are its whole state.
pub fn state_replica<T>(index: usize) -> impl Replicated<Op = T::Op, Message = T, Value = T>
where
    T: StateBased<Op: Eq + Hash + Debug> + Eq + Hash + Debug,
{
    let apply = |state: &mut T, me, op: &T::Op| {
        state.update(me, op);
        state.clone()
    };
    Replica::new(index, T::precondition, apply, T::merge)
}

/// Returns a replica of an operation-based type, like [`state_replica`].
pub fn op_replica<T>(index: usize) -> impl Replicated<Op = T::Op, Message = T::Message, Value = T>
where
    T: OpBased<Op: Eq + Hash + Debug> + Eq + Hash + Debug,
{
    let apply = |state: &mut T, me, op: &T::Op| {
        let message = state.prepare(me, op);
        state.apply(&message);
        message
    };
    Replica::new(index, T::precondition, apply, T::apply)
}

struct Replica<T, I, O, M> {
    state: T,
    me: I,
    ops: Vec<O>,
    precondition: fn(&T, I, &O) -> bool,
    apply: fn(&mut T, I, &O) -> M,
    receive: fn(&mut T, &M),
}

impl<T: Default, I: Data, O: Data, M> Replica<T, I, O, M> {
    fn new(
        index: usize,
        precondition: fn(&T, I, &O) -> bool,
        apply: fn(&mut T, I, &O) -> M,
        receive: fn(&mut T, &M),
    ) -> Self {
        let me = I::shape().nth(index);
        let ops = O::shape().small_values(8, 3);
        Self {
            state: T::default(),
            me: I::from_value(&me.expect("the type of ids has a value for every replica")),
            ops: ops.iter().map(O::from_value).collect(),
            precondition,
            apply,
            receive,
        }
    }
}

impl<T: Clone + Eq + Hash + Debug, I: Copy, O: Clone + Eq + Hash + Debug, M> Replicated
    for Replica<T, I, O, M>
{
    type Op = O;
    type Message = M;
    type Value = T;

    fn ops(&self, _fresh: char) -> Vec<O> {
        let is_allowed = |op: &&O| (self.precondition)(&self.state, self.me, op);
        self.ops.iter().filter(is_allowed).cloned().collect()
    }

    fn apply(&mut self, op: &O) -> Option<M> {
        Some((self.apply)(&mut self.state, self.me, op))
    }

    fn receive(&mut self, message: &M) {
        (self.receive)(&mut self.state, message);
    }

    fn value(&self) -> T {
        self.state.clone()
    }
}
