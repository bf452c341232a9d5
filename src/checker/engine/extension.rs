//! The methods of a [`Check`] that are no public API.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use concord_search::diagnostics::Diagnostics;
use concord_search::fairness::Strength;
use concord_search::model::{Checkable, Parameter};
use concord_search::proof::Prover;
use concord_search::simulator::Simulator;
use stateright::Model;

use super::check::Check;

/// The further methods with which nodes, data types and the built-in models configure their checks.
pub trait CheckExtension<M: Model> {
    /// Starts the [precompiled](Check::precompiled) check of a model that contains this one. It keeps only the
    /// parameters and the restrictions.
    #[must_use]
    fn wrapped<W: Checkable>(
        self,
        wrap: impl FnOnce(M) -> W,
        inner: fn(&mut W) -> &mut M,
    ) -> Check<W>;

    /// Sets the audit without which the check gives no verdict, and the source of hints for an unfinished search.
    #[must_use]
    fn diagnostics(self, diagnostics: Arc<dyn Diagnostics>) -> Self;

    /// Sets the source of the model's live executions, which replace walks through its states.
    #[must_use]
    fn simulator(self, simulator: Arc<dyn Simulator>) -> Self;

    /// Sets the function that returns the prover of the model under its current bounds.
    #[must_use]
    fn prover(self, prover: impl Fn(&M) -> Arc<dyn Prover> + Send + Sync + 'static) -> Self;

    /// Allows the reduced search of a cluster, whose conditions are in `docs/internals/cluster-model.md`. Any later
    /// property, premise or fairness constraint withdraws that.
    #[must_use]
    fn reducible(self) -> Self;

    /// Assumes strong fairness for groups of a cluster's transitions, where the source state decides which groups a
    /// transition is in. `groups` may read only the acting node and its client, because transitions are memoized.
    #[must_use]
    fn strongly_fair_transitions<K: Clone + Eq + Hash + Debug + Send + Sync + 'static>(
        self,
        groups: impl Fn(&M, &M::State, &M::Action) -> Vec<K> + Send + Sync + 'static,
    ) -> Self;
}

impl<M: Model + 'static> CheckExtension<M> for Check<M> {
    fn wrapped<W: Checkable>(
        self,
        wrap: impl FnOnce(M) -> W,
        inner: fn(&mut W) -> &mut M,
    ) -> Check<W> {
        let mut check = Check::precompiled(wrap(self.model));
        check.definition.restrictions = self.definition.restrictions;
        for Parameter { name, get, set } in self.definition.parameters {
            check.definition.parameters.push(Parameter {
                name,
                get: Box::new(move |model| get(inner(model))),
                set: Box::new(move |model, to| set(inner(model), to)),
            });
        }
        check
    }

    fn diagnostics(mut self, diagnostics: Arc<dyn Diagnostics>) -> Self {
        self.definition.diagnostics = Some(diagnostics);
        self
    }

    fn simulator(mut self, simulator: Arc<dyn Simulator>) -> Self {
        self.definition.simulator = Some(simulator);
        self
    }

    fn prover(mut self, prover: impl Fn(&M) -> Arc<dyn Prover> + Send + Sync + 'static) -> Self {
        self.definition.prover = Some(Box::new(prover));
        self
    }

    fn reducible(mut self) -> Self {
        self.definition.reducible = Some(self.definition.closures());
        self
    }

    fn strongly_fair_transitions<K: Clone + Eq + Hash + Debug + Send + Sync + 'static>(
        mut self,
        groups: impl Fn(&M, &M::State, &M::Action) -> Vec<K> + Send + Sync + 'static,
    ) -> Self {
        self.definition.groups.push((
            Strength::Strong,
            Box::new(move |model, state, action, keys, add| {
                let state = state.expect("a cluster passes the source state");
                for key in groups(model, state, action) {
                    add(keys.number(&key));
                }
            }),
        ));
        self
    }
}
