//! The type-erased functions of a provable type, so that the prover is compiled once.

use std::collections::BTreeSet;

use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use crate::context::{Context, Inputs};
use crate::coverage::Module;
use crate::data::Data;
use crate::prover::catch_abort;
use crate::search::REPLICAS;
use crate::shape::{Shape, Spread};
use crate::traits::{OpBased, StateBased, StateMachine};
use crate::value::Value;

/// The number of arguments with which executions call each query.
const SAMPLES: usize = 8;

/// A type of a [`provable`](crate::provable) module that implements the trait of a proof rule.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be proved",
    note = "implement `StateBased`, `OpBased` or `StateMachine` for it inside a #[provable] module, without type parameters"
)]
pub trait Provable {
    #[doc(hidden)]
    fn text() -> Text;
}

/// The native or the symbolic form of a provable type.
pub trait Form {
    fn form() -> Functions;
}

/// The methods of a rule's trait, and each query if its parameters are `Data`.
pub type Functions = (Vec<Function>, Vec<Option<Function>>);

/// The proof rule of a type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    StateBased,
    OpBased,
    StateMachine,
}

/// The description of a provable type, which the attribute generates.
#[derive(Clone)]
pub struct Text {
    pub rule: Rule,
    pub module: &'static Module,
    /// The methods of the rule's trait that the type defines.
    pub written: &'static [&'static str],
    /// The native and the symbolic form. They are built within a proof, because an unsupported type aborts it.
    pub forms: [fn() -> Functions; 2],
    /// The name, the description and the text of each variant.
    pub variants: Vec<(&'static str, &'static str, Text)>,
}

/// One form of a method.
pub struct Function {
    pub name: &'static str,
    pub parameters: Vec<(&'static str, Shape)>,
    pub result: Shape,
    pub call: fn(&[Value]) -> Value,
}

/// The functions of a [`Text`].
pub(crate) struct Program {
    pub(crate) rule: Rule,
    pub(crate) written: &'static [&'static str],
    pub(crate) native: Vec<Function>,
    pub(crate) symbolic: Vec<Function>,
    pub(crate) state: Shape,
    pub(crate) id: Shape,
    pub(crate) op: Shape,
    /// The name of each query, and the arguments after the state with which executions call it.
    pub(crate) queries: Vec<(&'static str, BTreeSet<Vec<Value>>)>,
    /// The calls among those whose arguments the solver has found. A counterexample has to record them.
    pub(crate) solved_calls: Vec<(&'static str, Vec<Value>)>,
    /// The queries that have too many paths.
    pub(crate) skipped: Vec<&'static str>,
}

impl Function {
    pub(crate) fn shapes(&self) -> impl Iterator<Item = &Shape> {
        self.parameters.iter().map(|(_, shape)| shape)
    }
}

impl Program {
    pub(crate) fn new(text: &Text) -> Self {
        let [(native, native_queries), (symbolic, queries)] = text.forms.map(|form| form());
        let parameters = &find(&native, "precondition").parameters;
        let [state, id, op] = [0, 1, 2].map(|at| parameters[at].1.clone());
        let mut program = Self {
            rule: text.rule,
            written: text.written,
            native,
            symbolic,
            state,
            id,
            op,
            queries: Vec::new(),
            solved_calls: Vec::new(),
            skipped: Vec::new(),
        };
        // A provided method is a constant, but decoding its arguments would multiply their paths.
        for form in [&mut program.native, &mut program.symbolic] {
            form.retain(|it| it.name == "default" || text.written.contains(&it.name));
        }
        let queries = native_queries.into_iter().zip(queries);
        for (native, symbolic) in queries.filter_map(|(native, symbolic)| native.zip(symbolic)) {
            // A query whose symbolic form does not end may not end natively either.
            let mut context = Context::new(&program, Inputs::Unbounded);
            if catch_abort(|| context.summarize(&symbolic)).is_err() {
                program.skipped.push(native.name);
                continue;
            }
            program.queries.push((native.name, samples(&native)));
            program.native.push(native);
            program.symbolic.push(symbolic);
        }
        program
    }

    /// Makes executions also call a query with these arguments.
    pub(crate) fn add_call(&mut self, query: &str, arguments: Vec<Value>) {
        if let Some((name, samples)) = self.queries.iter_mut().find(|(name, _)| *name == query)
            && samples.insert(arguments.clone())
        {
            self.solved_calls.push((name, arguments));
        }
    }

    /// Returns whether replicas have no ids to tell them apart.
    pub(crate) fn is_anonymous(&self) -> bool {
        self.id.cardinality() == 1
    }
}

fn samples(query: &Function) -> BTreeSet<Vec<Value>> {
    let random = &mut ChaCha8Rng::seed_from_u64(0);
    let sample = |index| {
        let arguments = query.shapes().skip(1).map(|shape| {
            // The small values are the ids of a bounded search.
            let small = shape.nth(index).filter(|_| index < REPLICAS);
            small.unwrap_or_else(|| shape.random(2, Spread::Extreme, random))
        });
        arguments.collect()
    };
    (0..SAMPLES).map(sample).collect()
}

pub(crate) fn find<'a>(form: &'a [Function], name: &str) -> &'a Function {
    let found = form.iter().find(|function| function.name == name);
    found.expect("a rule calls only the functions of its trait")
}

