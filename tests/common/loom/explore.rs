//! Runs a case under loom until all interleavings are explored or one fails.

use std::any::Any;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Once};
use std::time::Instant;

use loom::model::Builder;

/// Returns the minimum number of interleavings and the preemption bound with which this suite runs a case.
///
/// The default suite allows fewer preemptions in a case with thousands of interleavings.
pub fn scaled(minimum: u64, preemption_bound: Option<usize>) -> (u64, Option<usize>) {
    if minimum <= 1_000 {
        return (minimum, preemption_bound);
    }
    let lower = preemption_bound.map_or(2, |bound| (bound - 1).clamp(1, 2));
    fuzzer::sized((10, Some(lower)), (minimum, preemption_bound))
}

/// Runs every interleaving of `case` within the optional preemption bound, as [`scaled`], and returns their number.
///
/// # Panics
/// If the case panics, or if there are fewer than `minimum` interleavings, which means that the case lost its
/// concurrency or the search was cut short.
pub fn explore(
    name: &str,
    minimum: u64,
    preemption_bound: Option<usize>,
    case: impl Fn() + Send + Sync + 'static,
) -> u64 {
    let (minimum, preemption_bound) = scaled(minimum, preemption_bound);
    let start = Instant::now();
    let iterations = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&iterations);
    search(preemption_bound, move || {
        counted.fetch_add(1, Ordering::Relaxed);
        case();
    });
    let iterations = iterations.load(Ordering::Relaxed);
    let seconds = start.elapsed().as_secs_f64();
    let bound = preemption_bound.map_or("none".to_owned(), |bound| bound.to_string());
    println!("{name}: {iterations} interleavings in {seconds:.2} s, preemption bound {bound}");
    assert!(
        iterations >= minimum,
        "{name}: {iterations} interleavings, expected at least {minimum}"
    );
    iterations
}

/// Like [`explore`], for a case that returns whether it reached its target situation.
///
/// # Panics
/// Like [`explore`], and if no interleaving reaches the target.
pub fn reach(
    name: &str,
    minimum: u64,
    preemption_bound: Option<usize>,
    case: impl Fn() -> bool + Send + Sync + 'static,
) -> u64 {
    let met = Arc::new(AtomicBool::new(false));
    let noted = Arc::clone(&met);
    let iterations = explore(name, minimum, preemption_bound, move || {
        noted.fetch_or(case(), Ordering::Relaxed);
    });
    assert!(met.load(Ordering::Relaxed), "{name}: never met its point");
    iterations
}

/// Like [`explore`], for a case that must return true in some interleavings and false in others.
///
/// # Panics
/// Like [`explore`], and if the result never varies.
#[track_caller]
pub fn both_ways(
    name: &str,
    minimum: u64,
    preemption_bound: Option<usize>,
    case: impl Fn() -> bool + Send + Sync + 'static,
) {
    let ways = Arc::new([false, true].map(|_| AtomicBool::new(false)));
    let seen = Arc::clone(&ways);
    explore(name, minimum, preemption_bound, move || {
        seen[usize::from(case())].store(true, Ordering::Relaxed);
    });
    let seen = ways.iter().all(|way| way.load(Ordering::Relaxed));
    assert!(seen, "{name}: always the same");
}

/// Returns the panic message of a failing interleaving of `case`, among those with at most three preemptions.
///
/// # Panics
/// If no such interleaving fails.
pub fn fails<T>(case: impl Fn() -> T + Send + Sync + 'static) -> String {
    silence_this_thread(true);
    let case = Arc::new(case);
    // Most bugs need few preemptions, and each further one multiplies the interleavings.
    let deepen = || {
        for bound in 1..=3 {
            let case = Arc::clone(&case);
            search(Some(bound), move || drop(case()));
        }
    };
    let found = panic::catch_unwind(AssertUnwindSafe(deepen));
    silence_this_thread(false);
    let failure = found.expect_err("an interleaving that fails");
    message(failure.as_ref())
}

/// Like `loom::model`, but also tries both answers of each [`is_awaited`](crate::sync::is_awaited) and timed wait.
pub fn model(case: impl Fn() + Send + Sync + 'static) {
    for_all_answers(case, loom::model);
}

fn search(preemption_bound: Option<usize>, case: impl Fn() + Send + Sync + 'static) {
    for_all_answers(case, |case| builder(preemption_bound).check(case));
}

