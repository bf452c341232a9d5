//! An append-only, checksummed file, for the visited states and the journal of the search on disk.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read as _, Seek as _, SeekFrom, Write as _};

use serde::{Deserialize, Serialize};

/// The buffer size for reads and writes, in bytes.
const BUFFER: usize = 1 << 17;

/// The length and checksum of a log at a checkpoint. A crash may leave extra bytes in the file, which are overwritten.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Extent {
    bytes: u64,
    crc32: u32,
}

impl Extent {
    fn extend(&mut self, bytes: &[u8]) {
        let mut sum = crc32fast::Hasher::new_with_initial(self.crc32);
        sum.update(bytes);
        self.crc32 = sum.finalize();
        self.bytes += bytes.len() as u64;
    }
}

pub(super) struct Log {
    file: File,
    written: Extent,
    buffer: Vec<u8>,
}

impl Log {
    pub(super) fn new(file: File, written: Extent) -> Self {
        Log {
            file,
            written,
            buffer: Vec::new(),
        }
    }

    pub(super) fn len(&self) -> u64 {
        self.written.bytes + self.buffer.len() as u64
    }

    /// Returns whether the file's contents match the recorded length and checksum.
    pub(super) fn is_intact(&mut self) -> io::Result<bool> {
        let mut found = Extent::default();
        let mut reader = self.read(self.len())?;
        while let bytes @ [_, ..] = reader.fill_buf()? {
            let read = bytes.len();
            found.extend(bytes);
            reader.consume(read);
        }
        drop(reader);
        Ok(found == self.written)
    }

    #[inline]
    pub(super) fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.buffer.extend_from_slice(bytes);
        match self.buffer.len() < BUFFER {
            true => Ok(()),
            false => self.flush(),
        }
    }

    /// Returns a reader for the first `bytes` bytes.
    pub(super) fn read(&mut self, bytes: u64) -> io::Result<impl BufRead + Send> {
        self.flush()?;
        self.file.rewind()?;
        Ok(BufReader::with_capacity(BUFFER, (&self.file).take(bytes)))
    }

    /// Makes all appended data durable, and returns its extent.
    pub(super) fn sync(&mut self) -> io::Result<Extent> {
        self.flush()?;
        self.file.sync_data()?;
        Ok(self.written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.seek(SeekFrom::Start(self.written.bytes))?;
        self.file.write_all(&self.buffer)?;
        self.written.extend(&self.buffer);
        self.buffer.clear();
        Ok(())
    }
}