macro_rules! functions {
    ($($name:ident($($parameter:ident: $type:ty),*) -> $result:ty = $body:expr;)*) => {
        vec![$(Function {
            name: stringify!($name),
            parameters: vec![$((stringify!($parameter), <$type>::shape())),*],
            result: <$result>::shape(),
            call: |arguments| {
                let [$($parameter),*] = arguments else { unreachable!("a rule passes every argument") };
                $(let $parameter = <$type>::from_value($parameter);)*
                <$result>::to_value(&$body)
            },
        }),*]
    };
}

fn changed<T>(mut state: T, change: impl FnOnce(&mut T)) -> T {
    change(&mut state);
    state
}

/// Returns the methods of a state-based type.
pub fn state_based<T: StateBased>() -> Vec<Function> {
    functions! {
        default() -> T = T::default();
        update(state: T, me: T::Id, op: T::Op) -> T = changed(state, |state| state.update(me, &op));
        merge(state: T, other: T) -> T = changed(state, |state| state.merge(&other));
        precondition(state: T, me: T::Id, op: T::Op) -> bool = state.precondition(me, &op);
        invariant(state: T) -> bool = state.invariant();
        agrees(state: T, other: T) -> bool = state.agrees(&other);
        leads(state: T, me: T::Id, other: T) -> bool = state.leads(me, &other);
        is_equivalent(state: T, other: T) -> bool = state.is_equivalent(&other);
        effect(state: T, me: T::Id, op: T::Op, before: T, after: T) -> bool = state.effect(me, &op, &before, &after);
    }
}

/// Returns the methods of an operation-based type.
pub fn op_based<T: OpBased>() -> Vec<Function> {
    functions! {
        default() -> T = T::default();
        prepare(state: T, me: T::Id, op: T::Op) -> T::Message = state.prepare(me, &op);
        apply(state: T, message: T::Message) -> T = changed(state, |state| state.apply(&message));
        precondition(state: T, me: T::Id, op: T::Op) -> bool = state.precondition(me, &op);
        invariant(state: T) -> bool = state.invariant();
        leads(state: T, me: T::Id, other: T) -> bool = state.leads(me, &other);
        subsumes(state: T, other: T) -> bool = state.subsumes(&other);
        is_equivalent(state: T, other: T) -> bool = state.is_equivalent(&other);
        effect(state: T, me: T::Id, op: T::Op, after: T) -> bool = state.effect(me, &op, &after);
    }
}

/// Returns the methods of a state machine, which is one replica whose id is the empty tuple.
pub fn state_machine<T: StateMachine>() -> Vec<Function> {
    functions! {
        default() -> T = T::default();
        update(state: T, _me: (), op: T::Op) -> T = changed(state, |state| state.update(&op));
        precondition(state: T, _me: (), op: T::Op) -> bool = state.precondition(&op);
        invariant(state: T) -> bool = state.invariant();
        effect(state: T, _me: (), op: T::Op, after: T) -> bool = state.effect(&op, &after);
    }
}
