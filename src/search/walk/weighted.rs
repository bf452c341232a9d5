//! Swarm testing around weights that the user has given to the action kinds.
//!
//! A step draws a kind first and then one of its actions, so that a kind with many arguments does not crowd out the
//! others. Every enabled action keeps a positive probability, unless its weight is zero.

use foldhash::HashMap;
use rand::RngExt as _;
use rand::distr::weighted::WeightedIndex;
use rand_chacha::ChaCha8Rng;

use super::Step;
use crate::fairness::Instance;
use crate::model::{Action, Description, State};

/// The percentages of its weight that a kind can get, if that weight is at least the average.
const COMMON_PERCENTAGES: [u64; 6] = [10, 50, 100, 100, 100, 300];
/// The percentages for the other kinds. These are mostly faults, and one fault can hide the effect of another.
const RARE_PERCENTAGES: [u64; 6] = [1, 1, 50, 100, 200, 600];
/// The average numbers of steps after which a walk changes its slow instances.
const PHASE_STEPS: [u32; 3] = [20, 80, 400];
/// The percentages of the fairness instances that are slow.
const SLOW_PERCENTAGES: [u32; 3] = [0, 15, 40];
/// A slow instance is taken once in this many draws.
const SLOWDOWN: u32 = 50;

/// The weights of one walk.
pub(super) struct WeightedMix<'a> {
    declared: &'a [u32],
    /// The weight of each kind in the current phase.
    weights: Vec<u64>,
    phase_steps: u32,
    slow_percentage: u32,
    /// Whether each fairness instance, such as the deliveries on one link, is slow in the current phase.
    is_slow: HashMap<Instance, bool>,
}

impl<'a> WeightedMix<'a> {
    pub(super) fn new(declared: &'a [u32], random: &mut ChaCha8Rng) -> Self {
        WeightedMix {
            declared,
            weights: scaled(declared, random),
            phase_steps: pick(&PHASE_STEPS, random),
            slow_percentage: pick(&SLOW_PERCENTAGES, random),
            is_slow: HashMap::default(),
        }
    }

    pub(super) fn step(
        &mut self,
        model: &Description<'_>,
        state: &State,
        actions: &[Action],
        random: &mut ChaCha8Rng,
    ) -> Option<Step> {
        if random.random_ratio(1, self.phase_steps) {
            self.is_slow.clear();
            if random.random() {
                self.weights = scaled(self.declared, random);
            }
        }
        let listed = actions
            .iter()
            .enumerate()
            .filter(|(_, action)| !matches!(action, Action::Stutter));
        let mut candidates = Vec::from_iter(
            listed.map(|(choice, action)| (choice, usize::from(model.listed_kind(action)))),
        );
        loop {
            let position = self.draw(&candidates, random)?;
            let (choice, _) = candidates[position];
            let instance = model.listed_instance(state, &actions[choice]);
            if instance.is_some_and(|instance| self.postpones(instance, random)) {
                continue;
            }
            if let Some(step) = Step::take(model, state, actions, choice) {
                return Some(step);
            }
            candidates.swap_remove(position);
        }
    }

    /// Draws the position of a candidate, which is the index of an action with that of its kind.
    fn draw(&self, candidates: &[(usize, usize)], random: &mut ChaCha8Rng) -> Option<usize> {
        let mut counts = vec![0; self.weights.len()];
        for (_, kind) in candidates {
            counts[*kind] += 1;
        }
        let offered = counts
            .iter()
            .zip(&self.weights)
            .map(|(count, weight)| u64::from(*count > 0) * weight);
        let kind = random.sample(WeightedIndex::new(offered).ok()?);
        let mut positions =
            (0..candidates.len()).filter(|position| candidates[*position].1 == kind);
        positions.nth(random.random_range(0..counts[kind]))
    }

    fn postpones(&mut self, instance: Instance, random: &mut ChaCha8Rng) -> bool {
        let entry = self.is_slow.entry(instance);
        let is_slow = *entry.or_insert_with(|| random.random_ratio(self.slow_percentage, 100));
        is_slow && !random.random_ratio(1, SLOWDOWN)
    }
}

/// Multiplies each weight by a random percentage.
fn scaled(declared: &[u32], random: &mut ChaCha8Rng) -> Vec<u64> {
    let mut weights = Vec::from_iter(declared.iter().copied().map(u64::from));
    let average = weights.iter().sum::<u64>() / weights.len() as u64;
    for weight in &mut weights {
        let percentages = if *weight >= average {
            &COMMON_PERCENTAGES
        } else {
            &RARE_PERCENTAGES
        };
        *weight *= pick(percentages, random);
    }
    weights
}

fn pick<T: Copy>(values: &[T], random: &mut ChaCha8Rng) -> T {
    values[random.random_range(0..values.len())]
}
