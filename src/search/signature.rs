//! The model signature: a digest of the model's behavior on a sample of the explored states.
//!
//! One program can build different models at run time, so names do not prove that a checkpoint or a peer belongs to
//! this model. Computing the signature also applies the `==` collision check to states that an earlier run or another
//! process found.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use serde::{Deserialize, Serialize};

use super::bfs::Explored;
use super::fairness::Instance;
use super::fingerprint::{Fingerprint, hash};
use super::frontier::StateSpace;
use super::identifier::SMALL_SPACE;
use super::invalid::{panic_message, refusal};
use super::limits::{Clock, Stop};
use super::properties::CompiledProperties;
use super::visited::Visited;

/// The number of states that are sampled each time the state ids double, approximately.
const SAMPLES: u32 = 128;
/// The number of states between two checks of the limits.
const CLOCK_INTERVAL: u32 = 128;

/// A digest of a model's behavior on sampled states. It consists of sums, so that it can be extended as the search
/// grows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Signature {
    /// The number of explored states from which the sample was drawn.
    covered: u32,
    /// The sum of the sampled states' fingerprints.
    pub(crate) states: u64,
    /// The sum of the hashes of the sampled states' predicate values, successors and fairness constraints.
    behavior: u64,
}

impl Signature {
    /// The name of a signature in error messages.
    pub const NAME: &str = "digest of transitions and properties";
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.states ^ self.behavior)
    }
}

/// Computes a search's model signature, by which checkpoints and peer processes detect a different model.
pub trait Signer {
    /// Returns the model signature over the explored states. Only states added since the last call are processed.
    fn sign(&mut self, explored: &Explored, clock: Option<&Clock<'_>>) -> Result<Signature, Stop>;
}

/// The kind and the instance of an action, the fingerprint of its target, and the target.
pub(crate) type Transition<S> = ((u16, Option<Instance>), Fingerprint, S);

/// A model whose states can be recomputed one at a time, to sample its behavior for a signature.
pub(crate) trait Sampled {
    type State;

    fn initial_states(&mut self) -> Vec<Self::State>;

    /// Returns a state's transitions, and the number of transitions that left the model's boundary.
    fn transitions(&mut self, state: &Self::State) -> (Vec<Transition<Self::State>>, u64);

    fn fingerprint_of(&mut self, state: &Self::State) -> Fingerprint;

    fn predicates(&mut self, state: &Self::State, open: u64) -> u64;
}

impl<M: StateSpace> Sampled for M {
    type State = M::State;

    fn initial_states(&mut self) -> Vec<M::State> {
        self.initial()
    }

    fn transitions(&mut self, state: &M::State) -> (Vec<Transition<M::State>>, u64) {
        let mut all = Vec::new();
        let cut = self.steps(state, &mut Vec::new(), |action, next| {
            all.push((self.classify(state, action), self.fingerprint(&next), next));
        });
        (all, cut)
    }

    fn fingerprint_of(&mut self, state: &M::State) -> Fingerprint {
        self.fingerprint(state)
    }

    fn predicates(&mut self, state: &M::State, open: u64) -> u64 {
        self.evaluate(state, open)
    }
}

/// Computes a model signature by recomputing a sample of the explored states along the spanning tree.
pub(crate) struct Sampler<'a, M: Sampled> {
    space: M,
    compiled: &'a CompiledProperties,
    /// The number of states at the start of the search that are all sampled.
    prefix: u32,
    signature: Signature,
    index: Vec<u32>,
    /// The successors of the recently recomputed states, by state id. The key `None` holds the initial states.
    successors: BTreeMap<Option<u32>, Successors<M>>,
}

/// A state's successors by transition index. One that was reached earlier, and so is not its child, is `None`.
type Successors<M> = Vec<Option<<M as Sampled>::State>>;

