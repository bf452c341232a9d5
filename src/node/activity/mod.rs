//! Finds empty passes: updates or connections that never succeed, exceptions that are never handled, and bounds on
//! timers that do not exist.
//!
//! Searches, pair invariants and walks record the same facts, and one rule turns their union into omissions.

pub(crate) mod replies;
mod vocabulary;

use std::iter::successors;
use std::mem::replace;

use concord_search::omission::Omission;
use concord_search::simulator::{Activity, Fact};
use strsim::osa_distance;

use self::vocabulary::{Intent, is_absence, is_failure, name};
use crate::Scenario;
use crate::connections::{Command, ConnectionEvent};
use crate::json::{Json, excerpt};
use crate::properties::table::NO_EXCEPTION;
use crate::scenario::stem;
use crate::step::{Answer, Event, Timer};
use crate::table::{Step, Table};

const NO_CONNECTION: &str =
    "no connection ever opens, although nodes try to connect; check the addresses and ports";
/// The length below which two names of timers may well differ in one letter, as `ping` and `pong` do.
const MIN_MISSPELLED_LENGTH: usize = 5;

/// Records the call, the replies, the connections and the deferred exceptions of a step whose handler has finished.
pub(crate) fn record_step(activity: &mut Activity, event: &Event, answer: &Answer) {
    replies::record(activity, event, answer);
    for origin in &answer.deferred {
        activity.add(Fact::Deferred {
            property: NO_EXCEPTION.to_owned(),
            origin: origin.clone(),
        });
    }
    for origin in &answer.handled {
        activity.add(Fact::Handled(origin.clone()));
    }
    let mut commands = answer.commands.iter();
    if commands.any(|command| matches!(command, Command::Connect { .. })) {
        activity.add(Fact::Connecting);
    }
    match event {
        Event::Call { body, .. } if !activity.has(&Fact::Updated) => {
            let name = name(body);
            if Intent::of(&name) != Intent::Read {
                activity.add(Fact::Called(name));
            }
        }
        &Event::Connection {
            connection,
            event: ConnectionEvent::Accept { .. },
            ..
        } if !answer.commands.contains(&Command::Reset { connection }) => {
            activity.add(Fact::Accepted);
        }
        _ => {}
    }
}

pub(crate) fn record_timers(activity: &mut Activity, timers: &[Timer]) {
    for timer in timers {
        activity.add(Fact::TimerSet(stem(&timer.name).to_owned()));
    }
}

/// Records a view, given an earlier one of its node. Without a view, any step may have changed the data.
pub(crate) fn record_view(activity: &mut Activity, earlier: Option<&Json>, view: Option<&Json>) {
    if view != earlier || view.is_none_or(|view| view.is_null()) {
        activity.add(Fact::Changed);
    }
}

/// The known effect of a step that replies to a call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SideEffect {
    /// The call has had no effect besides its reply.
    Pure,
    ChangesView,
    Unknown,
}

impl SideEffect {
    /// Returns the effect that a node's views before and after a step show.
    pub(crate) fn of_views(before: Option<&Json>, after: Option<&Json>) -> Self {
        match before.zip(after) {
            Some((before, after)) if before != after => SideEffect::ChangesView,
            _ => SideEffect::Unknown,
        }
    }
}

/// Records the reply to a call.
pub(crate) fn record_reply(activity: &mut Activity, call: &Json, reply: &Json, effect: SideEffect) {
    if activity.has(&Fact::Updated) {
        return;
    }
    let name = name(call);
    match (Intent::of(&name), is_failure(&name, reply)) {
        (Intent::Read, _) => {}
        // The form of a reply is only a guess, but a new view is a fact.
        (_, true) if effect == SideEffect::ChangesView => activity.add(Fact::Updated),
        (Intent::Unknown, true) if is_absence(reply) => activity.add(Fact::Answered(name)),
        (_, true) => activity.add(Fact::Refused(name)),
        // This reply is a refusal or an old value, so the effect decides.
        (Intent::Update, false) if **reply == false => activity.add(Fact::MaybeUpdated),
        (Intent::Update, false) => activity.add(Fact::Updated),
        (Intent::Unknown, false) => {
            activity.add(Fact::Answered(name));
            if effect != SideEffect::Pure {
                activity.add(Fact::MaybeUpdated);
            }
        }
    }
}

