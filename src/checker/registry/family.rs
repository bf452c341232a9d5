//! Variants as changes to a correct model, and adapters for [`Checkable`] models.

use std::borrow::Cow;

use super::named::{Named, model_with};
use super::subject::Registered;
use super::{Budget, Property, Status, Subject, Variant};
use crate::engine::check::Check;
use crate::model::{Checkable, Stated};

/// A typed model with its variants, joined by their names.
///
/// Prefer [`model_with`], which needs no name twice.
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
    pub(super) variant: Variant,
    pub(super) make: Make<M>,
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

/// Shorthand for [`model_with`] on [`Check::declared`] and [`Check::documented`].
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
