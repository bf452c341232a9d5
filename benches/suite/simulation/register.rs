//! The multi-writer ABD register (Attiya, Bar-Noy and Dolev, 1995). A version stands for its value. Odd calls write,
//! and even calls read.
//!
//! Invariant: a call never returns an older version than a call that has returned before it was made.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::protocol::{Bug, MAJORITY, Protocol, Step, Timer, next_ballot};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Body {
    /// Stores a version if it is newer. Zero only asks for the stored version.
    Request(usize),
    Stored(usize),
}

/// A phase of the open call.
struct Phase {
    is_write: bool,
    is_query: bool,
    /// The highest version among a query's answers, or the version to store.
    version: usize,
    answers: BTreeSet<usize>,
}

#[derive(Default)]
pub(crate) struct Register {
    stored: usize,
    /// The number of phases so far, which identifies the answers to the current one.
    phases: u32,
    phase: Option<Phase>,
}

impl Register {
    fn begin(&mut self, phase: Phase, step: &mut Step<Self>) {
        self.phases += 1;
        self.phase = Some(phase);
        self.fire(Timer::Timeout, step);
    }

    fn finish(&mut self, mut phase: Phase, step: &mut Step<Self>) {
        if !phase.is_query || !phase.is_write && step.has(Bug::NoWriteBack) {
            return step.reply(Some(phase.version));
        }
        if phase.is_write {
            phase.version = next_ballot(phase.version.max(self.stored), step.node);
            self.stored = phase.version;
        }
        phase.is_query = false;
        phase.answers.clear();
        self.begin(phase, step);
    }
}

impl Protocol for Register {
    const NAME: &str = "ABD register";
    const HAS_VERSIONS: bool = true;

    /// The number of the caller's phase, and the body.
    type Message = (u32, Body);
    type View = usize;

    fn call(&mut self, value: u32, step: &mut Step<Self>) {
        let phase = Phase {
            is_write: value % 2 == 1,
            is_query: true,
            version: 0,
            answers: BTreeSet::new(),
        };
        self.begin(phase, step);
    }

    fn receive(&mut self, from: usize, (number, body): (u32, Body), step: &mut Step<Self>) {
        match (body, &mut self.phase) {
            (Body::Request(version), _) => {
                self.stored = self.stored.max(version);
                step.send(from, (number, Body::Stored(self.stored)));
            }
            (Body::Stored(version), Some(phase)) if number == self.phases => {
                if phase.is_query {
                    phase.version = phase.version.max(version);
                }
                phase.answers.insert(from);
            }
            _ => {}
        }
        if let Some(phase) = self.phase.take_if(|phase| phase.answers.len() == MAJORITY) {
            self.finish(phase, step);
        }
    }

    fn fire(&mut self, _: Timer, step: &mut Step<Self>) {
        if let Some(phase) = &self.phase {
            let version = if phase.is_query { 0 } else { phase.version };
            step.resets_timeout = true;
            step.send_to_all(&(self.phases, Body::Request(version)));
        }
    }

    fn restart(&mut self, _: &mut Step<Self>) {
        self.phase = None;
    }

    fn is_set(&self, timer: Timer) -> bool {
        timer == Timer::Timeout && self.phase.is_some()
    }

    fn view(&self) -> usize {
        self.stored
    }
}
