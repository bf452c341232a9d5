//! Builds the check of a node in Rust.

use std::any::Any;
use std::fmt::{self, Debug};
use std::hash::Hash;
use std::sync::Arc;

use concord_checker::cluster::Cluster;
use concord_checker::engine::Walks;
use concord_checker::extension::CheckExtension as _;
use concord_checker::{Check, Checked};
use concord_search::invalid::abort_check;
use concord_search::model::{Kind, short_type_name};
use concord_search::panics::catch_panic;

use crate::cluster::Adapter;
use crate::diagnostics::{Diagnostics, Language};
use crate::executor::{Driver, Evaluation, Runtime};
use crate::json::Json;
use crate::json::round_trip::{Usage, Usages};
use crate::pairs::with_prover;
use crate::properties::{self, Features, Predicate};
use crate::simulation::{Instance, LiveRuntime, Local, NodeSimulator};
use crate::snapshots::{Clones, show};
use crate::table::Table;
use crate::{Error, Node, Scenario};

/// The model of a cluster of [`Node`]s. Its states and actions are opaque.
pub type Model = Cluster<Adapter>;

type Views<N> = [Option<<N as Node>::View>];
type Test<N> = Box<dyn Fn(&[Operation<N>], &Views<N>) -> bool + Send + Sync>;

/// Checks a cluster of [`Node`]s under the workload and the faults of a [`Scenario`].
///
/// Create the cluster with [`cloned`](Nodes::cloned), or with [`replayed`](Nodes::replayed) if the node cannot be cloned.
/// Then add your own properties, and call [`run`](Nodes::run). To set limits, call [`check`](Nodes::check) instead. The
/// manual is `docs/use/code/node.md`.
///
/// Every check has the properties `no_exception`, `assertions` and `calls_return`, and those that the scenario selects,
/// such as `converges`. Your predicates get the view of each node, which is `None` while the node is down. A predicate
/// that panics counts as false, and the report shows the panic's message.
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
    runtime: InProcess<N>,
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
        nodes.runtime.show = Some(show);
        nodes
    }
}

impl<N: Node> Nodes<N> {
    /// Creates a cluster whose nodes are rebuilt from their inputs for each step, and compared by [`Node::key`].
    pub fn replayed(scenario: Scenario) -> Self {
        Nodes {
            scenario,
            new_driver: || Driver::new(None),
            runtime: InProcess {
                config: Box::new(()),
                predicates: Vec::new(),
                usages: Usages::default(),
                show: None,
            },
        }
    }

    /// Sets the value that [`Context::config`](crate::Context::config) returns.
    pub fn config(mut self, config: impl Any + Send + Sync) -> Self {
        self.runtime.config = Box::new(config);
        self
    }

    /// Requires that a predicate holds in every state.
    pub fn invariant(
        self,
        name: &'static str,
        predicate: impl Fn(&[Option<N::View>]) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.on_views(name, Kind::Always, predicate)
    }

    /// Requires that a predicate of the calls so far and of the views holds in every state. The calls are in the order
    /// of invocation. Recording them makes the search larger.
    pub fn history_invariant(
        mut self,
        name: &'static str,
        predicate: impl Fn(&[Operation<N>], &[Option<N::View>]) -> bool + Send + Sync + 'static,
    ) -> Self {
        let property = Predicate::invariant(name, true);
        self.runtime
            .predicates
            .push((property, Box::new(predicate)));
        self
    }

    /// Requires that a predicate holds in some state, which shows that the scenario exercises it.
    pub fn sometimes(
        self,
        name: &'static str,
        predicate: impl Fn(&[Option<N::View>]) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.on_views(name, Kind::Sometimes, predicate)
    }

    /// Requires that in every fair execution a predicate eventually holds forever.
    pub fn eventually_always(
        self,
        name: &'static str,
        predicate: impl Fn(&[Option<N::View>]) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.on_views(name, Kind::EventuallyAlways, predicate)
    }

    fn on_views(
        mut self,
        name: &'static str,
        kind: Kind,
        predicate: impl Fn(&Views<N>) -> bool + Send + Sync + 'static,
    ) -> Self {
        let property = Predicate {
            kind,
            ..Predicate::invariant(name, false)
        };
        let test: Test<N> = Box::new(move |_, views| predicate(views));
        self.runtime.predicates.push((property, test));
        self
    }

