//! Readers for logs that are still being written. They wait for more data until the user interrupts.

use std::fs::File;
use std::io::{self, Cursor, ErrorKind, Read, Seek};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::thread;
use std::time::Duration;

/// The interval between polls for new data or an interrupt.
const PAUSE: Duration = Duration::from_millis(50);

/// A reader that follows a growing file, like `tail -f`.
pub(super) struct GrowingFile {
    file: File,
    interrupt: Arc<AtomicBool>,
    /// Whether any data was read. Until then an interrupt is deferred, so that the file is not reported as empty.
    was_read: bool,
}

impl GrowingFile {
    pub(super) fn new(file: File, interrupt: Arc<AtomicBool>) -> Self {
        Self {
            file,
            interrupt,
            was_read: false,
        }
    }
}

impl Read for GrowingFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let is_interrupted = self.interrupt.load(Ordering::Relaxed);
            if is_interrupted && self.was_read {
                return Ok(0);
            }
            match self.file.read(buffer) {
                Ok(0) if is_interrupted => return Ok(0),
                Ok(0) => {}
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                read => {
                    self.was_read = true;
                    return read;
                }
            }
            if self.file.metadata()?.len() < self.file.stream_position()? {
                return Err(io::Error::other("it was truncated while being followed"));
            }
            thread::sleep(PAUSE);
        }
    }
}

/// An interruptible pipe reader. It reads on a separate thread, since an interrupt does not end a blocking read.
pub(super) struct PipeReader {
    blocks: Receiver<io::Result<Vec<u8>>>,
    block: Cursor<Vec<u8>>,
    interrupt: Arc<AtomicBool>,
}

impl PipeReader {
    pub(super) fn new(mut pipe: impl Read + Send + 'static, interrupt: Arc<AtomicBool>) -> Self {
        let (sender, blocks) = sync_channel(16);
        thread::spawn(move || {
            let mut block = vec![0; 1 << 16];
            loop {
                let read = match pipe.read(&mut block) {
                    Ok(0) => return,
                    Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                    read => read.map(|read| block[..read].to_vec()),
                };
                let is_over = read.is_err();
                // The receiver stops reading at a divergence.
                if sender.send(read).is_err() || is_over {
                    return;
                }
            }
        });
        Self {
            blocks,
            block: Cursor::default(),
            interrupt,
        }
    }
}

impl Read for PipeReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while !self.interrupt.load(Ordering::Relaxed) {
            match self.block.read(buffer)? {
                0 => {}
                read => return Ok(read),
            }
            match self.blocks.recv_timeout(PAUSE) {
                Ok(block) => self.block = Cursor::new(block?),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(0),
            }
        }
        Ok(0)
    }
}
