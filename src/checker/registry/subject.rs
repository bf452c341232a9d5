//! Implements [`Subject`], the type-erased interface of a model, for registered models.

use std::borrow::Cow;
use std::io;

use concord_logs::conformance::Specification;
use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{self, Reproduction, Rerun, RerunVerdict, Trial};
use concord_search::counterexample::walk::{self, Walk};
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer};
use concord_search::model::baseline::{Peer, Traversal};
use concord_search::model::{Bounds, Property, Verdict};
use serde_json::Value;

use super::baseline::{baseline, search};
use super::named::Named;
use super::{Budget, CheckOptions, Claimed, FIXED, Reduction, Subject, Variant};
use crate::engine::backend::Backend;
use crate::engine::findings::Outcome;
use crate::engine::plan::{OpenCheck, stages};
use crate::engine::run::Search;
use crate::engine::shape;
use crate::engine::simulation::recheck::{Recheck, Suspect};
use crate::engine::simulation::{Simulated, Walks, sample};
use crate::graph::drawing::Drawing;
use crate::graph::picture::Picture;
use crate::graph::{drawing, picture};

/// A [`Named`] model, or a value that converts into one.
#[doc(hidden)]
pub trait Registered: Send + Sync {
    fn documented(&self) -> (&'static str, &[Property], &[Variant]);

    fn named(&self) -> Cow<'_, Named>;

    /// Returns the model for modification, or `None` if it is a temporary conversion whose changes would be lost.
    fn named_mut(&mut self) -> Option<&mut Named> {
        None
    }
}

impl Registered for Named {
    fn documented(&self) -> (&'static str, &[Property], &[Variant]) {
        (self.name, &self.properties, &self.variants)
    }

    fn named(&self) -> Cow<'_, Named> {
        Cow::Borrowed(self)
    }

    fn named_mut(&mut self) -> Option<&mut Named> {
        Some(self)
    }
}

impl From<Named> for Box<dyn Subject> {
    fn from(named: Named) -> Self {
        Box::new(named)
    }
}

