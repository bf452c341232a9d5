//! The layers of the counter, each beside its fair peer and the limit.

use concord_counter::shell::Live;
use criterion::{BenchmarkId, Throughput};
use support::{RUNS, Spread, Times, median};

use super::Criterion;
use super::baselines::{BareMap, CounterMap, Locked, TrackedMap};
use super::node::Node;
use super::shared::{self, Shared};
use super::workload::{BATCH, Counters, LONG_SAMPLE, Operation, SIZES, Timed, Workload, compare};

/// A set of counters that a row times.
#[derive(Clone, Copy)]
struct Side {
    name: &'static str,
    open: fn(usize) -> Box<dyn Timed>,
}

fn open<C: Counters + Default + 'static>(size: usize) -> Box<dyn Timed> {
    Box::new(Workload::new(C::default(), size))
}

const fn side(name: &'static str, open: fn(usize) -> Box<dyn Timed>) -> Side {
    Side { name, open }
}

const WRITER: Side = side("ThreadWriter", |size| {
    Box::new(Workload::new(Shared::new(Live::new()), size))
});
const NODE: Side = side("a node's Process", |size| {
    Box::new(Workload::new(Node::new("a"), size))
});

const BLIND_MAP: Side = side(
    "crdt-kit map that returns no value",
    open::<CounterMap<false>>,
);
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
}

const fn row(id: &'static str, operation: Operation, [ours, peer]: [Side; 2]) -> Row {
    Row {
        id,
        operation,
        ours,
        peer,
        untracked: None,
    }
}

static ROWS: [Row; 5] = [
    row(
        "shared/increment",
        Operation::Increment,
        [WRITER, BLIND_MAP],
    ),
    row("read", Operation::Read, [NODE, LOCKED_MAP]),
    row("increment", Operation::Increment, [NODE, LOCKED_MAP]),
    Row {
        untracked: Some(LOCKED_MAP),
        ..row(
            "commit",
            Operation::IncrementAndCommit,
            [NODE, LOCKED_TRACKED_MAP],
        )
    },
    row("merge", Operation::Merge, [NODE, LOCKED_MAP]),
];

const fn name(operation: Operation) -> &'static str {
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
    /// Compares each case with its peers once.
    pub(crate) fn measure(&mut self, cases: &[Case]) {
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
            let what = format!("{}, {size} keys, {}", name(row.operation), row.ours.name);
            self.add(what, names, &measured);
            if row.ours.name == WRITER.name {
                let names = [WRITER.name, LOCKED_MAP.name, LIMIT.name];
                let measured = shared::two_threads(size, names);
                let [ours, peer, limit] = names.map(Some);
                let what = format!("increment on two threads, {size} keys, {}", WRITER.name);
                self.add(what, [ours, peer, None, limit], &measured);
            }
        }
    }

    /// Records one run of the work `what`. The `names` are those of concord, the peer, the untracked peer and the limit.
    fn add(&mut self, what: String, names: [Option<&str>; 4], times: &Times) {
        let [ours, others @ ..] = names.map(|name| times.get(name?).copied());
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

    /// Prints the median and the range of each ratio, unless nothing was measured.
    pub(crate) fn print(&self) {
        if self.0.is_empty() {
            return;
        }
        println!(
            "\nSpeed against a hash map of crdt-kit counters, and against one of integers. Above 1, concord is faster."
        );
        println!(
            "Each ratio is the median of {RUNS} runs on new counters, followed by their range."
        );
        println!(
            "{:52}{:>7}{:>24}{:>21}{:>21}",
            "", "ns", "crdt-kit", "untracked", "bare map"
        );
        for Line { what, runs } in &self.0 {
            let column = |column: usize| Vec::from_iter(runs.iter().filter_map(|run| run[column]));
            let time =
                median(column(0)).map_or_else(|| "-".to_owned(), |time| format!("{time:.1}"));
            let [peer, untracked, limit] = [1, 2, 3].map(|index| {
                Spread::of(column(index))
                    .map_or_else(|| "-".to_owned(), |spread| spread.to_string())
            });
            println!("{what:52}{time:>7}{peer:>24}{untracked:>21}{limit:>21}");
        }
    }
}
