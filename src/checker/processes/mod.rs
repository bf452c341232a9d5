//! Memoized search for processes that share memory or a store.
//!
//! Wrap each field of the state that changes in a [`Part`], and implement [`Processes`]. The checker records the parts
//! that each step and each property reads, and runs the model's code once for each combination of their values. A step
//! or a property that loops over all threads therefore gains little.
//!
//! ```
//! # mod concord { pub use concord_checker::*; pub mod advanced { pub use concord_checker::processes; } }
//! use concord::Check;
//! use concord::advanced::processes::{Part, Parts, Processes};
//! use concord::stateright::Model;
//!
//! /// Each thread increments a shared counter by a load and a store.
//! struct Increments(usize);
//!
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! enum Thread {
//!     Idle,
//!     Loaded(u8),
//!     Done,
//! }
//!
//! impl Model for Increments {
//!     type State = (Part<u8>, Vec<Part<Thread>>);
//!     type Action = usize;
//!
//!     fn init_states(&self) -> Vec<Self::State> {
//!         vec![(Part::new(0), vec![Part::new(Thread::Idle); self.0])]
//!     }
//!
//!     fn actions(&self, state: &Self::State, actions: &mut Vec<usize>) {
//!         self.all_actions(state, actions);
//!     }
//!
//!     fn next_state(&self, state: &Self::State, thread: usize) -> Option<Self::State> {
//!         let (mut counter, mut threads) = state.clone();
//!         *threads[thread] = match *threads[thread] {
//!             Thread::Idle => Thread::Loaded(*counter),
//!             Thread::Loaded(value) => {
//!                 counter.set(value + 1);
//!                 Thread::Done
//!             }
//!             Thread::Done => return None,
//!         };
//!         Some((counter, threads))
//!     }
//! }
//!
//! impl Processes for Increments {
//!     fn processes(&self) -> usize {
//!         self.0
//!     }
//!
//!     fn process_actions(&self, _: &Self::State, thread: usize, actions: &mut Vec<usize>) {
//!         actions.push(thread);
//!     }
//!
//!     fn parts((counter, threads): &mut Self::State, parts: &mut Parts<'_>) {
//!         parts.add(counter).add_all(threads);
//!     }
//! }
//!
//! Check::new(Increments(3))
//!     .memoize()
//!     .always("bounded", |_, (counter, _)| **counter <= 3)
//!     .run()
//!     .assert_holds();
//! ```

mod learner;
mod part;
mod rows;

pub use part::{Part, PartValue, Parts};

use concord_search::model::Searchable;

use crate::engine::check::Check;

/// A model whose state consists of [`Part`]s, and whose actions belong to processes. Check it with
/// [`Check::memoize`].
pub trait Processes: Searchable {
    /// Returns the number of processes. The actions of a process are memoized together, so any group of actions that
    /// read the same parts, such as the faults of a node, can be a process.
    fn processes(&self) -> usize;

    /// Appends the actions of one process.
    fn process_actions(&self, state: &Self::State, process: usize, actions: &mut Vec<Self::Action>);

    /// Adds the parts of a state, in the same order for every state. A field that changes outside of these parts makes
    /// the check fail. Two states must be equal only if all their parts are.
    fn parts(state: &mut Self::State, parts: &mut Parts<'_>);

    /// Appends the actions of all processes. [`Model::actions`](stateright::Model::actions) must call this.
    #[inline]
    fn all_actions(&self, state: &Self::State, actions: &mut Vec<Self::Action>) {
        for process in 0..self.processes() {
            self.process_actions(state, process, actions);
        }
    }
}

impl<M: Processes> Check<M> {
    /// Enables memoization: each step and predicate runs once for each combination of values of the [`Part`]s that it
    /// reads.
    ///
    /// Counts, verdicts and counterexamples do not change. A state with more than 64 parts is not memoized.
    #[must_use]
    pub fn memoize(mut self) -> Self {
        let infers_kinds = !self.definition().declares_kinds();
        self.definition().memoizer = Some(Box::new(move |model, wanted| {
            learner::memoize(model, wanted, infers_kinds)
        }));
        self
    }
}
