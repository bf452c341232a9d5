//! Searches a model with stateright, and reports the result.

use std::collections::BTreeSet;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::io::{self, Write};
use std::thread;
use std::time::{Duration, Instant};

use stateright::{Checker, CheckerBuilder, Expectation, HasDiscoveries, Model, Path, Property};

use crate::bounded::Bounded;

const MAX_STEPS_PER_LINE: usize = 4;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// A model that can be reported.
///
/// Its `Display` gives the bounds, and that of a state ends a counterexample. `format_step` returns `ACTOR: EVENT`.
pub(crate) trait Plain:
    Model<
        State: Clone + Debug + Display + Hash + PartialEq + Send + Sync,
        Action: Clone + Debug + PartialEq + Send + Sync,
    > + Clone
    + Display
    + Send
    + Sync
    + 'static
{
}

impl<M> Plain for M
where
    M: Model + Clone + Display + Send + Sync + 'static,
    M::State: Clone + Debug + Display + Hash + PartialEq + Send + Sync,
    M::Action: Clone + Debug + PartialEq + Send + Sync,
{
}

/// The result of a check, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outcome {
    Passed,
    Inconclusive,
    Failed,
}

/// Reports the number of states, each property, and a counterexample of each one that is violated.
pub(crate) fn properties<M: Plain>(model: &M, out: &mut dyn Write) -> io::Result<Outcome> {
    let properties = model.properties();
    // Stateright keeps its discoveries by name, so one property would get the verdict of another.
    let mut names = BTreeSet::new();
    if let Some(twin) = properties.iter().find(|it| !names.insert(it.name)) {
        writeln!(out, "  two properties are named {}; rename one", twin.name)?;
        return Ok(Outcome::Failed);
    }

    // Stateright also ends such a search as soon as it has reached every `sometimes` property.
    if !properties
        .iter()
        .any(|it| it.expectation.discovery_is_failure())
    {
        writeln!(
            out,
            "  NOT CHECKED: nothing can be violated; add an `always` property"
        )?;
        return Ok(Outcome::Inconclusive);
    }

    // A broken core can have infinitely many states, so the search must stop at a violation.
    let builder = Bounded::new(model).checker();
    let checker = search(builder.finish_when(HasDiscoveries::AnyFailures));
    let mut discoveries = checker.discoveries();
    let is_violated = |property: &&Property<M>| {
        property.expectation.discovery_is_failure() && discoveries.contains_key(property.name)
    };
    let violated = Vec::from_iter(properties.iter().filter(is_violated));

    // The initial states have depth 1.
    if violated.is_empty() && checker.max_depth() <= 1 {
        writeln!(
            out,
            "  NOT CHECKED: no step leads to a new state; see `init_states`, `actions` and `within_boundary`"
        )?;
        return Ok(Outcome::Inconclusive);
    }

    let states = checker.unique_state_count();
    if violated.is_empty() {
        writeln!(out, "  {states} states, all that are reachable")?;
    } else {
        writeln!(
            out,
            "  {states} states, until a violation stopped the search"
        )?;
    }

    let mut outcome = Outcome::Passed;
    let width = names
        .iter()
        .map(|name| name.len())
        .max()
        .unwrap_or_default();
    for property in &properties {
        let name = property.name;
        let kind = format!("{:?}", property.expectation).to_lowercase();
        let (result, verdict) = match (&property.expectation, discoveries.contains_key(name)) {
            (Expectation::Sometimes, true) => (Outcome::Passed, "reached"),
            (_, true) => (Outcome::Failed, "VIOLATED"),
            _ if !violated.is_empty() => (Outcome::Inconclusive, "undecided"),
            (Expectation::Always, false) => (Outcome::Passed, "holds"),
            (Expectation::Sometimes, false) => (
                Outcome::Failed,
                "NOT REACHED: either this size is too small for the case, or a bug prevents it",
            ),
            (Expectation::Eventually, false) => (
                Outcome::Inconclusive,
                "UNDECIDED, because stateright misses violations on cycles; use concord::Check",
            ),
        };
        writeln!(out, "  {kind:10} {name:width$}  {verdict}")?;
        outcome = outcome.max(result);
    }

    for property in violated {
        let name = property.name;
        if property.expectation == Expectation::Always {
            counterexample(model, name, out)?;
        } else if let Some(path) = discoveries.remove(name) {
            writeln!(out, "  {name} is violated by a run that ends without it:")?;
            story(model, path, out)?;
        }
    }
    Ok(outcome)
}

