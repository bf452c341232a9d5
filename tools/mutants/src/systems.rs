//! The cores to mutate, and the systems whose models and tests check each.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// A core to mutate.
#[derive(Debug)]
pub(crate) struct System {
    /// The name of its module in `src/systems`.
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

/// The files and directories in a system's module that are not part of its core.
const BESIDE: &[&str] = &[
    // Shells and their helpers `index` and `dense` are tested by loom, which does not run on mutants.
    // `strategy` and `faulty` select known defects, for which the models have variants.
    "shell", "index", "dense", "trace", "strategy", "faulty", "tests",
];

/// Returns the source files of a core, relative to `root` and sorted by name.
pub(crate) fn files(root: &Path, system: &System) -> Result<Vec<PathBuf>> {
    let module = Path::new("src/systems").join(system.name);
    if !root.join(&module).is_dir() {
        return Ok(vec![module.with_extension("rs")]);
    }
    let mut files = Vec::new();
    collect(root, &module, &mut files)?;
    files.sort();
    Ok(files)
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
