//! The behaviour that all kinds of node share: limits of descriptors and requests, rotation of roots, and files after a power loss.

use std::fs;
use std::io::{self, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use common::resp::Client;
use common::served::{Node, PATIENCE, scrape, until};
use concord::adapters::causal::write_certificates;
use serde_json::{Value, json};
use tempfile::TempDir;

const CONCORD: &str = env!("CARGO_BIN_EXE_concord");

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Counter,
    Causal,
    Pullsync,
}

/// The files of the nodes `a` and `b`. Each has a certificate of its own root, and trusts both roots.
struct Home {
    kind: Kind,
    folder: TempDir,
    /// The port at which the causal node `a` fails to reach `b`, so that only its listener connects the two.
    unreachable: TcpStream,
    _listener: TcpListener,
}

impl Home {
    fn new(kind: Kind) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let home = Self {
            kind,
            folder: TempDir::new().unwrap(),
            unreachable: TcpStream::connect(listener.local_addr().unwrap()).unwrap(),
            _listener: listener,
        };
        let mut roots = Vec::new();
        for name in ["a", "b"] {
            write_certificates(&home.path(name), &[name.to_owned()]).unwrap();
            roots.extend(fs::read(home.path(name).join("root.pem")).unwrap());
        }
        fs::write(home.path("roots"), roots).unwrap();
        home
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Starts a node after the shell command `setup`.
    fn start(&self, name: &'static str, setup: &str, flags: &str) -> Node {
        let node = match self.kind {
            Kind::Counter => format!("counter node --name {name} --store {name}/store"),
            Kind::Causal => format!("causal node --name {name} --dir {name}/x/y/store"),
            Kind::Pullsync => format!(
                "pullsync node --overlay {} --store {name}/store",
                name.repeat(64)
            ),
        };
        let tls = format!("--ca roots --cert {name}/{name}.pem --key {name}/{name}.key");
        let mut script =
            format!("{setup} && exec \"$0\" {node} --listen 127.0.0.1:0 {tls} {flags}");
        if self.kind == Kind::Causal && name == "a" {
            script += &format!(" --peer b={}", self.unreachable.local_addr().unwrap());
        }
        self.run(name, &script)
    }

    fn run(&self, name: &'static str, script: &str) -> Node {
        let mut command = Command::new("sh");
        command
            .current_dir(&self.folder)
            .args(["-c", script, CONCORD]);
        Node::start(name, command, self.path(name).join("errors"))
    }

    /// Makes the write with this number, from 1.
    fn write(&self, node: &mut Node, number: u64) {
        let (op, args) = self.write_request(number);
        node.ask(op, &args);
    }

    fn write_request(&self, number: u64) -> (&'static str, Value) {
        let name = number.to_string();
        match self.kind {
            Kind::Counter => ("increment", json!({"key": "k"})),
            Kind::Causal => ("create", json!({"user": "u", "mailbox": name, "tag": name})),
            Kind::Pullsync => ("generate", json!({"count": 1, "seed": number, "order": 8})),
        }
    }

    fn await_writes(&self, node: &mut Node, count: u64) {
        until(|| {
            let found = match self.kind {
                Kind::Counter => node.ask("read", &json!({"key": "k"})),
                Kind::Causal => node
                    .ask("values", &json!({"user": "u"}))
                    .as_array()
                    .unwrap()
                    .len()
                    .into(),
                Kind::Pullsync => node.ask("status", &json!({}))["chunks"].take(),
            };
            (found.as_u64().unwrap() == count)
                .then_some(())
                .ok_or_else(|| node.complaints())
        });
    }
}

/// Opens connections that send `text` and then stay idle.
fn leak(address: &Value, count: usize, text: &str) -> Vec<TcpStream> {
    let mut sockets = Vec::new();
    for _ in 0..count {
        let mut socket = TcpStream::connect(address.as_str().unwrap()).unwrap();
        // The node may have closed the connection already.
        let _ = socket.write_all(text.as_bytes());
        sockets.push(socket);
    }
    sockets
}

