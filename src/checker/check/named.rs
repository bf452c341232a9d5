//! Models of a program's own, under the names that its command has for them.

use std::fmt::Debug;
use std::hash::Hash;
use std::io;
use std::sync::Arc;

use serde_json::Value;
use stateright::Model;

use crate::checker::{
    self, Backend, Bounds, Counterexample, Disk, Drawing, Explanation, FairKinds, IN_MEMORY, Job,
    Limits, Observer, Outcome, Peer, Picture, Process, Reproduction, Rerun, RerunVerdict,
    SearchError, Simulated, Trial, Walk, Walks,
};
use crate::conformance::Specification;
use crate::registry::{Budget, Claimed, Property, Subject, Variant, variant_of};

use super::own::{Own, STEPS, Told};
use super::{Check, Search, checked};

/// A model with a name, and with the variants that its claims must catch.
#[derive(Clone)]
pub struct Named {
    name: &'static str,
    correct: Arc<dyn Judge>,
    full: Option<Arc<dyn Judge>>,
    properties: Vec<Property>,
    variants: Vec<Variant>,
    faulty: Vec<Arc<dyn Judge>>,
}

/// Gives a name to a model, or to a [`Check`] with claims and fairness. Limits are up to the command.
pub fn model<M>(name: &'static str, check: impl Into<Check<M>>) -> Named
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
    M::Action: Clone + PartialEq + Debug,
{
    let correct: Arc<dyn Judge> = Arc::new(check.into().own());
    Named {
        name,
        properties: documented(&*correct),
        correct,
        full: None,
        variants: Vec::new(),
        faulty: Vec::new(),
    }
}

/// What a model claims, as the command lists it.
fn documented(judge: &dyn Judge) -> Vec<Property> {
    let claims = judge.told().iter();
    let property = |claim: &Told| Property {
        name: claim.name,
        id: claim.id,
        statement: claim.statement,
        witness: None,
    };
    claims.map(property).collect()
}

impl Named {
    /// The same model in larger bounds, for `--budget full`.
    #[must_use]
    pub fn full<M>(mut self, check: impl Into<Check<M>>) -> Self
    where
        M: Model + Send + Sync + 'static,
        M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
        M::Action: Clone + PartialEq + Debug,
    {
        self.full = Some(Arc::new(check.into().own()));
        self
    }

    /// A variant with a defect, which must violate these claims.
    #[must_use]
    pub fn variant<M>(
        mut self,
        name: &'static str,
        violates: &'static [&'static str],
        check: impl Into<Check<M>>,
    ) -> Self
    where
        M: Model + Send + Sync + 'static,
        M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
        M::Action: Clone + PartialEq + Debug,
    {
        let faulty: Arc<dyn Judge> = Arc::new(check.into().own());
        for property in documented(&*faulty) {
            if self
                .properties
                .iter()
                .all(|known| known.name != property.name)
            {
                self.properties.push(property);
            }
        }
        self.faulty.push(faulty);
        self.variants.push(Variant::mutant(name, violates, ""));
        self
    }

    /// Has paths end in any state in which nothing fair is possible, as [`Check::may_stop`] does.
    #[must_use]
    pub fn may_stop(mut self) -> Self {
        let judges = [&mut self.correct].into_iter().chain(&mut self.full);
        for judge in judges.chain(&mut self.faulty) {
            *judge = judge.stopping();
        }
        self
    }

    fn judge(&self, variant: Option<&str>, budget: Budget) -> &dyn Judge {
        match variant {
            Some(variant) => &*self.faulty[self.position(variant)],
            None => match (&self.full, budget) {
                (Some(full), Budget::Full) => &**full,
                _ => &*self.correct,
            },
        }
    }

    fn check_with(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        backend: &Backend,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        self.judge(variant, budget)
            .check(self.job(variant), limits, backend, observer)
    }

    fn job(&self, variant: Option<&str>) -> Job<'static> {
        let variant = variant.map(|variant| &self.variants[self.position(variant)]);
        Job {
            model: self.name,
            variant: variant.map(|variant| (variant.name, variant.violates)),
        }
    }

    fn position(&self, variant: &str) -> usize {
        let position = self.variants.iter().position(|known| known.name == variant);
        position.unwrap_or_else(|| panic!("{} has no variant {variant}", self.name))
    }
}

