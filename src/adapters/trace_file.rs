//! The file of a node's trace. Steps are not synced, so a kill can tear the last one, and a power loss can lose any.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use crate::database::file::sync_name;
use crate::integrity::{Event, evidence_path};
use crate::private;

/// The number of bytes per read while searching backwards for a line end.
const BLOCK: u64 = 1 << 16;

/// Opens a file of a trace for reading and writing, and creates it if it is missing.
pub(crate) fn open(path: &Path) -> io::Result<File> {
    let mut options = private::file();
    options.read(true).create(true).truncate(false).open(path)
}

/// Returns the offset after the last line end in the first `len` bytes.
pub(crate) fn after_last_line(file: &mut File, len: u64) -> io::Result<u64> {
    let mut end = len;
    let mut block = Vec::new();
    while end > 0 {
        let start = end.saturating_sub(BLOCK);
        block.clear();
        file.seek(SeekFrom::Start(start))?;
        (&*file).take(end - start).read_to_end(&mut block)?;
        if let Some(at) = block.iter().rposition(|byte| *byte == b'\n') {
            return Ok(start + at as u64 + 1);
        }
        end = start;
    }
    Ok(0)
}

/// The kind of contents that [`scan`] found.
pub(crate) enum Contents {
    /// The file is missing, empty, or not this node's trace.
    NoTrace,
    /// The trace has zeros in place of bytes that never reached the disk.
    Zeros,
    /// The trace has only text, of which the complete lines take `len` bytes.
    Lines { len: u64 },
}

/// Reads the trace that begins with `header`, and passes each line to `visit` with its offset, even a torn one.
pub(crate) fn scan(
    path: &Path,
    header: &str,
    visit: &mut dyn FnMut(u64, &[u8]),
) -> io::Result<Contents> {
    if !path.is_file() {
        return Ok(Contents::NoTrace);
    }
    let mut reader = BufReader::new(File::open(path)?);
    let start = reader.fill_buf()?;
    let is_foreign = |(found, expected): (&u8, u8)| *found != expected && *found != 0;
    if start.is_empty() || start.iter().zip(header.bytes()).any(is_foreign) {
        return Ok(Contents::NoTrace);
    }
    let mut len = 0;
    let mut line = Vec::new();
    loop {
        line.clear();
        reader.read_until(b'\n', &mut line)?;
        if line.contains(&0) {
            return Ok(Contents::Zeros);
        }
        visit(len, &line);
        if !line.ends_with(b"\n") {
            return Ok(Contents::Lines { len });
        }
        len += line.len() as u64;
    }
}

/// Returns whether a file begins with `header`, or consists of a beginning of it.
pub(crate) fn has_header(file: &mut File, header: &str) -> io::Result<bool> {
    let mut found = Vec::new();
    file.rewind()?;
    (&*file).take(header.len() as u64).read_to_end(&mut found)?;
    Ok(header.as_bytes().starts_with(&found))
}

/// Renames a trace that lacks steps. If it were continued, its replay would blame the node for the gap.
pub(crate) fn set_aside(path: &Path, report: &mut dyn FnMut(Event<'_>)) -> io::Result<()> {
    // A symbolic link stays, so that the new trace is on the same disk.
    let path = fs::canonicalize(path)?;
    let evidence = evidence_path(&path);
    if let Err(error) = fs::rename(&path, &evidence) {
        let why = format!(
            "it lacks steps, and cannot be renamed: {error}; move it away, or omit --trace"
        );
        return Err(io::Error::new(ErrorKind::InvalidData, why));
    }
    report(Event::TraceReplaced {
        evidence: &evidence,
    });
    sync_name(&evidence)
}
