//! The methods of a [`Convergence`] that are no public API.

use std::sync::Arc;

use concord_search::restriction::Restriction;
use concord_search::simulator::Simulator;

use super::invariant::InvariantInfo;
use super::live::Reach;
use super::{Convergence, ConvergenceModel, Delivery, Replicated};

/// The further methods of a [`Convergence`], which replicas in another process need.
pub trait ConvergenceExtension<R: Replicated> {
    /// Sets a function that waits until a replica has processed its inputs, and panics if one has failed.
    #[must_use]
    fn flush(self, flush: impl Fn(&R) + Send + Sync + 'static) -> Self;

    /// Adds an invariant whose function returns why it does not hold. A local one gets one value at a time.
    #[must_use]
    fn explained_invariant(
        self,
        name: &'static str,
        is_local: bool,
        violation: impl Fn(&[&R::Value]) -> Option<String> + Send + Sync + 'static,
    ) -> Self;

    /// Sets the number of replicas of the search, which walks may exceed.
    #[must_use]
    fn default_replicas(self, replicas: usize) -> Self;

    /// Lets the message of an operation arrive only after a sync has carried it, because it may not suffice alone.
    #[must_use]
    fn default_to_syncs(self) -> Self;

    /// Sets whether some walks are repeated, to check that the type is deterministic.
    #[must_use]
    fn audit(self, enabled: bool) -> Self;

    /// Returns a restriction for each kind of step that the search does not take.
    #[must_use]
    fn walk_only_steps(&self) -> Vec<Restriction>;

    /// Returns the source of the walks for the command line. They keep to the bounds if `operations` is set, unless
    /// `walks` is set too.
    #[must_use]
    fn simulator(&self) -> Arc<dyn Simulator>;

    /// Returns the model, which uses the replicas of `other` whenever the bounds allow overtaken operations.
    #[must_use]
    fn model_overtaken_as(&self, other: &Self) -> ConvergenceModel;
}

impl<R: Replicated + 'static> ConvergenceExtension<R> for Convergence<R> {
    fn flush(mut self, flush: impl Fn(&R) + Send + Sync + 'static) -> Self {
        self.callbacks.flush = Some(Arc::new(flush));
        self
    }

    fn explained_invariant(
        mut self,
        name: &'static str,
        is_local: bool,
        violation: impl Fn(&[&R::Value]) -> Option<String> + Send + Sync + 'static,
    ) -> Self {
        let info = InvariantInfo { name, is_local };
        self.callbacks.invariants.push((info, Arc::new(violation)));
        self
    }

    fn default_replicas(mut self, replicas: usize) -> Self {
        self.bounds.replicas = replicas;
        self
    }

    fn default_to_syncs(mut self) -> Self {
        self.bounds.delivery = Delivery::Never;
        self
    }

    fn audit(mut self, enabled: bool) -> Self {
        self.options.skips_audit = !enabled;
        self
    }

    fn walk_only_steps(&self) -> Vec<Restriction> {
        self.options.restrictions()
    }

    fn simulator(&self) -> Arc<dyn Simulator> {
        let model = self.model();
        let settings = &self.settings;
        let requested_walks = settings.operations.and(settings.walks).unwrap_or(0);
        let reach = if settings.operations.is_some() && requested_walks == 0 {
            let operations = settings.walk_operations;
            operations.map_or(Reach::Bounds, Reach::Operations)
        } else {
            settings.reach(&model)
        };
        let mut simulator = model.simulator(reach);
        simulator.requested_walks = requested_walks;
        Arc::new(simulator)
    }

    fn model_overtaken_as(&self, other: &Self) -> ConvergenceModel {
        let mut model = self.model();
        model.overtaken_type = Some(other.model().data_type);
        model
    }
}
