//! The events that are enabled in a live cluster, and the fair schedule that ends its execution.

use std::time::Duration;

use concord_search::simulator::{Candidate, Event, EventKind, Random, Scheduler, Shape, fresh};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::Workload;
use super::execution::{Cluster, Host, MAX_TIME};
use crate::cluster::Call;
use crate::json::stable_hash;
use crate::scenario::stem;

/// The units of latencies while no timer has a duration, of which each walk has one. A node that only reads the clock
/// does not tell which durations matter to it.
pub(super) const DEFAULT_PERIODS: [Duration; 4] = [
    SHORT_PERIOD,
    SHORT_PERIOD,
    Duration::from_secs(30),
    Duration::from_hours(1),
];
pub(super) const SHORT_PERIOD: Duration = Duration::from_millis(100);
/// The number of fair deliveries, beyond the backlog, after which a timer or a call gets its turn in an exchange that
/// does not end.
const MAX_TURN: usize = 64;
/// The nanoseconds for which an idle system waits if a view reads the clock. Whatever expires has done so in a year.
pub(super) const IDLE_WAIT: u64 = 365 * 24 * 3_600 * 1_000_000_000;
/// The number of fair steps between two pauses of a system whose time no timer advances. The steps between them take
/// no time, as a node with a deadline may need.
const PAUSE_INTERVAL: usize = 64;

/// Returns whether an event of this kind gives an input to a running node.
pub(super) fn is_input(kind: EventKind) -> bool {
    matches!(
        kind,
        EventKind::Call
            | EventKind::Deliver
            | EventKind::Duplicate
            | EventKind::Timer
            | EventKind::Timeout
            | EventKind::Break
            | EventKind::Reset
            | EventKind::Hangup
    )
}

impl Cluster {
    /// Returns whether faults can affect any node of a bit mask.
    pub(super) fn is_faulty(&self, nodes: u8) -> bool {
        self.plan.scenario.faulty_mask() & nodes != 0
    }

    /// Returns the groups that a partition may cut off. Every cut link must have a faulty end.
    pub(super) fn groups(&self) -> impl Iterator<Item = u8> {
        let all = u8::MAX >> (8 - self.count());
        let healthy = !self.plan.scenario.faulty_mask();
        (1..all).filter(move |group| group & healthy == 0 || !group & all & healthy == 0)
    }

    /// Appends the calls and the timers that are enabled.
    pub(super) fn add_local_candidates(&self, candidates: &mut Vec<Candidate>) {
        let earliest = self.deadline();
        for (node, host) in (0..).zip(&self.hosts) {
            candidates.extend(self.next_calls(node).next().map(|_| Candidate {
                budget: self.calls_left(),
                ..Candidate::new(EventKind::Call, node)
            }));
            for (index, timer) in host.timers().iter().enumerate() {
                let kind = timer
                    .duration
                    .map_or(EventKind::Timer, |_| EventKind::Timeout);
                candidates.extend(self.can_fire(node, timer, earliest).then(|| Candidate {
                    label: stable_hash(&stem(&timer.name)),
                    count: index,
                    ..Candidate::new(kind, node)
                }));
            }
        }
    }

    pub(super) fn add_candidates(&self, candidates: &mut Vec<Candidate>) {
        if self.is_booting() {
            for node in (0..self.count()).filter(|node| self.host(*node).starts == 0) {
                candidates.push(Candidate::new(EventKind::Clock, node));
            }
            return;
        }
        self.add_local_candidates(candidates);
        self.add_move_candidates(candidates);
        let mut add = |kind, node, peer, count| {
            let budget = self.budgets.left(kind);
            if count > 0 && budget != Some(0) {
                candidates.push(Candidate {
                    kind,
                    node,
                    peer,
                    label: 0,
                    end: None,
                    count,
                    budget,
                });
            }
        };
        let may_restore = self.budgets.left(EventKind::LoseData) != Some(0);
        for (node, host) in (0..).zip(&self.hosts) {
            let is_faulty = self.is_faulty(1 << node);
            for (kind, is_enabled) in [
                (EventKind::Clock, self.is_new && !host.clock.is_set()),
                (EventKind::Start, !host.is_running),
                (EventKind::Read, host.is_running && host.view.is_none()),
                (EventKind::Crash, host.is_running && is_faulty),
                (EventKind::LoseData, host.is_running && is_faulty),
                (
                    EventKind::BackUp,
                    host.is_running && is_faulty && may_restore,
                ),
            ] {
                add(kind, node, node, is_enabled.into());
            }
            for peer in 0..self.count() {
                let link = self.network.link(peer, node);
                let Some(newest) = link.back() else {
                    continue;
                };
                if !self.delivers(peer, node) {
                    add(EventKind::Drop, node, peer, link.len());
                    continue;
                }
                let next = if self.plan.scenario.is_fifo() {
                    1
                } else {
                    link.len()
                };
                add(EventKind::Deliver, node, peer, next);
                add(
                    EventKind::Drop,
                    node,
                    peer,
                    self.may_be_unsent(peer, newest).into(),
                );
                if self.is_faulty(1 << node | 1 << peer) {
                    add(EventKind::Duplicate, node, peer, next);
                    add(EventKind::Lose, node, peer, link.len());
                }
            }
        }
        add(EventKind::Partition, 0, 0, self.groups().take(1).count());
        add(EventKind::Heal, 0, 0, self.network.has_cuts().into());
    }

