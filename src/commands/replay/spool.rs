//! Spools a stream to a temporary file, so that it can be read twice.

use std::env;
use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, Write};

use concord_trace::LONGEST_LINE;

/// The maximum number of bytes to spool: 16 GiB.
const MOST: u64 = 16 << 30;

/// A failure to write the temporary file. The input itself may be valid.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot keep the trace in the temporary folder {}: {source}; save the trace as a file, use \
     --follow, or set TMPDIR to a folder with more room",
    env::temp_dir().display()
)]
pub(super) struct NoRoom {
    source: io::Error,
}

/// The reason why an input could not be spooled.
#[derive(Debug)]
pub(super) enum SpoolError {
    /// The input cannot be read, or is too long.
    Input(io::Error),
    NoRoom(NoRoom),
}

/// Copies `source` to an anonymous temporary file, which is deleted when it is closed.
pub(super) fn spooled(source: &mut dyn Read) -> Result<File, SpoolError> {
    let no_room = |source| SpoolError::NoRoom(NoRoom { source });
    let mut file = tempfile::tempfile().map_err(no_room)?;
    copy(source, &mut file, MOST)?;
    file.rewind().map_err(no_room)?;
    Ok(file)
}

fn copy(source: &mut dyn Read, kept: &mut dyn Write, most: u64) -> Result<(), SpoolError> {
    let mut block = vec![0; 1 << 16];
    let mut length = 0;
    // Bytes since the last line end, not counting zeros: a killed writer can leave any number of them.
    let mut line = 0;
    // A longer line exceeds the limit in every encoding; the parser reports the error.
    while line <= 2 * LONGEST_LINE {
        let read = match source.read(&mut block) {
            Ok(0) => break,
            Ok(read) => read,
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            Err(error) => return Err(SpoolError::Input(error)),
        };
        length += read as u64;
        if length > most {
            let message = format!(
                "piped input exceeds {} GiB: save the trace as a file, or use --follow",
                most >> 30
            );
            return Err(SpoolError::Input(io::Error::other(message)));
        }
        let written = kept.write_all(&block[..read]);
        written.map_err(|source| SpoolError::NoRoom(NoRoom { source }))?;
        let mut open = &block[..read];
        if let Some(end) = open.iter().rposition(|byte| b"\r\n".contains(byte)) {
            open = &open[end..];
            line = 0;
        }
        line += open.iter().filter(|byte| **byte != 0).count();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A writer that simulates a full disk after this number of bytes.
    struct Small(usize);

    impl Write for Small {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let written = bytes.len().min(self.0);
            self.0 -= written;
            match written {
                0 => Err(ErrorKind::StorageFull.into()),
                _ => Ok(written),
            }
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn full_spool_directory_is_reported_by_path() {
        let text = [b'x'; 100];
        assert!(copy(&mut &text[..], &mut Small(100), 1000).is_ok());
        match copy(&mut &text[..], &mut Small(99), 1000) {
            Err(SpoolError::NoRoom(error)) => {
                let folder = env::temp_dir().display().to_string();
                assert!(error.to_string().contains(&folder), "{error}");
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn unbounded_input_is_rejected() {
        match copy(&mut io::repeat(b'\n'), &mut io::sink(), 1 << 30) {
            Err(SpoolError::Input(error)) => assert!(error.to_string().contains("1 GiB")),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    #[ignore = "long"]
    fn spooling_stops_early_on_an_unbounded_line() {
        assert!(copy(&mut io::repeat(b'x'), &mut io::sink(), 1 << 30).is_ok());
    }
}
