//! Turns the script of a simulation into a model with one path, so that its counterexample is an ordinary one.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::path::Path;
use concord_search::counterexample::walk::explain_violation;
use concord_search::invalid::{catch_mistake, refuse};
use concord_search::model::{
    Bounds, Checkable, Claim, Description, Kind, Lane, Mark, MarkKind, SearchCode,
};
use concord_search::readable::{counted, visible};
use concord_search::simulator::run::{End, Script, System, Walk};
use concord_search::simulator::{
    Effect, Event, EventKind, Failure, Frame, Matching, NONDETERMINISM, Purpose, REPLICAS, SEED,
    Scope,
};
use serde::{Deserialize as _, Serialize, Serializer};
use serde_json::Value;
use stateright::Model;

use super::campaign::{isolated, scope};
use crate::cluster::letter;
use crate::engine::check::Check;
use crate::engine::findings::Job;

/// The maximum number of steps of a saved script whose message is sought at other positions, and the number of positions.
const MAX_SHIFTED_STEPS: usize = 16;
const MAX_POSITIONS: u8 = 4;
/// The maximum number of times that a walk is repeated to explain a violation that does not recur. One repetition may
/// match the walk by chance.
const MAX_REPETITIONS: usize = 8;

/// The steps of one execution, with the states between them.
struct Recording {
    bounds: Bounds,
    nodes: u8,
    events: Vec<Event>,
    /// The initial state, and then each event with the state after it.
    frames: Vec<Arc<Frame>>,
    /// Each failure, with the index of the first frame that has it.
    failures: Vec<(usize, Failure)>,
    conclusion: Vec<String>,
    /// Whether a bound has kept the recorded property from being checked.
    is_undecided: bool,
}

/// The state after a number of a recording's events.
#[derive(Clone)]
struct Position {
    index: usize,
    frame: Arc<Frame>,
}

/// Returns the counterexample of a script. If it does not violate `property` on new nodes, returns its other failures.
pub(super) fn save(
    model: &Description<'_>,
    system: &System<'_>,
    job: Job<'_>,
    script: &Script,
    property: &str,
) -> Result<Saved, Vec<Failure>> {
    let mut bounds = system.scope.bounds.clone();
    // A walk may exceed the bounds of the search.
    bounds.retain(|name, _| !system.profile.lifted.contains(&name.as_str()));
    bounds.insert(REPLICAS.to_owned(), script.nodes.into());
    bounds.insert(SEED.to_owned(), script.seed.into());
    for &(name, value) in &system.profile.recorded_bounds {
        bounds.insert(name.to_owned(), value.into());
    }
    let recording = record(model, system, script, bounds, property);
    if recording.failure(property).is_none() {
        return Err(recording
            .failures
            .into_iter()
            .map(|(_, failure)| failure)
            .collect());
    }
    let choices = vec![0; recording.frames.len()];
    let model = &recording.describe(model);
    let path = Path::of_listed(model, &choices).expect("each state has one action");
    let mut properties = model.properties.iter();
    let property = properties.find(|known| known.doc.name == property);
    let property = property.expect("only checked properties fail");
    let counterexample = job.origin().counterexample(model, property, &path, None);
    let mut explanation = explain_violation(model, &path, &counterexample);
    explanation.statement = property.doc.statement.to_owned();
    Ok(Saved {
        counterexample,
        explanation: Some(explanation),
    })
}

pub(super) fn refuse_unrepeatable(system: &System<'_>, walk: &Walk, violation: &str) -> ! {
    // An error in a repetition must not replace the finding that the code is not deterministic.
    let found =
        catch_mistake(|| isolated(|| (0..MAX_REPETITIONS).find_map(|_| difference(system, walk))));
    let found = found.unwrap_or_default();
    let explanation = found.as_deref().unwrap_or(NONDETERMINISM);
    refuse(format_args!(
        "no verdict: the code is not deterministic: a violation does not recur on new nodes: {violation}\n  {explanation}"
    ))
}

/// Repeats a walk, and describes the first step whose outputs differ, if there is one.
pub(super) fn difference(system: &System<'_>, walk: &Walk) -> Option<String> {
    let (step, explanation) = system.first_difference(walk)?;
    let text = step_text(system, &walk.script, step);
    Some(format!(
        "{text} gave other outputs when its walk was repeated\n  {explanation}"
    ))
}

