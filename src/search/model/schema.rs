//! The non-generic metadata of a model: its name, properties and bounds.

use std::collections::BTreeSet;
use std::iter::repeat_n;
use std::sync::Arc;

use super::declared::Declared;
use super::{
    Bounds, COMPUTABLE, Kind, NO_DEADLOCK, Property, PropertyInfo, Quantity, Settings,
    is_comparison,
};
use crate::diagnostics::Diagnostics;
use crate::fairness::Strength;
use crate::omission::Omission;
use crate::proof::Prover;
use crate::restriction::Restriction;
use crate::simulator::Simulator;

/// The maximum number of predicates in one check, because their values in a state are the bits of one `u64`.
pub(super) const MAX_PREDICATES: u32 = u64::BITS;

/// The name of the bound on the steps from an initial state, which every model has unless it uses the name itself.
pub const DEPTH: &str = "depth";
/// The name of the bound on the departures from a default order of steps. Nodes list it only once it is set.
pub const PREEMPTIONS: &str = "preemptions";
/// The name of the bound on the steps of a script with which every execution of nodes begins.
pub const SCRIPT: &str = "script";
/// The name of the bound that identifies the text of that script.
pub const SCRIPT_HASH: &str = "script_hash";
/// The value that removes the bound [`PREEMPTIONS`] of nodes.
pub const UNBOUNDED: u64 = u64::MAX;

/// A model's name, property metadata and bounds, independent of its state and action types.
#[derive(Default)]
pub struct Schema {
    /// Whether the model is an `ActorModel`. Generic code can check one without the engine for actors.
    pub is_actor_model: bool,
    pub has_actor_engine: bool,
    pub name: String,
    /// The reason why the model is invalid, if it is.
    pub mistake: Option<String>,
    pub properties: Vec<PropertyInfo>,
    /// The properties that `--property`, `--no-comparisons` or `Check::only` excludes from the check.
    pub skipped: Vec<PropertyInfo>,
    /// For each premise, the omission that applies unless a state satisfies it. Their predicates follow those of the
    /// properties.
    pub premises: Vec<Omission>,
    /// The omissions that are known before the check.
    pub omissions: Vec<Omission>,
    /// The names of the omissions that the user has allowed.
    pub allowed: Vec<String>,
    /// The restrictions that were added through `Check`.
    pub restrictions: Vec<Restriction>,
    pub quantities: Vec<Quantity>,
    pub(super) checks_deadlock: bool,
    /// The documentation of the properties, as `concord list` shows it.
    pub documented: Vec<Property>,
    /// Liveness properties that the model is known to have, but that [`Model`](stateright::Model) does not expose.
    pub omitted: Vec<PropertyInfo>,
    pub bounds: Bounds,
    /// The number of steps within which safety properties must hold, if it is bounded. It is also in `bounds`.
    pub depth: Option<usize>,
    /// The strengths of the fairness that the check declares through closures, such as those of `Check::weakly_fair`.
    pub selectors: Vec<Strength>,
    /// Whether the model was passed as a `Checkable`. Every action kind must then occur, and logs use its declared
    /// names.
    pub is_strict: bool,
    pub diagnostics: Option<Arc<dyn Diagnostics>>,
    pub simulator: Option<Arc<dyn Simulator>>,
    pub prover: Option<Arc<dyn Prover>>,
}

impl Schema {
    /// Returns the number of steps with which a script begins every execution.
    pub fn scripted_steps(&self) -> usize {
        let steps = self.simulator.as_ref().and(self.bounds.get(SCRIPT));
        steps.and_then(|it| it.as_u64()).unwrap_or(0) as usize
    }

    /// Returns the bounds under which nodes can take the steps of a run with the bounds `saved`. A script or a bound on
    /// preemptions that this run lacked could rule them out, which would look like a fix.
    ///
    /// # Errors
    ///
    /// If the run began with a script that the model no longer has.
    pub fn schedule_of(&self, saved: &Bounds) -> Result<Vec<(String, u64)>, String> {
        if !self
            .simulator
            .as_ref()
            .is_some_and(|it| it.has_default_order())
        {
            return Ok(Vec::new());
        }
        let number = |name| saved.get(name).and_then(|it| it.as_u64());
        let steps = number(SCRIPT).unwrap_or(0);
        if steps > 0 && saved.get(SCRIPT_HASH) != self.bounds.get(SCRIPT_HASH) {
            return Err(
                "the counterexample begins with a script, which has since been changed or removed"
                    .to_owned(),
            );
        }
        let preemptions = number(PREEMPTIONS).unwrap_or(UNBOUNDED);
        Ok(vec![
            (SCRIPT.to_owned(), steps),
            (PREEMPTIONS.to_owned(), preemptions),
        ])
    }

    /// Returns the source of live executions, unless a script must precede them, which only the states can follow.
    pub fn live_simulator(&self) -> Option<&dyn Simulator> {
        self.simulator
            .as_deref()
            .filter(|_| self.scripted_steps() == 0)
    }

    /// Starts over with the model's name and declared bounds.
    pub(super) fn reset(&mut self, name: &str, declared: Option<&dyn Declared>) {
        *self = Schema {
            name: name.to_owned(),
            bounds: declared.map(Declared::bounds).unwrap_or_default(),
            ..Schema::default()
        };
    }

