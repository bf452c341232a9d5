//! Follows the saved events of a simulation, with their random draws and their virtual times.

use std::collections::{BTreeMap, HashSet};

use super::crashes::Sweep;
use super::{Guesses, MAX_INSERTED};
use crate::counterexample::format::Counterexample;
use crate::limits::Clock;
use crate::simulator::run::{Run, Script, System};
use crate::simulator::{
    Effect, Event, EventKind, Matching, MessageId, Pending, Purpose, similarity,
};

/// The number of steps after which an execution no longer waits for a saved time.
const MAX_STEPS: usize = 500_000;
/// The number of further steps for which it waits for a timer that now expires after its saved time.
const GRACE_STEPS: usize = 256;
/// The maximum number of deliveries between two timeouts, or before a message on an ordered link.
const MAX_DELIVERIES: usize = 64;

/// An execution that resembles a saved one.
pub struct Followed<'a> {
    pub run: Run,
    /// The first saved time, in nanoseconds, that a bound or a limit has kept the execution from reaching.
    pub missed_time: Option<u64>,
    /// Whether every saved call, operation and fault has happened.
    pub has_all_inputs: bool,
    /// The next position of the sweep, unless no step was left for its crash.
    pub next_sweep: Option<Sweep<'a>>,
}

/// Takes the events of a counterexample's script as far as they apply, and lets the system settle. A sweep replaces
/// one of its crashes.
pub fn follow<'a>(
    system: &System<'_>,
    script: &Script,
    recorded: &Counterexample,
    sweep: Option<Sweep<'a>>,
    guesses: &mut Guesses<'_>,
    clock: &Clock<'_>,
) -> Followed<'a> {
    // A new draw in a handler shifts the saved ones, so some attempts draw anew.
    let redraws = guesses.attempt % 4 >= 2;
    let mut script = script.clone();
    if redraws {
        script.seed = (guesses.random)();
        for event in &mut script.events {
            event.seed = (guesses.random)();
        }
    }
    let mut follower = Follower {
        run: system.start(&script, Purpose::Walk),
        timers: script
            .events
            .iter()
            .filter(|it| is_timer(it))
            .map(|it| it.name.as_deref())
            .collect(),
        property: &recorded.property,
        guesses,
        clock,
        numbers: vec![Some(0)],
        last_step: 0,
        bound: BTreeMap::new(),
        missed_time: None,
        sweep,
        next_sweep: None,
    };
    let mut has_all_inputs = true;
    for (index, (event, step)) in script.events.iter().zip(&recorded.steps).enumerate() {
        if sweep.is_some_and(|sweep| sweep.index == index) {
            follower.follow_until_crash(event, &step.text);
            continue;
        }
        has_all_inputs &= follower.follow_next(event, &step.text) || !is_input(event);
        // If the step no longer has that point, its node still runs, and crashes after it.
        if event.crash_point > 0 && follower.continues() {
            follower.crash(event);
        }
        follower.run.execution.check(false);
    }
    // A substitute for the last timer may have expired earlier than the saved one.
    let times = script
        .events
        .iter()
        .filter(|it| it.kind != EventKind::Clock);
    follower.reach(times.map(|it| it.time).max().unwrap_or(0));
    // The violation may now come a few steps later.
    for _ in 0..follower.guesses.attempt.min(MAX_INSERTED as u64) {
        follower.insert(&|_| true);
    }
    let Follower {
        mut run,
        missed_time,
        next_sweep,
        ..
    } = follower;
    let end = run.settle(system.profile.settle_steps, &mut |run| {
        !run.execution.log().violates(&recorded.property) && clock.stop().is_none()
    });
    run.execution.check(true);
    run.check_liveness(end);
    Followed {
        run,
        missed_time,
        has_all_inputs,
        next_sweep,
    }
}

