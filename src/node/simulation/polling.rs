//! Tells a livelock from a wait for a deadline that the ticks of a machine poll.
//!
//! Such a deadline has no timer, so only a skip of the time reveals it. But a skip also triggers watchdogs, whose
//! recovery can end a real hang. The first skip is therefore a control: it only doubles the time of the fair steps, and
//! if that helps, a replay without the skip decides. If only a longer skip helps, a watchdog is an unlikely cause, and
//! the walk is undecided.

use std::sync::Arc;

use concord_search::invalid::catch_mistake;
use concord_search::simulator::run::{Run, Script};
use concord_search::simulator::{EventKind, Execution as _, Matching, Random, Scope, Setup};
use rand::SeedableRng as _;
use serde_json::Map;

use super::execution::Cluster;

/// The lengths of the skips after the control, as multiples of the time that the fair steps have covered.
const LONG_SKIPS: [u64; 3] = [8, 64, 512];
/// The minimum number of steps in which the nodes can react to a skip.
const MIN_REACTION_STEPS: usize = 256;
/// The maximum number of timeouts for which a skip holds back all messages.
const MAX_WAKING_TIMEOUTS: usize = 32;

impl Cluster {
    /// Returns whether a machine has used up the fair steps. The short attempts of the shrinker do not count,
    /// because its result is confirmed with all of them.
    pub(super) fn may_poll_deadline(&self) -> bool {
        self.plan.machine.is_some() && self.fair_steps >= self.plan.settle_steps()
    }

    /// Removes the liveness properties that more time fulfils from `unmet`, after a script that ends with `limit` fair
    /// steps. The log stays as it is. Fails if a skip makes a node exceed the limits of a step.
    pub(super) fn probe_deadlines(
        &mut self,
        script: &Script,
        limit: usize,
        unmet: &mut Vec<&'static str>,
    ) -> Result<(), String> {
        let log = self.log.clone();
        let covered = self.fair_time();
        let reaction = MIN_REACTION_STEPS.max(limit / 8);
        let result = catch_mistake(|| {
            let mut after_control = unmet.clone();
            self.pause(covered);
            self.wake_nodes();
            self.pursue(&mut after_control, reaction);
            if after_control != *unmet {
                return self.replayed(script).pursue(unmet, limit + reaction);
            }
            for count in LONG_SKIPS {
                if !unmet.is_empty() {
                    self.pause_repeatedly(covered, count);
                    self.pursue(unmet, reaction);
                }
            }
        });
        self.log = log;
        // The further lines list the node's inputs.
        result.map_err(|error| error.to_string().lines().take(1).collect())
    }

    /// Pauses `count` times, and lets the nodes tick in between, because they may make up for every skipped tick.
    /// Once they send, one pause covers the rest: the messages would otherwise pile up.
    fn pause_repeatedly(&mut self, nanos: u64, count: u64) {
        for left in (1..=count).rev() {
            if !self.network.is_quiet() {
                return self.pause(nanos.saturating_mul(left));
            }
            self.pause(nanos);
            self.wake_nodes();
        }
    }

    /// Fires timers until each node has had one. A heartbeat that arrived first would keep a watchdog out of the control.
    fn wake_nodes(&mut self) {
        let mut asleep = u8::MAX >> (8 - self.count());
        for _ in 0..MAX_WAKING_TIMEOUTS {
            if asleep == 0 || self.log.has_ended {
                return;
            }
            let mut candidates = Vec::new();
            self.add_local_candidates(&mut candidates);
            candidates.retain(|candidate| candidate.kind == EventKind::Timeout);
            let Some(candidate) = candidates.first() else {
                return;
            };
            asleep &= !(1 << candidate.node);
            self.take(
                &mut self.local_event(candidate, &mut |_| None),
                Matching::Exact,
            );
        }
    }

    /// Takes about `limit` fair steps, and removes the properties that then hold from `unmet`.
    fn pursue(&mut self, unmet: &mut Vec<&'static str>, limit: usize) {
        let mut random = Random::seed_from_u64(0);
        for steps in 0.. {
            if unmet.is_empty() || self.log.has_ended {
                return;
            }
            let Some(mut event) = self.next_event_within(limit, steps, &mut random) else {
                break;
            };
            self.take(&mut event, Matching::Exact);
        }
        unmet.retain(|name| self.unmet_goals().any(|(goal, _)| goal.name() == *name));
    }

    /// Returns a new cluster that has run a script. Its nodes replace those of this one.
    fn replayed(&self, script: &Script) -> Box<Cluster> {
        let scope = Scope {
            bounds: Map::new(),
            fixed: Vec::new(),
            properties: self.properties.clone(),
        };
        let setup = Setup {
            scope: &scope,
            nodes: self.count(),
            seed: self.seed,
            purpose: self.purpose,
        };
        let cluster = Cluster::start(Arc::clone(&self.plan), setup);
        let mut run = Run::new(script, Box::new(cluster));
        for event in &script.events {
            run.take(event.clone(), Matching::Exact);
        }
        run.execution
    }
}
