//! A file that only grows.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read as _, Seek as _, SeekFrom, Write as _};

use serde::{Deserialize, Serialize};

/// Bytes that are written or read at once.
const BUFFER: usize = 1 << 17;

/// What a checkpoint knows of a log. A crash may leave more in the file, which is then written over.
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

    /// Whether the file has what was written to it.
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

    /// Its first bytes.
    pub(super) fn read(&mut self, bytes: u64) -> io::Result<impl BufRead + Send> {
        self.flush()?;
        self.file.rewind()?;
        Ok(BufReader::with_capacity(BUFFER, (&self.file).take(bytes)))
    }

    /// Makes all of it durable.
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
