//! The cores to mutate, and the systems whose models and tests check each.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// The folder with the crate of each system.
pub(crate) const FOLDER: &str = "src/systems";
/// The subfolder of the crate that all systems depend on.
pub(crate) const BASE: &str = "base";

/// A core to mutate.
#[derive(Debug)]
pub(crate) struct System {
    /// The name of its folder in [`FOLDER`], or else of its module in [`BASE`].
    pub(crate) name: &'static str,
    /// The systems whose models and tests execute this core.
    pub(crate) judges: &'static [&'static str],
}

pub(crate) const SYSTEMS: &[System] = &[
    System {
        name: "merkle",
        judges: &["merkle", "counter", "stats"],
    },
    System {
        name: "counter",
        judges: &["counter"],
    },
    System {
        name: "wal",
        judges: &["counter"],
    },
    System {
        name: "stats",
        judges: &["stats"],
    },
    System {
        name: "broadcast",
        judges: &["broadcast"],
    },
    System {
        name: "causal",
        judges: &["causal"],
    },
    System {
        name: "pullsync",
        judges: &["pullsync"],
    },
    System {
        name: "catalog",
        judges: &["catalog"],
    },
    System {
        name: "proto",
        judges: &["causal", "pullsync"],
    },
];

/// One of the five systems that nodes run, and that have a plain type and loom tests.
#[derive(Debug)]
pub(crate) struct Subject {
    pub(crate) name: &'static str,
    /// The folders in [`FOLDER`] of which it consists.
    pub(crate) crates: &'static [&'static str],
    /// The plain type, and the types that its methods return.
    pub(crate) plain_types: &'static [&'static str],
    /// The models that compare these with a reference.
    pub(crate) plain_models: &'static [&'static str],
}

const SUBJECTS: &[Subject] = &[
    Subject {
        name: "broadcast",
        crates: &["broadcast"],
        plain_types: &["Inbox", "Signal"],
        plain_models: &["broadcast/inbox"],
    },
    Subject {
        name: "catalog",
        crates: &["catalog"],
        plain_types: &["RouteTable"],
        plain_models: &["catalog/route_table"],
    },
    Subject {
        name: "causal",
        crates: &["causal"],
        plain_types: &["CausalBuffer", "Gap", "SavedBuffer", "Stamped"],
        plain_models: &["causal/buffer"],
    },
    Subject {
        name: "counter",
        crates: &["counter", "wal"],
        plain_types: &[
            "CounterDelta",
            "CounterEntries",
            "CounterEntry",
            "CounterHandle",
            "CounterSummary",
            "PnCounters",
            "ReplyCursor",
            "SavedCounters",
        ],
        plain_models: &["counter/crdt", "counter/deltas"],
    },
    Subject {
        name: "pullsync",
        crates: &["pullsync"],
        plain_types: &["IntervalSet", "Iter"],
        plain_models: &["pullsync/intervals"],
    },
];

/// Returns the subjects among these systems, or all if there is none.
pub(crate) fn subjects(systems: &BTreeSet<&str>) -> Vec<&'static Subject> {
    let is_selected = |subject: &&Subject| {
        systems.is_empty() || subject.crates.iter().any(|name| systems.contains(name))
    };
    SUBJECTS.iter().filter(is_selected).collect()
}

/// The files and directories in a system's crate that neither nodes nor the plain type run.
const NOT_SHIPPED: &[&str] = &["trace", "replay", "tests"];

/// The further files and directories in a system's crate that are not part of its core.
const BESIDE: &[&str] = &[
    // Shells and their helper `index` are tested by loom, which does not run on mutants.
    "shell",
    "index",
    "migration",
    // Nodes run none of the plain types and iterators, which have property tests.
    "pn_counters",
    "buffer",
    "route_table",
    "iterators",
];

/// Returns the folder with the models and the patches of a system, relative to the root of the workspace.
pub(crate) fn models_folder(system: &str) -> PathBuf {
    match system {
        "merkle" | "stats" => Path::new("models/upstream").join(system),
        _ => Path::new("models").join(system),
    }
}

/// Returns the source files of a core, relative to `root` and sorted by name.
pub(crate) fn files(root: &Path, system: &System) -> Result<Vec<PathBuf>> {
    let folder = Path::new(FOLDER).join(system.name);
    if !root.join(&folder).is_dir() {
        let module = Path::new(FOLDER).join(BASE).join(system.name);
        return Ok(vec![module.with_extension("rs")]);
    }
    let mut files = Vec::new();
    collect(root, &folder, &mut files)?;
    files.sort();
    Ok(files)
}

/// Returns the source files of a subject's core, shell and plain type, relative to `root` and sorted by name.
pub(crate) fn shipped_files(root: &Path, subject: &Subject) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for name in subject.crates {
        collect_except(root, &Path::new(FOLDER).join(name), &[], &mut files)?;
    }
    files.sort();
    Ok(files)
}

/// Returns the root files of the systems' crates, relative to `root`.
pub(crate) fn libraries(root: &Path) -> Vec<PathBuf> {
    let folders = SYSTEMS.iter().map(|system| system.name).chain([BASE]);
    let folders = folders.map(|name| Path::new(FOLDER).join(name));
    let files = folders.map(|folder| folder.join("lib.rs"));
    files.filter(|file| root.join(file).is_file()).collect()
}

/// Adds the source files below `folder`, except those beside a core.
pub(crate) fn collect(root: &Path, folder: &Path, files: &mut Vec<PathBuf>) -> Result<()> {
    collect_except(root, folder, BESIDE, files)
}

fn collect_except(
    root: &Path,
    folder: &Path,
    excluded: &[&str],
    files: &mut Vec<PathBuf>,
) -> Result<()> {
    let entries = fs::read_dir(root.join(folder));
    let entries = entries.with_context(|| format!("cannot read {}", folder.display()))?;
    for entry in entries {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        let is_beside = path.file_stem().is_some_and(|stem| {
            let mut beside = NOT_SHIPPED.iter().chain(excluded);
            beside.any(|name| stem == *name)
        });
        if is_beside {
            continue;
        }
        if entry.file_type()?.is_dir() {
            collect_except(root, &path, excluded, files)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build::workspace;

    #[test]
    fn every_core_has_files() -> Result<()> {
        let root = workspace(Path::new(env!("CARGO_MANIFEST_DIR")))?;
        for system in SYSTEMS {
            let files = files(&root, system)?;
            assert!(!files.is_empty(), "{}", system.name);
            for file in files {
                assert!(root.join(&file).is_file(), "{}", file.display());
            }
        }
        Ok(())
    }
}
