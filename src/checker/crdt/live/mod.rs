//! Simulates a replicated type on live replicas, for executions that are longer than a search can cover.

mod execution;
mod network;
mod observer;
mod operation_set;
mod replay;
mod replicas;
mod report;
mod schedule;

use std::sync::{Arc, OnceLock};

pub(super) use execution::LiveExecution;
pub(super) use replicas::{Replicas, TypedReplicas};

use super::bounds::{Bounds, Delivery, OPERATIONS, OVERTAKEN};
use super::executor::DataType;
use super::invariant::{self, InvariantInfo};
use super::overtaking;
use super::properties::{COMPARED, CONVERGES, NO_PANIC};
use super::spec::SpecificationInfo;
use crate::engine::vacuity;
use concord_search::omission::Omission;
use concord_search::readable::counted;
use concord_search::restriction::Restriction;
use concord_search::simulator::{
    ASCII_FRESH, Activity, EventKind, Execution, Fact, Methods, Probe, Profile, REPLICAS, Scope,
    Setup, Simulator, Work,
};

/// The budget of a kind of step that only the length of a walk limits.
const UNLIMITED: usize = usize::MAX;
/// The minimum budget of each enabled sync mechanism in a walk beyond the bounds, so that replicas reach the same set of
/// operations.
const MIN_SYNCS: usize = 6;
/// The maximum number of replicas in a walk, if the type takes any number and the user has set none.
const MAX_DRAWN_REPLICAS: u8 = 4;
/// The number of states that a check searches by default, under causal delivery and without faults.
const DEFAULT_STATES: usize = 400_000;

/// The extent of walks, relative to the bounds of the search.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Reach {
    Bounds,
    /// At most this many operations, and more syncs.
    Operations(usize),
    /// Any number of the steps that the bounds allow at all.
    Unlimited,
}

/// The steps of a type that only walks take, and its other options for them.
#[derive(Clone, Default)]
pub(super) struct WalkOptions {
    pub(super) has_transactions: bool,
    pub(super) has_batches: bool,
    pub(super) collects: bool,
    /// Whether `fresh` may be any character.
    pub(super) is_unicode: bool,
    /// Whether the constructor takes the number of replicas, which the user has not set.
    pub(super) has_open_replicas: bool,
    pub(super) skips_audit: bool,
    /// Set once an operation of a search or a walk has returned a message.
    pub(super) has_messages: Arc<OnceLock<()>>,
}

impl WalkOptions {
    /// Returns the names of the steps that the search does not take.
    pub(super) fn steps(&self) -> Vec<&'static str> {
        let steps = [
            (self.has_transactions, "transactions"),
            (self.has_batches, "batches"),
            (self.collects, "garbage collection"),
        ];
        let enabled = steps.into_iter().filter(|(is_enabled, _)| *is_enabled);
        enabled.map(|(_, name)| name).collect()
    }

    /// Returns the restrictions of the search that walks lift.
    pub(super) fn restrictions(&self) -> Vec<Restriction> {
        let steps = self.steps().into_iter();
        steps
            .map(|steps| Restriction::OnlyInWalks { steps })
            .collect()
    }
}

/// The source of the live executions of a replicated type.
#[derive(Clone)]
pub(super) struct LiveSimulator {
    pub(super) data_type: Arc<dyn DataType>,
    pub(super) specifications: Vec<SpecificationInfo>,
    pub(super) invariants: Vec<InvariantInfo>,
    pub(super) bounds: Bounds,
    pub(super) options: WalkOptions,
    pub(super) reach: Reach,
    pub(super) requested_walks: u64,
}

impl LiveSimulator {
    fn reach(&self, scope: &Scope) -> Reach {
        if scope.is_fixed(OPERATIONS) {
            Reach::Bounds
        } else {
            self.reach
        }
    }

    /// Returns the budgets of one walk.
    fn budgets(&self, scope: &Scope) -> Bounds {
        let mut bounds = self.bounds.with(&scope.bounds);
        let reach = self.reach(scope);
        for (name, count) in bounds.numbers().into_iter().skip(1) {
            *count = match (reach, name) {
                _ if scope.is_fixed(name) => *count,
                (Reach::Operations(operations), OPERATIONS) => operations,
                (Reach::Bounds, _) | (Reach::Operations(_), "duplicates" | "reloads") => *count,
                _ if *count == 0 => 0,
                (Reach::Operations(operations), _) => MIN_SYNCS.max(operations / 4).max(*count),
                (Reach::Unlimited, _) => UNLIMITED,
            };
        }
        if bounds.overtaken > 0 && !scope.is_fixed(OVERTAKEN) {
            bounds.overtaken = UNLIMITED;
        }
        bounds
    }

    pub(super) fn execution(&self, setup: Setup<'_>) -> LiveExecution {
        LiveExecution::start(self, self.budgets(setup.scope), setup)
    }
}

impl Simulator for LiveSimulator {
    fn checks(&self, property: &str) -> bool {
        [CONVERGES, NO_PANIC, COMPARED].contains(&property)
            || self.specifications.iter().any(|it| it.name == property)
            || self.invariants.iter().any(|it| it.name == property)
    }