thread_local! {
    /// The answers of [`either`] in this execution, one bit for each call, and the number of calls so far.
    static ANSWERS: Cell<Option<(u64, u32)>> = const { Cell::new(None) };
    /// The largest number of calls of [`either`] in an execution of this case.
    static MOST_CALLS: Cell<u32> = const { Cell::new(0) };
}

/// Lets `check` explore `case` once for each sequence of answers of [`either`], since loom cannot branch on a choice.
fn for_all_answers(
    case: impl Fn() + Send + Sync + 'static,
    check: impl Fn(Box<dyn Fn() + Send + Sync>),
) {
    let case = Arc::new(case);
    MOST_CALLS.set(0);
    let mut answers = 0;
    while answers < 1 << MOST_CALLS.get() {
        let case = Arc::clone(&case);
        check(Box::new(move || {
            ANSWERS.set(Some((answers, 0)));
            case();
        }));
        answers += 1;
    }
    ANSWERS.set(None);
}

/// Returns true in one search of the case, and false in another. Each call in an execution doubles the searches.
pub(crate) fn either() -> bool {
    let (answers, calls) = ANSWERS
        .get()
        .expect("the case runs through `explore::model`, not `loom::model`");
    ANSWERS.set(Some((answers, calls + 1)));
    MOST_CALLS.set(MOST_CALLS.get().max(calls + 1));
    answers & (1 << calls) == 0
}

/// Returns a builder that ignores limits from the environment, because a search that hits one looks complete.
fn builder(preemption_bound: Option<usize>) -> Builder {
    let mut builder = Builder::new();
    builder.max_branches = 10_000;
    builder.max_permutations = None;
    builder.max_duration = None;
    builder.checkpoint_file = None;
    builder.preemption_bound = preemption_bound;
    builder
}

thread_local! {
    static SILENT: Cell<bool> = const { Cell::new(false) };
}

/// Sets whether this thread's panics are printed. Loom runs all threads of a case on the calling thread.
fn silence_this_thread(silent: bool) {
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if !SILENT.get() {
                print(panic);
            }
        }));
    });
    SILENT.set(silent);
}

fn message(failure: &(dyn Any + Send)) -> String {
    let text = failure.downcast_ref::<String>().cloned();
    let literal = || {
        failure
            .downcast_ref::<&str>()
            .map(|text| (*text).to_owned())
    };
    text.or_else(literal).expect("panics carry text")
}

#[test]
fn loom_runs_every_interleaving() {
    use loom::sync::atomic::AtomicU64 as Shared;

    let add = |atomic: &loom::sync::Arc<Shared>| {
        let atomic = loom::sync::Arc::clone(atomic);
        loom::thread::spawn(move || atomic.fetch_add(1, Ordering::Relaxed))
    };
    explore("two additions", 27, None, move || {
        let atomic = loom::sync::Arc::new(Shared::new(0));
        let threads = [add(&atomic), add(&atomic)];
        for thread in threads {
            thread.join().expect("a panic ends the case");
        }
        assert_eq!(atomic.load(Ordering::Relaxed), 2);
    });
}

#[test]
fn a_lost_update_is_found() {
    use loom::sync::atomic::AtomicU64 as Shared;

    let message = fails(|| {
        let atomic = loom::sync::Arc::new(Shared::new(0));
        let other = loom::sync::Arc::clone(&atomic);
        let add = |atomic: &Shared| {
            let before = atomic.load(Ordering::Relaxed);
            atomic.store(before + 1, Ordering::Relaxed);
        };
        let thread = loom::thread::spawn(move || add(&other));
        add(&atomic);
        thread.join().expect("a panic ends the case");
        assert_eq!(atomic.load(Ordering::Relaxed), 2, "lost");
    });
    assert!(message.contains("lost"), "{message}");
}

#[test]
fn is_awaited_gives_every_sequence_of_answers() {
    use crate::sync::{Mutex, is_awaited};

    let seen = Arc::new(std::sync::Mutex::new(Vec::new()));
    let noted = Arc::clone(&seen);
    model(move || {
        let mutex = Mutex::new(());
        let answers = [is_awaited(&mutex), is_awaited(&mutex)];
        noted.lock().expect("nobody panics with it").push(answers);
    });
    let seen = seen.lock().expect("nobody panics with it");
    assert_eq!(
        *seen,
        [[true, true], [false, true], [true, false], [false, false]]
    );
}