/// Returns the scope and the script of a simulated counterexample, or why it is invalid.
pub(crate) fn read(mut scope: Scope, found: &Counterexample) -> Result<(Scope, Script), String> {
    scope.bounds.extend(found.bounds.clone());
    scope.fixed = found.bounds.keys().cloned().collect();
    let nodes = scope
        .bound(REPLICAS)
        .filter(|nodes| (1..=8).contains(nodes));
    let seed = scope.bound(SEED).and_then(|seed| seed.try_into().ok());
    let events = found
        .steps
        .iter()
        .map(|step| Event::deserialize(&step.action));
    let events = events.collect::<Result<_, _>>();
    let script = Script {
        nodes: nodes.ok_or("a simulation has 1 to 8 replicas")? as u8,
        seed: seed.ok_or_else(|| format!("`{SEED}` must be a number below 2^32"))?,
        events: events.map_err(|error| format!("a step is no event of a simulation: {error}"))?,
    };
    Ok((scope, script))
}

/// Replays a simulated counterexample on the current code, and returns the execution as a model.
pub(crate) fn replayed(
    model: &Description<'_>,
    found: &Counterexample,
) -> Result<Description<'static>, String> {
    let simulator = model.schema().simulator.as_deref();
    let simulator = simulator
        .ok_or("it comes from a simulation of a CRDT or of nodes, and the model is neither")?;
    let (scope, script) = read(scope(model, simulator), found)?;
    let replay = || {
        let system = System::new(simulator, scope);
        let record = |script: &Script| {
            record(
                model,
                &system,
                script,
                found.bounds.clone(),
                &found.property,
            )
        };
        with_saved_texts(script, found, &record)
    };
    let recording = catch_mistake(replay).map_err(|error| error.to_string())?;
    if recording.is_undecided && recording.failure(&found.property).is_none() {
        return Err(format!(
            "after its steps, a bound such as `timer_firings` or `settle_steps` leaves `{}` undecided",
            visible(&found.property)
        ));
    }
    Ok(recording.describe(model))
}

/// Records a script. An event names a message by its position among those of one step, which a change of the code can
/// shift. So if the steps violate nothing, and one has another text than the saved one, this tries the other positions.
fn with_saved_texts(
    mut script: Script,
    found: &Counterexample,
    record: &dyn Fn(&Script) -> Recording,
) -> Recording {
    // Only a message can shift, and the other steps may have been reworded since.
    let has_messages = Vec::from_iter(script.events.iter().map(|it| !it.messages.is_empty()));
    let matched = |recording: &Recording| {
        let pairs = recording.frames[1..].iter().zip(&found.steps);
        pairs
            .zip(&has_messages)
            .take_while(|((frame, step), has_messages)| !**has_messages || frame.text == step.text)
            .count()
    };
    let mut recording = record(&script);
    for _ in 0..MAX_SHIFTED_STEPS {
        let step = matched(&recording);
        let is_shifted = script
            .events
            .get(step)
            .is_some_and(|event| event.messages.len() == 1);
        if !is_shifted || recording.failure(&found.property).is_some() {
            break;
        }
        let saved = script.events[step].messages[0];
        let mut attempts = (0..MAX_POSITIONS)
            .filter(|index| *index != saved.index)
            .map(|index| {
                let shifted = with_position(&script, step, index);
                (record(&shifted), shifted)
            });
        let Some(better) = attempts.find(|(attempt, _)| matched(attempt) > step) else {
            break;
        };
        (recording, script) = better;
    }
    recording
}

/// Returns a script in which the only message of `step` has the position `index`, there and in later events of its link.
fn with_position(script: &Script, step: usize, index: u8) -> Script {
    let first = &script.events[step];
    let mut shifted = script.clone();
    for event in &mut shifted.events[step..] {
        let is_same_link = (event.node, event.peer) == (first.node, first.peer);
        if is_same_link && event.messages == first.messages {
            event.messages[0].index = index;
        }
    }
    shifted
}

/// Describes the step with this number, or the start for 0.
fn step_text(system: &System<'_>, script: &Script, step: usize) -> String {
    if step == 0 {
        return "the start".to_owned();
    }
    let mut run = system.start(script, Purpose::Recording);
    for event in script.events.iter().take(step) {
        run.take(event.clone(), Matching::Exact);
    }
    let step = run.script.events.len();
    format!("step {step}, `{}`,", run.execution.frame().text)
}

