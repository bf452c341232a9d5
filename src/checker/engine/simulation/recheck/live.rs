//! Rechecks the counterexamples of a simulation of live replicas.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use concord_search::counterexample::discovery::Discovery;
use concord_search::counterexample::follow::crashes::{Sweep, cut_count};
use concord_search::counterexample::follow::events;
use concord_search::invalid::refuse;
use concord_search::limits::{Clock, Limits};
use concord_search::model::Description;
use concord_search::readable::counted;
use concord_search::simulator::run::{Run, Script, System, Walker};
use concord_search::simulator::{EventKind, Log, Simulator};

use super::{ATTEMPTS, Case, MIN_WALKS, Rechecker, WALK_FACTOR, with_guesses};
use crate::engine::plan::DEFAULT_WALKS;
use crate::engine::simulation::campaign::{isolated, join, scope, spawn};
use crate::engine::simulation::recording;

/// The walks that stand in for those of an earlier release, which did not save them.
const UNKNOWN_WALKS: Discovery = Discovery {
    seed: 1,
    count: MIN_WALKS,
    depth: None,
};

/// The number of outcomes of a power loss that are tried at each of its points.
const POWER_LOSS_DRAWS: u32 = 4;

pub(super) fn recheck(
    rechecker: &Rechecker<'_>,
    model: &Description<'_>,
    simulator: &dyn Simulator,
    cases: &mut [Case<'_>],
) {
    let read = |case: &Case<'_>| {
        recording::read(scope(model, simulator), case.recorded).unwrap_or_else(|why| refuse(why))
    };
    let discovery = |case: &Case<'_>| Discovery::of(case.recorded).unwrap_or(UNKNOWN_WALKS);
    let system = &System::new(simulator, read(&cases[0]).0);
    let mut saved = discovery(&cases[0]);
    let mut required = Vec::new();
    let parts = cases.len();
    for case in cases.iter_mut() {
        let count = discovery(case).count;
        let (_, script) = read(case);
        let has_sweeps = system.profile.has_crash_points
            && (0..script.events.len()).any(|index| Sweep::of(&script.events, index).is_some());
        let mut has_all_inputs = false;
        isolated(|| {
            has_all_inputs = follow(system, &script, case, 0..1, &rechecker.required());
            if has_sweeps {
                sweep_cuts(system, &script, case, &rechecker.required());
                sweep_crashes(system, &script, case, &rechecker.required());
            }
            let attempts = 1..count.saturating_mul(WALK_FACTOR).max(ATTEMPTS);
            has_all_inputs |= follow(system, &script, case, attempts, &rechecker.optional(parts));
        });
        saved.count = saved.count.max(count);
        // An execution with all saved inputs stands for the walks that were needed to find them. A quick test need not
        // repeat those of a whole night, but a timeout that leaves no time for one new walk confirms nothing.
        let mut walks = if case.has_replayed || has_all_inputs && rechecker.limits.timeout.is_some()
        {
            1
        } else if has_all_inputs {
            count.min(DEFAULT_WALKS)
        } else {
            count
        };
        // Almost any edit shifts a machine's timers and crash points, so that the saved steps miss a bug that is still
        // there. Its walks are also too slow for the spare time.
        if system.profile.has_crash_points {
            walks = walks.max(count.saturating_mul(WALK_FACTOR).min(MIN_WALKS));
        }
        required.push((walks, has_sweeps));
    }
    let first = required.iter().map(|(walks, _)| *walks).max().unwrap_or(0);
    let end = saved.count.saturating_mul(WALK_FACTOR).max(MIN_WALKS);
    // The walk that has found the bug comes first, because it is the most likely one to find it again.
    let last = saved.count.saturating_sub(1)..saved.count;
    walk(system, saved, cases, last, &rechecker.optional(1));
    let mut walks = walk(system, saved, cases, 0..first, &rechecker.required());
    walks += walk(system, saved, cases, first..end, &rechecker.optional(1));
    for (case, (required, has_sweeps)) in cases.iter_mut().zip(required) {
        let property = &case.recorded.property;
        let unhandled = case.activity.unhandled().find(|(name, _)| name == property);
        let why =
            unhandled.map(|(_, origin)| format!("no execution has handled the exception {origin}"));
        if let Some(why) = why {
            case.doubt(why);
        } else if walks < required {
            case.too_few_walks(walks, required);
        } else if has_sweeps {
            let walks = counted(walks as usize, "new walk");
            case.not_found_in(format!("{} and {walks}", Sweep::extent()));
        } else {
            case.not_found_in_walks(walks);
        }
    }
}

/// Follows a script once for each attempt, of which only number 0 is required. Returns whether an attempt has taken all
/// saved inputs, and has decided the property.
fn follow(
    system: &System<'_>,
    script: &Script,
    case: &mut Case<'_>,
    attempts: Range<u64>,
    limits: &Limits,
) -> bool {
    let clock = &Clock::start(limits);
    let recorded = case.recorded;
    let mut has_all_inputs = false;
    for attempt in attempts {
        if !case.is_open() {
            break;
        }
        let followed = with_guesses(attempt, |guesses| {
            events::follow(system, script, recorded, None, guesses, clock)
        });
        let log = finish(system, case, followed.run);
        let is_stopped = clock.stop().is_some();
        if attempt == 0 && !log.has_ended {
            if let Some(time) = followed.missed_time.map(Duration::from_nanos) {
                case.doubt(format!(
                    "it has not reached the saved virtual time of {time:.1?}"
                ));
            } else if is_stopped {
                case.doubt("a limit has ended it within the saved steps");
            }
        }
        if is_stopped {
            break;
        }
        has_all_inputs |= followed.has_all_inputs && !log.undecided.contains(&&*recorded.property);
    }
    has_all_inputs
}