impl Table {
    /// Returns the facts of all memoized steps, including those of the other processes of a search.
    pub(crate) fn activity(&self) -> Activity {
        let memo = &mut *self.memo();
        let activity = &mut memo.activity;
        // Every save of a checkpoint asks, so each step is read only once.
        let first = replace(&mut memo.recorded_reactions, memo.reactions.len());
        for (step, reaction) in &memo.reactions[first..] {
            let Some(after) = &reaction.after else {
                continue;
            };
            let answer = &reaction.answer;
            record_step(activity, &step.input.event, answer);
            record_timers(activity, &after.timers);
            let before = step.before.as_ref().unwrap_or(after);
            record_view(activity, before.view.as_ref(), after.view.as_ref());
            if before.durable != after.durable {
                activity.add(Fact::Changed);
            }
            let is_call = matches!(step.input.event, Event::Call { .. });
            let is_pure =
                is_call && before == after && answer.output_count() <= 1 && answer.sends.is_empty();
            let effect = if is_pure {
                SideEffect::Pure
            } else {
                SideEffect::of_views(before.view.as_ref(), after.view.as_ref())
            };
            if let (None, Event::Call { body, .. }) = (&answer.replies, &step.input.event) {
                record_reply(activity, body, &Json::new(()), effect);
            }
            for (id, reply) in answer.replies.iter().flatten() {
                let Some(call) = find_call(step, *id) else {
                    // The node has saved the call before a crash, or another node has passed it on.
                    if !is_failure("", reply) {
                        activity.add(Fact::Updated);
                    }
                    continue;
                };
                record_reply(activity, call, reply, effect);
                // The view may omit the data that the call has changed.
                if is_call
                    && before != after
                    && after.is_identified()
                    && !is_failure(&name(call), reply)
                {
                    activity.add(Fact::Changed);
                }
            }
        }
        activity.clone()
    }
}

/// Returns the body of a call among a step and its predecessors.
fn find_call(step: &Step, wanted: u32) -> Option<&Json> {
    let mut steps = successors(Some(step), |step| Some(step.before.as_ref()?.origin()));
    steps.find_map(|step| match &step.input.event {
        Event::Call { id, body } if *id == wanted => Some(body),
        _ => None,
    })
}

/// Returns the omissions of a check. `is_exhaustive` means that the facts cover a whole state space.
pub(crate) fn omissions(
    activity: &Activity,
    scenario: &Scenario,
    is_exhaustive: bool,
) -> Vec<Omission> {
    let mut omissions = Vec::from_iter(missing_update(activity));
    if omissions.is_empty() && scenario.converges && !activity.has(&Fact::Changed) {
        let message = "no node's data ever changes, so the views converge trivially; \
            add an update to the calls, or set `converges = false`";
        omissions.push(Omission::new("no_change", message));
    }
    omissions.extend(replies::omission(activity));
    if activity.has(&Fact::Connecting) && !activity.has(&Fact::Accepted) {
        omissions.push(Omission::new("no_connection", NO_CONNECTION));
    }
    for (_, origin) in activity.unhandled() {
        let message = format!(
            "no walk has handled the exception {origin}; if a task may fail like this, see `tolerate` of `run`"
        );
        omissions.push(Omission::new("unhandled_exception", message));
    }
    for name in scenario.bounded_timers() {
        // Walks can miss a rare timer, so they need a further sign of a mistake.
        if !activity.has(&Fact::TimerSet(name.to_owned()))
            && (is_exhaustive || is_misspelled(name, activity, scenario))
        {
            let message = format!(
                "`timer_firings` names {}, but no node sets such a timer; correct the name",
                excerpt(name)
            );
            omissions.push(Omission::new(format!("no_timer:{name}"), message));
        }
    }
    omissions
}

/// Returns an omission if updates were attempted, and none has succeeded.
#[must_use]
pub(crate) fn missing_update(activity: &Activity) -> Option<Omission> {
    let has_changed = activity.has(&Fact::Changed);
    if activity.has(&Fact::Updated) || activity.has(&Fact::MaybeUpdated) && has_changed {
        return None;
    }
    let failed = activity.facts().iter().filter_map(|fact| match fact {
        Fact::Refused(name) => Some(name),
        // An update needs no reply to take effect.
        Fact::Called(name) if !has_changed => Some(name),
        _ => None,
    });
    // An operation that has also been answered without an effect is a read.
    let updates = failed.filter(|name| !activity.has(&Fact::Answered((*name).clone())));
    let call = match updates.max()?.as_str() {
        "" => "call".to_owned(),
        name => format!("call `{}`", excerpt(name)),
    };
    let message = format!(
        "no update ever succeeds: every {call} fails or gets no reply; correct the call or its handler, or raise the bounds"
    );
    Some(Omission::new("no_update", message))
}

/// Returns whether a timer without a bound of its own has nearly this name.
fn is_misspelled(name: &str, activity: &Activity, scenario: &Scenario) -> bool {
    let letters = |name: &str| name.to_lowercase().replace(['_', '-'], "");
    // Timers of one family differ in a number, or in the letter of a peer.
    let suffix = |name: &str| match name.rsplit_once(['_', '-']) {
        Some((_, last)) if last.len() == 1 => last.to_owned(),
        _ => name.replace(|char: char| !char.is_ascii_digit(), ""),
    };
    activity.facts().iter().any(|fact| {
        let Fact::TimerSet(timer) = fact else {
            return false;
        };
        let max_distance = usize::from(timer.len() >= MIN_MISSPELLED_LENGTH);
        osa_distance(&letters(name), &letters(timer)) <= max_distance
            && suffix(name) == suffix(timer)
            && scenario.bounded_timers().all(|bounded| bounded != timer)
    })
}
