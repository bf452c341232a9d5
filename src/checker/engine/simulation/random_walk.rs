//! One random walk, and how it chooses.

use rand::distr::weighted::WeightedIndex;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::coverage::Covered;
use crate::checker::Checkable;
use crate::model::plan::{Plan, successor};
use crate::search::visited::fingerprint;

/// What a walk of a swarm draws for each class of action: the first nearly leaves it out.
const WEIGHTS: [f64; 4] = [1e-4, 0.1, 1.0, 1.0];

/// A walk that was made.
#[derive(Default)]
pub(super) struct RandomWalk {
    /// The number of its initial state, then that of each action among those of its state.
    pub(super) choices: Vec<u32>,
    /// Fingerprints.
    pub(super) states: Vec<u64>,
    pub(super) kinds: Vec<usize>,
    pub(super) classes: Vec<u64>,
    /// After how many steps it settled each claim.
    pub(super) found: Vec<Option<u32>>,
}

/// How one walk chooses. Walks take turns in being uniform, of a swarm, guided, and both.
pub(super) struct Policy<'a> {
    random: ChaCha8Rng,
    /// Swarm testing: the walk has its own weight for each class, so some walks have many crashes and no losses.
    mix: Option<Vec<(u64, f64)>>,
    /// The walk prefers what has rarely followed its last step.
    guide: Option<&'a Covered>,
}

impl<'a> Policy<'a> {
    pub(super) fn new(seed: u64, number: u64, covered: &'a Covered) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        random.set_stream(number);
        Policy {
            random,
            mix: (number & 1 == 1).then(Vec::new),
            guide: (number & 2 == 2).then_some(covered),
        }
    }

    fn weight(&mut self, last: Option<u64>, class: u64) -> f64 {
        let times = self
            .guide
            .zip(last)
            .map_or(0, |(covered, last)| covered.times([last, class]));
        self.share(class) / (1.0 + times as f64).sqrt()
    }

    fn share(&mut self, class: u64) -> f64 {
        let Some(mix) = &mut self.mix else {
            return 1.0;
        };
        if let Some((_, weight)) = mix.iter().find(|(known, _)| *known == class) {
            return *weight;
        }
        let weight = WEIGHTS[self.random.random_range(0..WEIGHTS.len())];
        mix.push((class, weight));
        weight
    }

    /// Draws by these weights until `attempt` gives something, or all were drawn.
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

/// Takes at most `depth` steps, and judges the predicates whose bits are `open`.
pub(super) fn make<M: Checkable>(
    plan: &Plan<'_, M>,
    mut policy: Policy<'_>,
    depth: usize,
    open: u64,
) -> RandomWalk {
    let model = plan.model;
    let mut walk = RandomWalk {
        found: vec![None; plan.claims.len()],
        ..RandomWalk::default()
    };
    let initial: Vec<_> = plan.initial().collect();
    let (mut actions, mut weights) = (Vec::new(), vec![1.0; initial.len()]);
    let mut next = policy.draw(&mut weights, |choice| initial.get(choice).cloned());
    while let Some((choice, state)) = next {
        let steps = walk.choices.len();
        walk.choices.push(choice as u32);
        walk.states.push(fingerprint(&state));
        plan.compiled.settle(
            &mut walk.found,
            steps as u32,
            plan.evaluate(&state, open),
            open,
        );
        if steps == depth {
            break;
        }
        actions.clear();
        model.actions(&state, &mut actions);
        let last = walk.classes.last().copied();
        weights.clear();
        weights.extend(
            actions
                .iter()
                .map(|action| policy.weight(last, model.class_of(action))),
        );
        next = policy.draw(&mut weights, |choice| {
            successor(model, &state, &actions[choice])
        });
        if let Some((choice, _)) = next {
            walk.kinds.push(plan.kind(&actions[choice]));
            walk.classes.push(model.class_of(&actions[choice]));
        }
    }
    walk
}
