//! A named model with its variants: the one way to register a model.

use std::sync::{Arc, Mutex, PoisonError};

use concord_search::counterexample::earlier_releases::doubt;
use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Explains, Rerun};
use concord_search::counterexample::walk::{explain_found, state_values};
use concord_search::error::SearchError;
use concord_search::invalid::in_model;
use concord_search::limits::{Limits, Observer};
use concord_search::model::{
    Bounds, Description, DynModel, NO_COMPARISONS, Options, Property, SYMMETRY_WITH_LIVENESS,
    SearchCode, Searchable, Settings,
};
use concord_search::watch::Working;

use super::question::Question;
use super::{Budget, CheckOptions, Claimed, Reduction, Subject, Variant, VariantOf};
use crate::engine::check::Check;
use crate::engine::plan::{Plan, stages};
use crate::engine::run::Search;
use crate::engine::simulation::sample;
use crate::engine::{Backend, Job, OpenCheck, Run, Walks, recheck};

/// The factor by which the full budget multiplies the walks of a sampled model.
const FULL_SAMPLE_FACTOR: u64 = 20;

/// A model with a name, and with the variants that its properties must catch.
#[derive(Clone)]
pub struct Named {
    pub(super) name: &'static str,
    summary: &'static str,
    caveat: Option<&'static str>,
    pub(super) properties: Vec<Property>,
    pub(super) variants: Vec<Variant>,
    pub(super) quick: Source,
    pub(super) full: Option<Source>,
    /// The model on the simplified network, if it ran on that in earlier releases.
    pub(super) former: Option<Source>,
    /// The source of each variant's model, in the order of `variants`.
    pub(super) faulty: Vec<Source>,
    pub(super) settings: Settings,
    pub(super) options: CheckOptions,
    pub(super) may_stop: bool,
    pub(super) safety_only: bool,
    pub(super) open: Option<OpenCheck>,
    defers_audits: bool,
    /// The walks that replace the search, if the model is sampled.
    pub(super) sample: Option<Walks>,
    /// The further parts of a user's question about a built-in model.
    pub(super) question: Option<Question>,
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

impl Named {
    fn new(name: &'static str, quick: Source) -> Self {
        let _working = Working::on(name);
        Named {
            name,
            summary: "",
            caveat: None,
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
            defers_audits: false,
            sample: None,
            question: None,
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
                    (variant.make)(&mut check.setup().model);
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

    /// Sets a sentence that every verdict on the model or its variants repeats, because it limits what they mean.
    #[must_use]
    pub fn with_caveat(self, caveat: &'static str) -> Self {
        let caveat = Some(caveat);
        Named { caveat, ..self }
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

    /// Checks the correct model or a variant in memory, as the subcommand `check` does. Call it from a test.
    ///
    /// # Panics
    ///
    /// If the model has no such variant.
    pub fn check(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Run {
        let run = self.search(variant, budget, limits, &Backend::Memory, observer);
        run.expect("errors of a search in memory are part of its result")
    }

    /// Returns the correct model or a variant. A variant ignores the settings that it does not support.
    pub(super) fn describe(&self, variant: Option<&str>, budget: Budget) -> Description<'static> {
        self.describe_with(variant, budget, &[])
    }

    pub(super) fn description(&self, configured: Configured) -> Description<'static> {
        let (mut options, added) = (configured.options, &self.options);
        options.may_stop |= self.may_stop;
        options.safety_only |= self.safety_only;
        options.fails_fast |= added.fail_fast;
        options.is_strict |= added.strict;
        options.is_exact |= added.exact;
        options.trusts_hash |= added.trust_hash;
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
    fn describe_with(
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

    /// Adds the model's caveat to its run.
    fn qualified(&self, mut run: Run) -> Run {
        run.caveat = self.caveat();
        run
    }

    /// Returns the models that can take the steps of a counterexample. Only a guarded one has the step that fails.
    fn replaying(&self, found: &Counterexample) -> impl Iterator<Item = Description<'static>> {
        let models = self.candidates(found).unwrap_or_default().into_iter();
        models.map(|it| if found.is_failure() { it.guarded() } else { it })
    }

    /// Returns the names of the bounds that the command line has set.
    fn fixed_bounds(&self) -> Vec<String> {
        let bounds = self.settings.bounds.iter();
        bounds.map(|(name, _)| name.clone()).collect()
    }

    pub(super) fn search_once(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        backend: &Backend,
        observer: &dyn Observer,
    ) -> Result<Run, SearchError> {
        let mut search = Search::new(self.job(variant), limits, observer);
        search.defers_audit = self.defers_audits;
        if let Some(mut walks) = self.sample {
            walks.seed = walks
                .seed
                .wrapping_add(self.open.map_or(0, |open| open.seed));
            if budget == Budget::Full {
                walks.count = walks.count.saturating_mul(FULL_SAMPLE_FACTOR);
            }
            let plan = self.simulation(search, walks);
            let run = sample::check(plan, &self.describe(variant, budget));
            return Ok(self.qualified(run));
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
        let describe = &mut |bounds: &[_]| self.describe_with(variant, budget, bounds);
        let (model, findings) = plan.check(describe, self.open)?;
        Ok(self.qualified(findings.finish(&model, self.job(variant))))
    }

    fn simulate_once(
        &self,
        variant: Option<&str>,
        budget: Budget,
        walks: Walks,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Run {
        let mut model = self.describe(variant, budget);
        if stages::needs_state_walks(&model) {
            // A walk costs no more under the larger bounds.
            let deepenings = model.deepening();
            let bounds = Vec::from_iter(deepenings.iter().map(|larger| (larger.bound, larger.to)));
            drop(model);
            model = self.describe_with(variant, budget, &bounds);
        }
        let (walks, model) = match self.sample {
            Some(own) => (
                sample::with_defaults(walks, own),
                sample::with_all_fair_steps(&model),
            ),
            None => (walks, model.guarded()),
        };
        let search = Search::new(self.job(variant), limits, observer);
        let findings = self.simulation(search, walks).simulate(&model);
        self.qualified(findings.finish(&model, self.job(variant)))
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
}

impl From<Named> for Box<dyn Subject> {
    fn from(named: Named) -> Self {
        Box::new(named)
    }
}

impl Subject for Named {
    fn name(&self) -> &'static str {
        self.name
    }

    fn summary(&self) -> &'static str {
        self.summary
    }

    fn caveat(&self) -> Option<&'static str> {
        self.caveat
    }

    fn bounds(&self, budget: Budget) -> Bounds {
        self.describe(None, budget).schema().bounds.clone()
    }

    fn properties(&self) -> &[Property] {
        &self.properties
    }

    fn faults(&self) -> &[Variant] {
        &self.variants
    }

    fn claims(&self, variant: Option<&str>, budget: Budget) -> Vec<Claimed> {
        let model = self.describe(variant, budget);
        let claims = model.schema().properties.iter().map(|property| Claimed {
            name: property.doc.name,
            kind: property.kind,
            fairness: model.fair_kinds(property),
        });
        claims.collect()
    }

    fn state_space(&self, variant: Option<&str>, budget: Budget) -> Option<Description<'static>> {
        Some(self.describe(variant, budget))
    }

    fn configured(
        &self,
        variant: Option<&str>,
        budget: Budget,
    ) -> Option<(Arc<dyn DynModel>, Settings)> {
        Some((self.describe(variant, budget).model, self.settings.clone()))
    }

    fn search(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        backend: &Backend,
        observer: &dyn Observer,
    ) -> Result<Run, SearchError> {
        let search =
            |model: &Named| model.search_or_recall(variant, budget, limits, backend, observer);
        let mut run = self.answer(budget, backend, &search)?;
        self.share_witnesses(&mut run, budget, limits, observer)?;
        Ok(run)
    }

    fn simulate(
        &self,
        variant: Option<&str>,
        budget: Budget,
        walks: Walks,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Option<Run> {
        let walk =
            |model: &Named| Ok(model.simulate_once(variant, budget, walks, limits, observer));
        self.answer(budget, &Backend::Memory, &walk).ok()
    }

    fn rerun(
        &self,
        files: &[&Saved],
        limits: Option<&Limits>,
        explains: Option<Explains>,
    ) -> Result<Vec<Rerun>, SearchError> {
        let replays = files.iter().map(|saved| self.replay(saved, explains));
        let mut reruns = replays.collect::<Result<Vec<_>, _>>()?;
        if let Some(limits) = limits {
            recheck(files, &mut reruns, &mut |cases| self.seek(cases, limits))?;
        }
        Ok(reruns)
    }

    fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        if let Some(partner) = self.partner().filter(|it| it.name == found.model) {
            return partner.explain(found);
        }
        self.replaying(found).find_map(|model| {
            let mut explanation = explain_found(&model, found)?;
            let docs = model.schema().documented.iter().chain(&self.properties);
            let docs = docs.filter(|doc| doc.name == found.property);
            if let Some(doc) = docs.min_by_key(|doc| doc.statement.is_empty()) {
                explanation.statement = doc.statement.to_owned();
                explanation.id = doc.id.map(str::to_owned);
            }
            Some(explanation)
        })
    }

    fn doubt(&self, found: &Counterexample) -> Option<String> {
        let mut models = self.replaying(found);
        let model = models.find(|model| explain_found(model, found).is_some())?;
        doubt(&model, found)
    }

    fn itf(&self, found: &Counterexample) -> Option<String> {
        let mut models = self.replaying(found);
        let states = models.find_map(|model| state_values(&model, found))?;
        Some(found.itf_of(states))
    }

    fn set_options(&mut self, options: &CheckOptions) -> Result<(), String> {
        self.options.clone_from(options);
        self.settings.only.clone_from(&options.only);
        self.settings.allowed.clone_from(&options.allow);
        self.settings.deadlock = options.no_deadlock;
        Ok(())
    }

    fn set_bound(&mut self, bound: &str, to: u64) -> Result<(), String> {
        let mut settings = self.settings.clone();
        settings.bounds.push((bound.to_owned(), to));
        settings.symmetry = false;
        self.quick.configured(&settings).accepted?;
        self.settings.bounds = match &mut self.question {
            Some(question) => question.change(bound, to),
            None => settings.bounds,
        };
        Ok(())
    }

    fn reduce(&mut self, reduction: Reduction, budget: Budget) -> Result<(), String> {
        match reduction {
            Reduction::SafetyOnly => self.safety_only = true,
            Reduction::NoComparisons => {
                self.settings.skips_comparisons = true;
                // Only a model whose steps make the comparisons has this bound.
                let _ = self.set_bound(NO_COMPARISONS, 1);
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

    fn open(&mut self, open: OpenCheck) {
        self.open = Some(open);
    }

    fn defer_audits(&mut self) {
        self.defers_audits = true;
    }
}

/// Provides a model under given settings.
#[derive(Clone)]
pub(super) enum Source {
    OnDemand(Arc<dyn Fn() -> Erased + Send + Sync>),
    /// A model that was passed by value. It is reconfigured in place, because models need not be `Clone`.
    Shared(Arc<Mutex<Configured>>),
}

type Erased = (Arc<dyn DynModel>, Options);

/// A model with the settings that were applied to it.
#[derive(Clone)]
pub(super) struct Configured {
    pub(super) model: Arc<dyn DynModel>,
    options: Options,
    settings: Settings,
    /// Whether the model accepted the last setting.
    accepted: Result<(), String>,
}

impl Source {
    pub(super) fn shared(erased: Erased) -> Self {
        Source::Shared(Arc::new(Mutex::new(Configured::new(erased))))
    }

    pub(super) fn configured(&self, settings: &Settings) -> Configured {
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
