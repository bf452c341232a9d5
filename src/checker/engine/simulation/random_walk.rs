//! One random walk, and its policy for choosing actions.

use concord_search::frontier::StateSpace as _;
use concord_search::limits::Clock;
use concord_search::model::Description;
use rand::distr::weighted::WeightedIndex;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::coverage::WalkCoverage;

/// The weights from which a swarm-testing walk draws one for each action kind. The first nearly disables the kind.
const WEIGHTS: [f64; 4] = [1e-4, 0.1, 1.0, 1.0];

/// A completed random walk.
#[derive(Default)]
pub(super) struct RandomWalk {
    /// The index of the initial state, then the index of each action among the actions of its state.
    pub(super) choices: Vec<u32>,
    /// The hashes of the visited states, used only for counting.
    pub(super) states: Vec<u64>,
    pub(super) kinds: Vec<u16>,
    /// For each property, the number of steps after which the walk decided it.
    pub(super) found: Vec<Option<u32>>,
}

/// The policy by which a random walk chooses actions. Walks rotate through four policies: uniform, swarm testing
/// (random weights per action kind), coverage-guided, and both.
pub(super) struct Policy<'a> {
    random: ChaCha8Rng,
    /// The walk's own weight for each action kind, if it uses swarm testing. Some walks then have many crashes and no
    /// losses.
    mix: Option<Vec<(u16, f64)>>,
    /// The coverage so far, if the walk is guided: it prefers action kinds that rarely followed its last step.
    guide: Option<&'a WalkCoverage>,
}

impl<'a> Policy<'a> {
    pub(super) fn new(seed: u64, number: u64, covered: &'a WalkCoverage) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        random.set_stream(number);
        Policy {
            random,
            mix: (number & 1 == 1).then(Vec::new),
            guide: (number & 2 == 2).then_some(covered),
        }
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
    fn draw<T>(
        &mut self,
        weights: &mut [f64],
        attempt: impl Fn(usize) -> Option<T>,
    ) -> Option<(usize, T)> {
        loop {
            let choice = self.random.sample(WeightedIndex::new(&*weights).ok()?);
            match attempt(choice) {
                Some(result) => return Some((choice, result)),
                None => weights[choice] = 0.0,
            }
        }
    }
}

/// Runs one random walk of at most `depth` steps, evaluating in each state the predicates whose bits are set in `open`.
pub(super) fn make(
    model: &Description<'_>,
    mut policy: Policy<'_>,
    depth: usize,
    open: u64,
    clock: &Clock<'_>,
) -> RandomWalk {
    let mut walk = RandomWalk {
        found: vec![None; model.properties.len()],
        ..RandomWalk::default()
    };
    let (initial, compiled) = (model.initial(), &model.compiled);
    let mut weights = vec![1.0; initial.len()];
    let mut next = policy.draw(&mut weights, |choice| initial.get(choice).cloned());
    while let Some((choice, state)) = next {
        let (steps, bits) = (walk.choices.len(), model.evaluate(&state, open));
        walk.choices.push(choice as u32);
        walk.states.push(state.cached_hash());
        compiled.settle(&mut walk.found, steps as u32, bits, open);
        if steps == depth || steps.is_multiple_of(16) && clock.stop().is_some() {
            break;
        }
        let (actions, last) = (model.listed(&state), walk.kinds.last().copied());
        let kinds = actions.iter().map(|action| model.listed_kind(action));
        weights.clear();
        weights.extend(kinds.map(|kind| policy.weight(last, kind)));
        next = policy.draw(&mut weights, |at| model.successor(&state, &actions[at]));
        if let Some((choice, _)) = next {
            walk.kinds.push(model.kind(&actions[choice]));
        }
    }
    walk
}
