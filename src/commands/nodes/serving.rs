//! The request loop of a node process: one JSON request per line, one response per line, and a graceful shutdown.

use std::fmt::Display;
use std::io::{self, BufReader};
use std::net::{SocketAddr, TcpListener};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process;
use std::sync::Arc;
use std::thread;

use anyhow::{Context, Result, anyhow};
use concord_cli::signals::on_signal;
use concord_cli::{Console, exit};
use concord_trace::{Answer, Flaw, LONGEST_LINE};
use serde_json::{Map, Value, json};

use super::abridged::abridged;
use super::health::Health;
use super::metrics::Metrics;
use super::request::{next_line, parse};
use super::supervisor::{Running, Supervisor};

/// The size of the responses at which a group ends.
const MAX_GROUP_BYTES: usize = 1 << 20;

pub(super) const DAMAGED: &str =
    "the store is damaged and is being opened again; a write may or may not have been applied";

/// Performs the requests to a node.
pub(super) trait Handler: Send + 'static {
    /// The maximum number of requests that are performed before their responses are written.
    const MAX_GROUP: usize = 1;

    /// The maximum size of a request, in bytes. It is a multiple of 1 MiB.
    const MAX_REQUEST: usize = LONGEST_LINE;

    /// Performs a request. Its response is written only after the next [`Handler::flush`] has succeeded.
    fn perform(&mut self, op: &str, args: &Map<String, Value>) -> Result<Value, Failure>;

    /// Makes the performed requests durable. A failure ends the node.
    fn flush(&mut self) -> Result<(), Failure> {
        Ok(())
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
    pub(super) fn new(code: &'static str, message: impl Display) -> Self {
        let message = abridged(&message);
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
        Self::new(
            "invalid_request",
            format_args!("{flaw}; nothing was changed"),
        )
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
    let mut read_line = || {
        let line = next_line(&mut input, H::MAX_REQUEST).context("cannot read the requests");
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
        let request = line.and_then(|line| parse(&line));
        match request.and_then(|(op, args)| handler.perform(&op, &args)) {
            Ok(response) => push_line(&mut group.responses, &response),
            Err(_) if health.is_stopped() => push_damaged(&mut group.responses),
            Err(failure) if failure.ends => group.fatal = Some(failure),
            Err(failure) => push_line(&mut group.responses, &failure.response()),
        }
        len += 1;
        let has_room = len < H::MAX_GROUP && group.responses.len() < MAX_GROUP_BYTES;
        if has_more && has_room && group.fatal.is_none() && !health.is_stopped() {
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
        // `json!` would copy the value.
        Answer::Returns(value) => Value::from_iter([("returns", value)]),
        Answer::Fails(code) => json!({ "fails": code }),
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
