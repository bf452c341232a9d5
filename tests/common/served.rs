//! Runs nodes as processes of the real command, and talks to them line by line.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, PipeWriter, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::process::next_line;
use crate::resp::{Client, encode};

/// A timeout that only a hang reaches.
pub const PATIENCE: Duration = Duration::from_secs(240);

/// A running node process, killed on drop.
pub struct Node {
    name: &'static str,
    child: Child,
    input: Option<ChildStdin>,
    lines: Receiver<String>,
    complaints: PathBuf,
    /// Copies standard error to `complaints`, if the process does not write that file itself.
    copier: Option<Copier>,
    /// The connection that takes a counter's increments and reads, if standard input does not.
    resp: Option<Client>,
    /// For each unanswered request since `resp` was set, whether it was sent there.
    routes: VecDeque<bool>,
}

/// A thread that copies a pipe to a file. A zero byte in the pipe asks it to confirm its progress.
struct Copier {
    pipe: PipeWriter,
    confirmations: Receiver<()>,
}

impl Copier {
    fn start(mut file: File) -> Self {
        let (reader, pipe) = io::pipe().expect("a file descriptor is free");
        let (confirm, confirmations) = channel();
        thread::spawn(move || {
            let mut reader = BufReader::new(reader);
            while let Ok(bytes @ [_, ..]) = reader.fill_buf() {
                let mark = bytes.iter().position(|byte| *byte == 0);
                let length = mark.unwrap_or(bytes.len());
                let copied = file.write_all(&bytes[..length]);
                copied.expect("the file can be written");
                reader.consume(length + usize::from(mark.is_some()));
                if mark.is_some() {
                    confirm.send(()).expect("the caller waits");
                }
            }
        });
        Self {
            pipe,
            confirmations,
        }
    }

    /// Waits until all that was written to the pipe is in the file.
    fn flush(&self) {
        (&self.pipe).write_all(&[0]).expect("the thread reads");
        self.confirmations.recv().expect("the thread confirms");
    }
}

impl Node {
    /// Spawns `command` and appends its standard error to the file `complaints`.
    pub fn start(name: &'static str, command: Command, complaints: PathBuf) -> Self {
        let stderr = append_to(&complaints);
        Self::spawn(name, command, stderr.into(), complaints)
    }

    /// Like [`Node::start`], but standard error passes through a pipe, which a file size limit does not affect.
    pub fn start_piped(name: &'static str, command: Command, complaints: PathBuf) -> Self {
        let copier = Copier::start(append_to(&complaints));
        let stderr = copier.pipe.try_clone().expect("a file descriptor is free");
        let mut node = Self::spawn(name, command, stderr.into(), complaints);
        node.copier = Some(copier);
        node
    }

