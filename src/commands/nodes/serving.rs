//! The request loop of a node process: one JSON request per line, one response per line, and a graceful shutdown.

use std::io::{self, BufRead, BufReader, Read};
use std::process;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use anyhow::{Context, Result};
use concord_cli::internal::on_signal;
use concord_cli::{Console, exit};
use serde_json::{Map, Value, json};

use crate::systems::replay::{Answer, Flaw, LONGEST_LINE};

/// Shuts down a node that runs in the background, gracefully.
type Shutdown = Box<dyn FnOnce() -> Result<()> + Send>;

/// Performs the requests to a node.
pub(super) trait Handler {
    /// The maximum number of requests that are performed before their responses are written.
    const MAX_GROUP: usize = 1;

    /// Performs a request. Its response is written only after the next [`Handler::flush`] has succeeded.
    fn perform(&mut self, op: &str, args: &Map<String, Value>) -> Result<Value, Failure>;

    /// Makes the performed requests durable. A failure ends the node.
    fn flush(&mut self) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns the warnings that were not yet reported.
    fn take_warnings(&mut self) -> Vec<String> {
        Vec::new()
    }
}

impl<F: FnMut(&str, &Map<String, Value>) -> Result<Value, Failure>> Handler for F {
    fn perform(&mut self, op: &str, args: &Map<String, Value>) -> Result<Value, Failure> {
        self(op, args)
    }
}

/// The error response to a request.
pub(super) struct Failure {
    code: &'static str,
    message: String,
    /// Whether the failure is fatal to the node.
    ends: bool,
}

impl Failure {
    /// Creates a non-fatal failure with a machine-readable code and a human-readable message.
    pub(super) fn new(code: &'static str, message: impl ToString) -> Self {
        let message = message.to_string();
        Self {
            code,
            message,
            ends: false,
        }
    }

    /// Sets whether the failure is fatal to the node.
    pub(super) fn ending(self, ends: bool) -> Self {
        Self { ends, ..self }
    }

    fn response(&self) -> Value {
        json!({"fails": self.code, "message": self.message})
    }
}

impl From<Flaw> for Failure {
    fn from(flaw: Flaw) -> Self {
        Self::new("invalid_request", format!("{flaw}; nothing was changed"))
    }
}

/// Reports that a node cannot use its storage, and exits if the node owns the process.
pub(super) fn fail(error: &dyn std::fmt::Display, owns_process: bool) {
    eprintln!("error: {error}");
    if owns_process {
        process::exit(exit::INTERNAL.into());
    }
}

/// Reports that the node is `ready`, answers requests, and shuts the node down gracefully, however serving ends: at the
/// end of the input, on a signal, on a fatal failure, or when a standard stream fails.
pub(super) fn serve(
    shutdown: Shutdown,
    ready: &Value,
    console: &mut Console<'_>,
    handler: impl Handler,
) -> Result<u8> {
    let running = Arc::new(Mutex::new(Some(shutdown)));
    if console.owns_process {
        stop_on_signal(Arc::clone(&running))?;
    }
    let served = answer_requests(ready, console, handler, &|| {
        // Once a shutdown has begun, its last commit may not cover these requests, so they must not be acknowledged.
        if lock(&running).is_none() {
            await_exit();
        }
    });
    let Some(shutdown) = lock(&running).take() else {
        await_exit()
    };
    let stopped = shutdown();
    match served {
        // The cause of a failed shutdown is already reported.
        Ok(exit::INTERNAL) => served,
        _ => stopped.and(served),
    }
}

/// Blocks until the signal handler, which has taken the node, ends the process.
fn await_exit() -> ! {
    loop {
        thread::park();
    }
}

/// Answers requests until the input ends or a failure is fatal, and returns the exit code.
///
/// Requests that are already waiting form a group with one flush. The node never waits for input while it owes a
/// response.
fn answer_requests<H: Handler>(
    ready: &Value,
    console: &mut Console<'_>,
    mut handler: H,
    before_responses: &dyn Fn(),
) -> Result<u8> {
    console.print_line(&json!({ "ready": ready }))?;
    let mut input = BufReader::with_capacity(1 << 16, &mut *console.input);
    // The buffer borrows the input while the other streams are written.
    let console = &mut Console {
        input: &mut io::empty(),
        output: console.output,
        errors: console.errors,
        interrupt: Arc::clone(&console.interrupt),
        ..*console
    };
    let (mut responses, mut group_len) = (Vec::new(), 0);
    while let Some(line) = next_line(&mut input).context("cannot read the requests")? {
        let request = line.and_then(|line| read(&line));
        let mut fatal = None;
        match request.and_then(|(op, args)| handler.perform(&op, &args)) {
            Ok(response) => push_line(&mut responses, &response),
            Err(failure) if failure.ends => fatal = Some(failure),
            Err(failure) => push_line(&mut responses, &failure.response()),
        }
        group_len += 1;
        let has_request = input.buffer().trim_ascii_start().contains(&b'\n');
        if has_request && group_len < H::MAX_GROUP && fatal.is_none() {
            continue;
        }
        if let Err(failure) = handler.flush() {
            // Nothing in the group is known to be durable. Its first request gets the reason, the others no response.
            responses.clear();
            fatal = fatal.or(Some(failure));
        }
        if let Some(failure) = &fatal {
            push_line(&mut responses, &failure.response());
        }
        before_responses();
        for warning in handler.take_warnings() {
            console.warning(warning);
        }
        console.print(String::from_utf8_lossy(&responses))?;
        if let Some(failure) = fatal {
            console.error(failure.message);
            return Ok(exit::INTERNAL);
        }
        responses.clear();
        group_len = 0;
    }
    Ok(exit::HOLDS)
}

