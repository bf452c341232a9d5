//! Typed models with their variants, before their types are erased.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use serde_json::Value;

use crate::check::panicked;
use crate::checker::{
    self, Backend, Bounds, Checkable, Counterexample, Disk, Drawing, Erased, Explanation,
    FairKinds, IN_MEMORY, Job, Limits, Observer, Outcome, Peer, Picture, Plan, Process,
    Reproduction, Rerun, SearchError, Simulated, Stated, Trial, Walk, Walks,
};
use crate::conformance::Specification;

use super::{Budget, Claimed, FIXED, Property, Reduction, Status, Subject, Variant, variant_of};

/// A typed model with its variants, joined by their names.
///
/// [`family()`] needs no names twice.
pub struct Family<M: Checkable> {
    /// Name as in `concord check counter/replicated`.
    pub name: &'static str,
    /// Documentation of every claim of every variant.
    pub properties: Vec<Property>,
    /// The variants.
    pub faults: Vec<Variant>,
    /// Builds the correct model (`None`) or a variant.
    pub build: fn(Option<&str>, Budget) -> M,
}

/// Turns the correct model into a variant.
type Make<M> = Box<dyn Fn(&mut M) + Send + Sync>;

/// A variant of a model of type `M`, and how it is made of the correct one.
pub struct VariantOf<M> {
    variant: Variant,
    make: Make<M>,
}

impl<M> VariantOf<M> {
    /// A variant that stands for known defects, as [`Variant::upstream`], and what is changed in the correct
    /// model within quick bounds.
    pub fn upstream(
        name: &'static str,
        ids: &'static [&'static str],
        violates: &'static [&'static str],
        status: Status,
        statement: &'static str,
        make: impl Fn(&mut M) + Send + Sync + 'static,
    ) -> Self {
        VariantOf {
            variant: Variant::upstream(name, ids, violates, status, statement),
            make: Box::new(make),
        }
    }

    /// A variant of our own, likewise.
    pub fn mutant(
        name: &'static str,
        violates: &'static [&'static str],
        statement: &'static str,
        make: impl Fn(&mut M) + Send + Sync + 'static,
    ) -> Self {
        VariantOf {
            variant: Variant::mutant(name, violates, statement),
            make: Box::new(make),
        }
    }

    /// The same variant where it violates other properties.
    #[must_use]
    pub fn violating(mut self, violates: &'static [&'static str]) -> Self {
        self.variant.violates = violates;
        self
    }

    /// What is said of it.
    #[must_use]
    pub fn variant(&self) -> &Variant {
        &self.variant
    }
}

/// What [`family()`] makes.
struct Varied<M: Checkable> {
    name: &'static str,
    correct: fn(Budget) -> M,
    stated: fn(&M) -> Vec<Stated<M>>,
    properties: Vec<Property>,
    variants: Vec<Variant>,
    makes: Vec<Make<M>>,
    /// Bounds that differ from those of the budgets.
    changed: Vec<(String, u64)>,
    reductions: Vec<Reduction>,
}

/// A model with its variants. Each property, and each variant, is said in one place.
///
/// `properties` are those that the model claims, by [`checker::claims()`].
pub fn family<M: Checkable>(
    name: &'static str,
    correct: fn(Budget) -> M,
    properties: fn(&M) -> Vec<Stated<M>>,
    variants: Vec<VariantOf<M>>,
) -> Box<dyn Subject> {
    let stated = properties(&correct(Budget::Quick)).into_iter();
    let claimed = stated.filter(Stated::is_claimed);
    let (variants, makes) = variants
        .into_iter()
        .map(|variant| (variant.variant, variant.make))
        .unzip();
    Box::new(Varied {
        name,
        correct,
        stated: properties,
        properties: claimed.map(|stated| property(&stated)).collect(),
        variants,
        makes,
        changed: Vec::new(),
        reductions: Vec::new(),
    })
}

fn property<M: Checkable>(stated: &Stated<M>) -> Property {
    Property {
        name: stated.claim.name,
        id: stated.id,
        statement: stated.statement,
        witness: stated.witness,
    }
}

/// A name, a type and what is made of it.
#[doc(hidden)]
pub trait Typed: Send + Sync {
    type Model: Checkable;

    fn documented(&self) -> (&'static str, &[Property], &[Variant]);

    /// The correct model, or the variant at this place. A variant has to be caught, and is within quick
    /// bounds: larger ones would add time only.
    fn build(&self, variant: Option<usize>, budget: Budget) -> Self::Model;

    /// What is documented of a claim; some are made by variants alone.
    fn property(&self, _model: &Self::Model, name: &str) -> Option<Property> {
        let mut properties = self.documented().1.iter();
        properties.find(|known| known.name == name).copied()
    }

    /// Remembers that a bound is another one. None of a model that cannot.
    fn change(&mut self, _bound: &str, _to: u64) -> Option<()> {
        None
    }

    /// Remembers a reduction, likewise.
    fn add_reduction(&mut self, _reduction: Reduction) -> Option<()> {
        None
    }

    fn reductions(&self) -> &[Reduction] {
        &[]
    }
}

impl<M: Checkable> Typed for Family<M> {
    type Model = M;

