//! Picks the events of one run.
//!
//! This is swarm testing (Groce et al., 2012): each run draws its own weights, so that some runs have many crashes,
//! some a single author, and some no deletions. A uniform mix rarely repeats any pattern for long enough.
//!
//! A system with timers reacts to a fault only after many routine steps, so faults at random steps rarely build on
//! each other. Half of its runs therefore *chase* its progress: they isolate the node that has just made some, and
//! inject faults only at those moments.
//!
//! A held link delays all its connections alike. Some runs therefore also *stall* one direction of one connection, which
//! later connections then overtake. With timers, that takes many calm steps, so half of those runs only *reconnect*: they
//! hold no links, and their only fault is that the opener of a connection loses it while its segments stall.
//!
//! Invariant: every enabled event has a positive weight, so every schedule is possible.

use std::ops::RangeInclusive;

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::Effect;
use super::event::{EventKind, Shape};
use crate::fingerprint::scramble;

/// The random source of a run.
pub type Random = ChaCha8Rng;

/// The weight that nearly disables an event.
const RARE: f64 = 1e-4;
/// The usual numbers of steps of a run. Short runs matter, because a later step can hide a violation.
const STEPS: [usize; 5] = [60, 120, 120, 240, 500];
/// The minimum number of drawn steps of a run that chases progress. Each isolation needs dozens.
const MIN_CHASING_STEPS: usize = 240;
/// That minimum for a run that reconnects.
const MIN_RECONNECTING_STEPS: usize = 500;
/// The number of steps for which a run that chases progress separates the only two nodes.
const PAIR_HOLD_STEPS: usize = 32;
/// One in this many runs is four times as long.
const LONG_RUNS: u32 = 16;

/// A group of enabled events of one kind, such as the deliveries on one link.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Candidate {
    pub kind: EventKind,
    pub node: u8,
    pub peer: u8,
    /// A hash that tells apart the timers of a node.
    pub label: u64,
    /// The number of messages to choose from, or the index of a timer.
    pub count: usize,
    /// The remaining number of events of this kind, if it has a maximum.
    pub budget: Option<usize>,
    /// The end of a connection at which the event happens. The two ends differ only in the lowest bit, which is 1 at the
    /// opener.
    pub end: Option<u32>,
}

impl Candidate {
    /// Creates a candidate at one node, without a budget.
    #[must_use]
    pub fn new(kind: EventKind, node: u8) -> Self {
        Candidate {
            kind,
            node,
            peer: node,
            label: 0,
            count: 1,
            budget: None,
            end: None,
        }
    }
}

/// A property of a run's mix.
#[derive(Clone, Copy)]
enum Parameter {
    /// The probability that the held links change in a step.
    Flapping,
    /// That probability after a delivery that has changed a view.
    FlappingOnChange,
    /// The probability that the weights change together with the held links.
    Phases,
    Holding,
    Kind,
    Pace,
    Author,
    Link,
    Operation,
    Order,
    Reads,
    Latency,
    /// Whether the run chases progress, and the probability that it isolates a node that has made some.
    Chasing,
    /// The probability that an end stalls in a step in which none is stalled.
    Stalling,
    /// The probability that the stalled end resumes in a step.
    Resuming,
    /// Whether a run that stalls also reconnects.
    Reconnecting,
}

/// The way in which a run selects the links whose messages wait.
#[derive(Clone, Copy)]
enum Holding {
    /// Each link with this probability.
    Links(f64),
    /// The links between two groups.
    Groups,
    /// The links of one node.
    Node,
}

/// The way in which a run places its faults. It is uniform until a timer with a duration is set.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Strategy {
    /// Faults can strike in any step.
    Uniform,
    /// The run isolates the nodes that make progress, and injects faults only at those moments.
    Chasing,
    /// The only fault is the break of a stalled connection.
    Reconnecting,
}

/// The random choices of one run.
pub struct Scheduler {
    random: Random,
    /// The seed of the run's parameters.
    mix: u64,
    /// The seed of the current weights.
    phase: u64,
    pub(crate) nodes: u8,
    /// The maximum number of steps.
    pub(crate) steps: usize,
    has_drawn_steps: bool,
    step: usize,
    /// The links whose messages wait, with one bit for each sender and receiver.
    held: u64,
    /// The end of a connection whose incoming segments wait.
    stalled: Option<u32>,
    /// The step from which a run that reconnects breaks the stalled connection.
    break_step: usize,
    /// Whether a node has made progress since the last stall began.
    has_progressed: bool,
    /// The bit mask of the nodes that have ignored a call, and have not changed since.
    ignoring: u8,
    strategy: Strategy,
    /// The step that follows the last change of the held links.
    step_after_change: usize,
    weights: Vec<f64>,
}

