//! `broadcast/inbox`: every short sequence of calls on a real `Broadcaster`, with tasks that wait on its `Inbox`.
//!
//! The other models interleave the steps of the core, and wake every parked call. This one runs the shell around them
//! on one thread: its fast paths, its order of the select cases, its signals, and its choice of the task to wake. An
//! inbox cannot be copied, so a state is a sequence of calls, and each step repeats them on a new inbox.

mod action;
mod callers;
mod checks;
mod reference;
mod setups;
mod transport;

use concord_checker::registry::Precompiled;
use concord_model_harness::lockstep::{Comparison, Pair, SeededBug};
use concord_model_harness::story;
use concord_search::model::Checkable;
use concord_search::readable;
use serde::Serialize;
use serde_json::Value;

use super::narration;
use action::Action;
use callers::Callers;
use reference::Reference;
use setups::{NAMES, SETUPS, Setup};

/// Returns the model `broadcast/inbox`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    concord_model_harness::lockstep::model::<Calls>()
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Calls {
    /// An index into [`SETUPS`].
    setup: usize,
    /// The calls since the setup's script.
    past: Vec<Action>,
    reference: Reference,
    /// Whether the tasks keep the futures that they should drop.
    keeps_futures: bool,
}

impl Calls {
    fn setup(&self) -> &'static Setup {
        &SETUPS[self.setup]
    }

    /// Returns a new inbox after the calls so far.
    fn callers(&self) -> Callers {
        let mut callers = Callers::new(self.setup(), self.keeps_futures);
        for action in self.setup().script().chain(self.past.iter().copied()) {
            callers.apply(action);
        }
        callers
    }
}

impl Pair for Calls {
    type Strategies = bool;
    type Action = Action;

    const NAME: &str = "broadcast/inbox";
    const STATEMENT: &str = "An inbox returns the receipts, messages, losses and ends of a sequential drop-oldest queue. \
        A waiting task is woken by its signal, by the cancellation, and by a message that no woken task will take.";
    const WITNESS: (&str, &str) = (
        "dropped_beside_a_waiting_task",
        "A future was dropped while a message was pending and another task waited.",
    );
    const VARIANTS: &[SeededBug<bool>] = &[SeededBug {
        name: "future_kept",
        statement: "A task keeps a future that it no longer polls.",
        seed: |keeps_futures| *keeps_futures = true,
    }];
    const SETUPS: &[&str] = &NAMES;
    const KINDS: &[&str] = &[
        "receive", "lose", "take", "poll", "drop", "signal", "cancel", "inspect",
    ];
    const STEPS: u8 = 4;
    const RESTRICTIONS: &[&str] = &[
        "a single thread makes all calls, so async tasks wait but no thread blocks",
        "each setup offers only some of the calls",
    ];

    fn new(name: &str, keeps_futures: bool) -> Result<Self, String> {
        let setup = setups::index(name);
        Ok(Self {
            setup,
            past: Vec::new(),
            reference: Reference::after_script(&SETUPS[setup]),
            keeps_futures,
        })
    }

    fn actions(&self) -> Vec<Action> {
        let setup = self.setup();
        let offered = setup.actions.iter().copied().flatten().copied();
        Vec::from_iter(offered.filter(|action| self.reference.enables(setup, *action)))
    }

    fn kind(action: &Action) -> &'static str {
        action.kind()
    }

    fn step(&mut self, action: Action) -> Comparison {
        if action == Action::BlockingTake {
            // If a bug leaves `try_take` without an answer, the blocking call would hang the search.
            story::untold(|| self.clone().step(Action::TryTake))?;
        }
        let mut callers = self.callers();
        if action == Action::Inspect {
            checks::inspect(&callers, &self.reference)?;
        } else {
            self.past.push(action);
        }
        checks::call(&mut callers, &mut self.reference, action)?;
        checks::state(&callers, &self.reference)?;
        story::untold(|| checks::drain(callers, self.reference.clone()))
    }

    fn is_witness(&self) -> bool {
        matches!(self.past.last(), Some(Action::Drop(_)))
            && !self.reference.queue.is_empty()
            && self.reference.waiting().next().is_some()
    }

    fn describe_setup(name: &str) -> String {
        SETUPS[setups::index(name)].text.to_owned()
    }

    fn describe(action: &Action) -> String {
        action.to_string()
    }

    fn describe_step(&self, action: &Action) -> String {
        match action {
            Action::Drop(_) if self.keeps_futures => format!("{action} but keeps its future"),
            Action::Drop(_) => format!("{action} and drops its future"),
            _ => action.to_string(),
        }
    }

    fn views(&self) -> Vec<(String, String)> {
        let mut views = vec![self.callers().inbox.inspect(narration::queue_view)];
        // A drawing has no room for the lanes of a crowd.
        for (number, task) in self.reference.tasks.iter().enumerate().take(4) {
            let state = if task.is_waiting { "waiting" } else { "idle" };
            views.push((format!("task {number}"), state.to_owned()));
        }
        views
    }

    fn displayed(&self) -> Value {
        let reference = &self.reference;
        let queue = Vec::from_iter(reference.messages());
        let signalled =
            (0..reference.tasks.len()).filter(|task| reference.tasks[*task].reason.is_some());
        readable::flagged(readable::parts([
            ("capacity", self.setup().capacity.into()),
            ("queue", format!("{queue:?}").into()),
            ("lost since the last message", reference.lost.into()),
            ("waiting", reference.waiting().collect()),
            ("signalled", signalled.collect()),
            ("cancelled", reference.is_cancelled.into()),
        ]))
    }
}
