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
    let targets = targets(
        systems,
        models,
        &|system, known| known == model || (variant.is_none() && system == name),
        &|known| variant.is_none_or(|variant| variant == known),
    );
    (!targets.is_empty()).then_some(targets)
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
