//! The random choices of one walk.

use foldhash::HashSet;
use rand::distr::weighted::WeightedIndex;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::weighted::WeightedMix;
use super::{Step, WalkCoverage};
use crate::model::{Description, State};

/// The weights from which a swarm-testing walk draws one for each action kind. The first nearly disables the kind.
const WEIGHTS: [f64; 4] = [1e-4, 0.1, 1.0, 1.0];

/// The policy by which a random walk chooses actions. Walks rotate through four policies: uniform, swarm testing
/// (random weights per action kind), coverage-guided, and both.
pub struct Policy<'a> {
    random: ChaCha8Rng,
    /// The walk's own weight for each action kind, if it uses swarm testing. Some walks then have many crashes and no
    /// losses.
    mix: Option<Vec<(u16, f64)>>,
    /// The coverage so far, if the walk is guided: it prefers action kinds that rarely followed its last step.
    guide: Option<&'a WalkCoverage>,
    /// The replacement for those four policies, if the user has given the action kinds weights.
    weighted: Option<WeightedMix<'a>>,
}

impl<'a> Policy<'a> {
    /// Creates the policy of the walk with this number.
    pub fn new(seed: u64, number: u64, covered: &'a WalkCoverage) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        random.set_stream(number);
        Policy {
            random,
            mix: (number & 1 == 1).then(Vec::new),
            guide: (number & 2 == 2).then_some(covered),
            weighted: None,
        }
    }

    /// Draws the action kinds by these weights, which are indexed by kind.
    pub fn set_weights(&mut self, weights: &'a [u32]) {
        self.weighted = Some(WeightedMix::new(weights, &mut self.random));
    }

    /// Returns the number of random steps of the walk.
    pub fn length(&mut self, depth: usize) -> usize {
        if self.weighted.is_none() {
            return depth;
        }
        // Short walks matter, because a later restart or write can repair a divergence.
        self.random.random_range(depth.div_ceil(8)..=depth)
    }

    /// Draws an initial state, and returns it with its index.
    pub fn start(&mut self, initial: &[State]) -> Option<(usize, State)> {
        self.draw(&mut vec![1.0; initial.len()], |choice| {
            Some((choice, initial[choice].clone()))
        })
    }

    /// Draws an enabled action of `state`, which an action of the kind `last` has led to.
    pub fn step(
        &mut self,
        model: &Description<'_>,
        state: &State,
        last: Option<u16>,
    ) -> Option<Step> {
        let actions = model.listed(state);
        if let Some(mix) = &mut self.weighted {
            return mix.step(model, state, &actions, &mut self.random);
        }
        let mut weights = Vec::with_capacity(actions.len());
        for action in &actions {
            weights.push(self.weight(last, model.listed_kind(action)));
        }
        self.draw(&mut weights, |choice| {
            Step::take(model, state, &actions, choice)
        })
    }

    /// Draws the index of a state that has also occurred earlier, given the hashes of a walk's states.
    pub fn revisit(&mut self, hashes: &[u64]) -> Option<usize> {
        let mut visited = HashSet::default();
        let mut revisits = Vec::new();
        for (index, hash) in hashes.iter().enumerate() {
            if !visited.insert(*hash) {
                revisits.push(index);
            }
        }
        revisits.choose(&mut self.random).copied()
    }

    fn weight(&mut self, last: Option<u16>, kind: u16) -> f64 {
        let times = self
            .guide
            .zip(last)
            .map_or(0, |(covered, last)| covered.times([last, kind]));
        self.share(kind) / (1.0 + times as f64).sqrt()
    }

    fn share(&mut self, kind: u16) -> f64 {
        let Some(mix) = &mut self.mix else {
            return 1.0;
        };
        if let Some((_, weight)) = mix.iter().find(|(known, _)| *known == kind) {
            return *weight;
        }
        let weight = WEIGHTS[self.random.random_range(0..WEIGHTS.len())];
        mix.push((kind, weight));
        weight
    }

    /// Draws indices by weight, without replacement, until `attempt` returns `Some` or none are left.
    fn draw<T>(&mut self, weights: &mut [f64], attempt: impl Fn(usize) -> Option<T>) -> Option<T> {
        loop {
            let choice = self.random.sample(WeightedIndex::new(&*weights).ok()?);
            match attempt(choice) {
                Some(result) => return Some(result),
                None => weights[choice] = 0.0,
            }
        }
    }
}
