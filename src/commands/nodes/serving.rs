//! The request loop of a node process: one JSON request per line, one response per line, and a graceful shutdown.

use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader, Read};
use std::net::{SocketAddr, TcpListener};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process;
use std::sync::Arc;
use std::thread;

use anyhow::{Context, Result, anyhow};
use concord_cli::internal::on_signal;
use concord_cli::{Console, exit};
use serde_json::{Map, Value, json};

use super::health::Health;
use super::metrics::Metrics;
use super::supervisor::{Running, Supervisor};
use crate::systems::replay::{Answer, Flaw, LONGEST_LINE};

/// The maximum number of distinct warnings about requests that are reported.
const MAX_WARNINGS: usize = 100;

pub(super) const DAMAGED: &str =
    "the store is damaged and is being opened again; a write may or may not have been applied";

/// Performs the requests to a node.
pub(super) trait Handler: Send + 'static {
    /// The maximum number of requests that are performed before their responses are written.
    const MAX_GROUP: usize = 1;

    /// Performs a request. Its response is written only after the next [`Handler::flush`] has succeeded.
    fn perform(&mut self, op: &str, args: &Map<String, Value>) -> Result<Value, Failure>;

    /// Makes the performed requests durable. A failure ends the node.
    fn flush(&mut self) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns the warnings since the last call. Each distinct one is reported once.
    fn take_warnings(&mut self) -> Vec<String> {
        Vec::new()
    }
}

impl<F> Handler for F
where
    F: FnMut(&str, &Map<String, Value>) -> Result<Value, Failure> + Send + 'static,
{
    fn perform(&mut self, op: &str, args: &Map<String, Value>) -> Result<Value, Failure> {
        self(op, args)
    }
}

