//! The cores to mutate, and the systems whose models and tests check each.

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

/// The files and directories in a system's crate that are not part of its core.
const BESIDE: &[&str] = &[
    // Shells and their helper `index` are tested by loom, which does not run on mutants.
    "shell",
    "index",
    "trace",
    "replay",
    "migration",
    "tests",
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

/// Returns the root files of the systems' crates, relative to `root`.
pub(crate) fn libraries(root: &Path) -> Vec<PathBuf> {
    let folders = SYSTEMS.iter().map(|system| system.name).chain([BASE]);
    let folders = folders.map(|name| Path::new(FOLDER).join(name));
    let files = folders.map(|folder| folder.join("lib.rs"));
    files.filter(|file| root.join(file).is_file()).collect()
}

/// Adds the source files below `folder`, except those beside a core.
pub(crate) fn collect(root: &Path, folder: &Path, files: &mut Vec<PathBuf>) -> Result<()> {
    let entries = fs::read_dir(root.join(folder));
    let entries = entries.with_context(|| format!("cannot read {}", folder.display()))?;
    for entry in entries {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        let is_beside = path.file_stem().is_some_and(|stem| {
            let mut beside = BESIDE.iter();
            beside.any(|name| stem == *name)
        });
        if is_beside {
            continue;
        }
        if entry.file_type()?.is_dir() {
            collect(root, &path, files)?;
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
