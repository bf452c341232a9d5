//! File operations whose errors name the file.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

pub(crate) fn write(file: &Path, text: &str) -> Result<()> {
    fs::write(file, text).with_context(|| format!("cannot write {}", file.display()))
}

/// Creates an empty file, so that a bad path fails before the search.
pub(crate) fn create(file: &Path) -> Result<()> {
    write(file, "")
}

/// Replaces each directory among `paths` by its `selected` entries, sorted by name. `contents` names these in the
/// error for a directory that has none.
pub(crate) fn expand(
    paths: &[PathBuf],
    contents: &str,
    selected: fn(&Path) -> bool,
) -> Result<Vec<PathBuf>> {
    let mut all = Vec::new();
    for path in paths {
        if !path.is_dir() {
            all.push(path.clone());
            continue;
        }
        let folder = path.display();
        let entries = fs::read_dir(path).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        let entries = entries.with_context(|| format!("cannot read the folder {folder}"))?;
        let mut files = Vec::from_iter(entries.iter().map(fs::DirEntry::path));
        files.retain(|file| selected(file));
        ensure!(!files.is_empty(), "the folder {folder} has no {contents}");
        files.sort();
        all.extend(files);
    }
    Ok(all)
}
