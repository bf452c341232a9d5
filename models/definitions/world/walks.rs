//! Samples a world at a realistic size by random walks.
//!
//! After its random steps, a walk takes only the fair actions, and must then meet the world's goals.

use std::hash::{BuildHasher as _, Hash};

use concord_checker::Check;
use concord_checker::engine::Walks;
use concord_checker::registry::{Precompiled, Variant, VariantOf};
use concord_search::model::Checkable;
use foldhash::quality::FixedState;

use super::model::{Explored, Schedule, State};
use super::{Setup, Size, World};
use crate::view::Observable;

/// A world that `check` samples.
pub(crate) trait Walked: World {
    const NAME: &'static str;
    /// The number of walks of a check.
    const WALKS: u64;
    /// The maximum number of random steps of a walk.
    const DEPTH: usize;
    const SIZES: &'static [Size];
    /// The kind of each of [`Walked::actions`], with its weight.
    const KINDS: &'static [(&'static str, u32)];
    /// The seeded bugs, which [`Setup::variant`] selects.
    const VARIANTS: &'static [Variant];

    /// Returns the configurations that a walk can start from, smallest first.
    fn initial(setup: &Setup) -> Vec<Self>;

    /// Appends the enabled actions.
    fn actions(&self, actions: &mut Vec<Self::Action>);

    /// Implements [`Observable::is_current`].
    fn is_current(&self) -> bool;
}

/// A hash of a configuration and of all steps since, which identifies a world whose cores cannot be compared.
///
/// Such a world never repeats. A livelock thus fails the check as undecided walks, and not as a cycle.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct PathHash(u64);

impl PathHash {
    pub(crate) fn new(configuration: impl Hash) -> Self {
        Self(FixedState::default().hash_one(configuration))
    }

    pub(crate) fn push(&mut self, action: impl Hash) {
        *self = Self::new((self.0, action));
    }
}

/// A model with the walks that check it.
pub struct Sample<M: Checkable> {
    pub model: Precompiled<M>,
    pub walks: Walks,
}

/// Returns the registry entry of the sampled model for `W`.
pub(crate) fn model<W: Walked>() -> Sample<impl Observable<Reading = W::Reading>> {
    let variants = W::VARIANTS.iter().map(|variant| {
        VariantOf::new(*variant, |model: &mut Explored<W>| {
            model.setup.variant = Some(variant.name);
        })
    });
    Sample {
        model: Precompiled::new(W::NAME, |_| check(), variants.collect()),
        walks: Walks::new(0, W::WALKS, W::DEPTH).weighted(W::KINDS),
    }
}

fn check<W: Walked>() -> Check<Explored<W>> {
    let model = Explored::<W> {
        setup: Setup::new(W::SIZES.iter().cloned()),
        schedule: Box::new(Unrestricted),
    };
    model
        .check(W::WITNESSES, &|_| None)
        .weakly_fair_by(|action| Some((W::fair_group(action)?, W::kind(action))))
}

/// The schedule that allows every enabled action.
struct Unrestricted;

impl<W: Walked> Schedule<W> for Unrestricted {
    fn initial(&self, setup: &Setup) -> Vec<State<W>> {
        W::initial(setup).into_iter().map(State::new).collect()
    }

    fn actions(&self, _: &Setup, state: &State<W>, actions: &mut Vec<W::Action>) {
        state.world.actions(actions);
    }

    fn step(&self, setup: &Setup, state: &mut State<W>, action: W::Action) {
        state.disturbances += u64::from(W::fair_group(&action).is_none());
        state.step(setup, action);
    }

    fn kinds(&self) -> Vec<&'static str> {
        W::KINDS.iter().map(|(kind, _)| *kind).collect()
    }

    fn is_current(&self, initial: &W) -> bool {
        initial.is_current()
    }
}
