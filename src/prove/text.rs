//! The type-erased functions of a provable type, so that the prover is compiled once.

use crate::data::Data;
use crate::shape::Shape;
use crate::traits::{OpBased, StateBased, StateMachine};
use crate::value::Value;

/// A type of a [`provable`](crate::provable) module that implements the trait of a proof rule.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be proved",
    note = "implement `StateBased`, `OpBased` or `StateMachine` for it inside a #[provable] module, without type parameters"
)]
pub trait Provable {
    #[doc(hidden)]
    fn text() -> Text;
}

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
    forms: [fn() -> Vec<Function>; 2],
    /// The name, the description and the text of each variant.
    pub(crate) variants: Vec<(&'static str, &'static str, Text)>,
}

/// One form of a method.
pub(crate) struct Function {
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
}

impl Text {
    /// Returns the text of a state-based type `N`, whose symbolic form is `S`.
    pub fn state_based<N: StateBased, S: StateBased>() -> Self {
        Self::new(Rule::StateBased, [state_based::<N>, state_based::<S>])
    }

    /// Returns the text of an operation-based type `N`, whose symbolic form is `S`.
    pub fn op_based<N: OpBased, S: OpBased>() -> Self {
        Self::new(Rule::OpBased, [op_based::<N>, op_based::<S>])
    }

    /// Returns the text of a state machine `N`, whose symbolic form is `S`.
    pub fn state_machine<N: StateMachine, S: StateMachine>() -> Self {
        Self::new(Rule::StateMachine, [state_machine::<N>, state_machine::<S>])
    }

    fn new(rule: Rule, forms: [fn() -> Vec<Function>; 2]) -> Self {
        Self {
            rule,
            forms,
            variants: Vec::new(),
        }
    }

    /// Sets the name, the description and the text of each variant.
    #[must_use]
    pub fn with_variants(self, variants: Vec<(&'static str, &'static str, Text)>) -> Self {
        Self { variants, ..self }
    }

    pub(crate) fn program(&self) -> Program {
        let [native, symbolic] = self.forms.map(|form| form());
        let parameters = &find(&native, "precondition").parameters;
        let [state, id, op] = [0, 1, 2].map(|at| parameters[at].1.clone());
        Program {
            rule: self.rule,
            native,
            symbolic,
            state,
            id,
            op,
        }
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