struct Follower<'a, 'g, 's> {
    run: Run,
    /// The names of the saved timers.
    timers: HashSet<Option<&'a str>>,
    property: &'a str,
    guesses: &'a mut Guesses<'g>,
    clock: &'a Clock<'a>,
    /// The new number of each saved step, unless it was skipped.
    numbers: Vec<Option<u32>>,
    /// The number of the last step, apart from a crash that was added after it.
    last_step: u32,
    /// The message that stands for a saved one, by its sender, its receiver and its saved id.
    bound: BTreeMap<(u8, u8, MessageId), MessageId>,
    missed_time: Option<u64>,
    /// The sweep whose crash has yet to strike.
    sweep: Option<Sweep<'s>>,
    next_sweep: Option<Sweep<'s>>,
}

impl Follower<'_, '_, '_> {
    fn continues(&self) -> bool {
        let log = self.run.execution.log();
        !log.has_ended && !log.violates(self.property) && self.clock.stop().is_none()
    }

    fn take(&mut self, mut event: Event) -> bool {
        let choice = if self.guesses.attempt == 0 {
            0
        } else {
            (self.guesses.random)()
        };
        let taken = &self.run.script.events;
        let sweep = self.sweep.filter(|sweep| sweep.applies_to(&event, taken));
        if let Some(sweep) = sweep {
            event.crash_point = sweep.point;
            event.is_power_loss = sweep.saved.is_power_loss;
        }
        if self.run.take(event, Matching::Similar(choice)) == Effect::Disabled {
            return false;
        }
        self.last_step = self.run.script.events.len() as u32;
        if let Some(next) = sweep.and_then(|sweep| sweep.next(&self.run.script.events)) {
            self.sweep = None;
            self.next_sweep = Some(next);
            self.crash(next.saved);
        }
        true
    }

    /// Crashes the node of a saved crash, if it runs.
    fn crash(&mut self, saved: &Event) {
        let crash = Event {
            is_power_loss: saved.is_power_loss,
            ..Event::new(EventKind::Crash, saved.node)
        };
        self.run.take(crash, Matching::Exact);
    }

    /// Follows the next saved event, and records its new number. Returns whether it was taken.
    fn follow_next(&mut self, saved: &Event, text: &str) -> bool {
        let is_taken = self.continues() && self.follow(saved, text);
        self.numbers.push(is_taken.then_some(self.last_step));
        is_taken
    }

    /// Follows the next saved event without its crash, and lets the system run until that of the sweep has struck.
    fn follow_until_crash(&mut self, saved: &Event, text: &str) {
        let start = self.run.script.events.len();
        if saved.kind == EventKind::Crash {
            self.numbers.push(None);
        } else {
            let whole = Event {
                crash_point: 0,
                ..saved.clone()
            };
            self.follow_next(&whole, text);
        }
        while let Some(sweep) = self.sweep {
            self.run.execution.boot();
            let steps = self.run.script.events.len();
            if !self.deliver_from(start) {
                self.wait(u64::MAX, steps + 1);
            }
            let is_stuck = self.run.script.events.len() == steps;
            if is_stuck || steps >= sweep.max_steps() || !self.continues() {
                self.sweep = None;
            }
        }
    }

    fn pending(&self, selects: &dyn Fn(&Event) -> bool) -> Vec<Pending> {
        let mut pending = self.run.execution.pending();
        pending.retain(|it| selects(&it.event));
        pending
    }

    /// Takes a saved event or a substitute, and returns whether there was one.
    fn follow(&mut self, saved: &Event, text: &str) -> bool {
        // That event sets a clock, and does not wait for its time.
        if saved.kind == EventKind::Clock {
            return self.take(saved.clone());
        }
        self.run.execution.boot();
        if is_timer(saved) {
            return self.fire(saved);
        }
        self.reach(saved.time);
        for _ in 0..MAX_INSERTED {
            let is_taken = if saved.messages.is_empty() {
                self.take(saved.clone())
            } else {
                self.take_message(saved, text)
            };
            if is_taken {
                return true;
            }
            let may_be_enabled = saved.kind == EventKind::Call || !saved.messages.is_empty();
            if !may_be_enabled || !self.enable() {
                break;
            }
        }
        false
    }

    /// Takes a step that may enable a saved one, preferably the firing of a new timer. Returns whether it has.
    fn enable(&mut self) -> bool {
        let timers = self.timers.clone();
        let is_new = |event: &Event| is_timer(event) && !timers.contains(&event.name.as_deref());
        if self.guesses.departs(2) {
            return !self.guesses.departs(4) && self.insert(&|_| true);
        }
        self.insert(&is_new)
    }

    /// Takes one of the selected timers and deliveries, and returns whether any was enabled.
    fn insert(&mut self, selects: &dyn Fn(&Event) -> bool) -> bool {
        let mut options = self.pending(&|event| !is_fault(event) && selects(event));
        while let Some(option) = self.guesses.any(&mut options) {
            let seed = (self.guesses.random)();
            if self.take(Event {
                seed,
                ..option.event
            }) {
                return true;
            }
        }
        false
    }

    /// Fires the timer with the saved name, or else a new one that expires nearest to the saved time.
    fn fire(&mut self, saved: &Event) -> bool {
        let Some(timer) = self.find_timer(saved) else {
            return false;
        };
        if let Some(deadline) = timer.deadline {
            self.reach(deadline.min(saved.time));
            self.wait(deadline, 3 * self.run.script.events.len() + GRACE_STEPS);
        }
        self.take(Event {
            kind: timer.event.kind,
            name: timer.event.name,
            ..saved.clone()
        })
    }

    fn find_timer(&mut self, saved: &Event) -> Option<Pending> {
        for _ in 0..MAX_INSERTED {
            let mut options = self.pending(&|event| is_timer(event) && event.node == saved.node);
            if let Some(index) = options.iter().position(|it| it.event.name == saved.name) {
                return Some(options.swap_remove(index));
            }
            // Names often count a node's timers, so a new timer can give one the saved name of another.
            if !self.guesses.departs(2) {
                options.retain(|it| {
                    it.deadline == Some(saved.time)
                        || !self.timers.contains(&it.event.name.as_deref())
                });
            }
            if (options.is_empty() || self.guesses.departs(4)) && self.enable() {
                continue;
            }
            if self.guesses.departs(4) {
                return self.guesses.any(&mut options);
            }
            return self.guesses.best(&mut options, &|it| {
                let distance = it.deadline.map_or(0, |time| time.abs_diff(saved.time));
                if it.event.kind == saved.kind {
                    u64::MAX - distance
                } else {
                    0
                }
            });
        }
        None
    }

    /// Lets a saved event happen to the message on its link that most resembles the saved one.
    fn take_message(&mut self, saved: &Event, text: &str) -> bool {
        let key = (saved.peer, saved.node, saved.messages[0]);
        let renumber = |id: &MessageId| {
            let step = (*self.numbers.get(id.step as usize)?)?;
            Some(MessageId { step, ..*id })
        };
        let mut event = saved.clone();
        event.messages = saved.messages.iter().filter_map(renumber).collect();
        if let Some(id) = self.bound.get(&key) {
            event.messages = vec![*id];
        }
        self.unblock(&event);
        let expected = event.messages.first().copied();
        let is_on_link = |it: &Event| {
            (it.peer, it.node) == (saved.peer, saved.node)
                && !is_timer(it)
                && ends_connection(it) == ends_connection(saved)
        };
        let mut options = self.pending(&is_on_link);
        let oldest_first = Vec::from_iter(options.iter().map(|it| it.event.clone()));
        let is_sibling =
            |it: &Pending| Some(it.event.messages[0].step) == expected.map(|id| id.step);
        if self.bound.contains_key(&key) {
            options.retain(|it| it.event.messages == event.messages);
        } else if options.iter().any(is_sibling) && !self.guesses.departs(16) {
            options.retain(is_sibling);
        } else if !options.is_empty() && self.guesses.departs(2) {
            // The message may not have been sent yet.
            return false;
        }
        let chosen = if self.guesses.departs(16) {
            self.guesses.any(&mut options)
        } else {
            self.guesses.best(&mut options, &|it| {
                2 * similarity(&it.text, text) + u64::from(it.event.messages == event.messages)
            })
        };
        // The replicas of a data type list nothing, and a step of theirs sends only one message.
        let Some(chosen) = chosen else {
            return expected.is_some() && self.take(event);
        };
        event.messages = chosen.event.messages;
        // On an ordered link, new messages may be ahead of it.
        for ahead in oldest_first {
            if self.take(event.clone()) {
                self.bound.insert(key, event.messages[0]);
                return true;
            }
            if ahead.messages == event.messages || is_fault(&ahead) || !self.take(ahead) {
                break;
            }
        }
        false
    }

    /// Delivers the segments that precede that of an event on its connection.
    fn unblock(&mut self, event: &Event) {
        for _ in 0..MAX_DELIVERIES {
            let Some(earlier) = self.run.execution.overdue(event) else {
                return;
            };
            self.take(earlier);
        }
    }

    /// Waits for a saved time, and records it if that fails.
    fn reach(&mut self, time: u64) {
        if !self.wait(time, MAX_STEPS) {
            self.missed_time.get_or_insert(time);
        }
    }

    /// Takes the events that are due before `time`, until the execution has `max_steps` steps. Returns whether none is left.
    fn wait(&mut self, time: u64, max_steps: usize) -> bool {
        let start = self.run.script.events.len();
        loop {
            let mut due = self.pending(&|event| !is_fault(event));
            due.retain(|it| it.deadline.is_some_and(|deadline| deadline < time));
            let Some(next) = due.into_iter().min_by_key(|it| it.deadline) else {
                return true;
            };
            if !self.continues() || self.run.script.events.len() >= max_steps.min(MAX_STEPS) {
                return false;
            }
            // A slow timer waits for all messages.
            if !self.dispatch(next.event) && !self.deliver_from(0) {
                return false;
            }
            // Later saved events may need the earlier messages.
            self.deliver_from(start + 1);
        }
    }

    /// Delivers the messages of the steps from this number on, and returns whether there were any.
    fn deliver_from(&mut self, step: usize) -> bool {
        let start = self.run.script.events.len();
        let is_selected = |it: &Event| {
            matches!(it.kind, EventKind::Deliver | EventKind::Drop)
                && it.messages[0].step as usize >= step
        };
        loop {
            let before = self.run.script.events.len();
            for pending in self.pending(&is_selected) {
                self.dispatch(pending.event);
            }
            let after = self.run.script.events.len();
            if after == before || after >= start + MAX_DELIVERIES {
                return after > start;
            }
        }
    }

    /// Takes a pending event, or drops its message if that cannot arrive.
    fn dispatch(&mut self, mut event: Event) -> bool {
        event.seed = (self.guesses.random)();
        let kind = EventKind::Drop;
        self.take(event.clone()) || self.take(Event { kind, ..event })
    }
}

fn is_timer(event: &Event) -> bool {
    matches!(event.kind, EventKind::Timer | EventKind::Timeout)
}

fn ends_connection(event: &Event) -> bool {
    matches!(
        event.kind,
        EventKind::Break | EventKind::Reset | EventKind::Hangup
    )
}

/// Returns whether an event spends a budget of faults.
fn is_fault(event: &Event) -> bool {
    use EventKind::{BackUp, Break, Crash, Duplicate, Lose, LoseData, Partition};
    matches!(
        event.kind,
        BackUp | Break | Crash | Duplicate | Lose | LoseData | Partition
    )
}

fn is_input(event: &Event) -> bool {
    is_fault(event)
        || event.crash_point > 0
        || matches!(event.kind, EventKind::Call | EventKind::Apply)
}