impl<'a, M: Sampled> Sampler<'a, M> {
    pub(crate) fn new(space: M, compiled: &'a CompiledProperties, is_exact: bool) -> Self {
        Sampler {
            space,
            compiled,
            prefix: if is_exact {
                u32::MAX
            } else {
                SMALL_SPACE as u32
            },
            signature: Signature::default(),
            index: Vec::new(),
            successors: BTreeMap::new(),
        }
    }

    /// Returns the ids to sample among the states added since the last call. They include the first state of each
    /// layer, and each state that decides a property.
    fn sample(&self, explored: &Explored) -> BTreeSet<u32> {
        let new = self.signature.covered..explored.states() as u32;
        let next = |id: &u32| id.checked_add(id / SAMPLES);
        let spaced = std::iter::successors(Some(self.prefix), next);
        let notable = explored
            .layers
            .iter()
            .chain(explored.found.iter().flatten());
        let ids = (new.start..self.prefix.min(new.end)).chain(spaced);
        ids.chain(notable.copied())
            .filter(|id| new.contains(id))
            .collect()
    }

    /// Returns the successors of a state, and a hash of its transitions and predicate values.
    fn expand(
        space: &mut M,
        state: &M::State,
        open: u64,
        seen: &mut Visited,
    ) -> (Successors<M>, u64) {
        let mut successors = Vec::new();
        let behavior = catch_unwind(AssertUnwindSafe(|| {
            let ((transitions, cut), mut steps) = (space.transitions(state), Vec::new());
            for (action, fingerprint, next) in transitions {
                steps.push((action, fingerprint));
                successors.push(seen.insert(fingerprint).1.then_some(next));
            }
            hash(&(steps, cut, space.predicates(state, open) & open))
        }));
        match behavior {
            Err(panic) if refusal(&panic_message(&*panic)).is_some() => resume_unwind(panic),
            // The search reports the panic if it ever expands this state.
            behavior => (successors, behavior.unwrap_or(0)),
        }
    }
}

impl<M: Sampled> Signer for Sampler<'_, M> {
    fn sign(&mut self, explored: &Explored, clock: Option<&Clock<'_>>) -> Result<Signature, Stop> {
        let (tree, sample) = (&explored.ancestry, self.sample(explored));
        tree.index(&mut self.index);
        let initial = || self.space.initial_states().into_iter().map(Some).collect();
        self.successors.entry(None).or_insert_with(initial);
        let mut needed = BTreeSet::new();
        for id in &sample {
            let mut ancestor = Some(*id);
            while let Some(id) = ancestor
                && !self.successors.contains_key(&ancestor)
                && needed.insert(id)
            {
                ancestor = tree.parent(&self.index, id);
            }
        }
        let (mut signature, mut seen) = (self.signature, Visited::default());
        for (count, id) in (1_u32..).zip(needed) {
            let clock = clock.filter(|_| count.is_multiple_of(CLOCK_INTERVAL));
            clock.and_then(Clock::stop_growing).map_or(Ok(()), Err)?;
            let parent = tree.parent(&self.index, id);
            // Parents ascend with ids.
            self.successors = self.successors.split_off(&parent);
            let siblings = self.successors.get(&parent);
            let Some(Some(state)) = siblings.and_then(|all| all.get(tree.step(id) as usize)) else {
                continue;
            };
            let earlier = explored
                .found
                .iter()
                .map(|found| found.filter(|at| *at < id));
            let open = self.compiled.open(&Vec::from_iter(earlier));
            let (successors, behavior) = Self::expand(&mut self.space, state, open, &mut seen);
            if sample.contains(&id) {
                signature.states = signature
                    .states
                    .wrapping_add(self.space.fingerprint_of(state).low);
                signature.behavior = signature.behavior.wrapping_add(hash(&(id, behavior)));
            }
            self.successors.insert(Some(id), successors);
        }
        signature.covered = explored.states() as u32;
        self.signature = signature;
        Ok(signature)
    }
}
