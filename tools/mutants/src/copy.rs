//! Maintains the copy of the workspace in which mutants are built.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// Mirrors `root` into `copy`, substituting the `changed` files. Unchanged files are not touched, to avoid rebuilds.
pub(crate) fn copy(root: &Path, copy: &Path, changed: &BTreeMap<PathBuf, String>) -> Result<()> {
    let mut files = BTreeSet::new();
    list(root, Path::new(""), &mut files)?;
    files.extend(changed.keys().cloned());
    for file in &files {
        let wanted = match changed.get(file) {
            Some(text) => text.clone().into_bytes(),
            None => read(&root.join(file))?,
        };
        let target = copy.join(file);
        if fs::read(&target).is_ok_and(|present| present == wanted) {
            continue;
        }
        let folder = target.parent().expect("a file is in a folder");
        fs::create_dir_all(folder)
            .and_then(|()| fs::write(&target, wanted))
            .with_context(|| format!("cannot write {}", target.display()))?;
    }
    let mut present = BTreeSet::new();
    list(copy, Path::new(""), &mut present)?;
    for file in present.difference(&files) {
        let file = copy.join(file);
        fs::remove_file(&file).with_context(|| format!("cannot remove {}", file.display()))?;
    }
    Ok(())
}

fn read(file: &Path) -> Result<Vec<u8>> {
    fs::read(file).with_context(|| format!("cannot read {}", file.display()))
}

/// Adds the files under `folder` to `files`, except hidden files and build output.
fn list(root: &Path, folder: &Path, files: &mut BTreeSet<PathBuf>) -> Result<()> {
    let entries = fs::read_dir(root.join(folder));
    let entries =
        entries.with_context(|| format!("cannot read {}", root.join(folder).display()))?;
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name();
        if name == "target" || name.to_string_lossy().starts_with('.') {
            continue;
        }
        let path = folder.join(name);
        if entry.file_type()?.is_dir() {
            list(root, &path, files)?;
        } else {
            files.insert(path);
        }
    }
    Ok(())
}
