//! Models counter reads that interleave with updates in one process. Keys are text, and each store query is a separate
//! step.

use std::convert::Infallible;
use std::sync::Arc;

use concord_checker::registry::{Budget, Precompiled, Status, VariantOf};
use concord_counter::keys::Text;
use concord_counter::replay::{Failure, Input, Output, QueryEnd, State, Strategies};
use concord_counter::{DataKey, Direction, Generation};
use concord_merkle::Disk;
use concord_merkle::driver::drive;
use concord_merkle_models as merkle;
use concord_model_harness::documented_model;
use concord_model_harness::story;
use concord_model_harness::violation::{always, braced, joined, violates};
use concord_search::model::{self, Bound, Bounds, Checkable, Lane, Mark, MarkKind, Stated};
use concord_search::readable;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use stateright::Model;

/// Returns the model `counter/reads`.
pub fn model() -> Precompiled<impl Checkable> {
    documented_model("counter/reads", correct, properties, variants())
}

/// The keys of three distinct counters. The last two are paths below the first, and `a` is also the node's name.
const KEYS: [&str; 3] = ["/LIKES/t1", "/LIKES/t1/x", "/LIKES/t1/a"];

/// The model of one counter replica whose callers increment, decrement and read.
#[derive(Debug)]
pub(super) struct Reads {
    strategies: Strategies,
    bumps: u8,
    reads: u8,
}

/// The state of the replica and its callers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Process {
    machine: Arc<State<Text<u32>>>,
    bumps: u8,
    reads: u8,
    /// The read in progress.
    reading: Option<Reading>,
    /// The number of successful increments and decrements of each key.
    counted: [(u64, u64); KEYS.len()],
    flags: Flags,
}

/// A read in progress: its key, and every value that the counter had since the call.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Reading {
    key: u8,
    values: Vec<u64>,
    cut: bool,
    /// Whether an increment or decrement occurred during the read.
    interleaved: bool,
}

/// The history variables: the kinds of read result that have occurred.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Flags {
    /// Whether a read returned a value that the counter never had during that read.
    torn: bool,
    /// Whether a read returned a wrong value because closing the store truncated its query.
    truncated: bool,
    /// Whether a read without concurrent updates was wrong.
    leaked: bool,
    /// Whether a read succeeded although an update occurred during it.
    interleaved: bool,
    /// Whether a read was refused because the store was closed.
    refused: bool,
}

/// A step of a caller or of the store.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    /// A caller increments or decrements the counter with this index in [`KEYS`].
    Bump(Direction, u8),
    /// A caller begins to read the counter with this index in [`KEYS`].
    Read(u8),
    /// The read in progress runs its next store query, which ends as given.
    Query(QueryEnd),
    /// The store is closed.
    Close,
}

const CALL: u32 = 0;

const WRITER: &str = "writer";
const STORE: &str = "store";
const READER: &str = "reader";
const REFUSED: &str = "but the call is refused because the store is closed";

impl Reads {
    fn key(key: u8) -> DataKey {
        DataKey::new(KEYS[usize::from(key)])
    }

    /// Steps the core, and immediately answers its disk and network requests. Returns the result of a call that ended.
    fn drive(
        machine: &mut State<Text<u32>>,
        input: Input<Text<u32>>,
    ) -> Option<Result<Option<u64>, Failure>> {
        // A single replica writes its blocks in sequence, so their count is a unique address.
        let address = machine.store().disk().blocks.len() as u32;
        let mut returned = None;
        let Ok(()) = drive(
            machine,
            input,
            |_| Some(address),
            |output| {
                match output {
                    Output::Returned { result, .. } => returned = Some(result),
                    // The action `Query` answers it later.
                    Output::Query { .. } => {}
                    output => return Ok(output.answer(true)),
                }
                Ok::<_, Infallible>(None)
            },
        );
        returned
    }

