//! The standard input and output of a child process, with a timeout for every wait.

use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

#[cfg(not(unix))]
use fallback::Streams;
#[cfg(unix)]
use unix::Streams;

/// The maximum size of an answer in bytes.
pub(crate) const MAX_ANSWER: usize = 16 << 20;
/// The maximum number of bytes of one read.
const CHUNK: usize = 64 << 10;

pub(crate) struct Pipes {
    pub(crate) streams: Streams,
    /// The output that is read. The part from `start` on is not yet returned, and has no newline before `searched`.
    output: Vec<u8>,
    start: usize,
    searched: usize,
}

impl Pipes {
    pub(crate) fn of(child: &mut std::process::Child) -> std::io::Result<Self> {
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (input, output) = pipes.expect("both streams are piped");
        Ok(Pipes {
            streams: Streams::new(input, output)?,
            output: Vec::new(),
            start: 0,
            searched: 0,
        })
    }

    /// Returns the next line that is not blank, if it is already read. An overlong line is cut.
    fn buffered_line(&mut self) -> Option<Vec<u8>> {
        loop {
            let newline = self.output[self.searched..]
                .iter()
                .position(|byte| *byte == b'\n');
            let end = newline.map(|offset| self.searched + offset + 1);
            self.searched = end.unwrap_or(self.output.len());
            let is_overlong = self.searched - self.start > MAX_ANSWER + 2;
            let end = end.or(is_overlong.then_some(self.searched))?;
            let line = &self.output[std::mem::replace(&mut self.start, end)..end];
            if !line.trim_ascii().is_empty() {
                return Some(line.to_vec());
            }
        }
    }

    /// Returns the next line that is not blank. The last one needs no newline.
    pub(crate) fn line(&mut self, timeout: Duration) -> Result<Vec<u8>, RecvTimeoutError> {
        let started = Instant::now();
        let mut left = Some(timeout);
        loop {
            if let Some(line) = self.buffered_line() {
                return Ok(line);
            }
            self.output.drain(..self.start);
            self.searched -= std::mem::take(&mut self.start);
            let timeout_left = left.ok_or(RecvTimeoutError::Timeout)?;
            match self.streams.read(&mut self.output, timeout_left) {
                Err(RecvTimeoutError::Disconnected) if !self.output.is_empty() => {
                    self.output.push(b'\n')
                }
                result => result?,
            }
            left = timeout.checked_sub(started.elapsed());
        }
    }
}

/// Polls both pipes on the calling thread. Handing lines to other threads would double the cost of a round trip.
#[cfg(unix)]
mod unix {
    use std::collections::VecDeque;
    use std::io::{self, ErrorKind, Read as _, Write as _};
    use std::os::fd::AsFd as _;
    use std::process::{ChildStdin, ChildStdout};
    use std::sync::mpsc::RecvTimeoutError;
    use std::time::Duration;

    use nix::fcntl::{FcntlArg, OFlag, fcntl};
    use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

    pub(crate) struct Streams {
        input: Option<ChildStdin>,
        /// The bytes that did not fit into the pipe.
        unsent: VecDeque<u8>,
        output: ChildStdout,
        chunk: Box<[u8]>,
    }

    impl Streams {
        pub(super) fn new(input: ChildStdin, output: ChildStdout) -> io::Result<Self> {
            for pipe in [input.as_fd(), output.as_fd()] {
                fcntl(pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
            }
            Ok(Streams {
                input: Some(input),
                unsent: VecDeque::new(),
                output,
                chunk: vec![0; super::CHUNK].into(),
            })
        }

        pub(crate) fn write(&mut self, bytes: Vec<u8>) {
            self.unsent.extend(bytes);
            self.write_unsent();
        }

        /// Closes the program's input, and returns whether it was open.
        pub(crate) fn close(&mut self) -> bool {
            self.input.take().is_some()
        }

        fn write_unsent(&mut self) {
            let Some(input) = self.input.as_mut().filter(|_| !self.unsent.is_empty()) else {
                return;
            };
            match input.write(self.unsent.make_contiguous()) {
                Ok(length) => drop(self.unsent.drain(..length)),
                Err(error) if is_transient(&error) => {}
                // A closed input shows as the end of the output, or as a timeout.
                Err(_) => self.unsent.clear(),
            }
        }

        /// Waits until either pipe is ready, and appends the output that has arrived.
        pub(super) fn read(
            &mut self,
            output: &mut Vec<u8>,
            timeout: Duration,
        ) -> Result<(), RecvTimeoutError> {
            let input = self.input.as_ref().filter(|_| !self.unsent.is_empty());
            let mut pipes = vec![PollFd::new(self.output.as_fd(), PollFlags::POLLIN)];
            pipes.extend(input.map(|input| PollFd::new(input.as_fd(), PollFlags::POLLOUT)));
            let millis = timeout.as_micros().div_ceil(1000);
            if poll(
                &mut pipes,
                PollTimeout::try_from(millis).unwrap_or(PollTimeout::MAX),
            ) == Ok(0)
            {
                return Err(RecvTimeoutError::Timeout);
            }
            self.write_unsent();
            match self.output.read(&mut self.chunk) {
                Ok(length @ 1..) => output.extend_from_slice(&self.chunk[..length]),
                Err(error) if is_transient(&error) => {}
                Ok(0) | Err(_) => return Err(RecvTimeoutError::Disconnected),
            }
            Ok(())
        }
    }

    fn is_transient(error: &io::Error) -> bool {
        matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
    }
}

/// Reads and writes on two threads, because these pipes cannot be polled.
#[cfg(not(unix))]
mod fallback {
    use std::io::{self, Read as _, Write as _};
    use std::process::{ChildStdin, ChildStdout};
    use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
    use std::thread;
    use std::time::Duration;

    pub(crate) struct Streams {
        input: Option<Sender<Vec<u8>>>,
        output: Receiver<Vec<u8>>,
    }

    impl Streams {
        pub(super) fn new(mut input: ChildStdin, mut output: ChildStdout) -> io::Result<Self> {
            let (requests, unsent) = mpsc::channel::<Vec<u8>>();
            thread::spawn(move || unsent.iter().try_for_each(|bytes| input.write_all(&bytes)));
            let (chunks, unread) = mpsc::sync_channel(1);
            thread::spawn(move || {
                let mut chunk = vec![0; super::CHUNK];
                while let Ok(length @ 1..) = output.read(&mut chunk)
                    && chunks.send(chunk[..length].to_vec()).is_ok()
                {}
            });
            Ok(Streams {
                input: Some(requests),
                output: unread,
            })
        }

        pub(crate) fn write(&mut self, bytes: Vec<u8>) {
            let _ = self.input.as_ref().map(|input| input.send(bytes));
        }

        pub(crate) fn close(&mut self) -> bool {
            self.input.take().is_some()
        }

        pub(super) fn read(
            &mut self,
            output: &mut Vec<u8>,
            timeout: Duration,
        ) -> Result<(), RecvTimeoutError> {
            output.extend(self.output.recv_timeout(timeout)?);
            Ok(())
        }
    }
}
