//! Resolves names to systems, models and variants.

use concord_search::counterexample::format::CORRECT;

use super::{Subject, System};

/// One model with the variants that a name selects.
pub struct Target {
    pub system: &'static System,
    pub subject: Box<dyn Subject>,
    /// The selected variants, with `None` first if the correct model is selected.
    pub variants: Vec<Option<&'static str>>,
    /// Whether the name selected exactly one variant, or only the correct model.
    pub is_exact: bool,
}

/// Returns the models that `name` selects, or `None` if the name is unknown.
///
/// A name is `system` for all its models, `system/model`, or `system/model@variant`, where `@correct` is the correct
/// model.
pub fn resolve(systems: &'static [System], name: &str) -> Option<Vec<Target>> {
    Target::resolve(systems, DECLARED, name)
}

/// Returns the models whose system and model names `is_model` accepts, with the variants that `is_variant` accepts.
pub fn targets(
    systems: &'static [System],
    is_model: impl Fn(&str, &str) -> bool,
    is_variant: impl Fn(&str) -> bool,
) -> Vec<Target> {
    Target::matching(systems, DECLARED, &is_model, &is_variant)
}

/// Returns every name that [`resolve`] accepts, except those with `@correct`.
pub fn names(systems: &[System]) -> Vec<String> {
    Target::names(systems, DECLARED)
}

/// Builds the models of a system. Unlike [`System::models`], it can capture values.
pub(super) type Models<'a> = &'a dyn Fn(&System) -> Vec<Box<dyn Subject>>;

pub(super) const DECLARED: Models<'_> = &|system| (system.models)();

// For `concord-cli`; not part of the public API.
#[doc(hidden)]
impl Target {
    /// Returns the models that `name` selects, like [`resolve`], but builds each system's models with `models`.
    pub fn resolve(
        systems: &'static [System],
        models: Models<'_>,
        name: &str,
    ) -> Option<Vec<Self>> {
        let (model, variant) = match name.split_once('@') {
            Some((model, variant)) => (model, Some(variant)),
            None => (name, None),
        };
        let mut targets = Self::matching(
            systems,
            models,
            &|system, known| known == model || (variant.is_none() && system == name),
            &|known| variant.is_none_or(|variant| variant == known),
        );
        for target in &mut targets {
            target.is_exact = variant.is_some();
        }
        (!targets.is_empty()).then_some(targets)
    }

    /// Returns the models and variants that the predicates accept, like [`targets`], but builds each system's models
    /// with `models`.
    pub fn matching(
        systems: &'static [System],
        models: Models<'_>,
        is_model: &dyn Fn(&str, &str) -> bool,
        is_variant: &dyn Fn(&str) -> bool,
    ) -> Vec<Self> {
        let mut targets = Vec::new();
        for system in systems {
            for subject in models(system) {
                let mut variants = vec![None];
                variants.extend(subject.faults().iter().map(|fault| Some(fault.name)));
                let is_wanted = is_model(system.name, subject.name());
                variants.retain(|variant| is_wanted && is_variant(variant.unwrap_or(CORRECT)));
                if !variants.is_empty() {
                    targets.push(Target {
                        system,
                        subject,
                        variants,
                        is_exact: false,
                    });
                }
            }
        }
        targets
    }

    /// Returns every valid name, like [`names()`], but builds each system's models with `models`.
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
}