/// Takes the events of a script until one is not enabled or `property` is violated. For a liveness property, fair steps
/// follow.
fn record(
    model: &Description<'_>,
    system: &System<'_>,
    script: &Script,
    bounds: Bounds,
    property: &str,
) -> Recording {
    let mut properties = model.properties.iter();
    let is_liveness = properties.any(|it| it.doc.name == property && it.kind.is_liveness());
    isolated(|| {
        let mut run = system.start(script, Purpose::Recording);
        let mut recording = Recording {
            bounds,
            nodes: script.nodes,
            events: Vec::new(),
            frames: Vec::new(),
            failures: Vec::new(),
            conclusion: Vec::new(),
            is_undecided: false,
        };
        let mut events = script.events.iter();
        let rest = loop {
            let next = events.next();
            if next.is_none_or(|event| event.kind != EventKind::Clock) {
                run.execution.boot();
            }
            run.execution.check(true);
            recording.frames.push(run.execution.frame().into());
            recording.note(&run.execution.log().failures);
            let is_violated = run.execution.log().violates(property);
            match next {
                Some(event)
                    if !is_violated
                        && run.take(event.clone(), Matching::Exact) != Effect::Disabled =>
                {
                    recording.events.push(event.clone());
                }
                rest => break rest,
            }
        };
        if is_liveness && rest.is_none_or(|event| event.kind == EventKind::Settle) {
            let end = run.settle(system.profile.settle_steps, &mut |_| true);
            run.execution.check(true);
            if let Some(event) = rest {
                let steps = run.script.events.len() - recording.events.len();
                let ending = if end == End::Settled {
                    "until it has settled"
                } else {
                    "without faults"
                };
                recording.frames.push(Arc::new(Frame {
                    text: format!("the system takes {} {ending}", counted(steps, "fair step")),
                    messages: Vec::new(),
                    ..run.execution.frame()
                }));
                recording.events.push(event.clone());
            }
            // This check may take further steps, which the last frame must not show.
            run.check_liveness(end);
            recording.note(&run.execution.log().failures);
        }
        recording.is_undecided = run.execution.log().undecided.contains(&property);
        if !recording.failures.is_empty() {
            recording.conclusion = run.execution.conclusion();
        }
        recording
    })
}

impl Recording {
    fn note(&mut self, failures: &[Failure]) {
        let index = self.events.len();
        let new = failures[self.failures.len()..].iter();
        self.failures
            .extend(new.map(|failure| (index, failure.clone())));
    }

    fn failure(&self, property: &str) -> Option<&(usize, Failure)> {
        let mut failures = self.failures.iter();
        failures.find(|(_, failure)| failure.cause.property == property)
    }

    fn position(&self, index: usize) -> Position {
        let frame = Arc::clone(&self.frames[index]);
        Position { index, frame }
    }

