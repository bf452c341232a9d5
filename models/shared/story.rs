//! The events of a counterexample, reported by the code that makes them happen.
//!
//! A step can send, deliver and lose several messages, and its action does not tell which. So the simulated disks,
//! networks and hosts report their events, and [`marks`] takes the steps again to collect them. The descriptions of
//! [violations](crate::violation) are collected in the same way. A search formats nothing.

use std::cell::RefCell;
use std::fmt::Display;

use concord_search::model::{Checkable, Mark, MarkKind};
use concord_search::panics::catch_panic;
use stateright::Model;

/// The sender, the receiver and the label of a message.
#[derive(PartialEq)]
pub(crate) struct Message(String, String, String);

impl Message {
    fn mark(self, kind: MarkKind) -> Mark {
        let Message(from, to, label) = self;
        Mark::new(kind, to).from(from).saying(label)
    }
}

pub(crate) enum Event {
    Mark(Mark),
    Sent(Message),
    Ended(MarkKind, Message),
    Outcome(String),
    Inner(String),
    /// The description of a violation, with the property's name if a step (not a predicate) has detected it.
    Violation(Option<&'static str>, String),
}

/// The kind of events that [`collect`] keeps. It keeps only one, because a step does further work to tell its story.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Topic {
    Story,
    Violations,
}

type Collection = Option<(Topic, Vec<Event>)>;

thread_local! {
    /// The events so far. `Some` only while [`collect`] runs.
    static COLLECTION: RefCell<Collection> = const { RefCell::new(None) };
}

fn is_collected(topic: Topic) -> bool {
    COLLECTION.with_borrow(|collection| matches!(collection, Some((kept, _)) if *kept == topic))
}

/// Returns whether a step is being described, for a report whose arguments take work to compute.
pub fn is_told() -> bool {
    is_collected(Topic::Story)
}

pub(crate) fn report(topic: Topic, event: &dyn Fn() -> Event) {
    if is_collected(topic) {
        // The event is built outside the borrow, because the code that formats it may report too.
        let event = event();
        COLLECTION.with_borrow_mut(|collection| {
            if let Some((_, events)) = collection {
                events.push(event);
            }
        });
    }
}

fn message(from: &dyn Display, to: &dyn Display, label: &dyn Display) -> Message {
    Message(from.to_string(), to.to_string(), label.to_string())
}

/// Reports an event that involves one participant.
pub fn event(kind: MarkKind, lane: &dyn Display) {
    report(Topic::Story, &|| {
        Event::Mark(Mark::new(kind, lane.to_string()))
    });
}

/// Reports that a message is put in flight.
pub fn sent(from: &dyn Display, to: &dyn Display, label: &dyn Display) {
    report(Topic::Story, &|| Event::Sent(message(from, to, label)));
}

/// Reports that a message arrives or is lost. It is the oldest one that was [`sent`] with these arguments, or else it was
/// in flight initially.
pub fn arrow(kind: MarkKind, from: &dyn Display, to: &dyn Display, label: &dyn Display) {
    report(Topic::Story, &|| {
        Event::Ended(kind, message(from, to, label))
    });
}

/// Reports a message that arrives or is lost in the moment in which it is sent.
pub fn at_once(kind: MarkKind, from: &dyn Display, to: &dyn Display, label: &dyn Display) {
    report(Topic::Story, &|| {
        Event::Mark(message(from, to, label).mark(kind))
    });
}

/// Adds a clause to the text of the step, such as `but the call is refused`.
pub fn outcome(clause: &dyn Display) {
    report(Topic::Story, &|| Event::Outcome(clause.to_string()));
}

/// Reports the next of the steps within a step that runs a whole exchange. Call it first, because that step may fail.
pub fn inner(text: impl Fn() -> String) {
    report(Topic::Story, &|| Event::Inner(untold(&text)));
}

