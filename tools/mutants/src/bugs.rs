//! Checks the realistic bugs, which are kept as patches so that the cores need no switches for them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;

use crate::build::Folders;
use crate::copy::copy;
use crate::systems::{SYSTEMS, System};

/// The folder with one subfolder of patches for each system.
const FOLDER: &str = "tools/mutants/bugs";
/// The limit of one check, because a bug can make a state space infinite.
const TIMEOUT_SECONDS: &str = "300";

/// A patch that seeds one bug.
pub(crate) struct Bug {
    system: &'static str,
    /// The name, as `system/file_stem`.
    pub(crate) name: String,
    /// The first line of the patch.
    pub(crate) summary: String,
    file: PathBuf,
}

/// Returns the bugs with these systems and names. An empty list allows all.
pub(crate) fn select(root: &Path, systems: &[&System], names: &[String]) -> Result<Vec<Bug>> {
    let mut bugs = Vec::new();
    for System { name: system, .. } in SYSTEMS {
        let folder = root.join(FOLDER).join(system);
        let is_selected = systems.is_empty() || systems.iter().any(|asked| asked.name == *system);
        if !is_selected || !folder.is_dir() {
            continue;
        }
        for entry in fs::read_dir(folder)? {
            let file = entry?.path();
            let text = fs::read_to_string(&file)
                .with_context(|| format!("cannot read {}", file.display()))?;
            bugs.push(Bug {
                system,
                name: format!(
                    "{system}/{}",
                    file.file_stem().unwrap_or_default().display()
                ),
                summary: text.lines().next().unwrap_or_default().to_owned(),
                file,
            });
        }
    }
    for name in names {
        ensure!(
            bugs.iter().any(|bug| bug.name == *name),
            "there is no bug {name}: `--bugs --list` shows them"
        );
    }
    bugs.retain(|bug| names.is_empty() || names.contains(&bug.name));
    ensure!(!bugs.is_empty(), "no bug matches the options");
    bugs.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(bugs)
}

/// Checks each bug in a copy of the workspace, and returns whether all are caught.
pub(crate) fn run(folders: &Folders, bugs: &[Bug]) -> Result<bool> {
    let restore = || copy(&folders.root, &folders.copy(), &BTreeMap::new());
    let mut caught = 0;
    for bugs in bugs.chunk_by(|one, other| one.system == other.system) {
        let system = bugs[0].system;
        restore()?;
        ensure!(
            check(folders, system)?["verdict"] == "pass",
            "{system} does not pass without a bug"
        );
        for bug in bugs {
            restore()?;
            bug.apply(&folders.copy(), &[])?;
            let reason = failure(&check(folders, system).with_context(|| bug.name.clone())?);
            caught += usize::from(reason.is_some());
            println!("{}: {}", bug.name, reason.as_deref().unwrap_or("MISSED"));
        }
    }
    println!("{caught} of {} caught", bugs.len());
    Ok(caught == bugs.len())
}

impl Bug {
    fn apply(&self, workspace: &Path, flags: &[&str]) -> Result<()> {
        let status = Command::new("git")
            .arg("apply")
            .args(flags)
            .arg(&self.file)
            .current_dir(workspace)
            // In a subfolder of a repository, git would silently skip the patched files.
            .env(
                "GIT_CEILING_DIRECTORIES",
                workspace.parent().unwrap_or(workspace),
            )
            .status()
            .context("cannot run git")?;
        ensure!(
            status.success(),
            "{} no longer applies",
            self.file.display()
        );
        Ok(())
    }
}

/// Builds the copy, and returns the `concord.check/1` document of a system's correct models.
fn check(folders: &Folders, system: &str) -> Result<Value> {
    // The copy is below the workspace, so Cargo finds the alias.
    let output = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args([
            "concord",
            "check",
            system,
            "--no-faults",
            "--fail-fast",
            "--format=json",
        ])
        .args(["--timeout", TIMEOUT_SECONDS])
        .current_dir(folders.copy())
        .env("CARGO_TARGET_DIR", folders.work.join("build"))
        .output()
        .context("cannot run cargo")?;
    let Ok(report) = serde_json::from_slice(&output.stdout) else {
        bail!(
            "the check has no report\n{}",
            String::from_utf8_lossy(&output.stderr)
        );
    };
    Ok(report)
}

/// Describes the first reason why a check has failed, unless it has passed or is inconclusive.
fn failure(report: &Value) -> Option<String> {
    if report["verdict"] != "fail" {
        return None;
    }
    // `--fail-fast` ends the report with the run that has failed.
    let run = report["runs"].as_array()?.last()?;
    let mut properties = run["properties"].as_array()?.iter();
    let reason = match properties.find(|property| property["verdict"] == "violated") {
        Some(property) => format!("violates {}", property["name"].as_str()?),
        None => "misses a witness or an action".to_owned(),
    };
    Some(format!("{} {reason}", run["model"].as_str()?))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::build::workspace;

    #[test]
    #[ignore = "needs git"]
    fn every_patch_applies_to_the_current_cores() -> Result<()> {
        let root = workspace(Path::new(env!("CARGO_MANIFEST_DIR")))?;
        for bug in select(&root, &[], &[])? {
            assert!(bug.summary.ends_with('.'), "{}", bug.name);
            bug.apply(&root, &["--check"])?;
        }
        Ok(())
    }

    #[test]
    fn only_a_failed_check_catches_a_bug() {
        let report = |verdict, property| json!({"verdict": verdict, "runs": [{"model": "a/b", "properties": [{"name": "p", "verdict": property}]}]});
        assert_eq!(
            failure(&report("fail", "violated")).as_deref(),
            Some("a/b violates p")
        );
        assert_eq!(failure(&report("inconclusive", "unknown")), None);
        assert_eq!(failure(&report("pass", "holds")), None);
    }
}
