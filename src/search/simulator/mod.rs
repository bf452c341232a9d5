//! Deterministic simulation of live replicas, for executions that are too long to search.
//!
//! A [`Simulator`] starts an [`Execution`]. The [`Scheduler`] picks among its [`Candidate`]s, each pick becomes an
//! [`Event`], and the list of events replays the execution. An execution never copies or rebuilds a replica, so a step
//! costs the same at the end of a long run as at its start.
//!
//! This module serves `concord-node`.

mod activity;
mod event;
mod extent;
pub mod run;
mod scheduler;
pub mod shrink;
mod similarity;

use std::ops::RangeInclusive;

use crate::omission::Omission;
use crate::restriction::Restriction;
use serde_json::{Map, Value};

pub use activity::{Activity, Fact};
pub use event::{Event, EventKind, MessageId, Shape};
pub use extent::{Probe, Work};
pub use scheduler::{Candidate, Random, Scheduler};
pub use similarity::similarity;

/// The bound that marks a counterexample as simulated, and holds [`Setup::seed`].
pub const SEED: &str = "simulation_seed";
/// The bound on the number of nodes.
pub const REPLICAS: &str = "replicas";
/// The name of the bound that reverses the order of the nodes' fresh ids in a search or a proof, if it is 1.
pub const REVERSED_IDS: &str = "reversed_ids";
/// The last crash point of a step that is ever tried.
pub const MAX_CRASH_POINT: u32 = 512;
/// The advice for nondeterminism whose source is unknown.
pub const NONDETERMINISM: &str = "look for an iteration over a hash table, a random generator, a clock, or state that replicas share";

/// The part of a model that a simulation covers.
#[derive(Clone)]
pub struct Scope {
    /// The bounds of the model.
    pub bounds: Map<String, Value>,
    /// The names of the bounds that the command line has set.
    pub fixed: Vec<String>,
    /// The names of the properties to check.
    pub properties: Vec<&'static str>,
}

impl Scope {
    /// Returns the value of a numeric bound.
    #[must_use]
    pub fn bound(&self, name: &str) -> Option<u64> {
        self.bounds.get(name)?.as_u64()
    }

    /// Returns whether the command line has set a bound.
    #[must_use]
    pub fn is_fixed(&self, name: &str) -> bool {
        self.fixed.iter().any(|fixed| fixed == name)
    }
}

/// The executions that a simulator can produce within a [`Scope`].
pub struct Profile {
    /// The numbers of nodes that a run may have.
    pub nodes: RangeInclusive<u8>,
    /// The number of nodes down to which a finding may be shrunk.
    pub min_nodes: u8,
    /// The kinds of event that the simulation should exercise.
    pub kinds: Vec<EventKind>,
    /// The number of fair steps after which a system that has not settled is suspected of a livelock.
    pub settle_steps: usize,
    /// The names of the model's bounds that runs may exceed.
    pub lifted: Vec<&'static str>,
    /// The further bounds that a counterexample needs for its replay, whatever the defaults are by then.
    pub recorded_bounds: Vec<(&'static str, u64)>,
    /// Whether a crash can strike inside a step.
    pub has_crash_points: bool,
    /// Whether some runs are replayed, to check that the nodes are deterministic.
    pub is_audited: bool,
    /// The ways in which the runs are gentler than reality.
    pub restrictions: Vec<Restriction>,
    /// The omissions that apply unless some run lists their messages in [`Log::reached`].
    pub premises: Vec<&'static Omission>,
}

/// The methods by which a check has gathered its [`Activity`].
#[derive(Clone, Copy)]
pub struct Methods {
    /// Whether a search or a proof has covered a whole state space.
    pub is_exhaustive: bool,
    pub has_walks: bool,
}

/// The parameters of one execution.
#[derive(Clone, Copy)]
pub struct Setup<'a> {
    pub scope: &'a Scope,
    pub nodes: u8,
    /// The seed of the random choices in the nodes' first steps.
    pub seed: u32,
    pub purpose: Purpose,
}

/// The reason why an execution runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// It is a walk, or repeats one.
    Walk,
    /// It is shown to the user, so [`Execution::frame`] will be called.
    Recording,
    /// It is an attempt of the shrinker, which may reuse the results of earlier ones.
    Attempt,
}

/// A source of live executions of a model. Each thread that starts one is new, and ends with its part of the simulation.
pub trait Simulator: Send + Sync {
    /// Returns whether an execution can check the property with this name.
    fn checks(&self, property: &str) -> bool;

