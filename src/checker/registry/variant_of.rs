//! Variants as changes to a correct model.

use super::{Status, Variant};

/// Turns the correct model into a variant.
type Mutation<M> = Box<dyn Fn(&mut M) + Send + Sync>;

/// A variant of a model of type `M`, with the function that derives it from the correct model.
pub struct VariantOf<M> {
    pub(crate) variant: Variant,
    pub(crate) make: Mutation<M>,
}

impl<M> VariantOf<M> {
    /// Creates a variant from its documentation. `make` modifies the correct model of the quick budget.
    pub fn new(variant: Variant, make: impl Fn(&mut M) + Send + Sync + 'static) -> Self {
        VariantOf {
            variant,
            make: Box::new(make),
        }
    }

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
        Self::new(
            Variant::upstream(name, ids, violates, status, statement),
            make,
        )
    }

    /// Creates a variant with a seeded bug. `make` modifies the correct model of the quick budget.
    pub fn mutant(
        name: &'static str,
        violates: &'static [&'static str],
        statement: &'static str,
        make: impl Fn(&mut M) + Send + Sync + 'static,
    ) -> Self {
        Self::new(Variant::mutant(name, violates, statement), make)
    }
}
