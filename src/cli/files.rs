//! File operations whose errors name the file.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use concord_trace::internal::Syntax;

/// The number of bytes at the start of a file from which its kind is guessed.
const HEAD: u64 = 4096;

pub(crate) fn write(file: &Path, text: &str) -> Result<()> {
    fs::write(file, text).with_context(|| format!("cannot write {}", file.display()))
}

/// Creates an empty file, so that a bad path fails before the search.
pub(crate) fn create(file: &Path) -> Result<()> {
    write(file, "")
}

/// Returns the start of a file, or as much of it as can be read.
pub(crate) fn head(file: &Path) -> Vec<u8> {
    let mut head = Vec::new();
    let _ = File::open(file).and_then(|file| file.take(HEAD).read_to_end(&mut head));
    head
}

/// Returns whether a report or a page can be written to a path without destroying what may be an input: the path has no
/// content, holds markup, or is named like a report and holds nothing that looks like a log.
pub(crate) fn is_replaceable(file: &Path) -> bool {
    // Standard output may be redirected to a log, to which the report is then added.
    if !file.is_file() || file.starts_with("/dev/fd") || file == Path::new("/dev/stdout") {
        return true;
    }
    // A file that cannot be read is no input either.
    let head = head(file);
    let target = fs::canonicalize(file).unwrap_or_default();
    let is_named = target
        .extension()
        .is_some_and(|it| it == "xml" || it == "html");
    let is_markup = head
        .trim_ascii_start()
        .first()
        .is_none_or(|first| *first == b'<');
    is_markup || is_named && Syntax::guess(&head) == Syntax::Text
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