    /// Returns the check, to set its limits or to pass it to `concord::model`.
    ///
    /// # Panics
    ///
    /// If the scenario is invalid.
    #[must_use]
    #[track_caller]
    pub fn check(mut self) -> Check<Model> {
        if let Err(why) = self.scenario.validate_for_rust() {
            panic!("invalid scenario: {why}");
        }
        let predicates = self.runtime.predicates.iter();
        let predicates = Vec::from_iter(predicates.map(|(predicate, _)| *predicate));
        self.runtime.usages = usages(&self.scenario, &predicates);
        let views = self.runtime.usages.views;
        // A view that predicates decode has no marks.
        if views == Usage::Decoded {
            self.scenario.expect = self.scenario.expect.as_ref().map(Json::unmarked);
        }
        if let Err(why) = self.scenario.validate_values::<N>(views) {
            panic!("invalid scenario: {why}");
        }
        let new_driver = self.new_driver;
        let live = Arc::new(self.runtime);
        let runtime: Arc<dyn Runtime> = live.clone();
        let new_table = Box::new(move || Table::new(new_driver(), Arc::clone(&runtime)));
        check(
            short_type_name::<N>(),
            new_table,
            live,
            &self.scenario,
            predicates,
        )
    }

    /// Runs the [check](Nodes::check) without limits, and returns its result. If the scenario sets no calls, larger
    /// searches and random walks follow for the rest of 10 seconds.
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

fn usages(scenario: &Scenario, predicates: &[Predicate]) -> Usages {
    let mut usages = Usages::default();
    if scenario.listed_calls().is_none() {
        usages.offered_calls = Usage::Decoded;
    }
    if predicates.iter().any(|predicate| predicate.reads_calls) {
        usages.replies = Usage::Decoded;
    } else if scenario.consistencies().next().is_some() {
        usages.replies = Usage::Interpreted;
    }
    if !predicates.is_empty() {
        usages.views = Usage::Decoded;
    } else if scenario.converges || scenario.expect.is_some() {
        usages.views = Usage::Compared;
    }
    usages
}

fn check(
    name: String,
    new_table: Box<dyn Fn() -> Arc<Table> + Send + Sync>,
    live: Arc<dyn LiveRuntime>,
    scenario: &Scenario,
    predicates: Vec<Predicate>,
) -> Check<Model> {
    let table = new_table();
    // The table keeps an error of the start, and the search reports it.
    let mut features = Features::of(&table, scenario).unwrap_or_default();
    features.predicates = predicates;
    let diagnostics = Diagnostics::new(&table, scenario, Language::Rust, move || Ok(new_table()));
    let check = properties::check(&table, scenario, &features);
    let simulator = NodeSimulator::new(&table, live, scenario, &features);
    with_prover(check, &diagnostics, &features)
        .named(name)
        .diagnostics(diagnostics)
        .simulator(simulator)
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
    config: Box<dyn Any + Send + Sync>,
    predicates: Vec<(Predicate, Test<N>)>,
    usages: Usages,
    /// Returns the readable form of a node, if the type has one.
    show: Option<fn(&N) -> Json>,
}

impl<N: Node> LiveRuntime for InProcess<N> {
    fn instance(self: Arc<Self>, node: u8, nodes: u8) -> Box<dyn Instance> {
        let show = self.show;
        Box::new(Local::new([node, nodes], self, show))
    }

    fn violation(&self, evaluation: &Evaluation) -> Option<String> {
        self.evaluate(evaluation)
            .unwrap_or_else(|error| abort_check(error))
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
        let mut views = Vec::new();
        for view in &evaluation.views {
            views.push(view.as_ref().map(|view| view.decode("view")).transpose()?);
        }
        let mut operations = Vec::new();
        for call in evaluation.operations.iter().flat_map(|all| all.summary()) {
            operations.push(Operation {
                node: call.node.into(),
                call: call.body.decode("call")?,
                reply: call.reply.map(|reply| reply.decode("reply")).transpose()?,
                invoked: call.invoked,
                returned: call.returned,
            });
        }
        let mut predicates = self.predicates.iter();
        let found = predicates.find(|(predicate, _)| predicate.name == evaluation.name);
        let (_, test) = found.expect("the check has only these predicates");
        let result = catch_panic(|| test(&operations, &views));
        Ok(result.map_or_else(Some, |holds| (!holds).then(String::new)))
    }
}
