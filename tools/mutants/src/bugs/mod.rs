//! Checks the realistic bugs, which are kept as patches so that the cores need no switches for them.
//!
//! One build has all patches, each behind the switch of a mutant.

mod edits;
mod patch;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;

use crate::build::{self, Folders};
use crate::parallel;
use crate::process::{End, Ended, Program};
use crate::systems::System;
use edits::Edits;
use patch::{CAUGHT_BY, Failure, Patch};

/// The limit of one check, because a bug can make a state space infinite.
const TIMEOUT: Duration = Duration::from_secs(600);
/// The last part of a plain model's name.
const PLAIN: &str = "/plain";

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

    /// Checks each selected patch, and returns whether all have the results that their headers state.
    pub(crate) fn check(&self, jobs: NonZeroUsize) -> Result<bool> {
        let sources = patched_sources(&self.folders.root, &self.patches)?;
        let systems = BTreeSet::from_iter(self.patches.iter().map(|patch| patch.system));
        let checker = Checker {
            folders: self.folders,
            programs: build::models(self.folders, &systems, sources, self.patches.len())?,
        };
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
        Ok(passed == results.len())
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

/// The commands behind `cargo concord` and `cargo plain`, built with all patches.
struct Checker<'a> {
    folders: &'a Folders,
    programs: build::Models,
}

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
        let failures = parallel::each(jobs, &models, |model| self.failures(model, None, &[]))?;
        if let Some(failure) = failures.concat().first() {
            bail!("`{failure}` fails although all patches are off");
        }
        Ok(())
    }

    /// Says how the result of a patch differs from its header.
    fn complaint(&self, patch: &Patch, number: usize) -> Result<Option<String>> {
        let expected = patch.failures();
        if patch.is_harmless() {
            let failures = self.first_failures(patch.system, number, &["--no-comparisons"])?;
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
        Ok(Some(
            match self.first_failures(patch.system, number, &[])?.first() {
                Some(failure) => format!("its header should say `{CAUGHT_BY}{failure}`"),
                None => "MISSED".to_owned(),
            },
        ))
    }

    fn confirms(&self, expected: &Failure, number: usize) -> Result<bool> {
        let first = self.failures(&expected.model, Some(number), &["--fail-fast"])?;
        if first.is_empty() {
            return Ok(false);
        }
        // The violation of another property may have ended the first check.
        Ok(expected.property.is_none()
            || first.contains(expected)
            || self
                .failures(&expected.model, Some(number), &[])?
                .contains(expected))
    }

    /// Returns the failures of a system's first model that has any. Searches precede walks, and the plain model is last.
    fn first_failures(&self, system: &str, number: usize, flags: &[&str]) -> Result<Vec<Failure>> {
        let failures = self.failures(system, Some(number), &[&["--fail-fast"], flags].concat())?;
        // `stats` has no plain model.
        if !failures.is_empty() || system == "stats" {
            return Ok(failures);
        }
        self.failures(&format!("{system}{PLAIN}"), Some(number), &[])
    }

    /// Checks a correct model, or all those of a system.
    fn failures(
        &self,
        target: &str,
        mutant: Option<usize>,
        flags: &[&str],
    ) -> Result<Vec<Failure>> {
        if let Some(subject) = target.strip_suffix(PLAIN) {
            let ended = self.run(&self.programs.plain, &[subject], mutant)?;
            let failure = Failure {
                model: target.to_owned(),
                property: None,
            };
            return Ok(Vec::from_iter(
                (ended.end == End::Code(1)).then_some(failure),
            ));
        }
        let check = [
            "check",
            target,
            "--no-faults",
            "--threads=1",
            "--format=json",
        ];
        let ended = self.run(&self.programs.command, &[&check, flags].concat(), mutant)?;
        let Ok(report) = serde_json::from_str(&ended.output) else {
            bail!(
                "the check of {target} has no report: {:?}\n{}",
                ended.end,
                ended.errors
            );
        };
        Ok(failures(&report))
    }

    fn run(&self, file: &Path, arguments: &[&str], mutant: Option<usize>) -> Result<Ended> {
        let program = Program {
            file,
            arguments: arguments.iter().map(|word| (*word).to_owned()).collect(),
            folders: self.folders,
            mutant,
            timeout: TIMEOUT,
            stop: None,
        };
        program.run()
    }
}

/// Returns the failures in a `concord.check/1` document. An inconclusive check has none.
fn failures(report: &Value) -> Vec<Failure> {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    // A failed check ends with the run that has failed, because it has one model or stops there.
    let run = report["runs"].as_array().and_then(|runs| runs.last());
    let Some(run) = run.filter(|_| report["verdict"] == "fail") else {
        return Vec::new();
    };
    let failure = |property| Failure {
        model: text(&run["model"]).unwrap_or_default(),
        property,
    };
    let properties = run["properties"].as_array().into_iter().flatten();
    let violated = properties.filter(|property| property["verdict"] == "violated");
    let mut failures = Vec::from_iter(violated.map(|property| failure(text(&property["name"]))));
    if failures.is_empty() {
        failures.push(failure(None));
    }
    failures
}

#[cfg(test)]
mod tests {
    use serde_json::json;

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

    #[test]
    fn only_a_failed_check_catches_a_bug() {
        let found = |verdict, property| {
            let run = json!({"model": "a/b", "properties": [{"name": "p", "verdict": property}]});
            let failures = failures(&json!({"verdict": verdict, "runs": [run]}));
            Vec::from_iter(failures.iter().map(Failure::to_string))
        };
        assert_eq!(found("fail", "violated"), ["a/b p"]);
        assert_eq!(found("fail", "unreached"), ["a/b"]);
        assert_eq!(found("inconclusive", "unknown"), [""; 0]);
        assert_eq!(found("pass", "holds"), [""; 0]);
    }
}