impl Scheduler {
    pub(crate) fn new(
        seed: u64,
        run: u64,
        nodes: RangeInclusive<u8>,
        steps: Option<usize>,
    ) -> Self {
        let mut random = Random::seed_from_u64(seed);
        random.set_stream(run);
        let factor = if random.random_ratio(1, LONG_RUNS) {
            4
        } else {
            1
        };
        // Most bugs need few nodes, and each further node dilutes the steps.
        let draws = [nodes.clone(), nodes].map(|nodes| random.random_range(nodes));
        let mix = random.random();
        let drawn_steps = factor * STEPS[random.random_range(0..STEPS.len())];
        Scheduler {
            mix,
            phase: 0,
            nodes: draws[0].min(draws[1]),
            steps: steps.unwrap_or(drawn_steps),
            has_drawn_steps: steps.is_none(),
            step: 0,
            held: 0,
            stalled: None,
            break_step: 0,
            has_progressed: false,
            ignoring: 0,
            strategy: Strategy::Uniform,
            step_after_change: 0,
            weights: Vec::new(),
            random,
        }
    }

    /// Returns the source of the choices that have no weights.
    pub fn random(&mut self) -> &mut Random {
        &mut self.random
    }

    /// Returns one of `options`, and the same one for an equal parameter and key throughout the run.
    fn parameter<T: Copy>(&self, parameter: Parameter, key: u64, options: &[T]) -> T {
        let hash = scramble(scramble(self.mix ^ parameter as u64) ^ key);
        options[(((hash >> 32) * options.len() as u64) >> 32) as usize]
    }

    /// Returns true with one of these probabilities, which is the same throughout the run.
    fn happens(&mut self, parameter: Parameter, probabilities: &[f64]) -> bool {
        let probability = self.parameter(parameter, 0, probabilities);
        self.random.random_bool(probability)
    }

    /// Returns the group of the next event, or `None` if the run ends.
    pub(crate) fn pick(&mut self, candidates: &[Candidate]) -> Option<Candidate> {
        self.step += 1;
        self.update_strategy(candidates);
        let flapping: &[f64] = if self.strategy == Strategy::Chasing {
            &[0.002]
        } else {
            &[0.01, 0.03, 0.1, 0.1, 0.15]
        };
        if self.happens(Parameter::Flapping, flapping) {
            self.flap();
        }
        // Without a third node, no progress elsewhere would ever release these links.
        let is_pair_stuck = self.strategy == Strategy::Chasing
            && self.nodes == 2
            && self.step > self.step_after_change + PAIR_HOLD_STEPS;
        if is_pair_stuck || self.strategy == Strategy::Reconnecting {
            self.held = 0;
        }
        self.update_stall(candidates);
        let mut weights = std::mem::take(&mut self.weights);
        weights.clear();
        weights.extend(candidates.iter().map(|candidate| self.share(candidate)));
        // A kind does not become more likely with the number of its candidates.
        let mut totals = [0.0; EventKind::COUNT];
        for (candidate, share) in candidates.iter().zip(&weights) {
            totals[candidate.kind as usize] += share;
        }
        for (candidate, weight) in candidates.iter().zip(&mut weights) {
            *weight *= self.weight(candidate) / totals[candidate.kind as usize].max(1.0);
        }
        let index = draw(&mut self.random, &weights);
        self.weights = weights;
        let picked = candidates[index?];
        // An end may never learn of a break, but a run with nothing else to do would always tell it.
        let is_silent = matches!(picked.kind, EventKind::Reset | EventKind::Hangup)
            && self.weight(&picked) == RARE;
        (!is_silent).then_some(picked)
    }

