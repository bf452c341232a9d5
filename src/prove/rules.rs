//! The proof rules: the obligations from which the properties of every execution follow by induction.
//!
//! `docs/internals/prover.md` argues their soundness. The conditions for convergence are those of Shapiro, Preguiça,
//! Baquero and Zawirski, "Conflict-free replicated data types" (2011), theorems 1 and 2.

use crate::context::Context;
use crate::property::{
    AGREES, ASSOCIATIVE, COMMUTATIVE, CONVERGES, EFFECT, IDEMPOTENT, INFLATES, INVARIANT, LEADS,
};
use crate::text::Rule;
use crate::value::Value;

/// A step of the induction. Its checks must hold for all inputs that satisfy the preceding assumptions.
pub(crate) struct Obligation {
    pub(crate) name: &'static str,
    pub(crate) run: fn(&mut Context<'_>),
}

impl Rule {
    pub(crate) fn obligations(self) -> Vec<Obligation> {
        let steps: &[(_, fn(&mut Context<'_>))] = match self {
            Rule::StateBased => &[
                ("the initial state", initial),
                ("a merge", merge),
                ("an update", update),
            ],
            Rule::OpBased => &[
                ("the initial state", initial),
                ("concurrent operations", concurrent),
                ("a delivery", delivery),
            ],
            Rule::StateMachine => &[("the initial state", initial), ("an update", transition)],
        };
        steps
            .iter()
            .map(|&(name, run)| Obligation { name, run })
            .collect()
    }

    /// Describes the executions that a proof covers.
    pub(crate) fn scope(self) -> &'static str {
        match self {
            Rule::StateBased => {
                "for any number of replicas and operations, and states that are lost, delayed or repeated"
            }
            Rule::OpBased => {
                "for any number of replicas and operations, under causal delivery without duplicates"
            }
            Rule::StateMachine => "for any number of operations",
        }
    }
}

fn initial(context: &mut Context<'_>) {
    let me = context.any_id("me");
    let state = context.call("default", &[]);
    context.check_hints(&state, &me, &state);
}

/// Any merge of states of an execution satisfies the hints, so the laws hold on their closure.
fn merge(context: &mut Context<'_>) {
    let a = context.any_state("a", &[]);
    let b = context.any_state("b", &[&a]);
    let ab = context.call("merge", &[&a, &b]);
    // Fewer states make this query much smaller.
    context.ensure(INVARIANT, &[&ab]);
    let c = context.any_state("c", &[&a, &b]);
    context.check_laws(&a, &b, &c);
    context.check_compatible(&ab, &c);
    // From here on, `c` is the current state of a replica.
    let me = context.any_id("replica with state c");
    for state in [&a, &b, &c] {
        context.assume_that(LEADS, &[&c, &me, state]);
    }
    context.ensure(LEADS, &[&c, &me, &ab]);
    let received = context.call("merge", &[&c, &a]);
    context.ensure(LEADS, &[&received, &me, &b]);
}

fn update(context: &mut Context<'_>) {
    let state = &context.any_state("state", &[]);
    let me = context.any_id("me");
    context.assume_that(LEADS, &[state, &me, state]);
    let op = context.any_op("op");
    let new = context.updated(state, &me, &op);
    context.ensure(INVARIANT, &[&new]);
    let other = &context.any_state("other", &[state]);
    context.assume_that(LEADS, &[state, &me, other]);
    context.check_effect(state, &me, &op, &new, other);
    context.check_hints(&new, &me, other);
    // From here on, `other` is the current state of another replica. An id with one value has none.
    let peer = context.any_peer("replica with the other state", &me);
    for any in [state, other] {
        context.assume_that(LEADS, &[other, &peer, any]);
    }
    context.ensure(LEADS, &[other, &peer, &new]);
}

fn concurrent(context: &mut Context<'_>) {
    let [a, b, target] = ["a", "b", "target"].map(|name| context.any_state(name, &[]));
    let first = context.any_id("replica with state a");
    let second = context.any_peer("replica with state b", &first);
    context.assume_that(LEADS, &[&a, &first, &b]);
    context.assume_that(LEADS, &[&b, &second, &a]);
    let [x, y] =
        [(&a, &first, "op at a"), (&b, &second, "op at b")].map(|(state, author, name)| {
            let op = context.any_op(name);
            context.prepared(state, author, &op)
        });
    let [xy, yx] = [[&x, &y], [&y, &x]].map(|[earlier, later]| {
        let between = context.call("apply", &[&target, earlier]);
        context.call("apply", &[&between, later])
    });
    context.ensure_equal(CONVERGES, [&xy, &yx], &[&target]);
}

/// Any message preserves the invariant, and `leads` in either of its states.
fn delivery(context: &mut Context<'_>) {
    let [source, state, other] =
        ["source", "state", "other"].map(|name| context.any_state(name, &[]));
    let author = context.any_id("replica with the source state");
    let op = context.any_op("op");
    let message = context.prepared(&source, &author, &op);
    let [new_source, new_state, new_other] =
        [&source, &state, &other].map(|state| context.call("apply", &[state, &message]));
    context.check_effect(&source, &author, &op, &new_source, &source);
    context.ensure(INVARIANT, &[&new_state]);
    let me = context.any_id("me");
    let initial = context.call("default", &[]);
    context.ensure(LEADS, &[&state, &me, &initial]);
    context.ensure(LEADS, &[&state, &me, &state]);
    context.assume_that(LEADS, &[&state, &me, &other]);
    context.ensure(LEADS, &[&new_state, &me, &other]);
    // By causal delivery, the source has no later operation of `me`. Nor is the message one.
    context.assume_that(LEADS, &[&state, &me, &source]);
    let is_mine = context.equal(&context.program.id, &author, &me);
    context.when(is_mine, |context| {
        context.assume_that(LEADS, &[&state, &me, &new_source])
    });
    context.ensure(LEADS, &[&state, &me, &new_other]);
}

fn transition(context: &mut Context<'_>) {
    let state = context.any_state("state", &[]);
    let me = context.any_id("");
    let op = context.any_op("op");
    let new = context.updated(&state, &me, &op);
    context.check_effect(&state, &me, &op, &new, &state);
    context.check_hints(&new, &me, &new);
}

/// The parts that the rules share with executions.
impl Context<'_> {
    pub(crate) fn any_id(&mut self, name: &str) -> Value {
        self.any(name, &self.program.id)
    }

