//! A node's socket for Redis clients. `clients.py` tests it with redis-py and Valkey's programs.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs;
use std::io::{self, Write as _};
use std::net::Shutdown;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use common::resp::{Client, encode};
use common::served::{Node, scrape, until};
use concord::systems::counter::trace::replay;
use concord::systems::replay::Outcome;
use serde_json::{Value, json};
use tempfile::TempDir;

struct Served {
    node: Node,
    ready: Value,
}

fn command(folder: &Path, address: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
    command.current_dir(folder);
    command.args(["counter", "node", "--name", "a", "--listen", "127.0.0.1:0"]);
    command.args(["--store", "a", "--resp", address]);
    command
}

impl Served {
    fn start(folder: &TempDir, arguments: &[&str]) -> Self {
        let mut command = command(folder.path(), "127.0.0.1:0");
        command.args(arguments);
        let mut node = Node::start("a", command, folder.path().join("errors"));
        let ready = node.ready();
        Self { node, ready }
    }

    fn client(&self) -> Client {
        Client::connect(self.ready["resp"].as_str().unwrap()).unwrap()
    }
}

#[track_caller]
fn assert_error(reply: &Value, text: &str) {
    let message = reply["error"].as_str().unwrap_or_default();
    assert!(message.contains(text), "expected {text:?} in {reply}");
}

#[track_caller]
fn assert_closed(client: &mut Client) {
    assert_eq!(
        client.reply().unwrap_err().kind(),
        io::ErrorKind::UnexpectedEof
    );
}

#[test]
fn commands_count_read_and_survive_a_kill() {
    let folder = TempDir::new().unwrap();
    let arguments = ["--trace", "trace", "--metrics", "127.0.0.1:0"];
    let mut served = Served::start(&folder, &arguments);
    let mut client = served.client();
    for (request, reply) in [
        ("GET a", json!(null)),
        ("incr a", json!(1)),
        ("INCRBY a 10", json!(11)),
        ("DECR a", json!(10)),
        ("DECRBY a -5", json!(15)),
        ("INCRBY a -1", json!(14)),
        ("DECRBY likes/t1 2", json!(0)),
        ("INCRBY likes/t1 3", json!(1)),
        ("DECR zero", json!(0)),
        ("INCRBY none 0", json!(0)),
        ("MGET a none zero likes", json!(["14", null, "0", null])),
        ("PING", json!("PONG")),
        ("PING x", json!("x")),
        ("CONFIG GET appendf*", json!(["appendfsync", "always"])),
    ] {
        assert_eq!(client.words(request), reply, "{request}");
    }
    assert_eq!(served.node.ask("read", &json!({"key": "/likes/t1"})), 1);
    let metrics = scrape(&served.ready);
    assert!(
        metrics.contains("operation=\"increment\"} 5\n"),
        "{metrics}"
    );
    assert!(
        metrics.contains("operation=\"decrement\"} 4\n"),
        "{metrics}"
    );
    assert!(metrics.contains("operation=\"read\"} 6\n"), "{metrics}");
    assert_eq!(client.words("INCR a"), 15);
    served.node.kill();
    let served = Served::start(&folder, &arguments);
    assert_eq!(served.client().words("MGET a likes/t1"), json!(["15", "1"]));
    served.node.signal("-TERM");
    let trace = fs::read(folder.path().join("trace")).unwrap();
    assert_eq!(
        replay(io::Cursor::new(trace)).unwrap().outcome,
        Outcome::Conforms
    );
}

#[test]
fn refused_commands_change_nothing_and_keep_the_connection() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    let mut client = served.client();
    for (request, error) in [
        ("SET a 1", "unknown command 'SET'"),
        ("FLUSH\r\nALL", "unknown command 'FLUSH\\r\\nALL'"),
        ("INCR", "wrong number of arguments for 'incr'"),
        ("INCR a b", "wrong number of arguments"),
        ("INCRBY a 1.5", "not an integer"),
        ("DECRBY a -9223372036854775808", "above the maximum"),
        ("INCRBY a 1099511627777", "above the maximum"),
        (&format!("INCR {}", "a".repeat(65_537)), "at most 65536"),
        ("SELECT 1", "out of range"),
        ("AUTH secret", "passwords are not supported"),
        ("HELLO 4", "NOPROTO"),
        ("CONFIG SET save x", "unknown subcommand 'SET'"),
        ("SCAN 12", "invalid cursor"),
        ("SCAN 0 COUNT 0", "syntax error"),
        ("MULTI", "transactions are not supported"),
        ("INCR a", "transactions are not supported"),
        ("EXEC", "transactions are not supported"),
    ] {
        assert_error(&client.words(request), error);
    }
    assert_eq!(client.words("SCAN 0"), json!(["0", []]));
}