impl<T: Registered> Subject for T {
    fn name(&self) -> &'static str {
        self.documented().0
    }

    fn summary(&self) -> &'static str {
        self.named().summary
    }

    fn caveat(&self) -> Option<&'static str> {
        self.named().is_caveat.then(|| self.summary())
    }

    fn properties(&self) -> &[Property] {
        self.documented().1
    }

    fn faults(&self) -> &[Variant] {
        self.documented().2
    }

    fn bounds(&self, budget: Budget) -> Bounds {
        self.named().describe(None, budget).schema().bounds.clone()
    }

    fn claims(&self, variant: Option<&str>, budget: Budget) -> Vec<Claimed> {
        let model = self.named().describe(variant, budget);
        let claims = model.schema().properties.iter().map(|property| Claimed {
            name: property.doc.name,
            kind: property.kind,
            fairness: model.fair_kinds(property),
        });
        claims.collect()
    }

    fn check(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Outcome {
        let outcome = (self.named()).search(variant, budget, limits, &Backend::Memory, observer);
        outcome.expect("errors of a search in memory are part of its outcome")
    }

    fn check_on_disk(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        disk: &Disk,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        let backend = Backend::Disk(disk.clone());
        (self.named()).search(variant, budget, limits, &backend, observer)
    }

    #[cfg(feature = "distributed")]
    fn check_distributed(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        process: &super::Process,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        let backend = Backend::Distributed(process.clone());
        (self.named()).search(variant, budget, limits, &backend, observer)
    }

    fn simulate(
        &self,
        variant: Option<&str>,
        budget: Budget,
        walks: Walks,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Option<Simulated> {
        let named = self.named();
        let mut model = named.describe(variant, budget);
        if stages::needs_state_walks(&model) {
            // A walk costs no more under the larger bounds.
            let deepenings = model.deepening();
            let bounds = Vec::from_iter(deepenings.iter().map(|larger| (larger.bound, larger.to)));
            drop(model);
            model = named.describe_with(variant, budget, &bounds);
        }
        let (walks, model) = match named.sample {
            Some(own) => (
                sample::with_defaults(walks, own),
                sample::with_all_fair_steps(&model),
            ),
            None => (walks, model.guarded()),
        };
        let search = Search::new(named.job(variant), limits, observer);
        Some(Simulated::run(&named.simulation(search, walks), &model))
    }

    fn specification(&self, variant: Option<&str>, budget: Budget) -> Option<Specification> {
        let named = self.named();
        let model = named.describe(variant, budget).model;
        let mut specification = Specification::of(model, self.name(), variant);
        specification.settings = named.settings.clone();
        Some(specification)
    }

    fn rerun(&self, recorded: &Counterexample) -> Rerun {
        Suspect::rerun(recorded, self.reproduce(recorded, None), &mut |suspects| {
            self.recheck_all(suspects, &Limits::default())
        })
    }

    fn reproduce(&self, recorded: &Counterexample, saved: Option<&Explanation>) -> Reproduction {
        let reproduction = self.try_reproduce(recorded, saved);
        reproduction.unwrap_or_else(|error| Reproduction::unusable(error.to_string()))
    }

    fn try_reproduce(
        &self,
        recorded: &Counterexample,
        saved: Option<&Explanation>,
    ) -> Result<Reproduction, SearchError> {
        self.named().replay(recorded, saved)
    }

    fn recheck(&self, recorded: &Counterexample, limits: &Limits) -> Option<Verdict> {
        let replay = self.reproduce(recorded, None);
        if replay.verdict() == RerunVerdict::Confirmed {
            return Some(Verdict::Violated);
        }
        let suspect = Suspect::of(recorded, None, &replay)?;
        Some(self.recheck_all(&[suspect], limits)[0].verdict())
    }

    fn recheck_all(&self, suspects: &[Suspect<'_>], limits: &Limits) -> Vec<Recheck> {
        self.named().check_again(suspects, limits)
    }

    fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        self.named().explanation(found)
    }

    fn doubt(&self, found: &Counterexample) -> Option<String> {
        self.named().doubt(found)
    }

    fn itf(&self, found: &Counterexample) -> Option<String> {
        Some(found.itf_of(self.named().logged_states(found)?))
    }

    fn walk(
        &self,
        variant: Option<&str>,
        budget: Budget,
        beginning: usize,
        actions: &[Value],
    ) -> Result<Walk, String> {
        let model = self.named().describe(variant, budget).guarded();
        walk::walk(&model, beginning, actions)
    }

    fn set_bound(&mut self, bound: &str, to: u64) -> Result<(), String> {
        let fixed = format!("the bounds of {} cannot be changed", self.name());
        self.named_mut().ok_or(fixed)?.change_bound(bound, to)
    }

    fn reduce(&mut self, reduction: Reduction, budget: Budget) -> Result<(), String> {
        let named = self.named_mut().ok_or(FIXED)?;
        named.add_reduction(reduction, budget)
    }

    fn set_options(&mut self, options: &CheckOptions) -> Result<(), String> {
        self.named_mut().ok_or(FIXED)?.change_options(options);
        Ok(())
    }

    fn open(&mut self, open: OpenCheck) {
        if let Some(named) = self.named_mut() {
            named.open = Some(open);
        }
    }

    fn trial(&self, variant: Option<&str>, budget: Budget, steps: &[Value]) -> Trial {
        rerun::trial(&self.named().describe(variant, budget).guarded(), steps)
    }

    fn explore(&self, variant: Option<&str>, budget: Budget, address: &str) -> io::Result<()> {
        baseline(self.named().describe(variant, budget)).serve(address)
    }

    fn graph(&self, variant: Option<&str>, budget: Budget, max_states: usize) -> Drawing {
        let model = self.named().describe(variant, budget).guarded();
        drawing::draw(&model, max_states)
    }

    fn picture(
        &self,
        variant: Option<&str>,
        budget: Budget,
        max_states: usize,
        components: bool,
    ) -> Picture {
        let model = self.named().describe(variant, budget).guarded();
        picture::picture(&model, max_states, components)
    }

    fn shape(&self, variant: Option<&str>, budget: Budget) -> String {
        shape::shape(&self.named().describe(variant, budget))
    }

    fn peer(&self, variant: Option<&str>, budget: Budget) -> Peer {
        self.peer_with(variant, budget, 1)
    }

    fn peer_with(&self, variant: Option<&str>, budget: Budget, threads: usize) -> Peer {
        let model = self.named().describe(variant, budget);
        search(model, Traversal::BreadthFirst { threads })
    }

    fn peer_depth_first(&self, variant: Option<&str>, budget: Budget) -> Peer {
        search(
            self.named().describe(variant, budget),
            Traversal::DepthFirst,
        )
    }
}
