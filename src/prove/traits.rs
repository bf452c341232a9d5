//! The traits that select a proof rule. In each, `Default` gives the initial state.

use crate::data::{Data, Key};

/// A state-based CRDT. Its states may be lost, delayed, reordered and repeated.
///
/// A proof shows that `merge` is a semilattice, that `update` only moves up in it, that nothing panics or overflows,
/// and that `invariant`, `agrees`, `leads` and `effect` hold. Only `precondition` is assumed.
pub trait StateBased: Data + Default {
    /// The identity of a replica. No two replicas share one, so a replica that has lost its state needs a new one.
    /// With `()`, any number of replicas are anonymous.
    type Id: Key;
    /// A local operation.
    type Op: Data;

    /// Applies an operation at the replica `me`.
    fn update(&mut self, me: Self::Id, op: &Self::Op);

    /// Merges the state of another replica.
    fn merge(&mut self, other: &Self);

    /// Returns whether clients may call this operation now.
    fn precondition(&self, _me: Self::Id, _op: &Self::Op) -> bool {
        true
    }

    /// Holds in every state.
    fn invariant(&self) -> bool {
        true
    }

    /// Holds for any two states of one execution, such as "equal timestamps have equal values".
    fn agrees(&self, _other: &Self) -> bool {
        true
    }

    /// Holds for the current state of `me` and any state of the execution, such as "nobody has a later count of mine".
    fn leads(&self, _me: Self::Id, _other: &Self) -> bool {
        true
    }

    /// Returns whether two states count as converged, although they may differ in fields that are local to a replica.
    /// A proof shows that this is an equivalence, and that `merge` preserves it.
    fn is_equivalent(&self, other: &Self) -> bool {
        self == other
    }

    /// Holds for an operation on this state, and any state of the execution that was merged with this one `before` the
    /// operation and `after` it.
    fn effect(&self, _me: Self::Id, _op: &Self::Op, _before: &Self, _after: &Self) -> bool {
        true
    }
}

/// An operation-based CRDT. Each message arrives at most once at each replica, in causal order.
///
/// A proof shows that concurrent operations commute, that nothing panics or overflows, and that `invariant`, `leads`,
/// `subsumes` and `effect` hold. Only `precondition` is assumed.
pub trait OpBased: Data + Default {
    /// The identity of a replica. No two replicas share one, except that with `()` any number of them are anonymous.
    type Id: Key;
    /// A local operation.
    type Op: Data;
    /// An operation on its way to the replicas.
    type Message: Data;

    /// Returns the message for an operation at the replica `me`.
    fn prepare(&self, me: Self::Id, op: &Self::Op) -> Self::Message;

    /// Applies a message. Its author applies it at once.
    fn apply(&mut self, message: &Self::Message);

    /// Returns whether clients may call this operation now.
    fn precondition(&self, _me: Self::Id, _op: &Self::Op) -> bool {
        true
    }

    /// Holds in every state.
    fn invariant(&self) -> bool {
        true
    }

    /// Holds for a state of `me` and any state that has no later operation of `me`.
    ///
    /// With the hint "nobody has a later count of mine", a counter can apply `+= 1` to its author's count, if
    /// `precondition` keeps that count below the maximum. A single count for all replicas has no proof, because
    /// concurrent increments can overflow it.
    fn leads(&self, _me: Self::Id, _other: &Self) -> bool {
        true
    }

    /// Holds for a state and any state whose operations it has all applied, such as "my items include yours". By causal
    /// delivery, the receiver of a message subsumes the state in which it was prepared.
    fn subsumes(&self, _other: &Self) -> bool {
        true
    }

    /// Returns whether two states count as converged, although they may differ in fields that are local to a replica.
    /// A proof shows that this is an equivalence, and that `apply` preserves it.
    fn is_equivalent(&self, other: &Self) -> bool {
        self == other
    }

    /// Holds for an operation on this state, and its author's state `after` it.
    fn effect(&self, _me: Self::Id, _op: &Self::Op, _after: &Self) -> bool {
        true
    }
}

/// A sequential state machine.
///
/// A proof shows that nothing panics or overflows, and that `invariant` and `effect` hold. Only `precondition` is
/// assumed.
pub trait StateMachine: Data + Default {
    /// An input.
    type Op: Data;

    /// Applies an operation.
    fn update(&mut self, op: &Self::Op);

    /// Returns whether this operation can occur now.
    fn precondition(&self, _op: &Self::Op) -> bool {
        true
    }

    /// Holds in every state.
    fn invariant(&self) -> bool {
        true
    }

    /// Holds for an operation on this state, and the state `after` it.
    fn effect(&self, _op: &Self::Op, _after: &Self) -> bool {
        true
    }
}