    fn documented(&self) -> (&'static str, &[Property], &[Variant]) {
        (self.name, &self.properties, &self.faults)
    }

    fn build(&self, variant: Option<usize>, budget: Budget) -> M {
        match variant {
            Some(variant) => (self.build)(Some(self.faults[variant].name), Budget::Quick),
            None => (self.build)(None, budget),
        }
    }
}

impl<M: Checkable> Typed for Varied<M> {
    type Model = M;

    fn documented(&self) -> (&'static str, &[Property], &[Variant]) {
        (self.name, &self.properties, &self.variants)
    }

    fn build(&self, variant: Option<usize>, budget: Budget) -> M {
        let mut model = match variant {
            Some(variant) => {
                let mut model = (self.correct)(Budget::Quick);
                self.makes[variant](&mut model);
                model
            }
            None => (self.correct)(budget),
        };
        for (bound, to) in &self.changed {
            // A variant may have no such bound, or need it as it is.
            let _ = checker::set_bound(&mut model, bound, *to);
        }
        model
    }

    fn property(&self, model: &M, name: &str) -> Option<Property> {
        let mut stated = (self.stated)(model).into_iter();
        Some(property(&stated.find(|stated| stated.claim.name == name)?))
    }

    fn change(&mut self, bound: &str, to: u64) -> Option<()> {
        self.changed.push((bound.to_owned(), to));
        Some(())
    }

    fn add_reduction(&mut self, reduction: Reduction) -> Option<()> {
        self.reductions.push(reduction);
        Some(())
    }

    fn reductions(&self) -> &[Reduction] {
        &self.reductions
    }
}

fn position(typed: &impl Typed, variant: &str) -> usize {
    let (name, _, variants) = typed.documented();
    let position = variants.iter().position(|known| known.name == variant);
    position.unwrap_or_else(|| panic!("{name} has no variant {variant}"))
}

fn model<T: Typed>(typed: &T, variant: Option<&str>, budget: Budget) -> T::Model {
    let variant = variant.map(|variant| position(typed, variant));
    typed.build(variant, budget)
}

/// The model on which a counterexample was found: within the bounds of a budget, or with some of them changed. Bounds
/// that the model did not have then, or has no longer, do not count.
fn model_of<T: Typed>(typed: &T, found: &Counterexample) -> Result<T::Model, Reproduction> {
    let variant = variant_of(found, typed)?;
    for budget in [Budget::Quick, Budget::Full] {
        let mut model = model(typed, variant, budget);
        let bounds = model.bounds();
        for (bound, to) in &found.bounds {
            if bounds.get(bound) != Some(to)
                && let Some(to) = to.as_u64()
            {
                // If it cannot be, the bounds still differ.
                let _ = checker::set_bound(&mut model, bound, to);
            }
        }
        let bounds = model.bounds();
        let is_same = |(bound, to)| bounds.get(bound).is_none_or(|now| now == to);
        if found.bounds.iter().all(is_same) {
            return Ok(model);
        }
    }
    let name = typed.documented().0;
    let why = format!("{name} has these bounds under no budget");
    Err(Reproduction::unusable(why))
}

fn claimed(model: &impl Checkable) -> Vec<Claimed> {
    let claims = model.claims().into_iter();
    claims
        .map(|claim| Claimed {
            name: claim.name,
            kind: claim.goal.kind(),
            fairness: FairKinds::of(&claim.goal, claim.fairness),
        })
        .collect()
}

fn job(typed: &impl Typed, variant: Option<&str>) -> Job<'static> {
    let (name, _, variants) = typed.documented();
    let variant = variant.map(|variant| &variants[position(typed, variant)]);
    Job {
        model: name,
        variant: variant.map(|variant| (variant.name, variant.violates)),
    }
}

fn check(
    typed: &impl Typed,
    variant: Option<&str>,
    budget: Budget,
    limits: &Limits,
    backend: &Backend,
    observer: &dyn Observer,
) -> Result<Outcome, SearchError> {
    let mut model = model(typed, variant, budget);
    if typed.reductions().contains(&Reduction::Symmetry) {
        // A variant may have none.
        let _ = model.use_symmetry();
    }
    let job = job(typed, variant);
    let search = || {
        let (mut plan, mut violates) = (
            Plan::new(&model),
            job.variant
                .map_or(Vec::new(), |(_, violates)| violates.to_vec()),
        );
        if typed.reductions().contains(&Reduction::SafetyOnly) {
            plan = Plan::of_safety(&model);
            violates.retain(|name| plan.claims.iter().any(|claim| claim.name == *name));
        }
        let variant = job.variant.map(|(name, _)| (name, &*violates));
        checker::check_with(&plan, Job { variant, ..job }, limits, backend, observer)
    };
    catch_unwind(AssertUnwindSafe(search)).unwrap_or_else(|panic| {
        let bounds = model.bounds();
        let claims = claimed(&model);
        let model = Erased::new(model);
        let outcome = panicked::panicked(model, bounds, claims, job, limits, observer);
        Ok(outcome.unwrap_or_else(|| resume_unwind(panic)))
    })
}

