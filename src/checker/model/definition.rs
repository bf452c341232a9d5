//! The properties, fairness, parameters and symmetry that accompany a model.

use std::sync::Arc;

use stateright::{Expectation, Model};

use super::bound::set_by_name;
use super::declared::Hooks;
use super::erased::Schema;
use super::probe::probe;
use super::{Bound, Checkable, Goal, Kind, Predicate, Property, PropertyInfo, Stated};

type StateFn<M, T> = Arc<dyn Fn(&M, &<M as Model>::State) -> T + Send + Sync>;
type Selector<M> = Box<dyn Fn(&<M as Model>::Action) -> bool + Send + Sync>;
type Representative<S> = fn(&S) -> S;
type Documentation<M> = fn(&M) -> Vec<Stated<M>>;
type Setter<M> = Box<dyn Fn(&mut M, u64) -> Result<(), String> + Send + Sync>;

/// A state predicate.
pub(crate) enum Condition<M: Model> {
    /// Stated by the model itself.
    Own(Predicate<M>),
    /// Added through `Check`.
    Added(StateFn<M, bool>),
}

impl<M: Model> Condition<M> {
    #[inline]
    pub(crate) fn holds(&self, model: &M, state: &M::State) -> bool {
        match self {
            Condition::Own(predicate) => predicate(model, state),
            Condition::Added(predicate) => predicate(model, state),
        }
    }
}

/// A number in a model that `--bound` can change.
pub(crate) struct Parameter<M> {
    pub(crate) name: &'static str,
    pub(crate) get: Box<dyn Fn(&mut M) -> u64 + Send + Sync>,
    pub(crate) set: Setter<M>,
}

/// Changes that the command makes to a model.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Settings {
    pub(crate) bounds: Vec<(String, u64)>,
    pub(crate) symmetry: bool,
}

/// Everything that the engine needs to know beyond [`Model`].
pub(crate) struct Definition<M: Model> {
    pub(super) hooks: Option<Hooks<M>>,
    is_strict: bool,
    /// Properties that follow the model's own, and their predicates in the same order.
    pub(crate) properties: Vec<PropertyInfo>,
    pub(crate) predicates: Vec<StateFn<M, bool>>,
    pub(crate) documentation: Option<Documentation<M>>,
    /// Documentation of the last of [`Model::properties`].
    pub(crate) last_own: Option<Property>,
    pub(crate) weak: Vec<Selector<M>>,
    pub(crate) strong: Vec<Selector<M>>,
    pub(crate) label: Option<StateFn<M, String>>,
    pub(crate) representative: Option<Representative<M::State>>,
    pub(crate) parameters: Vec<Parameter<M>>,
}

impl<M: Model + 'static> Definition<M> {
    pub(crate) fn of(model: &M) -> Self {
        Self::new(probe(model).0, false)
    }

    pub(crate) fn declared() -> Self
    where
        M: Checkable,
    {
        Self::new(Some(Hooks::new()), true)
    }

    fn new(hooks: Option<Hooks<M>>, is_strict: bool) -> Self {
        Definition {
            hooks,
            is_strict,
            properties: Vec::new(),
            predicates: Vec::new(),
            documentation: None,
            last_own: None,
            weak: Vec::new(),
            strong: Vec::new(),
            label: None,
            representative: None,
            parameters: Vec::new(),
        }
    }

    /// Returns the schema and the predicates of `model` under its current bounds.
    pub(super) fn resolve(&self, model: &M) -> (Schema, Vec<Condition<M>>) {
        let (mut schema, own) = match &self.hooks {
            Some(hooks) => declared_schema(model, hooks),
            None => plain_schema(model),
        };
        schema.is_strict = self.is_strict;
        schema.has_selectors = !(self.weak.is_empty() && self.strong.is_empty());
        let stated = self.documentation.map(|stated| stated(model));
        let docs = stated.map(|stated| stated.iter().filter_map(Stated::doc).collect());
        schema.extend(&self.properties, docs, self.last_own);
        let own = own.into_iter().map(Condition::Own);
        let added = self.predicates.iter().cloned().map(Condition::Added);
        (schema, own.chain(added).collect())
    }

    /// Sets a parameter, or else one of the model's own bounds.
    pub(super) fn set_bound(&self, model: &mut M, name: &str, to: u64) -> Result<(), String> {
        if let Some(parameter) = self.parameters.iter().find(|known| known.name == name) {
            return (parameter.set)(model, to).map_err(|why| format!("{name}={to}: {why}"));
        }
        let hooks = self.hooks.as_ref();
        let mut bounds = hooks.map_or_else(Vec::new, |hooks| (hooks.changeable)(model));
        // The error for an unknown name lists the parameters too.
        let parameters = self.parameters.iter();
        bounds.extend(parameters.map(|parameter| (parameter.name, Bound::by(|_| Ok(())))));
        set_by_name(bounds, name, to)
    }
}

fn declared_schema<M: Model>(model: &M, hooks: &Hooks<M>) -> (Schema, Vec<Predicate<M>>) {
    let (mut schema, mut predicates) = (Schema::default(), Vec::new());
    for (index, claim) in (hooks.claims)(model).into_iter().enumerate() {
        schema.properties.push(PropertyInfo {
            is_stable: (hooks.is_for_good)(model, index),
            fairness: Some(claim.fairness),
            ..PropertyInfo::new(claim.name, claim.goal.kind())
        });
        match claim.goal {
            Goal::Always(p) | Goal::Sometimes(p) | Goal::Eventually(p) => predicates.push(p),
            Goal::LeadsTo(p, q) => predicates.extend([p, q]),
        }
    }
    schema.bounds = (hooks.declared)(model).bounds();
    (schema, predicates)
}

fn plain_schema<M: Model + 'static>(model: &M) -> (Schema, Vec<Predicate<M>>) {
    let (mut schema, mut predicates) = (Schema::default(), Vec::new());
    for own in model.properties() {
        let kind = match own.expectation {
            Expectation::Always => Kind::Always,
            Expectation::Sometimes => Kind::Sometimes,
            Expectation::Eventually => Kind::Eventually,
        };
        schema.properties.push(PropertyInfo::new(own.name, kind));
        predicates.push(own.condition);
    }
    schema.omitted = probe(model).1;
    (schema, predicates)
}
