//! The type-erased functions of a provable type, so that the prover is compiled once.

use std::collections::BTreeSet;

use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use crate::comparison::summarize;
use crate::coverage::Module;
use crate::data::Data;
use crate::property::EQUIVALENT;
use crate::prover::catch_abort;
use crate::search::REPLICAS;
use crate::shape::{Shape, Spread};
use crate::symbolic::term::Term;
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

/// The methods of a provable type that other modules can call without changing a state.
pub trait Queries {
    fn all_queries() -> QueryList;
}

type Names = &'static [&'static str];

/// The name of each query, and its function if a proof can call it.
pub type QueryList = Vec<(&'static str, Option<Function>)>;

/// The proof rule of a type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    StateBased,
    OpBased,
    StateMachine,
}

/// The native and the symbolic form of a type. They are built within a proof, because an unsupported type aborts it.
#[derive(Clone)]
pub struct Text {
    pub(crate) rule: Rule,
    pub(crate) module: &'static Module,
    /// The methods of the rule's trait that the type defines.
    written: Names,
    forms: [fn() -> Vec<Function>; 2],
    queries: [fn() -> QueryList; 2],
    /// The name, the description and the text of each variant.
    pub(crate) variants: Vec<(&'static str, &'static str, Text)>,
}

/// One form of a method.
pub struct Function {
    pub(crate) name: &'static str,
    pub(crate) parameters: Vec<(&'static str, Shape)>,
    pub(crate) result: Shape,
    pub(crate) call: fn(&[Value]) -> Value,
}

/// The functions of a [`Text`].
pub(crate) struct Program {
    pub(crate) rule: Rule,
    pub(crate) native: Vec<Function>,
    pub(crate) symbolic: Vec<Function>,
    pub(crate) state: Shape,
    pub(crate) id: Shape,
    pub(crate) op: Shape,
    written: Names,
    pub(crate) queries: Vec<Query>,
    /// The queries that a proof does not run, each with the reason.
    pub(crate) skipped: Vec<(&'static str, &'static str)>,
}

/// A query whose functions are among those of a [`Program`].
pub(crate) struct Query {
    pub(crate) name: &'static str,
    /// The arguments, after the state, with which executions call it.
    pub(crate) samples: BTreeSet<Vec<Value>>,
}

impl Function {
    /// Returns the function of a query, if all of its parameters have shapes. Its result is not needed.
    pub fn query(
        name: &'static str,
        parameters: Vec<(&'static str, Option<Shape>)>,
        call: fn(&[Value]) -> Value,
    ) -> Option<Self> {
        let parameters = parameters
            .into_iter()
            .map(|(name, shape)| Some((name, shape?)));
        Some(Self {
            name,
            parameters: parameters.collect::<Option<_>>()?,
            result: <()>::shape(),
            call,
        })
    }
}

impl Program {
    /// Returns whether the type defines this method of its rule's trait.
    pub(crate) fn is_written(&self, method: &str) -> bool {
        self.written.contains(&method)
    }

    /// Returns whether replicas have no ids to tell them apart.
    pub(crate) fn is_anonymous(&self) -> bool {
        self.id.cardinality() == 1
    }

    /// Returns whether an operation has this tag, if one is given.
    pub(crate) fn has_tag(&self, op: &Value, tag: Option<usize>) -> Term {
        tag.map_or(Term::TRUE, |tag| {
            self.op.flatten(op)[0].equals(Term::index(tag))
        })
    }
}

impl Query {
    fn of(function: &Function) -> Self {
        let random = &mut ChaCha8Rng::seed_from_u64(0);
        let mut samples = BTreeSet::new();
        for index in 0..SAMPLES {
            let arguments = function.parameters[1..].iter().map(|(_, shape)| {
                // The small values are the ids of a bounded search.
                let small = shape.nth(index).filter(|_| index < REPLICAS);
                small.unwrap_or_else(|| shape.random(2, Spread::Extreme, random))
            });
            samples.insert(arguments.collect());
        }
        Self {
            name: function.name,
            samples,
        }
    }
}

impl Text {
    /// Returns the text of a state-based type `N`, whose symbolic form is `S`.
    pub fn state_based<N: StateBased + Queries, S: StateBased + Queries>(
        module: &'static Module,
        written: Names,
    ) -> Self {
        Self::new::<N, S>(
            Rule::StateBased,
            module,
            written,
            [state_based::<N>, state_based::<S>],
        )
    }

    /// Returns the text of an operation-based type `N`, whose symbolic form is `S`.
    pub fn op_based<N: OpBased + Queries, S: OpBased + Queries>(
        module: &'static Module,
        written: Names,
    ) -> Self {
        Self::new::<N, S>(
            Rule::OpBased,
            module,
            written,
            [op_based::<N>, op_based::<S>],
        )
    }

    /// Returns the text of a state machine `N`, whose symbolic form is `S`.
    pub fn state_machine<N: StateMachine + Queries, S: StateMachine + Queries>(
        module: &'static Module,
        written: Names,
    ) -> Self {
        Self::new::<N, S>(
            Rule::StateMachine,
            module,
            written,
            [state_machine::<N>, state_machine::<S>],
        )
    }

    fn new<N: Queries, S: Queries>(
        rule: Rule,
        module: &'static Module,
        written: Names,
        forms: [fn() -> Vec<Function>; 2],
    ) -> Self {
        Self {
            rule,
            module,
            written,
            forms,
            queries: [N::all_queries, S::all_queries],
            variants: Vec::new(),
        }
    }

    /// Sets the name, the description and the text of each variant.
    #[must_use]
    pub fn with_variants(self, variants: Vec<(&'static str, &'static str, Text)>) -> Self {
        Self { variants, ..self }
    }

    pub(crate) fn program(&self) -> Program {
        let [mut native, mut symbolic] = self.forms.map(|form| form());
        for form in [&mut native, &mut symbolic] {
            // States are then compared directly, which needs no paths.
            form.retain(|function| {
                function.name != EQUIVALENT || self.written.contains(&EQUIVALENT)
            });
        }
        let parameters = &find(&native, "precondition").parameters;
        let [state, id, op] = [0, 1, 2].map(|at| parameters[at].1.clone());
        let mut program = Program {
            rule: self.rule,
            native,
            symbolic,
            state,
            id,
            op,
            written: self.written,
            queries: Vec::new(),
            skipped: Vec::new(),
        };
        let [native, symbolic] = self.queries.map(|queries| queries());
        for ((name, native), (_, symbolic)) in native.into_iter().zip(symbolic) {
            let Some((native, symbolic)) = native.zip(symbolic) else {
                program.skipped.push((name, "a proof cannot call it"));
                continue;
            };
            // A query whose symbolic form does not end may not end natively either.
            if catch_abort(|| summarize(&program, &symbolic)).is_err() {
                program.skipped.push((name, "it has too many paths"));
                continue;
            }
            program.queries.push(Query::of(&native));
            program.native.push(native);
            program.symbolic.push(symbolic);
        }
        program
    }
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

fn state_based<T: StateBased>() -> Vec<Function> {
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

fn op_based<T: OpBased>() -> Vec<Function> {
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

/// A state machine is one replica, whose id is the empty tuple.
fn state_machine<T: StateMachine>() -> Vec<Function> {
    functions! {
        default() -> T = T::default();
        update(state: T, _me: (), op: T::Op) -> T = changed(state, |state| state.update(&op));
        precondition(state: T, _me: (), op: T::Op) -> bool = state.precondition(&op);
        invariant(state: T) -> bool = state.invariant();
        effect(state: T, _me: (), op: T::Op, after: T) -> bool = state.effect(&op, &after);
    }
}
