//! Benchmarks the CPU time of checking linearizability against `porcupine-rs`, on the same generated histories.
//!
//! concord's time includes converting JSON values and minimizing a violation. The baseline gets typed operations, without
//! those that failed and without reads whose outcome is unknown.

#[path = "../../tests/checker/history/workload.rs"]
mod workload;

use std::collections::BTreeMap;
use std::env;
use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;
use std::time::Duration;

use concord::advanced::Limits;
use concord::conformance::Conformance;
use concord::history::{History, Model, Operation, Outcome};
use porcupine_rs::CheckResult;
use serde_json::Value;
use support::cpu::CpuTime;

use workload::Workload;

const TIMEOUT: Duration = Duration::from_secs(2);
/// A check is repeated until it has taken this long in total. The fastest run counts.
const MEASUREMENT: Duration = Duration::from_millis(100);

/// The state of the baseline's model: an integer for registers, text for maps.
trait State: Clone + Debug + Default + Eq + Hash + Send + Sync {
    fn of(value: &Value) -> Self;
    fn appended(&self, suffix: &Self) -> Self;
}

impl State for i64 {
    fn of(value: &Value) -> Self {
        value
            .as_i64()
            .map_or(-i64::from(value.is_string()), |number| number + 1)
    }

    fn appended(&self, _: &Self) -> Self {
        unreachable!("registers have no append")
    }
}

impl State for String {
    fn of(value: &Value) -> Self {
        value.as_str().unwrap_or_default().to_owned()
    }

    fn appended(&self, suffix: &Self) -> Self {
        [self.as_str(), suffix].concat()
    }
}

#[derive(Clone, Debug)]
enum Call<S> {
    Read(S),
    Write(S),
    Append(S),
    Cas { old: S, new: S, is_unknown: bool },
}

#[derive(Clone)]
struct Baseline<S>(PhantomData<S>);

type Calls<S> = Vec<porcupine_rs::Operation<Baseline<S>>>;

impl<S: State> porcupine_rs::Model for Baseline<S> {
    type State = S;
    type Op = (Option<u64>, Call<S>);
    type Metadata = ();

    fn partition_operations(history: &[porcupine_rs::Operation<Self>]) -> Vec<Calls<S>> {
        let mut keys = BTreeMap::<_, Calls<S>>::new();
        for operation in history {
            keys.entry(operation.op.0)
                .or_default()
                .push(operation.clone());
        }
        keys.into_values().collect()
    }

    fn init() -> S {
        S::default()
    }

    fn step(state: &S, (_, call): &Self::Op) -> (bool, S) {
        match call {
            Call::Read(value) => (state == value, state.clone()),
            Call::Write(value) => (true, value.clone()),
            Call::Append(suffix) => (true, state.appended(suffix)),
            Call::Cas { old, new, .. } if state == old => (true, new.clone()),
            Call::Cas { is_unknown, .. } => (*is_unknown, state.clone()),
        }
    }
}

fn convert<S: State>(operation: &Operation) -> Option<porcupine_rs::Operation<Baseline<S>>> {
    let (argument, is_unknown) = (&operation.argument, operation.outcome == Outcome::Info);
    let call = match (operation.function.as_str(), operation.outcome) {
        (_, Outcome::Fail) | ("read", Outcome::Info) => return None,
        ("read", _) => Call::Read(S::of(&operation.result)),
        ("write", _) => Call::Write(S::of(argument)),
        ("append", _) => Call::Append(S::of(argument)),
        _ => Call::Cas {
            old: S::of(&argument[0]),
            new: S::of(&argument[1]),
            is_unknown,
        },
    };
    let completed = operation.completed.as_ref().filter(|_| !is_unknown);
    Some(porcupine_rs::Operation {
        client_id: None,
        call_time: operation.invoked.position as i64,
        return_time: completed.map_or(i64::MAX, |event| event.position as i64),
        op: (operation.key.as_ref().and_then(Value::as_u64), call),
        metadata: None,
    })
}

/// Returns the least processor time of a check in milliseconds, and whether the check was decided.
fn measure(mut check: impl FnMut() -> Option<bool>, is_valid: bool) -> (f64, bool) {
    let now = || CpuTime::Process.now();
    let (started, mut least) = (now(), Duration::MAX);
    loop {
        let before = now();
        let verdict = check();
        least = least.min(now() - before);
        assert_ne!(verdict, Some(!is_valid), "wrong verdict");
        if verdict.is_none() || now() - started > MEASUREMENT {
            return (least.as_secs_f64() * 1e3, verdict.is_some());
        }
    }
}

fn row<S: State>(workload: Workload) {
    let history = History::from_iter(workload.run());
    let calls: Calls<S> = history.operations().iter().filter_map(convert).collect();
    let limits = Limits {
        timeout: Some(TIMEOUT),
        ..Limits::default()
    };
    let concord = || {
        let report = history
            .check(workload.model, &limits)
            .expect("the history is well formed");
        report
            .limit
            .is_none()
            .then_some(report.verdict == Conformance::Conforms)
    };
    // A timeout costs the baseline a thread, so only its first run has one.
    let mut is_first = true;
    let baseline = || {
        if !std::mem::take(&mut is_first) {
            return Some(porcupine_rs::check_operations(&calls));
        }
        let result = porcupine_rs::check_operations_timeout(&calls, TIMEOUT);
        (result != CheckResult::Unknown).then_some(result == CheckResult::Ok)
    };
    let (ours, theirs) = (
        measure(concord, !workload.is_stale),
        measure(baseline, !workload.is_stale),
    );
    let shown = |number: f64, is_exact| format!("{}{number:.2}", if is_exact { "" } else { ">" });
    println!(
        "{:8} {:>7} {:>6} {:>6} % {:7} {:>10} {:>12} {:>9}",
        workload.model.name(),
        workload.clients,
        workload
            .values
            .map_or("unique".to_owned(), |values| values.to_string()),
        workload.unknown,
        if workload.is_stale {
            "invalid"
        } else {
            "valid"
        },
        shown(ours.0, ours.1),
        shown(theirs.0, theirs.1),
        if ours.1 {
            shown(theirs.0 / ours.0, theirs.1)
        } else {
            "timeout".to_owned()
        },
    );
}

fn main() {
    if !env::args().skip(1).eq(["--bench"]) {
        return;
    }
    println!("model    clients values  unknown history concord ms porcupine ms   speedup");
    for is_stale in [false, true] {
        let register = Workload {
            model: Model::Register,
            functions: &["read", "write", "cas"],
            clients: 0,
            operations: 2_000,
            keys: 1,
            values: None,
            unknown: 0,
            is_stale,
            seed: 1,
        };
        for clients in [5, 10, 20, 50] {
            for values in [Some(5), None] {
                for unknown in [0, 5, 20] {
                    row::<i64>(Workload {
                        clients,
                        values,
                        unknown,
                        ..register
                    });
                }
            }
        }
        let functions = &[
            "read", "read", "read", "read", "append", "append", "append", "append", "append",
            "write",
        ];
        for clients in [10, 50] {
            row::<String>(Workload {
                model: Model::Kv,
                functions,
                clients,
                keys: 10,
                ..register
            });
        }
    }
}
