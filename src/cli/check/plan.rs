//! Selects the runs of a check, and applies the flags to their models.

use anyhow::{Result, anyhow, ensure};
use concord_checker::engine::OpenCheck;
use concord_checker::registry::{Budget, CheckOptions, Named, Subject};

use super::Check;
use crate::Console;
use crate::options::{BoundChange, BudgetName, MethodName};
use crate::registry::{Registry, Selected, open, set_options, skip_comparisons};
use crate::text::counted;

/// The runs that the flags select, ready to execute.
pub(super) struct Plan {
    pub(super) check: Check,
    pub(super) registry: Registry,
    pub(super) selected: Vec<Selected>,
    /// The names of the runs that `--no-comparisons` has skipped, if that flag was given.
    pub(super) skipped: Option<Vec<String>>,
    pub(super) refused: Vec<Refused>,
}

/// A model, and a bound that does not change it.
type Refused = (&'static str, BoundChange);

impl Plan {
    pub(super) fn run_count(&self) -> usize {
        self.selected.iter().map(|it| it.variants.len()).sum()
    }
}

impl Check {
    /// Selects the runs, and configures their models. Fails if a flag applies to none of them.
    pub(super) fn plan(mut self, registry: &Registry, console: &mut Console<'_>) -> Result<Plan> {
        let budget = self.budget.budget();
        let mut registry = registry.clone();
        if self.may_stop {
            registry.named = registry.named.into_iter().map(Named::may_stop).collect();
        }
        let mut selected = registry.select(&self.names, self.which())?;
        if let Some(job) = &self.job {
            job.select(&mut selected);
        }
        let subjects = selected.iter().map(|it| &it.subject);
        let with_variants = subjects.filter(|it| !it.faults().is_empty());
        self.with_variants = with_variants.map(|it| it.name().to_owned()).collect();
        let refused = self.change_bounds(&registry, &mut selected, console)?;
        set_options(&mut selected, &self.options(), budget)?;
        let skipped = if self.no_comparisons {
            Some(skip_comparisons(&mut selected, budget)?)
        } else {
            None
        };
        self.reduce(&mut selected)?;
        // The runs are divided only now, so that the shards get equal numbers of those that remain.
        if let Some(partition) = self.partition {
            partition.take(&mut selected);
            ensure!(
                !selected.is_empty(),
                "no run is selected: this partition is empty; use fewer partitions"
            );
        }
        let settings = OpenCheck {
            budget: self.timeout,
            max_states: self.limits(console).max_states,
            seed: self.seed,
        };
        open(&mut selected, settings);
        // An audit that follows its run takes no time from the searches. The processes of a distributed search must
        // agree on its result, so they audit within the run.
        if !self.is_distributed() {
            for Selected { subject, .. } in &mut selected {
                subject.defer_audits();
            }
        }
        Ok(Plan {
            check: self,
            registry,
            selected,
            skipped,
            refused,
        })
    }

    /// Applies `--bound`. Fails if no selected model has one of the bounds.
    fn change_bounds(
        &self,
        registry: &Registry,
        selected: &mut [Selected],
        console: &mut Console<'_>,
    ) -> Result<Vec<Refused>> {
        let mut refused = Vec::new();
        for change @ BoundChange { name, to } in &self.bound {
            let mut objections = Vec::new();
            for selected in selected.iter_mut() {
                let model = selected.subject.name();
                if let Err(why) = selected.subject.set_bound(name, *to) {
                    objections.push(format!("{model}: {why}"));
                } else if self.budget == BudgetName::Full && is_ignored_in_full(selected, name) {
                    objections.push(format!("{model}: --budget full ignores it"));
                } else {
                    continue;
                }
                refused.push((model, change.clone()));
            }
            if objections.len() == selected.len() {
                return Err(change.refusal(selected[0].subject.name(), &objections[0], registry));
            }
            if let Some(first) = objections.first() {
                let left = counted(objections.len(), "model");
                console.note(format_args!(
                    "--bound {name}={to} does not change {left}; {first}"
                ));
            }
        }
        Ok(refused)
    }

    fn options(&self) -> CheckOptions {
        let mut options = CheckOptions::default();
        options.only.clone_from(&self.property);
        options.no_deadlock = self.deadlock;
        options.fail_fast = self.fail_fast;
        options.strict = self.strict;
        options.allow.clone_from(&self.allowed.names);
        options.exact = self.exact;
        options.trust_hash = self.trust_hash;
        options.fingerprint_seed = self.fingerprint_seed;
        options.wide_fingerprints = self.wide_fingerprints;
        options.method = self.method.map(MethodName::method);
        options
    }

    /// Applies `--safety-only` and `--symmetry`, and removes the runs that the remaining properties cannot decide.
    fn reduce(&self, selected: &mut Vec<Selected>) -> Result<()> {
        for Selected { subject, variants } in selected.iter_mut() {
            for (reduction, flag) in self.reductions() {
                let reduced = subject.reduce(reduction, self.budget.budget());
                reduced.map_err(|why| {
                    anyhow!("{flag} cannot be used for {}: {why}", subject.name())
                })?;
            }
            variants.retain(|variant| self.can_decide(&**subject, *variant));
        }
        selected.retain(|selected| !selected.variants.is_empty());
        ensure!(
            !selected.is_empty(),
            if self.property.is_empty() {
                "nothing is selected: these variants violate only liveness properties"
            } else {
                "nothing is selected: the selected properties decide none of these runs"
            }
        );
        Ok(())
    }

    /// Returns whether `--property` and `--safety-only` leave a property that decides a run. For a variant, that must be
    /// one that it is expected to violate.
    fn can_decide(&self, subject: &dyn Subject, variant: Option<&str>) -> bool {
        let variant_doc = subject.faults().iter().find(|it| Some(it.name) == variant);
        let is_narrowed = !self.property.is_empty() || self.safety_only && variant_doc.is_some();
        if !is_narrowed {
            return true;
        }
        let properties = subject.claims(variant, self.budget.budget());
        properties.iter().any(|property| {
            let is_skipped = self.safety_only && property.kind.is_liveness();
            // The list also has the invariants that the named properties require, and those decide nothing.
            let is_named =
                self.property.is_empty() || self.property.iter().any(|name| name == property.name);
            let is_expected = variant_doc.is_none_or(|it| it.violates.contains(&property.name));
            !is_skipped && is_named && is_expected
        })
    }
}

/// Returns whether the full model is checked without a bound for which `set_bound` has just succeeded. That call tries
/// the bound only on the quick model, so a different value in the full one means that it has no effect there.
fn is_ignored_in_full(selected: &Selected, bound: &str) -> bool {
    let value = |budget| selected.subject.bounds(budget).remove(bound);
    // Only the correct model, which is `None`, has a full form. A variant is the same under both budgets.
    selected.variants.contains(&None) && value(Budget::Full) != value(Budget::Quick)
}
