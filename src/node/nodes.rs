//! Builds the check of a node in Rust.

use std::any::Any;
use std::fmt::{self, Debug};
use std::hash::Hash;
use std::sync::Arc;

use concord_checker::cluster::Cluster;
use concord_checker::engine::Walks;
use concord_checker::extension::CheckExtension as _;
use concord_checker::questions::{Operator, Question};
use concord_checker::stateright::Model as _;
use concord_checker::{Check, Checked};
use concord_search::invalid::{abort_check, catch_mistake};
use concord_search::model::{Kind, short_type_name};
use concord_search::panics::catch_panic;

use crate::cluster::Adapter;
use crate::diagnostics::{Diagnostics, Language};
use crate::executor::{Driver, Evaluation, Runtime};
use crate::json::Json;
use crate::json::round_trip::{Usage, Usages};
use crate::pairs::with_prover;
use crate::properties::table::{ASSERTIONS, NO_EXCEPTION, Property};
use crate::properties::{self, Features, Predicate};
use crate::questions::{self, Asked, FaultTable, Questions, Reach, View};
use crate::simulation::{Instance, LiveRuntime, Local, NodeSimulator};
use crate::snapshots::{Clones, show};
use crate::table::Table;
use crate::{Error, Node, Scenario};

/// The model of a cluster of [`Node`]s. Its states and actions are opaque.
pub type Model = Cluster<Adapter>;

type Views<N> = [Option<<N as Node>::View>];
type Test<N> = Arc<dyn Fn(&[Operation<N>], &Views<N>) -> bool + Send + Sync>;

/// The maximum number of states of each search of [`Nodes::weakest`].
const TABLE_STATES: usize = 100_000;

/// Checks a cluster of [`Node`]s under the workload and the faults of a [`Scenario`].
///
/// Create the cluster with [`cloned`](Nodes::cloned), or with [`replayed`](Nodes::replayed) if the node cannot be cloned.
/// Then add your own properties, and call [`run`](Nodes::run). To set limits, call [`check`](Nodes::check) instead. The
/// manual is `docs/use/code/node.md`.
///
/// Every check has the properties `no_exception`, `assertions` and `calls_return`, and those that the scenario selects,
/// such as `converges`. Your own get a [`View`] of each state, and must depend on nothing else. An invariant that
/// panics counts as false, and the report shows the panic's message.
///
/// # Example
///
/// Each of two nodes starts with one coin, and pays its balance to the other. A duplicated message creates a third coin.
///
/// ```
/// # mod concord { pub use {concord_search::model::Verdict, concord_node as node}; }
/// use concord::Verdict;
/// use concord::node::{Context, Node, Nodes, Scenario};
///
/// #[derive(Clone, Debug, PartialEq, Eq, Hash)]
/// struct Account(u8);
///
/// impl Node for Account {
///     type Call = usize; // The node to pay.
///     type Reply = ();
///     type Message = u8;
///     type Timer = ();
///     type View = u8;
///
///     fn start(_: &mut Context<Self>) -> Self {
///         Account(1)
///     }
///     fn call(&mut self, id: u32, payee: usize, context: &mut Context<Self>) {
///         context.send(payee, std::mem::take(&mut self.0));
///         context.reply(id, ());
///     }
///     fn receive(&mut self, _from: usize, coins: u8, _: &mut Context<Self>) {
///         self.0 += coins;
///     }
///     fn view(&self) -> u8 {
///         self.0
///     }
/// }
///
/// let check = |scenario| {
///     Nodes::<Account>::cloned(scenario)
///         .invariant("no_new_coins", |views| views.iter().flatten().sum::<u8>() <= 2)
///         .run()
/// };
/// let scenario = Scenario::without_faults().clients([[1], [0]]).converges(false);
/// check(scenario.clone()).assert_holds();
/// assert_eq!(check(scenario.duplicates(1)).verdict("no_new_coins"), Verdict::Violated);
/// ```
#[must_use]
pub struct Nodes<N: Node> {
    scenario: Scenario,
    new_driver: fn() -> Driver<N>,
    config: Arc<dyn Any + Send + Sync>,
    questions: Vec<Question<View<N>>>,
    history_invariants: Vec<(&'static str, Test<N>)>,
    /// Returns the readable form of a node, if the type has one.
    show: Option<fn(&N) -> Json>,
}

/// A client's call, as [`Nodes::history_invariant`] sees it.
pub struct Operation<N: Node> {
    /// The index of the node that was called.
    pub node: usize,
    pub call: N::Call,
    /// The reply, unless the call is open or a crash has ended it.
    pub reply: Option<N::Reply>,
    /// The positions of the call and of its reply in the history.
    invoked: usize,
    returned: Option<usize>,
}

impl<N: Node> Operation<N> {
    /// Returns whether this call returned before `other` was made.
    pub fn precedes(&self, other: &Self) -> bool {
        self.returned
            .is_some_and(|returned| returned < other.invoked)
    }
}

impl<N: Node<Call: Debug, Reply: Debug>> Debug for Operation<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Operation");
        fields.field("node", &self.node).field("call", &self.call);
        fields.field("reply", &self.reply).finish_non_exhaustive()
    }
}

