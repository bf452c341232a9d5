//! The properties and bounds of a model, without its types.

use std::collections::BTreeSet;
use std::iter::repeat_n;

use super::{Bounds, COMPUTABLE, Kind, NO_DEADLOCK, Property, PropertyInfo};

/// The values of all predicates in a state are the bits of one word.
pub(super) const MAX_PREDICATES: u32 = u64::BITS;

/// The parts of a definition that do not mention the model's types.
#[derive(Default)]
pub(crate) struct Schema {
    /// Whether this is an `ActorModel` that did not come through `Check::actors`.
    pub(crate) could_memoize: bool,
    pub(crate) name: String,
    /// Why the model cannot be checked.
    pub(crate) mistake: Option<String>,
    pub(crate) properties: Vec<PropertyInfo>,
    /// The properties that are not selected.
    pub(crate) skipped: Vec<PropertyInfo>,
    pub(super) checks_deadlock: bool,
    /// The properties that `list` shows.
    pub(crate) documented: Vec<Property>,
    /// Liveness properties that the model is known to have, but that [`Model`] does not expose.
    pub(crate) omitted: Vec<PropertyInfo>,
    pub(crate) bounds: Bounds,
    /// Whether closures select fair actions.
    pub(crate) has_selectors: bool,
    /// Whether the model was passed as a `Checkable`: every action kind must then occur, and logs use its vocabulary.
    pub(crate) is_strict: bool,
}

impl Schema {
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
        let is_stated = |name| self.properties.iter().any(|p| p.doc.name == name);
        self.omitted.retain(|omitted| !is_stated(omitted.doc.name));
    }

    pub(super) fn add_no_deadlock(&mut self) {
        let mut property = PropertyInfo::new(NO_DEADLOCK, Kind::Always);
        property.doc.statement =
            "Every state has an enabled action, unless the system has terminated.";
        self.documented.push(property.doc);
        self.properties.push(property);
        self.checks_deadlock = true;
    }

    /// Keeps the properties that both the program and the command select, and records an error in their names or
    /// number. Returns for each predicate whether it is kept.
    pub(super) fn select(&mut self, by_program: &[String], by_command: &[String]) -> Vec<bool> {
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
        let is_selected = |name| {
            let selects = |only: &[String]| only.is_empty() || only.iter().any(|it| it == name);
            selects(by_program) && selects(by_command)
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
        let count = stays.iter().filter(|stays| **stays).count();
        if count > MAX_PREDICATES as usize {
            self.mistake = Some(format!(
                "one search checks at most {MAX_PREDICATES} predicates (two for each `leads_to`), got {count}; \
                 select some with `--property` or `Check::only`"
            ));
        }
        stays
    }

    /// Returns the bit of a property's first predicate.
    pub(super) fn bit(&self, name: &str) -> Option<u32> {
        let index = self.properties.iter().position(|p| p.doc.name == name)?;
        let bit = self.properties[..index]
            .iter()
            .map(|p| p.kind.predicates())
            .sum();
        (bit < MAX_PREDICATES).then_some(bit)
    }
}
