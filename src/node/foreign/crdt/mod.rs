//! Adapts a node program, which runs as a child process, to the CRDT check.
//!
//! One [`Replica`] serves the search and the walks. Its steps come from the [`table`] or from a [`live`] process.

mod live;
mod replica;
mod table;

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Once};

use concord_checker::Check;
use concord_checker::crdt::{self, Convergence, ConvergenceModel};
use concord_checker::extension::{CheckExtension as _, ConvergenceExtension as _};
use concord_checker::registry::{Budget, model};
use concord_search::invalid::abort_check;
use concord_search::limits::Limits;
use concord_search::omission::Omission;
use concord_search::restriction::Restriction;
use concord_search::simulator::{
    Activity, Execution, Fact, Methods, Probe, Profile, REVERSED_IDS, Scope, Setup, Simulator, Work,
};

use self::live::Live;
use self::replica::{Offer, Replica, Source};
use self::table::Memoized;
use crate::activity::missing_update;
use crate::executor::Evaluation;
use crate::foreign::session::Sessions;
use crate::foreign::side_messages::SideMessages;
use crate::foreign::{Scenario, specifications};
use crate::json::Json;
use crate::properties::{Features, switch};
use crate::scenario::{CrdtOptions, Delivery};
use crate::simulation::{IdOrder, LiveRuntime as _};
use crate::table::{Step, Table};

/// The size of the search that precedes the walks.
const VALIDATED_OPERATIONS: usize = 2;
const VALIDATED_STATES: usize = 1_000;

pub(crate) fn check(
    table: &Arc<Table>,
    sessions: &Arc<Sessions>,
    scenario: &Scenario,
    options: &CrdtOptions,
    features: &Features,
) -> Check<ConvergenceModel> {
    let listed = scenario
        .listed_calls()
        .unwrap_or_else(|| vec![vec![Json::new(1)]]);
    let mut calls = listed.concat();
    calls.sort();
    calls.dedup();
    let fixed_ops: Option<Arc<[Json]>> = (!features.has_ops).then(|| calls.into());
    let side_messages = Arc::new(SideMessages::new(Arc::clone(table)));
    let is_causal = delivery(options) == crdt::Delivery::Causal;
    // The model only knows a function that creates replicas, so its parameter lives beside it.
    let reverses_ids = Arc::new(AtomicBool::new(false));
    let memoized = |side_messages: Option<Arc<SideMessages>>| {
        let steps = Arc::clone(table);
        let reverses_ids = Arc::clone(&reverses_ids);
        let start = move |node, nodes| {
            let start = Step {
                reverses_ids: reverses_ids.load(Relaxed),
                ..Step::start(node, nodes)
            };
            Memoized::start(&steps, side_messages.clone(), is_causal, &start)
        };
        convergence(start, table, scenario, options, fixed_ops.clone())
    };
    let with_searched_invariants = |check| {
        let table = Arc::clone(table);
        with_invariants(check, features, move |it| table.violation(it))
    };
    let searched = with_searched_invariants(memoized(Some(Arc::clone(&side_messages))));
    // The user has not asked for overtaken operations, so a response to one is no reason to refuse the node.
    let overtaken = with_searched_invariants(memoized(None));
    let searched_model = searched.model_overtaken_as(&overtaken);
    // Explicit settings keep overtaken operations out of the validation.
    let small = memoized(Some(side_messages))
        .operations(VALIDATED_OPERATIONS)
        .delivery(delivery(options))
        .duplicates(options.duplicates.unwrap_or(0))
        .model();
    let memoized = searched.simulator();
    let processes = Arc::clone(sessions);
    let start = move |node, nodes| Live::start(&processes, node, nodes);
    let live = convergence(start, table, scenario, options, fixed_ops);
    let live = live::with_walk_steps(live, options).audit(scenario.audit);
    let processes = Arc::clone(sessions);
    let live = with_invariants(live, features, move |it| processes.violation(&it));
    let timers = if options.merges.or(options.requests).is_some() {
        Restriction::SyncTimers
    } else {
        Restriction::NoTimers
    };
    let mut restrictions = vec![Restriction::JoinedSends, Restriction::LostStartMessages];
    restrictions.extend(options.merges.map(|_| Restriction::UnchangedSender));
    restrictions.push(timers);
    if features.has_machine {
        restrictions.push("random numbers and clocks depend only on a node and its inputs".into());
    }
    if features.predicates.iter().any(|it| it.reads_calls) {
        restrictions.push(Restriction::NoHistoryInvariants);
    }
    let is_reversed = Arc::clone(&reverses_ids);
    let mut check = searched_model.check().parameter_fn(
        REVERSED_IDS,
        move |_| is_reversed.load(Relaxed).into(),
        move |_, value| switch(value).map(|enabled| reverses_ids.store(enabled, Relaxed)),
    );
    for restriction in &restrictions {
        check = check.restriction(restriction.clone());
    }
    for steps in live.walk_only_steps() {
        check = check.restriction(steps);
    }
    let validated = Arc::clone(table);
    let validate = move || {
        let limits = Limits {
            max_states: Some(VALIDATED_STATES),
            ..Limits::default()
        };
        // A violation is left to the walks. Unlike `Check::run`, this does not explain it, which takes further steps.
        model("validation", small.clone().check()).check(None, Budget::Quick, &limits, &());
        if let Some(error) = validated.error() {
            abort_check(error);
        }
    };
    check.simulator(Arc::new(Validated {
        simulator: live.simulator(),
        table: Arc::clone(table),
        memoized,
        sessions: Arc::clone(sessions),
        validate: Box::new(validate),
        restrictions,
        once: Once::new(),
    }))
}