    /// Begins to chase or to reconnect, once the candidates show that the system has what this needs.
    fn update_strategy(&mut self, candidates: &[Candidate]) {
        let offers = |kind| candidates.iter().any(|candidate| candidate.kind == kind);
        if !offers(EventKind::Timeout) {
            return;
        }
        // Once the budget of breaks is spent, the other faults get their turn.
        let can_reconnect = offers(EventKind::Break)
            || self.strategy == Strategy::Reconnecting && self.stalled.is_some();
        let reconnects = can_reconnect
            && self.stalling() > 0.0
            && self.parameter(Parameter::Reconnecting, 0, &[false, true]);
        self.strategy = if reconnects {
            Strategy::Reconnecting
        } else {
            let strategies = [Strategy::Uniform, Strategy::Chasing];
            self.parameter(Parameter::Chasing, 1, &strategies)
        };
        let min_steps = match self.strategy {
            Strategy::Uniform => 0,
            Strategy::Chasing => MIN_CHASING_STEPS,
            Strategy::Reconnecting => MIN_RECONNECTING_STEPS,
        };
        if self.has_drawn_steps {
            self.steps = self.steps.max(min_steps);
        }
    }

    /// Records the effect of a candidate's event.
    pub(crate) fn observe(&mut self, candidate: &Candidate, effect: Effect) {
        let is_visible = effect != Effect::Invisible;
        if is_visible {
            self.ignoring &= !(1 << candidate.node);
        } else if candidate.kind == EventKind::Call {
            self.ignoring |= 1 << candidate.node;
        }
        self.has_progressed |= effect == Effect::Progress;
        if candidate.end == self.stalled {
            self.stalled = None;
        } else if candidate.kind == EventKind::Break && self.stalling() > 0.0 {
            // The node is about to reconnect, while its last segments may still be in flight.
            self.stalled = self.stalled.or(candidate.end.map(|end| end ^ 1));
        }
        // A node that has just changed is the most likely to be in a transient state.
        if self.strategy == Strategy::Chasing {
            if effect == Effect::Progress && self.happens(Parameter::Chasing, &[0.3, 1.0, 1.0]) {
                self.hold(Holding::Node, 1 << candidate.node);
            }
        } else if is_visible
            && candidate.kind == EventKind::Deliver
            && self.happens(Parameter::FlappingOnChange, &[0.1, 0.3, 0.5])
        {
            self.flap();
        }
    }

    fn stalling(&self) -> f64 {
        self.parameter(Parameter::Stalling, 0, &[0.0, 0.0, 0.0, 0.1, 0.3])
    }

    /// Stalls an end to which a segment can be delivered, or resumes it. Without connections, it draws no number.
    fn update_stall(&mut self, candidates: &[Candidate]) {
        let deliveries = candidates
            .iter()
            .filter(|candidate| candidate.kind == EventKind::Deliver);
        // Only the opener of a connection can replace it.
        let is_reconnecting = self.strategy == Strategy::Reconnecting;
        let mut ends = deliveries
            .filter_map(|candidate| candidate.end)
            .filter(|end| !is_reconnecting || end & 1 == 0);
        // Early breaks would spend the budget before the system does any work.
        let probability = if is_reconnecting && !self.has_progressed {
            0.01
        } else {
            self.stalling()
        };
        if let Some(stalled) = self.stalled {
            let resuming: &[f64] = if is_reconnecting {
                &[0.015]
            } else {
                &[0.005, 0.03]
            };
            if !ends.any(|end| end == stalled) || self.happens(Parameter::Resuming, resuming) {
                self.stalled = None;
            }
        } else if probability > 0.0 {
            let count = ends.clone().count();
            if count > 0 && self.random.random_bool(probability) {
                self.stalled = ends.nth(self.random.random_range(0..count));
                self.has_progressed = false;
                // A later break leaves more segments behind.
                let key = self.step as u64;
                self.break_step =
                    self.step + self.parameter(Parameter::Reconnecting, key, &[0, 8, 16]);
            }
        }
    }

    /// Changes the links that are held and, in some runs, the weights.
    fn flap(&mut self) {
        use Holding::{Groups, Links, Node};
        if self.happens(Parameter::Phases, &[0.0, 0.3, 0.3]) {
            self.phase = self.random.random();
        }
        let options = [Links(0.2), Links(0.4), Groups, Groups, Node, Node];
        let holding = self.parameter(Parameter::Holding, 0, &options);
        let group: u8 = match holding {
            Node => 1 << self.random.random_range(0..self.nodes),
            Groups | Links(_) => self.random.random(),
        };
        self.hold(holding, group);
    }

