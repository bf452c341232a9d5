//! Benchmarks reading a history as JSON Lines and checking it for causal consistency, at two lengths.
//!
//! Each check runs in a process of its own, which reports its CPU time and its peak memory.

#[path = "../../tests/checker/history/visibility/store.rs"]
mod store;

use std::io::{self, Write as _};
use std::process::{Command, Stdio};
use std::{env, fs};

use concord::advanced::Limits;
use concord::history::{Causal, History, Model, Operation, Outcome};
use serde_json::json;
use support::cpu::CpuTime;

use store::Store;

const OPERATIONS: usize = 100_000;
const ROUNDS: usize = 3;
/// The argument that makes this program check the history on its standard input.
const CHECK: &str = "--check";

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

/// The resources that reading and checking a history took.
struct Cost {
    seconds: f64,
    mebibytes: f64,
}

/// Checks the history on standard input, and prints the two parts of the [`Cost`].
fn check() {
    let history =
        History::parse("history", io::stdin().lock()).expect("the history is well formed");
    // The store reads only its first key at the end.
    let history = history.allow("no_final_read");
    let model = history.infer_model().expect("the history has a model");
    let report = history.check_causal(model, Causal::new(), &Limits::default());
    report
        .expect("the history fits the model")
        .assert_conforms();
    let time = CpuTime::Process.now();
    // Only Linux has this file.
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let peak = status
        .split_whitespace()
        .skip_while(|word| *word != "VmHWM:")
        .nth(1);
    let kibibytes = peak.and_then(|peak| peak.parse().ok()).unwrap_or(f64::NAN);
    println!("{} {}", time.as_secs_f64(), kibibytes / 1024.0);
}

/// Returns the cost of the fastest check of a store's history.
fn measure(store: Store) -> Cost {
    let text = json_lines(&store.run());
    let run = |_| {
        let mut command = Command::new(env::current_exe().expect("the program has a path"));
        command
            .arg(CHECK)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut child = command.spawn().expect("the program starts");
        let mut input = child.stdin.take().expect("it is piped");
        input.write_all(&text).expect("the check reads its input");
        drop(input);
        let output = child.wait_with_output().expect("the check ends");
        let output = String::from_utf8_lossy(&output.stdout);
        let mut numbers = output
            .split_whitespace()
            .map(|word| word.parse().expect("a number"));
        Cost {
            seconds: numbers.next().expect("the check has succeeded"),
            mebibytes: numbers.next().expect("the check has succeeded"),
        }
    };
    let fastest = (0..ROUNDS)
        .map(run)
        .min_by(|one, other| one.seconds.total_cmp(&other.seconds));
    fastest.expect("there are rounds")
}

fn main() {
    if env::args().skip(1).eq([CHECK]) {
        return check();
    }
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
    println!("model      keys unknown 100,000 s 1,000,000 s ratio 1,000,000 MiB");
    for store in stores {
        let short = measure(store).seconds;
        let operations = 10 * OPERATIONS;
        let Cost { seconds, mebibytes } = measure(Store {
            operations,
            ..store
        });
        println!(
            "{:8} {:>6} {:>5} % {short:>9.2} {seconds:>11.2} {:>5.1} {mebibytes:>13.0}",
            store.model.name(),
            store.keys,
            store.unknown,
            seconds / short
        );
    }
}
