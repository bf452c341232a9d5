//! One random walk through the states of a model.

use concord_search::counterexample::path::Path;
use concord_search::frontier::StateSpace as _;
use concord_search::limits::Clock;
use concord_search::model::{Description, State};
use concord_search::walk::{Policy, Step};

use super::settle::{Ending, settle, violating_cycle};

/// A completed random walk.
#[derive(Default)]
pub(super) struct RandomWalk {
    /// The index of the initial state, then the index of each action among the actions of its state.
    pub(super) choices: Vec<u32>,
    /// The hashes of the visited states, used only for counting.
    pub(super) states: Vec<u64>,
    pub(super) kinds: Vec<u16>,
    /// For each property, the number of steps after which the walk decided it. For a liveness property, the fair steps
    /// do not count.
    pub(super) found: Vec<Option<u32>>,
    /// Whether the fair steps have ended without a verdict on the liveness properties.
    pub(super) is_undecided: bool,
    /// The [`Walker::triggers`] that have held in some state.
    pub(super) triggered: u64,
}

impl RandomWalk {
    /// Records the ending that follows this number of random steps.
    fn conclude(&mut self, ending: Ending, steps: usize) {
        self.is_undecided = ending == Ending::Undecided;
        if let Ending::Violated { properties, .. } = ending {
            for property in properties {
                self.found[property].get_or_insert(steps as u32);
            }
        }
    }
}

/// The settings that the walks of one batch share.
pub(super) struct Walker<'a> {
    pub(super) model: &'a Description<'a>,
    pub(super) initial: &'a [State],
    /// The maximum number of random steps.
    pub(super) depth: usize,
    /// The maximum number of fair steps afterwards, if liveness is checked.
    pub(super) settle_steps: Option<usize>,
    /// The bits of the safety predicates to evaluate in each state.
    pub(super) open: u64,
    /// The bits of the triggers of `leads_to` properties to watch.
    pub(super) triggers: u64,
    pub(super) clock: &'a Clock<'a>,
}

impl Walker<'_> {
    pub(super) fn walk(&self, mut policy: Policy<'_>) -> RandomWalk {
        let mut walk = RandomWalk {
            found: vec![None; self.model.properties.len()],
            ..RandomWalk::default()
        };
        let Some((choice, state)) = policy.start(self.initial) else {
            return walk;
        };
        self.arrive(&mut walk, choice as u32, &state);
        let mut path = Path::new(state);
        for steps in 0..policy.length(self.depth) {
            if steps.is_multiple_of(16) && self.clock.stop().is_some() {
                break;
            }
            let Some(step) = policy.step(self.model, path.last(), walk.kinds.last().copied())
            else {
                break;
            };
            self.record(&mut walk, &step);
            // Only liveness properties read the earlier states.
            if self.settle_steps.is_some() {
                path.push(step.action, step.next);
            } else {
                path.states[0] = step.next;
            }
        }
        if let Some(max_steps) = self.settle_steps {
            if let Some(steps) = policy.revisit(&walk.states)
                && let Some(ending) = violating_cycle(self.model, &path.prefix(steps))
            {
                walk.conclude(ending, steps);
            }
            let random_steps = walk.kinds.len();
            let ending = settle(self.model, &mut path, max_steps, self.clock, &mut |step| {
                self.record(&mut walk, step)
            });
            walk.conclude(ending, random_steps);
        }
        walk
    }

    fn record(&self, walk: &mut RandomWalk, step: &Step) {
        walk.kinds.push(self.model.kind(&step.action));
        self.arrive(walk, step.choice, &step.next);
    }

    fn arrive(&self, walk: &mut RandomWalk, choice: u32, state: &State) {
        walk.choices.push(choice);
        walk.states.push(state.cached_hash());
        let bits = self.model.evaluate(state, self.open | self.triggers);
        walk.triggered |= bits & self.triggers;
        // A trigger decides nothing.
        let bits = bits & !self.triggers;
        self.model
            .compiled
            .settle(&mut walk.found, walk.kinds.len() as u32, bits, self.open);
    }
}
