//! The properties, fairness, parameters and symmetry that accompany a model.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use crate::omission::Omission;
use crate::restriction::Restriction;
use stateright::Model;

use super::bound::set_by_name;
use super::declared::{Diagram, SearchHooks, SetupHooks, Tabling, Wanted};
use super::logged::{LineActions, LineConstraint};
use super::property::{NEEDS_OWN_CHECK, OMITS_LIVENESS};
use super::schema::Schema;
use super::{
    Action, Assumption, Bound, Breach, Checkable, Goal, Kind, Predicate, Property, PropertyInfo,
    State, Stated,
};
use crate::actors::{Configured, System};
use crate::diagnostics::Diagnostics;
use crate::fairness::Strength;
use crate::identifier::Identifier;
use crate::proof::Prover;
use crate::simulator::Simulator;

type NewProver<M> = Box<dyn Fn(&M) -> Arc<dyn Prover> + Send + Sync>;
/// The name of the invariant that every state has an enabled action, unless the system has terminated.
pub const NO_DEADLOCK: &str = "no_deadlock";
const UNREGISTERED: &str = "a check from `Check::precompiled` runs only as part of a `Precompiled` model; use `Check::declared` instead";
const NOT_PLAIN: &str = "`Check::new` would lose this model's liveness properties and restrictions; use `Check::cluster` for a cluster, and `ConvergenceModel::check` for a data type";

type StateFn<M, T> = Arc<dyn Fn(&M, &<M as Model>::State) -> T + Send + Sync>;
type Selector<M> = Box<dyn Fn(&<M as Model>::Action) -> bool + Send + Sync>;
/// Passes the number of each fairness group of an action to the last argument. The engine for actors and memoized
/// processes have no source state.
type Grouping<M, S = <M as Model>::State, A = <M as Model>::Action> =
    Box<dyn Fn(&M, Option<&S>, &A, &Identifier, &mut dyn FnMut(u64)) + Send + Sync>;
pub(super) type TransitionFn<M, S = <M as Model>::State> =
    Arc<dyn Fn(&M, &S, &<M as Model>::Action, &S) -> bool + Send + Sync>;
type Representative<S> = fn(&S) -> S;
type Documentation<M> = fn(&M) -> Vec<Stated<M>>;
type Memoizer<M> = Box<dyn for<'a> Fn(&'a M, Wanted<'a, M>) -> Option<Tabling<'a>> + Send + Sync>;
/// Returns the access to an actor system for each of a number of threads.
type ActorEngine<M> = Box<
    dyn for<'a> Fn(Arc<dyn Configured<M> + 'a>, usize) -> Vec<Box<dyn System + 'a>> + Send + Sync,
>;
type Illustrator<M> = fn(&M, &[<M as Model>::State], &[<M as Model>::Action]) -> Diagram;
pub(crate) type Explainer<M> =
    Arc<dyn Fn(&M, &[<M as Model>::State], &[<M as Model>::Action]) -> String + Send + Sync>;
type Setter<M> = Box<dyn Fn(&mut M, u64) -> Result<(), String> + Send + Sync>;

/// A state predicate.
pub enum Condition<M: Model> {
    /// A predicate that the model itself declares.
    Own(Predicate<M>),
    /// A predicate added through `Check`.
    Added(StateFn<M, bool>),
    /// A predicate added through `Check`, with a bit mask of the state components that it reads. The engine for
    /// actors defines the bits.
    Partial(StateFn<M, bool>, u8),
}

impl<M: Model> Clone for Condition<M> {
    fn clone(&self) -> Self {
        match self {
            Condition::Own(predicate) => Condition::Own(*predicate),
            Condition::Added(predicate) => Condition::Added(Arc::clone(predicate)),
            Condition::Partial(predicate, reads) => {
                Condition::Partial(Arc::clone(predicate), *reads)
            }
        }
    }
}

