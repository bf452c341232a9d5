//! Systems, models and variants by name.

use super::{Subject, System};
use crate::checker::CORRECT;

/// One model with the variants that a name selects.
pub struct Target {
    pub system: &'static System,
    pub subject: Box<dyn Subject>,
    /// `None` for the correct model, then its variants.
    pub variants: Vec<Option<&'static str>>,
    /// Whether the name selected one variant, or the correct model, by itself.
    pub is_exact: bool,
}

/// What `name` selects: every model of `system`, or `system/model`, or one variant of it by
/// `system/model@variant`, where `@correct` is the correct model. None if nothing has that name.
pub fn resolve(systems: &'static [System], name: &str) -> Option<Vec<Target>> {
    let (model, variant) = match name.split_once('@') {
        Some((model, variant)) => (model, Some(variant)),
        None => (name, None),
    };
    let targets = targets(
        systems,
        |system, known| known == model || (variant.is_none() && system == name),
        |known| variant.is_none_or(|variant| variant == known),
    );
    let exact = targets.into_iter().map(|target| Target {
        is_exact: variant.is_some(),
        ..target
    });
    let exact: Vec<_> = exact.collect();
    (!exact.is_empty()).then_some(exact)
}

/// The models that are wanted, by the names of their systems and their own, with the variants that are.
pub fn targets(
    systems: &'static [System],
    is_model: impl Fn(&str, &str) -> bool,
    is_variant: impl Fn(&str) -> bool,
) -> Vec<Target> {
    let mut targets = Vec::new();
    for system in systems {
        for subject in (system.models)() {
            if !is_model(system.name, subject.name()) {
                continue;
            }
            let mut variants = variants(&*subject);
            variants.retain(|variant| is_variant(variant.unwrap_or(CORRECT)));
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

/// Every name that [`resolve`] knows, `@correct` left out.
pub fn names(systems: &[System]) -> Vec<String> {
    let mut names = Vec::new();
    for system in systems {
        names.push(system.name.to_owned());
        for subject in (system.models)() {
            names.push(subject.name().to_owned());
            let faults = subject.faults().iter();
            names.extend(faults.map(|fault| format!("{}@{}", subject.name(), fault.name)));
        }
    }
    names
}

fn variants(subject: &dyn Subject) -> Vec<Option<&'static str>> {
    let faults = subject.faults().iter();
    std::iter::once(None)
        .chain(faults.map(|fault| Some(fault.name)))
        .collect()
}
