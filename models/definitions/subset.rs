//! Selects properties and variants by name, for models that run an existing protocol on another workload.

use stateright::Model;

use crate::checker::Stated;
use crate::registry::VariantOf;

/// Returns the named properties and their witnesses.
pub(crate) fn properties<M: Model>(mut all: Vec<Stated<M>>, names: &[&str]) -> Vec<Stated<M>> {
    let is_named = |property: &Stated<M>| names.contains(&property.claim.name);
    let named = all.iter().filter(|property| is_named(property));
    let witnesses: Vec<&str> = named.filter_map(|property| property.witness).collect();
    all.retain(|property| is_named(property) || witnesses.contains(&property.claim.name));
    all
}

/// Returns the named variants, each with the properties that it must violate.
pub(crate) fn variants<M>(
    all: Vec<VariantOf<M>>,
    violations: &[(&str, &'static [&'static str])],
) -> Vec<VariantOf<M>> {
    let select = |variant: VariantOf<M>| {
        let name = variant.variant().name;
        let (_, violates) = violations.iter().find(|(wanted, _)| *wanted == name)?;
        Some(variant.violating(violates))
    };
    all.into_iter().filter_map(select).collect()
}
