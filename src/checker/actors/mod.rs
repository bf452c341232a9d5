//! Connects stateright's [`ActorModel`] to the [engine for actors](concord_search::actors).

mod catalog;
mod diagram;
mod reaction;
mod system;
#[cfg(test)]
mod tests;
mod view;

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

#[cfg(feature = "distributed")]
use concord_distributed::Process;
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::model::{Condition, PropertyInfo, Searchable};
use stateright::Expectation;
use stateright::actor::{Actor, ActorModel, ActorModelAction, ActorModelState};

use crate::engine::check::Check;
use crate::engine::checked::Checked;
use crate::engine::runnable::Runnable;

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
    /// Creates a check of an [`ActorModel`] that runs each handler once for each distinct input, and neither clones nor
    /// hashes whole states.
    ///
    /// A check from [`Check::new`] does the same when you call [`run`](Check::run) on it. Use this constructor if
    /// generic code runs the check, as `concord::command` does.
    ///
    /// Counts, verdicts and counterexamples equal those of a search of whole states, and sequence diagrams also show
    /// where each message was sent. The model's own properties are evaluated on every state. Those added with
    /// [`Check::history_property`], [`Check::actors_property`] and [`Check::actors_and_history_property`] are memoized.
    /// If a search in memory takes two seconds or more, a hint names any expensive property that is not.
    ///
    /// All networks, losses, timers, crashes, storage, random choices and histories are supported. Handlers must have no
    /// side effects, and a property must not depend on the order in which an unordered network lists its messages. The
    /// search keeps each distinct actor state, message and history in memory.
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
    pub fn actors(model: ActorModel<A, C, H>) -> Self {
        Check::new(model).with_actor_engine()
    }

    fn with_actor_engine(self) -> Self {
        let mut setup = self.into_setup();
        // Only a new model has stateright's default boundary, which admits every state and need not be called.
        let blank = ActorModel::<A, C, H>::new(setup.model.cfg, setup.model.init_history);
        let unbounded = blank.within_boundary;
        setup.model.cfg = blank.cfg;
        setup.model.init_history = blank.init_history;
        setup.definition.diagram = Some(diagram::diagram);
        setup.definition.actors = Some(Box::new(move |check, threads| {
            let is_bounded = match check.boundary() {
                Some(boundary) => !matches!(boundary, Condition::Partial(_, NOTHING)),
                // Equal addresses imply equal code. Unequal ones only cost time.
                None => !std::ptr::fn_addr_eq(check.model().within_boundary, unbounded),
            };
            system::systems(check, threads, is_bounded)
        }));
        Check::of_setup(setup)
    }

    /// Adds a property that reads only the model's history variable. `p` is evaluated about once for each distinct history.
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

    /// Adds a property of the actors' states. `p` is evaluated about once for each distinct combination of them.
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

    /// Adds a property of the actors' states and the history. `p` is evaluated about once for each distinct
    /// combination of them.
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

    /// Replaces the model's `within_boundary` by a function of the actors' states and the history. The search
    /// then need not assemble the network of each new state.
    #[must_use]
    pub fn actors_boundary(
        mut self,
        is_within: impl Fn(&ActorModel<A, C, H>, &[Arc<A::State>], &H) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.definition().boundary = Some(Condition::Partial(
            Arc::new(move |model, state: &ActorModelState<A, H>| {
                is_within(model, &state.actor_states, &state.history)
            }),
            STATES | HISTORY,
        ));
        self
    }

    /// Removes the model's `within_boundary`, so that the search need not assemble states for it.
    ///
    /// The search recognizes a model without a boundary by itself, unless another crate built the model.
    #[must_use]
    pub fn unbounded(mut self) -> Self {
        self.definition().boundary = Some(Condition::Partial(Arc::new(|_, _| true), NOTHING));
        self
    }

    fn partial_property(
        mut self,
        expectation: Expectation,
        name: &'static str,
        reads: u8,
        p: impl Fn(&ActorModel<A, C, H>, &ActorModelState<A, H>) -> bool + Send + Sync + 'static,
    ) -> Self {
        let definition = self.definition();
        (definition.properties).push(PropertyInfo::of_stateright(name, &expectation));
        (definition.predicates).push(Condition::Partial(Arc::new(p), reads));
        self
    }
}

/// An [`ActorModel`] whose check can use the [engine for actors](Check::actors). Implemented for all that can be searched.
// Rust picks the methods below for any check whose model is not inferred yet, and then reports this bound.
#[diagnostic::on_unimplemented(
    message = "the model's type must be known where its `Check` is run",
    label = "`{Self}` is inferred only later",
    note = "give the closure's parameter a type, or write `|check| check.run()` instead of `Check::run`"
)]
pub trait SearchableActorModel: Searchable + Sized {
    /// Returns the check with the engine for actors, as [`Check::actors`] would have created it.
    fn with_engine(check: Check<Self>) -> Check<Self>;
}

impl<A: SearchableActor, C: 'static, H: SearchableHistory> SearchableActorModel
    for ActorModel<A, C, H>
where
    Self: Searchable,
{
    fn with_engine(check: Check<Self>) -> Check<Self> {
        check.with_actor_engine()
    }
}

/// These take the place of the methods of [`Runnable`] wherever the model is known to be an [`ActorModel`].
impl<M: SearchableActorModel> Check<M> {
    /// Runs the check in memory like [`Runnable::run`], with the [engine for actors](Check::actors).
    #[must_use = "a violation is reported only through this result"]
    pub fn run(self) -> Checked<M> {
        Runnable::run(&M::with_engine(self))
    }

    /// Runs the check on disk like [`Runnable::run_on_disk`], with the [engine for actors](Check::actors).
    ///
    /// # Errors
    ///
    /// If the files cannot be opened, or are the checkpoint of another search.
    pub fn run_on_disk(self, disk: &Disk) -> Result<Checked<M>, SearchError> {
        Runnable::run_on_disk(&M::with_engine(self), disk)
    }

    /// Runs the check as one process like [`Runnable::run_distributed`], with the [engine for actors](Check::actors).
    ///
    /// # Errors
    ///
    /// If a process is lost or runs another search, or a checkpoint cannot be used.
    #[cfg(feature = "distributed")]
    pub fn run_distributed(self, process: &Process) -> Result<Checked<M>, SearchError> {
        Runnable::run_distributed(&M::with_engine(self), process)
    }
}
