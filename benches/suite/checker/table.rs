//! The goal table: which searches each row compares, and its bound.

use std::collections::HashMap;

use classics::promela::INSTALL;
use concord_goals::Bound::{self, AtLeast, AtMost};
use concord_goals::{Run, median};

use super::cost::{self, Cost, Quantity};
use super::search::Engine::{
    self, Bfs, Checkpoint, Concord, Declared, DepthFirst, Dfs, FailFast, Spin,
};
use super::search::Search;
use super::spaces::{Class, SPACES, Space};
use support::Goals;

/// The baseline's label. Runs are merged by label, so it must not depend on which search was faster.
const FASTER: &str = "stateright 0.31, faster of BFS and DFS";
const DFS: &str = "stateright 0.31 DFS";

/// The minimum number of states at which states dominate the peak memory.
const MIN_STATES_FOR_MEMORY: usize = 1_000_000;

/// The id, the spaces, concord's engine, and the minimum speedup of each space and of their median.
const SPEED_GOALS: [(&str, Class, Engine, f64, Option<f64>); 7] = [
    ("S1", Class::Actors, Concord, 2.5, Some(5.0)),
    ("S2", Class::Actors, Declared, 10.0, Some(10.0)),
    ("S3", Class::Cluster, Concord, 2.0, Some(4.0)),
    ("S4", Class::SharedMemory, Concord, 2.0, None),
    ("S5", Class::Plain, Concord, 1.1, Some(1.5)),
    ("S5", Class::Plain, DepthFirst, 1.1, None),
    ("S10", Class::UnmemoizedActors, Concord, 0.9, None),
];

/// One run of the goals.
struct Table<'a> {
    goals: &'a mut Goals,
    /// The cached cost of each search, so that rows that share a search run it only once.
    costs: HashMap<(&'static str, Search), Cost>,
}

/// Records one run of every goal of the spaces that have `filter` in their name.
pub(crate) fn measure(goals: &mut Goals, filter: &str) {
    let mut table = Table {
        goals,
        costs: HashMap::new(),
    };
    let spaces = SPACES.iter().filter(|space| space.name.contains(filter));
    for (id, class, engine, min_each, min_median) in SPEED_GOALS {
        let spaces = spaces.clone().filter(|space| space.class == class);
        let speedups = spaces.map(|space| table.speed(id, space, engine, min_each));
        let ratio = median(speedups.collect());
        if let (Some(min), "") = (min_median, filter) {
            println!("{id:4} median");
            let samples = None;
            let run = Run { ratio, samples };
            table.goals.push(id, "median", AtLeast(min), FASTER, run);
        }
    }
    let (unchanged, spaces): (Vec<_>, Vec<_>) =
        spaces.partition(|space| space.class == Class::Unchanged);
    table.unchanged(&unchanged);
    let (packed, others): (Vec<_>, Vec<_>) = spaces
        .into_iter()
        .partition(|space| matches!(space.class, Class::Packed(_)));
    for space in &others {
        table.memory(space, Concord);
        if matches!(
            space.class,
            Class::Plain | Class::UnmemoizedActors | Class::Large
        ) {
            table.memory(space, DepthFirst);
        }
    }
    let largest = others.iter().filter(|space| space.is_largest);
    largest.clone().for_each(|space| table.checkpoint(space));
    largest.for_each(|space| table.threads(space));
    packed.iter().for_each(|space| table.spin(space));
}

fn label(space: &Space, engine: Engine) -> String {
    match engine {
        Declared => format!("{}, declared reads", space.name),
        DepthFirst => format!("{}, depth first", space.name),
        FailFast => format!("{}, fail fast", space.name),
        _ => space.name.to_owned(),
    }
}

/// A row of the table, without its measurements.
struct Row<'a> {
    id: &'a str,
    what: String,
    baseline: &'a str,
    bound: Bound,
    quantity: Quantity,
}

