//! A node's socket for Redis clients. `clients.py` tests it with redis-py and Valkey's programs, and
//! `differential.py` compares its replies with those of Valkey.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs;
use std::io::{self, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use common::damage::incompressible;
use common::resp::{Client, encode};
use common::served::{Node, scrape, until};
use concord::adapters::{Durability, Offline, SharedCounter};
use concord::systems::counter::Generation;
use concord::systems::counter::replay::replay;
use concord::systems::counter::transfer::Version;
use concord::systems::replay::Outcome;
use serde_json::{Value, json};
use tempfile::TempDir;

struct Served {
    node: Node,
    ready: Value,
}

fn command(name: &str, folder: &Path, address: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
    command.current_dir(folder);
    command.args(["counter", "node", "--name", name, "--listen", "127.0.0.1:0"]);
    command.args(["--store", "a", "--resp", address]);
    command
}

impl Served {
    fn start(folder: &TempDir, arguments: &[&str]) -> Self {
        Self::start_named("a", folder, arguments)
    }

    fn start_named(name: &'static str, folder: &TempDir, arguments: &[&str]) -> Self {
        let mut command = command(name, folder.path(), "127.0.0.1:0");
        command.args(arguments);
        let mut node = Node::start(name, command, folder.path().join("errors"));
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
        ("DECRBY likes/t1 2", json!(-2)),
        ("INCRBY likes/t1 3", json!(1)),
        ("DECR low", json!(-1)),
        ("INCRBY none 0", json!(0)),
        ("MGET a none low likes", json!(["14", null, "-1", null])),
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
fn redis_clients_get_the_signed_value_and_read_clamps_it() {
    for flags in [&[][..], &["--trace", "trace"], &["--cache", "1"]] {
        let folder = TempDir::new().unwrap();
        let mut served = Served::start(&folder, flags);
        let mut client = served.client();
        assert_eq!(client.words("INCRBY stock 2"), 2);
        for expected in [1, 0, -1, -2] {
            assert_eq!(client.words("DECR stock"), expected, "{flags:?}");
            client.words("INCR other");
            assert_eq!(client.words("GET stock"), expected.to_string());
        }
        assert_eq!(served.node.ask("read", &json!({"key": "stock"})), 0);
        assert_eq!(client.words("INCR stock"), -1);
        if let Ok(trace) = fs::read(folder.path().join("trace")) {
            let replayed = replay(io::Cursor::new(trace)).unwrap();
            assert_eq!(replayed.outcome, Outcome::Conforms);
        }
    }
}

#[test]
fn answered_counts_survive_a_kill_under_every_durability() {
    for flags in [
        &["--durability", "every=60000"][..],
        &["--durability", "on-demand"],
    ] {
        let folder = TempDir::new().unwrap();
        for count in 1..=2 {
            let mut served = Served::start(&folder, flags);
            assert_eq!(served.client().words("INCR a"), 2 * count - 1, "{flags:?}");
            served.node.ask("increment", &json!({"key": "a"}));
            served.node.kill();
        }
    }
}

#[test]
fn large_requests_beyond_the_cache_are_answered_once_and_in_order() {
    const KEYS: usize = 12_000;
    const BATCH: usize = 3_000;
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &["--cache", "1MiB", "--durability", "on-demand"]);
    let mut client = served.client();
    let keys = Vec::from_iter((0..KEYS).map(|key| key.to_string()));
    // The last batch finds its keys evicted, and then evicts those of the second.
    for (batch, count) in keys.chunks(BATCH).cycle().zip([1, 1, 1, 1, 2]) {
        let requests = format!("MULTI\nINCR {}\nEXEC\n", batch.join("\nINCR "));
        client.send(requests.as_bytes()).unwrap();
        for _ in 0..=BATCH {
            assert!(client.reply().unwrap().is_string());
        }
        assert_eq!(client.reply().unwrap(), json!(vec![count; BATCH]));
    }
    let requests = format!("PING\nMGET {}\nDBSIZE\n", keys[BATCH..2 * BATCH].join(" "));
    client.send(requests.as_bytes()).unwrap();
    for expected in [json!("PONG"), json!(vec!["1"; BATCH]), json!(KEYS)] {
        assert_eq!(client.reply().unwrap(), expected);
    }
    assert_eq!(client.scan(&["COUNT", "1000"]).len(), KEYS);
}

#[test]
fn refused_commands_change_nothing_and_keep_the_connection() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    let mut client = served.client();
    for (request, error) in [
        ("SET a 1", "unknown command 'SET'"),
        ("FLUSH\r\nALL", "unknown command 'FLUSH  ALL'"),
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
        ("EXEC", "EXEC without MULTI"),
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

/// Sends `MULTI` and `count` copies of a request, and returns the last reply.
fn queue(client: &mut Client, request: &[impl AsRef<[u8]>], count: usize) -> Value {
    let mut last = client.words("MULTI");
    let request = encode(request);
    for start in (0..count).step_by(1000) {
        let batch = (count - start).min(1000);
        client.send(&request.repeat(batch)).unwrap();
        for _ in 0..batch {
            last = client.reply().unwrap();
        }
    }
    last
}

#[test]
fn transaction_counts_only_at_exec_and_survives_a_kill() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    let [mut client, mut other] = [(); 2].map(|()| served.client());
    assert_eq!(queue(&mut other, &["INCR", "never"], 1), "QUEUED");
    assert_eq!(queue(&mut client, &["INCR", "a"], 2), "QUEUED");
    for request in [
        "INCRBY a x",
        "DECR b",
        "EXISTS a b never",
        "DBSIZE",
        "SCAN 0",
    ] {
        assert_eq!(client.words(request), "QUEUED");
    }
    assert_eq!(served.client().words("GET a"), json!(null));
    let error = json!({"error": "ERR value is not an integer or out of range"});
    assert_eq!(
        client.words("EXEC"),
        json!([1, 2, error, -1, 2, 2, ["0", ["a", "b"]]])
    );
    served.node.kill();
    let served = Served::start(&folder, &[]);
    assert_eq!(
        served.client().words("MGET a b never"),
        json!(["2", "-1", null])
    );
}

#[test]
fn refused_watch_discards_the_next_transaction() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    let mut client = served.client();
    assert_error(&client.words("WATCH a"), "WATCH is not supported");
    queue(&mut client, &["INCR", "a"], 1);
    assert_error(&client.words("EXEC"), "EXECABORT");
    queue(&mut client, &["INCR", "a"], 1);
    assert_eq!(client.words("EXEC"), json!([1]));
    assert_error(&client.words("WATCH a"), "WATCH is not supported");
    assert_eq!(client.words("UNWATCH"), "OK");
    queue(&mut client, &["INCR", "a"], 1);
    assert_eq!(client.words("EXEC"), json!([2]));
}

#[test]
fn oversized_transaction_is_refused_and_counts_nothing() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    let mut client = served.client();
    for (key, max_count) in [("a".to_owned(), 150_000), ("a".repeat(65_532), 256)] {
        assert_eq!(queue(&mut client, &["INCR", &key], max_count), "QUEUED");
        assert_error(&client.words("INCR a"), "transaction exceeds the maximum");
        assert_eq!(client.words("INCR a"), "QUEUED");
        assert_error(&client.words("EXEC"), "EXECABORT");
    }
    assert_eq!(client.words("DBSIZE"), 0);
}

