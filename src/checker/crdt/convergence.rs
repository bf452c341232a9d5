//! The builder for a check of a replicated type.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use concord_search::containment::contain;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::Rerun;
use concord_search::invalid::catch_mistake;
use concord_search::model::short_type_name;

use super::bounds::{Bounds, Delivery};
use super::executor::Callbacks;
use super::extension::ConvergenceExtension as _;
use super::invariant;
use super::live::WalkOptions;
use super::model::ConvergenceModel;
use super::networks::NetworkTable;
use super::report::Report;
use super::run::{Settings, run};
use super::schedule::{Schedule, replay};
use super::spec::Specification;
use super::{Replicated, Violation};
use crate::engine::check::Check;
use crate::engine::extension::CheckExtension as _;

/// Checks that a [`Replicated`] type converges, does not panic, and satisfies its specifications and invariants.
///
/// Pass the type's constructor to [`new`](Convergence::new), set the bounds and the ways in which replicas synchronize,
/// and call [`run`](Convergence::run). The manual is `docs/use/code/data-type.md`.
///
/// Each count that you set is a maximum for one execution, summed over all replicas. A state, a delta, a reply or a
/// session must transfer every operation that its sender has applied or received, including operations that wait for a
/// missing one.
///
/// # Example
///
/// This counter converges if each increment arrives exactly once, but it counts a duplicate twice.
///
/// ```
/// # use concord_checker as concord;
/// use concord::crdt::{Convergence, Replicated};
///
/// struct Counter(u32);
///
/// impl Replicated for Counter {
///     type Op = u32;
///     type Message = u32;
///     type Value = u32;
///
///     fn ops(&self, _fresh: char) -> Vec<u32> {
///         vec![1, 2]
///     }
///     fn apply(&mut self, amount: &u32) -> Option<u32> {
///         self.0 += amount;
///         Some(*amount)
///     }
///     fn receive(&mut self, amount: &u32) {
///         self.0 += amount;
///     }
///     fn value(&self) -> u32 {
///         self.0
///     }
/// }
///
/// let check = Convergence::new(|_| Counter(0)).replicas(2).operations(3);
/// check.run().assert_holds();
/// assert!(!check.duplicates(1).run().holds());
/// ```
pub struct Convergence<R: Replicated> {
    name: String,
    pub(super) callbacks: Callbacks<R>,
    pub(super) bounds: Bounds,
    pub(super) options: WalkOptions,
    pub(super) settings: Settings,
}