impl<T: Typed> Subject for T {
    fn name(&self) -> &'static str {
        self.documented().0
    }

    fn bounds(&self, budget: Budget) -> Bounds {
        self.build(None, budget).bounds()
    }

    fn properties(&self) -> &[Property] {
        self.documented().1
    }

    fn faults(&self) -> &[Variant] {
        self.documented().2
    }

    fn claims(&self, variant: Option<&str>, budget: Budget) -> Vec<Claimed> {
        claimed(&model(self, variant, budget))
    }

    fn check(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Outcome {
        check(self, variant, budget, limits, &Backend::Memory, observer).expect(IN_MEMORY)
    }

    fn check_distributed(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        process: &Process,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        check(
            self,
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
        check(
            self,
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
        let (model, job) = (model(self, variant, budget), job(self, variant));
        let walk = || checker::simulate(&model, job, walks, limits, observer);
        Some(
            catch_unwind(AssertUnwindSafe(walk)).unwrap_or_else(|panic| {
                let (bounds, claims) = (model.bounds(), claimed(&model));
                let again =
                    panicked::simulate(Erased::new(model), bounds, claims, job, walks, limits);
                again.unwrap_or_else(|| resume_unwind(panic))
            }),
        )
    }

    fn specification(&self, variant: Option<&str>, budget: Budget) -> Option<Specification> {
        Some(Specification::new(
            model(self, variant, budget),
            self.name(),
            variant,
        ))
    }

    fn rerun(&self, recorded: &Counterexample) -> Rerun {
        self.reproduce(recorded, None).into()
    }

    fn reproduce(
        &self,
        recorded: &Counterexample,
        explanation: Option<&Explanation>,
    ) -> Reproduction {
        match model_of(self, recorded) {
            Ok(model) if panicked::ends_in_panic(recorded) => {
                panicked::reproduce(Erased::new(model), recorded, explanation)
            }
            Ok(model) => checker::reproduce(&model, recorded, explanation),
            Err(unusable) => unusable,
        }
    }

    fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        let model = model_of(self, found).ok()?;
        let property = self.property(&model, &found.property);
        let explanation = match panicked::ends_in_panic(found) {
            true => panicked::explain(Erased::new(model), found),
            false => checker::explain_found(&model, found),
        };
        Some(explanation?.of_claim(property.as_ref()))
    }

    fn walk(
        &self,
        variant: Option<&str>,
        budget: Budget,
        beginning: usize,
        actions: &[Value],
    ) -> Result<Walk, String> {
        checker::walk(&model(self, variant, budget), beginning, actions)
    }

    fn set_bound(&mut self, bound: &str, to: u64) -> Result<(), String> {
        checker::set_bound(&mut model(self, None, Budget::Quick), bound, to)?;
        let name = self.documented().0;
        let cannot = || format!("the bounds of {name} cannot be changed");
        self.change(bound, to).ok_or_else(cannot)
    }

    fn reduce(&mut self, reduction: Reduction, budget: Budget) -> Result<(), String> {
        if reduction == Reduction::Symmetry {
            let mut model = model(self, None, budget);
            model.use_symmetry()?;
            if Plan::new(&model).has_liveness && !self.reductions().contains(&Reduction::SafetyOnly)
            {
                return Err(format!(
                    "{}, and the others with --safety-only",
                    checker::SYMMETRY_WITH_LIVENESS
                ));
            }
        }
        self.add_reduction(reduction)
            .ok_or_else(|| FIXED.to_owned())
    }

    fn trial(&self, variant: Option<&str>, budget: Budget, steps: &[Value]) -> Trial {
        checker::trial(&model(self, variant, budget), steps)
    }

    fn explore(&self, variant: Option<&str>, budget: Budget, address: &str) -> io::Result<()> {
        checker::explore(model(self, variant, budget), address)
    }

    fn graph(&self, variant: Option<&str>, budget: Budget, max_states: usize) -> Drawing {
        checker::draw(&model(self, variant, budget), max_states)
    }

    fn picture(
        &self,
        variant: Option<&str>,
        budget: Budget,
        max_states: usize,
        components: bool,
    ) -> Picture {
        checker::picture(&model(self, variant, budget), max_states, components)
    }

    fn shape(&self, variant: Option<&str>, budget: Budget) -> String {
        checker::shape(&model(self, variant, budget))
    }

    fn peer(&self, variant: Option<&str>, budget: Budget) -> Peer {
        checker::peer(model(self, variant, budget))
    }

    fn peer_with(&self, variant: Option<&str>, budget: Budget, threads: usize) -> Peer {
        checker::peer_with(model(self, variant, budget), threads)
    }

    fn peer_depth_first(&self, variant: Option<&str>, budget: Budget) -> Peer {
        checker::peer_depth_first(model(self, variant, budget))
    }
}
