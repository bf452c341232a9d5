//! Helpers for line-based files whose last line may have been cut off by a crash.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};

/// The number of bytes per read while searching backwards for a line end.
const BLOCK: u64 = 1 << 16;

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