#[test]
fn large_replies_abort_a_transaction_unless_only_counts_remain() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    let mut client = served.client();
    let echo = format!("ECHO {}", "x".repeat(1_000_000));
    let start = ["INCR a", &echo, &echo, &echo, &echo, &echo];
    let reply = exec(&mut client, &[&start[..], &["GET a"]].concat());
    assert_aborted(&reply, "exceed 4 MiB");
    assert_eq!(exec(&mut client, &[&start[..], &["INCR a"]].concat())[6], 2);
}

/// Returns the reply to a transaction of these requests.
fn exec(client: &mut Client, requests: &[&str]) -> Value {
    assert_eq!(client.words("MULTI"), "OK");
    for request in requests {
        assert_eq!(client.words(request), "QUEUED");
    }
    client.words("EXEC")
}

#[track_caller]
fn assert_aborted(reply: &Value, reason: &str) {
    assert_error(reply, "EXECABORT");
    assert_error(reply, reason);
}

/// Creates a store in which the key `full` has room for one increment.
fn create_nearly_full_store(folder: &TempDir) {
    let key = format!("/STATS/incr/full/b/{}", Generation([1; 16]));
    let version = Version {
        priority: 1,
        total: u64::MAX - 1,
    };
    let store =
        SharedCounter::open(folder.path().join("a"), "a", Offline, Durability::OnDemand).unwrap();
    store.merge([(key, version)].into_iter().collect()).unwrap();
    store.close().unwrap();
}