fn delivery(options: &CrdtOptions) -> crdt::Delivery {
    match options.delivery {
        None if options.merges.max(options.requests) > Some(0) => crdt::Delivery::Never,
        None | Some(Delivery::Causal) => crdt::Delivery::Causal,
        Some(Delivery::PerSender) => crdt::Delivery::PerSender,
        Some(Delivery::Any) => crdt::Delivery::Any,
        Some(Delivery::Never) => crdt::Delivery::Never,
    }
}

/// Returns the check of replicas that `start` creates, with the bounds, callbacks and specifications of the options.
fn convergence<S: Source>(
    start: impl Fn(u8, u8) -> S + Send + Sync + 'static,
    table: &Arc<Table>,
    scenario: &Scenario,
    options: &CrdtOptions,
    fixed_ops: Option<Arc<[Json]>>,
) -> Convergence<Replica<S>> {
    // A budget of 0 counts too, because `--bound` can raise it.
    let syncs = options.merges.or(options.requests).is_some();
    let new = move |node: usize, nodes: usize| {
        let source = start(node as u8, nodes as u8);
        Replica::new(source, node as u32, nodes as u32, fixed_ops.clone(), syncs)
    };
    let replicas = scenario.node_count().into();
    let mut check = Convergence::sized(new).default_replicas(replicas).reloads(
        options.reloads,
        |mut replica: Replica<S>| {
            replica.source.restart();
            replica
        },
    );
    check = match delivery(options) {
        crdt::Delivery::Never if options.delivery.is_none() => check.default_to_syncs(),
        delivery => check.delivery(delivery),
    };
    if let Some(count) = options.duplicates {
        check = check.duplicates(count);
    }
    if !scenario.has_open_nodes() {
        check = check.replicas(replicas);
    }
    if let Some(operations) = options.operations {
        check = check.operations(operations);
    }
    if let Some(count) = options.merges {
        check = check.merges(count, |replica| replica.source.send_state());
    }
    if let Some(count) = options.requests {
        check = check.requests(
            count,
            |replica| replica.source.fire_timers(),
            |replica, request| replica.source.reply(request),
        );
    }
    for name in options.specifications() {
        let specification = specifications::named(table, name.as_str().unwrap_or_default());
        let body = |op: &Offer| Some(op.body());
        check = check.satisfies(specification.project(body, |view| S::json(view).clone()));
    }
    check
}

/// Adds the node's invariants that read only the views. `evaluate` returns why one does not hold.
fn with_invariants<S: Source>(
    mut check: Convergence<Replica<S>>,
    features: &Features,
    evaluate: impl Fn(Evaluation) -> Option<String> + Clone + Send + Sync + 'static,
) -> Convergence<Replica<S>> {
    for predicate in features.predicates.iter().filter(|it| !it.reads_calls) {
        let name = predicate.name;
        let evaluate = evaluate.clone();
        let is_local = features.local_invariants.contains(name);
        check = check.explained_invariant(name, is_local, move |views| {
            let views = views.iter().map(|view| Some(S::json(view).clone()));
            evaluate(Evaluation {
                name,
                views: views.collect(),
                operations: None,
            })
        });
    }
    check
}

/// A simulator that refuses a node that does not fit the CRDT model: by a small search, and again before each finding.
/// Walks would report such a node as diverging, because they lose the messages that it sends on receipt.
struct Validated {
    simulator: Arc<dyn Simulator>,
    table: Arc<Table>,
    /// The simulator of the searched replicas, which knows whether their calls have sent messages.
    memoized: Arc<dyn Simulator>,
    sessions: Arc<Sessions>,
    /// Runs the search, and aborts the check if that does.
    validate: Box<dyn Fn() + Send + Sync>,
    restrictions: Vec<Restriction>,
    once: Once,
}

impl Simulator for Validated {
    fn checks(&self, property: &str) -> bool {
        self.simulator.checks(property)
    }

    fn open_bound(&self, scope: &Scope) -> Option<(&'static str, u64)> {
        self.simulator.open_bound(scope)
    }

    fn work(&self) -> Work {
        Work {
            // Each input of a replay is a lookup in the table.
            states: self.simulator.work().states / 10,
            ..self.sessions.work()
        }
    }

    fn probe(&self, scope: &Scope) -> Option<Probe> {
        let searched = self.memoized.probe(scope).filter(|probe| probe.is_relevant);
        searched.or_else(|| self.simulator.probe(scope))
    }

    fn can_reverse_ids(&self) -> bool {
        self.sessions.takes_id_seed()
    }

    fn profile(&self, scope: &Scope) -> Profile {
        self.once.call_once_force(|_| (self.validate)());
        let mut profile = self.simulator.profile(scope);
        profile.restrictions.extend_from_slice(&self.restrictions);
        profile.restrictions.push(Restriction::LostResponses);
        let id_order = IdOrder::of(scope, &*self.sessions);
        profile
            .restrictions
            .extend(id_order.restriction(&self.table));
        profile.lifted.push(REVERSED_IDS);
        profile.recorded_bounds.extend(id_order.recorded_bound());
        profile
    }

    fn omissions(&self, activity: &Activity, methods: Methods) -> Vec<Omission> {
        // Only the memoized steps have the replies, but an update may first succeed late in a walk.
        match missing_update(&self.table.activity()) {
            Some(omission) if !activity.has(&Fact::Changed) => vec![omission],
            _ => self.simulator.omissions(activity, methods),
        }
    }

    fn start(&self, setup: Setup<'_>) -> Box<dyn Execution> {
        let id_order = IdOrder::of(setup.scope, &*self.sessions);
        self.sessions.seed_ids(id_order.seed(setup.seed));
        self.simulator.start(setup)
    }

    fn confirm(&self, repeat: &dyn Fn() -> bool) {
        self.sessions.check_side_messages(repeat);
    }
}
