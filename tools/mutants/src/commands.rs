//! Runs the models and the loom tests of a build with switches.
//!
//! A *target* is a model, all models of a system, `SUBJECT/plain` or `SUBJECT/loom`.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::build::{self, Folders};
use crate::process::{End, Ended, Program};

/// The limit of one check, because a bug can make a state space infinite.
const TIMEOUT: Duration = Duration::from_secs(600);
const PLAIN: &str = "/plain";
const LOOM: &str = "/loom";

/// A model that fails, with the property that it violates. There is none if it panics or misses a witness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) model: String,
    pub(crate) property: Option<String>,
}

impl Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.model)?;
        self.property
            .iter()
            .try_for_each(|name| write!(f, " {name}"))
    }
}

pub(crate) struct Commands<'a> {
    folders: &'a Folders,
    programs: build::Models,
}

impl<'a> Commands<'a> {
    pub(crate) fn new(folders: &'a Folders, programs: build::Models) -> Self {
        Commands { folders, programs }
    }

    pub(crate) fn plain(subject: &str) -> String {
        format!("{subject}{PLAIN}")
    }

    pub(crate) fn loom(subject: &str) -> String {
        format!("{subject}{LOOM}")
    }

    pub(crate) fn searches(&self, system: &str) -> Result<Vec<String>> {
        searches(
            self.folders,
            &self.programs.command,
            &BTreeSet::from([system]),
        )
    }

    /// Returns the switches that a target tests while all are off. It must pass.
    pub(crate) fn reached(&self, target: &str) -> Result<BTreeSet<usize>> {
        let ended = self.check(target, None, &[])?;
        ensure!(
            ended.end == End::Code(0),
            "{target} fails: {:?}\n{}",
            ended.end,
            ended.errors
        );
        Ok(ended.reached)
    }

    /// Checks a target, and returns the failures of its last model.
    pub(crate) fn failures(
        &self,
        target: &str,
        mutant: Option<usize>,
        flags: &[&str],
    ) -> Result<Vec<Failure>> {
        let ended = self.check(target, mutant, flags)?;
        let has_failed = if target.ends_with(PLAIN) {
            ended.end == End::Code(1)
        } else if target.ends_with(LOOM) {
            // Loom aborts the process if a destructor panics during a failure.
            !matches!(ended.end, End::Code(0) | End::Timeout)
        } else {
            let report = serde_json::from_str(&ended.output);
            let problem = || {
                format!(
                    "the check of {target} has no report: {:?}\n{}",
                    ended.end, ended.errors
                )
            };
            return Ok(failures(&report.with_context(problem)?));
        };
        Ok(Vec::from_iter(has_failed.then(|| Failure {
            model: target.to_owned(),
            property: None,
        })))
    }

    fn check(&self, target: &str, mutant: Option<usize>, flags: &[&str]) -> Result<Ended> {
        if let Some(subject) = target.strip_suffix(PLAIN) {
            return run(self.folders, &self.programs.plain, &[subject], mutant);
        }
        if let Some(subject) = target.strip_suffix(LOOM) {
            // Few patches need these tests, so they are built on demand.
            return run(
                self.folders,
                &build::loom(self.folders, subject)?,
                &[],
                mutant,
            );
        }
        let check = [
            "check",
            target,
            "--no-faults",
            "--threads=1",
            "--format=json",
        ];
        run(
            self.folders,
            &self.programs.command,
            &[&check, flags].concat(),
            mutant,
        )
    }
}

/// Returns the names of these systems' models that are searched exhaustively.
pub(crate) fn searches(
    folders: &Folders,
    command: &Path,
    systems: &BTreeSet<&str>,
) -> Result<Vec<String>> {
    let ended = run(folders, command, &["list", "--format=json"], None)?;
    let list: Value = serde_json::from_str(&ended.output).context(ended.errors)?;
    let all = list["systems"].as_array().into_iter().flatten();
    let models = all
        .filter_map(|system| system["models"].as_array())
        .flatten();
    let is_wanted = |name: &&str| {
        let parts = name.split_once('/');
        parts.is_some_and(|(system, model)| systems.contains(system) && model != "walks")
    };
    let names = models.filter_map(|model| model["name"].as_str());
    Ok(names.filter(is_wanted).map(str::to_owned).collect())
}

fn run(folders: &Folders, file: &Path, arguments: &[&str], mutant: Option<usize>) -> Result<Ended> {
    let program = Program {
        file,
        arguments: arguments.iter().map(|word| (*word).to_owned()).collect(),
        folders,
        mutant,
        is_full: false,
        timeout: TIMEOUT,
        stop: None,
    };
    program.run()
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