impl<M: Model> Condition<M> {
    /// Evaluates the predicate on a state.
    #[inline]
    pub fn holds(&self, model: &M, state: &M::State) -> bool {
        match self {
            Condition::Own(predicate) => predicate(model, state),
            Condition::Added(predicate) | Condition::Partial(predicate, _) => {
                predicate(model, state)
            }
        }
    }
}

/// Returns whether a state satisfies `boundary` or, if that is `None`, the model's own `within_boundary`.
#[inline]
pub fn is_within<M: Model>(boundary: Option<&Condition<M>>, model: &M, state: &M::State) -> bool {
    match boundary {
        Some(boundary) => boundary.holds(model, state),
        None => model.within_boundary(state),
    }
}

/// Returns the name of a type without its path and its parameters.
pub fn short_type_name<T>() -> String {
    let name = std::any::type_name::<T>();
    let name = name.split('<').next().unwrap_or(name);
    name.rsplit("::").next().unwrap_or(name).to_owned()
}

/// A named numeric parameter of a model, which `--bound` can change.
pub struct Parameter<M> {
    pub name: &'static str,
    pub get: Box<dyn Fn(&mut M) -> u64 + Send + Sync>,
    pub set: Setter<M>,
}

/// A condition that some state must satisfy, or else the check is vacuous.
pub struct Premise<M: Model> {
    /// The property that needs the condition, or `None` for the whole check.
    pub property: Option<&'static str>,
    pub omission: Omission,
    pub condition: Condition<M>,
}

/// The bound that turns each [`Quantity`] into the invariant that it stays below this value. With 0, it only measures.
pub const BELOW: &str = "below";

/// A number of each state, whose greatest value a run reports. It is evaluated as the invariant of the same name.
#[derive(Clone)]
pub struct Quantity {
    pub name: &'static str,
    /// The greatest value in the states that this process has checked.
    pub greatest: Arc<AtomicU64>,
    /// The value of [`BELOW`], which all quantities of a model share.
    pub limit: Arc<AtomicU64>,
}

/// The command-line options that modify a model: bounds, symmetry, deadlock checking and property selection.
#[derive(Clone, Default, PartialEq)]
pub struct Settings {
    pub bounds: Vec<(String, u64)>,
    pub symmetry: bool,
    pub deadlock: bool,
    pub skips_comparisons: bool,
    /// The names of the properties to check; all if empty.
    pub only: Vec<String>,
    /// The names of the omissions that are intended.
    pub allowed: Vec<String>,
}

