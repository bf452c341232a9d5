//! The steps that lead to the state in which a preset's search begins. Counterexamples show them, folded.

use concord_search::invalid::refuse;
use concord_search::model::Scripted;

use super::Setup;
use super::model::State;
use super::preset::{MAX_STEPS, Searched, default_step};
use crate::story::Told;

/// The length from which a run of steps is folded into one line.
const MIN_FOLDED: usize = 3;

/// The steps that precede a search. After a violation, they do nothing.
pub struct Script<'a, W> {
    pub setup: &'a Setup,
    state: &'a mut State<W>,
    /// The steps so far, if a counterexample needs their texts.
    log: Option<&'a mut Vec<Taken>>,
}

/// A step of a script.
pub(super) struct Taken {
    /// The action of a call or a fault. The protocol's steps have none, so that they are folded together.
    disturbance: Option<String>,
    step: Scripted,
}

impl<'a, W: Searched> Script<'a, W> {
    pub(super) fn new(
        setup: &'a Setup,
        state: &'a mut State<W>,
        log: Option<&'a mut Vec<Taken>>,
    ) -> Self {
        Script { setup, state, log }
    }

    /// Returns the world after the steps so far.
    pub fn world(&self) -> &W {
        &self.state.world
    }

    /// Takes an enabled action.
    pub fn take(&mut self, action: W::Action) {
        if self.state.has_ended() {
            return;
        }
        let Some(log) = self.log.as_mut().filter(|_| !W::is_choice(&action)) else {
            return self.state.step(self.setup, action);
        };
        let is_protocol = W::PROTOCOL.contains(&W::kind(&action));
        let disturbance = (!is_protocol).then(|| format!("{action:?}"));
        let text = self.state.world.describe(&action);
        let text = text.unwrap_or_else(|| action.to_string());
        let told = Told::of(|| self.state.step(self.setup, action));
        log.push(Taken {
            disturbance,
            step: Scripted {
                text: told.text(text),
                inner: told.inner,
            },
        });
    }

    /// Takes an action that the state may not allow. If it is not enabled, this refuses the check, because the search
    /// would start from another state than its restriction says.
    pub fn take_checked(&mut self, action: W::Action, is_enabled: bool) {
        if !is_enabled && !self.state.has_ended() {
            refuse(format_args!(
                "under these bounds, the script that precedes the search cannot take the step: {action}"
            ));
        }
        self.take(action);
    }

    /// Runs the protocol in its default order until the system is quiet.
    pub fn settle(&mut self) {
        // If the exchange is endless, the search goes on with it and reports that.
        for _ in 0..MAX_STEPS {
            match default_step(self.world(), true) {
                Some(action) if !self.state.has_ended() => self.take(action),
                _ => break,
            }
        }
    }
}

/// Folds each long run of the protocol's steps, and each long run of one call or fault, into one step.
pub(super) fn folded(taken: &[Taken]) -> Vec<Scripted> {
    let mut steps = Vec::new();
    for run in taken.chunk_by(|one, next| one.disturbance == next.disturbance) {
        if run.len() < MIN_FOLDED {
            steps.extend(run.iter().map(|it| it.step.clone()));
            continue;
        }
        let text = match run[0].disturbance {
            Some(_) => format!(
                "{}, and this is repeated {} times",
                run[0].step.text,
                run.len() - 1
            ),
            None => format!("the protocol takes {} steps", run.len()),
        };
        let inner = run.iter().flat_map(|Taken { step, .. }| {
            let nested = step.inner.iter().map(|text| format!("› {text}"));
            [step.text.clone()].into_iter().chain(nested)
        });
        steps.push(Scripted {
            text,
            inner: inner.collect(),
        });
    }
    steps
}
