//! Measures how soon concord's simulator finds seeded bugs, beside two plain schedulers on the same protocol code.
//!
//! After `cargo bench --bench simulation --`, a name selects the parts that contain it:
//!
//! - `raft` seeks seven bugs in Raft. The scheduler and both controls were tuned on them.
//! - `held_out` seeks one bug in each of five other protocols. Never tune a scheduler on these.
//! - `false_alarms` simulates the protocols without their bugs.
//! - `length` measures the time and the memory of one walk at three lengths.
//!
//! `--seeds=FIRST-LAST` replaces the seeds 1 to 9. `--seconds=N` replaces the 300 seconds of Raft in `false_alarms`;
//! each other protocol takes a tenth of that.

mod controls;
mod lease;
mod length;
mod paxos;
mod protocol;
mod raft;
mod register;
mod table;
mod two_phase;
mod viewstamped;
mod walks;

use std::ops::RangeInclusive;
use std::time::Duration;

use lease::Lease;
use paxos::Paxos;
use protocol::Bug;
use raft::Raft;
use register::Register;
use table::Row;
use two_phase::TwoPhase;
use viewstamped::Viewstamped;

const RAFT_BUGS: [Bug; 7] = [
    Bug::NoLogCheck,
    Bug::OldVoteCounts,
    Bug::AlwaysTruncates,
    Bug::LongestLogWins,
    Bug::NoPreviousTermCheck,
    Bug::VoteNotSaved,
    Bug::CommitsOldTerm,
];

fn main() {
    if length::answer() || !support::is_bench() {
        return;
    }
    if is_selected("raft") {
        let rows = RAFT_BUGS.map(Row::new::<Raft>);
        table::print_goal(&table::compare("raft", &rows, &seeds()));
    }
    if is_selected("held_out") {
        let rows = [
            Row::new::<Paxos>(Bug::AcceptDoesNotPromise),
            Row::new::<Register>(Bug::NoWriteBack),
            Row::new::<TwoPhase>(Bug::AbortNotLogged),
            Row::new::<Viewstamped>(Bug::TruncatesBeforeTransfer),
            Row::new::<Lease>(Bug::LeaseStartsAtGrant),
        ];
        table::compare("held_out", &rows, &seeds());
    }
    if is_selected("false_alarms") {
        false_alarms();
    }
    if is_selected("length") {
        length::measure();
    }
}

fn false_alarms() {
    let duration = Duration::from_secs(option("--seconds=").map_or(300, |text| number(&text)));
    let seed = *seeds().start();
    println!("\nfalse_alarms, seed {seed}");
    table::assert_no_alarm::<Raft>(seed, duration);
    table::assert_no_alarm::<Paxos>(seed, duration / 10);
    table::assert_no_alarm::<Register>(seed, duration / 10);
    table::assert_no_alarm::<TwoPhase>(seed, duration / 10);
    table::assert_no_alarm::<Viewstamped>(seed, duration / 10);
    table::assert_no_alarm::<Lease>(seed, duration / 10);
}

fn is_selected(part: &str) -> bool {
    let mut filters = support::arguments();
    filters.retain(|argument| !argument.starts_with("--"));
    filters.is_empty() || filters.iter().any(|filter| part.contains(filter))
}

/// Returns the rest of the argument that starts with `prefix`.
fn option(prefix: &str) -> Option<String> {
    let mut arguments = support::arguments().into_iter();
    arguments.find_map(|argument| Some(argument.strip_prefix(prefix)?.to_owned()))
}

fn number(text: &str) -> u64 {
    let number = text.parse();
    number.unwrap_or_else(|_| panic!("invalid number {text:?}"))
}

fn seeds() -> RangeInclusive<u64> {
    let text = option("--seeds=").unwrap_or_else(|| "1-9".to_owned());
    let (first, last) = text.split_once('-').unwrap_or((&text, &text));
    let seeds = number(first)..=number(last);
    assert!(!seeds.is_empty(), "no seeds in {text:?}");
    seeds
}
