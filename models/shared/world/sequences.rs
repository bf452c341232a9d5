//! Searches every sequence of calls that a world offers. This suits a world without a protocol, whose states are paths.

use concord_checker::registry::{Budget, Precompiled};
use concord_search::model::Checkable;

use super::model::{Explored, Schedule, State};
use super::{Requirement, Setup, Size, World};

/// The bound that lengthens each sequence.
const EXTRA_CALLS: &str = "extra_calls";

/// A world that offers finitely many sequences of calls.
pub trait Sequenced: World {
    const KINDS: &'static [&'static str];

    /// Returns the one of [`World::WITNESSES`] that shows that an invariant does not hold vacuously.
    fn witness(invariant: &Requirement) -> &'static str;

    /// Appends the calls that can follow, if each sequence has this many more than its usual number.
    fn calls(&self, extra_calls: usize, actions: &mut Vec<Self::Action>);
}

/// Returns the registry entry of the sequences that begin in `start`.
pub fn model<W: Sequenced>(name: &'static str, start: W) -> Precompiled<impl Checkable> {
    let check = move |budget| {
        let extra_calls = Size {
            name: EXTRA_CALLS,
            default: (budget == Budget::Full).into(),
            range: 0..=8,
        };
        let model = Explored {
            setup: Setup::new([extra_calls]),
            schedule: Box::new(Sequences(start.clone())),
        };
        model.check(W::WITNESSES, &|invariant| Some(W::witness(invariant)))
    };
    Precompiled::new(name, check, Vec::new())
}

struct Sequences<W>(W);

impl<W: Sequenced> Schedule<W> for Sequences<W> {
    fn initial(&self, _: &Setup) -> Vec<State<W>> {
        vec![State::new(self.0.clone())]
    }

    fn actions(&self, setup: &Setup, state: &State<W>, actions: &mut Vec<W::Action>) {
        state.world.calls(setup.size(EXTRA_CALLS), actions);
    }

    fn step(&self, setup: &Setup, state: &mut State<W>, action: W::Action) {
        state.step(setup, action);
    }

    fn kinds(&self, _: &Setup) -> Vec<&'static str> {
        W::KINDS.to_vec()
    }

    fn fair_group(&self, _: &W::Action) -> Option<(u64, &'static str)> {
        None
    }
}
