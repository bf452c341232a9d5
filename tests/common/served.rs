//! Nodes as processes: the command that ships, spoken to line by line.

use std::fs::{self, File};
use std::io::{BufReader, Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::process::next_line;

/// Nothing takes this long unless it never ends.
pub const PATIENCE: Duration = Duration::from_secs(240);

/// A node that runs. It is killed when it is dropped.
pub struct Node {
    name: &'static str,
    child: Child,
    input: Option<ChildStdin>,
    lines: Receiver<String>,
    complaints: PathBuf,
}

impl Node {
    /// Runs `concord` with the arguments of `command`; what it complains about is appended to a file.
    pub fn start(name: &'static str, mut command: Command, complaints: PathBuf) -> Self {
        let stderr = File::options().create(true).append(true).open(&complaints);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(stderr.expect("a file in a new folder"));
        let mut child = command.spawn().expect("the command starts");
        let mut output = BufReader::new(child.stdout.take().expect("it is piped"));
        let (sender, lines) = channel();
        thread::spawn(move || {
            // What is not a whole line was cut by a kill.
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
        }
    }

    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Its id in the system.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// What the node says once it listens.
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

    /// Asks for an operation without waiting for the answer.
    pub fn tell(&mut self, op: &str, args: &Value) {
        self.say(&json!({"op": op, "args": args}).to_string());
    }

    /// Writes a line to its input.
    pub fn say(&mut self, line: &str) {
        let input = self
            .input
            .as_mut()
            .expect("it is open until the node is closed");
        let told = input.write_all(format!("{line}\n").as_bytes());
        told.unwrap_or_else(|error| panic!("{}: {error}: {}", self.name, self.complaints()));
    }

    /// The next line that it says.
    pub fn hear(&mut self) -> Value {
        serde_json::from_str(&self.hear_line()).expect("every line is JSON")
    }

    /// The next line that it says, as text without its end.
    pub fn hear_line(&mut self) -> String {
        match self.lines.recv_timeout(PATIENCE) {
            Ok(line) => line.trim_end().to_owned(),
            Err(RecvTimeoutError::Timeout) => {
                panic!("{} is silent: {}", self.name, self.complaints())
            }
            Err(RecvTimeoutError::Disconnected) => {
                panic!("{} is gone: {}", self.name, self.complaints())
            }
        }
    }

    /// What an operation returns that cannot fail.
    pub fn ask(&mut self, op: &str, args: &Value) -> Value {
        self.tell(op, args);
        let mut answer = self.hear();
        assert!(answer.get("returns").is_some(), "{op} {args}: {answer}");
        answer["returns"].take()
    }

    /// Kills it: what it had said by then.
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

    /// Ends its input and waits until it has shut down.
    pub fn close(mut self) {
        drop(self.input.take());
        self.ended();
    }

    /// Shuts it down by a signal, as `kill` names it, and returns the responses that were not yet read.
    #[cfg(unix)]
    pub fn signal(mut self, signal: &str) -> Vec<Value> {
        self.send(signal);
        self.ended();
        self.remaining_responses()
    }

    /// Runs `run` while the process is frozen, as it is for a snapshot of its volume.
    #[cfg(unix)]
    pub fn freeze(&self, run: impl FnOnce()) {
        self.send("-STOP");
        until(|| {
            let threads = fs::read_dir(format!("/proc/{}/task", self.id()))
                .into_iter()
                .flatten()
                .flatten();
            let mut states =
                threads.filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok());
            states
                .find(|state| !state.contains(") T "))
                .map_or(Ok(()), Err)
        });
        run();
        self.send("-CONT");
    }

    #[cfg(unix)]
    fn send(&self, signal: &str) {
        let sent = Command::new("kill")
            .args([signal, &self.id().to_string()])
            .status();
        assert!(sent.expect("the command exists").success());
    }

    /// Waits until it has ended by itself, with this exit code and this reason.
    pub fn ends_with(mut self, code: i32, reason: &str) {
        let complaints = self.ended_with(code);
        assert!(complaints.contains(reason), "{reason}: {complaints}");
    }

    fn ended(&mut self) {
        self.ended_with(0);
    }

    fn ended_with(&mut self, expected: i32) -> String {
        let code = until(|| {
            let ended = self.child.try_wait().expect("it is ours");
            ended.ok_or_else(|| format!("{} is still running", self.name))
        });
        let complaints = self.complaints();
        assert_eq!(code.code(), Some(expected), "{}: {complaints}", self.name);
        complaints
    }

    fn complaints(&self) -> String {
        fs::read_to_string(&self.complaints).unwrap_or_default()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // Both fail only if it has ended and was waited for.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The metrics of a node that said where it serves them, when it was ready.
pub fn scrape(ready: &Value) -> String {
    let address = ready["metrics"].as_str().expect("it serves metrics");
    let mut stream = TcpStream::connect(address).expect("it listens");
    let request = "GET /metrics HTTP/1.0\r\n\r\n";
    stream.write_all(request.as_bytes()).expect("it reads");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("it answers");
    assert!(answer.contains(" 200 "), "{answer}");
    answer
}

/// Waits for something that happens; until then `happened` says what there is instead.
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
