//! The simulated clock, and the queue of pending packets and timers.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use super::engine::Driver;
use super::outcome::{Faults, Traffic};
use super::scenario::Scenario;
use super::topology::permutation;

/// The latency between a replica and the backbone. It is fixed for each replica, so every link is FIFO.
const LATENCY_MS: RangeInclusive<u64> = 5..=50;

pub(super) enum Event<D: Driver> {
    Packet {
        from: usize,
        to: usize,
        packet: D::Packet,
    },
    Timer {
        at: usize,
        life: u32,
        timer: D::Timer,
    },
    Operation,
    Crash(usize),
    Start(usize),
    Split,
    Heal,
    /// Checks convergence by comparing every replica with the oracle.
    Judge,
}

pub(super) struct Host {
    pub(super) is_up: bool,
    /// The number of crashes so far. Timers of an earlier incarnation do not fire.
    pub(super) life: u32,
    side: bool,
    latency: u64,
}

pub(super) struct Network<D: Driver> {
    pub(super) rng: ChaCha8Rng,
    pub(super) hosts: Vec<Host>,
    pub(super) traffic: Traffic,
    pub(super) faults: Faults,
    loss: f64,
    now: u64,
    /// The pending events by due time in milliseconds, then in scheduling order.
    events: BTreeMap<u64, VecDeque<Event<D>>>,
}

impl<D: Driver> Network<D> {
    pub(super) fn new(scenario: &Scenario, mut rng: ChaCha8Rng) -> Self {
        let host = |_| Host {
            is_up: false,
            life: 0,
            side: false,
            latency: rng.random_range(LATENCY_MS),
        };
        Self {
            hosts: (0..scenario.replicas).map(host).collect(),
            rng,
            traffic: Traffic::default(),
            faults: Faults::default(),
            loss: scenario.loss / 100.0,
            now: 0,
            events: BTreeMap::new(),
        }
    }

    pub(super) fn schedule(&mut self, delay: u64, event: Event<D>) {
        self.events
            .entry(self.now + delay)
            .or_default()
            .push_back(event);
    }

    /// Advances the clock to the next event, and returns its time and the event.
    pub(super) fn advance(&mut self) -> Option<(u64, Event<D>)> {
        let mut due = self.events.first_entry()?;
        self.now = *due.key();
        let event = due.get_mut().pop_front()?;
        if due.get().is_empty() {
            due.remove();
        }
        Some((self.now, event))
    }

    pub(super) fn send(&mut self, from: usize, to: usize, packet: D::Packet) {
        self.traffic.packets += 1;
        self.traffic.bytes += D::packet_bytes(&packet) as u64;
        let latency = self.hosts[from].latency + self.hosts[to].latency;
        self.schedule(latency, Event::Packet { from, to, packet });
    }

    pub(super) fn set_timer(&mut self, at: usize, delay: u64, timer: D::Timer) {
        let life = self.hosts[at].life;
        self.schedule(delay, Event::Timer { at, life, timer });
    }

    /// Sets a timer to a random time within 30 % of `delay`, so that replicas do not act in lockstep.
    pub(super) fn set_jittered_timer(&mut self, at: usize, delay: u64, timer: D::Timer) {
        let delay = self.rng.random_range(delay * 7 / 10..=delay * 13 / 10);
        self.set_timer(at, delay, timer);
    }

    /// Returns whether `from` could open a connection to `to` now.
    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        self.hosts[to].is_up && self.hosts[from].side == self.hosts[to].side
    }

    /// Returns whether a packet that is due reaches its receiver. Counts it if it is lost or blocked by a partition.
    pub(super) fn delivers(&mut self, from: usize, to: usize) -> bool {
        if !self.reaches(from, to) {
            self.faults.packets_cut += u64::from(self.hosts[to].is_up);
            return false;
        }
        let is_lost = self.rng.random_bool(self.loss);
        self.faults.packets_lost += u64::from(is_lost);
        !is_lost
    }

    pub(super) fn split(&mut self) {
        let ranks = permutation(self.hosts.len(), &mut self.rng);
        for (host, rank) in self.hosts.iter_mut().zip(ranks) {
            host.side = rank % 2 == 0;
        }
    }

    pub(super) fn heal(&mut self) {
        for host in &mut self.hosts {
            host.side = false;
        }
    }
}