    fn bump(&self, process: &mut Process, direction: Direction, key: u8) {
        let bump = Input::Bump {
            call: CALL + 1,
            direction,
            key: Self::key(key),
        };
        let returned = Self::drive(Arc::make_mut(&mut process.machine), bump);
        process.bumps -= 1;
        let sign = ['+', '-'][direction as usize];
        let label = format_args!("{}: {sign}1", KEYS[usize::from(key)]);
        story::at_once(MarkKind::Message, &WRITER, &STORE, &label);
        if returned == Some(Err(Failure::Closed)) {
            story::outcome(&REFUSED);
        }
        if returned == Some(Ok(None)) {
            story::event(MarkKind::Write, &STORE);
            let (up, down) = &mut process.counted[usize::from(key)];
            match direction {
                Direction::Incr => *up += 1,
                Direction::Decr => *down += 1,
            }
        }
        if let Some(reading) = &mut process.reading {
            reading.interleaved = true;
            let value = difference(process.counted[usize::from(reading.key)]);
            if !reading.values.contains(&value) {
                reading.values.push(value);
            }
        }
    }

    fn returned(process: &mut Process, result: Result<Option<u64>, Failure>) {
        let Some(reading) = process.reading.take() else {
            return;
        };
        match result {
            Ok(Some(value)) => story::outcome(&format_args!("and returns {value}")),
            Err(Failure::Closed) => story::outcome(&REFUSED),
            _ => {}
        }
        let flags = &mut process.flags;
        flags.refused |= result == Err(Failure::Closed);
        let Ok(value) = result else {
            return;
        };
        flags.interleaved |= reading.interleaved;
        if value.is_some_and(|value| reading.values.contains(&value)) {
            return;
        }
        let (flag, property, context) = match (reading.cut, reading.interleaved) {
            (true, _) => (
                &mut flags.truncated,
                "no_silent_truncation",
                " or an error, because closing cut its query short",
            ),
            (false, true) => (
                &mut flags.torn,
                "atomic_read",
                ", the only values that the counter had during the read",
            ),
            (false, false) => (
                &mut flags.leaked,
                "key_isolation",
                ", because the updates of other keys must not count",
            ),
        };
        *flag = violates!(
            property,
            true,
            "the read of {} returned {}, expected {}{context}",
            KEYS[usize::from(reading.key)],
            value.map_or("no value".to_owned(), |value| value.to_string()),
            joined(&reading.values, " or ")
        );
    }
}

/// Removes the generation from the key of an entry, for models in which it is constant.
fn without_generation(key: &str) -> String {
    let path = key.rsplit_once('/').map_or(key, |(path, _)| path);
    path.to_owned()
}

/// Returns the sum that the first query of the read in progress has found, if it has run.
fn increments_seen(process: &Process) -> Value {
    let reads = readable::of(&process.machine)["reads"].take();
    let read = reads.as_object().and_then(|reads| reads.values().next());
    read.map(|read| read["incr"].clone()).unwrap_or_default()
}

/// Returns the expected value of a counter from its numbers of increments and decrements.
fn difference((up, down): (u64, u64)) -> u64 {
    up.saturating_sub(down)
}

impl Model for Reads {
    type State = Process;
    type Action = Action;

    fn init_states(&self) -> Vec<Process> {
        let generation = Generation([7; 16]);
        let machine = State::open("a".into(), generation, Disk::default(), self.strategies);
        vec![Process {
            machine: Arc::new(machine),
            bumps: self.bumps,
            reads: self.reads,
            reading: None,
            counted: Default::default(),
            flags: Flags::default(),
        }]
    }

    fn actions(&self, process: &Process, actions: &mut Vec<Action>) {
        let keys = 0..KEYS.len() as u8;
        if process.bumps > 0 {
            for key in keys.clone() {
                actions.push(Action::Bump(Direction::Incr, key));
                actions.push(Action::Bump(Direction::Decr, key));
            }
        }
        match &process.reading {
            None if process.reads > 0 => actions.extend(keys.map(Action::Read)),
            None => {}
            Some(_) => {
                actions.push(Action::Query(QueryEnd::Complete));
                if process.machine.is_closed() {
                    let entries = process.machine.store().disk().entries.len();
                    actions.extend((0..entries).map(|at| Action::Query(QueryEnd::Cut(at))));
                }
            }
        }
        if !process.machine.is_closed() {
            actions.push(Action::Close);
        }
    }

