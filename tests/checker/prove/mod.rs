//! Tests of the prover. Those that need z3 or cvc5 are ignored, and run with `--include-ignored`.

#![allow(clippy::unwrap_used, reason = "a test may panic")]
#![allow(
    unreachable_pub,
    reason = "provable modules are written as in a library"
)]

mod causality;
mod collections;
mod command;
#[path = "../command/console.rs"]
#[allow(dead_code, reason = "these tests have no models")]
mod console;
mod coverage;
#[cfg(unix)]
mod harmless;
mod integers;
mod keys;
mod lockstep;
mod records;
mod scope;
#[cfg(unix)]
mod solvers;
mod syntax;
mod types;
mod verdicts;

use concord_prove::{Proof, Provable, Report, Verdict};

fn proof<T: Provable>() -> Proof {
    Proof::new::<T>("test").seed(fuzzer::seed())
}

fn variant<T: Provable>(name: &str) -> Proof {
    let mut variants = proof::<T>().variants().into_iter();
    variants
        .find(|variant| variant.name() == format!("test@{name}"))
        .unwrap()
}

#[track_caller]
fn assert_report(report: &Report, verdict: Verdict, part: &str) {
    assert_eq!(report.verdict(), verdict, "{report}");
    assert_contains(&report.to_string(), part);
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}