/// Reports a shortest counterexample of the `always` property `name`. Fails if the model has none.
pub(crate) fn seeded_bug<M: Plain>(
    model: &M,
    name: &'static str,
    out: &mut dyn Write,
) -> io::Result<Outcome> {
    if counterexample(model, name, out)? {
        return Ok(Outcome::Passed);
    }
    writeln!(out, "  MISSED: nothing violates {name} at this size")?;
    Ok(Outcome::Failed)
}

/// Reports a shortest counterexample of the `always` property `name`, and returns whether there is one.
fn counterexample<M: Plain>(
    model: &M,
    name: &'static str,
    out: &mut dyn Write,
) -> io::Result<bool> {
    let mut properties = model.properties().into_iter();
    let invariant = properties.find(|it| it.name == name && it.expectation == Expectation::Always);
    let Some(invariant) = invariant else {
        return Ok(false);
    };
    // While other properties are open, stateright searches on, and replaces a counterexample with each later one.
    // With a single property, it stops at the first, which is a shortest one.
    let only = Bounded::with_properties(model, vec![invariant]);
    let Some(path) = search(only.checker()).discovery(name) else {
        return Ok(false);
    };
    writeln!(out, "  {name} is violated by this shortest run:")?;
    story(model, path, out)?;
    Ok(true)
}

/// Writes a line for each turn, the consecutive steps of one actor, and then the last state.
fn story<M: Plain>(
    model: &M,
    path: Path<M::State, M::Action>,
    out: &mut dyn Write,
) -> io::Result<()> {
    let end = path.last_state().to_string();
    let mut steps = Vec::new();
    for (state, action) in path.into_vec() {
        if let Some(action) = action {
            let text = model.format_step(&state, action.clone());
            steps.push(text.unwrap_or_else(|| model.format_action(&action)));
        }
    }
    write_story(&steps, &end, out)
}

fn write_story(steps: &[String], end: &str, out: &mut dyn Write) -> io::Result<()> {
    let steps = steps
        .iter()
        .map(|it| it.split_once(": ").unwrap_or(("", it)));
    let steps = Vec::from_iter(steps);
    let mut done = 0;
    let turns = steps.chunk_by(|(one, _), (other, _)| one == other);
    for turn in turns.flat_map(|turn| turn.chunks(MAX_STEPS_PER_LINE)) {
        let numbers = match turn.len() {
            1 => format!("{}", done + 1),
            length => format!("{}-{}", done + 1, done + length),
        };
        done += turn.len();
        let (actor, _) = turn[0];
        let events = Vec::from_iter(turn.iter().map(|(_, event)| *event)).join(", ");
        let line = format!("{actor} {events}");
        writeln!(out, "  {numbers:>6}  {}", line.trim_start())?;
    }
    for (index, line) in end.lines().enumerate() {
        let label = if index == 0 { "end" } else { "" };
        writeln!(out, "  {label:>6}  {line}")?;
    }
    Ok(())
}

/// Searches breadth first, with progress on standard error. With one thread, every run gives the same result.
fn search<M>(builder: CheckerBuilder<M>) -> impl Checker<M>
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + Hash + PartialEq + Send + Sync,
    M::Action: Clone + PartialEq,
{
    let mut checker = builder.spawn_bfs();
    let start = Instant::now();
    let mut next_report = PROGRESS_INTERVAL;
    for worker in checker.handles() {
        while !worker.is_finished() {
            thread::sleep(Duration::from_millis(10));
            if start.elapsed() >= next_report {
                let seconds = start.elapsed().as_secs();
                let states = checker.unique_state_count();
                let depth = checker.max_depth();
                eprintln!("  ... {states} states and depth {depth} after {seconds} s");
                next_report = start.elapsed() + PROGRESS_INTERVAL;
            }
        }
        if let Err(panic) = worker.join() {
            std::panic::resume_unwind(panic);
        }
    }
    checker
}