    /// Holds random links, or those between the bit mask `group` and the other nodes, and releases all others.
    fn hold(&mut self, holding: Holding, group: u8) {
        let before = std::mem::take(&mut self.held);
        for from in 0..self.nodes {
            for to in 0..self.nodes {
                let is_held = match holding {
                    Holding::Links(probability) => self.random.random_bool(probability),
                    Holding::Groups | Holding::Node => (group >> from ^ group >> to) & 1 == 1,
                };
                self.held |= u64::from(is_held) << (8 * from + to);
            }
        }
        if self.held != before {
            self.step_after_change = self.step + 1;
        }
    }

    /// Returns a candidate's weight relative to the others of its kind.
    fn share(&self, candidate: &Candidate) -> f64 {
        use EventKind::{Apply, Batch, Begin, Call, Deliver, Duplicate, Merge, Receive, Reply};
        let link = 8 * candidate.peer + candidate.node;
        let is_stalled = self.stalled.is_some() && candidate.end == self.stalled;
        match candidate.kind {
            // A stalled segment waits even for held links, and a fault at its end would discard it.
            Deliver if is_stalled => RARE / 10.0,
            _ if is_stalled => RARE / 100.0,
            Receive | Merge | Batch | Deliver | Duplicate | Reply => {
                // Replicas are compared when they have the same operations, which held links make rare.
                let can_wait = !matches!(candidate.kind, Receive | Merge | Batch)
                    || self.parameter(Parameter::Holding, 1, &[true, false, false]);
                if can_wait && self.held >> link & 1 == 1 {
                    return RARE;
                }
                let speeds = [0.2, 1.0, 1.0, 1.0];
                candidate.count as f64 * self.parameter(Parameter::Link, link.into(), &speeds)
            }
            Apply | Begin => {
                self.parameter(Parameter::Author, candidate.node.into(), &[0.01, 0.2, 1.0])
            }
            Call if self.ignoring >> candidate.node & 1 == 1 => 0.1,
            _ => 1.0,
        }
    }

    /// Returns the weight of a candidate's kind, relative to deliveries.
    fn weight(&self, candidate: &Candidate) -> f64 {
        use EventKind as Kind;
        if self.strategy == Strategy::Reconnecting && is_fault(candidate.kind) {
            let sender = self.stalled.map(|end| end ^ 1);
            let is_wanted = candidate.kind == Kind::Break
                && candidate.end == sender
                && self.step >= self.break_step;
            return if is_wanted { 1.0 } else { RARE };
        }
        let is_chasing_fault = self.strategy == Strategy::Chasing && is_fault(candidate.kind);
        let options: &[f64] = match candidate.kind {
            _ if is_chasing_fault && self.step != self.step_after_change => return RARE,
            Kind::Crash | Kind::LoseData if is_chasing_fault => &[RARE, 3.0, 3.0],
            _ if is_chasing_fault => &[RARE, RARE, 0.3, 3.0],
            Kind::Receive | Kind::Merge | Kind::Deliver | Kind::Reply => return 1.0,
            Kind::Clock | Kind::Settle => return 10.0,
            Kind::Apply => &[0.1, 0.5, 1.5, 20.0],
            Kind::SendState | Kind::SendDelta | Kind::Request | Kind::Session => &[0.03, 0.3, 1.0],
            Kind::Batch | Kind::Begin | Kind::Collect | Kind::Reload => &[RARE, 0.03, 0.3, 1.0],
            Kind::Commit => &[0.3, 1.0, 3.0],
            Kind::Read => &[RARE, 0.03],
            Kind::Call => &[0.05, 0.2, 0.5],
            Kind::Timer => &[0.02, 0.05, 0.1, 0.2],
            Kind::Timeout => &[0.03, 0.1, 0.3, 1.0],
            Kind::Duplicate | Kind::Lose => &[RARE, 0.01, 0.05, 0.2],
            Kind::Crash | Kind::LoseData | Kind::Partition | Kind::Break => &[RARE, 0.01, 0.05],
            Kind::BackUp => &[RARE, 0.05, 0.2, 1.0],
            Kind::Drop => &[RARE, 0.3, 3.0],
            Kind::Reset | Kind::Hangup => &[RARE, 0.03, 0.3, 3.0],
            Kind::Start => &[0.1, 1.0, 10.0],
            Kind::Heal => &[0.01, 0.03, 0.1],
        };
        let kind = candidate.kind as u64;
        let key = kind ^ candidate.label ^ self.phase;
        let weight = self.parameter(Parameter::Kind, key, options);
        let Some(budget) = candidate.budget.filter(|_| !is_chasing_fault) else {
            return weight;
        };
        // Otherwise a small budget would be spent before anything has happened.
        let rate = budget as f64 / self.steps.saturating_sub(self.step).max(1) as f64;
        weight.min(rate * self.parameter(Parameter::Pace, kind, &[2.0, 8.0, 1000.0]))
    }