/// The error response to a request.
pub(super) struct Failure {
    code: &'static str,
    pub(super) message: String,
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

/// Serves a socket until the node ends. An error is fatal to the node.
type ServeClients<H> = Box<dyn FnOnce(Arc<Supervisor<H>>) -> Result<()> + Send>;

/// A socket on which a node serves clients, besides its standard input.
pub(super) struct Clients<H> {
    /// The field of the first response line that reports the address.
    pub(super) name: &'static str,
    pub(super) address: SocketAddr,
    pub(super) serve: ServeClients<H>,
}

impl<H: Handler> Clients<H> {
    /// Serves the socket on a new thread, which returns the node's exit code.
    fn spawn(self, node: Arc<Supervisor<H>>) -> io::Result<thread::JoinHandle<u8>> {
        thread::Builder::new()
            .name(self.name.to_owned())
            .spawn(move || {
                let served = catch_unwind(AssertUnwindSafe(|| (self.serve)(Arc::clone(&node))));
                let Err(error) = served.unwrap_or_else(|_| Err(anyhow!("cannot serve clients")))
                else {
                    return exit::HOLDS;
                };
                // The main thread may be blocked on input, so this one ends the process.
                node.health.abort(&format_args!("{error:#}"));
                exit::INTERNAL
            })
    }
}

/// Starts a node, reports that it is ready, and answers requests. Calls `start` again whenever the node has found
/// damage. Shuts the node down gracefully, however serving ends: at the end of the input unless it has `clients`, on
/// a signal, on a fatal failure, or when a standard stream fails.
pub(super) fn serve<H: Handler>(
    listen: &str,
    store: &Path,
    metrics: &Metrics,
    max_scrapes: usize,
    clients: Option<Clients<H>>,
    console: &mut Console<'_>,
    start: impl Fn(TcpListener, &Arc<Health>) -> Result<Running<H>> + Send + 'static,
) -> Result<u8> {
    let listener = TcpListener::bind(listen)
        .with_context(|| format!("{listen}: cannot listen; nothing was changed"))?;
    let health = Health::new(store, console.owns_process);
    let reporting = Arc::clone(&health);
    let start = move || start(listener.try_clone()?, &reporting);
    let (node, mut ready) = Supervisor::start(health, start)?;
    let gathering = Arc::clone(&node);
    let served = metrics.serve(max_scrapes, &mut ready, move || gathering.metrics());
    let served = served.and_then(|()| {
        if console.owns_process {
            stop_on_signal(Arc::clone(&node))?;
        }
        let Some(clients) = clients else {
            return answer_requests(&ready, console, &node);
        };
        ready[clients.name] = clients.address.to_string().into();
        let thread = clients.spawn(Arc::clone(&node))?;
        match answer_requests(&ready, console, &node)? {
            exit::HOLDS => Ok(thread.join().unwrap_or(exit::INTERNAL)),
            code => Ok(code),
        }
    });
    let Some(shutdown) = node.take_shutdown() else {
        await_exit()
    };
    node.release();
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
    node: &Supervisor<H>,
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
    let mut warned = BTreeSet::new();
    let mut read_line = || {
        let line = next_line(&mut input).context("cannot read the requests");
        let has_more = input.buffer().trim_ascii_start().contains(&b'\n');
        line.map(|line| Some((line?, has_more)))
    };
    while let Some(first) = read_line()? {
        let group = match node.handler().as_mut() {
            Some(handler) => perform_group(handler, &node.health, first, &mut read_line)?,
            // The cause of a failed restart is already reported.
            None => return Ok(exit::INTERNAL),
        };
        // Once a shutdown has begun, its last commit may not cover these requests, so they must not be acknowledged.
        if node.is_shutting_down() {
            await_exit();
        }
        for warning in group.warnings {
            if warned.len() < MAX_WARNINGS && warned.insert(warning.clone()) {
                console.warning(warning);
            }
        }
        console.print_json(&String::from_utf8_lossy(&group.responses))?;
        if let Some(failure) = group.fatal {
            console.error(failure.message);
            return Ok(exit::INTERNAL);
        }
    }
    Ok(exit::HOLDS)
}

/// A request line, and whether another one is already waiting.
type Line = (Result<Vec<u8>, Failure>, bool);

/// The outcome of the requests that share one flush.
#[derive(Default)]
struct Group {
    responses: Vec<u8>,
    warnings: Vec<String>,
    fatal: Option<Failure>,
}

/// Performs a request and those that are already waiting, then flushes.
fn perform_group<H: Handler>(
    handler: &mut H,
    health: &Health,
    first: Line,
    read_line: &mut dyn FnMut() -> Result<Option<Line>>,
) -> Result<Group> {
    let mut group = Group::default();
    let mut len = 0;
    let mut next = Some(first);
    while let Some((line, has_more)) = next.take() {
        let request = line.and_then(|line| read(&line, &mut group.warnings));
        match request.and_then(|(op, args)| handler.perform(&op, &args)) {
            Ok(response) => push_line(&mut group.responses, &response),
            Err(_) if health.is_stopped() => push_damaged(&mut group.responses),
            Err(failure) if failure.ends => group.fatal = Some(failure),
            Err(failure) => push_line(&mut group.responses, &failure.response()),
        }
        len += 1;
        if has_more && len < H::MAX_GROUP && group.fatal.is_none() && !health.is_stopped() {
            next = read_line()?;
        }
    }
    if let Err(failure) = handler.flush() {
        // Nothing in the group is known to be durable.
        health.count_failed_commit();
        group.responses.clear();
        if health.is_stopped() && group.fatal.is_none() {
            (0..len).for_each(|_| push_damaged(&mut group.responses));
        } else {
            // The first request gets the reason, the others no response.
            group.fatal.get_or_insert(failure);
        }
    }
    if let Some(failure) = &group.fatal {
        push_line(&mut group.responses, &failure.response());
    }
    group.warnings.extend(handler.take_warnings());
    Ok(group)
}

fn push_damaged(lines: &mut Vec<u8>) {
    push_line(lines, &Failure::new("store_damaged", DAMAGED).response());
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

/// Parses a request line into its operation and arguments. Adds a warning for each other field.
fn read(line: &[u8], warnings: &mut Vec<String>) -> Result<(String, Map<String, Value>), Failure> {
    let mut request = match serde_json::from_slice(line) {
        Ok(Value::Object(request)) => request,
        Ok(_) => return Err(Flaw::of_line("expected a JSON object").into()),
        Err(error) => return Err(Flaw::of_line(format!("not JSON: {error}")).into()),
    };
    let Some(Value::String(op)) = request.remove("op") else {
        return Err(Flaw::of("op", "missing or not a string").into());
    };
    let args = request.remove("args");
    warnings.extend(request.keys().take(MAX_WARNINGS).map(|field| {
        format!("ignoring the unknown field {field:?} of a request; arguments belong in \"args\"")
    }));
    match args {
        Some(Value::Object(args)) => Ok((op, args)),
        None | Some(Value::Null) => Ok((op, Map::new())),
        Some(_) => Err(Flaw::of("args", "expected an object").into()),
    }
}

/// Shuts the node down on a signal. The handler exits the process, since the main thread may be blocked on input.
fn stop_on_signal<H: Handler>(node: Arc<Supervisor<H>>) -> Result<()> {
    let stop = move || {
        let Some(shutdown) = node.take_shutdown() else {
            return;
        };
        match shutdown() {
            Ok(()) => process::exit(exit::HOLDS.into()),
            Err(error) => node.health.abort(&error),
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
            |mut bytes| matches!(next_line(&mut bytes), Ok(Some(Ok(line))) if read(&line, &mut Vec::new()).is_ok()),
        );
    }
}