    fn next_state(&self, last: &Process, action: Action) -> Option<Process> {
        let mut process = last.clone();
        let input = match action {
            Action::Bump(direction, key) => {
                process.bumps.checked_sub(1)?;
                self.bump(&mut process, direction, key);
                return Some(process);
            }
            Action::Read(key) => {
                process.reads = process.reads.checked_sub(1)?;
                process.reading = Some(Reading {
                    key,
                    values: vec![difference(process.counted[usize::from(key)])],
                    cut: false,
                    interleaved: false,
                });
                Input::Read {
                    call: CALL,
                    key: Self::key(key),
                }
            }
            Action::Query(end) => {
                let reading = process.reading.as_mut()?;
                reading.cut |= matches!(end, QueryEnd::Cut(_));
                Input::Queried { call: CALL, end }
            }
            Action::Close => Input::Close,
        };
        let returned = Self::drive(Arc::make_mut(&mut process.machine), input);
        match action {
            Action::Query(_) if story::is_told() => {
                let has_increments = last.machine.reads().any(|(_, has_run)| has_run);
                let label = match returned {
                    None => format!("increments: {}", increments_seen(&process)),
                    Some(Err(_)) => "error".to_owned(),
                    Some(Ok(_)) if has_increments => "decrements".to_owned(),
                    Some(Ok(_)) => "increments and decrements".to_owned(),
                };
                story::at_once(MarkKind::Answer, &STORE, &READER, &label);
            }
            Action::Close => story::event(MarkKind::Local, &STORE),
            _ => story::event(MarkKind::Local, &READER),
        }
        if let Some(result) = returned {
            Self::returned(&mut process, result);
        }
        Some(process)
    }
}

type Claim = concord_search::model::Claim<Reads>;

impl Checkable for Reads {
    fn bounds(&self) -> Bounds {
        model::bounds([
            ("bumps", self.bumps),
            ("reads", self.reads),
            ("keys", KEYS.len() as u8),
            ("closes", 1),
        ])
    }

    fn may_terminate(&self, process: &Process) -> bool {
        process.bumps == 0 && process.reads == 0 && process.reading.is_none()
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec![
            "increment",
            "decrement",
            "read",
            "query",
            "query_cut",
            "close",
        ]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Bump(Direction::Incr, _) => "increment",
            Action::Bump(Direction::Decr, _) => "decrement",
            Action::Read(_) => "read",
            Action::Query(QueryEnd::Cut(_)) => "query_cut",
            Action::Query(_) => "query",
            Action::Close => "close",
        }
    }

    fn describe(&self, action: &Action) -> String {
        let name = |key: &u8| KEYS[usize::from(*key)];
        match action {
            Action::Bump(Direction::Incr, key) => format!("{WRITER} increments {}", name(key)),
            Action::Bump(Direction::Decr, key) => format!("{WRITER} decrements {}", name(key)),
            Action::Read(key) => format!("{READER} begins to read {}", name(key)),
            Action::Query(QueryEnd::Cut(at)) => {
                format!(
                    "{READER} queries the closed store, which stops before entry {}",
                    at + 1
                )
            }
            Action::Query(_) => format!("{READER} queries the store"),
            Action::Close => format!("{STORE} closes"),
        }
    }

    fn describe_step(&self, process: &Process, action: &Action) -> Option<String> {
        Some(story::step_text(self, process, action, None))
    }

    fn lanes(&self, _: &Process) -> Vec<Lane> {
        let lane = |name: &str| Lane {
            name: name.to_owned(),
            runs: true,
        };
        [WRITER, STORE, READER].map(lane).into()
    }

    fn marks(&self, states: &[Process], actions: &[Action]) -> Vec<Vec<Mark>> {
        story::marks(self, states, actions)
    }

    fn views(&self, process: &Process) -> Vec<(String, String)> {
        let counters = KEYS.into_iter().zip(process.counted);
        let used = counters.filter(|(_, bumps)| *bumps != (0, 0));
        let sums = braced(used.map(|(key, (up, down))| format!("{key}: +{up} -{down}")));
        let closed = if process.machine.is_closed() {
            ", closed"
        } else {
            ""
        };
        vec![(STORE.to_owned(), sums + closed)]
    }

    fn displayed(&self, process: &Process) -> Value {
        let disk = process.machine.store().disk();
        let entries = merkle::totals(disk, |key| without_generation(key));
        let values = KEYS
            .into_iter()
            .zip(process.counted)
            .filter(|(_, bumps)| *bumps != (0, 0));
        let values = values.map(|(key, bumps)| (key, difference(bumps).into()));
        let read = process.reading.as_ref().map(|reading| {
            readable::parts([
                ("key", KEYS[usize::from(reading.key)].into()),
                ("allowed results", reading.values.clone().into()),
                ("increments seen", increments_seen(process)),
            ])
        });
        readable::flagged(readable::parts([
            ("entries", entries),
            ("true value", readable::parts(values)),
            ("read", read.unwrap_or_default()),
            ("closed", process.machine.is_closed().into()),
        ]))
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        vec![
            ("bumps", Bound::number(&mut self.bumps)),
            ("reads", Bound::number(&mut self.reads)),
        ]
    }

    fn claims(&self) -> Vec<Claim> {
        model::claims(properties(self))
    }
}