    /// Returns the index of an operation, given the shape of each.
    pub fn operation(&mut self, shapes: &[Shape]) -> Option<usize> {
        let mut kinds: Vec<(Shape, usize)> = Vec::new();
        for shape in shapes {
            match kinds.iter_mut().find(|(known, _)| known == shape) {
                Some((_, count)) => *count += 1,
                None => kinds.push((*shape, 1)),
            }
        }
        let options = [0.02, 0.3, 1.0, 1.0];
        let weight = |key: u64| self.parameter(Parameter::Operation, key ^ self.phase, &options);
        // The variants of an operation share its weight, so that optional fields do not crowd out other operations.
        let offered = || kinds.iter().map(|(shape, _)| *shape);
        let bases = Vec::from_iter(offered().map(|shape| {
            offered().fold(
                shape,
                |base, other| if base.extends(other) { other } else { base },
            )
        }));
        let weights = Vec::from_iter(offered().zip(&bases).map(|(shape, base)| {
            let variants = offered().zip(&bases).filter(|(_, other)| *other == base);
            let total: f64 = variants.map(|(variant, _)| weight(!variant.hash)).sum();
            weight(base.hash) * (weight(!shape.hash) / total)
        }));
        let (shape, count) = kinds[draw(&mut self.random, &weights)?];
        let mut alike = (0..shapes.len()).filter(|index| shapes[*index] == shape);
        alike.nth(self.random.random_range(0..count))
    }

    /// Returns the index of a message among `count` on a link, oldest first.
    pub fn message(&mut self, count: usize) -> usize {
        let any = self.random.random_range(0..count);
        let usual = self.parameter(Parameter::Order, 0, &[0, any, any, count - 1]);
        if self.random.random_bool(0.9) {
            usual
        } else {
            any
        }
    }

    /// Returns whether the read after an input is skipped. A run uses one of the probabilities.
    pub fn skips_read(&mut self, probabilities: &[f64]) -> bool {
        self.happens(Parameter::Reads, probabilities)
    }

    /// Returns the time before the next event, as a multiple of the system's shortest timer.
    pub fn latency(&mut self) -> f64 {
        let mean = self.parameter(Parameter::Latency, 0, &[0.001, 0.03, 0.3]);
        2.0 * mean * self.random.random::<f64>()
    }
}

/// Returns whether an event is a fault that does not follow from an earlier one.
pub(super) fn is_fault(kind: EventKind) -> bool {
    use EventKind::{Break, Crash, Duplicate, Lose, LoseData, Partition};
    matches!(
        kind,
        Break | Crash | Duplicate | Lose | LoseData | Partition
    )
}

/// Returns an index with a probability that is proportional to its weight.
fn draw(random: &mut Random, weights: &[f64]) -> Option<usize> {
    let mut rest = random.random::<f64>() * weights.iter().sum::<f64>();
    for (index, weight) in weights.iter().enumerate() {
        rest -= weight;
        if rest < 0.0 {
            return Some(index);
        }
    }
    // Rounding can leave a rest, and so can weights that are all zero.
    weights.len().checked_sub(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chasing_run_releases_the_links_of_two_nodes() {
        let timeout = Candidate::new(EventKind::Timeout, 0);
        let mut isolations = 0;
        for run in 0..32 {
            let mut scheduler = Scheduler::new(1, run, 2..=2, None);
            scheduler.pick(&[timeout]);
            scheduler.observe(&timeout, Effect::Progress);
            if scheduler.strategy != Strategy::Chasing || scheduler.held == 0 {
                continue;
            }
            isolations += 1;
            let mut held_steps = 0;
            while scheduler.held != 0 && held_steps < 10 * PAIR_HOLD_STEPS {
                scheduler.pick(&[timeout]);
                held_steps += 1;
            }
            assert!(held_steps <= 2 * PAIR_HOLD_STEPS, "seed 1, run {run}");
        }
        assert!(isolations > 0);
    }
}