    /// Returns the recording with the properties of the model that was simulated.
    fn describe(self, original: &Description<'_>) -> Description<'static> {
        let mut check = Check::declared(self).named(&original.schema().name);
        for property in &original.schema().properties {
            let name = property.doc.name;
            let holds = move |recording: &Recording, position: &Position| {
                let failure = recording.failure(name);
                failure.is_none_or(|(index, _)| position.index < *index)
            };
            check = match property.kind {
                Kind::Sometimes => continue,
                Kind::Always => check.always(name, holds),
                _ => check.eventually_always(name, holds),
            };
            check = check
                .stated(property.doc.statement)
                .explains(move |recording, _| {
                    let failure = recording.failure(name);
                    failure.map_or_else(String::new, |(_, failure)| failure.text.clone())
                });
        }
        let (model, options) = check.erase_with(SearchCode::erased());
        Description::new(model, options)
    }

    fn marks_of(&self, event: &Event, frame: &Frame) -> Vec<Mark> {
        let kind = match event.kind {
            EventKind::Duplicate => MarkKind::Repeated,
            EventKind::Lose | EventKind::Drop => MarkKind::Lost,
            EventKind::Break | EventKind::Reset | EventKind::Hangup => MarkKind::Fault,
            _ if !event.messages.is_empty() => MarkKind::Message,
            EventKind::Crash => MarkKind::Crash,
            EventKind::Start => MarkKind::Start,
            EventKind::Partition | EventKind::LoseData => MarkKind::Fault,
            EventKind::Reload | EventKind::Collect => MarkKind::Write,
            EventKind::Session => return session_marks(event.node, event.peer),
            _ => MarkKind::Local,
        };
        let mark = Mark::new(kind, letter(event.node));
        if event.messages.is_empty() || kind == MarkKind::Fault {
            return vec![mark];
        }
        let messages = event.messages.iter().zip(&frame.messages);
        let arrows = messages.map(|(message, text)| {
            let arrow = mark.clone().from(letter(event.peer));
            arrow.saying(text).sent(message.step as usize)
        });
        arrows.collect()
    }
}

/// Returns the arrows of a sync session, which transfers operations in both directions.
pub(crate) fn session_marks(initiator: u8, peer: u8) -> Vec<Mark> {
    let arrow = |from, to| {
        Mark::new(MarkKind::Answer, letter(to))
            .from(letter(from))
            .saying("sync")
    };
    vec![arrow(initiator, peer), arrow(peer, initiator)]
}

/// An event with its index in the recording, which files omit.
#[derive(Clone, Debug, Serialize, serde::Deserialize)]
#[serde(transparent)]
struct Step {
    event: Event,
    #[serde(skip)]
    index: usize,
}

impl PartialEq for Step {
    fn eq(&self, other: &Self) -> bool {
        self.event == other.event
    }
}

impl Eq for Step {}

impl Model for Recording {
    type State = Position;
    type Action = Step;

    fn init_states(&self) -> Vec<Position> {
        vec![self.position(0)]
    }

    fn actions(&self, position: &Position, actions: &mut Vec<Step>) {
        let index = position.index;
        let event = self.events.get(index).cloned();
        actions.extend(event.map(|event| Step { event, index }));
    }

    fn next_state(&self, position: &Position, _: Step) -> Option<Position> {
        Some(self.position(position.index + 1))
    }
}

impl Checkable for Recording {
    fn bounds(&self) -> Bounds {
        self.bounds.clone()
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["event"]
    }

    fn kind_of(&self, _: &Step) -> &'static str {
        "event"
    }

    fn describe(&self, step: &Step) -> String {
        self.frames[step.index + 1].text.clone()
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        Vec::new()
    }

    fn readable(&self, position: &Position) -> Value {
        position.frame.state.clone()
    }

    fn views(&self, position: &Position) -> Vec<(String, String)> {
        position.frame.views.clone()
    }

    fn lanes(&self, _: &Position) -> Vec<Lane> {
        let lane = |node| Lane {
            name: letter(node).into(),
            runs: true,
        };
        (0..self.nodes).map(lane).collect()
    }

    fn marks(&self, _: &[Position], steps: &[Step]) -> Vec<Vec<Mark>> {
        let mut all = Vec::new();
        for step in steps {
            let mut marks = self.marks_of(&step.event, &self.frames[step.index + 1]);
            let crash = Mark::new(MarkKind::Crash, letter(step.event.node));
            if step.event.kind == EventKind::LoseData && is_running(&crash.lane, &all) {
                marks.insert(0, crash);
            } else if step.event.crash_point > 0 {
                marks.push(crash);
            }
            all.push(marks);
        }
        all
    }

    fn conclusion(&self, _: &[Position], _: &[Step]) -> Vec<String> {
        self.conclusion.clone()
    }
}

/// Returns whether the node of a lane runs after the steps with these marks.
fn is_running(lane: &str, steps: &[Vec<Mark>]) -> bool {
    let mut marks = steps.iter().flatten().filter(|mark| mark.lane == lane);
    let last = marks.rfind(|mark| matches!(mark.kind, MarkKind::Start | MarkKind::Crash));
    last.is_none_or(|mark| mark.kind == MarkKind::Start)
}

impl PartialEq for Position {
    fn eq(&self, other: &Self) -> bool {
        self.index == other.index
    }
}

impl Eq for Position {}

impl Hash for Position {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.index.hash(hasher);
    }
}

impl std::fmt::Debug for Position {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.frame.state)
    }
}

/// Writes the displayed state, so that a saved digest shows when a replay differs.
impl Serialize for Position {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.frame.state.serialize(serializer)
    }
}
