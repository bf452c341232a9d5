//! Translates a script, which has the words of a counterexample, into the actions with which every execution begins.
//!
//! The steps of a script are ordinary steps of the model, so properties see them and counterexamples show them.

use std::fmt::Write as _;
use std::sync::OnceLock;

use concord_search::counterexample::abbreviations::may_show;
use concord_search::digest::digest;
use concord_search::invalid::abort_check;
use concord_search::model::{Bound, SCRIPT, SCRIPT_HASH};
use concord_search::readable::visible;
use serde_json::Value;

use super::Cluster;
use super::actions::{Action, ActionOf};
use super::extension::ProtocolExtension as _;
use super::network::Packet;
use super::protocol::{Effect, Protocol};
use super::state::State;
use super::transition::Workload;

/// A script, with its translation under the cluster's current bounds.
#[derive(Debug)]
pub(super) struct Script<P: Protocol> {
    steps: Vec<String>,
    /// The number of the first steps that are taken, which a bound can lower.
    pub(super) len: usize,
    translation: OnceLock<Result<Translation<P>, String>>,
}

#[derive(Debug)]
struct Translation<P: Protocol> {
    /// The position of the script's first state among the initial ones.
    start: usize,
    actions: Vec<Action<P>>,
}

impl<P: Protocol> Script<P> {
    pub(super) fn new(steps: Vec<String>) -> Self {
        Script {
            len: steps.len(),
            steps,
            translation: OnceLock::new(),
        }
    }

    pub(super) fn printed_bounds(&self) -> Vec<(&'static str, Value)> {
        if self.steps.is_empty() {
            return Vec::new();
        }
        let hash = digest(&self.steps);
        vec![(SCRIPT, self.len.into()), (SCRIPT_HASH, hash.into())]
    }

    pub(super) fn is_used(&self) -> bool {
        self.len > 0
    }

    /// Returns to all steps, and forgets the translation, because other bounds follow.
    pub(super) fn reset(&mut self) {
        *self = Script::new(std::mem::take(&mut self.steps));
    }

    pub(super) fn bound(&mut self) -> Bound<'_> {
        Bound::by(|count| {
            let max = self.steps.len();
            let count = usize::try_from(count).ok().filter(|it| *it <= max);
            self.len = count.ok_or(format!("the script has {max} steps"))?;
            Ok(())
        })
    }
}

impl<P: Protocol> Cluster<P> {
    /// Makes every execution begin with these steps, of which there are fewer than 2¹⁶.
    #[must_use]
    #[doc(hidden)]
    pub fn with_script(self, steps: Vec<String>) -> Self {
        let script = Script::new(steps);
        Cluster { script, ..self }
    }

    /// Returns whether each step of the script is possible and unambiguous.
    #[must_use]
    #[doc(hidden)]
    pub fn can_follow_script(&self) -> bool {
        self.translation().is_ok()
    }

    /// Returns the state in which the script begins, or aborts the check.
    pub(super) fn scripted_start(&self) -> State<P> {
        let Translation { start, actions } =
            self.translation().unwrap_or_else(|why| abort_check(why));
        let mut state = self.unscripted_starts().swap_remove(*start);
        state.schedule.scripted = actions.len() as u16;
        state
    }

    /// Returns the only action of a [scripted](State::is_scripted) state.
    pub(super) fn scripted_action(&self, state: &State<P>) -> &Action<P> {
        let translation = self.translation().expect("the script has a first state");
        &translation.actions[translation.actions.len() - usize::from(state.schedule.scripted)]
    }

    fn translation(&self) -> Result<&Translation<P>, &String> {
        self.script
            .translation
            .get_or_init(|| self.translate())
            .as_ref()
    }

    fn translate(&self) -> Result<Translation<P>, String> {
        let steps = &self.script.steps[..self.script.len];
        let mut starts = self.unscripted_starts();
        // Only a counterexample in which a crash cuts a first start short has steps for the starts.
        let is_begun_in = |state| {
            steps
                .first()
                .is_some_and(|step| self.select(state, step, &[]).is_ok())
        };
        let start = starts.iter().position(is_begun_in).unwrap_or(0);
        let mut state = starts.swap_remove(start);
        // No timer waits for its messages in a scripted state.
        state.schedule.scripted = 1;
        let mut sent = state.network.packets().to_vec();
        let mut actions = Vec::new();
        for (number, step) in (1..).zip(steps) {
            // The failure is the result of the check, and may be what keeps the next step from being possible.
            if self.protocol.extension().has_ended(&state) {
                break;
            }
            let action = self.select(&state, step, &sent);
            let action = action.map_err(|why| {
                format!("step {number} of the script, `{}`, {why}", visible(step))
            })?;
            sent.extend(self.sent_by(&state, &action));
            let next = self.execute_in(&state, &action, Workload::Programs);
            state = next.expect("the action is enabled");
            actions.push(action);
        }
        Ok(Translation { start, actions })
    }

