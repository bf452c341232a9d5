//! A node that defers its commits keeps every acknowledged increment, unless it is killed.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs::File;
use std::io::{BufReader, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{iter, thread};

use common::process::next_line;
use concord::adapters::{Durability, Offline, SharedCounter};
use concord::systems::counter::replay::replay;
use concord::systems::replay::Outcome;

const INCREMENT: &str = "{\"op\":\"increment\",\"args\":{\"key\":\"k\"}}\n";

/// Runs a node, calls `stop` after 100 acknowledgements, and compares the store with all acknowledgements.
#[track_caller]
fn assert_nothing_is_lost(
    (durability, trace): (&str, bool),
    input: UnixStream,
    stop: impl FnOnce(&Child),
    exit_code: i32,
) {
    let folder = tempfile::tempdir().unwrap();
    let store = folder.path().join("a.redb");
    let trace_file = folder.path().join("a.jsonl");
    let command = || {
        let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
        command.args(["counter", "node", "--name", "a", "--listen", "127.0.0.1:0"]);
        command
            .args(["--durability", durability, "--store"])
            .arg(&store);
        command.args(trace.then(|| format!("--trace={}", trace_file.display())));
        command
    };
    let mut node = command()
        .stdin(OwnedFd::from(input))
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut output = BufReader::new(node.stdout.take().unwrap());
    let lines = iter::from_fn(move || next_line(&mut output));
    let mut acknowledgements = lines.filter(|line| line == "{\"returns\":null}\n");
    assert_eq!(acknowledgements.by_ref().take(100).count(), 100);
    // A full pipe would block the node, and so hide a late acknowledgement.
    let reader = thread::spawn(|| 100 + acknowledgements.count() as u64);
    stop(&node);
    assert_eq!(node.wait().unwrap().code(), Some(exit_code));
    let acknowledged = reader.join().unwrap();
    let kept = SharedCounter::open(&store, "a", Offline, Durability::OnDemand)
        .unwrap()
        .read("k");
    assert!(
        kept >= acknowledged,
        "{durability}: {kept} of {acknowledged} kept"
    );
    if trace {
        // The next start records what the store holds.
        assert!(command().output().unwrap().status.success());
        let replayed = replay(BufReader::new(File::open(trace_file).unwrap())).unwrap();
        assert_eq!(replayed.outcome, Outcome::Conforms, "{durability}");
    }
}

#[test]
fn signal_during_a_flood_of_requests_loses_nothing() {
    for durability in ["each", "every=100", "on-demand"] {
        for signal in ["-TERM", "-INT"] {
            let (mut client, input) = UnixStream::pair().unwrap();
            thread::spawn(move || while client.write_all(INCREMENT.as_bytes()).is_ok() {});
            let stop = |node: &Child| common::process::send_signal(signal, &node.id().to_string());
            assert_nothing_is_lost((durability, signal == "-TERM"), input, stop, 0);
        }
    }
}

#[test]
fn input_error_loses_no_increments() {
    let (mut client, input) = UnixStream::pair().unwrap();
    client.write_all(INCREMENT.repeat(100).as_bytes()).unwrap();
    input
        .set_read_timeout(Some(Duration::from_millis(10)))
        .unwrap();
    assert_nothing_is_lost(("on-demand", false), input, |_| {}, 2);
}
