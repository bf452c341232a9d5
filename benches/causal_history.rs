//! Benchmarks the CPU time of reading a history as JSON Lines and checking it for causal consistency, at two lengths.
//!
//! The shorter histories are checked first, within a memory limit for the whole process.

#[path = "../tests/checker/history/visibility/store.rs"]
mod store;

use std::env;
use std::io::Write as _;
use std::time::Duration;

use concord::history::{Causal, History, Limits, Model, Operation, Outcome};
use rustix::time::{ClockId, clock_gettime};
use serde_json::json;

use store::Store;

const OPERATIONS: usize = 100_000;
const MAX_MEMORY: usize = 1 << 30;
const ROUNDS: usize = 3;

fn json_lines(history: &History) -> Vec<u8> {
    let mut text = Vec::new();
    for operation in history.operations() {
        let record = json!({
            "process": operation.process,
            "type": operation.outcome,
            "f": operation.function,
            "key": operation.key,
            "input": operation.argument,
            "output": operation.result,
            "call": operation.invoked.position,
            "return": operation.completed.as_ref().map(|event| event.position),
            "final": operation.is_final,
        });
        writeln!(text, "{record}").expect("a vector accepts every write");
    }
    text
}

/// Returns the least CPU time to read and check a store's history, in seconds.
fn measure(store: Store, memory: Option<usize>) -> f64 {
    let now =
        || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).expect("it is not negative");
    let text = json_lines(&store.run());
    let limits = Limits {
        memory,
        ..Limits::default()
    };
    let times = (0..ROUNDS).map(|_| {
        let start = now();
        let history = History::parse("history", &text[..]).expect("the history is well formed");
        let report = history.check_causal(store.model, Causal::new(), &limits);
        report
            .expect("the history fits the model")
            .assert_conforms();
        now() - start
    });
    times.min().unwrap_or_default().as_secs_f64()
}

fn main() {
    if !env::args().skip(1).eq(["--bench"]) {
        return;
    }
    let appends = &["read", "read", "read", "append", "append", "write"];
    let workloads: [(_, &[_], _); 5] = [
        (Model::Register, &["read", "write"], 1),
        (Model::Register, &["read", "write"], 100),
        (Model::Register, &["read", "write"], 10_000),
        (Model::Kv, appends, 100),
        (
            Model::Set,
            &["read", "contains", "add", "remove", "remove"],
            100,
        ),
    ];
    let stores = workloads.into_iter().flat_map(|(model, functions, keys)| {
        [0, 5].map(|unknown| Store {
            model,
            functions,
            clients: 20,
            operations: OPERATIONS,
            keys,
            values: None,
            unknown,
            max_delay: 200,
            slow_link: 0,
            is_causal: true,
            seed: 1,
        })
    });
    let short = Vec::from_iter(stores.map(|store| (store, measure(store, Some(MAX_MEMORY)))));
    println!("model      keys unknown 100,000 s 1,000,000 s ratio");
    for (store, short) in short {
        let operations = 10 * OPERATIONS;
        let long = measure(
            Store {
                operations,
                ..store
            },
            None,
        );
        let Store {
            model,
            keys,
            unknown,
            ..
        } = store;
        let ratio = long / short;
        println!(
            "{:8} {keys:>6} {unknown:>5} % {short:>9.2} {long:>11.2} {ratio:>5.1}",
            model.name()
        );
    }
}
