//! A named model with its variants: the one way to register a model.

use std::sync::{Arc, Mutex, PoisonError};

use concord_logs::conformance::logged_state;
use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::{CORRECT, Counterexample};
use concord_search::counterexample::rerun::{Reproduction, RerunVerdict};
use concord_search::counterexample::walk::{doubt, explain_found, state_values};
use concord_search::diagnostics::Diagnosis;
use concord_search::error::SearchError;
use concord_search::invalid::in_model;
use concord_search::limits::{Limits, Observer};
use concord_search::model::{
    Bounds, Description, DynModel, NO_COMPARISONS, NO_DEADLOCK, Options, Property,
    SYMMETRY_WITH_LIVENESS, SearchCode, Searchable, Settings,
};
use concord_search::readable;
use concord_search::watch::Working;
use serde_json::Value;

use super::{Budget, CheckOptions, Reduction, Variant, VariantOf};
use crate::cluster::saved_counterexamples::implied_bound;
use crate::engine::backend::Backend;
use crate::engine::check::Check;
use crate::engine::findings::{Job, Outcome};
use crate::engine::plan::{OVERTAKEN, OpenCheck, Plan};
use crate::engine::reproduce;
use crate::engine::run::Search;
use crate::engine::simulation::{Walks, recording, sample};

/// The factor by which the full budget multiplies the walks of a sampled model.
const FULL_SAMPLE_FACTOR: u64 = 20;

/// A model with a name, and with the variants that its properties must catch.
#[derive(Clone)]
pub struct Named {
    pub(super) name: &'static str,
    pub(super) summary: &'static str,
    /// Whether the summary qualifies every verdict.
    pub(super) is_caveat: bool,
    pub(crate) properties: Vec<Property>,
    pub(super) variants: Vec<Variant>,
    quick: Source,
    full: Option<Source>,
    /// The model on the simplified network, if it ran on that in earlier releases.
    former: Option<Source>,
    /// The source of each variant's model, in the order of `variants`.
    faulty: Vec<Source>,
    pub(super) settings: Settings,
    options: CheckOptions,
    may_stop: bool,
    safety_only: bool,
    pub(super) open: Option<OpenCheck>,
    /// The walks that replace the search, if the model is sampled.
    pub(super) sample: Option<Walks>,
}

/// Names a model, or a [`Check`] with properties and fairness. The command sets the limits.
///
/// Clones of the result share the model, so they cannot use it with different bounds at the same time.
pub fn model<M: Searchable>(name: &'static str, check: impl Into<Check<M>>) -> Named {
    Named::new(name, Source::shared(check.into().erase()))
}

/// Names a check that is built on demand for a budget.
///
/// Each variant changes the model of the quick budget. Its search ends as soon as it is caught.
pub fn model_with<M: Searchable>(
    name: &'static str,
    check: impl Fn(Budget) -> Check<M> + Send + Sync + 'static,
    variants: Vec<VariantOf<M>>,
) -> Named {
    Named::on_demand(name, Arc::new(check), variants, SearchCode::typed)
}

/// Names a check as [`model_with`] does, but searches it on type-erased states, which compiles faster and runs slower.
///
/// Use it for many small model types, and for memoized models such as clusters, whose speed it does not change.
pub fn erased_model_with<M: Searchable>(
    name: &'static str,
    check: impl Fn(Budget) -> Check<M> + Send + Sync + 'static,
    variants: Vec<VariantOf<M>>,
) -> Named {
    Named::on_demand(name, Arc::new(check), variants, SearchCode::erased)
}

impl Named {
    fn new(name: &'static str, quick: Source) -> Self {
        let _working = Working::on(name);
        Named {
            name,
            summary: "",
            is_caveat: false,
            properties: quick.documented(),
            variants: Vec::new(),
            quick,
            full: None,
            former: None,
            faulty: Vec::new(),
            settings: Settings::default(),
            options: CheckOptions::default(),
            may_stop: false,
            safety_only: false,
            open: None,
            sample: None,
        }
    }

