//! Resolves names to systems, models and variants.

use concord_search::counterexample::format::CORRECT;

use super::{Subject, System};

/// One model with the variants that a name selects.
pub struct Target {
    pub subject: Box<dyn Subject>,
    /// The selected variants, with `None` first if the correct model is selected.
    pub variants: Vec<Option<&'static str>>,
}

/// Builds the models of a system. Unlike [`System::models`], it can capture values.
pub type Models<'a> = &'a dyn Fn(&System) -> Vec<Box<dyn Subject>>;

/// Builds only the models that a system declares.
pub const DECLARED: Models<'_> = &|system| (system.models)();

/// Returns the models that `name` selects, or `None` if the name is unknown.
///
/// A name is `system` for all its models, `system/model`, or `system/model@variant`, where `@correct` is the correct
/// model.
pub fn resolve(systems: &[System], models: Models<'_>, name: &str) -> Option<Vec<Target>> {
    let (model, variant) = match name.split_once('@') {
        Some((model, variant)) => (model, Some(variant)),
        None => (name, None),
    };
    let is_named = |system: &str, known: &str| known == model || system == name;
    // A program's own models have no systems, but their names can have the form `system/model` too.
    let is_prefix = |_: &str, known: &str| known.split_once('/').is_some_and(|(it, _)| it == name);
    let is_variant = |known: &str| variant.is_none_or(|variant| variant == known);
    let mut found = targets(systems, models, &is_named, &is_variant);
    if found.is_empty() {
        found = targets(systems, models, &is_prefix, &is_variant);
    }
    (!found.is_empty()).then_some(found)
}

/// Returns the models whose system and model names `is_model` accepts, with the variants that `is_variant` accepts.
pub fn targets(
    systems: &[System],
    models: Models<'_>,
    is_model: &dyn Fn(&str, &str) -> bool,
    is_variant: &dyn Fn(&str) -> bool,
) -> Vec<Target> {
    let mut targets = Vec::new();
    for system in systems {
        for subject in models(system) {
            let mut variants = vec![None];
            variants.extend(subject.faults().iter().map(|fault| Some(fault.name)));
            let is_wanted = is_model(system.name, subject.name());
            variants.retain(|variant| is_wanted && is_variant(variant.unwrap_or(CORRECT)));
            if !variants.is_empty() {
                targets.push(Target { subject, variants });
            }
        }
    }
    targets
}

/// Returns every name that [`resolve`] accepts, except those with `@correct`.
pub fn names(systems: &[System], models: Models<'_>) -> Vec<String> {
    let mut names = Vec::new();
    for system in systems {
        names.push(system.name.to_owned());
        for subject in models(system) {
            names.push(subject.name().to_owned());
            let faults = subject.faults().iter();
            names.extend(faults.map(|fault| format!("{}@{}", subject.name(), fault.name)));
        }
    }
    names
}