#[test]
fn leaked_connections_keep_out_neither_store_nor_scrape_nor_peer() {
    crate::allow_many_sockets();
    for kind in [Kind::Counter, Kind::Causal, Kind::Pullsync] {
        let home = Home::new(kind);
        let resp = if kind == Kind::Counter {
            "--resp 127.0.0.1:0"
        } else {
            ""
        };
        let mut a = home.start(
            "a",
            "ulimit -n 64",
            &format!("--metrics 127.0.0.1:0 {resp}"),
        );
        let ready = a.ready();
        let mut leaked = leak(&ready["listen"], 40, "");
        for text in ["", "GET /met", "GET /metrics HTTP/1.1\r\n\r\n"] {
            leaked.extend(leak(&ready["metrics"], 20, text));
        }
        if kind == Kind::Counter {
            leaked.extend(leak(&ready["resp"], 60, ""));
        }
        assert!(scrape(&ready).contains("concord_store_bytes"));

        let name = if kind == Kind::Pullsync { "" } else { "a=" };
        let peer = format!("--peer {name}{}", ready["listen"].as_str().unwrap());
        let mut b = home.start("b", "true", &peer);
        b.ready();
        home.write(&mut b, 1);
        home.await_writes(&mut a, 1);
        if kind == Kind::Counter {
            // The other direction has a connection of its own.
            home.write(&mut a, 2);
        } else {
            home.write(&mut b, 2);
        }
        home.await_writes(&mut b, 2);
        // A node that closes one of these has seen a full listener. Its peer must stay connected.
        let late = leak(&ready["listen"], 40, "");
        late[0].set_read_timeout(Some(PATIENCE)).unwrap();
        if let Err(error) = io::copy(&mut &late[0], &mut io::sink()) {
            assert_eq!(error.kind(), io::ErrorKind::ConnectionReset);
        }
        home.write(&mut b, 3);
        home.await_writes(&mut a, 3);
        let lost = |line: &str| line.starts_with("note: peer") && !line.ends_with("is reached");
        assert!(!b.complaints().lines().any(lost), "{}", b.complaints());
        assert!(!a.complaints().contains("Too many"), "{}", a.complaints());
        if kind == Kind::Causal {
            // The last checkpoint opens files.
            a.close();
        }
    }
}