/// The properties, fairness, parameters and other settings that a check adds to a [`Model`].
pub struct Definition<M: Model> {
    pub(super) hooks: Option<SearchHooks<M>>,
    /// Present together with `hooks`, except between [`Definition::precompiled`] and [`Definition::complete`].
    pub(super) setup: Option<SetupHooks<M>>,
    /// Returns whether a state has an enabled action. It is a pointer so that the crate of `hooks` compiles it.
    has_successor: fn(&M, &M::State) -> bool,
    is_strict: bool,
    pub name: String,
    /// The properties added through `Check`, checked after the model's own. `predicates` has their predicates in order.
    pub properties: Vec<PropertyInfo>,
    pub predicates: Vec<Condition<M>>,
    /// The transition predicate of each action property, by name. Its entry in `predicates` applies to initial states
    /// only.
    pub transitions: Vec<(&'static str, TransitionFn<M>)>,
    pub premises: Vec<Premise<M>>,
    pub quantities: Vec<Quantity>,
    pub restrictions: Vec<Restriction>,
    /// The omissions that are known before the check.
    pub omissions: Vec<Omission>,
    /// The names of the omissions that are intended.
    pub allowed: Vec<String>,
    /// The names of the model's own properties that are checked whenever any other is.
    pub required: &'static [&'static str],
    pub deadlock: bool,
    pub termination: Vec<StateFn<M, bool>>,
    /// The names of the properties to check; all if empty.
    pub only: Vec<String>,
    pub documentation: Option<Documentation<M>>,
    /// The documentation that the builder attached to the last property in [`Model::properties`].
    pub last_own: Option<Property>,
    /// The functions that describe violations, by the name of their property.
    pub explainers: Vec<(&'static str, Explainer<M>)>,
    /// The assumptions added through `Check`, each with the name of its property, or `None` for all.
    pub assumptions: Vec<(Option<&'static str>, Assumption<M>)>,
    pub weak: Vec<Selector<M>>,
    pub strong: Vec<Selector<M>>,
    pub groups: Vec<(Strength, Grouping<M>)>,
    pub label: Option<StateFn<M, String>>,
    pub representative: Option<Representative<M::State>>,
    pub parameters: Vec<Parameter<M>>,
    /// The number of steps within which safety properties must hold, if it is bounded.
    pub depth: Option<u64>,
    /// A boundary predicate that overrides [`Model::within_boundary`].
    pub boundary: Option<Condition<M>>,
    /// A constructor of the model's memoized form that overrides [`ModelExtension::tabling`](super::ModelExtension::tabling).
    pub memoizer: Option<Memoizer<M>>,
    pub actors: Option<ActorEngine<M>>,
    /// A sequence diagram function that overrides [`Checkable::lanes`] and [`Checkable::marks`].
    pub diagram: Option<Illustrator<M>>,
    pub line_actions: Option<LineActions<M>>,
    pub line_constraints: Vec<LineConstraint<M>>,
    pub diagnostics: Option<Arc<dyn Diagnostics>>,
    pub simulator: Option<Arc<dyn Simulator>>,
    pub prover: Option<NewProver<M>>,
    /// The number of [closures](Definition::closures) that allow a reduced search.
    pub reducible: Option<usize>,
}

impl<M: Model + 'static> Definition<M> {
    /// Returns the definition of a plain model.
    pub fn plain() -> Self {
        Self::new(None, false)
    }

    /// Like [`Definition::declared`], but an action kind may be undeclared, and logs name actions by `Debug` text.
    pub fn lenient() -> Self
    where
        M: Checkable,
    {
        Definition {
            is_strict: false,
            ..Self::declared()
        }
    }

    /// Returns the definition of a model that declares its properties and action kinds.
    pub fn declared() -> Self
    where
        M: Checkable,
    {
        let mut definition = Self::precompiled();
        definition.complete();
        definition
    }

    /// Returns the part of [`Definition::declared`] that a search calls.
    pub fn precompiled() -> Self
    where
        M: Checkable,
    {
        Self::new(Some(SearchHooks::new()), true)
    }

    /// Adds the methods that [`Definition::precompiled`] leaves out.
    pub fn complete(&mut self)
    where
        M: Checkable,
    {
        if self.hooks.is_some() {
            self.setup = Some(SetupHooks::new());
        }
    }

    fn new(hooks: Option<SearchHooks<M>>, is_strict: bool) -> Self {
        Definition {
            name: short_type_name::<M>(),
            hooks,
            setup: None,
            has_successor: |model, state| {
                let mut actions = Vec::new();
                model.actions(state, &mut actions);
                let is_enabled = |action| model.next_state(state, action).is_some();
                actions.into_iter().any(is_enabled)
            },
            is_strict,
            properties: Vec::new(),
            predicates: Vec::new(),
            transitions: Vec::new(),
            premises: Vec::new(),
            quantities: Vec::new(),
            restrictions: Vec::new(),
            omissions: Vec::new(),
            allowed: Vec::new(),
            required: &[],
            deadlock: false,
            termination: Vec::new(),
            only: Vec::new(),
            documentation: None,
            last_own: None,
            explainers: Vec::new(),
            assumptions: Vec::new(),
            weak: Vec::new(),
            strong: Vec::new(),
            groups: Vec::new(),
            label: None,
            representative: None,
            parameters: Vec::new(),
            depth: None,
            boundary: None,
            memoizer: None,
            actors: None,
            diagram: None,
            line_actions: None,
            line_constraints: Vec::new(),
            diagnostics: None,
            simulator: None,
            prover: None,
            reducible: None,
        }
    }

    /// Returns whether action kinds come from [`Checkable`], instead of being inferred from actions.
    pub fn declares_kinds(&self) -> bool {
        self.hooks.is_some()
    }

    /// Returns the number of predicates, premises and fairness closures.
    pub fn closures(&self) -> usize {
        let fairness = self.weak.len() + self.strong.len() + self.groups.len();
        self.predicates.len() + self.premises.len() + fairness
    }

    /// Returns whether nothing that is checked can tell the states apart that a reduced search merges or omits.
    pub(super) fn is_reducible(&self, model: &M, schema: &Schema) -> bool {
        self.reducible == Some(self.closures())
            && !schema.checks_deadlock
            && (self.hooks.iter()).all(|hooks| (hooks.claims)(model).is_empty())
    }

    /// Sets `schema` to the property metadata of `model` under its current bounds, and returns the predicates.
    pub(super) fn resolve(
        &self,
        model: &M,
        settings: &Settings,
        schema: &mut Schema,
    ) -> Vec<Condition<M>> {
        let declared = self.setup.as_ref().map(|setup| (setup.declared)(model));
        schema.reset(&self.name, declared);
        let own = match (&self.hooks, &self.setup) {
            (Some(hooks), Some(setup)) => add_declared(model, hooks, setup, schema),
            (Some(_), None) => {
                schema.mistake = Some(UNREGISTERED.to_owned());
                Vec::new()
            }
            (None, _) => add_plain(model, schema),
        };
        schema.is_strict = self.is_strict;
        schema.diagnostics.clone_from(&self.diagnostics);
        schema.simulator.clone_from(&self.simulator);
        schema.prover = self.prover.as_ref().map(|prover| prover(model));
        let weak = self.weak.iter().map(|_| Strength::Weak);
        let strong = self.strong.iter().map(|_| Strength::Strong);
        let groups = self.groups.iter().map(|(strength, _)| *strength);
        schema.selectors = weak.chain(strong).chain(groups).collect();
        schema.is_actor_model = std::any::type_name::<M>().starts_with("stateright::actor::");
        schema.has_actor_engine = self.actors.is_some();
        let stated = self.documentation.map(|stated| stated(model));
        let docs = stated.map(|stated| stated.iter().filter_map(Stated::doc).collect());
        schema.extend(&self.properties, docs, self.last_own);
        let own = own.into_iter().map(Condition::Own);
        let mut conditions: Vec<_> = own.chain(self.predicates.iter().cloned()).collect();
        if self.deadlock || settings.deadlock {
            schema.add_no_deadlock(settings.deadlock);
            conditions.push(self.no_deadlock());
        }
        for property in &mut schema.properties {
            property.is_required |= self.required.contains(&property.doc.name);
        }
        let mut selected = schema.select(&self.only, settings).into_iter();
        conditions.retain(|_| selected.next() == Some(true));
        for premise in &self.premises {
            if schema.checks(premise.property) {
                schema.premises.push(premise.omission.clone());
                conditions.push(premise.condition.clone());
            }
        }
        for (omission, predicate) in self.hooks.iter().flat_map(|hooks| (hooks.premises)(model)) {
            schema.premises.push(omission);
            conditions.push(Condition::Own(predicate));
        }
        schema.omissions.clone_from(&self.omissions);
        schema.allowed = [&self.allowed[..], &settings.allowed].concat();
        schema.restrictions.clone_from(&self.restrictions);
        schema.quantities.clone_from(&self.quantities);
        schema.limit_predicates(conditions.len());
        conditions
    }

    /// Returns the description of a violation at the end of a path, if the property provides one.
    pub(super) fn cause(
        &self,
        model: &M,
        property: &str,
        states: &[M::State],
        actions: &[M::Action],
    ) -> Option<String> {
        if let Some((_, explain)) = self.explainers.iter().rfind(|(name, _)| *name == property) {
            return Some(explain(model, states, actions));
        }
        let stated = self.documentation?(model);
        let mut named = stated.iter().filter(|it| it.claim.name == property);
        named.find_map(|it| it.cause(model, states, actions))
    }

    /// Returns the assumptions of a property that a path breaks.
    pub(super) fn breaches(
        &self,
        model: &M,
        property: &str,
        states: &[State],
        actions: &[Action],
    ) -> Vec<Breach> {
        let mut breaches = Vec::new();
        for stated in self.documentation.map_or_else(Vec::new, |it| it(model)) {
            for assumption in stated.assumptions_of(property) {
                breaches.extend(assumption.breach(model, states, actions));
            }
        }
        for (name, assumption) in &self.assumptions {
            if name.is_none_or(|name| name == property) {
                breaches.extend(assumption.breach(model, states, actions));
            }
        }
        breaches
    }

    /// Returns the predicate of the `no_deadlock` invariant. A transition that leaves the boundary counts as enabled.
    fn no_deadlock(&self) -> Condition<M> {
        let mut termination = self.termination.clone();
        if let (Some(hooks), []) = (&self.hooks, &*termination) {
            termination.push(Arc::new(hooks.may_terminate));
        }
        let has_successor = self.has_successor;
        Condition::Added(Arc::new(move |model, state| {
            has_successor(model, state) || termination.iter().any(|ends| ends(model, state))
        }))
    }

    /// Sets the declared parameter with this name or, if there is none, the model's own bound.
    pub(super) fn set_bound(&self, model: &mut M, name: &str, to: u64) -> Result<(), String> {
        if let Some(parameter) = self.parameters.iter().find(|known| known.name == name) {
            return (parameter.set)(model, to).map_err(|why| format!("{name}={to}: {why}"));
        }
        let setup = self.setup.as_ref();
        let mut bounds = setup.map_or_else(Vec::new, |setup| (setup.changeable)(model));
        // The error for an unknown name lists the parameters too.
        let parameters = self.parameters.iter();
        bounds.retain(|(bound, _)| parameters.clone().all(|known| known.name != *bound));
        bounds.extend(parameters.map(|parameter| (parameter.name, Bound::by(|_| Ok(())))));
        set_by_name(bounds, name, to)
    }
}

/// Adds the claims of a [`Checkable`] model to `schema`, and returns their predicates.
fn add_declared<M: Model>(
    model: &M,
    hooks: &SearchHooks<M>,
    setup: &SetupHooks<M>,
    schema: &mut Schema,
) -> Vec<Predicate<M>> {
    let mut predicates = Vec::new();
    for claim in (hooks.claims)(model) {
        let property = PropertyInfo {
            fairness: Some(claim.fairness),
            ..PropertyInfo::new(claim.name, claim.goal.kind())
        };
        schema.add_claim(property, (setup.declared)(model));
        match claim.goal {
            Goal::Always(p) | Goal::Sometimes(p) | Goal::Eventually(p) => predicates.push(p),
            Goal::LeadsTo(p, q) => predicates.extend([p, q]),
        }
    }
    predicates
}

/// Adds the properties of a plain model to `schema`, and returns their predicates.
fn add_plain<M: Model + 'static>(model: &M, schema: &mut Schema) -> Vec<Predicate<M>> {
    let mut predicates = Vec::new();
    for own in model.properties() {
        match own.name {
            NEEDS_OWN_CHECK => schema.mistake = Some(NOT_PLAIN.to_owned()),
            OMITS_LIVENESS => schema
                .omitted
                .push(PropertyInfo::new(own.name, Kind::Eventually)),
            _ => {
                schema
                    .properties
                    .push(PropertyInfo::of_stateright(own.name, &own.expectation));
                predicates.push(own.condition);
            }
        }
    }
    predicates
}
