//! Checks the realistic bugs, which are kept as patches so that the cores need no switches for them.
//!
//! One build has all patches, each behind the switch of a mutant.

mod edits;
mod methods;
mod patch;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};

use crate::build::{self, Folders};
use crate::commands::{Commands, Failure};
use crate::parallel;
use crate::systems::{self, System};
use edits::Edits;
use methods::Methods;
use patch::{CAUGHT_BY, Patch};

/// The patches of some systems. A patch's number is its index.
pub(crate) struct Bugs<'a> {
    folders: &'a Folders,
    patches: Vec<Patch>,
    /// The numbers of the patches to check. The others are built too, so that another selection needs no build.
    selected: Vec<usize>,
}

impl<'a> Bugs<'a> {
    /// Selects the patches with these systems and names. An empty list allows all.
    pub(crate) fn select(
        folders: &'a Folders,
        systems: &[&System],
        names: &[String],
    ) -> Result<Self> {
        let patches = patch::read(&folders.root, systems)?;
        for name in names {
            ensure!(
                patches.iter().any(|patch| patch.name == *name),
                "there is no bug {name}: `--bugs --list` shows them"
            );
        }
        let is_selected =
            |number: &usize| names.is_empty() || names.contains(&patches[*number].name);
        let selected = Vec::from_iter((0..patches.len()).filter(is_selected));
        ensure!(!selected.is_empty(), "no bug matches the options");
        Ok(Bugs {
            folders,
            patches,
            selected,
        })
    }

    pub(crate) fn leave_out_harmless(&mut self) {
        self.selected
            .retain(|number| !self.patches[*number].is_harmless());
    }

    pub(crate) fn list(&self) {
        for &number in &self.selected {
            let patch = &self.patches[number];
            println!("{number:3} {}: {}", patch.name, patch.summary());
        }
    }

    /// Checks each selected patch. Returns whether all have the results that their headers state, and whether every
    /// method of the systems' plain types is searched.
    pub(crate) fn check(&self, jobs: NonZeroUsize) -> Result<bool> {
        let root = &self.folders.root;
        let mut sources = patched_sources(root, &self.patches)?;
        let systems = BTreeSet::from_iter(self.patches.iter().map(|patch| patch.system));
        let subjects = systems::subjects(&systems);
        let methods = Methods::instrument(root, &subjects, &mut sources, self.patches.len())?;
        let programs = build::models(self.folders, &systems, sources, methods.end())?;
        let checker = Checker(Commands::new(self.folders, programs));
        let are_methods_searched = methods.check(&checker.0, &subjects, jobs)?;
        checker.require_pass_without_patches(
            self.selected.iter().map(|number| &self.patches[*number]),
            jobs,
        )?;
        let results = parallel::each(jobs, &self.selected, |&number| {
            let patch = &self.patches[number];
            let complaint = checker
                .complaint(patch, number)
                .with_context(|| patch.name.clone())?;
            println!("{}: {}", patch.name, complaint.as_deref().unwrap_or("ok"));
            Ok(complaint.is_none())
        })?;
        let passed = results.iter().filter(|is_ok| **is_ok).count();
        println!(
            "{passed} of {} patches have the expected result",
            results.len()
        );
        Ok(passed == results.len() && are_methods_searched)
    }
}

fn patched_sources(root: &Path, patches: &[Patch]) -> Result<BTreeMap<PathBuf, String>> {
    let read = |file: &str| {
        fs::read_to_string(root.join(file)).with_context(|| format!("cannot read {file}"))
    };
    let mut edits = Edits::default();
    for (number, patch) in patches.iter().enumerate() {
        let added = patch
            .switched(number)
            .and_then(|text| edits.add(&patch.name, &text, &read));
        added.with_context(|| format!("the patch {} does not apply", patch.name))?;
    }
    edits.apply()
}

/// The commands, built with all patches.
struct Checker<'a>(Commands<'a>);

impl Checker<'_> {
    /// A patch that changes the code while it is off would let every bug count as caught.
    fn require_pass_without_patches<'p>(
        &self,
        patches: impl Iterator<Item = &'p Patch>,
        jobs: NonZeroUsize,
    ) -> Result<()> {
        let mut models = Vec::from_iter(
            patches
                .flat_map(Patch::failures)
                .map(|failure| failure.model),
        );
        models.sort();
        models.dedup();
        let failures = parallel::each(jobs, &models, |model| self.0.failures(model, None, &[]))?;
        if let Some(failure) = failures.concat().first() {
            bail!("`{failure}` fails although all patches are off");
        }
        Ok(())
    }

    /// Says how the result of a patch differs from its header.
    fn complaint(&self, patch: &Patch, number: usize) -> Result<Option<String>> {
        let expected = patch.failures();
        // `stats` has neither a plain model nor a shell.
        let is_subject = patch.system != "stats";
        let mut targets = vec![patch.system.to_owned()];
        targets.extend(is_subject.then(|| Commands::plain(patch.system)));
        if patch.is_harmless() {
            let failures = self.first_failures(&targets, number, &["--no-comparisons"])?;
            return Ok(failures
                .first()
                .map(|failure| format!("BLAMED by {failure}")));
        }
        let mut is_confirmed = !expected.is_empty();
        for failure in &expected {
            is_confirmed = is_confirmed && self.confirms(failure, number)?;
        }
        if is_confirmed {
            return Ok(None);
        }
        targets.extend(is_subject.then(|| Commands::loom(patch.system)));
        Ok(Some(
            match self.first_failures(&targets, number, &[])?.first() {
                Some(failure) => format!("its header should say `{CAUGHT_BY}{failure}`"),
                None => "MISSED".to_owned(),
            },
        ))
    }

    fn confirms(&self, expected: &Failure, number: usize) -> Result<bool> {
        let first = self
            .0
            .failures(&expected.model, Some(number), &["--fail-fast"])?;
        if first.is_empty() {
            return Ok(false);
        }
        // The violation of another property may have ended the first check.
        Ok(expected.property.is_none()
            || first.contains(expected)
            || self
                .0
                .failures(&expected.model, Some(number), &[])?
                .contains(expected))
    }

    /// Returns the failures of the first of these targets that has any. Within a system, searches precede walks.
    fn first_failures(
        &self,
        targets: &[String],
        number: usize,
        flags: &[&str],
    ) -> Result<Vec<Failure>> {
        for target in targets {
            let failures =
                self.0
                    .failures(target, Some(number), &[&["--fail-fast"], flags].concat())?;
            if !failures.is_empty() {
                return Ok(failures);
            }
        }
        Ok(Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build::workspace;

    #[test]
    fn patches_apply_together_and_state_their_results() -> Result<()> {
        let root = workspace(Path::new(env!("CARGO_MANIFEST_DIR")))?;
        let patches = patch::read(&root, &[])?;
        assert!(!patched_sources(&root, &patches)?.is_empty());
        for patch in patches {
            assert!(patch.summary().ends_with('.'), "{}", patch.name);
            assert_eq!(
                patch.is_harmless(),
                patch.failures().is_empty(),
                "{}",
                patch.name
            );
        }
        Ok(())
    }
}
