//! The proof rules: the obligations from which the properties of every execution follow by induction.
//!
//! `docs/internals/prover.md` argues their soundness. The conditions for convergence are those of Shapiro, Preguiça,
//! Baquero and Zawirski, "Conflict-free replicated data types" (2011), theorems 1 and 2.

use crate::context::{Context, Inputs};
use crate::property::{
    AGREES, ASSOCIATIVE, COMMUTATIVE, CONVERGES, EFFECT, EQUIVALENT, IDEMPOTENT, INFLATES,
    INVARIANT, LEADS, SUBSUMES,
};
use crate::text::Rule::{OpBased, StateBased, StateMachine};
use crate::text::{Program, find};
use crate::value::Value;

/// The name of the only obligation whose assumptions a sensible precondition can contradict.
pub(crate) const CONCURRENT: &str = "concurrent operations";

/// A step of the induction. Its checks must hold for all inputs that satisfy the preceding assumptions.
pub(crate) struct Obligation {
    pub(crate) name: &'static str,
    step: Step,
}

/// The text of an obligation, which gets its name.
type Step = fn(&mut Context<'_>, &str);

impl Obligation {
    /// Returns the obligation that a query neither panics nor overflows, in any state and for any arguments.
    pub(crate) fn query(name: &'static str) -> Self {
        Self { name, step: query }
    }

    /// Returns the assumptions and the failures of this obligation.
    pub(crate) fn run<'a>(&self, program: &'a Program, inputs: Inputs) -> Context<'a> {
        let mut context = Context::new(program, inputs);
        self.run_in(&mut context);
        context
    }

    /// Adds the inputs, the assumptions and the failures of this obligation to a context.
    pub(crate) fn run_in(&self, context: &mut Context<'_>) {
        (self.step)(context, self.name);
    }
}

impl Program {
    /// Returns the obligations of the type's rule.
    pub(crate) fn obligations(&self) -> Vec<Obligation> {
        let is = |rule| self.rule == rule;
        let has = |method| self.written.contains(&method);
        let all: [(bool, _, Step); _] = [
            (true, "the initial state", initial),
            (is(StateBased), "a merge", merge),
            (is(StateBased), "an update", update),
            (is(StateBased) && has("precondition"), CONCURRENT, writers),
            (is(OpBased), "an operation", operation),
            (is(OpBased), CONCURRENT, concurrent),
            (is(OpBased), "a delivery", delivery),
            (is(StateMachine), "an update", transition),
            (has(EQUIVALENT), "a pair of equivalent states", equivalence),
        ];
        let needed = all.into_iter().filter(|(is_needed, ..)| *is_needed);
        needed
            .map(|(_, name, step)| Obligation { name, step })
            .collect()
    }

    /// Describes the executions that a proof covers.
    pub(crate) fn scope(&self, has_concurrency: bool) -> String {
        let size = match self.id.cardinality() {
            1 | usize::MAX => "any number of replicas and operations".to_owned(),
            ids => format!("up to {ids} replicas and any number of operations"),
        };
        match self.rule {
            _ if !has_concurrency => {
                "for one writer at a time, since `precondition` rules out concurrent operations"
                    .to_owned()
            }
            StateBased => {
                format!("for {size}, and states that are lost, delayed or repeated")
            }
            OpBased => format!("for {size}, under causal delivery without duplicates"),
            StateMachine => "for any number of operations".to_owned(),
        }
    }
}

fn query(context: &mut Context<'_>, name: &str) {
    let state = context.any_state("state", &[]);
    let shapes = find(&context.program.native, name).shapes().skip(1);
    let arguments: Vec<_> = shapes.map(|shape| context.any("", shape)).collect();
    context.call_query(name, &state, &arguments);
    context.arguments = arguments;
}

fn initial(context: &mut Context<'_>, _: &str) {
    let me = context.any_id("me");
    let state = context.call("default", &[]);
    context.check_hints(&state, &me, &state);
}