    fn open_bound(&self, scope: &Scope) -> Option<(&'static str, u64)> {
        let max = self.bounds.with(&scope.bounds).max_operations();
        (self.reach(scope) == Reach::Unlimited).then_some((OPERATIONS, max as u64))
    }

    fn work(&self) -> Work {
        // Each state includes all orders of the final receipts, and each of these settings multiplies those orders.
        let bounds = &self.bounds;
        let factors = [
            usize::from(bounds.delivery.has_gaps()),
            bounds.duplicates,
            bounds.reloads.unwrap_or(0),
        ];
        let cost: usize = factors.iter().map(|count| count + 1).product();
        Work {
            states: DEFAULT_STATES / cost,
            ..Work::IN_PROCESS
        }
    }

    fn requested_walks(&self) -> u64 {
        self.requested_walks
    }

    fn probe(&self, scope: &Scope) -> Option<Probe> {
        let has_messages = self.options.has_messages.get().is_some();
        overtaking::probe(&self.bounds.with(&scope.bounds), scope, has_messages)
    }

    fn profile(&self, scope: &Scope) -> Profile {
        let options = &self.options;
        let mut budgets = self.budgets(scope);
        let replicas = budgets.replicas as u8;
        let is_open = options.has_open_replicas
            && self.reach(scope) == Reach::Unlimited
            && !scope.is_fixed(REPLICAS);
        let allows = |count: Option<usize>| count > Some(0);
        let kinds = [
            (true, EventKind::Apply),
            (budgets.delivery != Delivery::Never, EventKind::Receive),
            (budgets.duplicates > 0, EventKind::Duplicate),
            (allows(budgets.merges), EventKind::Merge),
            (allows(budgets.deltas), EventKind::SendDelta),
            (allows(budgets.requests), EventKind::Reply),
            (allows(budgets.sessions), EventKind::Session),
            (allows(budgets.reloads), EventKind::Reload),
            (options.has_transactions, EventKind::Commit),
            (options.has_batches, EventKind::Batch),
            (options.collects, EventKind::Collect),
        ];
        let mut searched = self.bounds.with(&scope.bounds);
        let pairs = budgets.numbers().into_iter().zip(searched.numbers());
        let lifted = pairs.filter(|((_, walked), (_, searched))| **walked != **searched);
        let lifted = lifted.map(|((name, _), _)| name).collect();
        let limits = budgets.numbers().into_iter().skip(1);
        let limits = limits.filter(|(_, count)| (1..UNLIMITED).contains(count));
        let limits = limits.map(|(name, count)| counted(*count, name.trim_end_matches('s')));
        let limits = Vec::from_iter(limits).join(", ");
        let mut restrictions =
            Vec::from_iter((!limits.is_empty()).then(|| format!("at most {limits}").into()));
        restrictions.extend(super::coverage::network_restrictions(
            &budgets,
            &self.specifications,
        ));
        if !options.is_unicode && budgets.operations > ASCII_FRESH {
            restrictions.push(Restriction::FreshCharacters { max: ASCII_FRESH });
        }
        if !self.invariants.is_empty() {
            restrictions.push(Restriction::EveryRead);
        }
        let depends_on_count =
            self.data_type.takes_count() || invariant::has_global(&self.invariants);
        Profile {
            recorded_bounds: Vec::new(),
            has_crash_points: false,
            nodes: replicas..=if is_open {
                replicas.max(MAX_DRAWN_REPLICAS)
            } else {
                replicas
            },
            // A replica without inputs makes no difference, unless the others wait for it or an invariant reads it.
            min_nodes: if options.collects || !is_open && depends_on_count {
                replicas
            } else {
                1
            },
            kinds: kinds.into_iter().filter(|it| it.0).map(|it| it.1).collect(),
            settle_steps: 0,
            lifted,
            premises: Vec::new(),
            is_audited: !options.skips_audit,
            restrictions,
        }
    }

    fn omissions(&self, activity: &Activity, methods: Methods) -> Vec<Omission> {
        let steps = self.options.steps().join(", ");
        if !methods.has_walks && !steps.is_empty() {
            let message = format!("only walks exercise {steps}; set `walks`, or omit `operations`");
            return vec![Omission::new("no_walks", message)];
        }
        // A complete search has stronger premises of its own.
        if methods.is_exhaustive || !activity.has(&Fact::MaybeUpdated) {
            Vec::new()
        } else if !activity.has(&Fact::Changed) {
            let message = "no update ever succeeds: no operation changes a value; let `ops` offer one that does";
            vec![Omission::new("no_update", message)]
        } else if !activity.has(&Fact::Compared) {
            vec![vacuity::unreached(COMPARED)]
        } else {
            let names = self
                .specifications
                .iter()
                .map(|specification| specification.name);
            names
                .filter(|&name| {
                    activity.has(&Fact::Specified(name.into()))
                        && !activity.has(&Fact::Constrained(name.into()))
                })
                .map(super::coverage::unconstrained)
                .collect()
        }
    }

    fn start(&self, setup: Setup<'_>) -> Box<dyn Execution> {
        Box::new(self.execution(setup))
    }
}
