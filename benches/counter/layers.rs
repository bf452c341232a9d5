//! The layers of the counter, each beside its fair peer and the limit.

use concord_counter::shell::Live;
use concord_goals::Bound::AtLeast;
use concord_goals::median;
use criterion::{BenchmarkId, Throughput};
use support::{Goals, Group};

use super::Criterion;
use super::baselines::{BareMap, CounterMap, Locked, TrackedMap};
use super::node::Node;
use super::plain;
use super::shared::{self, Shared};
use super::workload::{BATCH, Counters, LONG_SAMPLE, Operation, SIZES, Timed, Workload, compare};

/// A set of counters that a row times.
#[derive(Clone, Copy)]
pub(crate) struct Side {
    pub(crate) name: &'static str,
    open: fn(usize) -> Box<dyn Timed>,
}

fn open<C: Counters + Default + 'static>(size: usize) -> Box<dyn Timed> {
    Box::new(Workload::new(C::default(), size))
}

const fn side(name: &'static str, open: fn(usize) -> Box<dyn Timed>) -> Side {
    Side { name, open }
}

const PLAIN: Side = side("`PnCounters`", |size| {
    Box::new(Workload::new(plain::replica(0), size))
});
const WRITER: Side = side("`Writer`", |size| {
    Box::new(Workload::new(Shared::new(Live::new()), size))
});
const NODE: Side = side("a node's `Process`", |size| {
    Box::new(Workload::new(Node::new("a"), size))
});

pub(crate) const COUNTER_MAP: Side = side(
    "HashMap of crdt-kit 0.5.1 PNCounter",
    open::<CounterMap<true>>,
);
const BLIND_MAP: Side = side(
    "crdt-kit map that returns no value",
    open::<CounterMap<false>>,
);
const TRACKED_MAP: Side = side("crdt-kit map that tracks its changes", open::<TrackedMap>);
const LOCKED_MAP: Side = side(
    "crdt-kit map under a lock",
    open::<Locked<CounterMap<true>>>,
);
const LOCKED_TRACKED_MAP: Side = side(
    "crdt-kit map under a lock that tracks its changes",
    open::<Locked<TrackedMap>>,
);
const LIMIT: Side = side("limit: HashMap of integers", open::<BareMap>);

/// One operation of one layer.
pub(crate) struct Row {
    /// The name of criterion's benchmark, after `counter/`.
    id: &'static str,
    operation: Operation,
    ours: Side,
    /// The peer that does the same work.
    peer: Side,
    /// For a commit, the peer that tracks no changes.
    untracked: Option<Side>,
    /// The least ratio to `peer`, for each of the [`SIZES`].
    goal: [f64; 2],
}

const fn row(
    id: &'static str,
    operation: Operation,
    [ours, peer]: [Side; 2],
    goal: [f64; 2],
) -> Row {
    Row {
        id,
        operation,
        ours,
        peer,
        untracked: None,
        goal,
    }
}

static ROWS: [Row; 9] = [
    row(
        "plain/read",
        Operation::Read,
        [PLAIN, COUNTER_MAP],
        [1.1, 1.4],
    ),
    row(
        "plain/increment",
        Operation::Increment,
        [PLAIN, COUNTER_MAP],
        [1.0, 1.5],
    ),
    Row {
        untracked: Some(COUNTER_MAP),
        ..row(
            "plain/commit",
            Operation::IncrementAndCommit,
            [PLAIN, TRACKED_MAP],
            [1.0; 2],
        )
    },
    row(
        "plain/merge",
        Operation::Merge,
        [PLAIN, COUNTER_MAP],
        [1.1, 1.4],
    ),
    row(
        "shared/increment",
        Operation::Increment,
        [WRITER, BLIND_MAP],
        [1.0; 2],
    ),
    row("read", Operation::Read, [NODE, LOCKED_MAP], [1.0; 2]),
    row(
        "increment",
        Operation::Increment,
        [NODE, LOCKED_MAP],
        [1.0; 2],
    ),
    Row {
        untracked: Some(LOCKED_MAP),
        ..row(
            "commit",
            Operation::IncrementAndCommit,
            [NODE, LOCKED_TRACKED_MAP],
            [1.0; 2],
        )
    },
    row("merge", Operation::Merge, [NODE, LOCKED_MAP], [1.0; 2]),
];

pub(crate) const fn name(operation: Operation) -> &'static str {
    match operation {
        Operation::Read => "read",
        Operation::Increment => "increment",
        Operation::IncrementAndCommit => "increment and commit",
        Operation::Merge => "merge",
    }
}

