//! A blocking client for the Redis protocol, written independently of the server.

use std::io::{self, BufRead, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use serde_json::{Value, json};

use crate::served::PATIENCE;

/// Returns the command of a server such as `valkey-server` that syncs before every reply, as a counter node does.
pub fn durable_server(program: &str) -> Command {
    let mut command = Command::new(program);
    command.args([
        "--appendonly",
        "yes",
        "--appendfsync",
        "always",
        "--save",
        "",
    ]);
    command
}

/// A connection. Replies become JSON: an error is `{"error":TEXT}`, a map is a flat array, and each byte of a string
/// is one character.
#[derive(Debug)]
pub struct Client(BufReader<TcpStream>);

impl Client {
    pub fn connect(address: &str) -> io::Result<Self> {
        let socket = TcpStream::connect(address)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(PATIENCE))?;
        Ok(Self(BufReader::new(socket)))
    }

    pub fn socket(&self) -> &TcpStream {
        self.0.get_ref()
    }

    /// Writes bytes, such as [encoded](encode) requests.
    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.get_mut().write_all(bytes)
    }

    /// Sends a request, and returns its reply.
    pub fn call(&mut self, request: &[impl AsRef<[u8]>]) -> Value {
        self.send(&encode(request)).expect("the server reads");
        self.reply().expect("the server replies")
    }

    /// Like [`Client::call`], for a request of words.
    pub fn words(&mut self, request: &str) -> Value {
        self.call(&Vec::from_iter(request.split(' ')))
    }

    /// Reads one reply.
    pub fn reply(&mut self) -> io::Result<Value> {
        let mut line = String::new();
        self.0.read_line(&mut line)?;
        let line = line.strip_suffix("\r\n");
        let (kind, text) = line.ok_or(io::ErrorKind::UnexpectedEof)?.split_at(1);
        let len = || text.parse::<usize>().expect("a length");
        Ok(match (kind, text) {
            ("+", _) => text.into(),
            ("-", _) => json!({ "error": text }),
            (":", _) => text.parse::<i64>().expect("an integer").into(),
            ("$", "-1") | ("_", "") => Value::Null,
            ("$", _) => {
                let mut bytes = vec![0; len() + 2];
                self.0.read_exact(&mut bytes)?;
                let bytes = bytes.strip_suffix(b"\r\n").expect("a terminator");
                String::from_iter(bytes.iter().copied().map(char::from)).into()
            }
            ("*", _) => (0..len()).map(|_| self.reply()).collect::<Result<_, _>>()?,
            ("%", _) => (0..2 * len())
                .map(|_| self.reply())
                .collect::<Result<_, _>>()?,
            _ => panic!("invalid reply {kind}{text}"),
        })
    }

    /// Returns the keys of a whole `SCAN` with these options, in the order of their arrival.
    pub fn scan(&mut self, options: &[&str]) -> Vec<String> {
        let mut keys = Vec::new();
        let mut cursor = "0".to_owned();
        loop {
            let page = self.call(&[&["SCAN", &cursor], options].concat());
            let found: Vec<String>;
            (cursor, found) = serde_json::from_value(page).expect("a cursor and keys");
            keys.extend(found);
            if cursor == "0" {
                return keys;
            }
        }
    }

    /// Returns the sum of the values of these keys.
    pub fn sum(&mut self, keys: impl IntoIterator<Item = String>) -> u64 {
        let mut keys = keys.into_iter().peekable();
        let mut sum = 0;
        while keys.peek().is_some() {
            let request = ["MGET".to_owned()].into_iter();
            let values = self.call(&Vec::from_iter(request.chain(keys.by_ref().take(1000))));
            let values: Vec<Option<String>> = serde_json::from_value(values).expect("values");
            let values = values.iter().flatten();
            sum += values
                .map(|value| value.parse::<u64>().expect("a number"))
                .sum::<u64>();
        }
        sum
    }
}

/// Encodes a request.
pub fn encode(request: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let mut bytes = format!("*{}\r\n", request.len()).into_bytes();
    for argument in request.iter().map(AsRef::as_ref) {
        bytes.extend(format!("${}\r\n", argument.len()).as_bytes());
        bytes.extend(argument);
        bytes.extend(b"\r\n");
    }
    bytes
}
