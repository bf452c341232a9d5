//! Keeps what is read from a stream in a temporary file, so that it can be read twice.

use std::env;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};

use concord_trace::LONGEST_LINE;

/// The maximum number of bytes to keep: 16 GiB.
const MOST: u64 = 16 << 30;

/// A failure to write the temporary file. The input itself may be valid.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot keep the trace in the temporary folder {}: {cause}; save the trace as a file, use \
     --follow, or set TMPDIR to a folder with more room",
    env::temp_dir().display()
)]
pub(super) struct NoRoom {
    cause: io::Error,
}

fn no_room(cause: io::Error) -> io::Error {
    io::Error::other(NoRoom { cause })
}

/// A stream that can seek within the part that was read. It reads no further than its user does, so the first invalid
/// line ends an endless input.
pub(super) struct Spool<R> {
    /// `None` after its end, at which a terminal would wait again.
    source: Option<R>,
    kept: File,
    /// The number of further bytes that may be kept.
    room: u64,
}

impl<R> Spool<R> {
    /// Creates a spool with an anonymous temporary file, which is deleted when it is closed.
    pub(super) fn new(source: R) -> io::Result<Self> {
        Ok(Self {
            source: Some(source),
            kept: tempfile::tempfile().map_err(no_room)?,
            room: MOST,
        })
    }
}

impl<R: Read> Read for Spool<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let again = self.kept.read(buffer)?;
        if again > 0 || buffer.is_empty() {
            return Ok(again);
        }
        let Some(source) = &mut self.source else {
            return Ok(0);
        };
        let length = source.read(buffer)?;
        if length == 0 {
            self.source = None;
        }
        self.room = self.room.checked_sub(length as u64).ok_or_else(|| {
            io::Error::other(format!(
                "piped input exceeds {} GiB: save the trace as a file, or use --follow",
                MOST >> 30
            ))
        })?;
        self.kept.write_all(&buffer[..length]).map_err(no_room)?;
        Ok(length)
    }
}

impl<R> Seek for Spool<R> {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.kept.seek(position)
    }
}

/// A stream that fails after more zeros in a row than a line may have.
///
/// The reader of lines skips any number of zeros, because a killed writer can leave them at the end of a file. A device
/// has no end.
pub(super) struct BoundedZeros<R> {
    source: R,
    zeros: usize,
}

impl<R> BoundedZeros<R> {
    pub(super) fn new(source: R) -> Self {
        Self { source, zeros: 0 }
    }
}

impl<R: Read> Read for BoundedZeros<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer)?;
        self.zeros = match buffer[..length].iter().rposition(|byte| *byte != 0) {
            Some(last) => length - last - 1,
            None => self.zeros + length,
        };
        if self.zeros > LONGEST_LINE {
            return Err(io::Error::other(format!(
                "piped input has more than {} MiB of zeros in a row: save the trace as a file",
                LONGEST_LINE >> 20
            )));
        }
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn second_pass_continues_into_the_unread_part() {
        let mut spool = Spool::new(&b"first second"[..]).unwrap();
        spool.read_exact(&mut [0; 5]).unwrap();
        assert_eq!(spool.kept.metadata().unwrap().len(), 5);
        spool.rewind().unwrap();
        assert_eq!(io::read_to_string(spool).unwrap(), "first second");
    }

    #[test]
    fn failed_write_is_blamed_on_the_temporary_folder() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut spool = Spool::new(io::repeat(b'x')).unwrap();
        spool.kept = File::open(file.path()).unwrap();
        let error = spool.read(&mut [0; 100]).unwrap_err();
        assert!(error.downcast::<NoRoom>().is_ok());
    }

    #[test]
    fn endless_blank_lines_are_refused() {
        let mut spool = Spool::new(io::repeat(b'\n')).unwrap();
        spool.room = 100_000;
        let error = io::copy(&mut spool, &mut io::sink()).unwrap_err();
        assert!(error.downcast::<NoRoom>().is_err());
    }

    #[test]
    fn endless_zeros_are_refused() {
        let mut source = BoundedZeros {
            source: io::repeat(0),
            zeros: LONGEST_LINE - 100_000,
        };
        assert!(io::copy(&mut source, &mut io::sink()).is_err());
    }
}
