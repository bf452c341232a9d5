//! Validates a declared symmetry on a sample of the unreduced state space.

use concord_search::bfs::Explored;
use concord_search::frontier::StateSpace as _;
use concord_search::identifier::SMALL_SPACE;
use concord_search::invalid::refuse;
use concord_search::limits::{Clock, Stop};
use concord_search::model::{Description, State};
use indexmap::{IndexMap, IndexSet};
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

/// The number of shallowest states whose successors are compared with their representative's. Random walks check at
/// least as many more.
const SAMPLES: usize = 500;
/// The sampling interval of the symmetry check: its random walks take one more step per this many explored states.
const INTERVAL: usize = 64;
/// The maximum number of states expanded to compare one state with its representative. `MEAN_EXPANSIONS` limits the
/// long-run average.
const MAX_EXPANSIONS: usize = 200;
const MEAN_EXPANSIONS: usize = 8;

/// Validates the symmetry after a complete search, and rejects the model if a sample shows that states may be missed.
pub(super) fn audit(
    model: &Description<'_>,
    explored: &Explored,
    clock: &Clock<'_>,
) -> Result<(), Stop> {
    let mut audit = Audit {
        model,
        open: model.compiled.open(&explored.found),
        clock,
        credit: 10 * MAX_EXPANSIONS,
    };
    let mut nearest = IndexSet::<State>::from_iter(model.initial());
    let mut at = 0;
    let mut depth = 0;
    let mut layer_end = nearest.len();
    while let Some(state) = nearest.get_index(at).cloned() {
        if at == layer_end {
            depth += 1;
            layer_end = nearest.len();
        }
        audit.check(&state, at < SAMPLES || at % INTERVAL == 0)?;
        // The search has not missed a state beyond the bound on the depth.
        if nearest.len() <= SMALL_SPACE && Some(depth) != model.schema().depth {
            nearest.extend(model.enabled(&state).map(|(_, next)| next));
        }
        at += 1;
    }
    match nearest.len() <= SMALL_SPACE {
        true => Ok(()),
        false => audit.walk(SAMPLES + explored.states() / INTERVAL, explored.depth() + 1),
    }
}

struct Audit<'a> {
    model: &'a Description<'a>,
    /// The bit mask of the properties that no state of the reduced search decided. Only their verdicts rely on the
    /// symmetry.
    open: u64,
    clock: &'a Clock<'a>,
    /// The remaining budget of state expansions for comparing states with their representatives.
    credit: usize,
}

impl Audit<'_> {
    /// Checks the symmetry on the states of random walks, each of at most `depth` steps and together of at least
    /// `steps`.
    fn walk(&mut self, steps: usize, depth: usize) -> Result<(), Stop> {
        let mut random = ChaCha8Rng::seed_from_u64(self.model.options.hashing.seed);
        let initial = self.model.initial();
        for _ in 0..steps.div_ceil(depth).max(8) {
            // Repeating a choice leads to lopsided states, which uniform walks miss.
            let (change, mut choice) = (random.random::<f64>().powi(4), random.random::<u32>());
            let mut next = initial.choose(&mut random).cloned();
            for _ in 0..depth {
                let Some(state) = next else { break };
                self.check(&state, true)?;
                if random.random_bool(change) {
                    choice = random.random();
                }
                let targets: Vec<_> = self.model.enabled(&state).map(|(_, next)| next).collect();
                next = targets.get(choice as usize % targets.len().max(1)).cloned();
            }
        }
        Ok(())
    }

    fn check(&mut self, state: &State, with_successors: bool) -> Result<(), Stop> {
        self.clock.stop_growing().map_or(Ok(()), Err)?;
        let representative = self.representative(state);
        let is_own = representative == *state;
        let why = match (self.settled(state), self.settled(&representative)) {
            (Some(name), Some(_)) => {
                format!("the reduced search missed a state that decides `{name}`")
            }
            (Some(name), None) | (None, Some(name)) => {
                format!("a state and its representative disagree on `{name}`")
            }
            _ if is_own || !with_successors || self.are_alike(state, &representative) => {
                return Ok(());
            }
            _ => "a state and its representative have different successors".to_owned(),
        };
        refuse(format_args!(
            "the symmetry is wrong: {why}\n  state:          {state:?}\n  representative: {representative:?}"
        ))
    }

    /// Returns the name of a property that this state decides although the reduced search left it undecided.
    fn settled(&self, state: &State) -> Option<&'static str> {
        let bits = self.model.evaluate(state, self.open);
        let mut claims = self.model.compiled.claims.iter();
        let index =
            claims.position(|claim| claim.mask() & self.open != 0 && claim.is_settled_by(bits))?;
        Some(self.model.properties[index].doc.name)
    }

    /// Returns whether two supposedly symmetric states have equivalent successors, as far as the budget allows
    /// checking.
    ///
    /// Successors with equal representatives cancel out. A representative need not be canonical, so the others are not
    /// yet an error: they are expanded in lockstep, and must stay equal in number and decide no property.
    fn are_alike(&mut self, one: &State, other: &State) -> bool {
        self.credit += MEAN_EXPANSIONS;
        let floor = self.credit.saturating_sub(MAX_EXPANSIONS);
        let mut unmatched = vec![(one.clone(), 1_i64), (other.clone(), -1)];
        while !unmatched.is_empty() && self.credit >= floor + unmatched.len() {
            self.credit -= unmatched.len();
            let (mut classes, mut balance) = (IndexMap::new(), 0_i64);
            for (state, paths) in &unmatched {
                for (_, next) in self.model.enabled(state) {
                    let (_, sum) = classes
                        .entry(self.representative(&next))
                        .or_insert((next, 0_i64));
                    *sum = sum.wrapping_add(*paths);
                    balance = balance.wrapping_add(*paths);
                }
            }
            unmatched = classes
                .into_values()
                .filter(|(_, paths)| *paths != 0)
                .collect();
            if balance != 0
                || unmatched
                    .iter()
                    .any(|(state, _)| self.settled(state).is_some())
            {
                return false;
            }
        }
        true
    }

    fn representative(&self, state: &State) -> State {
        self.model
            .representative(state)
            .unwrap_or_else(|| state.clone())
    }
}