    pub(super) fn add_bound(&mut self, name: &str, value: Option<u64>) {
        self.bounds.insert(name.to_owned(), value.into());
    }

    /// Adds the bound [`DEPTH`], and records an error if the model has one of that name.
    pub(super) fn add_depth(&mut self, steps: u64) {
        if self.bounds.contains_key(DEPTH) {
            self.mistake = Some(format!(
                "`Check::depth` sets the bound `{DEPTH}`, but the model has a parameter of that name; rename it"
            ));
            return;
        }
        self.add_bound(DEPTH, Some(steps));
        self.depth = Some(steps.try_into().unwrap_or(usize::MAX));
    }

    /// Adds a property of a `Checkable` model, and records an error if its fairness names an unknown action kind.
    pub(super) fn add_claim(&mut self, property: PropertyInfo, model: &dyn Declared) {
        let fairness = property.fairness.unwrap_or_default();
        let mut fair = fairness.weak.iter().chain(fairness.strong);
        if let Some(kind) = fair.find(|kind| !model.knows(kind)) {
            let name = property.doc.name;
            self.mistake = Some(format!(
                "property `{name}` assumes fairness for `{kind}`, which is not an action kind"
            ));
        }
        self.properties.push(property);
    }

    /// Attaches documentation to the model's own properties, and appends `added`.
    pub(super) fn extend(
        &mut self,
        added: &[PropertyInfo],
        docs: Option<Vec<Property>>,
        last_own: Option<Property>,
    ) {
        for doc in docs.iter().flatten().chain(&last_own) {
            if let Some(own) = self.properties.iter_mut().rfind(|p| p.doc.name == doc.name) {
                own.doc = *doc;
            }
        }
        self.documented = docs.unwrap_or_else(|| self.properties.iter().map(|p| p.doc).collect());
        self.documented.extend(added.iter().map(|p| p.doc));
        self.properties.extend(added);
    }

    /// Adds `no_deadlock`. If the command line asks for it, a selection of other properties keeps it.
    pub(super) fn add_no_deadlock(&mut self, is_requested: bool) {
        let mut property = PropertyInfo::new(NO_DEADLOCK, Kind::Always);
        property.is_required = is_requested;
        property.doc.statement =
            "Every state has an enabled action, unless the system has terminated.";
        self.documented.push(property.doc);
        self.properties.push(property);
        self.checks_deadlock = true;
    }

    /// Keeps the properties that both `Check::only` and `--property` select and `--no-comparisons` leaves, and records an error for a duplicate or
    /// unknown name. Returns for each predicate whether it is kept.
    pub(super) fn select(&mut self, by_program: &[String], settings: &Settings) -> Vec<bool> {
        let names: Vec<_> = self.properties.iter().map(|p| p.doc.name).collect();
        let mut seen = BTreeSet::from([COMPUTABLE]);
        if let Some(name) = names.iter().find(|name| !seen.insert(name)) {
            self.mistake = Some(format!("two properties are named `{name}`"));
        } else if let Some(name) = by_program
            .iter()
            .find(|name| !names.contains(&name.as_str()))
        {
            self.mistake = Some(format!("there is no property `{name}`, only {names:?}"));
        }
        let is_named = |name| {
            let selects = |only: &[String]| only.is_empty() || only.iter().any(|it| it == name);
            selects(by_program) && selects(&settings.only)
        };
        let has_selection = names.iter().any(|name| is_named(*name));
        let required = self.properties.iter().filter(|p| p.is_required);
        let required: Vec<_> = required.map(|p| p.doc.name).collect();
        let is_skipped =
            |p: &&PropertyInfo| settings.skips_comparisons && is_comparison(p.doc.statement);
        let skipped = self.properties.iter().filter(is_skipped);
        let skipped: Vec<_> = skipped.map(|p| p.doc.name).collect();
        let is_selected = |name| {
            !skipped.contains(&name)
                && (is_named(name) || has_selection && required.contains(&name))
        };
        let stays =
            |p: &PropertyInfo| repeat_n(is_selected(p.doc.name), p.kind.predicates() as usize);
        let stays: Vec<_> = self.properties.iter().flat_map(stays).collect();
        (self.properties, self.skipped) = self
            .properties
            .iter()
            .partition(|p| is_selected(p.doc.name));
        self.documented.retain(|doc| is_selected(doc.name));
        self.omitted.retain(|p| is_selected(p.doc.name));
        stays
    }

    /// Returns whether this property is selected. `None` stands for the whole check.
    pub(super) fn checks(&self, property: Option<&str>) -> bool {
        property.is_none_or(|name| self.bit(name).is_some())
    }

    /// Records an error if `count` predicates are too many.
    pub(super) fn limit_predicates(&mut self, count: usize) {
        if count > MAX_PREDICATES as usize {
            self.mistake = Some(format!(
                "one search checks at most {MAX_PREDICATES} predicates (two for each `leads_to`), got {count}; \
                 select some with `--property` or `Check::only`"
            ));
        }
    }

    /// Returns the bit index of the named property's first predicate in a state's mask of predicate values.
    pub(super) fn bit(&self, name: &str) -> Option<u32> {
        let index = self.properties.iter().position(|p| p.doc.name == name)?;
        let bit = self.properties[..index]
            .iter()
            .map(|p| p.kind.predicates())
            .sum();
        (bit < MAX_PREDICATES).then_some(bit)
    }
}
