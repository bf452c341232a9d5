//! Tells a livelock from a wait for a deadline that a machine polls between its heartbeats.
//!
//! Such a deadline has no timer, so only a skip of the time reveals it. But a skip also triggers watchdogs, whose
//! recovery can end a real hang. The first skip is therefore a control: it only doubles the time of the fair steps, and
//! if that helps, a replay without the skip decides. If only a longer skip helps, a watchdog is an unlikely cause, and
//! the walk is undecided.

use std::sync::Arc;

use concord_checker::checker::catch_mistake;
use concord_checker::simulator::{
    Event, EventKind, Execution as _, Matching, Random, Scope, Setup,
};
use rand::SeedableRng as _;
use serde_json::Map;

use super::execution::{Cluster, MAX_TIME};

/// The lengths of the skips after the control, as multiples of the time that the fair steps have covered.
const LONG_SKIPS: [u64; 3] = [8, 64, 512];
/// The minimum number of steps in which the nodes can react to a skip.
const MIN_REACTION_STEPS: usize = 256;
/// The maximum number of timeouts for which the control holds back all messages.
const MAX_WAKING_TIMEOUTS: usize = 32;

impl Cluster {
    /// Returns the liveness properties that more time does not fulfil, after `limit` fair steps. The log stays as it is.
    pub(super) fn probe_deadlines(&mut self, limit: usize) -> Vec<&'static str> {
        let log = self.log.clone();
        let events = std::mem::take(&mut self.events);
        let covered = self.fair_time();
        let reaction = MIN_REACTION_STEPS.max(limit / 8);
        let mut unmet = Vec::from_iter(self.unmet_goals().map(|(property, _)| property.name()));
        // A skip can make a node exceed the limits of a step, which leaves the suspicion as it is.
        let _ = catch_mistake(|| {
            let mut after_control = unmet.clone();
            self.pause(covered);
            self.wake_nodes();
            self.pursue(&mut after_control, reaction);
            if after_control != unmet {
                return self.replayed(events).pursue(&mut unmet, limit + reaction);
            }
            for factor in LONG_SKIPS {
                self.pause(covered.saturating_mul(factor));
                self.pursue(&mut unmet, reaction);
            }
        });
        self.log = log;
        unmet
    }

    /// Lets these nanoseconds pass, and postpones every timer by them.
    fn pause(&mut self, nanos: u64) {
        self.skip_time(MAX_TIME, false, nanos);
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
            let Some(mut event) = self.next_fair_event(&mut random) else {
                break;
            };
            if steps >= limit && !self.seems_settled() {
                break;
            }
            self.take(&mut event, Matching::Exact);
        }
        unmet.retain(|name| self.unmet_goals().any(|(goal, _)| goal.name() == *name));
    }

    /// Returns a new cluster that has taken these events. Its nodes replace those of this one.
    fn replayed(&self, events: Vec<Event>) -> Cluster {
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
        let mut cluster = Cluster::start(Arc::clone(&self.plan), setup);
        for mut event in events {
            if event.kind != EventKind::Clock {
                cluster.boot();
            }
            cluster.take(&mut event, Matching::Exact);
        }
        cluster
    }
}