#[test]
fn distinct_byte_strings_are_distinct_keys_and_scan_lists_them() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &["--cache", "2000"]);
    let mut client = served.client();
    let mut keys = [
        &b""[..],
        b"/",
        b".",
        b"..",
        b"a",
        b"/a",
        b"a/",
        b"a//b",
        b"a/b",
        b"a/../a",
        b"A",
        b"\xff",
        b"\xc3\xbf",
        b"\0\r\n",
        b"%%",
        b"%%2f",
        b"%2F",
    ];
    for (amount, key) in (1..).zip(keys) {
        assert_eq!(
            client.call(&[b"INCRBY", key, amount.to_string().as_bytes()]),
            amount
        );
    }
    for (amount, key) in (1..).zip(keys) {
        assert_eq!(client.call(&[b"GET", key]), amount.to_string());
    }
    keys.sort();
    for count in ["1", "3", "100000"] {
        let mut found = client.scan(&["COUNT", count]);
        found.sort();
        found.dedup();
        let texts = keys.map(|key| String::from_iter(key.iter().copied().map(char::from)));
        assert_eq!(found, texts);
    }
    assert_eq!(
        client.scan(&["MATCH", "a/*b", "TYPE", "string"]),
        ["a//b", "a/b"]
    );
    assert_eq!(client.scan(&["TYPE", "hash"]), [""; 0]);
}

#[test]
fn split_and_inline_requests_are_answered_before_a_half_close() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    let mut client = served.client();
    let mut other = served.client();
    for byte in encode(&["INCR", "a"]) {
        assert_eq!(other.words("GET a"), json!(null));
        client.send(&[byte]).unwrap();
    }
    client
        .send(b"\r\n*0\r\nINCR a\nGET a\r\n*2\r\n$4\r\nINCR")
        .unwrap();
    client.socket().shutdown(Shutdown::Write).unwrap();
    let replies = [(); 3].map(|()| client.reply().unwrap());
    assert_eq!(replies, [json!(1), json!(2), json!("2")]);
    assert_closed(&mut client);
}

#[test]
fn protocol_errors_and_surplus_clients_get_a_reason_and_are_closed() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &["--max-clients", "2"]);
    let mut first = served.client();
    assert_eq!(first.words("PING"), "PONG");
    let oversized = encode(&[b"INCR", &*vec![b'a'; 8 << 20]]);
    for (request, error) in [
        (&*oversized, "exceeds the maximum of 1 MiB"),
        (b"*1\r\n:1\r\nINCR a\r\n", "expected '$', got ':'"),
        (b"POST / HTTP/1.1\r\n\r\nINCR a\r\n", "not an HTTP server"),
    ] {
        until(|| {
            let info = first.words("INFO clients").to_string();
            info.contains("connected_clients:1")
                .then_some(())
                .ok_or(info)
        });
        let mut second = served.client();
        assert_eq!(second.words("GET a"), json!(null));
        let mut third = served.client();
        assert_error(&third.words("INCR a"), "max number of clients reached");
        assert_closed(&mut third);
        second.send(request).unwrap();
        assert_error(&second.reply().unwrap(), error);
        assert_closed(&mut second);
    }
    assert_eq!(first.words("GET a"), json!(null));
}

#[test]
fn client_that_does_not_read_blocks_only_itself() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    let mut client = served.client();
    let request = encode(&[b"ECHO", &*vec![b'x'; 100_000]]);
    let mut socket = client.socket().try_clone().unwrap();
    socket
        .set_write_timeout(Some(Duration::from_millis(300)))
        .unwrap();
    // A server that buffered without bound would take all of them.
    let sent = (0..1000)
        .take_while(|_| socket.write_all(&request).is_ok())
        .count();
    assert!(sent < 1000);
    assert_eq!(served.client().words("INCR a"), 1);
    for _ in 0..sent {
        assert_eq!(
            client.reply().unwrap().as_str().map(str::len),
            Some(100_000)
        );
    }
}

#[test]
fn clients_with_the_largest_buffers_are_disconnected_first() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    let mut small = served.client();
    let request = encode(&[b"ECHO", &*vec![b'x'; 1_000_000]]);
    let mut clients = Vec::from_iter((0..30).map(|_| served.client()));
    for client in &mut clients {
        // The write fails if the server has already disconnected the client.
        let _ = client.send(&request[..request.len() - 1]);
    }
    until(|| {
        let info = small.words("INFO clients").to_string();
        (!info.contains("connected_clients:31"))
            .then_some(())
            .ok_or(info)
    });
    assert_eq!(small.words("INCR a"), 1);
}

#[test]
fn node_outlives_its_input_and_listens_only_on_loopback() {
    let folder = TempDir::new().unwrap();
    let output = command(folder.path(), "192.0.2.1:0").output().unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("only loopback addresses"), "{error}");
    assert_eq!(output.status.code(), Some(2));
    assert!(!folder.path().join("a").exists());

    let mut served = Served::start(&folder, &["--durability", "on-demand"]);
    served.node.close_input();
    for count in 1..=20 {
        assert_eq!(served.client().words("INCR a"), count);
    }
    served.node.signal("-TERM");
    assert_eq!(Served::start(&folder, &[]).client().words("GET a"), "20");
}