/// Any merge of states of an execution satisfies the hints, so the laws hold on their closure.
fn merge(context: &mut Context<'_>, _: &str) {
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

fn update(context: &mut Context<'_>, _: &str) {
    let state = &context.any_state("state", &[]);
    let me = context.any_id("me");
    context.assume_that(LEADS, &[state, &me, state]);
    let op = context.any_op("op");
    let new = context.call_allowed("update", [state, &me, &op]);
    context.ensure(INVARIANT, &[&new]);
    let other = &context.any_state("other", &[state]);
    context.assume_that(LEADS, &[state, &me, other]);
    context.check_effect([state, &me, &op], &new, other);
    context.check_hints(&new, &me, other);
    // From here on, `other` is the current state of another replica.
    let peer = context.any_id("replica with the other state");
    context.assume_distinct(&me, &peer);
    for any in [state, other] {
        context.assume_that(LEADS, &[other, &peer, any]);
    }
    context.ensure(LEADS, &[other, &peer, &new]);
}

/// This has no checks. Its assumptions tell whether the precondition lets two replicas apply operations.
fn writers(context: &mut Context<'_>, _: &str) {
    let a = context.any_state("a", &[]);
    let b = context.any_state("b", &[&a]);
    let [first, second] = [(&a, &b), (&b, &a)].map(|(state, other)| {
        let me = context.any_id("me");
        let op = context.any_op("op");
        context.assume_that("precondition", &[state, &me, &op]);
        context.assume_that(LEADS, &[state, &me, other]);
        me
    });
    context.assume_distinct(&first, &second);
}

/// The author of an operation applies its message at once. Each state is related to itself and to the initial one.
fn operation(context: &mut Context<'_>, _: &str) {
    let state = context.any_state("state", &[]);
    let me = context.any_id("me");
    let initial = context.call("default", &[]);
    context.ensure(LEADS, &[&state, &me, &initial]);
    context.ensure(LEADS, &[&state, &me, &state]);
    context.ensure(SUBSUMES, &[&state, &state]);
    let op = context.any_op("op");
    let message = context.call_allowed("prepare", [&state, &me, &op]);
    let new = context.call("apply", &[&state, &message]);
    context.check_effect([&state, &me, &op], &new, &state);
}

fn concurrent(context: &mut Context<'_>, _: &str) {
    let x = context.any_message(["a", "replica with state a", "op at a"]);
    let y = context.any_message(["b", "replica with state b", "op at b"]);
    context.assume_distinct(&x.author, &y.author);
    context.assume_that(LEADS, &[&x.source, &x.author, &y.source]);
    context.assume_that(LEADS, &[&y.source, &y.author, &x.source]);
    let target = context.any_state("target", &[]);
    context.assume_ready(&target, &x);
    context.assume_ready(&target, &y);
    // The obligation about a delivery shows that none of these panics.
    let ([xy, yx], fails) = context.unchecked(|context| {
        [[&x, &y], [&y, &x]].map(|[earlier, later]| {
            let between = context.call("apply", &[&target, &earlier.message]);
            context.call("apply", &[&between, &later.message])
        })
    });
    context.when(fails.not(), |context| {
        context.ensure_equal(CONVERGES, [&xy, &yx], &[&target])
    });
}

/// A message whose causes have arrived preserves the invariant, `subsumes`, and `leads` in either of its states.
fn delivery(context: &mut Context<'_>, _: &str) {
    let sent = context.any_message(SENT);
    let state = context.any_state("state", &[]);
    context.assume_ready(&state, &sent);
    let new = context.call("apply", &[&state, &sent.message]);
    context.ensure(INVARIANT, &[&new]);
    let other = context.any_state("other", &[]);
    context.ensure_preserved(SUBSUMES, &[&state, &other], &[&new, &other]);
    let me = context.any_id("me");
    context.ensure_preserved(LEADS, &[&state, &me, &other], &[&new, &me, &other]);
    // From here on, `other` is a state of `me`, and `new` has no later operation of `me`. Nor has the source then.
    context.assume_that(LEADS, &[&other, &me, &state]);
    context.assume_that(LEADS, &[&other, &me, &sent.source]);
    // Only distinct ids show that the message is one of `me`.
    if !context.program.is_anonymous() {
        let is_mine = context.equal(&context.program.id, &sent.author, &me);
        context.when(is_mine, |context| {
            let earlier = context.call("apply", &[&sent.source, &sent.message]);
            context.assume_that(LEADS, &[&other, &me, &earlier]);
        });
    }
    context.ensure(LEADS, &[&other, &me, &new]);
}

/// `is_equivalent` is an equivalence, and nothing that convergence depends on tells equivalent states apart.
fn equivalence(context: &mut Context<'_>, _: &str) {
    let a = context.any_state("a", &[]);
    context.ensure(EQUIVALENT, &[&a, &a]);
    let b = context.any_state("b", &[&a]);
    context.assume_that(EQUIVALENT, &[&a, &b]);
    context.ensure(EQUIVALENT, &[&b, &a]);
    let c = context.any_state("c", &[&a, &b]);
    context.ensure_preserved(EQUIVALENT, &[&b, &c], &[&a, &c]);
    let [new_a, new_b] = if context.program.rule == StateBased {
        [&a, &b].map(|state| context.call("merge", &[state, &c]))
    } else {
        context.ensure_preserved(SUBSUMES, &[&b, &c], &[&a, &c]);
        let sent = context.any_message(SENT);
        context.assume_ready(&a, &sent);
        context.assume_ready(&b, &sent);
        [&a, &b].map(|state| context.call("apply", &[state, &sent.message]))
    };
    context.ensure(EQUIVALENT, &[&new_a, &new_b]);
}

fn transition(context: &mut Context<'_>, _: &str) {
    let state = context.any_state("state", &[]);
    let me = context.any_id("");
    let op = context.any_op("op");
    let new = context.call_allowed("update", [&state, &me, &op]);
    context.check_effect([&state, &me, &op], &new, &state);
    context.check_hints(&new, &me, &new);
}

/// A message, with the replica and the state in which it was prepared.
struct Sent {
    source: Value,
    author: Value,
    message: Value,
}

/// A state, the id of its replica, and an operation there.
type Call<'a> = [&'a Value; 3];