    pub(super) fn draw_event(&self, candidate: &Candidate, scheduler: &mut Scheduler) -> Event {
        let Candidate {
            kind,
            node,
            peer,
            count,
            ..
        } = *candidate;
        let mut event = self.local_event(candidate, &mut |shapes| scheduler.operation(shapes));
        let timers = self.hosts.iter().flat_map(|host| host.clock.deadlines());
        let period = timers.filter_map(|(timer, _)| timer.duration).min();
        let unit = period.unwrap_or(self.default_period).as_nanos() as f64;
        event.time = self.now.saturating_add((scheduler.latency() * unit) as u64);
        match kind {
            _ if candidate.end.is_some() => {
                event = Event {
                    time: event.time,
                    ..self.move_event(candidate)
                };
            }
            EventKind::Deliver | EventKind::Duplicate | EventKind::Lose | EventKind::Drop => {
                let link = self.network.link(peer, node);
                // The candidate of an intact link has only the message that a crash has kept from leaving.
                let is_unsent = kind == EventKind::Drop && self.delivers(peer, node);
                let index = if is_unsent {
                    link.len() - 1
                } else {
                    scheduler.message(count)
                };
                event.peer = peer;
                event.messages.push(link[index].stamp.id);
            }
            EventKind::Partition => {
                let groups = Vec::from_iter(self.groups());
                event.group = groups.choose(scheduler.random()).copied().unwrap_or(0);
                event.is_one_way = scheduler.random().random_ratio(1, 3);
            }
            EventKind::Clock => {
                let random = scheduler.random();
                let max = self.plan.drift_ppm as i32;
                let drifts = [-max, max, random.random_range(-max..=max)];
                event.drift = drifts[random.random_range(0..drifts.len())];
                let own = self
                    .host(node)
                    .clock
                    .deadlines()
                    .iter()
                    .map(|(_, deadline)| *deadline);
                let period = period.unwrap_or(SHORT_PERIOD).as_nanos() as u64;
                event.time = random.random_range(0..=own.min().unwrap_or(period));
            }
            _ => {}
        }
        let is_input = is_input(kind);
        if is_input || kind == EventKind::Start {
            event.seed = scheduler.random().random();
        }
        event.is_unread = is_input && scheduler.skips_read(&[0.0, 0.5, 0.9, 1.0]);
        if self.plan.machine.is_some() {
            self.draw_machine_fields(&mut event, scheduler.random());
        }
        event
    }

    /// Returns the event of a candidate, with its timer or with the call that `pick` selects by its shape.
    pub(super) fn local_event(
        &self,
        candidate: &Candidate,
        pick: &mut dyn FnMut(&[Shape]) -> Option<usize>,
    ) -> Event {
        let host = self.host(candidate.node);
        let mut event = Event::new(candidate.kind, candidate.node);
        match candidate.kind {
            EventKind::Timer | EventKind::Timeout => {
                event.name = host.timers()[candidate.count]
                    .name
                    .as_deref()
                    .map(Into::into);
            }
            EventKind::Call => {
                let ops = &host.answer.status.ops;
                let body = match self.next_calls(candidate.node).next() {
                    Some((_, Call::Body(body))) => body,
                    _ => {
                        let shapes = Vec::from_iter(ops.iter().map(|op| Shape::of(op)));
                        let body = &ops[pick(&shapes).unwrap_or(0)];
                        event.name = Some(body.text().into());
                        body
                    }
                };
                if body.has_fresh() && matches!(self.plan.workload, Workload::Free(..)) {
                    // Shrinking leaves gaps among the characters of earlier calls.
                    let mut characters = (self.used_fresh.len()..).map(fresh);
                    event.fresh = characters.find(|char| !self.used_fresh.contains(char));
                }
            }
            _ => {}
        }
        event
    }

    /// Returns whether the maximum delay of a message ends before the next timer expires.
    fn messages_hold_time(&self) -> bool {
        let timers = self.hosts.iter().flat_map(|host| host.clock.deadlines());
        timers.map(|(_, deadline)| *deadline).min() > self.deadline()
    }