impl Table<'_> {
    fn cost(&mut self, space: &'static str, search: impl Into<Search>) -> Cost {
        let search = search.into();
        let measure = || cost::ask(space, search).expect("only Spin can be missing");
        *self.costs.entry((space, search)).or_insert_with(measure)
    }

    /// Returns the speedup over stateright's faster search.
    fn speed(&mut self, id: &str, space: &Space, engine: Engine, min: f64) -> f64 {
        let concord = self.cost(space.name, engine);
        let [bfs, dfs] = [Bfs, Dfs].map(|engine| self.cost(space.baseline, engine));
        assert_eq!(bfs.states, dfs.states, "{}: BFS and DFS", space.name);
        let (name, faster) = if bfs.cpu < dfs.cpu {
            ("BFS", bfs)
        } else {
            ("DFS", dfs)
        };
        let row = Row {
            id,
            what: label(space, engine),
            baseline: FASTER,
            bound: AtLeast(min),
            quantity: Quantity::Cpu,
        };
        self.record(&row, concord, (name, faster))
    }

    /// Records the speed and the memory of each space, and their geometric means.
    fn unchanged(&mut self, spaces: &[&Space]) {
        let mut ratios = Vec::new();
        for space in spaces {
            ratios.push([
                self.speed("S11", space, Concord, 1.0),
                self.memory_ratio("S12", space, Concord),
                self.memory_ratio("S12", space, FailFast),
            ]);
        }
        if ratios.is_empty() {
            return;
        }
        let means = [
            ("S11", "geometric mean", AtLeast(1.4), FASTER),
            ("S12", "geometric mean, memory", AtMost(1.0), DFS),
            ("S12", "geometric mean, fail fast, memory", AtMost(1.0), DFS),
        ];
        for (column, (id, what, bound, baseline)) in means.into_iter().enumerate() {
            let product: f64 = ratios.iter().map(|row| row[column]).product();
            let run = Run {
                ratio: Some(product.powf(1.0 / ratios.len() as f64)),
                samples: None,
            };
            println!("{id:4} {what}");
            self.goals.push(id, what, bound, baseline, run);
        }
    }

    fn memory(&mut self, space: &Space, engine: Engine) {
        if self.cost(space.name, engine).states >= MIN_STATES_FOR_MEMORY {
            self.memory_ratio("S6", space, engine);
        }
    }

    fn memory_ratio(&mut self, id: &str, space: &Space, engine: Engine) -> f64 {
        let concord = self.cost(space.name, engine);
        let dfs = self.cost(space.baseline, Dfs);
        let row = Row {
            id,
            what: format!("{}, memory", label(space, engine)),
            baseline: DFS,
            bound: AtMost(2.5),
            quantity: Quantity::Memory,
        };
        self.record(&row, concord, ("DFS", dfs))
    }

    fn checkpoint(&mut self, space: &Space) {
        let [saved, in_memory] = [Checkpoint, Concord].map(|engine| self.cost(space.name, engine));
        let row = Row {
            id: "S7",
            what: format!("{}, checkpoint", space.name),
            baseline: "concord in memory",
            bound: AtMost(1.5),
            // CPU time would leave out the waits for the disk.
            quantity: Quantity::Wall,
        };
        self.record(&row, saved, (row.baseline, in_memory));
    }

    fn threads(&mut self, space: &Space) {
        let search = |threads| Search {
            threads,
            ..Concord.into()
        };
        let [two, one] = [2, 1].map(|threads| self.cost(space.name, search(threads)));
        let row = Row {
            id: "S8",
            what: format!("{}, two threads", space.name),
            baseline: "concord on one thread",
            bound: AtLeast(1.6),
            quantity: Quantity::Wall,
        };
        self.record(&row, two, (row.baseline, one));
    }

    fn spin(&mut self, space: &Space) {
        let Some(spin) = cost::ask(space.name, Spin.into()) else {
            return println!("{INSTALL}");
        };
        let concord = self.cost(space.name, Concord);
        let row = Row {
            id: "S9",
            what: space.name.to_owned(),
            baseline: "Spin, no reduction",
            bound: AtLeast(5.0),
            quantity: Quantity::Cpu,
        };
        self.record(&row, concord, (row.baseline, spin));
    }

    /// Prints and records a row, and returns its ratio. `name` is that of the baseline in this run.
    fn record(&mut self, row: &Row<'_>, concord: Cost, (name, baseline): (&str, Cost)) -> f64 {
        let Row {
            id, what, quantity, ..
        } = row;
        let states = concord.states;
        assert_eq!(states, baseline.states, "{what}: {name}");
        let [ours, theirs] = [concord, baseline].map(|cost| quantity.show(cost));
        println!("{id:4} {what}, {states} states: {ours} / {name}: {theirs}");
        let ratio = row.bound.ratio(quantity.of(concord), quantity.of(baseline));
        let is_valid = quantity.is_valid(concord) && quantity.is_valid(baseline);
        let run = Run {
            ratio: is_valid.then_some(ratio),
            samples: None,
        };
        self.goals.push(id, what, row.bound, row.baseline, run);
        ratio
    }
}
