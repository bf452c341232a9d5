//! Checks that each enum variant writes a discriminant of its own.
//!
//! `Debug` shows a struct and a variant alike, but only the variant writes a discriminant. A name counts as a variant
//! once another name has appeared in its place. Until then, its discriminant can pass for that of an omitted enum.

use std::collections::{BTreeSet, HashMap};

pub(super) const TOO_MANY_WRITES: &str = "it writes more than `Debug` shows";

/// The name of a struct or variant in the text of a state.
pub(super) struct Name {
    pub(super) text: String,
    /// A hash of the path to the value, without positions in collections. All values in one place have one type.
    pub(super) place: u64,
    /// Whether the text alone requires a discriminant.
    pub(super) is_variant: bool,
    /// The words with which an error refers to the value.
    pub(super) location: String,
}

/// The names and the discriminants between two other writes.
#[derive(Default)]
pub(super) struct Run {
    pub(super) names: Vec<Name>,
    pub(super) discriminants: Vec<isize>,
}

impl Run {
    /// Returns the names that are variants, or an error if there are too few discriminants for them.
    pub(super) fn variants(
        &self,
        is_variant: impl Fn(&Name) -> bool,
    ) -> Result<Vec<&Name>, String> {
        let variants = Vec::from_iter(self.names.iter().filter(|name| is_variant(name)));
        if self.discriminants.len() < variants.len() {
            let locations = BTreeSet::from_iter(variants.iter().map(|name| name.location.as_str()));
            let locations = Vec::from_iter(locations.into_iter().take(3)).join(" or ");
            return Err(format!(
                "it omits {locations}, or writes no discriminant for it as a plain enum does"
            ));
        }
        Ok(variants)
    }
}

/// The names in all states examined so far.
#[derive(Default)]
pub(super) struct Variants {
    /// The names in each place, with their discriminants if those are known.
    places: HashMap<u64, HashMap<String, Option<isize>>>,
    /// The first run with each name. A rare variant may never appear again once it is known to be one.
    first_runs: Vec<Run>,
}

impl Variants {
    /// Checks the runs of one state, and remembers their names.
    pub(super) fn check(&mut self, runs: Vec<Run>) -> Result<(), String> {
        let mut has_new_enum = false;
        for run in runs {
            let mut has_new_name = false;
            for name in &run.names {
                let names = self.places.entry(name.place).or_default();
                if !names.contains_key(&name.text) {
                    names.insert(name.text.clone(), None);
                    has_new_name = true;
                    has_new_enum |= names.len() == 2;
                }
            }
            self.check_run(&run)?;
            if has_new_name {
                self.first_runs.push(run);
            }
        }
        if !has_new_enum {
            return Ok(());
        }
        let first_runs = std::mem::take(&mut self.first_runs);
        let result = first_runs.iter().try_for_each(|run| self.check_run(run));
        self.first_runs = first_runs;
        result
    }

    fn check_run(&mut self, run: &Run) -> Result<(), String> {
        let variants =
            run.variants(|name| name.is_variant || self.places[&name.place].len() > 1)?;
        let written = run.discriminants.len();
        if written > run.names.len() {
            return Err(TOO_MANY_WRITES.into());
        }
        let writers = if written == run.names.len() {
            Vec::from_iter(&run.names)
        } else if written == variants.len() {
            variants
        } else {
            // Some of the other names are variants too, and it is not known which.
            return Ok(());
        };
        let mut pairs = writers.into_iter().zip(&run.discriminants);
        pairs.try_for_each(|(name, discriminant)| self.assign(name, *discriminant))
    }

    /// Checks that a name always has this discriminant, and that no other name in its place has it.
    fn assign(&mut self, name: &Name, discriminant: isize) -> Result<(), String> {
        let names = self.places.entry(name.place).or_default();
        let is_consistent = match names.get(&name.text) {
            Some(Some(known)) => *known == discriminant,
            _ => {
                let is_taken = names.values().any(|other| *other == Some(discriminant));
                names.insert(name.text.clone(), Some(discriminant));
                !is_taken
            }
        };
        if !is_consistent {
            return Err(format!(
                "it confuses the enum variants of {}",
                name.location
            ));
        }
        Ok(())
    }
}