fn push_line(lines: &mut Vec<u8>, response: &Value) {
    serde_json::to_writer(&mut *lines, response).expect("a vector takes any JSON value");
    lines.push(b'\n');
}

/// Converts an answer to its JSON response.
pub(super) fn response(answer: Answer) -> Value {
    match answer {
        Answer::Returns(value) => json!({ "returns": value }),
        Answer::Fails(code) => json!({ "fails": code }),
    }
}

/// Parses a request line into its operation and arguments.
fn read(line: &[u8]) -> Result<(String, Map<String, Value>), Failure> {
    let mut request = match serde_json::from_slice(line) {
        Ok(Value::Object(request)) => request,
        Ok(_) => return Err(Flaw::of_line("expected a JSON object").into()),
        Err(error) => return Err(Flaw::of_line(format!("not JSON: {error}")).into()),
    };
    let Some(Value::String(op)) = request.remove("op") else {
        return Err(Flaw::of("op", "missing or not a string").into());
    };
    match request.remove("args") {
        Some(Value::Object(args)) => Ok((op, args)),
        None | Some(Value::Null) => Ok((op, Map::new())),
        Some(_) => Err(Flaw::of("args", "expected an object").into()),
    }
}

fn lock<N>(running: &Mutex<Option<N>>) -> MutexGuard<'_, Option<N>> {
    running.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Shuts the node down on a signal. The handler exits the process, since the main thread may be blocked on input.
fn stop_on_signal(running: Arc<Mutex<Option<Shutdown>>>) -> Result<()> {
    let stop = move || {
        let Some(shutdown) = lock(&running).take() else {
            return;
        };
        match shutdown() {
            Ok(()) => process::exit(exit::HOLDS.into()),
            Err(error) => fail(&error, true),
        }
    };
    on_signal(stop)
}

/// Returns the next line that is not blank. The rest of an oversized line is skipped, not buffered.
fn next_line(input: &mut dyn BufRead) -> io::Result<Option<Result<Vec<u8>, Failure>>> {
    const TOO_LONG: &str = "the request exceeds the maximum of 64 MiB; nothing was changed";
    loop {
        let mut line = Vec::new();
        // Leaves room for CRLF.
        let mut capped = Read::take(&mut *input, LONGEST_LINE as u64 + 2);
        capped.read_until(b'\n', &mut line)?;
        let is_complete = line.ends_with(b"\n");
        if !is_complete && line.len() > LONGEST_LINE {
            drop(line);
            input.skip_until(b'\n')?;
            return Ok(Some(Err(Failure::new("too_large", TOO_LONG))));
        }
        let is_blank = line.trim_ascii().is_empty();
        if !is_blank || !is_complete {
            return Ok((!is_blank).then_some(Ok(line)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reader_returns_whole_lines_and_skips_blank_ones() {
        let text = format!("one\n\r\n  \n{}\nlast", "x".repeat(40_000));
        let mut input = text.as_bytes();
        let mut read = Vec::new();
        while let Some(line) = next_line(&mut input).expect("memory does not fail") {
            let line = line.ok().expect("none is too long");
            read.push(line.trim_ascii().len());
        }
        assert_eq!(read, [3, 40_000, 4]);
    }

    #[test]
    fn oversized_line_is_rejected_without_buffering() {
        let long = io::repeat(b'x').take(2 * LONGEST_LINE as u64);
        let mut input = BufReader::new(long.chain(&b"\nnext"[..]));
        let refused = next_line(&mut input).expect("memory does not fail");
        assert!(matches!(refused, Some(Err(failure)) if failure.code == "too_large"));
        assert!(input.capacity() < LONGEST_LINE);
        let next = next_line(&mut input).expect("memory does not fail");
        assert!(matches!(next, Some(Ok(line)) if line == b"next"));
    }

    #[test]
    fn fuzz_requests() {
        let sample = "{\"op\":\"increment\",\"args\":{\"key\":\"é\",\"by\":2}}\r\n";
        fuzzer::Fuzzer::new([sample]).run(
            |mut bytes| matches!(next_line(&mut bytes), Ok(Some(Ok(line))) if read(&line).is_ok()),
        );
    }
}
