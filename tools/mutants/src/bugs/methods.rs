//! Requires that a lockstep model calls every public method of a plain type.
//!
//! Only a call from outside the type counts, because only its result is compared with the reference's. The probes share
//! the build of the patches.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use syn::spanned::Spanned as _;

use crate::commands::Commands;
use crate::systems::{self, Subject};
use crate::{functions, parallel};

/// The public methods of some subjects' plain types.
pub(super) struct Methods {
    /// The number of the first method's switch.
    first: usize,
    /// Each method's subject and name.
    names: Vec<(&'static str, String)>,
}

impl Methods {
    /// Adds a probe to each method. `changed` has the files that differ from those in `root`.
    pub(super) fn instrument(
        root: &Path,
        subjects: &[&'static Subject],
        changed: &mut BTreeMap<PathBuf, String>,
        first: usize,
    ) -> Result<Self> {
        let mut methods = Methods {
            first,
            names: Vec::new(),
        };
        for subject in subjects {
            for path in systems::shipped_files(root, subject)? {
                let source = match changed.remove(&path) {
                    Some(source) => source,
                    None => fs::read_to_string(root.join(&path))?,
                };
                let probed = methods.probe(subject, source);
                let probed = probed
                    .with_context(|| format!("cannot parse {} with its patches", path.display()))?;
                changed.insert(path, probed);
            }
        }
        Ok(methods)
    }

    fn probe(&mut self, subject: &'static Subject, mut source: String) -> syn::Result<String> {
        let mut probes = Vec::new();
        functions::each(&syn::parse_file(&source)?, &mut |function| {
            if function.is_public
                && function
                    .owner
                    .is_some_and(|owner| subject.plain_types.contains(&owner))
            {
                // The caller makes other calls while a future is pending, so its call must end at once.
                let binding = if function.is_async { "_" } else { "_call" };
                let probe = format!(
                    "let {binding} = crate::mutant::Call::begin({});",
                    self.end()
                );
                probes.push((function.block.span().byte_range().start + 1, probe));
                self.names.push((subject.name, function.name));
            }
        });
        for (at, probe) in probes.iter().rev() {
            source.insert_str(*at, probe);
        }
        Ok(source)
    }

    /// Returns the number after that of the last method's switch.
    pub(super) fn end(&self) -> usize {
        self.first + self.names.len()
    }

    /// Runs the subjects' lockstep models, and returns whether they call every method.
    pub(super) fn check(
        &self,
        commands: &Commands<'_>,
        subjects: &[&Subject],
        jobs: NonZeroUsize,
    ) -> Result<bool> {
        let models = Vec::from_iter(subjects.iter().flat_map(|subject| subject.plain_models));
        let reached = parallel::each(jobs, &models, |model| commands.reached(model))?;
        let reached = BTreeSet::from_iter(reached.into_iter().flatten());
        let mut called = 0;
        for (number, (subject, name)) in (self.first..).zip(&self.names) {
            if reached.contains(&number) {
                called += 1;
            } else {
                println!("{subject}: no lockstep model calls {name}");
            }
        }
        println!(
            "{called} of {} public methods of plain types are searched",
            self.names.len()
        );
        Ok(called == self.names.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_methods_and_traits_of_plain_types_get_probes() -> Result<()> {
        let source = "impl IntervalSet { pub fn a() {} fn b() {} pub(crate) fn c() {} }
            impl IntoIterator for &IntervalSet { fn into_iter() {} }
            impl Other { pub fn d() {} }";
        let mut methods = Methods {
            first: 5,
            names: Vec::new(),
        };
        let pullsync = systems::subjects(&BTreeSet::from(["pullsync"]))[0];
        let probed = methods.probe(pullsync, source.to_owned())?;
        let names = Vec::from_iter(methods.names.iter().map(|(_, name)| name));
        assert_eq!(names, ["IntervalSet::a", "IntervalSet::into_iter"]);
        assert!(probed.contains("into_iter() {let _call = crate::mutant::Call::begin(6);}"));
        Ok(())
    }
}
