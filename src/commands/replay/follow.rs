//! Readers for logs that are still being written. They wait for more data until the user interrupts.
//!
//! What was written before the interrupt is still read, because it may hold a divergence.

use std::fs::File;
use std::io::{self, Cursor, ErrorKind, Read, Seek};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::thread;
use std::time::Duration;

/// The interval between polls for new data or an interrupt.
const PAUSE: Duration = Duration::from_millis(50);

/// The number of blocks that wait between a pipe and the replay.
const QUEUED_BLOCKS: usize = 16;

/// A reader that follows a growing file, like `tail -f`.
pub(super) struct GrowingFile {
    file: File,
    interrupt: Arc<AtomicBool>,
    /// The length of the file when the interrupt was noticed.
    end: Option<u64>,
}

impl GrowingFile {
    pub(super) fn new(file: File, interrupt: Arc<AtomicBool>) -> Self {
        Self {
            file,
            interrupt,
            end: None,
        }
    }
}

impl Read for GrowingFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            if self.end.is_none() && self.interrupt.load(Ordering::Relaxed) {
                self.end = Some(self.file.metadata()?.len());
            }
            if let Some(end) = self.end {
                let left = end.saturating_sub(self.file.stream_position()?);
                return (&self.file).take(left).read(buffer);
            }
            match self.file.read(buffer) {
                Ok(0) => {}
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                read => return read,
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
    /// The number of blocks that may still be read after an interrupt.
    late_blocks: usize,
    interrupt: Arc<AtomicBool>,
}

impl PipeReader {
    pub(super) fn new(mut pipe: impl Read + Send + 'static, interrupt: Arc<AtomicBool>) -> Self {
        let (sender, blocks) = sync_channel(QUEUED_BLOCKS);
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
            // The thread and the pipe itself each hold one more.
            late_blocks: QUEUED_BLOCKS + 2,
            interrupt,
        }
    }
}

impl Read for PipeReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.block.read(buffer)?;
            if read > 0 || self.late_blocks == 0 {
                return Ok(read);
            }
            let is_interrupted = self.interrupt.load(Ordering::Relaxed);
            if is_interrupted {
                self.late_blocks -= 1;
            }
            match self.blocks.recv_timeout(PAUSE) {
                Ok(block) => self.block = Cursor::new(block?),
                Err(RecvTimeoutError::Timeout) if is_interrupted => self.late_blocks = 0,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(0),
            }
        }
    }
}
