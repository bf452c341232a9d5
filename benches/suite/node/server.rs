//! A counter node and a Valkey server as child processes, behind one client.

use std::env;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

/// The first argument with which this program acts as the `concord` command.
pub(crate) const SUBCOMMAND: &str = "counter";

/// A server that acknowledges each request with one line. It is killed when it is dropped.
pub(crate) struct Server {
    child: Child,
    input: Box<dyn Write>,
    output: Box<dyn BufRead>,
    encode: fn(&str) -> String,
    /// How every acknowledgement begins.
    acknowledgement: &'static str,
    /// The address of a node, or the name and version of a Valkey server.
    pub(crate) label: String,
}

impl Server {
    /// Starts `concord counter node` with its default durability.
    pub(crate) fn node(folder: &Path, name: &str, peer: Option<&str>) -> Self {
        let mut child = Command::new(env::current_exe().expect("a bench has a program"))
            .args([
                SUBCOMMAND,
                "node",
                "--name",
                name,
                "--listen",
                "127.0.0.1:0",
                "--store",
            ])
            .arg(folder.join(name))
            .args(peer.map(|peer| format!("--peer={peer}")))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("the program starts");
        let mut node = Self {
            input: Box::new(child.stdin.take().expect("it is piped")),
            output: Box::new(BufReader::new(child.stdout.take().expect("it is piped"))),
            child,
            encode: |key| format!("{}\n", json!({"op": "increment", "args": {"key": key}})),
            acknowledgement: "{\"returns\":null}",
            label: String::new(),
        };
        let ready = node.response();
        node.label = ready["ready"]["listen"]
            .as_str()
            .expect("it listens")
            .to_owned();
        node
    }

    /// Returns `None`, because the baseline listens on a Unix socket.
    #[cfg(not(unix))]
    pub(crate) fn valkey(_: &Path) -> Option<Self> {
        None
    }

    /// Starts Valkey, or else Redis, with a sync before every response. Returns `None` if neither is in PATH.
    #[cfg(unix)]
    pub(crate) fn valkey(folder: &Path) -> Option<Self> {
        use std::os::unix::net::UnixStream;
        use std::thread::sleep;
        use std::time::{Duration, Instant};

        use common::resp::durable_server;
        use tempfile::TempDir;

        let (name, program, version) = [("Valkey", "valkey-server"), ("Redis", "redis-server")]
            .into_iter()
            .find_map(|(name, program)| {
                let output = Command::new(program).arg("--version").output().ok()?;
                let output = String::from_utf8(output.stdout).ok()?;
                let version = output.split(' ').find_map(|word| word.strip_prefix("v="))?;
                Some((name, program, version.to_owned()))
            })?;
        // The path of a socket must be short.
        let sockets = TempDir::new().expect("a folder");
        let socket = sockets.path().join("socket");
        let child = durable_server(program)
            .args(["--port", "0", "--dir"])
            .arg(folder)
            .arg("--unixsocket")
            .arg(&socket)
            .stdout(Stdio::null())
            .spawn()
            .expect("it has just printed its version");
        let begun = Instant::now();
        let stream = loop {
            match UnixStream::connect(&socket) {
                Ok(stream) => break stream,
                Err(error) => assert!(begun.elapsed().as_secs() < 30, "{program}: {error}"),
            }
            sleep(Duration::from_millis(10));
        };
        Some(Self {
            child,
            input: Box::new(stream.try_clone().expect("a second descriptor")),
            output: Box::new(BufReader::new(stream)),
            encode: |key| format!("*2\r\n$4\r\nINCR\r\n${}\r\n{key}\r\n", key.len()),
            acknowledgement: ":",
            label: format!("{name} {version}"),
        })
    }

    /// Encodes one increment of each key.
    pub(crate) fn encode(&self, keys: &[String]) -> String {
        keys.iter().map(|key| (self.encode)(key)).collect()
    }

    /// Sends encoded increments in one write, and waits for this many acknowledgements.
    pub(crate) fn increment(&mut self, requests: &str, count: usize) {
        self.input.write_all(requests.as_bytes()).expect("it runs");
        let mut line = String::new();
        for _ in 0..count {
            line.clear();
            self.output.read_line(&mut line).expect("it runs");
            assert!(line.starts_with(self.acknowledgement), "{line}");
        }
    }

    /// Returns the result of a request to a node.
    pub(crate) fn ask(&mut self, op: &str, args: &Value) -> Value {
        let request = format!("{}\n", json!({"op": op, "args": args}));
        self.input.write_all(request.as_bytes()).expect("it runs");
        self.response()["returns"].take()
    }

    fn response(&mut self) -> Value {
        let mut line = String::new();
        self.output.read_line(&mut line).expect("it runs");
        serde_json::from_str(&line).expect("a node answers in JSON")
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Both fail only if it has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