    pub(super) fn on_demand<M: Searchable>(
        name: &'static str,
        build: Arc<dyn Fn(Budget) -> Check<M> + Send + Sync>,
        variants: Vec<VariantOf<M>>,
        code: fn() -> SearchCode<M>,
    ) -> Self {
        let source = |budget, variant: Option<VariantOf<M>>| {
            let build = Arc::clone(&build);
            Source::OnDemand(Arc::new(move || {
                let mut check = build(budget);
                if let Some(variant) = &variant {
                    (variant.make)(&mut check.model);
                }
                check.erase_with(code())
            }))
        };
        let mut named = Named::new(name, source(Budget::Quick, None));
        named.full = Some(source(Budget::Full, None));
        for variant in variants {
            named.variants.push(variant.variant);
            named.faulty.push(source(Budget::Quick, Some(variant)));
        }
        named
    }

    /// Sets the sentence that `list` prints below the model's name.
    #[must_use]
    pub fn with_summary(self, summary: &'static str) -> Self {
        Named { summary, ..self }
    }

    /// Sets a summary that every verdict on the model or its variants repeats, because it limits what they mean.
    #[must_use]
    pub fn with_caveat(self, summary: &'static str) -> Self {
        Named {
            summary,
            is_caveat: true,
            ..self
        }
    }

    /// Lets `check` take these walks instead of searching, for a model that is too large to search.
    ///
    /// The model passes as `sampled` if no walk violates a property, the walks take every declared action kind and
    /// reach every `sometimes` property, and at most 1 % of them end undecided. `--seed` is added to the seed, and
    /// `--budget full` takes 20 times as many walks. `simulate` uses the same weights and depth.
    #[must_use]
    pub fn sampled(mut self, walks: Walks) -> Self {
        self.sample = Some(walks);
        self
    }

    /// Sets the larger model that `--budget full` checks.
    #[must_use]
    pub fn full<M: Searchable>(mut self, check: impl Into<Check<M>>) -> Self {
        self.full = Some(Source::shared(check.into().erase()));
        self
    }

    /// Sets the model that replays the counterexamples from before this model moved to the real network.
    #[doc(hidden)]
    #[must_use]
    pub fn former<M: Searchable>(mut self, check: Check<M>) -> Self {
        self.former = Some(Source::shared(check.erase()));
        self
    }

