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
use super::{EXTREMES, Setup, Size, Values, World};
use crate::view::Observable;

/// A world that `check` samples.
pub trait Walked: World {
    const NAME: &'static str;
    /// The number of walks of a check.
    const WALKS: u64;
    /// That number for a user's question, which has only one search beside its walks.
    const OBSERVED_WALKS: u64 = Self::WALKS;
    /// The maximum number of random steps of a walk.
    const DEPTH: usize;
    const SIZES: &'static [Size];
    /// The kind of each of [`Walked::actions`], with its weight.
    const KINDS: &'static [(&'static str, u32)];
    /// The seeded bugs, which [`Setup::variant`] selects.
    const VARIANTS: &'static [Variant];
    /// The restriction of a user's walks that the size `extremes` lifts, if the world has extreme values.
    const ORDINARY: Option<&'static str> = None;
    /// The sizes that have another default in a user's walks.
    const OBSERVED_SIZES: Values = &[];

    /// Returns the configurations that a walk can start from, smallest first.
    fn initial(setup: &Setup) -> Vec<Self>;

    /// Appends the enabled actions.
    fn actions(&self, actions: &mut Vec<Self::Action>);

    /// Returns the kinds of a user's walks with their weights. A later entry replaces an earlier one.
    fn observed_kinds() -> &'static [(&'static str, u32)] {
        Self::KINDS
    }
}

/// A hash of a configuration and of all steps since, which identifies a world whose cores cannot be compared.
///
/// Such a world never repeats. A livelock thus fails the check as undecided walks, and not as a cycle.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct PathHash(u64);

impl PathHash {
    /// Identifies the path that has no action yet.
    pub fn new(configuration: impl Hash) -> Self {
        Self(FixedState::default().hash_one(configuration))
    }

    /// Extends the path by an action.
    pub fn push(&mut self, action: impl Hash) {
        *self = Self::new((self.0, action));
    }
}

/// A model with the walks that check it.
pub struct Sample<M: Checkable> {
    pub model: Precompiled<M>,
    pub walks: Walks,
}

/// Returns the registry entry of the sampled model for `W`.
pub fn model<W: Walked>() -> Sample<impl Observable<Reading = W::Reading>> {
    let variants = W::VARIANTS.iter().map(|variant| {
        VariantOf::new(*variant, |model: &mut Explored<W>| {
            model.setup.variant = Some(variant.name);
        })
    });
    let check = |_| check(Setup::new(W::SIZES.iter().cloned()));
    Sample {
        model: Precompiled::new(W::NAME, check, variants.collect()),
        walks: Walks::new(0, W::WALKS, W::DEPTH).weighted(W::KINDS),
    }
}

/// Returns the sampled model for `W` to which users add properties.
pub fn observed<W: Walked>() -> Sample<impl Observable<Reading = W::Reading>> {
    let check = |_| {
        let extremes = W::ORDINARY.map(|_| Size {
            name: EXTREMES,
            default: 0,
            range: 0..=1,
        });
        let mut setup = Setup::new(W::SIZES.iter().cloned().chain(extremes));
        setup.is_observed = true;
        setup.set(W::OBSERVED_SIZES);
        check::<W>(setup)
    };
    Sample {
        model: Precompiled::new(W::NAME, check, Vec::new()),
        walks: Walks::new(0, W::OBSERVED_WALKS, W::DEPTH).weighted(W::observed_kinds()),
    }
}

fn check<W: Walked>(setup: Setup) -> Check<Explored<W>> {
    let schedule = Box::new(Unrestricted);
    Explored::<W> { setup, schedule }.check(W::WITNESSES, &|_| None)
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

    fn kinds(&self, setup: &Setup) -> Vec<&'static str> {
        let weights = if setup.is_observed {
            W::observed_kinds()
        } else {
            W::KINDS
        };
        let mut kinds = Vec::new();
        for (kind, _) in weights {
            if !kinds.contains(kind) {
                kinds.push(kind);
            }
        }
        kinds
    }

    fn restrictions(&self, setup: &Setup) -> Vec<String> {
        let ordinary = W::ORDINARY.filter(|_| setup.audience().is_ordinary);
        Vec::from_iter(ordinary.map(|text| format!("{text} (`{EXTREMES}=1` lifts this)")))
    }

    fn fair_group(&self, action: &W::Action) -> Option<(u64, &'static str)> {
        Some((W::fair_group(action)?.into(), W::kind(action)))
    }
}