impl<N: Node + Clone + Eq + Hash + Debug + Send> Nodes<N> {
    /// Creates a cluster whose nodes are cloned for each step, and compared with `==`. They need no key.
    pub fn cloned(scenario: Scenario) -> Self {
        let mut nodes = Nodes::replayed(scenario);
        nodes.new_driver = || Driver::new(Some(Box::new(Clones::default())));
        nodes.show = Some(show);
        nodes
    }
}

impl<N: Node> Nodes<N> {
    /// Creates a cluster whose nodes are rebuilt from their inputs for each step, and compared by [`Node::key`].
    pub fn replayed(scenario: Scenario) -> Self {
        Nodes {
            scenario,
            new_driver: || Driver::new(None),
            config: Arc::new(()),
            questions: Vec::new(),
            history_invariants: Vec::new(),
            show: None,
        }
    }

    /// Sets the value that [`Context::config`](crate::Context::config) returns.
    pub fn config(mut self, config: impl Any + Send + Sync) -> Self {
        self.config = Arc::new(config);
        self
    }

    fn add(mut self, question: Question<View<N>>) -> Self {
        self.questions.push(question);
        self
    }

    /// Requires that a predicate holds in every state. With [`View::before_and_after`], it is a property of every step.
    pub fn always(
        self,
        name: &'static str,
        holds: impl Fn(&View<N>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.add(Question::new(name, Operator::Always, holds))
    }

    /// Requires that a predicate of the views alone holds in every state. A view is `None` while its node is down.
    pub fn invariant(
        self,
        name: &'static str,
        predicate: impl Fn(&[Option<N::View>]) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.always(name, move |view| predicate(view))
    }

    /// Requires that a predicate of the calls so far and of the views holds in every state. The calls are in the order
    /// of invocation. Recording them makes the search larger.
    pub fn history_invariant(
        mut self,
        name: &'static str,
        predicate: impl Fn(&[Operation<N>], &[Option<N::View>]) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.history_invariants.push((name, Arc::new(predicate)));
        self
    }

    /// Requires that a predicate holds in some state, which shows that the scenario exercises it.
    pub fn sometimes(
        self,
        name: &'static str,
        holds: impl Fn(&View<N>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.add(Question::new(name, Operator::Sometimes, holds))
    }

    /// Requires that in every fair execution a predicate eventually holds forever.
    pub fn eventually_always(
        self,
        name: &'static str,
        holds: impl Fn(&View<N>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.add(Question::new(name, Operator::EventuallyAlways, holds))
    }

    /// Requires that in every fair execution, whenever `from` holds, `to` holds then or later. Only `from` can read the
    /// [previous view](View::previous).
    pub fn leads_to(
        self,
        name: &'static str,
        from: impl Fn(&View<N>) -> bool + Send + Sync + 'static,
        to: impl Fn(&View<N>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.add(Question::leads_to(name, from, to))
    }

    /// Adds a quantity, whose greatest value is [`Checked::maximum`]. The command also prints an execution that reaches it.
    ///
    /// The quantity is an integer of any type. A value that does not fit a `u64` is an error of the check.
    pub fn maximize<T: TryInto<u64>>(
        self,
        name: &'static str,
        quantity: impl Fn(&View<N>) -> T + Send + Sync + 'static,
    ) -> Self {
        self.add(Question::maximize(name, quantity))
    }

    /// Sets the sentence with which a counterexample to the last property of a [`View`] opens, such as `two leaders in
    /// term 2`. `explain` gets the violating view.
    ///
    /// # Panics
    ///
    /// If no such property was added.
    #[track_caller]
    pub fn explains(
        mut self,
        explain: impl Fn(&View<N>) -> String + Send + Sync + 'static,
    ) -> Self {
        Question::explain_last(&mut self.questions, explain);
        self
    }

    /// Finds the minimal sets of [faults](crate::Fault) that break each invariant and each liveness property, including the
    /// built-in ones.
    ///
    /// In place of the scenario's faults and script, it searches without a fault and with each single one, for at most
    /// 100,000 states each. If every order of steps is too much, it searches with as many preemptions as fit. Walks then sample the
    /// combinations, with three of each fault or as many as the scenario has.
    ///
    /// # Panics
    ///
    /// If the scenario is invalid, or a check has an error.
    #[must_use]
    #[track_caller]
    pub fn weakest(&self) -> FaultTable {
        self.weakest_within(TABLE_STATES)
    }

    /// Finds the [weakest assumptions](Nodes::weakest), with this maximum number of states for each search.
    #[must_use]
    #[track_caller]
    pub fn weakest_within(&self, max_states: usize) -> FaultTable {
        let Parts {
            scenario, features, ..
        } = self.parts(self.scenario.clone());
        let mut names = Vec::from_iter(
            self.questions
                .iter()
                .filter(|it| it.operator.is_refutable())
                .map(|it| it.name),
        );
        let others = Property::all(&scenario, &features)
            .into_iter()
            .filter(|it| it.kind() != Kind::Sometimes);
        for name in others.map(|it| it.name()).chain([ASSERTIONS, NO_EXCEPTION]) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        let check = |scenario| self.parts(scenario).check();
        questions::weakest(
            short_type_name::<N>(),
            names,
            &self.scenario,
            &check,
            max_states,
        )
    }

    /// Returns the check, to set its limits or to pass it to `concord::model`.
    ///
    /// # Panics
    ///
    /// If the scenario is invalid.
    #[must_use]
    #[track_caller]
    pub fn check(self) -> Check<Model> {
        self.parts(self.scenario.clone()).check()
    }

    /// Returns the invariants, `sometimes` and `eventually_always`, which walks on live nodes may be able to evaluate.
    fn predicates(&self) -> Vec<Predicate> {
        let questions = self.questions.iter();
        let questions =
            questions.filter(|it| !matches!(it.operator, Operator::LeadsTo | Operator::Maximize));
        let of_views = questions.map(|question| Predicate {
            kind: question.operator.kind(),
            ..Predicate::invariant(question.name, false)
        });
        let of_calls = self
            .history_invariants
            .iter()
            .map(|(name, _)| Predicate::invariant(name, true));
        of_views.chain(of_calls).collect()
    }

    #[track_caller]
    fn parts(&self, mut scenario: Scenario) -> Parts {
        if let Err(why) = scenario.validate_for_rust() {
            panic!("invalid scenario: {why}");
        }
        let predicates = self.predicates();
        let usages = usages(&scenario, &predicates, !self.questions.is_empty());
        // A view that predicates decode has no marks.
        if usages.views == Usage::Decoded {
            scenario.expect = scenario.expect.as_ref().map(Json::unmarked);
        }
        if let Err(why) = scenario.validate_values::<N>(usages.views) {
            panic!("invalid scenario: {why}");
        }
        let questions = Arc::new(Questions::new(&self.questions));
        let live = Arc::new(InProcess {
            config: Arc::clone(&self.config),
            questions: Arc::clone(&questions),
            history_invariants: self.history_invariants.clone(),
            usages,
            show: self.show,
        });
        let new_driver = self.new_driver;
        let runtime: Arc<dyn Runtime> = live.clone();
        let new_table = Box::new(move || Table::new(new_driver(), Arc::clone(&runtime)));
        let table = new_table();
        // The table keeps an error of the start, and the search reports it.
        let mut features = Features::of(&table, &scenario).unwrap_or_default();
        features.predicates = predicates;
        features.questions = (!self.questions.is_empty()).then_some(questions as _);
        Parts {
            name: short_type_name::<N>(),
            table,
            new_table,
            live,
            scenario,
            features,
        }
    }

    /// Runs the [check](Nodes::check) without limits, and returns its result. If the scenario sets no calls, larger
    /// searches and random walks follow. If it sets no [preemptions](Scenario::preemptions) and has more than a million
    /// states, searches with few preemptions and walks replace the full search. Such a pass is [sampled](Checked::is_sampled).
    ///
    /// # Panics
    ///
    /// If the scenario is invalid.
    #[must_use = "a violation is reported only through this result"]
    #[track_caller]
    pub fn run(self) -> Checked<Model> {
        run(self.check())
    }

    /// Takes random walks on live nodes instead of searching; see [`Check::simulate`].
    ///
    /// # Panics
    ///
    /// If the scenario is invalid.
    #[must_use = "a violation is reported only through this result"]
    #[track_caller]
    pub fn simulate(self, walks: Walks) -> Checked<Model> {
        simulate(self.check(), walks)
    }
}

fn usages(scenario: &Scenario, predicates: &[Predicate], has_questions: bool) -> Usages {
    let mut usages = Usages::default();
    if scenario.listed_calls().is_none() {
        usages.offered_calls = Usage::Decoded;
    }
    if predicates.iter().any(|predicate| predicate.reads_calls) {
        usages.replies = Usage::Decoded;
    } else if scenario.consistencies().next().is_some() {
        usages.replies = Usage::Interpreted;
    }
    if has_questions || !predicates.is_empty() {
        usages.views = Usage::Decoded;
    } else if scenario.converges || scenario.expect.is_some() {
        usages.views = Usage::Compared;
    }
    usages
}

/// The parts of a check, without the type of its nodes.
struct Parts {
    name: String,
    table: Arc<Table>,
    new_table: Box<dyn Fn() -> Arc<Table> + Send + Sync>,
    live: Arc<dyn LiveRuntime>,
    scenario: Scenario,
    features: Features,
}

impl Parts {
    fn check(self) -> Check<Model> {
        self.probe_questions();
        let Parts {
            name,
            table,
            new_table,
            live,
            scenario,
            features,
        } = self;
        let diagnostics =
            Diagnostics::new(&table, &scenario, Language::Rust, move || Ok(new_table()));
        let check = properties::check(&table, &scenario, &features);
        let simulator = NodeSimulator::new(&table, live, &scenario, &features);
        with_prover(check, &diagnostics, &features)
            .named(name)
            .diagnostics(diagnostics)
            .simulator(simulator)
    }

    fn probe_questions(&self) {
        let Some(questions) = &self.features.questions else {
            return;
        };
        let unscripted = self.scenario.clone().script::<&str>([]);
        let model = properties::model(&self.table, &unscripted, &self.features);
        // The table keeps any error, and the search reports it.
        let _ = catch_mistake(|| questions.probe(&model.protocol, &model.init_states()[0]));
    }
}

/// Runs a check. It is not generic, so the search is compiled once, in this crate.
#[inline(never)]
fn run(check: Check<Model>) -> Checked<Model> {
    check.run()
}

#[inline(never)]
fn simulate(check: Check<Model>, walks: Walks) -> Checked<Model> {
    check.simulate(walks)
}

struct InProcess<N: Node> {
    config: Arc<dyn Any + Send + Sync>,
    questions: Arc<Questions<N>>,
    history_invariants: Vec<(&'static str, Test<N>)>,
    usages: Usages,
    show: Option<fn(&N) -> Json>,
}

impl<N: Node> LiveRuntime for InProcess<N> {
    fn instance(self: Arc<Self>, node: u8, nodes: u8) -> Box<dyn Instance> {
        let show = self.show;
        Box::new(Local::new([node, nodes], self, show))
    }

    fn violation(&self, evaluation: &Evaluation) -> Option<String> {
        let Evaluation { name, views, .. } = evaluation;
        let why = self
            .evaluate(evaluation)
            .unwrap_or_else(|error| abort_check(error))?;
        if self.questions.reach(name) > Reach::Views {
            // The views say nothing about such a predicate, so the walk neither reaches nor violates it.
            return self
                .questions
                .list()
                .contains(&(name, Operator::Sometimes))
                .then_some(why);
        }
        let own = why
            .is_empty()
            .then(|| self.questions.explain_views(name, views));
        Some(own.flatten().unwrap_or(why))
    }
}

impl<N: Node> Runtime for InProcess<N> {
    fn config(&self) -> &dyn Any {
        &*self.config
    }

    fn usages(&self) -> Usages {
        self.usages
    }

    fn evaluate(&self, evaluation: &Evaluation) -> Result<Option<String>, Error> {
        let Some(calls) = &evaluation.operations else {
            let value = self
                .questions
                .value_of_views(evaluation.name, &evaluation.views)?;
            return Ok(questions::violation(value));
        };
        let views = View::<N>::of_views(&evaluation.views)?;
        let mut operations = Vec::new();
        for call in calls.summary() {
            operations.push(Operation {
                node: call.node.into(),
                call: call.body.decode("call")?,
                reply: call.reply.map(|reply| reply.decode("reply")).transpose()?,
                invoked: call.invoked,
                returned: call.returned,
            });
        }
        let mut invariants = self.history_invariants.iter();
        let found = invariants.find(|(name, _)| *name == evaluation.name);
        let (_, test) = found.expect("the check has only these predicates");
        Ok(questions::violation(catch_panic(|| {
            test(&operations, &views).into()
        })))
    }
}