/// Returns the properties of `counter/reads`.
fn properties(_: &Reads) -> Vec<Stated<Reads>> {
    vec![
        always!("atomic_read", |_, process| !process.flags.torn)
            .stated(
                "A read returns a value that the counter had at some instant between its call and \
                 its return.",
            )
            .id("CTR-S9")
            .witness("read_among_bumps"),
        always!("no_silent_truncation", |_, process| !process
            .flags
            .truncated)
        .stated("A read returns either a value computed from complete sums or an error.")
        .id("CTR-S10")
        .witness("read_refused"),
        always!("key_isolation", |_, process| !process.flags.leaked)
            .stated("Updates of one key never change the result of reading another key.")
            .id("CTR-S11")
            .witness("deficit"),
        Claim::sometimes("read_among_bumps", |_, process| process.flags.interleaved)
            .stated("A read returned a value although an update occurred during it."),
        Claim::sometimes("read_refused", |_, process| process.flags.refused)
            .stated("A read was refused because the store was closed."),
        Claim::sometimes("deficit", |_, process| {
            process.counted.iter().any(|(up, down)| up < down)
        })
        .stated("A key was decremented more often than incremented."),
    ]
}

/// Returns the model without defects.
fn correct(budget: Budget) -> Reads {
    let (bumps, reads) = match budget {
        Budget::Quick => (3, 1),
        Budget::Full => (4, 2),
    };
    Reads {
        strategies: Strategies::CORRECT,
        bumps,
        reads,
    }
}

type Variant = VariantOf<Reads>;

/// Returns the variants of `counter/reads`.
fn variants() -> Vec<Variant> {
    use Status::Present;
    const UPSTREAM: Strategies = Strategies::UPSTREAM;
    vec![
        Variant::upstream(
            "upstream",
            &["C-3", "C-6", "C-8"],
            &["atomic_read", "no_silent_truncation", "key_isolation"],
            Present,
            "The counter with all upstream defects.",
            |model| model.strategies = UPSTREAM,
        ),
        Variant::upstream(
            "torn_read",
            &["C-3"],
            &["atomic_read"],
            Present,
            "A read takes the increments and the decrements from different snapshots.",
            |model| model.strategies.snapshot = UPSTREAM.snapshot,
        ),
        Variant::upstream(
            "nested_keys",
            &["C-6"],
            &["key_isolation"],
            Present,
            "A read sums every entry under its key prefix, including entries of other counters.",
            |model| model.strategies.isolation = UPSTREAM.isolation,
        ),
        Variant::upstream(
            "closed_read_truncated",
            &["C-8"],
            &["no_silent_truncation"],
            Present,
            "A query that is truncated by closing the store is treated as complete.",
            |model| model.strategies.closed_reads = UPSTREAM.closed_reads,
        ),
    ]
}