    /// Returns the name and the maximum of the bound on the workload, unless the user has set it.
    fn open_bound(&self, scope: &Scope) -> Option<(&'static str, u64)>;

    /// Returns the default extent of a check whose workload has no bound.
    fn work(&self) -> Work;

    /// Returns whether the model accepts the bound [`PREEMPTIONS`](crate::model::PREEMPTIONS).
    fn has_default_order(&self) -> bool {
        false
    }

    /// Returns the number of walks that the user wants after the search of a bounded workload.
    fn requested_walks(&self) -> u64 {
        0
    }

    /// Returns the steps that a check explores beyond a scope, if there are any.
    fn probe(&self, _scope: &Scope) -> Option<Probe> {
        None
    }

    /// Returns whether the bound [`REVERSED_IDS`] has an effect on the model's nodes.
    fn can_reverse_ids(&self) -> bool {
        false
    }

    /// Describes the executions within a scope.
    fn profile(&self, scope: &Scope) -> Profile;

    /// Returns the omissions of a check, given the facts of its walks and of its proof.
    fn omissions(&self, _activity: &Activity, _methods: Methods) -> Vec<Omission> {
        Vec::new()
    }

    /// Starts all nodes, except those that wait for [`Execution::boot`].
    fn start(&self, setup: Setup<'_>) -> Box<dyn Execution>;

    /// Aborts the check if a restriction, and not the system, may have caused a failure. `repeat` repeats the failing
    /// execution on this thread, lets it settle, and returns whether it has.
    fn confirm(&self, _repeat: &dyn Fn() -> bool) {}
}

/// A running system. Its methods unwind if the system cannot be checked.
pub trait Execution {
    /// Starts the nodes whose first start could have been an event of the kind [`EventKind::Clock`]. This must precede
    /// any other event, and the end of the execution.
    fn boot(&mut self) {}

    /// Appends the groups of events that are enabled.
    fn candidates(&self, candidates: &mut Vec<Candidate>);

    /// Draws an event of a group, which must be taken next.
    fn draw(&mut self, candidate: &Candidate, scheduler: &mut Scheduler) -> Event;

    /// Returns the next event of a fair schedule without faults, or `None` if the system has settled or cannot move.
    fn fair_event(&mut self, random: &mut Random) -> Option<Event>;

    /// Returns whether the liveness properties hold, or have held at each timeout since they last did not.
    /// [`Execution::fair_event`] must then return `None` within a bounded number of steps, unless this changes.
    fn seems_settled(&self) -> bool {
        false
    }

    /// Takes an event, and updates it to what has happened.
    fn take(&mut self, event: &mut Event, matching: Matching) -> Effect;

    /// Returns an event that must come first: its deadline precedes the time at which `event` can happen, or it delivers
    /// an earlier segment of the same connection.
    fn overdue(&self, _event: &Event) -> Option<Event> {
        None
    }

    /// Returns the timers that are set and the messages in flight, oldest first, whether or not they are enabled.
    fn pending(&self) -> Vec<Pending> {
        Vec::new()
    }

    /// Returns the number of events that a fair schedule needs to deliver the pending messages.
    fn backlog(&self) -> usize;

    /// Completes the safety checks that [`Execution::take`] defers, because their cost grows with the execution.
    /// Unless `is_final`, it may leave out those that a later call cannot miss.
    fn check(&mut self, is_final: bool);

    /// Checks the liveness properties at the end of a fair schedule, which was cut off if `limit` is given. It may then
    /// take further steps or repeat its script, so only the log stays valid.
    fn check_liveness(&mut self, _script: &run::Script, _limit: Option<usize>) {}

    /// Returns the results so far.
    fn log(&self) -> &Log;

    /// Explains how the outputs of a step differ from those in the log of an earlier execution of the same events.
    fn explain_difference(&self, _earlier: &Log, _step: usize) -> Option<String> {
        None
    }

    /// Describes the last event and the state after it.
    fn frame(&self) -> Frame;

    /// Returns the lines that end the report of a violation. The execution is unusable afterwards.
    fn conclusion(&mut self) -> Vec<String> {
        Vec::new()
    }
}

/// A timer or a message that waits for its event.
pub struct Pending {
    pub event: Event,
    /// The text of the message, if it is known.
    pub text: String,
    /// The virtual time by which the event must happen.
    pub deadline: Option<u64>,
}

/// The way in which an event's operation is looked up among the offered ones.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Matching {
    /// The operation must have the event's text.
    Exact,
    /// The operation of the same [`Shape`] with the nearest numbers, and then this many places further in the list. A
    /// timer that is not set stands for the next one whose name begins with the same word.
    Nearest(i8),
    /// The operation with the most similar text. The number selects among equally similar ones.
    Similar(u32),
}

/// The result of taking an event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// The event is not enabled, and nothing has happened.
    Disabled,
    /// The event has changed no view, and no call has sent a message.
    Invisible,
    Visible,
    /// The event has changed a view or, if that is not known, has completed an earlier call.
    Progress,
}

