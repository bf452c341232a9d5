//! Turns the failure of a live walk into a counterexample, which no timeout and no interrupt may lose.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use concord_search::counterexample::explanation::Saved;
use concord_search::invalid::{catch_mistake, refuse};
use concord_search::limits::{Clock, Notice, Observer, Provisional, Stop};
use concord_search::model::Description;
use concord_search::readable::visible;
use concord_search::simulator::run::{Script, System};
use concord_search::simulator::shrink::{Supervisor, complete, shrink};
use concord_search::time::Deadline;

use super::campaign::{FirstFailure, isolated, join, spawn};
use super::recording;
use crate::engine::findings::Job;

/// The time after which the best script so far is reported. Most shrinking ends sooner, and recording a long script
/// would then cost more than the shrinking.
const REPORT_DELAY: Duration = Duration::from_secs(1);
/// The minimum of that time for a liveness property, in durations of the walk. The report repeats all its fair steps.
const REPORT_DELAY_WALKS: u32 = 8;

const OUT_OF_TIME: &str = "the time has ended the shrinking, so a shorter counterexample may exist";

/// The shrinking of one failure.
pub(super) struct Shrinking<'a> {
    pub(super) model: &'a Description<'a>,
    pub(super) job: Job<'a>,
    pub(super) system: &'a System<'a>,
    pub(super) failure: &'a FirstFailure,
    /// The number of earlier counterexamples to the same property.
    pub(super) earlier: usize,
    pub(super) clock: &'a Clock<'a>,
    /// The end of the attempts.
    pub(super) deadline: Deadline<'a>,
    pub(super) best: Mutex<Option<Script>>,
    /// The counterexamples of the livelocks that a recording has confirmed.
    pub(super) recorded: Mutex<Vec<(Script, Saved)>>,
}

impl Shrinking<'_> {
    /// Returns the counterexample. Unwinds if the failure does not recur.
    pub(super) fn run(&self, observer: &dyn Observer) -> Saved {
        let FirstFailure { walk, witness } = self.failure;
        // Without time for attempts, the recording is the only replay, and confirms the failure.
        if walk.is_slow()
            && self.deadline.has_passed()
            && let Ok(saved) = catch_mistake(|| {
                self.save(&isolated(|| self.confirmed(Some(walk.script_of(witness)))))
            })
        {
            observer.notice(&Notice::Hint(OUT_OF_TIME.to_owned()));
            return saved;
        }
        let delay = if witness.is_liveness {
            REPORT_DELAY.max(walk.duration * REPORT_DELAY_WALKS)
        } else {
            REPORT_DELAY
        };
        let (running, ended) = mpsc::channel::<()>();
        let shrunk = thread::scope(|scope| {
            let shrinker = spawn(scope, move || {
                let _running = running;
                let script = catch_mistake(|| shrink(self.system, &walk.script, witness, self));
                script.map(|script| self.confirmed(script))
            });
            // The shrinker meets any error of this report too.
            if ended.recv_timeout(delay) == Err(RecvTimeoutError::Timeout)
                && !self.should_stop()
                && let Ok(saved) = catch_mistake(|| self.save(&self.best_so_far()))
            {
                observer.notice(&self.notice(&saved));
            }
            catch_mistake(|| join(shrinker))
        });
        let script = match shrunk {
            Ok(Ok(script)) => script,
            // The interrupt has ended the shrinker's wait for a child process. A new thread gets a new one.
            Ok(Err(_)) | Err(_) if self.is_interrupted() => self.best_so_far(),
            // A child process has exited or hangs in an attempt.
            Ok(Err(error)) => {
                let hint = format!("the shrinking has ended early: {error}");
                observer.notice(&Notice::Hint(hint));
                self.best_so_far()
            }
            Err(error) => refuse(error),
        };
        if !self.is_interrupted() && self.deadline.has_passed() {
            observer.notice(&Notice::Hint(OUT_OF_TIME.to_owned()));
        }
        self.save(&script)
    }

    fn is_interrupted(&self) -> bool {
        self.clock.stop() == Some(Stop::Interrupt)
    }

    fn best(&self) -> MutexGuard<'_, Option<Script>> {
        self.best.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn recorded(&self) -> MutexGuard<'_, Vec<(Script, Saved)>> {
        self.recorded.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn best_so_far(&self) -> Script {
        let FirstFailure { walk, witness } = self.failure;
        let best = self.best().clone();
        isolated(|| {
            self.confirmed(complete(
                self.system,
                &walk.script,
                witness,
                best.as_ref(),
                self,
            ))
        })
    }

    fn confirmed(&self, script: Option<Script>) -> Script {
        let FirstFailure { walk, witness } = self.failure;
        let script = script.unwrap_or_else(|| {
            recording::refuse_unrepeatable(self.system, walk, &witness.failure.text)
        });
        self.system.confirm(&script);
        script
    }

    /// Returns the counterexample of a script. Unwinds unless it violates the property on new nodes.
    fn save(&self, script: &Script) -> Saved {
        if let Some((_, saved)) = self.recorded().iter().find(|(known, _)| known == script) {
            return saved.clone();
        }
        let FirstFailure { walk, witness } = self.failure;
        let property = witness.failure.cause.property;
        let saved = recording::save(self.model, self.system, self.job, script, property);
        saved.unwrap_or_else(|others| {
            // Only a recording asks for the states, which a node may be unable to give.
            if let Some(other) = others.first() {
                refuse(format_args!(
                    "no verdict: `{property}` is violated, but repeating those steps with all states shown fails first: {}",
                    other.text
                ));
            }
            recording::refuse_unrepeatable(self.system, walk, &format!("`{property}` is violated"))
        })
    }

    fn notice(&self, saved: &Saved) -> Notice {
        let mut provisional = Provisional::of(saved, self.earlier);
        if let Some(cause) = saved
            .explanation
            .as_ref()
            .and_then(|it| it.cause.lines().next())
        {
            provisional.summary += &format!(" ({})", visible(cause));
        }
        Notice::Shrinking(provisional)
    }
}

impl Supervisor for Shrinking<'_> {
    fn should_stop(&self) -> bool {
        self.is_interrupted() || self.deadline.has_passed()
    }

    fn confirm_livelock(&self, script: &Script) -> bool {
        let property = self.failure.witness.failure.cause.property;
        let Ok(saved) = recording::save(self.model, self.system, self.job, script, property) else {
            return false;
        };
        self.recorded().push((script.clone(), saved));
        true
    }

    fn improved(&self, script: &Script) {
        *self.best() = Some(script.clone());
    }
}