    /// Adds a variant with a seeded bug, which must violate these properties. It is searched completely.
    #[must_use]
    pub fn variant<M: Searchable>(
        mut self,
        name: &'static str,
        violates: &'static [&'static str],
        check: impl Into<Check<M>>,
    ) -> Self {
        let source = Source::shared(check.into().erase());
        let mut added = source.documented();
        added.retain(|new| self.properties.iter().all(|known| known.name != new.name));
        self.properties.extend(added);
        self.faulty.push(source);
        self.variants.push(Variant::mutant(name, violates, ""));
        self
    }

    /// Allows stuttering in the model and all variants, as [`Check::may_stop`] does.
    #[must_use]
    pub fn may_stop(mut self) -> Self {
        self.may_stop = true;
        self
    }

    /// Returns the correct model or a variant. A variant ignores the settings that it does not support.
    pub(super) fn describe(&self, variant: Option<&str>, budget: Budget) -> Description<'static> {
        self.describe_with(variant, budget, &[])
    }

    fn description(&self, configured: Configured) -> Description<'static> {
        let (mut options, added) = (configured.options, &self.options);
        options.may_stop |= self.may_stop;
        options.safety_only |= self.safety_only;
        options.fails_fast |= added.fail_fast;
        options.is_strict |= added.strict;
        options.is_exact |= added.exact;
        options.method = added.method.unwrap_or(options.method);
        options.hashing.is_wide |= added.wide_fingerprints;
        options.hashing.seed = added.fingerprint_seed.unwrap_or(options.hashing.seed);
        let mut model = Description::new(configured.model, options);
        model.options.symmetry |= self.settings.symmetry;
        model.options.symmetry &= !model.has_liveness;
        model
    }

    fn source(&self, variant: Option<&str>, budget: Budget) -> &Source {
        match (variant, budget, &self.full) {
            (Some(variant), ..) => &self.faulty[self.position(variant)],
            (None, Budget::Full, Some(full)) => full,
            (None, ..) => &self.quick,
        }
    }

    fn position(&self, variant: &str) -> usize {
        let position = self.variants.iter().position(|known| known.name == variant);
        position.unwrap_or_else(|| panic!("{} has no variant {variant}", self.name))
    }

    pub(super) fn job(&self, variant: Option<&str>) -> Job<'static> {
        let variant = variant.map(|variant| &self.variants[self.position(variant)]);
        Job {
            model: self.name,
            variant: variant.map(|variant| (variant.name, variant.violates)),
        }
    }

    /// Describes the model like [`Named::describe`], with further bounds changed.
    pub(super) fn describe_with(
        &self,
        variant: Option<&str>,
        budget: Budget,
        bounds: &[(&str, u64)],
    ) -> Description<'static> {
        let _working = Working::on(self.name);
        let mut settings = self.settings.clone();
        (settings.bounds).extend(bounds.iter().map(|(name, to)| ((*name).to_owned(), *to)));
        self.description(self.source(variant, budget).configured(&settings))
    }

    /// Returns the names of the bounds that the command line has set.
    fn fixed_bounds(&self) -> Vec<String> {
        let bounds = self.settings.bounds.iter();
        bounds.map(|(name, _)| name.clone()).collect()
    }

    /// Returns the plan of walks that respect the selected properties and the fixed bounds.
    pub(super) fn simulation<'a>(&'a self, search: Search<'a>, walks: Walks) -> Plan<'a> {
        Plan {
            walks,
            selected: &self.settings.only,
            fixed: self.fixed_bounds(),
            ..Plan::new(search)
        }
    }

    pub(super) fn search(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        backend: &Backend,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        let mut search = Search::new(self.job(variant), limits, observer);
        if let Some(mut walks) = self.sample {
            walks.seed = walks
                .seed
                .wrapping_add(self.open.map_or(0, |open| open.seed));
            if budget == Budget::Full {
                walks.count = walks.count.saturating_mul(FULL_SAMPLE_FACTOR);
            }
            return Ok(sample::check(
                self.simulation(search, walks),
                &self.describe(variant, budget),
            ));
        }
        search.stops_early = matches!(self.source(variant, budget), Source::OnDemand(_));
        let is_in_memory = matches!(backend, Backend::Memory);
        // An open check can have a state limit that applies only to one of its rounds.
        let max_states = self.open.map_or(limits.max_states, |open| open.max_states);
        let plan = Plan {
            backend,
            may_prove: is_in_memory && max_states.is_none(),
            max_states,
            has_rounds: true,
            fixed: self.fixed_bounds(),
            ..Plan::new(search)
        };
        let open = self.open.filter(|_| self.settings.bounds.is_empty());
        let describe = &mut |bounds: &[_]| self.describe_with(variant, budget, bounds);
        let (model, findings) = plan.check(describe, open)?;
        Ok(findings.outcome(&model, self.job(variant), observer))
    }

    pub(super) fn change_options(&mut self, options: &CheckOptions) {
        self.options.clone_from(options);
        self.settings.only.clone_from(&options.only);
        self.settings.allowed.clone_from(&options.allow);
        self.settings.deadlock = options.no_deadlock;
    }

    pub(super) fn change_bound(&mut self, bound: &str, to: u64) -> Result<(), String> {
        let mut settings = self.settings.clone();
        settings.bounds.push((bound.to_owned(), to));
        settings.symmetry = false;
        self.quick.configured(&settings).accepted?;
        self.settings.bounds = settings.bounds;
        Ok(())
    }

    pub(super) fn add_reduction(
        &mut self,
        reduction: Reduction,
        budget: Budget,
    ) -> Result<(), String> {
        match reduction {
            Reduction::SafetyOnly => self.safety_only = true,
            Reduction::NoComparisons => {
                self.settings.skips_comparisons = true;
                // Only a model whose steps make the comparisons has this bound.
                let _ = self.change_bound(NO_COMPARISONS, 1);
            }
            Reduction::Symmetry => {
                let mut settings = self.settings.clone();
                settings.symmetry = true;
                let configured = self.source(None, budget).configured(&settings);
                configured.accepted.clone()?;
                if self.description(configured).has_liveness {
                    return Err(format!(
                        "{SYMMETRY_WITH_LIVENESS}, and the others with --safety-only"
                    ));
                }
                self.settings = settings;
            }
        }
        Ok(())
    }

    /// Replays a counterexample under the first budget that confirms it, or else on which it fails in another way.
    /// Fails if the audit of its steps does.
    pub(super) fn replay(
        &self,
        recorded: &Counterexample,
        explanation: Option<&Explanation>,
    ) -> Result<Reproduction, SearchError> {
        let mut diagnosis = Diagnosis::default();
        let reproduction = self.best_replay(recorded, &mut |model| {
            diagnosis.add(model);
            reproduce(&model.guarded(), recorded, explanation)
        });
        diagnosis.audit(&Limits::default())?;
        Ok(reproduction)
    }

    fn best_replay(
        &self,
        recorded: &Counterexample,
        replay: &mut dyn FnMut(&Description<'static>) -> Reproduction,
    ) -> Reproduction {
        let is_confirmed = |result: &Reproduction| result.verdict() == RerunVerdict::Confirmed;
        let mut best = |bounded| {
            let results = Vec::from_iter(self.candidates(bounded)?.iter().map(&mut *replay));
            let best = results
                .into_iter()
                .min_by_key(|result| (!is_confirmed(result), !result.fails_otherwise()));
            best.ok_or_else(|| format!("no budget of {} has these bounds", self.name))
        };
        let result = best(recorded).unwrap_or_else(Reproduction::unusable);
        if is_confirmed(&result) || recorded.is_simulated() {
            return result;
        }
        // A changed model may refuse the saved bounds or lose a step to them, as a cluster with more calls does.
        let mut unbounded = recorded.clone();
        unbounded
            .bounds
            .retain(|name, _| name == "network" || name == NO_COMPARISONS);
        match best(&unbounded) {
            Ok(changed @ Reproduction::StatesDiffer { .. }) => changed,
            _ => result,
        }
    }

    pub(super) fn explanation(&self, found: &Counterexample) -> Option<Explanation> {
        self.candidates(found).ok()?.iter().find_map(|model| {
            let mut explanation = match found.is_failure() {
                true => explain_found(&model.guarded(), found)?,
                false => explain_found(model, found)?,
            };
            let docs = model.schema().documented.iter().chain(&self.properties);
            let docs = docs.filter(|doc| doc.name == found.property);
            if let Some(doc) = docs.min_by_key(|doc| doc.statement.is_empty()) {
                explanation.statement = doc.statement.to_owned();
                explanation.id = doc.id.map(str::to_owned);
            }
            Some(explanation)
        })
    }

    /// Returns why a counterexample may be spurious in the first model that can take its steps.
    pub(super) fn doubt(&self, found: &Counterexample) -> Option<String> {
        let models = self.candidates(found).ok()?.into_iter();
        let mut models = models.map(|it| if found.is_failure() { it.guarded() } else { it });
        let model = models.find(|model| explain_found(model, found).is_some())?;
        doubt(&model, found)
    }

    pub(super) fn logged_states(&self, found: &Counterexample) -> Option<Vec<Value>> {
        self.candidates(found)
            .ok()?
            .iter()
            .find_map(|model| match found.is_failure() {
                true => state_values(&model.guarded(), found, logged_state),
                false => state_values(model, found, logged_state),
            })
    }

    /// Returns the model of each budget that accepts a counterexample's bounds. Bounds that only the model or only the
    /// counterexample has are ignored.
    pub(super) fn candidates(
        &self,
        found: &Counterexample,
    ) -> Result<Vec<Description<'static>>, String> {
        let is_former = self.former.is_some() && !found.bounds.contains_key("network");
        let sources = match self.variants.iter().position(|v| v.name == found.variant) {
            _ if found.variant == CORRECT && is_former => [self.former.as_ref(), None],
            _ if found.variant == CORRECT => [Some(&self.quick), self.full.as_ref()],
            Some(position) => [Some(&self.faulty[position]), None],
            None => {
                let variant = readable::visible(&found.variant);
                return Err(format!("{} has no variant {variant}", self.name));
            }
        };
        if found.is_simulated() {
            let source = sources[0].unwrap_or(&self.quick);
            let model = self.description(source.configured(&self.settings));
            return Ok(vec![recording::replayed(&model, found)?]);
        }
        let differences = |configured: &Configured| {
            let (bounds, mut differing) = (&configured.model.schema().bounds, found.bounds.clone());
            differing.retain(|name, value| bounds.get(name).is_some_and(|now| now != value));
            differing
        };
        let candidate = |source: &Source| {
            let mut settings = self.settings.clone();
            // The property may have come from `--deadlock`.
            settings.deadlock |= found.property == NO_DEADLOCK
                && self
                    .properties
                    .iter()
                    .all(|known| known.name != NO_DEADLOCK);
            let changes = differences(&source.configured(&settings));
            settings
                .bounds
                .extend(implied_bound(&found.bounds, &changes));
            // A model lists these bounds only if they are positive, so they are not among the differences.
            for name in [OVERTAKEN, NO_COMPARISONS] {
                if let Some(count) = found.bounds.get(name).and_then(|it| it.as_u64()) {
                    settings.bounds.push((name.to_owned(), count));
                }
            }
            let numbers = |changes: Bounds| {
                let changes = changes.into_iter();
                changes.filter_map(|(name, to)| Some((name, to.as_u64()?)))
            };
            settings.bounds.extend(numbers(changes));
            // One bound can move another from its saved value, as `replicas` moves `faulty_nodes`.
            let moved = differences(&source.configured(&settings));
            settings.bounds.extend(numbers(moved));
            let configured = source.configured(&settings);
            let fits = differences(&configured).is_empty();
            fits.then(|| self.description(configured))
        };
        Ok(sources
            .into_iter()
            .flatten()
            .filter_map(candidate)
            .collect())
    }
}