/// The results of an execution.
#[derive(Clone, Default)]
pub struct Log {
    /// The first violation of each property.
    pub failures: Vec<Failure>,
    /// Whether a failure of a node has ended the execution.
    pub has_ended: bool,
    /// Whether the liveness properties have held in a fair schedule, which may go on to see that they keep holding.
    pub has_met_goals: bool,
    /// The properties that a bound has kept from being checked.
    pub undecided: Vec<&'static str>,
    /// The reason why a property is undecided, with the remedy.
    pub advice: Option<&'static str>,
    /// The `sometimes` properties and the [premises](Profile::premises) that have held.
    pub reached: Vec<&'static str>,
    pub activity: Activity,
    /// The number of operations or calls.
    pub operations: usize,
    /// A hash of each observed state, for coverage.
    pub states: Vec<u64>,
    /// The number of each observed step with a hash of its outputs, which every replay must reproduce.
    pub outputs: Vec<(u32, u64)>,
    /// The outputs themselves, in a form that only [`Execution::explain_difference`] reads.
    pub transcript: String,
}

impl Log {
    /// Returns whether a property is violated.
    #[must_use]
    pub fn violates(&self, property: &str) -> bool {
        let mut failures = self.failures.iter();
        failures.any(|failure| failure.cause.property == property)
    }

    /// Records a violation, unless the property has one. Violations with equal `origin`s count as one finding.
    pub fn fail(&mut self, property: &'static str, origin: &str, text: String) {
        if !self.violates(property) {
            let origin = summarize(origin);
            let cause = Cause { property, origin };
            self.failures.push(Failure { cause, text });
        }
    }

    pub(crate) fn has(&self, cause: &Cause) -> bool {
        self.failures.iter().any(|failure| failure.cause == *cause)
    }
}

/// A violation of a property.
#[derive(Clone)]
pub struct Failure {
    pub cause: Cause,
    /// The violating values, as a sentence.
    pub text: String,
}

/// The part of a [`Failure`] that does not depend on the values in one execution.
#[derive(Clone, PartialEq, Eq)]
pub struct Cause {
    pub property: &'static str,
    pub origin: String,
}

/// Returns the words of a message up to its first value, and its source location if it has one.
pub fn summarize(message: &str) -> String {
    let is_prose = |char: char| char.is_ascii_alphabetic() || " :_-".contains(char);
    let prose = message.split(|char| !is_prose(char)).next();
    let words = prose.unwrap_or_default().split_whitespace();
    // A single letter may be the name of a node, or a fresh item.
    let mut words = Vec::from_iter(words.filter(|word| word.len() > 1).take(6));
    let is_location = |word: &&str| {
        let (file, line) = word.split_once(':').unwrap_or_default();
        file.contains('.') && line.starts_with(|char: char| char.is_ascii_digit())
    };
    words.extend(message.split([' ', '(', ')', '\n']).find(is_location));
    words.join(" ")
}

/// An event and the state after it, as reports show them.
#[derive(Default)]
pub struct Frame {
    pub text: String,
    /// The texts of the event's messages.
    pub messages: Vec<String>,
    pub state: Value,
    /// The view of each node that has one.
    pub views: Vec<(String, String)>,
}

/// Returns the character for the operation with this index among those that use one. The first 62 are ASCII.
#[must_use]
pub fn fresh(index: usize) -> char {
    let ascii = ('a'..='z').chain('A'..='Z').chain('0'..='9');
    let mut all = ascii.chain('\u{100}'..);
    all.nth(index).expect("memory ends before the characters")
}

/// The number of ASCII characters among the [`fresh`] ones.
pub const ASCII_FRESH: usize = 62;

/// Returns the index of the operation that matches `wanted`, among `count` ones whose texts `text` returns.
pub fn find_operation(
    wanted: &str,
    matching: Matching,
    count: usize,
    text: &dyn Fn(usize) -> String,
) -> Option<usize> {
    let shift = match matching {
        Matching::Exact => return (0..count).find(|index| text(*index) == wanted),
        Matching::Similar(choice) => return similarity::most_similar(wanted, choice, count, text),
        Matching::Nearest(shift) => shift,
    };
    let numbers = |text: &str| {
        let runs = text.split(|char: char| !char.is_ascii_digit());
        Vec::from_iter(runs.filter_map(|run| run.parse::<u64>().ok()))
    };
    let wanted_shape = Shape::of(&format_args!("{wanted}"));
    let wanted_numbers = numbers(wanted);
    let mut alike = Vec::new();
    for index in 0..count {
        let text = text(index);
        if Shape::of(&format_args!("{text}")) == wanted_shape {
            let pairs = numbers(&text).into_iter().zip(&wanted_numbers);
            let distance = pairs.fold(0, |sum: u64, (one, other)| {
                sum.saturating_add(one.abs_diff(*other))
            });
            alike.push((index, (text != wanted, distance)));
        }
    }
    let nearest = (0..alike.len()).min_by_key(|position| alike[*position].1)?;
    let position = nearest.saturating_add_signed(shift.into());
    Some(alike[position.min(alike.len() - 1)].0)
}