#[test]
fn refusal_that_redis_lacks_rolls_the_transaction_back() {
    let long = "x".repeat(65_537);
    let refusals = [
        ("INCR full", "would overflow"),
        ("DECRBY old 1099511627777", "above the maximum"),
        (&format!("INCR {long}"), "at most 65536"),
        (&format!("MGET old {long}"), "at most 65536"),
        (&format!("SCAN 0 MATCH {long}"), "at most 256"),
        (&format!("CLIENT SETNAME {long}"), "at most 256"),
        ("SCAN 12", "expired"),
        ("AUTH default x", "passwords"),
        ("HELLO 3 AUTH default x", "passwords"),
    ];
    let before = [
        "INCR new",
        "DECRBY old 2",
        "INCRBY old x",
        "INCRBY none 0",
        "INCR full",
        "DECR new",
        "INCR /escaped/",
        "INCR new",
        "DBSIZE",
        "SCAN 0",
        "GET old",
        "HELLO 3 SETNAME name",
    ];
    let assert_unchanged = |client: &mut Client| {
        let values = json!(["5", null, (u64::MAX - 1).to_string()]);
        assert_eq!(client.words("MGET old new full"), values);
        assert_eq!(client.words("DBSIZE"), 2);
        let mut keys = client.scan(&[]);
        keys.sort();
        keys.dedup();
        assert_eq!(keys, ["full", "old"]);
        assert_eq!(client.words("CLIENT GETNAME"), json!(null));
        assert_eq!(client.words("HELLO")[5], 2);
    };
    for flags in [&["--trace", "trace"][..], &["--cache", "1"]] {
        let folder = TempDir::new().unwrap();
        create_nearly_full_store(&folder);
        let served = Served::start(&folder, flags);
        let mut client = served.client();
        client.words("INCRBY old 5");
        for (refused, reason) in refusals {
            let requests = [&before[..], &[refused, "INCR later"]].concat();
            assert_aborted(&exec(&mut client, &requests), reason);
            assert_unchanged(&mut client);
        }
        served.node.kill();
        let served = Served::start(&folder, flags);
        assert_unchanged(&mut served.client());
        served.node.signal("-TERM");
        if flags[0] == "--trace" {
            let trace = fs::read(folder.path().join("trace")).unwrap();
            assert_eq!(
                replay(io::Cursor::new(trace)).unwrap().outcome,
                Outcome::Conforms
            );
        }
    }
}