/// Runs code whose events are not part of the execution, such as an oracle's trial on a copy. Its violations still count.
pub fn untold<T>(run: impl FnOnce() -> T) -> T {
    let _outer = is_told().then(|| Outer(COLLECTION.take()));
    run()
}

/// The collection that another one interrupts. It also resumes if a step panics.
struct Outer(Collection);

impl Drop for Outer {
    fn drop(&mut self) {
        COLLECTION.set(self.0.take());
    }
}

/// Returns the events of this topic that `run` reports.
pub(crate) fn collect<T>(topic: Topic, run: impl FnOnce() -> T) -> Vec<Event> {
    let _outer = Outer(COLLECTION.replace(Some((topic, Vec::new()))));
    run();
    COLLECTION.take().map_or_default(|(_, events)| events)
}

/// The description of one step.
#[derive(Default)]
pub(crate) struct Told {
    outcomes: Vec<String>,
    /// The [`inner`] steps.
    pub(crate) inner: Vec<String>,
}

impl Told {
    /// Takes a step and describes it. A step that panics is described up to its panic, which the search reports.
    pub(crate) fn of<T>(step: impl FnOnce() -> T) -> Self {
        let mut told = Told::default();
        for event in collect(Topic::Story, || catch_panic(step)) {
            match event {
                Event::Outcome(clause) => told.outcomes.push(clause),
                Event::Inner(text) => told.inner.push(text),
                _ => {}
            }
        }
        told
    }

    /// Returns the text of the step's action, followed by its [outcomes](outcome).
    pub(crate) fn text(&self, action: String) -> String {
        [&[action], &*self.outcomes].concat().join(", ")
    }
}

/// Returns `text` or else the action's own text, followed by the [outcomes](outcome) that it has in this state.
pub fn step_text<M: Checkable>(
    model: &M,
    state: &M::State,
    action: &M::Action,
    text: Option<String>,
) -> String {
    let told = Told::of(|| model.next_state(state, action.clone()));
    told.text(text.unwrap_or_else(|| model.describe(action)))
}

/// Implements [`Checkable::marks`].
pub fn marks<M: Model<Action: Clone>>(
    model: &M,
    states: &[M::State],
    actions: &[M::Action],
) -> Vec<Vec<Mark>> {
    let steps = states.iter().zip(actions);
    draw(Vec::from_iter(steps.map(|(state, action)| {
        collect(Topic::Story, || model.next_state(state, action.clone()))
    })))
}

/// Turns the events of each step into its marks, and links each arrival or loss to the step that sent the message.
/// Steps count from 1, and step 0 stands for a message that was in flight initially.
fn draw(steps: Vec<Vec<Event>>) -> Vec<Vec<Mark>> {
    let mut in_flight: Vec<(Message, usize)> = Vec::new();
    let mut rows = Vec::new();
    for (step, events) in (1..).zip(steps) {
        let mut marks: Vec<Mark> = Vec::new();
        for event in events {
            match event {
                Event::Mark(mark) => marks.push(mark),
                Event::Sent(message) => in_flight.push((message, step)),
                Event::Ended(kind, message) => {
                    let index = in_flight.iter().position(|(sent, _)| *sent == message);
                    let sent = match index {
                        // A message that can arrive again stays in flight.
                        Some(index) if kind == MarkKind::Repeated => in_flight[index].1,
                        Some(index) => in_flight.remove(index).1,
                        None => 0,
                    };
                    marks.push(message.mark(kind).sent(sent));
                }
                Event::Outcome(_) | Event::Inner(_) | Event::Violation(..) => {}
            }
        }
        // One commit is several writes to the simulated disk.
        marks.dedup_by(|mark, earlier| mark == earlier && mark.from.is_none());
        // A message that is still in flight begins at an event of its sender.
        for (Message(from, ..), _) in in_flight.iter().filter(|(_, sent)| *sent == step) {
            if marks.iter().all(|mark| mark.lane != *from) {
                marks.push(Mark::new(MarkKind::Local, from));
            }
        }
        rows.push(marks);
    }
    rows
}