    pub(crate) fn any_op(&mut self, name: &str) -> Value {
        self.any(name, &self.program.op)
    }

    fn any_peer(&mut self, name: &str, me: &Value) -> Value {
        let peer = self.any_id(name);
        self.assume(self.equal(&self.program.id, me, &peer).not());
        peer
    }

    /// Returns a state that satisfies the induction hypothesis, together with earlier ones.
    fn any_state(&mut self, name: &str, earlier: &[&Value]) -> Value {
        let state = self.any(name, &self.program.state);
        self.assume_that(INVARIANT, &[&state]);
        if self.program.rule == Rule::StateBased {
            self.assume_that(AGREES, &[&state, &state]);
            for other in earlier {
                self.assume_that(AGREES, &[&state, other]);
                self.assume_that(AGREES, &[other, &state]);
            }
        }
        state
    }

    fn assume_precondition(&mut self, state: &Value, me: &Value, op: &Value) {
        let is_allowed = self.test("precondition", &[state, me, op]);
        self.assume(is_allowed);
    }

    /// Returns the message of an operation that satisfies the precondition.
    pub(crate) fn prepared(&mut self, state: &Value, me: &Value, op: &Value) -> Value {
        self.assume_precondition(state, me, op);
        self.call("prepare", &[state, me, op])
    }

    /// Returns the state after an operation that satisfies the precondition.
    pub(crate) fn updated(&mut self, state: &Value, me: &Value, op: &Value) -> Value {
        self.assume_precondition(state, me, op);
        self.call("update", &[state, me, op])
    }

    /// Checks an operation that has turned `state` into `new`. `other` is any state of a state-based execution.
    pub(crate) fn check_effect(
        &mut self,
        state: &Value,
        me: &Value,
        op: &Value,
        new: &Value,
        other: &Value,
    ) {
        if self.program.rule != Rule::StateBased {
            return self.ensure(EFFECT, &[state, me, op, new]);
        }
        let merged = self.call("merge", &[new, state]);
        self.ensure_equal(INFLATES, [new, &merged], &[state]);
        let [before, after] = [state, new].map(|state| self.call("merge", &[state, other]));
        self.ensure(EFFECT, &[state, me, op, &before, &after]);
    }

    /// Checks the laws of a semilattice.
    pub(crate) fn check_laws(&mut self, a: &Value, b: &Value, c: &Value) {
        let [aa, ab, ba, bc] =
            [[a, a], [a, b], [b, a], [b, c]].map(|pair| self.call("merge", &pair));
        self.ensure_equal(IDEMPOTENT, [a, &aa], &[]);
        self.ensure_equal(COMMUTATIVE, [&ab, &ba], &[a, b]);
        let [left, right] = [[&ab, c], [a, &bc]].map(|pair| self.call("merge", &pair));
        self.ensure_equal(ASSOCIATIVE, [&left, &right], &[a, b, c]);
    }

    /// Checks the hints for the current state of `me`, and any state of the execution.
    pub(crate) fn check_hints(&mut self, state: &Value, me: &Value, other: &Value) {
        self.check_compatible(state, other);
        for any in [state, other]
            .into_iter()
            .filter(|_| self.program.rule != Rule::StateMachine)
        {
            self.ensure(LEADS, &[state, me, any]);
        }
    }

    /// Checks the hints that let a state join the states of an execution.
    fn check_compatible(&mut self, state: &Value, other: &Value) {
        self.ensure(INVARIANT, &[state]);
        if self.program.rule == Rule::StateBased {
            for pair in [[state, state], [state, other], [other, state]] {
                self.ensure(AGREES, &pair);
            }
        }
    }
}