#[test]
fn transaction_that_needs_a_lost_key_changes_no_intact_key() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    // Long keys spread over many chunks, so that the damage leaves some intact.
    let key = |number: usize| format!("key{number:03}{}", incompressible(number, 1000));
    let counts = Vec::from_iter((0..200).map(|number| format!("INCR {}", key(number))));
    exec(
        &mut served.client(),
        &Vec::from_iter(counts.iter().map(String::as_str)),
    );
    served.node.signal("-TERM");
    let path = folder.path().join("a");
    let mut bytes = fs::read(&path).unwrap();
    let middle = &key(100).into_bytes()[500..512];
    for offset in 0..bytes.len() {
        if bytes[offset] == middle[0] && bytes[offset..].starts_with(middle) {
            bytes[offset] = b'?';
        }
    }
    fs::write(&path, bytes).unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let peer = format!("b={}", silent.local_addr().unwrap());
    let served = Served::start(&folder, &["--peer", &peer]);
    let mut client = served.client();
    for refused in [
        &counts[100],
        &format!("GET {}", key(100)),
        "DBSIZE",
        "SCAN 0",
    ] {
        assert_aborted(&exec(&mut client, &[&counts[1], refused]), "REPAIRING");
    }
    assert_eq!(exec(&mut client, &[&counts[1]]), json!([2]));
}

#[test]
fn rollback_keeps_the_counts_of_other_clients_and_peers() {
    const ROUNDS: usize = 100;
    let folders = [(); 2].map(|()| TempDir::new().unwrap());
    let a = Served::start(&folders[0], &["--durability", "every=1"]);
    let peer = format!("a={}", a.ready["listen"].as_str().unwrap());
    let b = Served::start_named(
        "b",
        &folders[1],
        &["--durability", "every=1", "--peer", &peer],
    );
    // The first count shares a round with the transaction, so it is still staged at the rollback.
    let requests = b"INCR k\nMULTI\nINCR never\nINCRBY k 1000\nSCAN 12\nEXEC\n";
    thread::scope(|scope| {
        for mut client in [&a, &a, &b].map(Served::client) {
            scope.spawn(move || {
                for _ in 0..ROUNDS {
                    client.send(requests).unwrap();
                    let count = client.reply().unwrap();
                    assert!(count.as_u64().unwrap() < 1000, "{count}");
                    for expected in ["OK", "QUEUED", "QUEUED", "QUEUED"] {
                        assert_eq!(client.reply().unwrap(), expected);
                    }
                    assert_aborted(&client.reply().unwrap(), "expired");
                }
            });
        }
    });
    let expected = json!([(3 * ROUNDS).to_string(), null]);
    for served in [&a, &b] {
        until(|| {
            let values = served.client().words("MGET k never");
            (values == expected).then_some(()).ok_or(values.to_string())
        });
    }
}

#[test]
fn transactions_may_fill_the_bound_on_all_buffers() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    // Each transaction has a fifth of 24 MiB, less one command for the incomplete request of a client.
    let request = ["INCR", &"k".repeat(4092)];
    let mut clients = Vec::new();
    for _ in 0..5 {
        let mut client = served.client();
        assert_eq!(
            queue(&mut client, &request, (24 << 20) / 4096 / 5 - 1),
            "QUEUED"
        );
        clients.push(client);
    }
    for mut client in clients {
        assert_eq!(client.words("DISCARD"), "OK");
    }
}

#[test]
fn queued_commands_count_towards_the_bound_on_all_buffers() {
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    let request = ["ECHO", &"x".repeat(1_000_000)];
    let mut clients = [16, 5, 5].map(|count| {
        let mut client = served.client();
        assert_eq!(queue(&mut client, &request, count), "QUEUED");
        client
    });
    assert_closed(&mut clients[0]);
    assert_eq!(clients[2].words("DISCARD"), "OK");
}