#[test]
fn errors_name_unknown_input_and_quote_only_its_start() {
    let long = "\u{7f}é".repeat(20_000);
    for kind in [Kind::Counter, Kind::Causal, Kind::Pullsync] {
        let home = Home::new(kind);
        let mut node = home.start("a", "true", "");
        node.ready();
        let mut requests = vec![
            (json!({"op": long}), "op: "),
            (json!({"op": "status", "by": 1}), "by: unknown"),
            (json!({"op": "status", &long: 1}), "unknown"),
        ];
        let mut add =
            |op: &str, args: Value, text| requests.push((json!({"op": op, "args": args}), text));
        match kind {
            Kind::Counter => {
                add("status", json!({&long: 1}), "unknown");
                add("read", json!({"key": format!("{long}/")}), "normal form");
            }
            Kind::Causal => {
                add("status", json!({&long: 1}), "unknown");
                add("clock", json!({"node": "a"}), "args.node: unknown");
                add(
                    "values",
                    json!({"user": "u", "box": "m"}),
                    "args.box: unknown",
                );
                let create = json!({"user": "u", "mailbox": "m", "add_tag": "t", "tag": "t"});
                add("create", create.clone(), "args.add_tag: unknown");
                add(
                    "send",
                    json!({"operation": "create", "create": create}),
                    "args.create.tag: unknown",
                );
                add(
                    "delete",
                    json!({"user": "u", "mailbox": long}),
                    "is not there",
                );
            }
            Kind::Pullsync => {
                add("get", json!({"address": long}), "hex digits");
                add("upload", json!({"file": long}), "too long");
            }
        }
        for (request, text) in requests {
            node.say(&request.to_string());
            let response = node.hear();
            let message = response["message"].as_str().unwrap();
            assert!(message.contains(text) && message.len() < 700, "{message}");
        }
        home.await_writes(&mut node, 0);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn request_takes_at_most_ten_times_its_size_in_memory() {
    const BYTES: usize = 8 << 20;
    let peak_bytes = |node: &Node| -> usize {
        let status = fs::read_to_string(format!("/proc/{}/status", node.id())).unwrap();
        let (_, rest) = status.split_once("VmHWM:").unwrap();
        rest.split_whitespace()
            .next()
            .unwrap()
            .parse::<usize>()
            .unwrap()
            << 10
    };
    let fill = |item: &str, bytes: usize| item.repeat(bytes / item.len());
    let list = |items: String| format!(r#""status","args":{{"x":[{items}0]}}"#);
    let append = |tag: &str, content: &str| {
        format!(
            r#""append","args":{{"user":"u","mailbox":"1","tag":"{tag}","content":"{content}"}}"#
        )
    };
    let padded = format!(r#"{{"a":"{}"}},"#, fill("a", 170));
    for (kind, request) in [
        (
            Kind::Counter,
            list(fill(r#"{"a":0},"#, 1 << 20)) + &fill(" ", 1 << 19),
        ),
        (Kind::Pullsync, list(fill(r#"{"a":0},"#, BYTES))),
        (Kind::Pullsync, list(fill(&padded, BYTES))),
        (Kind::Pullsync, format!(r#""{}""#, fill("\u{7f}", BYTES))),
        (Kind::Causal, list(fill("0,", BYTES))),
        (Kind::Causal, append("t", &fill("ab", BYTES))),
        (Kind::Causal, append(&fill("t", BYTES), "")),
    ] {
        let home = Home::new(kind);
        // Otherwise huge pages would round the measurement up, and the time of each release would affect it.
        let mut node = home.start(
            "a",
            "export MIMALLOC_ALLOW_THP=0 MIMALLOC_PURGE_DELAY=-1",
            if kind == Kind::Causal {
                "--trace trace"
            } else {
                ""
            },
        );
        node.ready();
        home.write(&mut node, 1);
        let before = peak_bytes(&node);
        node.say(&format!(r#"{{"op":{request}}}"#));
        node.hear_line();
        node.ask("status", &json!({}));
        let growth = peak_bytes(&node) - before;
        assert!(growth <= 10 * request.len(), "{growth}: {request:.80}");
    }
}

#[test]
fn maximum_of_clients_fits_the_hard_limit_of_open_files() {
    let home = Home::new(Kind::Counter);
    for (limit, is_lowered) in [("-n 1024", false), ("-Sn 256", false), ("-n 256", true)] {
        let flags = "--name a --store store --listen 127.0.0.1:0 --resp 127.0.0.1:0";
        let mut node = home.run(
            "a",
            &format!("ulimit {limit} && exec \"$0\" counter node {flags}"),
        );
        let mut client = Client::connect(node.ready()["resp"].as_str().unwrap()).unwrap();
        let reply = client.words("CONFIG GET maxclients");
        assert_eq!(reply[1] != "900", is_lowered, "{limit}: {reply}");
        assert_eq!(node.complaints().contains("ulimit -n"), is_lowered);
    }
}

/// Returns the paths of all files and directories below `folder`.
fn paths_below(folder: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            paths.extend(paths_below(&path));
        }
        paths.push(path);
    }
    paths
}

#[test]
fn all_that_a_node_creates_is_private() {
    for (kind, flags, file) in [
        (Kind::Counter, "--trace a/trace", "a/store"),
        (Kind::Causal, "--trace a/trace", "a/x/y/store/clock"),
        (Kind::Pullsync, "", "a/store"),
    ] {
        let home = Home::new(kind);
        let given = paths_below(&home.path("a"));
        let run = |flags: &str, number| {
            let mut node = home.start("a", "umask 0", flags);
            node.ready();
            home.write(&mut node, number);
            node.close();
        };
        run(flags, 1);
        let mut bytes = fs::read(home.path(file)).unwrap();
        bytes[0] ^= 1;
        fs::write(home.path(file), bytes).unwrap();
        run(&format!("{flags} --accept-loss"), 2);

        let mut created = paths_below(&home.path("a"));
        created.retain(|path| !given.contains(path) && !path.ends_with("errors"));
        assert!(created.iter().any(|path| path.ends_with("store.damaged.1")));
        for path in created {
            let mode = path.metadata().unwrap().permissions().mode();
            assert_eq!(mode & 0o077, 0, "{} has {mode:o}", path.display());
        }
    }
}

#[test]
fn node_whose_store_was_moved_exits_instead_of_acknowledging_a_write() {
    for (kind, flags, file) in [
        (Kind::Counter, "", "a/store"),
        (Kind::Counter, "--durability every=60000", "a/store"),
        (Kind::Counter, "--durability on-demand", "a/store"),
        (Kind::Causal, "", "a/x/y/store"),
        (Kind::Causal, "", "a/x/y/store/journal.1"),
        (Kind::Pullsync, "", "a/store"),
    ] {
        let home = Home::new(kind);
        let mut node = home.start("a", "true", flags);
        node.ready();
        home.write(&mut node, 1);
        fs::rename(home.path(file), home.path("moved")).unwrap();
        let (op, args) = home.write_request(2);
        node.tell(op, &args);
        let response = node.try_hear().unwrap_or_default();
        assert_eq!(response.get("returns"), None, "{file} {flags}");
        node.ends_with(70, "the store was removed or moved");
    }
}

/// After a failed sync, the system may count a directory as written until it changes again.
#[test]
fn start_changes_a_directory_whose_last_sync_may_have_failed() {
    for kind in [Kind::Counter, Kind::Causal, Kind::Pullsync] {
        let home = Home::new(kind);
        let run = |setup: &str| {
            let mut node = home.start("a", setup, "");
            node.ready();
            node.close();
        };
        let folder = if kind == Kind::Causal {
            fs::create_dir_all(home.path("a/x/y/store")).unwrap();
            "a/x/y"
        } else {
            run("true");
            "a"
        };
        let names = || fs::read_dir(home.path(folder)).unwrap().count();
        let before = names();
        run(&format!("TZ=UTC touch -t 197001010000 {folder}"));
        let changed = home.path(folder).metadata().unwrap().modified().unwrap();
        assert_ne!(changed, SystemTime::UNIX_EPOCH);
        assert_eq!(names(), before);
    }
}

#[test]
fn node_keeps_a_cut_trace_and_begins_one_that_conforms() {
    for (kind, system, flags) in [
        (Kind::Counter, "counter", "--trace trace --resume"),
        (Kind::Causal, "causal", "--trace trace"),
    ] {
        let home = Home::new(kind);
        let trace = home.path("trace");
        let start = || {
            let mut node = home.start("a", "true", flags);
            node.ready();
            node
        };
        // Restarts alone set no trace aside, which the numbers of the kept files show.
        for number in 1..=2 {
            let mut node = start();
            home.write(&mut node, number);
            node.close();
        }
        for (number, end) in (1..).zip(["", "{\"op", "\0\0\0", "\0\0}\n"]) {
            let mut node = start();
            let cut = fs::read_to_string(&trace).unwrap() + end;
            home.write(&mut node, 2 * number + 1);
            home.write(&mut node, 2 * number + 2);
            node.kill();
            fs::write(&trace, &cut).unwrap();

            let mut node = start();
            home.await_writes(&mut node, 2 * number + 2);
            let kept = format!("trace.damaged.{number}");
            assert!(node.complaints().contains(&kept), "{system} {end:?}");
            assert_eq!(fs::read_to_string(home.path(&kept)).unwrap(), cut);
            node.close();
            let replayed = Command::new(CONCORD)
                .args(["replay", system])
                .arg(&trace)
                .output()
                .unwrap();
            assert!(replayed.status.success(), "{replayed:?}");
        }
    }
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[test]
fn every_directory_that_gets_a_new_name_is_synced() {
    const REPORT_SYNCS: &str = r#"
        #include <stdio.h>
        #include <stdlib.h>
        int fsync(int descriptor) {
            char link[32];
            sprintf(link, "/proc/self/fd/%d", descriptor);
            fprintf(stderr, "synced %s\n", realpath(link, NULL));
            return 0;
        }"#;
    let home = Home::new(Kind::Causal);
    fs::write(home.path("syncs.c"), REPORT_SYNCS).unwrap();
    let setup = "cc -shared -fPIC -o syncs.so syncs.c && export LD_PRELOAD=./syncs.so && \
                 \"$0\" causal certificates --out b/p/q c";
    let mut node = home.start("a", setup, "");
    node.ready();
    for name in [
        "a",
        "a/x",
        "a/x/y",
        "a/x/y/store",
        "b",
        "b/p",
        "b/p/q",
        "b/p/q/c.key",
    ] {
        let line = format!(
            "synced {}\n",
            home.path(name).canonicalize().unwrap().display()
        );
        assert!(node.complaints().contains(&line), "{name}");
    }
}
