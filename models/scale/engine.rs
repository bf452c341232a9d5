//! The large-scale simulation's schedule of operations and faults, its event loop and its verdict.

use std::ops::RangeInclusive;

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::network::{Event, Network};
use super::outcome::{Outcome, Verdict};
use super::scenario::{DEADLINE_MS, Scenario, WORKLOAD_MS};
use super::topology::permutation;

/// The number of replicas with clients. It is small, so that each writer writes repeatedly at any cluster size.
const WRITERS: usize = 8;
const DOWNTIME_MS: RangeInclusive<u64> = 1_000..=20_000;
/// The interval between convergence checks, and thus the resolution of the convergence time.
const JUDGE_EVERY_MS: u64 = 10;

/// All replicas of a system, addressed by index, and an oracle that holds the acknowledged operations.
pub(super) trait Driver: Sized {
    type Packet;
    type Timer;

    /// Whether a replica can come back with an empty disk.
    const SURVIVES_DISK_LOSS: bool;

    fn new(replicas: usize, rng: &mut ChaCha8Rng) -> Self;
    /// Starts or restarts a replica.
    fn start(&mut self, at: usize, net: &mut Network<Self>);
    /// Discards a replica's volatile state, and also its disk if `loses_disk` is set.
    fn crash(&mut self, at: usize, loses_disk: bool, net: &mut Network<Self>);
    /// Performs a client's write at a replica. Returns whether it was acknowledged.
    fn operate(&mut self, at: usize, net: &mut Network<Self>) -> bool;
    fn receive(&mut self, from: usize, at: usize, packet: Self::Packet, net: &mut Network<Self>);
    /// Handles a lost packet, which breaks the connection that carried it.
    fn lose(&mut self, _from: usize, _to: usize, _: Self::Packet, _: &mut Network<Self>) {}
    fn fire(&mut self, at: usize, timer: Self::Timer, net: &mut Network<Self>);
    /// Returns whether a replica holds exactly the oracle's value.
    fn agrees(&self, at: usize) -> bool;
    fn packet_bytes(packet: &Self::Packet) -> usize;
    fn storage_bytes(&self, at: usize) -> usize;
}

struct Engine<D: Driver> {
    driver: D,
    net: Network<D>,
    /// The number of operations that each replica acknowledged.
    acknowledged: Vec<u64>,
    /// The replica that last differed from the oracle. It usually still does, so checking it first is cheap.
    straggler: usize,
}

pub(super) fn run<D: Driver>(
    scenario: &Scenario,
    should_stop: &mut dyn FnMut(u64) -> bool,
) -> Outcome {
    let mut rng = ChaCha8Rng::seed_from_u64(scenario.seed);
    let mut engine = Engine {
        driver: D::new(scenario.replicas, &mut rng),
        net: Network::new(scenario, rng),
        acknowledged: vec![0; scenario.replicas],
        straggler: 0,
    };
    plan(scenario, &mut engine.net);
    let verdict = loop {
        let (now, event) = engine.net.advance().expect("a judgement is always pending");
        if should_stop(now) {
            break Verdict::Stopped;
        }
        if let Some(verdict) = engine.handle(now, event) {
            break verdict;
        }
    };
    let storage = (0..scenario.replicas).map(|at| engine.driver.storage_bytes(at) as u64);
    Outcome {
        verdict,
        acknowledged: engine.acknowledged.iter().sum(),
        traffic: engine.net.traffic,
        storage_bytes: storage.sum(),
        faults: engine.net.faults,
    }
}

/// Schedules all operations and faults. The last heal and the last operation coincide with the end of the workload, so
/// convergence has no head start.
fn plan<D: Driver>(scenario: &Scenario, net: &mut Network<D>) {
    for at in 0..scenario.replicas {
        net.schedule(0, Event::Start(at));
    }
    let crashes = (scenario.replicas as f64 * scenario.churn / 100.0).ceil() as usize;
    for &at in &permutation(scenario.replicas, &mut net.rng)[..crashes] {
        let crash = net.rng.random_range(0..WORKLOAD_MS);
        let restart = crash + net.rng.random_range(DOWNTIME_MS);
        net.schedule(crash, Event::Crash(at));
        net.schedule(restart.min(WORKLOAD_MS), Event::Start(at));
    }
    for nth in 1..=scenario.partitions {
        let end = WORKLOAD_MS * nth / scenario.partitions;
        net.schedule(end - WORKLOAD_MS / scenario.partitions / 2, Event::Split);
        net.schedule(end, Event::Heal);
    }
    for nth in 1..=scenario.operations {
        net.schedule(WORKLOAD_MS * nth / scenario.operations, Event::Operation);
    }
    net.schedule(WORKLOAD_MS, Event::Judge);
}

impl<D: Driver> Engine<D> {
    fn handle(&mut self, now: u64, event: Event<D>) -> Option<Verdict> {
        let Self { driver, net, .. } = self;
        match event {
            Event::Packet { from, to, packet } => match net.delivers(from, to) {
                true => driver.receive(from, to, packet, net),
                false => driver.lose(from, to, packet, net),
            },
            Event::Timer { at, life, timer } => {
                if net.hosts[at].life == life {
                    driver.fire(at, timer, net);
                }
            }
            Event::Operation => self.operate(),
            Event::Crash(at) => self.crash(at),
            Event::Start(at) => {
                net.hosts[at].is_up = true;
                driver.start(at, net);
            }
            Event::Split => net.split(),
            Event::Heal => net.heal(),
            Event::Judge => return self.judge(now - WORKLOAD_MS),
        }
        None
    }

    /// Returns every replica's index once, starting at `first` and wrapping around.
    fn round_from(&self, first: usize) -> impl Iterator<Item = usize> + use<D> {
        (first..self.net.hosts.len()).chain(0..first)
    }

    /// Performs one write at a random writer. If that replica is down, the client fails over to the next.
    fn operate(&mut self) {
        let first = self
            .net
            .rng
            .random_range(0..WRITERS.min(self.net.hosts.len()));
        if let Some(at) = self.round_from(first).find(|&at| self.net.hosts[at].is_up) {
            self.acknowledged[at] += u64::from(self.driver.operate(at, &mut self.net));
        }
    }

    fn crash(&mut self, at: usize) {
        let net = &mut self.net;
        // The disk of a writer may hold the only copy of a write, whose loss no system promises to survive.
        let loses_disk = D::SURVIVES_DISK_LOSS && self.acknowledged[at] == 0 && net.rng.random();
        net.hosts[at].is_up = false;
        net.hosts[at].life += 1;
        net.faults.crashes += 1;
        net.faults.disks_lost += u64::from(loses_disk);
        self.driver.crash(at, loses_disk, net);
    }

    fn judge(&mut self, elapsed: u64) -> Option<Verdict> {
        let mut differing = self
            .round_from(self.straggler)
            .filter(|&at| !self.driver.agrees(at));
        let Some(straggler) = differing.next() else {
            return Some(Verdict::Converged {
                convergence_ms: elapsed,
            });
        };
        if elapsed >= DEADLINE_MS {
            let differing = 1 + differing.count();
            return Some(Verdict::NotConverged { differing });
        }
        self.straggler = straggler;
        self.net.schedule(JUDGE_EVERY_MS, Event::Judge);
        None
    }
}