#[test]
fn idle_clients_are_not_disconnected_for_empty_buffers() {
    crate::allow_many_sockets();
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &[]);
    // Each of these keeps 15 KB of empty buffers, and together they keep 6 MB.
    let mut idle: Vec<Client> = (0..400).map(|_| served.client()).collect();
    for client in &mut idle {
        client.send(&b"PING\r\n".repeat(1160)).unwrap();
        for _ in 0..1160 {
            assert_eq!(client.reply().unwrap(), "PONG");
        }
    }
    // Transactions take 20 of the 24 MiB, so the server would disconnect a client if it counted those buffers.
    let request = ["ECHO", &"x".repeat(100_000)];
    let mut busy = [160, 40].map(|count| {
        let mut client = served.client();
        assert_eq!(queue(&mut client, &request, count), "QUEUED");
        client
    });
    for client in &mut busy {
        assert_eq!(client.words("DISCARD"), "OK");
    }
    for client in &mut idle {
        assert_eq!(client.words("PING"), "PONG");
    }
}

#[test]
fn config_and_info_report_the_flags() {
    for (durability, sync) in [
        ("each", "always"),
        ("every=1000", "everysec"),
        ("every=1001", "no"),
        ("on-demand", "no"),
    ] {
        let folder = TempDir::new().unwrap();
        let served = Served::start(&folder, &["--durability", durability, "--cache", "64MiB"]);
        let mut client = served.client();
        assert_eq!(
            client.words("CONFIG GET appendfsync durability maxmemory"),
            json!([
                "appendfsync",
                sync,
                "durability",
                durability,
                "maxmemory",
                "67108864"
            ])
        );
        let info = client.words("INFO");
        for field in [
            &format!("durability:{durability}\r"),
            "maxmemory:67108864\r",
        ] {
            assert!(info.as_str().unwrap().contains(field), "{info}");
        }
    }
}

#[test]
fn node_with_a_silent_peer_is_incomplete_but_not_loading() {
    let folder = TempDir::new().unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let peer = format!("b={}", silent.local_addr().unwrap());
    let served = Served::start(&folder, &["--peer", &peer]);
    let mut client = served.client();
    let info = client.words("INFO").to_string();
    for field in [
        "loading:0",
        "role:master",
        "connected_peers:0",
        "complete:0",
    ] {
        assert!(info.contains(field), "{info}");
    }
    assert_eq!(client.words("INCR a"), 1);
}

#[cfg(target_os = "linux")]
#[test]
fn every_listener_survives_a_lack_of_descriptors() {
    crate::allow_many_sockets();
    let folder = TempDir::new().unwrap();
    let served = Served::start(&folder, &["--metrics", "127.0.0.1:0"]);
    // The node fits its listeners to the limit at its start, so only a later change makes it run out.
    let mut prlimit = Command::new("prlimit");
    prlimit.args(["--nofile=64", "--pid", &served.node.id().to_string()]);
    assert!(prlimit.status().unwrap().success());
    let address = |name: &str| served.ready[name].as_str().unwrap();

    let mut sockets = Vec::new();
    for name in ["resp", "metrics", "listen"] {
        sockets.extend((0..70).map(|_| TcpStream::connect(address(name)).unwrap()));
    }
    until(|| {
        let complaints = served.node.complaints();
        complaints
            .contains("Too many open files")
            .then_some(())
            .ok_or(complaints)
    });
    drop(sockets);

    assert!(scrape(&served.ready).contains("concord_"));
    assert_eq!(served.client().words("INCR a"), 1);
    let mut peer = Command::new(env!("CARGO_BIN_EXE_concord"));
    peer.current_dir(folder.path());
    peer.args(["counter", "node", "--name", "b", "--listen", "127.0.0.1:0"]);
    peer.args([
        "--store",
        "b",
        "--peer",
        &format!("a={}", address("listen")),
    ]);
    let mut peer = Node::start("b", peer, folder.path().join("peer errors"));
    peer.ready();
    until(|| {
        let value = peer.ask("read", &json!({"key": "a"}));
        (value == 1).then_some(()).ok_or(value.to_string())
    });
}

#[test]
fn node_outlives_its_input_and_listens_only_on_loopback() {
    let folder = TempDir::new().unwrap();
    let output = command("a", folder.path(), "192.0.2.1:0").output().unwrap();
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
