//! Replaces a folder that the user names by the files to check, and names everything else in it.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use concord_search::readable::visible;

use crate::Console;

/// Returns the files that `select` finds in a folder, or else the argument itself. `contents` names these files in the
/// error for a folder that has none.
///
/// Every entry that is left out gets a note, whatever `select` does, so that a pass never seems to cover it.
pub(crate) fn expand(
    argument: &Path,
    contents: &str,
    select: impl FnOnce(Vec<PathBuf>) -> Vec<PathBuf>,
    console: &mut Console<'_>,
) -> Result<Vec<PathBuf>> {
    if !argument.is_dir() {
        return Ok(vec![argument.to_owned()]);
    }
    let files = select(entries(argument)?);
    let parents = files.iter().flat_map(|file| file.ancestors().skip(1));
    let parents = BTreeSet::from_iter(parents.filter(|parent| parent.starts_with(argument)));
    let selected = BTreeSet::from_iter(files.iter().map(PathBuf::as_path));
    for folder in BTreeSet::from([argument]).union(&parents) {
        let mut rest = entries(folder)?;
        rest.retain(|entry| !selected.contains(&**entry) && !parents.contains(&**entry));
        if !rest.is_empty() {
            let names = Vec::from_iter(rest.iter().map(|entry| shown_name(entry))).join(", ");
            let note = format!("left out of {}: {names}", folder.display());
            console.note(visible(&note));
        }
    }
    let folder = argument.display();
    ensure!(!files.is_empty(), "the folder {folder} has no {contents}");
    Ok(files)
}

/// Returns the entries of a folder, sorted by name.
pub(crate) fn entries(folder: &Path) -> Result<Vec<PathBuf>> {
    let paths = fs::read_dir(folder).and_then(|entries| {
        let paths = entries.map(|entry| Ok(entry?.path()));
        paths.collect::<io::Result<Vec<_>>>()
    });
    let mut paths =
        paths.with_context(|| format!("cannot read the folder {}", folder.display()))?;
    paths.sort();
    Ok(paths)
}

/// Returns whether the name of an entry begins with a dot, so that a shell's `*` omits it.
pub(crate) fn is_hidden(entry: &Path) -> bool {
    let name = entry.file_name().unwrap_or_default();
    name.as_encoded_bytes().starts_with(b".")
}

fn shown_name(entry: &Path) -> String {
    let name = entry.file_name().unwrap_or_default().display();
    let suffix = if entry.is_dir() { "/" } else { "" };
    format!("{name}{suffix}")
}