/// Tries each saved crash inside a write with all its other cuts. A reader may have become safe for only some prefixes.
fn sweep_cuts(system: &System<'_>, saved: &Script, case: &mut Case<'_>, limits: &Limits) {
    let clock = &Clock::start(limits);
    let recorded = case.recorded;
    for (index, (event, step)) in saved.events.iter().zip(&recorded.steps).enumerate() {
        let Some(count) = cut_count(&step.text).filter(|_| event.crash_point > 0) else {
            continue;
        };
        let mut script = saved.clone();
        for offset in 1..count {
            // The crash points are swept next, which reports a limit.
            if !case.is_open() || clock.stop().is_some() {
                return;
            }
            script.events[index].seed = event.seed.wrapping_add(offset);
            try_crash(system, &script, case, None, clock);
        }
    }
}

/// Tries each saved crash at every point of the steps around it.
fn sweep_crashes(system: &System<'_>, saved: &Script, case: &mut Case<'_>, limits: &Limits) {
    let clock = &Clock::start(limits);
    let mut script = saved.clone();
    for draw in 0..POWER_LOSS_DRAWS {
        for (index, event) in saved.events.iter().enumerate() {
            let mut sweep =
                Sweep::of(&saved.events, index).filter(|_| draw == 0 || event.is_power_loss);
            while sweep.is_some() && case.is_open() {
                sweep = try_crash(system, &script, case, sweep, clock);
                if clock.stop().is_some() {
                    let why = "a limit has ended it before it has tried every crash point";
                    return case.doubt(why);
                }
            }
        }
        // The seed of a restart decides which writes have survived.
        for event in &mut script.events {
            if event.kind == EventKind::Start {
                event.seed = event.seed.wrapping_add(1);
            }
        }
    }
}

/// Follows a script, whose crash `sweep` may move, and returns the sweep's next position.
fn try_crash<'a>(
    system: &System<'_>,
    script: &Script,
    case: &mut Case<'_>,
    sweep: Option<Sweep<'a>>,
    clock: &Clock<'_>,
) -> Option<Sweep<'a>> {
    let recorded = case.recorded;
    let followed = with_guesses(0, |guesses| {
        events::follow(system, script, recorded, sweep, guesses, clock)
    });
    finish(system, case, followed.run);
    followed.next_sweep
}

/// Ends an execution, records its failures, and returns its log.
fn finish(system: &System<'_>, case: &mut Case<'_>, run: Run) -> Log {
    let log = run.execution.log().clone();
    // The confirmation starts new nodes.
    drop(run.execution);
    observe(system, case, &run.script, &log);
    log
}

/// Takes the walks with these numbers on all threads, and returns how many have ended.
fn walk(
    system: &System<'_>,
    saved: Discovery,
    cases: &mut [Case<'_>],
    numbers: Range<u64>,
    limits: &Limits,
) -> u64 {
    if numbers.is_empty() || !cases.iter().any(Case::is_open) {
        return 0;
    }
    let clock = Clock::start(limits).for_search();
    let walker = Walker {
        seed: saved.seed,
        steps: saved.depth,
        settle_steps: system.profile.settle_steps,
        keeps_going: true,
        is_cancelled: &|| clock.stop().is_some(),
    };
    let next = AtomicU64::new(numbers.start);
    let ended = AtomicU64::new(0);
    let cases = Mutex::new(cases);
    let work = || {
        while clock.stop().is_none() {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= numbers.end {
                return;
            }
            let Some(walk) = system.walk(walker, number) else {
                return;
            };
            if let Some(error) = walk.error {
                refuse(error);
            }
            ended.fetch_add(1, Ordering::Relaxed);
            let mut cases = cases.lock().unwrap_or_else(PoisonError::into_inner);
            for case in cases.iter_mut().filter(|case| case.is_open()) {
                observe(system, case, &walk.script, &walk.log);
            }
            if !cases.iter().any(Case::is_open) {
                clock.expire();
            }
        }
    };
    thread::scope(|threads| {
        let workers = Vec::from_iter((0..limits.threads.max(1)).map(|_| spawn(threads, work)));
        workers.into_iter().for_each(join);
    });
    ended.into_inner()
}

/// Records the failures of an execution.
fn observe(system: &System<'_>, case: &mut Case<'_>, script: &Script, log: &Log) {
    case.activity.merge(&log.activity);
    if log.violates(&case.recorded.property) {
        system.confirm(script);
        case.violated();
    } else if let Some(failure) = log
        .failures
        .last()
        .filter(|_| log.has_ended && !case.has_replayed)
    {
        case.hidden_by(failure.cause.property);
    }
}
