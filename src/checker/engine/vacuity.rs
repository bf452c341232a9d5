//! Errors and warnings for checks that prove nothing, or less than they seem to.

use concord_search::bfs::Explored;
use concord_search::invalid::refuse;
use concord_search::model::{COMPUTABLE, Declared, Description, Kind, PropertyInfo};

use super::findings::{Findings, Job};
use super::report::{Run, Strategy};
use super::simulation::Walks;

/// The name of the pseudo-property that is reported as violated when a strict check has warnings.
pub(super) const NO_WARNINGS: &str = "no_warnings";

/// Rejects an invalid model, or a variant that expects a violation of an unknown or `sometimes` property.
pub(super) fn validate(model: &Description<'_>, job: Job<'_>) {
    let schema = model.schema();
    if let Some(why) = model.mistake() {
        refuse(why);
    }
    let is_reserved = |p: &PropertyInfo| p.doc.name == NO_WARNINGS;
    if model.options.denies_warnings && schema.properties.iter().any(is_reserved) {
        refuse(format_args!("two properties are named `{NO_WARNINGS}`"));
    }
    let (variant, violates) = job.variant.unwrap_or_default();
    for name in violates {
        // A variant stays valid if this check leaves out the property that it violates.
        let mut all = schema
            .properties
            .iter()
            .chain(&schema.skipped)
            .chain(&schema.omitted);
        let why = match all.find(|p| p.doc.name == *name).map(|p| p.kind) {
            // The checker adds `COMPUTABLE` itself, so no model declares it.
            None if *name != COMPUTABLE => "which is not one of its properties",
            Some(Kind::Sometimes) => "but no path violates a `sometimes`",
            _ => continue,
        };
        refuse(format_args!(
            "variant `{variant}` must violate `{name}`, {why}"
        ));
    }
}

/// Returns the warnings that a search may be vacuous. A variant gets none, because it passes only with a
/// counterexample.
pub(super) fn warnings(model: &Description<'_>, explored: &Explored, run: &Run) -> Vec<String> {
    let mut warnings = Vec::new();
    // Premises are listed among the properties, but get no verdict.
    if run.is_correct() && model.properties.len() == model.premises.len() {
        warnings.push("no property is checked".to_owned());
    }
    if !run.is_correct() {
        return warnings;
    }
    // An incomplete search may lack a trigger, a fault or an action only because it ended early.
    if !run.complete {
        warnings.extend_from_slice(&model.schema().certain_warnings);
        return warnings;
    }
    for (property, trigger) in model.properties.iter().zip(&explored.found) {
        if property.kind == Kind::LeadsTo && trigger.is_none() {
            warnings.push(format!(
                "`{}` is never triggered: its premise holds in no state",
                property.doc.name
            ));
        }
        if property.is_transition && run.transitions == 0 {
            warnings.push(format!(
                "`{}` constrains no transition: the model has none",
                property.doc.name
            ));
        }
    }
    warnings.extend(unwitnessed(model, run, &|index| {
        let is_ahead = explored.ahead.reached & model.compiled.claims[index].mask() != 0;
        explored.found[index].is_none() && !is_ahead
    }));
    warnings.extend(
        model
            .model
            .declared()
            .map_or_else(Vec::new, |it| it.warnings()),
    );
    warnings
}

/// Returns the warnings for the premises that a run has not reached, and for the faults and actions that it has not
/// taken. `is_unreached` takes the index of a premise among the model's properties.
pub(super) fn unwitnessed(
    model: &Description<'_>,
    run: &Run,
    is_unreached: &dyn Fn(usize) -> bool,
) -> Vec<String> {
    let mut warnings = Vec::new();
    for (index, warning) in model.premises.clone().zip(&model.schema().premises) {
        if is_unreached(index) {
            warnings.push(warning.clone());
        }
    }
    let declared = model.model.declared();
    for (bound, kinds) in declared.map_or_else(Vec::new, |it| it.requested_faults()) {
        if !kinds.iter().any(|kind| run.has_taken(kind)) {
            let budget = run.bounds.get(bound).map(|budget| format!("={budget}"));
            let budget = budget.unwrap_or_default();
            warnings.push(format!("fault never injected: {bound}{budget}"));
        }
    }
    let untaken = run.actions.iter().filter(|(_, count)| **count == 0);
    let untaken: Vec<_> = untaken.map(|(kind, _)| kind.as_str()).collect();
    if !untaken.is_empty() {
        warnings.push(format!("actions never taken: {}", untaken.join(", ")));
    }
    warnings
}

/// Returns the warning for a property that every walk has left undecided.
pub(super) fn undecided(property: &str, advice: Option<&str>) -> String {
    let reason = advice.unwrap_or("each has reached a bound first");
    format!("no walk has decided `{property}`, because {reason}")
}

impl Findings {
    /// Returns the warnings of the check, or those of the walks if there was no search.
    pub(super) fn warnings_mut(&mut self) -> Option<&mut Vec<String>> {
        match &mut self.assurance {
            Some(assurance) => Some(&mut assurance.warnings),
            None => Some(&mut self.sampled.as_mut()?.warnings),
        }
    }

    /// Warns if all methods of a plan together have exercised nothing, and then fails a strict check.
    pub(super) fn warn_if_empty(&mut self, model: &Description<'_>, walks: Walks) {
        if self.is_aborted() || self.has_violation() || !self.run.is_correct() {
            return;
        }
        let mut new = Vec::new();
        let mut has_walks = false;
        if let Some(sampled) = &mut self.sampled {
            new.append(&mut sampled.warnings);
            has_walks = sampled.walks > 0;
        }
        // An incomplete search may lack a success only because it ended early.
        if let Some(simulator) = &model.schema().simulator
            && (self.run.complete || has_walks)
        {
            new.extend(simulator.warnings(&self.activity, self.run.complete));
        }
        if let Some(warnings) = self.warnings_mut() {
            warnings.append(&mut new);
        }
        // The warnings of a sample count only once it is known to be complete.
        if !walks.is_sample {
            let mut methods = [Strategy::Pairs, Strategy::Simulation].into_iter();
            let method = methods.find(|method| self.run.is_by(*method));
            self.deny_warnings(model, method.unwrap_or(Strategy::Search));
        }
    }
}

/// Returns the restrictions of a run: those of the model, and the properties that were left out.
pub(super) fn restrictions(model: &Description<'_>, run: &Run) -> Vec<String> {
    let own = |declared: &dyn Declared| declared.restrictions(&|kind| run.has_taken(kind));
    with_own_restrictions(model, model.model.declared().map_or_else(Vec::new, own))
}

/// Appends the restrictions that the check adds to those of its model.
pub(super) fn with_own_restrictions(
    model: &Description<'_>,
    mut restrictions: Vec<String>,
) -> Vec<String> {
    let schema = model.schema();
    for revealed in schema.diagnostics.iter().flat_map(|it| it.restrictions()) {
        // A prover reports those of its own steps.
        if !restrictions.contains(&revealed) {
            restrictions.push(revealed);
        }
    }
    restrictions.extend(schema.restrictions.iter().cloned());
    if !schema.skipped.is_empty() {
        restrictions.push("only the selected properties".to_owned());
    }
    if model.options.safety_only && schema.properties.iter().any(|p| p.kind.is_liveness()) {
        restrictions.push("no liveness properties".to_owned());
    }
    restrictions
}