/// Provides a model under given settings.
#[derive(Clone)]
enum Source {
    OnDemand(Arc<dyn Fn() -> Erased + Send + Sync>),
    /// A model that was passed by value. It is reconfigured in place, because models need not be `Clone`.
    Shared(Arc<Mutex<Configured>>),
}

type Erased = (Arc<dyn DynModel>, Options);

/// A model with the settings that were applied to it.
#[derive(Clone)]
struct Configured {
    model: Arc<dyn DynModel>,
    options: Options,
    settings: Settings,
    /// Whether the model accepted the last setting.
    accepted: Result<(), String>,
}

impl Source {
    fn shared(erased: Erased) -> Self {
        Source::Shared(Arc::new(Mutex::new(Configured::new(erased))))
    }

    fn configured(&self, settings: &Settings) -> Configured {
        match self {
            Source::OnDemand(build) => {
                Configured::new(in_model("its constructor", || build())).apply(settings)
            }
            Source::Shared(shared) => {
                let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
                shared.apply(settings)
            }
        }
    }

    fn documented(&self) -> Vec<Property> {
        let model = self.configured(&Settings::default()).model;
        model.schema().documented.clone()
    }
}

impl Configured {
    fn new((model, options): Erased) -> Self {
        Configured {
            model,
            options,
            settings: Settings::default(),
            accepted: Ok(()),
        }
    }

    fn apply(&mut self, settings: &Settings) -> Self {
        if self.settings != *settings {
            let Some(model) = Arc::get_mut(&mut self.model) else {
                panic!("the model is in use with other bounds; register it with `model_with`");
            };
            self.accepted = in_model("a parameter", || model.configure(settings));
            self.settings.clone_from(settings);
        }
        self.clone()
    }
}