    /// Returns a timeout that may disturb the liveness properties, which hold, or `None` if the system has settled.
    fn calm_event(&mut self, random: &mut Random) -> Option<Event> {
        self.log.has_met_goals = true;
        let awaits_silence = self.awaits_silence();
        if self.calm_timeouts >= self.max_calm_timeouts && !awaits_silence {
            return None;
        }
        self.calm_timeouts += 1;
        let mut candidates = Vec::new();
        self.add_local_candidates(&mut candidates);
        candidates.retain(|candidate| {
            candidate.kind == EventKind::Timeout
                || candidate.kind == EventKind::Timer && awaits_silence
        });
        Some(self.local_event(candidates.choose(random)?, &mut |_| None))
    }

    /// Returns a read after a long wait, if nothing else can happen and time alone may change a view.
    fn idle_event(&self) -> Option<Event> {
        let has_timers = self.hosts.iter().any(|host| !host.timers().is_empty());
        let has_waited = self.last_wait >= IDLE_WAIT || self.now == MAX_TIME;
        if has_timers || has_waited || self.deadline().is_some() {
            return None;
        }
        let node = (0..self.count()).find(|node| self.host(*node).answer.view_reads_clock)?;
        Some(Event {
            time: self.now + IDLE_WAIT,
            ..Event::new(EventKind::Read, node)
        })
    }

    /// Returns the next fair event. Nodes may poll the clock, so time passes even if no timer has a duration.
    pub(super) fn next_fair_event(&mut self, random: &mut Random) -> Option<Event> {
        let mut event = self.pick_fair_event(random)?;
        self.record_wait();
        self.fair_steps += 1;
        let is_timed = |host: &Host| !host.clock.deadlines().is_empty();
        if self.fair_steps.is_multiple_of(PAUSE_INTERVAL) && !self.hosts.iter().any(is_timed) {
            // Each pause quadruples the time, so that a few of them reach any deadline.
            let pause = self.now.saturating_mul(3);
            let pause = pause.clamp(SHORT_PERIOD.as_nanos() as u64, IDLE_WAIT);
            event.time = event.time.max(self.now + pause);
        }
        Some(event)
    }

    /// Repairs the faults, and then delivers the oldest messages. While a liveness property does not hold, it fires
    /// random timers and makes the calls that the workload still has.
    fn pick_fair_event(&mut self, random: &mut Random) -> Option<Event> {
        let seed = random.random();
        let first = |selects: &dyn Fn(u8) -> bool, kind| {
            let node = (0..self.count()).find(|node| selects(*node))?;
            Some(Event {
                seed,
                ..Event::new(kind, node)
            })
        };
        let repair = first(&|_| self.network.has_cuts(), EventKind::Heal)
            .or_else(|| first(&|node| !self.host(node).is_running, EventKind::Start))
            .or_else(|| first(&|node| self.host(node).view.is_none(), EventKind::Read));
        if repair.is_some() {
            return repair;
        }
        let pairs = (0..self.count()).flat_map(|from| (0..self.count()).map(move |to| (from, to)));
        let fronts = pairs.filter_map(|(from, to)| {
            Some((self.network.link(from, to).front()?.stamp.id, from, to))
        });
        let fronts = fronts
            .min()
            .map(|(id, from, to)| Event::with_message(EventKind::Deliver, to, from, id));
        let moves = self.moves().into_iter().filter(|(_, it)| it.kind.is_fair());
        let fair = fronts.into_iter().chain(moves.map(|(event, _)| event));
        let oldest = fair.min_by(|one, other| one.messages.cmp(&other.messages));
        let delivery = oldest.map(|event| Event { seed, ..event });
        let backlog = self.network.backlog();
        let turn = self.turn.get_or_insert(backlog + MAX_TURN);
        if delivery.is_some() && *turn > 0 {
            *turn -= 1;
            return delivery;
        }
        self.turn = None;
        if self.unmet_goals().next().is_none() {
            return match self.calm_event(random) {
                Some(event) => Some(Event { seed, ..event }),
                None if delivery.is_none() => self.idle_event(),
                None => None,
            };
        }
        self.calm_timeouts = 0;
        // Only slow deliveries let a timer expire during an endless exchange. They may also restart it forever.
        if self.messages_hold_time() && !random.random_ratio(1, MAX_TURN as u32) {
            self.turn = Some(0);
            let time = u64::MAX;
            return delivery.map(|delivery| Event { time, ..delivery });
        }
        let mut candidates = Vec::new();
        self.add_local_candidates(&mut candidates);
        // Endless calls would keep the system from settling.
        if self.calls_left().is_none() && !self.awaits_calls() {
            candidates.retain(|candidate| candidate.kind != EventKind::Call);
        }
        let Some(candidate) = candidates.choose(random) else {
            return delivery.or_else(|| self.idle_event());
        };
        let event = self.local_event(candidate, &mut |shapes| {
            Some(random.random_range(0..shapes.len()))
        });
        Some(Event { seed, ..event })
    }
}
