//! Measures the time to check the history of three counter nodes as the history grows.

use std::fmt::Write as _;
use std::thread::sleep;
use std::time::{Duration, Instant};

use concord::advanced::Limits;
use concord::history::{Eventual, History, Model};
use concord_goals::Bound::AtMost;
use serde_json::{Value, json};

use crate::server::Server;
use crate::{KEY, folder};
use support::Goals;
use support::rounds::Rounds;

/// The clients of each node. Their increments share one commit.
const CLIENTS: usize = 10;

pub(crate) fn growth(goals: &mut Goals) {
    const NAMES: [&str; 2] = ["100,000 increments", "10,000 increments"];
    let texts = [100_000, 10_000].map(record);
    let parse = |text: &str| History::parse("nodes", text.as_bytes()).expect("it is a history");
    let check = |history: &History| {
        let options = Eventual::new().read_your_writes(true).monotonic_reads(true);
        let report = history.check_eventual(Model::Counter, options, &Limits::default());
        let report = report.expect("these are operations of a counter");
        report.assert_conforms();
        assert_eq!(report.convergence.map(|it| it.final_reads), Some(3));
    };
    let (mut whole, mut parsed) = (Rounds::default(), Rounds::default());
    for (name, text) in NAMES.into_iter().zip(&texts) {
        let history = parse(text);
        whole.add(name, move || check(&parse(text)));
        parsed.add(name, move || check(&history));
    }
    let what =
        "reading and checking the history of three nodes, 100,000 increments, eventual consistency";
    goals.record("C21", what, AtMost(12.0), NAMES, &whole.measure());
    let parsed = parsed.measure();
    let [long, short] = NAMES.map(|name| &parsed[name]);
    println!("     of which checking: {long} / {short}");
}

/// Returns the history of a chain of three nodes. In turn, all clients of a node increment, and one of them reads.
fn record(increments: usize) -> String {
    let folder = folder();
    let a = Server::node(folder.path(), "a", None);
    let b = Server::node(folder.path(), "b", Some(&format!("a={}", a.label)));
    let c = Server::node(folder.path(), "c", Some(&format!("b={}", b.label)));
    let requests = a.encode(&vec![KEY.to_owned(); CLIENTS]);
    let (mut nodes, mut history) = ([a, b, c], String::new());
    let mut log = |process: usize, kind: &str, rest: &str| {
        writeln!(history, "{{:process {process}, :type :{kind}, {rest}}}")
            .expect("a string takes any text");
    };
    for round in 0..increments / CLIENTS {
        let (node, first) = (&mut nodes[round % 3], round % 3 * CLIENTS);
        (first..first + CLIENTS).for_each(|client| log(client, "invoke", ":f :add, :value 1"));
        node.increment(&requests, CLIENTS);
        (first..first + CLIENTS).for_each(|client| log(client, "ok", ":f :add, :value 1"));
        let reader = first + round % CLIENTS;
        log(reader, "invoke", ":f :read, :value nil");
        log(reader, "ok", &format!(":f :read, :value {}", read(node)));
    }
    let start = Instant::now();
    for (reader, node) in (0..).step_by(CLIENTS).zip(&mut nodes) {
        while read(node) != increments && start.elapsed().as_secs() < 60 {
            sleep(Duration::from_millis(10));
        }
        log(reader, "invoke", ":f :read, :value nil, :final? true");
        log(reader, "ok", &format!(":f :read, :value {}", read(node)));
    }
    history
}

fn read(node: &mut Server) -> Value {
    node.ask("read", &json!({ "key": KEY }))
}
