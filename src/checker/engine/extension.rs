//! The methods of a [`Check`] that are no public API.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use concord_search::diagnostics::Diagnostics;
use concord_search::fairness::Strength;
use concord_search::model::{BELOW, Checkable, Parameter, Quantity};
use concord_search::proof::Prover;
use concord_search::simulator::Simulator;
use stateright::Model;

use super::check::Check;

/// The statement of a quantity.
pub(crate) const QUANTITY: &str = "A check reports the greatest value of this quantity. With the bound `below`, it must stay below that.";
/// The error for a quantity in a search that keeps no greatest value.
pub(crate) const NEEDS_MEMORY: &str = "`maximize` needs a search in the memory of one process; elsewhere, --bound below=N checks that a quantity stays below N";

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

    /// Adds a quantity, whose greatest value is in [`Run::maxima`](super::Run::maxima). Only a search in memory sees
    /// all states in one process.
    #[must_use]
    fn maximize(
        self,
        name: &'static str,
        quantity: impl Fn(&M, &M::State) -> u64 + Send + Sync + 'static,
    ) -> Self;

    /// Assumes weak fairness like [`Check::weakly_fair_by`], for groups that depend on the model.
    #[must_use]
    fn weakly_fair_in<K: Clone + Eq + Hash + Debug + Send + Sync + 'static>(
        self,
        key: impl Fn(&M, &M::Action) -> Option<K> + Send + Sync + 'static,
    ) -> Self;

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
        let setup = self.into_setup();
        let mut check = Check::precompiled(wrap(setup.model));
        check.definition().restrictions = setup.definition.restrictions;
        for Parameter { name, get, set } in setup.definition.parameters {
            check.definition().parameters.push(Parameter {
                name,
                get: Box::new(move |model| get(inner(model))),
                set: Box::new(move |model, to| set(inner(model), to)),
            });
        }
        check
    }

    fn diagnostics(mut self, diagnostics: Arc<dyn Diagnostics>) -> Self {
        self.definition().diagnostics = Some(diagnostics);
        self
    }

    fn simulator(mut self, simulator: Arc<dyn Simulator>) -> Self {
        self.definition().simulator = Some(simulator);
        self
    }

    fn prover(mut self, prover: impl Fn(&M) -> Arc<dyn Prover> + Send + Sync + 'static) -> Self {
        self.definition().prover = Some(Box::new(prover));
        self
    }

    fn reducible(mut self) -> Self {
        let definition = self.definition();
        definition.reducible = Some(definition.closures());
        self
    }

    fn maximize(
        mut self,
        name: &'static str,
        quantity: impl Fn(&M, &M::State) -> u64 + Send + Sync + 'static,
    ) -> Self {
        let earlier = self.definition().quantities.first();
        let limit = earlier.map_or_else(Arc::default, |it| Arc::clone(&it.limit));
        if earlier.is_none() {
            let [read, written] = [&limit; 2].map(Arc::<AtomicU64>::clone);
            let set = move |_: &mut M, to| {
                written.store(to, Relaxed);
                Ok(())
            };
            self = self.parameter_fn(BELOW, move |_| read.load(Relaxed), set);
        }
        let greatest = Arc::<AtomicU64>::default();
        self.definition().quantities.push(Quantity {
            name,
            greatest: Arc::clone(&greatest),
            limit: Arc::clone(&limit),
        });
        self.always(name, move |model, state| {
            let value = quantity(model, state);
            greatest.fetch_max(value, Relaxed);
            let limit = limit.load(Relaxed);
            limit == 0 || value < limit
        })
        .stated(QUANTITY)
    }

    fn weakly_fair_in<K: Clone + Eq + Hash + Debug + Send + Sync + 'static>(
        self,
        key: impl Fn(&M, &M::Action) -> Option<K> + Send + Sync + 'static,
    ) -> Self {
        self.fair_by(Strength::Weak, key)
    }

    fn strongly_fair_transitions<K: Clone + Eq + Hash + Debug + Send + Sync + 'static>(
        mut self,
        groups: impl Fn(&M, &M::State, &M::Action) -> Vec<K> + Send + Sync + 'static,
    ) -> Self {
        self.definition().groups.push((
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
