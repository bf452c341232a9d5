//! A digest of the model's behavior on a sample of the explored states.
//!
//! One program can build different models at run time, so names do not show that a checkpoint or a peer belongs to this
//! model. Computing the signature also compares states by `==` that an earlier run or another process found.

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

/// The number of evenly spaced samples between an id and its double.
const SAMPLES: u32 = 128;
/// The number of states between two checks of the limits.
const CLOCK_INTERVAL: u32 = 128;

/// Sums over the sampled states, so that a growing search can add to them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Signature {
    /// The sample is drawn from the ids below this one.
    covered: u32,
    /// The sum of fingerprints.
    pub(crate) states: u64,
    /// The sum of hashes of predicates, successors and fairness constraints.
    behavior: u64,
}

impl Signature {
    /// The name of a signature in error messages.
    pub(crate) const NAME: &str = "digest of transitions and properties";
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.states ^ self.behavior)
    }
}

/// Computes the signature of one search.
pub(crate) trait Signer {
    /// Returns the signature of all explored states. Only those since the last call are computed.
    fn sign(&mut self, explored: &Explored, clock: Option<&Clock<'_>>) -> Result<Signature, Stop>;
}

/// The kind and the instance of an action, the fingerprint of its target, and the target.
pub(crate) type Transition<S> = ((u16, Option<Instance>), Fingerprint, S);

/// A model whose states can be computed one by one.
pub(crate) trait Sampled {
    type State;

    fn initial_states(&mut self) -> Vec<Self::State>;

    /// Also returns the number of transitions that the boundary cut off.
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

/// Computes the sampled states again along the spanning tree.
pub(crate) struct Sampler<'a, M: Sampled> {
    space: M,
    compiled: &'a CompiledProperties,
    /// All ids below this one are in the sample.
    prefix: u32,
    signature: Signature,
    index: Vec<u32>,
    /// The successors of the latest states. `None` is the parent of the initial states.
    successors: BTreeMap<Option<u32>, Successors<M>>,
}

/// The successors of a state, without those that were reached before and so are not its children.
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

    /// Returns the new ids of the sample. It includes the first state of each layer, and each that settles a property.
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

    /// Returns the successors of a state, and a hash of its behavior.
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