impl<R: Replicated + 'static> Convergence<R> {
    /// Creates a check of 3 replicas under causal delivery. `new` constructs a replica from its index, counted from 0.
    #[must_use]
    pub fn new(new: impl Fn(usize) -> R + Send + Sync + 'static) -> Self {
        let mut check = Self::sized(move |index, _| new(index));
        check.callbacks.takes_count = false;
        check.options.has_open_replicas = false;
        check
    }

    /// Like [`Convergence::new`], but `new` also gets the number of replicas. Walks vary it, unless it is set.
    #[must_use]
    pub fn sized(new: impl Fn(usize, usize) -> R + Send + Sync + 'static) -> Self {
        Convergence {
            name: short_type_name::<R>(),
            options: WalkOptions {
                has_open_replicas: true,
                ..WalkOptions::default()
            },
            callbacks: Callbacks {
                new: Arc::new(new),
                takes_count: true,
                state: None,
                delta: None,
                request: None,
                reply: None,
                session: None,
                reload: None,
                begin: None,
                commit: None,
                batch: None,
                collect: None,
                flush: None,
                specifications: Vec::new(),
                invariants: Vec::new(),
            },
            bounds: Bounds::default(),
            settings: Settings::default(),
        }
    }

    /// Sets the name in reports and counterexamples. The default is the name of the type.
    #[must_use]
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Sets the number of replicas, at most 8.
    #[must_use]
    pub fn replicas(mut self, replicas: usize) -> Self {
        self.bounds.replicas = replicas;
        self.options.has_open_replicas = false;
        self
    }

    /// Sets the maximum number of operations. `replicas * operations` must not exceed 64.
    ///
    /// By default, [`run`](Convergence::run) increases the number until it has searched a fixed number of states, and
    /// then takes walks.
    #[must_use]
    pub fn operations(mut self, operations: usize) -> Self {
        self.bounds.operations = operations;
        self.settings.operations = Some(operations);
        self
    }

    /// Sets the order in which operations arrive.
    #[must_use]
    pub fn delivery(mut self, delivery: Delivery) -> Self {
        self.bounds.delivery = delivery;
        self.bounds.has_default_delivery = false;
        self
    }

    /// Allows up to `count` duplicate deliveries of messages. Delivering an operation that has already arrived within a
    /// full state also counts as a duplicate.
    ///
    /// If this is not set, a check still lets a sync overtake an operation, which needs no fault.
    /// Set it to 0 if a lower layer discards the operations that a replica already has.
    #[must_use]
    pub fn duplicates(mut self, count: usize) -> Self {
        self.bounds.duplicates = count;
        self.bounds.has_default_duplicates = false;
        self
    }

    /// Lets replicas merge `count` full states, each sent by another replica at any earlier time. `state` must not
    /// change the replica.
    ///
    /// A count of 0 changes no verdict. States then only serve to test whether a divergence [heals](Violation::heals).
    #[must_use]
    pub fn merges(
        mut self,
        count: usize,
        state: impl Fn(&R) -> R::Message + Send + Sync + 'static,
    ) -> Self {
        self.bounds.merges = Some(count);
        self.callbacks.state = Some(Arc::new(state));
        self
    }

    /// Lets replicas send `count` deltas, which may arrive late. `delta(sender, receiver)` returns the changes that the
    /// receiver lacks, and must not change the receiver.
    ///
    /// For delta mutators, return the delta from [`Replicated::apply`] instead.
    #[must_use]
    pub fn deltas(
        mut self,
        count: usize,
        delta: impl Fn(&mut R, &R) -> R::Message + Send + Sync + 'static,
    ) -> Self {
        self.bounds.deltas = Some(count);
        self.callbacks.delta = Some(Arc::new(delta));
        self
    }

    /// Lets replicas send `count` sync requests, such as state vectors. Any one peer may answer each request, and both
    /// the request and the reply may arrive late.
    #[must_use]
    pub fn requests<Q: 'static>(
        mut self,
        count: usize,
        request: impl Fn(&mut R) -> Q + Send + Sync + 'static,
        reply: impl Fn(&mut R, &Q) -> R::Message + Send + Sync + 'static,
    ) -> Self {
        self.bounds.requests = Some(count);
        self.callbacks.request = Some(Arc::new(move |replica| Box::new(request(replica))));
        self.callbacks.reply = Some(Arc::new(move |replica, request: &dyn Any| {
            let request = request.downcast_ref();
            reply(replica, request.expect("the request callback returned it"))
        }));
        self
    }

    /// Lets pairs of replicas run `count` sync sessions. `session` runs a protocol of any number of rounds to its end,
    /// after which both replicas have the operations of both. No other step interleaves with it.
    #[must_use]
    pub fn sessions(
        mut self,
        count: usize,
        session: impl Fn(&mut R, &mut R) + Send + Sync + 'static,
    ) -> Self {
        self.bounds.sessions = Some(count);
        self.callbacks.session = Some(Arc::new(session));
        self
    }

    /// Allows up to `count` steps that replace a replica by the result of `reload`, such as saving and loading, or
    /// compaction. A reload must change neither the replica's value nor its future behavior.
    #[must_use]
    pub fn reloads(
        mut self,
        count: usize,
        reload: impl Fn(R) -> R + Send + Sync + 'static,
    ) -> Self {
        self.bounds.reloads = Some(count);
        self.callbacks.reload = Some(Arc::new(reload));
        self
    }

    /// Lets walks group operations into transactions. Between `begin` and `commit`, a replica only applies operations,
    /// and its value must show them. Their messages and that of `commit` arrive together. A transaction may have
    /// no operations.
    #[must_use]
    pub fn transactions(
        mut self,
        begin: impl Fn(&mut R) + Send + Sync + 'static,
        commit: impl Fn(&mut R) -> Option<R::Message> + Send + Sync + 'static,
    ) -> Self {
        self.options.has_transactions = true;
        self.callbacks.begin = Some(Arc::new(begin));
        self.callbacks.commit = Some(Arc::new(commit));
        self
    }

    /// Lets walks merge up to 8 consecutive operations of one author into one message before their delivery.
    #[must_use]
    pub fn batches(
        mut self,
        batch: impl Fn(&[&R::Message]) -> R::Message + Send + Sync + 'static,
    ) -> Self {
        self.options.has_batches = true;
        self.callbacks.batch = Some(Arc::new(batch));
        self
    }

    /// Lets walks call `collect` on a replica whenever all replicas have all operations. No earlier message reaches the
    /// replica afterwards. Collecting must not change its value. Its peers may not have collected yet.
    #[must_use]
    pub fn garbage_collection(mut self, collect: impl Fn(&mut R) + Send + Sync + 'static) -> Self {
        self.options.collects = true;
        self.callbacks.collect = Some(Arc::new(collect));
        self
    }

    /// Lets walks offer characters beyond ASCII as [`fresh`](Replicated::ops), so that any number of operations can
    /// insert one. Your indices must then count characters instead of bytes.
    #[must_use]
    pub fn unicode(mut self) -> Self {
        self.options.is_unicode = true;
        self
    }

    /// Adds a [specification](super::spec) of the values that replicas must read. A check can have at most 8.
    ///
    /// It applies only while a replica's operations are causally closed. For a condition on every state, use
    /// [`local_invariant`](Convergence::local_invariant).
    #[must_use]
    pub fn satisfies(mut self, specification: Specification<R::Op, R::Value>) -> Self {
        self.callbacks.specifications.push(specification);
        self
    }

    /// Adds an invariant that the value of each replica satisfies in every reachable state, even while the replica lacks
    /// a dependency of an operation. Walks then read a replica after every input.
    ///
    /// # Example
    ///
    /// A replica takes an item only if it sees one, but two replicas can take the same item.
    ///
    /// ```
    /// # use concord_checker as concord;
    /// use concord::crdt::{Convergence, Replicated};
    ///
    /// struct Stock(i64);
    ///
    /// impl Replicated for Stock {
    ///     type Op = i64;
    ///     type Message = i64;
    ///     type Value = i64;
    ///
    ///     fn ops(&self, _fresh: char) -> Vec<i64> {
    ///         if self.0 > 0 { vec![1, -1] } else { vec![1] }
    ///     }
    ///     fn apply(&mut self, change: &i64) -> Option<i64> {
    ///         self.0 += change;
    ///         Some(*change)
    ///     }
    ///     fn receive(&mut self, change: &i64) {
    ///         self.0 += change;
    ///     }
    ///     fn value(&self) -> i64 {
    ///         self.0
    ///     }
    /// }
    ///
    /// let check = Convergence::new(|_| Stock(0)).operations(3);
    /// let report = check.local_invariant("never_negative", |level| *level >= 0).run();
    /// assert_eq!(report.violation().map(|it| it.property()), Some("never_negative"));
    /// ```
    #[must_use]
    pub fn local_invariant(
        self,
        name: &'static str,
        holds: impl Fn(&R::Value) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.explained_invariant(name, true, move |values| {
            (!holds(values[0])).then(String::new)
        })
    }

    /// Adds an invariant that the values of all replicas, in the order of their indices, satisfy in every reachable
    /// state.
    ///
    /// The search must then visit every interleaving, so prefer [`local_invariant`](Convergence::local_invariant) for a
    /// condition on one value.
    ///
    /// ```
    /// # use concord_checker::crdt::{Convergence, Replicated};
    /// # fn add<R: Replicated<Value = bool> + 'static>(check: Convergence<R>) -> Convergence<R> {
    /// check.invariant("one_holder", |holds| holds.iter().filter(|it| ***it).count() <= 1)
    /// # }
    /// ```
    #[must_use]
    pub fn invariant(
        self,
        name: &'static str,
        holds: impl Fn(&[&R::Value]) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.explained_invariant(name, false, move |values| {
            (!holds(values)).then(String::new)
        })
    }

    /// Sets the maximum time of a run. A run that it cuts short is inconclusive.
    ///
    /// Without [`operations`](Convergence::operations), a run that has covered its default extent spends the rest of
    /// this time on larger searches and further walks.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.settings.limits.timeout = Some(timeout);
        self
    }

    /// Sets the maximum number of states of one search.
    #[must_use]
    pub fn max_states(mut self, states: usize) -> Self {
        self.settings.limits.max_states = Some(states);
        self
    }

    /// Sets the maximum memory of the process in bytes. Without [`operations`](Convergence::operations), the default
    /// is 4 GiB.
    #[must_use]
    pub fn memory(mut self, bytes: usize) -> Self {
        self.settings.limits.memory = Some(bytes);
        self
    }

    /// Sets the number of threads, 1 by default. Verdicts and counterexamples do not depend on it.
    #[must_use]
    pub fn threads(mut self, threads: usize) -> Self {
        self.settings.limits.threads = threads.max(1);
        self
    }

    /// Sets the maximum number of random walks after the search. Walks run on live replicas, and exceed the bounds.
    ///
    /// The default is 10,000 without [`operations`](Convergence::operations), and 0 with it.
    #[must_use]
    pub fn walks(mut self, count: u64) -> Self {
        self.settings.walks = Some(count);
        self
    }

    /// Sets the maximum number of operations of a walk.
    ///
    /// With [`operations`](Convergence::operations), the default is 64 divided by the number of replicas. Otherwise only
    /// the length of a walk limits its operations, syncs, duplicates and reloads. It can then have over a thousand
    /// operations, which overflows a counter of type `u8`.
    ///
    /// A count of 0 for a kind of sync, for duplicates or for reloads disables that step in walks too.
    #[must_use]
    pub fn walk_operations(mut self, operations: usize) -> Self {
        self.settings.walk_operations = Some(operations);
        self
    }

    /// Takes all walks even after a violation, and reports [one for each cause](Report::violations).
    #[must_use]
    pub fn keep_going(mut self) -> Self {
        self.settings.keeps_going = true;
        self
    }

    /// Sets the seed of the random walks, 0 by default.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> Self {
        self.settings.seed = seed;
        self
    }

    /// Declares that the [omission](Report::omissions) with this name is intended, so that the type can hold in spite of
    /// it. The report of an inconclusive run has the name, such as `no_concurrency`.
    #[must_use]
    pub fn allow(mut self, name: impl Into<String>) -> Self {
        self.settings.allowed.push(name.into());
        self
    }

    /// Keeps the command from waiving a requirement of this check, as [`Check::strict`] does.
    #[must_use]
    pub fn strict(mut self) -> Self {
        self.settings.is_strict = true;
        self
    }

    /// Searches every execution with 1 operation, then 2, and so on, and stops at the first violation.
    #[must_use = "call `assert_holds` or inspect the report"]
    pub fn run(&self) -> Report {
        run(&self.model(), &self.settings, 1)
    }

    /// Runs the check under causal, per-sender and arbitrary delivery order, each with and without duplicates. These
    /// runs share the timeout. Under [`Delivery::Never`], only duplicates vary.
    ///
    /// Under the orders weaker than causal, it first evaluates the specifications in every state, and repeats the run
    /// in the usual way unless that passes. See [`NetworkTable::unchecked`].
    #[must_use]
    pub fn networks(&self) -> NetworkTable {
        NetworkTable::new(&self.model(), &self.settings)
    }

    /// Runs the one execution that a schedule selects, and then delivers every outstanding message.
    ///
    /// # Errors
    ///
    /// Returns the first violation, shrunk to the steps that it needs.
    ///
    /// # Panics
    ///
    /// If the bounds are unsupported or let no replicas communicate, or the type is not deterministic.
    pub fn replay(&self, schedule: &Schedule) -> Result<(), Violation> {
        let mut model = self.model();
        model.bounds.operations =
            (self.settings.operations).unwrap_or(model.bounds.max_operations());
        let schedule = schedule.clone();
        let result = contain(move || catch_mistake(|| replay(&model, &schedule)));
        result.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Replays a saved counterexample with the bounds and the delivery order that it records.
    /// If a step can no longer be taken, it seeks other steps, as [`Check::rerun`](crate::Check::rerun) does.
    #[must_use]
    pub fn rerun(&self, recorded: &Counterexample) -> Rerun {
        self.model().rerun(recorded, &self.settings.limits)
    }

    /// Returns the check as a model with the configured bounds, by default 3 operations. Limits and walks do not apply
    /// to it.
    #[must_use]
    pub fn model(&self) -> ConvergenceModel {
        let specifications = self.callbacks.specifications.iter();
        let invariants = Vec::from_iter(self.callbacks.invariants.iter().map(|(info, _)| *info));
        ConvergenceModel {
            name: self.name.clone(),
            data_type: Arc::new(self.callbacks.clone()),
            specifications: specifications.map(|it| it.info).collect(),
            bounds: self.bounds,
            options: self.options.clone(),
            overtaken_type: None,
            is_reduced: !invariant::has_global(&invariants),
            invariants,
            reactions: Arc::default(),
        }
    }
}

/// Lets `concord::model` register a `Convergence`, so that the command line can check it.
impl<R: Replicated + 'static> From<Convergence<R>> for Check<ConvergenceModel> {
    fn from(convergence: Convergence<R>) -> Self {
        let mut check = convergence
            .model()
            .check()
            .simulator(convergence.simulator());
        check.definition().allowed = convergence.settings.allowed;
        if convergence.settings.is_strict {
            check.strict()
        } else {
            check
        }
    }
}
