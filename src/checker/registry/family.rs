//! Variants as changes to a correct model, and adapters for [`Checkable`] models.

use std::borrow::Cow;

use super::named::{Named, model_with};
use super::subject::Registered;
use super::{Budget, Property, Status, Subject, Variant};
use crate::engine::check::Check;
use crate::model::{Checkable, Stated};

/// A typed model with its variants, which `build` creates by name.
///
/// Prefer [`model_with`], where each variant's name is written only once.
pub struct Family<M: Checkable> {
    /// The model's name, as in `concord check counter/replicated`.
    pub name: &'static str,
    /// The documentation of every property of the model and its variants.
    pub properties: Vec<Property>,
    /// The documentation of every variant.
    pub faults: Vec<Variant>,
    /// Builds the correct model (`None`) or a variant.
    pub build: fn(Option<&str>, Budget) -> M,
}

/// Turns the correct model into a variant.
type Mutation<M> = Box<dyn Fn(&mut M) + Send + Sync>;

/// A variant of a model of type `M`, with the function that derives it from the correct model.
pub struct VariantOf<M> {
    pub(super) variant: Variant,
    pub(super) make: Mutation<M>,
}

impl<M> VariantOf<M> {
    /// Creates a variant that reproduces known defects, as [`Variant::upstream`] does. `make` modifies the correct
    /// model of the quick budget.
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

    /// Creates a variant with a seeded bug. `make` modifies the correct model of the quick budget.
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

    /// Replaces the properties that the variant must violate.
    #[must_use]
    pub fn violating(mut self, violates: &'static [&'static str]) -> Self {
        self.variant.violates = violates;
        self
    }

    /// Returns the variant's documentation.
    #[must_use]
    pub fn variant(&self) -> &Variant {
        &self.variant
    }
}

/// Registers a [`Checkable`] model with its variants. Shorthand for [`model_with`] on [`Check::declared`] and
/// [`Check::documented`].
pub fn family<M: Checkable>(
    name: &'static str,
    correct: fn(Budget) -> M,
    properties: fn(&M) -> Vec<Stated<M>>,
    variants: Vec<VariantOf<M>>,
) -> Box<dyn Subject> {
    let check = move |budget| Check::declared(correct(budget)).documented(properties);
    model_with(name, check, variants).into()
}

impl<M: Checkable> Registered for Family<M> {
    fn documented(&self) -> (&'static str, &[Property], &[Variant]) {
        (self.name, &self.properties, &self.faults)
    }

    fn named(&self) -> Cow<'_, Named> {
        let build = self.build;
        let variants = self.faults.iter().map(|&variant| VariantOf {
            variant,
            make: Box::new(move |model| *model = build(Some(variant.name), Budget::Quick)),
        });
        let check = move |budget| Check::declared(build(None, budget));
        let mut named = model_with(self.name, check, variants.collect());
        named.properties.clone_from(&self.properties);
        Cow::Owned(named)
    }
}