/// The names of the inputs of a [`Sent`].
const SENT: [&str; 3] = ["source", "replica with the source state", "op"];

/// The parts that the rules share with each other and with executions.
impl Context<'_> {
    pub(crate) fn any_id(&mut self, name: &str) -> Value {
        self.any(name, &self.program.id)
    }

    pub(crate) fn any_op(&mut self, name: &str) -> Value {
        self.any(name, &self.program.op)
    }

    /// Assumes that two ids belong to different replicas.
    pub(crate) fn assume_distinct(&mut self, one: &Value, other: &Value) {
        if !self.program.is_anonymous() {
            self.assume(self.equal(&self.program.id, one, other).not());
        }
    }

    fn any_message(&mut self, [source, author, op]: [&str; 3]) -> Sent {
        let source = self.any_state(source, &[]);
        let author = self.any_id(author);
        let op = self.any_op(op);
        let message = self.call_allowed("prepare", [&source, &author, &op]);
        Sent {
            source,
            author,
            message,
        }
    }

    /// Assumes causal delivery: the receiver has all operations of the source, and no later one of the author.
    fn assume_ready(&mut self, receiver: &Value, sent: &Sent) {
        self.assume_that(SUBSUMES, &[receiver, &sent.source]);
        self.assume_that(LEADS, &[&sent.source, &sent.author, receiver]);
    }

    /// Returns a state that satisfies the induction hypothesis, together with earlier ones.
    pub(crate) fn any_state(&mut self, name: &str, earlier: &[&Value]) -> Value {
        let state = self.any(name, &self.program.state);
        self.assume_that(INVARIANT, &[&state]);
        self.assume_that(AGREES, &[&state, &state]);
        for other in earlier {
            self.assume_that(AGREES, &[&state, other]);
            self.assume_that(AGREES, &[other, &state]);
        }
        state
    }

    /// Returns the result of `prepare` or `update`, for an operation that satisfies the precondition.
    pub(crate) fn call_allowed(&mut self, method: &str, call: Call<'_>) -> Value {
        let is_allowed = self.test("precondition", &call);
        self.assume(is_allowed);
        self.call(method, &call)
    }

    /// Checks an operation that has turned `state` into `new`. `other` is any state of a state-based execution.
    pub(crate) fn check_effect(&mut self, [state, me, op]: Call<'_>, new: &Value, other: &Value) {
        if self.program.rule != StateBased {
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
        if self.program.rule != StateMachine {
            self.ensure(LEADS, &[state, me, state]);
            self.ensure(LEADS, &[state, me, other]);
        }
    }

    /// Calls each query with its sample arguments.
    pub(crate) fn check_queries(&mut self, state: &Value) {
        for (name, samples) in &self.program.queries {
            for sample in samples {
                self.call_query(name, state, sample);
            }
        }
    }

    fn call_query(&mut self, name: &str, state: &Value, arguments: &[Value]) {
        let arguments: Vec<_> = [state].into_iter().chain(arguments).collect();
        self.call(name, &arguments);
    }

    /// Checks the hints that let a state join the states of an execution.
    fn check_compatible(&mut self, state: &Value, other: &Value) {
        self.ensure(INVARIANT, &[state]);
        if self.program.rule == StateBased {
            for pair in [[state, state], [state, other], [other, state]] {
                self.ensure(AGREES, &pair);
            }
        }
    }
}