/// A model whose type is erased.
trait Judge: Send + Sync {
    fn stopping(&self) -> Arc<dyn Judge>;
    fn told(&self) -> &[Told];
    fn claims(&self) -> Vec<Claimed>;
    fn check(
        &self,
        job: Job<'_>,
        limits: &Limits,
        backend: &Backend,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError>;
    fn reproduce(
        &self,
        recorded: &Counterexample,
        explanation: Option<&Explanation>,
    ) -> Reproduction;
    fn explain(&self, found: &Counterexample) -> Option<Explanation>;
    fn walk(&self, beginning: usize, actions: &[Value]) -> Result<Walk, String>;
    fn trial(&self, steps: &[Value]) -> Trial;
    fn explore(&self, address: &str) -> io::Result<()>;
    fn draw(&self, max_states: usize) -> Drawing;
    fn picture(&self, max_states: usize, components: bool) -> Picture;
    fn simulate(
        &self,
        job: Job<'_>,
        walks: Walks,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Simulated;
    fn specification(&self, name: &str, variant: Option<&str>) -> Specification;
    fn shape(&self) -> String;
    fn peer(&self, threads: usize) -> Peer;
    fn peer_depth_first(&self) -> Peer;
}

impl<M> Judge for Own<M>
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
    M::Action: Clone + PartialEq + Debug,
{
    fn stopping(&self) -> Arc<dyn Judge> {
        let mut own = self.clone();
        own.may_stop = true;
        Arc::new(own)
    }

    fn told(&self) -> &[Told] {
        &self.claims
    }

    fn claims(&self) -> Vec<Claimed> {
        let claims = checker::Checkable::claims(self).into_iter();
        let stated = claims.filter(|claim| claim.name != STEPS);
        let claimed = stated.map(|claim| Claimed {
            name: claim.name,
            kind: claim.goal.kind(),
            fairness: FairKinds::of(&claim.goal, claim.fairness),
        });
        claimed.collect()
    }

    fn check(
        &self,
        job: Job<'_>,
        limits: &Limits,
        backend: &Backend,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        let search = Search {
            origin: job.origin(),
            limits,
            backend,
            max_depth: None,
            observer,
        };
        Ok(checked::run(&self.clone(), &search)?.outcome(job))
    }

    fn reproduce(
        &self,
        recorded: &Counterexample,
        explanation: Option<&Explanation>,
    ) -> Reproduction {
        Own::reproduce(self, recorded, explanation)
    }

    fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        Own::explain(self, found)
    }

    fn walk(&self, beginning: usize, actions: &[Value]) -> Result<Walk, String> {
        checker::walk(&self.for_path(actions), beginning, actions)
    }

    fn trial(&self, steps: &[Value]) -> Trial {
        checker::trial(self, steps)
    }

    fn explore(&self, address: &str) -> io::Result<()> {
        checker::explore(self.clone(), address)
    }

    fn draw(&self, max_states: usize) -> Drawing {
        checker::draw(self, max_states)
    }

    fn picture(&self, max_states: usize, components: bool) -> Picture {
        checker::picture(self, max_states, components)
    }

    fn simulate(
        &self,
        job: Job<'_>,
        walks: Walks,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Simulated {
        Own::simulate(self, job, walks, limits, observer)
    }

    fn specification(&self, name: &str, variant: Option<&str>) -> Specification {
        Own::specification(self, name, variant)
    }

    fn shape(&self) -> String {
        checker::shape(self)
    }

    fn peer(&self, threads: usize) -> Peer {
        checker::peer_with(self.clone(), threads)
    }

    fn peer_depth_first(&self) -> Peer {
        checker::peer_depth_first(self.clone())
    }
}

impl Subject for Named {
    fn name(&self) -> &'static str {
        self.name
    }

    fn bounds(&self, _: Budget) -> Bounds {
        Bounds::new()
    }

    fn properties(&self) -> &[Property] {
        &self.properties
    }

    fn faults(&self) -> &[Variant] {
        &self.variants
    }

    fn claims(&self, variant: Option<&str>, budget: Budget) -> Vec<Claimed> {
        self.judge(variant, budget).claims()
    }

    fn check(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Outcome {
        self.check_with(variant, budget, limits, &Backend::Memory, observer)
            .expect(IN_MEMORY)
    }

    fn check_distributed(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        process: &Process,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        self.check_with(
            variant,
            budget,
            limits,
            &Backend::Distributed(process.clone()),
            observer,
        )
    }

    fn check_on_disk(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        disk: &Disk,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        self.check_with(
            variant,
            budget,
            limits,
            &Backend::Disk(disk.clone()),
            observer,
        )
    }

    fn simulate(
        &self,
        variant: Option<&str>,
        budget: Budget,
        walks: Walks,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Option<Simulated> {
        Some(
            self.judge(variant, budget)
                .simulate(self.job(variant), walks, limits, observer),
        )
    }

    fn specification(&self, variant: Option<&str>, budget: Budget) -> Option<Specification> {
        Some(
            self.judge(variant, budget)
                .specification(self.name, variant),
        )
    }

    fn rerun(&self, recorded: &Counterexample) -> Rerun {
        self.reproduce(recorded, None).into()
    }

    fn reproduce(
        &self,
        recorded: &Counterexample,
        explanation: Option<&Explanation>,
    ) -> Reproduction {
        let variant = match variant_of(recorded, self) {
            Ok(variant) => variant,
            Err(unusable) => return unusable,
        };
        let quick = self.judge(variant, Budget::Quick);
        let quick = quick.reproduce(recorded, explanation);
        let is_found =
            |reproduction: &Reproduction| reproduction.verdict() == RerunVerdict::Confirmed;
        if is_found(&quick) || variant.is_some() || self.full.is_none() {
            return quick;
        }
        let full = self.judge(None, Budget::Full);
        let full = full.reproduce(recorded, explanation);
        if is_found(&full) { full } else { quick }
    }

    fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        let variant = variant_of(found, self).ok()?;
        let budgets = [Budget::Quick, Budget::Full].into_iter();
        let mut explained = budgets.filter_map(|budget| self.judge(variant, budget).explain(found));
        let mut properties = self.properties.iter();
        let property = properties.find(|known| known.name == found.property);
        Some(explained.next()?.of_claim(property))
    }

    fn walk(
        &self,
        variant: Option<&str>,
        budget: Budget,
        beginning: usize,
        actions: &[Value],
    ) -> Result<Walk, String> {
        self.judge(variant, budget).walk(beginning, actions)
    }

    fn trial(&self, variant: Option<&str>, budget: Budget, steps: &[Value]) -> Trial {
        self.judge(variant, budget).trial(steps)
    }

    fn explore(&self, variant: Option<&str>, budget: Budget, address: &str) -> io::Result<()> {
        self.judge(variant, budget).explore(address)
    }

    fn graph(&self, variant: Option<&str>, budget: Budget, max_states: usize) -> Drawing {
        self.judge(variant, budget).draw(max_states)
    }

    fn picture(
        &self,
        variant: Option<&str>,
        budget: Budget,
        max_states: usize,
        components: bool,
    ) -> Picture {
        self.judge(variant, budget).picture(max_states, components)
    }

    fn shape(&self, variant: Option<&str>, budget: Budget) -> String {
        self.judge(variant, budget).shape()
    }

    fn peer(&self, variant: Option<&str>, budget: Budget) -> Peer {
        self.peer_with(variant, budget, 1)
    }

    fn peer_with(&self, variant: Option<&str>, budget: Budget, threads: usize) -> Peer {
        self.judge(variant, budget).peer(threads)
    }

    fn peer_depth_first(&self, variant: Option<&str>, budget: Budget) -> Peer {
        self.judge(variant, budget).peer_depth_first()
    }
}
