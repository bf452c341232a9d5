//! A child process that answers each line of its input with one line.

use std::collections::VecDeque;
use std::io::{ErrorKind, Read};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::RecvTimeoutError;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use concord_checker::readable::visible;
use concord_node::internal::excerpt;

use crate::Error;
use crate::group::Group;
use crate::pipes::{MAX_ANSWER, Pipes};

/// The number of bytes of standard error that are kept.
const STDERR_BYTES: usize = 16 << 10;
/// The time that a program gets to exit, or to flush, once its input is closed.
const GRACE: Duration = Duration::from_secs(1);
/// The interval at which a wait for an answer checks for an interrupt, and for a prompt on the terminal.
const POLL: Duration = Duration::from_millis(250);

/// The command line and settings for starting a node process.
#[derive(Clone)]
pub(crate) struct Program {
    /// The program and its arguments.
    pub(crate) command: Vec<String>,
    /// The maximum time for one answer.
    pub(crate) timeout: Duration,
    pub(crate) interrupt: Arc<AtomicBool>,
}

pub(crate) struct Process {
    child: Child,
    group: Option<Group>,
    pipes: Pipes,
    stderr: Arc<Mutex<VecDeque<u8>>>,
    stderr_reader: JoinHandle<()>,
    timeout: Duration,
    interrupt: Arc<AtomicBool>,
}

impl Program {
    pub(crate) fn start(&self) -> Result<Process, Error> {
        const PIPED: &str = "all three streams are piped";
        let Some((program, arguments)) = self.command.split_first() else {
            return Err(Error::Invalid("the node's command is empty".to_owned()));
        };
        let mut command = Command::new(program);
        command.args(arguments).stdin(Stdio::piped());
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let group = Group::around(&mut command);
        let mut child = match command.spawn() {
            Ok(child) => child,
            Err(error) => {
                let why = match error.kind() {
                    ErrorKind::NotFound if program.contains('/') => {
                        "no such file, or its interpreter is missing".to_owned()
                    }
                    ErrorKind::NotFound => "it is not in PATH".to_owned(),
                    _ => error.to_string(),
                };
                let program = visible(program);
                return Err(Error::Invalid(format!("cannot start `{program}`: {why}")));
            }
        };
        let pipes = Pipes::of(&mut child);
        let pipes =
            pipes.map_err(|error| Error::Invalid(format!("cannot talk to the node: {error}")))?;
        let stderr = Arc::<Mutex<VecDeque<u8>>>::default();
        let (mut errors, tail) = (child.stderr.take().expect(PIPED), Arc::clone(&stderr));
        let stderr_reader = thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(length @ 1..) = errors.read(&mut buffer) {
                let mut tail = tail.lock().unwrap_or_else(PoisonError::into_inner);
                tail.extend(&buffer[..length]);
                let excess = tail.len().saturating_sub(STDERR_BYTES);
                tail.drain(..excess);
            }
        });
        // After an interrupt, a counterexample still needs its recording and its audit, and the report its hint. A
        // second interrupt ends concord at once.
        let interrupt = if self.interrupt.load(Ordering::Relaxed) {
            Arc::default()
        } else {
            Arc::clone(&self.interrupt)
        };
        Ok(Process {
            child,
            group,
            pipes,
            stderr,
            stderr_reader,
            timeout: self.timeout,
            interrupt,
        })
    }
}

impl Process {
    /// Sends a request and returns the answer. The process is unusable after an error.
    pub(crate) fn ask(&mut self, request: String) -> Result<Vec<u8>, Error> {
        self.send(request)?;
        self.receive()
    }

    /// Sends one or more lines of requests. All earlier ones must be answered.
    pub(crate) fn send(&mut self, request: String) -> Result<(), Error> {
        if let Ok(line) = self.pipes.line(Duration::ZERO) {
            return Err(Error::Invalid(format!(
                "the node printed a line that nothing requested: {}\n  write debug output to standard error",
                excerpt(String::from_utf8_lossy(&line).trim_end())
            )));
        }
        self.pipes.streams.write((request + "\n").into_bytes());
        Ok(())
    }

    /// Returns the next answer.
    pub(crate) fn receive(&mut self) -> Result<Vec<u8>, Error> {
        let invalid = |why| Err(Error::Invalid(why));
        let started = Instant::now();
        while let Some(left) = self.timeout.checked_sub(started.elapsed()) {
            match self.pipes.line(left.min(POLL)) {
                Ok(line) if line.trim_ascii_end().len() > MAX_ANSWER => {
                    let max = MAX_ANSWER >> 20;
                    return invalid(format!("the node's answer is larger than {max} MiB"));
                }
                Ok(line) => return Ok(line),
                Err(RecvTimeoutError::Disconnected) => {
                    return invalid(match self.wait(GRACE) {
                        Some(status) => format!("the node exited without an answer ({status})"),
                        None => "the node closed its standard output without an answer".to_owned(),
                    });
                }
                Err(_) if self.interrupt.load(Ordering::Relaxed) => return Err(Error::Interrupted),
                Err(_) if self.group.as_ref().is_some_and(Group::awaits_terminal) => {
                    self.pipes.streams.close();
                    return invalid(
                        "the node was stopped, because it tried to use the terminal\n  \
                         it runs in the background and cannot prompt: use `sudo -n`, `ssh -o BatchMode=yes`, or `docker run` without `-t`"
                            .to_owned(),
                    );
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
        let seconds = self.timeout.as_secs_f64();
        self.pipes.streams.close();
        invalid(match self.pipes.line(GRACE) {
            Ok(_) => format!(
                "the node gave no answer within {seconds} s, but did once its input was closed\n  \
                 end each answer with a newline and flush standard output; if it is merely slow, raise --node-timeout"
            ),
            Err(_) => format!(
                "the node gave no answer within {seconds} s\n  it may hang; if it is merely slow, raise --node-timeout"
            ),
        })
    }

    fn wait(&mut self, timeout: Duration) -> Option<ExitStatus> {
        poll(timeout, || self.child.try_wait().ok().flatten())
    }

    /// Stops the process and its children, and returns the last part of its standard error.
    pub(crate) fn stop(&mut self) -> String {
        if self.pipes.streams.close() {
            self.wait(GRACE);
        }
        self.group = None;
        // A process that has changed its user may survive the signal, so the wait has a limit.
        let _ = self.child.kill();
        self.wait(GRACE);
        poll(GRACE, || self.stderr_reader.is_finished().then_some(()));
        let mut tail = self.stderr.lock().unwrap_or_else(PoisonError::into_inner);
        String::from_utf8_lossy(tail.make_contiguous()).into_owned()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.stop();
    }
}

fn poll<T>(timeout: Duration, mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
    let started = Instant::now();
    loop {
        let result = attempt();
        if result.is_some() || started.elapsed() >= timeout {
            return result;
        }
        thread::sleep(Duration::from_millis(1));
    }
}
