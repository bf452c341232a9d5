//! File operations whose errors name the file.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::iter;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use concord_search::disk::folder;
use concord_trace::Syntax;

/// The number of bytes at the start of a file from which its kind is guessed.
const HEAD: u64 = 4096;

/// The maximum length of a chain of symbolic links, as on Linux.
const MAX_LINKS: usize = 40;

/// Replaces the content of a file, or appends to a stream.
pub fn write(file: &Path, text: &str) -> Result<()> {
    let written = if is_stream(file) {
        open_stream(file).and_then(|mut stream| stream.write_all(text.as_bytes()))
    } else {
        fs::write(file, text)
    };
    written.with_context(|| format!("cannot write {}", file.display()))
}

/// Writes a file whose name concord has chosen, in a folder of the user. It replaces a symbolic link of that name.
pub fn write_in_folder(file: &Path, text: &str) -> Result<()> {
    folder::write(file, text.as_bytes()).with_context(|| format!("cannot write {}", file.display()))
}

/// Returns whether written text cannot be replaced later: the path is a pipe, a device, or a descriptor such as
/// `/dev/stderr` that is redirected to a log.
pub fn is_stream(file: &Path) -> bool {
    if file.is_file() {
        // After `--html /dev/stdout > page.html`, the file must hold only the page.
        is_output_descriptor(file) && !has_extension(file, &["xml", "html", "svg"])
    } else {
        file.exists() && !file.is_dir()
    }
}

fn is_output_descriptor(file: &Path) -> bool {
    let follow = |link: &PathBuf| Some(link.parent()?.join(link.read_link().ok()?));
    let is_table = |folder: PathBuf| {
        folder == Path::new("/dev/fd") || folder.starts_with("/proc") && folder.ends_with("fd")
    };
    let links = iter::successors(Some(file.to_owned()), follow);
    links.take(MAX_LINKS).any(|link| {
        let folder = link.parent().and_then(|folder| folder.canonicalize().ok());
        // The entry's permissions are the descriptor's mode. Linux would reopen even `/dev/stdin` for writing.
        let entry = link.symlink_metadata();
        folder.is_some_and(is_table) && entry.is_ok_and(|entry| !entry.permissions().readonly())
    })
}

fn open_stream(file: &Path) -> io::Result<File> {
    // A reopened file has its own offset, so later output to a log that was opened with `>` would overwrite the text.
    #[cfg(unix)]
    if file.is_file() {
        use std::os::fd::AsFd as _;
        use std::os::unix::fs::MetadataExt as _;

        let identity = |metadata: fs::Metadata| (metadata.dev(), metadata.ino());
        for descriptor in [io::stdout().as_fd(), io::stderr().as_fd()] {
            let stream = File::from(descriptor.try_clone_to_owned()?);
            if identity(stream.metadata()?) == identity(file.metadata()?) {
                return Ok(stream);
            }
        }
    }
    File::options().append(true).open(file)
}

/// Returns whether the file to which a path resolves has one of these extensions.
fn has_extension(file: &Path, extensions: &[&str]) -> bool {
    let target = fs::canonicalize(file).unwrap_or_default();
    let found = target.extension().unwrap_or_default();
    extensions.iter().any(|extension| found == *extension)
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

/// Returns whether a report or a page can be written to a path without destroying what may be an input: the path is a
/// stream, has no content, holds markup, or is named like a report and holds nothing that looks like a log.
pub(crate) fn is_replaceable(file: &Path) -> bool {
    if !file.is_file() || is_stream(file) {
        return true;
    }
    // A file that cannot be read is no input either.
    let head = head(file);
    let is_named = has_extension(file, &["xml", "html"]);
    let is_markup = head
        .trim_ascii_start()
        .first()
        .is_none_or(|first| *first == b'<');
    is_markup || is_named && Syntax::guess(&head) == Syntax::Text
}