    fn sent_by(&self, state: &State<P>, action: &Action<P>) -> Vec<Packet<P::Message>> {
        let Some(step) = self.step(state, action.step()) else {
            return Vec::new();
        };
        let from = step.node as u8;
        let packets = step.effects.into_iter().filter_map(|effect| match effect {
            Effect::Send { to, message } => Some(Packet {
                to: to as u8,
                from,
                message,
            }),
            _ => None,
        });
        packets.collect()
    }

    /// Returns the action that a step names. `sent` has the messages so far, in the order of sending.
    fn select(
        &self,
        state: &State<P>,
        step: &str,
        sent: &[Packet<P::Message>],
    ) -> Result<Action<P>, String> {
        let mut possible = Vec::new();
        self.all_actions(state, &mut possible);
        possible.sort_by_key(|action| {
            packet(action).and_then(|it| sent.iter().rposition(|other| *other == it))
        });
        let (words, choice) = split_choice(step);
        let is_whole = |action: &Action<P>| action.step() == action;
        // Without these ranks, every delivery would be ambiguous, because a crash can cut it short.
        let rank = |action: &Action<P>| {
            let texts = [self.full_text(state, action), self.text(action)];
            let is_printed = texts.iter().any(|text| may_show(words, text));
            // The end of such a text, such as `to a`, must not pass for the node of a whole step.
            let may_omit = is_whole(action) || words.contains(", ");
            let is_named =
                is_printed || may_omit && texts.iter().any(|text| abbreviates(words, text));
            let is_exact = texts.iter().any(|text| text == words);
            is_named.then_some((!is_exact, !is_printed, !is_whole(action)))
        };
        let best = possible.iter().filter_map(rank).min();
        let matches = best.map(|_| Vec::from_iter(possible.iter().filter(|it| rank(it) == best)));
        let Some(matches) = matches else {
            let mut why =
                "is impossible; within the scenario's calls and faults, the possible steps are:"
                    .to_owned();
            for action in possible.iter().filter(|it| is_whole(it)) {
                let _ = write!(why, "\n  {}", visible(&self.full_text(state, action)));
            }
            return Err(why);
        };
        let chosen = match choice {
            None => matches.first().filter(|_| matches.len() == 1),
            Some(Choice::Last) => matches.last(),
            Some(Choice::Number(number)) => matches.get(number.wrapping_sub(1)),
        };
        chosen.map(|action| (*action).clone()).ok_or_else(|| {
            let mut why = "must end in `(last)` or in the number of one of these steps, whose messages are in the order of sending:".to_owned();
            for (number, action) in (1..).zip(matches) {
                let _ = write!(why, "\n  ({number}) {}", visible(&self.full_text(state, action)));
            }
            why
        })
    }
}

/// The ending of a step that selects one of several matches.
#[derive(Clone, Copy)]
enum Choice {
    Number(usize),
    Last,
}

fn split_choice(step: &str) -> (&str, Option<Choice>) {
    let step = step.trim();
    let choice = step.strip_suffix(')').and_then(|it| it.rsplit_once(" ("));
    match choice {
        Some((words, "last")) => (words, Some(Choice::Last)),
        Some((words, number)) if let Ok(number) = number.parse() => {
            (words, Some(Choice::Number(number)))
        }
        _ => (step, None),
    }
}

/// Returns whether a text has these words, apart from one run of words after the first, such as a message.
fn abbreviates(words: &str, text: &str) -> bool {
    let words = Vec::from_iter(words.split_whitespace());
    let text = Vec::from_iter(text.split_whitespace());
    let has_gap_at = |gap| text.starts_with(&words[..gap]) && text.ends_with(&words[gap..]);
    words.len() <= text.len() && (1..=words.len()).any(has_gap_at)
}

/// Returns the message that an action delivers or removes.
fn packet<C, M: Clone, Q, T>(action: &ActionOf<C, M, Q, T>) -> Option<Packet<M>> {
    match action.step() {
        ActionOf::Deliver { to, from, message }
        | ActionOf::Duplicate { to, from, message }
        | ActionOf::Lose { to, from, message }
        | ActionOf::Drop {
            to, from, message, ..
        } => Some(Packet {
            to: *to,
            from: *from,
            message: message.clone(),
        }),
        _ => None,
    }
}