/// A row at one of the [`SIZES`].
pub(crate) type Case = (&'static Row, usize);

pub(crate) fn all() -> Vec<Case> {
    let cases = SIZES.map(|size| ROWS.iter().map(move |row| (row, size)));
    cases.into_iter().flatten().collect()
}

/// Times concord's side of each case with criterion. Returns the cases that the filter selects.
pub(crate) fn time(criterion: &mut Criterion) -> Vec<Case> {
    let mut selected = all();
    let mut group = criterion.benchmark_group("counter");
    group.throughput(Throughput::Elements(BATCH as u64));
    selected.retain(|&(row, size)| {
        // The counters are built only if the filter selects this benchmark.
        let mut workload = None;
        group.bench_function(BenchmarkId::new(row.id, size), |bencher| {
            let workload = workload.get_or_insert_with(|| (row.ours.open)(size));
            bencher.iter_custom(|batches| workload.time(row.operation, batches));
        });
        workload.is_some()
    });
    group.finish();
    selected
}

/// The results of all runs, as a table with one line for each work.
#[derive(Default)]
pub(crate) struct Ratios(Vec<Line>);

struct Line {
    what: String,
    /// For each run, concord's nanoseconds and its ratios to the peer, the untracked peer and the limit.
    runs: Vec<[Option<f64>; 4]>,
}

impl Ratios {
    /// Compares each case with its peers once. Records the ratios in `goals`, if there are any.
    pub(crate) fn measure(&mut self, cases: &[Case], mut goals: Option<&mut Goals>) {
        let mut opened: Vec<(&'static str, Box<dyn Timed>)> = Vec::new();
        for (index, &(row, size)) in cases.iter().enumerate() {
            // The rows of one layer share their counters.
            if index > 0
                && (cases[index - 1].0.ours.name, cases[index - 1].1) != (row.ours.name, size)
            {
                opened.clear();
            }
            let sides = [Some(row.ours), Some(row.peer), row.untracked, Some(LIMIT)];
            for side in sides.iter().flatten() {
                if opened.iter().all(|(name, _)| *name != side.name) {
                    opened.push((side.name, (side.open)(size)));
                }
            }
            let names = sides.map(|side| side.map(|side| side.name));
            let workloads = opened
                .iter_mut()
                .filter(|(name, _)| names.contains(&Some(name)));
            let workloads = workloads.map(|(name, workload)| (*name, &mut **workload as _));
            let measured = compare(row.operation, LONG_SAMPLE, workloads);
            let goal = row.goal[usize::from(size > SIZES[0])];
            let what = format!("{}, {size} keys, {}", name(row.operation), row.ours.name);
            self.add(what, names, goal, &measured, goals.as_deref_mut());
            if row.ours.name == WRITER.name {
                let names = [WRITER.name, LOCKED_MAP.name, LIMIT.name];
                let measured = shared::two_threads(size, names);
                let [ours, peer, limit] = names.map(Some);
                let what = format!("increment on two threads, {size} keys, {}", WRITER.name);
                self.add(
                    what,
                    [ours, peer, None, limit],
                    goal,
                    &measured,
                    goals.as_deref_mut(),
                );
            }
        }
    }

    fn add(
        &mut self,
        what: String,
        names: [Option<&str>; 4],
        goal: f64,
        measured: &Group,
        goals: Option<&mut Goals>,
    ) {
        if let ([Some(ours), Some(peer), ..], Some(goals)) = (names, goals) {
            goals.record("C22", &what, AtLeast(goal), [ours, peer], measured);
        }
        let [ours, others @ ..] = names.map(|name| measured[name?].median);
        let [peer, untracked, limit] = others.map(|other| Some(other? / ours?));
        let run = [ours, peer, untracked, limit];
        match self.0.iter_mut().find(|line| line.what == what) {
            Some(line) => line.runs.push(run),
            None => self.0.push(Line {
                what,
                runs: vec![run],
            }),
        }
    }

    /// Prints the medians, unless nothing was measured.
    pub(crate) fn print(&self) {
        if self.0.is_empty() {
            return;
        }
        println!(
            "\nSpeed against a hash map of crdt-kit counters, and against one of integers. Above 1, concord is faster."
        );
        println!(
            "{:56}{:>8}{:>11}{:>11}{:>10}",
            "", "ns", "crdt-kit", "untracked", "bare map"
        );
        for Line { what, runs } in &self.0 {
            let cell = |column: usize, decimals: usize| {
                let median = median(runs.iter().filter_map(|run| run[column]).collect());
                median.map_or_else(|| "-".to_owned(), |median| format!("{median:.decimals$}"))
            };
            let what = what.replace('`', "");
            println!(
                "{what:56}{:>8}{:>11}{:>11}{:>10}",
                cell(0, 1),
                cell(1, 2),
                cell(2, 2),
                cell(3, 2)
            );
        }
    }
}