    fn spawn(name: &'static str, mut command: Command, stderr: Stdio, complaints: PathBuf) -> Self {
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(stderr);
        let mut child = command.spawn().expect("the command starts");
        let mut output = BufReader::new(child.stdout.take().expect("it is piped"));
        let (sender, lines) = channel();
        thread::spawn(move || {
            // An incomplete line was truncated by a kill.
            while let Some(line) = next_line(&mut output) {
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
        Self {
            name,
            input: child.stdin.take(),
            child,
            lines,
            complaints,
            copier: None,
            resp: None,
            routes: VecDeque::new(),
        }
    }

    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Returns the process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Waits for the node's `ready` message and returns it.
    pub fn ready(&mut self) -> Value {
        let mut line = self.hear();
        let ready = line["ready"].take();
        assert!(
            ready["listen"].is_string(),
            "{} is not ready: {line}",
            self.name
        );
        ready
    }

    /// Sends a request without waiting for the response.
    pub fn tell(&mut self, op: &str, args: &Value) {
        self.say(&json!({"op": op, "args": args}).to_string());
    }

    /// Like [`Node::tell`], but returns an error if the process has exited.
    pub fn try_tell(&mut self, op: &str, args: &Value) -> io::Result<()> {
        if let Some(client) = &mut self.resp {
            // A key of Redis names the same counter only without the leading slash.
            let key = args["key"]
                .as_str()
                .unwrap_or_default()
                .trim_start_matches('/');
            let request = match op {
                "increment" => Some(encode(&["INCRBY", key, &args["by"].to_string()])),
                "read" => Some(encode(&["GET", key])),
                _ => None,
            };
            self.routes.push_back(request.is_some());
            if let Some(request) = request {
                return client.send(&request);
            }
        }
        self.try_say(&json!({"op": op, "args": args}).to_string())
    }

    /// Makes [`Node::try_tell`] send increments and reads to a counter's `--resp` address, unless the process has
    /// exited. [`Node::try_hear`] translates the replies.
    pub fn use_resp(&mut self, address: &str) {
        self.resp = Client::connect(address).ok();
    }

    /// Writes a line to the node's standard input.
    pub fn say(&mut self, line: &str) {
        let told = self.try_say(line);
        told.unwrap_or_else(|error| panic!("{}: {error}: {}", self.name, self.complaints()));
    }

    fn try_say(&mut self, line: &str) -> io::Result<()> {
        let input = self
            .input
            .as_mut()
            .expect("it is open until the node is closed");
        input.write_all(format!("{line}\n").as_bytes())
    }

    /// Reads the node's next output line as JSON.
    pub fn hear(&mut self) -> Value {
        serde_json::from_str(&self.hear_line()).expect("every line is JSON")
    }

    /// Like [`Node::hear`], but returns `None` if the process has exited.
    pub fn try_hear(&mut self) -> Option<Value> {
        if let (Some(client), Some(true)) = (&mut self.resp, self.routes.pop_front()) {
            return client.reply().ok().map(|reply| as_response(&reply));
        }
        Some(serde_json::from_str(&self.try_hear_line()?).expect("every line is JSON"))
    }

    /// Reads the node's next output line, without its line ending.
    pub fn hear_line(&mut self) -> String {
        let line = self.try_hear_line();
        line.unwrap_or_else(|| panic!("{} is gone: {}", self.name, self.complaints()))
    }

    fn try_hear_line(&mut self) -> Option<String> {
        match self.lines.recv_timeout(PATIENCE) {
            Ok(line) => Some(line.trim_end().to_owned()),
            Err(RecvTimeoutError::Timeout) => {
                panic!("{} is silent: {}", self.name, self.complaints())
            }
            Err(RecvTimeoutError::Disconnected) => None,
        }
    }

    /// Runs an operation that must succeed, and returns its result.
    pub fn ask(&mut self, op: &str, args: &Value) -> Value {
        self.tell(op, args);
        let mut answer = self.hear();
        assert!(answer.get("returns").is_some(), "{op} {args}: {answer}");
        answer["returns"].take()
    }

    /// Kills the node and returns its unread responses.
    pub fn kill(mut self) -> Vec<Value> {
        self.child.kill().expect("it is ours");
        self.child.wait().expect("it is ours");
        self.remaining_responses()
    }

    fn remaining_responses(&self) -> Vec<Value> {
        let lines = self.lines.iter();
        lines
            .map(|line| serde_json::from_str(&line).expect("every line is JSON"))
            .collect()
    }

    /// Kills the node as soon as it has a thread of this name, and returns `true`. Gives up after `timeout`.
    pub fn kill_in_thread(&mut self, name: &str, timeout: Duration) -> bool {
        let begun = Instant::now();
        while begun.elapsed() < timeout {
            if self.threads("comm").any(|found| found.trim_end() == name) {
                self.child.kill().expect("it is ours");
                return true;
            }
            sleep(Duration::from_micros(50));
        }
        false
    }

    /// Returns the contents of this file in `/proc` for each thread.
    fn threads(&self, file: &str) -> impl Iterator<Item = String> {
        let threads = fs::read_dir(format!("/proc/{}/task", self.id()));
        let threads = threads.into_iter().flatten().flatten();
        threads.filter_map(move |thread| fs::read_to_string(thread.path().join(file)).ok())
    }

    pub fn close_input(&mut self) {
        drop(self.input.take());
    }

    /// Closes the node's standard input and waits for it to shut down.
    pub fn close(mut self) {
        self.close_input();
        self.ended();
    }

    /// Shuts the node down with a signal such as `-TERM`, and returns its unread responses.
    #[cfg(unix)]
    pub fn signal(mut self, signal: &str) -> Vec<Value> {
        self.send(signal);
        self.ended();
        self.remaining_responses()
    }

    /// Runs `run` while the process is frozen, as it is for a snapshot of its volume.
    #[cfg(unix)]
    pub fn freeze(&self, run: impl FnOnce()) {
        self.pause();
        run();
        self.send("-CONT");
    }

    /// Sends SIGSTOP, and waits until every thread has stopped or exited.
    #[cfg(unix)]
    pub fn pause(&self) {
        self.send("-STOP");
        until(|| {
            self.threads("stat")
                .find(|state| !state.contains(") T ") && !state.contains(") Z "))
                .map_or(Ok(()), Err)
        });
    }

    /// Sends a signal, given as an argument of `kill`.
    #[cfg(unix)]
    pub fn send(&self, signal: &str) {
        crate::process::send_signal(signal, &self.id().to_string());
    }

    /// Waits for the node to exit, and asserts its exit code and that its standard error contains `reason`.
    pub fn ends_with(mut self, code: i32, reason: &str) {
        let complaints = self.ended_with(code);
        assert!(complaints.contains(reason), "{reason}: {complaints}");
    }

    fn ended(&mut self) {
        self.ended_with(0);
    }

    /// Returns whether the process has exited. If so, it must not be sent a signal any more.
    pub fn has_exited(&mut self) -> bool {
        self.child.try_wait().expect("it is ours").is_some()
    }

    /// Waits until the process has exited and its standard error is in the file.
    pub fn wait(&mut self) -> ExitStatus {
        let status = until(|| {
            let ended = self.child.try_wait().expect("it is ours");
            ended.ok_or_else(|| format!("{} is still running", self.name))
        });
        if let Some(copier) = self.copier.take() {
            copier.flush();
        }
        status
    }

    fn ended_with(&mut self, expected: i32) -> String {
        let code = self.wait();
        let complaints = self.complaints();
        assert_eq!(code.code(), Some(expected), "{}: {complaints}", self.name);
        complaints
    }

    /// Returns the contents of the file for standard error, with all that the process has written so far.
    pub fn complaints(&self) -> String {
        if let Some(copier) = &self.copier {
            copier.flush();
        }
        fs::read_to_string(&self.complaints).unwrap_or_default()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // Both calls fail only if the process has already been reaped.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Converts a Redis reply to the response that standard input would get.
fn as_response(reply: &Value) -> Value {
    let Some(message) = reply["error"].as_str() else {
        let value = reply
            .as_str()
            .map(|digits| digits.parse().expect("a number"));
        return json!({"returns": value.or(reply.as_u64()).unwrap_or(0)});
    };
    let code = match message.split(' ').next() {
        Some("REPAIRING") => "repairing",
        Some("DAMAGED") => "store_damaged",
        _ => "write_failed",
    };
    json!({"fails": code, "message": message})
}

fn append_to(path: &Path) -> File {
    let file = File::options().create(true).append(true).open(path);
    file.expect("a file in a new folder")
}

/// Fetches a node's metrics from the address in its `ready` message.
pub fn scrape(ready: &Value) -> String {
    let address = ready["metrics"].as_str().expect("it serves metrics");
    let mut stream = TcpStream::connect(address).expect("it listens");
    let request = "GET /metrics?job=test HTTP/1.0\r\n\r\n";
    stream.write_all(request.as_bytes()).expect("it reads");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("it answers");
    assert!(answer.contains(" 200 "), "{answer}");
    answer
}

/// Polls `happened` until it returns `Ok`. On timeout, panics with its last error.
pub fn until<T>(mut happened: impl FnMut() -> Result<T, String>) -> T {
    let begun = Instant::now();
    loop {
        match happened() {
            Ok(found) => return found,
            Err(found) => assert!(begun.elapsed() < PATIENCE, "after {PATIENCE:?}: {found}"),
        }
        sleep(Duration::from_millis(20));
    }
}
