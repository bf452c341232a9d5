//! Errors and omissions of checks that prove nothing, or less than they seem to.

use concord_search::bfs::Explored;
use concord_search::invalid::refuse;
use concord_search::model::{COMPUTABLE, Declared, Description, Kind, Verdict};
use concord_search::omission::{self, Omission};
use concord_search::restriction::Restriction;
use concord_search::simulator::{Fact, Methods};

use super::findings::{Findings, Job};
use super::report::Run;

/// The name of a data type's `sometimes` property that two replicas were compared.
pub(crate) const COMPARED: &str = "replicas_compared";
/// The message of the omission for a check that has not reached [`COMPARED`].
pub(crate) const NOTHING_COMPARED: &str = "no two replicas were compared after an exchange; use at least 2 replicas, let \
    `ops` offer an operation, and let `apply` return a message, or allow `merges`, `deltas`, `requests` or `sessions`";

/// Rejects an invalid model, or a variant that expects a violation of an unknown or `sometimes` property.
pub(super) fn validate(model: &Description<'_>, job: Job<'_>) {
    let schema = model.schema();
    if let Some(why) = model.mistake() {
        refuse(why);
    }
    let (variant, violates) = job.variant.unwrap_or_default();
    for name in violates {
        // A variant stays valid if this check leaves out the property that it violates.
        let mut all = schema.properties.iter().chain(&schema.skipped);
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

/// Returns the omissions of a search so far. A variant has none, because it passes only with a counterexample.
pub(super) fn of_search(model: &Description<'_>, explored: &Explored, run: &Run) -> Vec<Omission> {
    let mut omissions = Vec::new();
    if !run.is_correct() {
        return omissions;
    }
    for (property, trigger) in model.properties.iter().zip(&explored.found) {
        if property.kind == Kind::LeadsTo && trigger.is_none() {
            omissions.push(untriggered(property.doc.name));
        }
        if property.is_transition && run.transitions == 0 {
            let why = "it constrains transitions, and the model has none; enable an action";
            omissions.push(Omission::vacuous(property.doc.name, why));
        }
    }
    // Data types and nodes say more precisely what has not happened.
    if run.states == 1 && model.schema().simulator.is_none() && model.schema().depth != Some(0) {
        let message = "the model never leaves its initial state; enable an action that changes it";
        omissions.push(Omission::new("no_change", message));
    }
    omissions.extend(unwitnessed(model, run, &|index| {
        !explored.is_decided(&model.compiled, index)
    }));
    let declared = model.model.declared();
    omissions.extend(declared.map_or_else(Vec::new, Declared::omissions));
    omissions
}

/// Returns the omissions for the premises that a run has not reached, and for the faults and actions that it has not
/// taken. `is_unreached` takes the index of a premise among the model's properties.
pub(super) fn unwitnessed(
    model: &Description<'_>,
    run: &Run,
    is_unreached: &dyn Fn(usize) -> bool,
) -> Vec<Omission> {
    let mut omissions = Vec::new();
    for (index, omission) in model.premises.clone().zip(&model.schema().premises) {
        if is_unreached(index) {
            omissions.push(omission.clone());
        }
    }
    let mut untaken = run.actions.clone();
    untaken.retain(|_, count| *count == 0);
    let declared = model.model.declared();
    for (bound, kinds) in declared.map_or_else(Vec::new, Declared::requested_faults) {
        if kinds.iter().any(|kind| run.has_taken(kind)) {
            continue;
        }
        let budget = run.bounds.get(bound).map(ToString::to_string);
        omissions.push(Omission::of_fault(bound, budget.unwrap_or_default()));
        // One name suffices for one cause, unless the model declares these kinds as requirements of their own.
        if !model.schema().is_strict {
            untaken.retain(|kind, _| !kinds.contains(&kind.as_str()));
        }
    }
    omissions.extend(untaken.keys().map(|kind| untaken_action(kind)));
    omissions
}

pub(super) fn untaken_action(kind: &str) -> Omission {
    Omission::new(
        format!("no_action:{kind}"),
        format!("the action `{kind}` is never taken; make it possible, or raise the bounds"),
    )
}

/// Returns the omission for a `sometimes` property that no state satisfies.
pub(crate) fn unreached(property: &str) -> Omission {
    let message = if property == COMPARED {
        NOTHING_COMPARED.to_owned()
    } else {
        format!("no state satisfies `{property}`; check the model, or raise the bounds")
    };
    Omission::new(format!("unreached:{property}"), message)
}

pub(crate) fn untriggered(property: &str) -> Omission {
    let why = "its premise holds in no state; check the premise, and the actions that lead to it";
    Omission::vacuous(property, why)
}

/// Returns the omission for a property that every walk has left undecided.
pub(super) fn undecided(property: &str, advice: Option<&str>) -> Omission {
    let reason = advice.unwrap_or("each has reached a bound first; raise the bounds or the depth");
    Omission::new(
        format!("undecided:{property}"),
        format!("no walk has decided `{property}`, because {reason}"),
    )
}

impl Findings {
    /// Adds omissions that only count once the search is complete, because it may lack something by ending early.
    pub(super) fn omit(&mut self, omissions: Vec<Omission>, is_complete: bool) {
        if is_complete {
            self.run.omissions.extend(omissions);
        } else {
            let names = omissions.into_iter().map(|omission| omission.name);
            self.run.pending.extend(names);
        }
    }

    /// Completes the omissions with those of all methods of a plan together, and marks the allowed ones.
    pub(super) fn conclude_omissions(&mut self, model: &Description<'_>) {
        if self.is_aborted() || !self.run.is_correct() {
            self.run.omissions.clear();
            return;
        }
        let schema = model.schema();
        let mut known = schema.omissions.clone();
        if self.properties.is_empty() {
            let message = "the check has no property; add one, such as an invariant";
            known.push(Omission::new("no_property", message));
        }
        self.run.omissions.splice(..0, known);
        for (verdict, is_complete) in [(Verdict::Unreached, true), (Verdict::Unknown, false)] {
            let properties = self.properties.iter();
            let unmet = properties
                .filter(|it| it.property.kind == Kind::Sometimes && it.verdict == verdict);
            let unmet = unmet.map(|it| unreached(it.property.doc.name)).collect();
            self.omit(unmet, is_complete);
        }
        if let Some(simulator) = &schema.simulator {
            let methods = Methods {
                is_exhaustive: self.run.complete,
                has_walks: self.run.sampled.as_ref().is_some_and(|it| it.walks > 0),
            };
            let omissions = simulator.omissions(&self.activity, methods);
            self.omit(omissions, methods.is_exhaustive || methods.has_walks);
        }
        // Walks go beyond the bounds of the search, so they can meet a case that it has not.
        self.run.omissions.retain(|omission| {
            let property = omission.name.strip_prefix("vacuous:");
            let is_constrained = |name: &str| {
                self.activity
                    .has(&Fact::Constrained(name.to_owned().into()))
            };
            !self.met.contains(&omission.message.as_str()) && !property.is_some_and(is_constrained)
        });
        omission::allow(&mut self.run.omissions, &schema.allowed);
    }
}

/// Returns the restrictions of a run: those of the model, and the properties that were left out.
pub(super) fn restrictions(model: &Description<'_>, run: &Run) -> Vec<Restriction> {
    let own = |declared: &dyn Declared| declared.restrictions(&|kind| run.has_taken(kind));
    with_own_restrictions(model, model.model.declared().map_or_else(Vec::new, own))
}

/// Appends the restrictions that the check adds to those of its model.
pub(super) fn with_own_restrictions(
    model: &Description<'_>,
    mut restrictions: Vec<Restriction>,
) -> Vec<Restriction> {
    let schema = model.schema();
    for revealed in schema.diagnostics.iter().flat_map(|it| it.restrictions()) {
        // A prover reports those of its own steps.
        if !restrictions.contains(&revealed) {
            restrictions.push(revealed);
        }
    }
    restrictions.extend(schema.restrictions.iter().cloned());
    if !schema.skipped.is_empty() {
        restrictions.push("only the selected properties".into());
    }
    if model.options.safety_only && schema.properties.iter().any(|p| p.kind.is_liveness()) {
        restrictions.push("no liveness properties".into());
    }
    restrictions
}
