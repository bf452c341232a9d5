//! The memoized search of stateright's [`ActorModel`].

mod diagram;
mod learner;
mod parts;
mod reaction;
mod scratch;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use concord_search::model::{Condition, PropertyInfo};
use stateright::Expectation;
use stateright::actor::{Actor, ActorModel, ActorModelAction, ActorModelState};

use crate::engine::check::Check;

/// The empty mask of the state components that a [`Condition::Partial`] reads. `STATES` and `HISTORY` are its flags.
const NOTHING: u8 = 0;
const STATES: u8 = 1;
const HISTORY: u8 = 2;

type Action<A> = ActorModelAction<<A as Actor>::Msg, <A as Actor>::Timer, <A as Actor>::Random>;

/// An [`Actor`] whose types can be shared between threads. Implemented for every actor that meets these bounds.
pub trait SearchableActor:
    Actor<
        Msg: Ord + Send + Sync,
        Timer: Ord + Send + Sync,
        State: Send + Sync,
        Storage: Send + Sync,
        Random: Send + Sync,
    > + 'static
{
}

impl<A> SearchableActor for A where
    A: Actor<
            Msg: Ord + Send + Sync,
            Timer: Ord + Send + Sync,
            State: Send + Sync,
            Storage: Send + Sync,
            Random: Send + Sync,
        > + 'static
{
}

/// A type that can be the history variable of an [`ActorModel`]. Implemented for every type that meets these bounds.
pub trait SearchableHistory: Clone + Debug + Hash + PartialEq + Send + Sync + 'static {}

impl<H: Clone + Debug + Hash + PartialEq + Send + Sync + 'static> SearchableHistory for H {}

impl<A: SearchableActor, C: 'static, H: SearchableHistory> Check<ActorModel<A, C, H>> {
    /// Creates a check of an [`ActorModel`] that runs each handler once for each distinct input.
    ///
    /// Counts, verdicts and counterexamples equal those of [`Check::new`], and sequence diagrams also show where each
    /// message was sent. The model's own properties are evaluated on every state. Those added with
    /// [`Check::history_property`], [`Check::actors_property`] and [`Check::actors_and_history_property`] are memoized.
    ///
    /// If a search in memory takes two seconds or more, a hint names any expensive property that is not memoized.
    ///
    /// All networks, losses, timers, crashes, storage, random choices and histories are supported, but handlers must have
    /// no side effects. Memoization gains most with many actors, and little with two actors whose long queues rarely
    /// recur. A model with more than 30 actors may be searched without it.
    ///
    /// ```
    /// # use concord_checker as concord;
    /// use std::borrow::Cow;
    ///
    /// use concord::Check;
    /// use concord::stateright::Expectation;
    /// use concord::stateright::actor::{Actor, ActorModel, Id, Out};
    ///
    /// /// Sends its number to the next actor, and forwards any greater one.
    /// struct Candidate(u8);
    ///
    /// impl Actor for Candidate {
    ///     type Msg = u8;
    ///     type State = u8;
    ///     type Timer = ();
    ///     type Storage = ();
    ///     type Random = ();
    ///
    ///     fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> u8 {
    ///         out.send(Id::from((usize::from(id) + 1) % 3), self.0);
    ///         self.0
    ///     }
    ///
    ///     fn on_msg(&self, id: Id, leader: &mut Cow<u8>, _: Id, number: u8, out: &mut Out<Self>) {
    ///         if number > **leader {
    ///             *leader.to_mut() = number;
    ///             out.send(Id::from((usize::from(id) + 1) % 3), number);
    ///         }
    ///     }
    /// }
    ///
    /// Check::actors(ActorModel::new((), ()).actors([2, 9, 4].map(Candidate)))
    ///     .actors_property(Expectation::Eventually, "elected", |_, leaders| leaders.iter().all(|it| **it == 9))
    ///     .run()
    ///     .assert_holds();
    /// ```
    #[must_use]
    pub fn actors(mut model: ActorModel<A, C, H>) -> Self {
        // Only a new model has stateright's default boundary, which admits every state and need not be called.
        let blank = ActorModel::<A, C, H>::new(model.cfg, model.init_history);
        let unbounded = blank.within_boundary;
        (model.cfg, model.init_history) = (blank.cfg, blank.init_history);
        let mut check = Check::new(model);
        check.definition.diagram = Some(diagram::diagram);
        check.definition.memoizer = Some(Box::new(move |model, wanted| {
            let is_bounded = match wanted.boundary {
                Some(boundary) => !matches!(boundary, Condition::Partial(_, NOTHING)),
                // Equal addresses imply equal code. Unequal ones only cost time.
                None => !std::ptr::fn_addr_eq(model.within_boundary, unbounded),
            };
            learner::memoize(model, wanted, is_bounded)
        }));
        check
    }

    /// Adds a property that reads only the model's history variable. With [`Check::actors`], `p` is evaluated once for
    /// each distinct history.
    #[must_use]
    pub fn history_property(
        self,
        expectation: Expectation,
        name: &'static str,
        p: impl Fn(&ActorModel<A, C, H>, &H) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.partial_property(expectation, name, HISTORY, move |model, state| {
            p(model, &state.history)
        })
    }

    /// Adds a property of the actors' states. After [`Check::actors`], `p` is evaluated once for each distinct
    /// combination of them.
    #[must_use]
    pub fn actors_property(
        self,
        expectation: Expectation,
        name: &'static str,
        p: impl Fn(&ActorModel<A, C, H>, &[Arc<A::State>]) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.partial_property(expectation, name, STATES, move |model, state| {
            p(model, &state.actor_states)
        })
    }

    /// Adds a property of the actors' states and the history. After [`Check::actors`], `p` is evaluated once for each
    /// distinct combination of them.
    #[must_use]
    pub fn actors_and_history_property(
        self,
        expectation: Expectation,
        name: &'static str,
        p: impl Fn(&ActorModel<A, C, H>, &[Arc<A::State>], &H) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.partial_property(expectation, name, STATES | HISTORY, move |model, state| {
            p(model, &state.actor_states, &state.history)
        })
    }

    /// Replaces the model's `within_boundary` by a function of the actors' states and the history. After
    /// [`Check::actors`], the search then need not assemble the network of each new state.
    #[must_use]
    pub fn actors_boundary(
        mut self,
        is_within: impl Fn(&ActorModel<A, C, H>, &[Arc<A::State>], &H) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition.boundary = Some(Condition::Partial(
            Arc::new(move |model, state: &ActorModelState<A, H>| {
                is_within(model, &state.actor_states, &state.history)
            }),
            STATES | HISTORY,
        ));
        self
    }

    /// Removes the model's `within_boundary`, so that the search need not assemble states for it.
    ///
    /// [`Check::actors`] recognizes a model without a boundary by itself, unless another crate built the model.
    #[must_use]
    pub fn unbounded(mut self) -> Self {
        self.definition.boundary = Some(Condition::Partial(Arc::new(|_, _| true), NOTHING));
        self
    }

    fn partial_property(
        mut self,
        expectation: Expectation,
        name: &'static str,
        reads: u8,
        p: impl Fn(&ActorModel<A, C, H>, &ActorModelState<A, H>) -> bool + Send + Sync + 'static,
    ) -> Self {
        let definition = &mut self.definition;
        (definition.properties).push(PropertyInfo::of_stateright(name, &expectation));
        (definition.predicates).push(Condition::Partial(Arc::new(p), reads));
        self
    }
}
