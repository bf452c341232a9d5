//! Searches a world exhaustively, within budgets of calls, faults and preemptions.
//!
//! A *disturbance* is a call or a fault. It spends its own budget, such as `crashes`. Once that is empty, a fault spends
//! `faults`, and then either spends `events`. These two therefore stand for any fault, and for any disturbance.
//!
//! All other steps belong to the protocol, and have a default order. A *preemption* is a step out of that order, or a
//! disturbance that interrupts the protocol. Further disturbances right after it are free. A preset without the bound
//! `preemptions` has every interleaving.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use concord_checker::Check;
use concord_checker::registry::{Budget, Precompiled, Variant, VariantOf};
use concord_search::model::Scripted;

use super::model::{Explored, Schedule, State};
use super::script;
pub use super::script::Script;
use super::{Requirement, Setup, Size, Values, World};
use crate::view::Observable;

/// The budgets of every world. Those of its [faults](Searched::FAULTS) follow in [`Progress::left`].
const COMMON: [&str; 4] = ["calls", "faults", "events", "preemptions"];
const CALLS: usize = 0;
const FAULTS: usize = 1;
const EVENTS: usize = 2;
const PREEMPTIONS: usize = 3;
const MAX_BUDGETS: usize = 28;

/// The number of protocol steps in a row from which an exchange counts as endless.
pub(super) const MAX_STEPS: u16 = 400;

/// The name of a budget of faults, with the kinds that spend it.
type FaultBudget = (&'static str, &'static [&'static str]);

/// A world whose `Eq` and `Hash` cover its whole state, and nothing that only tells the paths to a state apart.
pub trait Searched: World {
    /// The sizes that a preset and `--bound` can change.
    const BOUNDS: &'static [Size];
    /// The kinds of the protocol's steps.
    const PROTOCOL: &'static [&'static str];
    /// The kinds of the calls.
    const CALLS: &'static [&'static str];
    const FAULTS: &'static [FaultBudget];
    /// The further faults of a user's search.
    const OBSERVED_FAULTS: &'static [FaultBudget] = &[];
    /// Like [`World::WITNESSES`], for situations that a preset reaches but the walks need not.
    const RARE_WITNESSES: &'static [(&'static str, &'static str)] = &[];

    /// Returns the configurations that a search starts from.
    fn start(setup: &Setup) -> Vec<Self>;

    /// Returns the restrictions that these bounds impose, and that their names do not make plain.
    fn restrictions(_: &Setup) -> Vec<String> {
        Vec::new()
    }

    /// Appends the protocol's enabled steps in their default order. The system is quiet if there is none.
    ///
    /// If `is_coarse`, only the first one is taken and nothing can interrupt it, so it may be a whole exchange.
    fn protocol(&self, is_coarse: bool, actions: &mut Vec<Self::Action>);

    /// Appends the enabled calls and faults.
    fn disturbances(&self, actions: &mut Vec<Self::Action>);
}

/// A searched model: a workload and budgets for a world.
pub struct Preset<W: World> {
    name: &'static str,
    summary: &'static str,
    bounds: Values,
    full: Values,
    script: fn(&mut Script<'_, W>),
    allows: fn(&W, &W::Action) -> bool,
    restrictions: Vec<&'static str>,
    /// Each witness, with the properties that it shows not to hold vacuously.
    witnesses: Vec<(&'static str, &'static [Requirement])>,
    variants: Vec<(Variant, Values)>,
    is_observed: bool,
}

impl<W: Searched> Preset<W> {
    /// Creates a preset with these sizes and budgets. The other sizes have their defaults, and the other budgets are 0.
    pub fn new(name: &'static str, summary: &'static str, bounds: Values) -> Self {
        Preset {
            name,
            summary,
            bounds,
            full: &[],
            script: |_| {},
            allows: |_, _| true,
            restrictions: Vec::new(),
            witnesses: Vec::new(),
            variants: Vec::new(),
            is_observed: false,
        }
    }

    /// Sets the bounds that differ under `--budget full`.
    pub fn full(self, full: Values) -> Self {
        Preset { full, ..self }
    }

    /// Starts the search in the state that a script reaches. Its steps spend no budget.
    pub fn after(mut self, restriction: &'static str, script: fn(&mut Script<'_, W>)) -> Self {
        self.restrictions.push(restriction);
        Preset { script, ..self }
    }

    /// Allows only some calls and faults.
    pub fn only(mut self, restriction: &'static str, allows: fn(&W, &W::Action) -> bool) -> Self {
        self.restrictions.push(restriction);
        Preset { allows, ..self }
    }

    /// Requires that the search reaches one of its world's witnesses, which makes it evidence for these properties.
    ///
    /// The preset checks all other properties of its world too, but they may hold vacuously.
    pub fn reaches(mut self, witness: &'static str, covered: &'static [Requirement]) -> Self {
        self.witnesses.push((witness, covered));
        self
    }

    /// Adds a variant, which [`Setup::variant`] selects and which has these bounds changed.
    pub fn variant(mut self, variant: Variant, bounds: Values) -> Self {
        self.variants.push((variant, bounds));
        self
    }

    /// Returns the registry entry of a model to which users add properties.
    pub fn observed(mut self) -> Precompiled<impl Observable<Reading = W::Reading> + use<W>> {
        self.is_observed = true;
        self.model().1
    }

    /// Returns the summary and the registry entry.
    pub fn model(
        self,
    ) -> (
        &'static str,
        Precompiled<impl Observable<Reading = W::Reading> + use<W>>,
    ) {
        let variants = Vec::from_iter(self.variants.iter().map(|&(variant, bounds)| {
            VariantOf::new(variant, move |model: &mut Explored<W>| {
                model.setup.variant = Some(variant.name);
                model.setup.set(bounds);
            })
        }));
        let preset = Arc::new(self);
        let shared = Arc::clone(&preset);
        let check = move |budget| shared.check(budget);
        (
            preset.summary,
            Precompiled::new(preset.name, check, variants),
        )
    }

    fn check(self: &Arc<Self>, budget: Budget) -> Check<Explored<W>> {
        let budgets = self.budgets().map(|(_, name)| Size {
            name,
            default: 0,
            range: 0..=u8::MAX.into(),
        });
        let mut setup = Setup::new(W::BOUNDS.iter().cloned().chain(budgets));
        setup.is_observed = self.is_observed;
        setup.set(self.bounds);
        if budget == Budget::Full {
            setup.set(self.full);
        }
        let witnesses = Vec::from_iter(self.witnesses.iter().map(|(name, _)| {
            let mut all = W::WITNESSES.iter().chain(W::RARE_WITNESSES);
            let declared = all.find(|(known, _)| known == name);
            *declared.unwrap_or_else(|| panic!("`{name}` is not declared"))
        }));
        let witness_of = |requirement: &Requirement| {
            let mut witnesses = self.witnesses.iter();
            let found =
                witnesses.find(|(_, covered)| covered.iter().any(|it| it.name == requirement.name));
            found.map(|(witness, _)| *witness)
        };
        let model = Explored::<W> {
            setup,
            schedule: Box::new(Arc::clone(self)),
        };
        model
            .check(&witnesses, &witness_of)
            .eventually_always("comes_to_rest", |_, state| {
                state.has_ended() || is_quiet(&state.world)
            })
            .stated("After the last call or fault, the protocol runs out of steps.")
            .explains(|_, state| {
                let next = default_step(&state.world, false).map(|step| step.to_string());
                format!(
                    "the protocol never ends, and goes on with: {}",
                    next.unwrap_or_default()
                )
            })
    }

    /// Runs the script in one of the world's configurations, and returns the state in which the search begins.
    fn begin(&self, setup: &Setup, world: W, log: Option<&mut Vec<script::Taken>>) -> State<W> {
        let mut state = State::new(world);
        (self.script)(&mut Script::new(setup, &mut state, log));
        // Only the search counts as reaching a witness.
        state.witnessed.0.clear();
        for (budget, name) in self.budgets() {
            state.progress.left[budget] = setup.size(name);
        }
        state
    }

    fn limits_preemptions(&self) -> bool {
        self.bounds
            .iter()
            .any(|(name, _)| *name == COMMON[PREEMPTIONS])
    }

    fn faults(&self) -> impl Iterator<Item = &'static FaultBudget> {
        let further = W::OBSERVED_FAULTS.iter().filter(|_| self.is_observed);
        W::FAULTS.iter().chain(further)
    }

    fn fault_kinds(&self) -> Vec<&'static str> {
        self.faults()
            .flat_map(|(_, kinds)| *kinds)
            .copied()
            .collect()
    }

    /// Returns the index and the name of each budget.
    fn budgets(&self) -> impl Iterator<Item = (usize, &'static str)> {
        const { assert!(COMMON.len() + W::FAULTS.len() + W::OBSERVED_FAULTS.len() <= MAX_BUDGETS) };
        let names = COMMON
            .into_iter()
            .chain(self.faults().map(|(name, _)| *name));
        names
            .enumerate()
            .filter(|(index, _)| *index != PREEMPTIONS || self.limits_preemptions())
    }
}

impl Setup {
    /// Returns the sentence that tells users that a fault with one of these budgets includes a call, if it can occur.
    pub fn further_calls(&self, budgets: &[&str], fault: &str) -> Option<String> {
        let mut budgets = budgets.iter().chain(&COMMON[FAULTS..=EVENTS]);
        let can_occur = budgets.any(|budget| self.size::<u8>(budget) > 0);
        (self.is_observed && can_occur)
            .then(|| format!("{fault} can include a call beyond the bound `calls`"))
    }
}

pub(super) fn default_step<W: Searched>(world: &W, is_coarse: bool) -> Option<W::Action> {
    let mut steps = Vec::new();
    world.protocol(is_coarse, &mut steps);
    steps.into_iter().next()
}

fn is_quiet(world: &impl Searched) -> bool {
    default_step(world, true).is_none()
}

/// The part of a state that limits a preset's executions.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Progress {
    /// The remainder of each budget.
    left: [u8; MAX_BUDGETS],
    /// Whether a disturbance would cost a preemption.
    is_busy: bool,
    steps: Steps,
}

impl Progress {
    /// Returns the budget that a disturbance would spend, unless all that apply to it are empty.
    fn budget_for<W: Searched>(&self, action: &W::Action) -> Option<usize> {
        let kind = W::kind(action);
        let has_some = |budget: &usize| self.left[*budget] > 0;
        if W::CALLS.contains(&kind) {
            return [CALLS, EVENTS].into_iter().find(has_some);
        }
        let mut faults = W::FAULTS.iter().chain(W::OBSERVED_FAULTS);
        let own = faults.position(|(_, kinds)| kinds.contains(&kind));
        let own = own.unwrap_or_else(|| panic!("`{kind}` has no budget"));
        [COMMON.len() + own, FAULTS, EVENTS]
            .into_iter()
            .find(has_some)
    }

    fn can_disturb(&self) -> bool {
        let mut budgets = self.left.iter().enumerate();
        let has_budget = budgets.any(|(budget, left)| budget != PREEMPTIONS && *left > 0);
        has_budget && (!self.is_busy || self.left[PREEMPTIONS] > 0)
    }
}

/// The number of protocol steps since the last disturbance.
///
/// An endless exchange that counts its messages has no cycle, so only this number ends its search. It is no part of a
/// state's identity, because paths of different lengths would then never meet.
#[derive(Clone, Default)]
struct Steps(u16);

impl PartialEq for Steps {
    fn eq(&self, other: &Self) -> bool {
        (self.0 == MAX_STEPS) == (other.0 == MAX_STEPS)
    }
}

impl Eq for Steps {}

impl Hash for Steps {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.0 == MAX_STEPS).hash(hasher);
    }
}

impl<W: Searched> Schedule<W> for Arc<Preset<W>> {
    fn initial(&self, setup: &Setup) -> Vec<State<W>> {
        let states = W::start(setup).into_iter();
        states.map(|world| self.begin(setup, world, None)).collect()
    }

    fn script(&self, setup: &Setup, initial: &State<W>) -> Vec<Scripted> {
        for world in W::start(setup) {
            let mut steps = Vec::new();
            if self.begin(setup, world, Some(&mut steps)) == *initial {
                return script::folded(&steps);
            }
        }
        Vec::new()
    }

    fn actions(&self, _: &Setup, state: &State<W>, actions: &mut Vec<W::Action>) {
        let State {
            world, progress, ..
        } = state;
        if progress.steps.0 == MAX_STEPS {
            return;
        }
        if self.limits_preemptions() && progress.left[PREEMPTIONS] == 0 {
            // A user's properties must see every state.
            actions.extend(default_step(world, !self.is_observed));
        } else {
            world.protocol(false, actions);
        }
        if progress.can_disturb() {
            let mut disturbances = Vec::new();
            world.disturbances(&mut disturbances);
            disturbances.retain(|action| {
                progress.budget_for::<W>(action).is_some() && (self.allows)(world, action)
            });
            actions.append(&mut disturbances);
        }
    }

    fn step(&self, setup: &Setup, state: &mut State<W>, action: W::Action) {
        let State {
            world, progress, ..
        } = state;
        let is_protocol = W::PROTOCOL.contains(&W::kind(&action));
        let is_preemption;
        if is_protocol {
            is_preemption = progress.left[PREEMPTIONS] > 0
                && default_step(world, false).as_ref() != Some(&action);
            progress.steps.0 += 1;
        } else {
            is_preemption = progress.is_busy;
            progress.steps.0 = 0;
            let budget = progress.budget_for::<W>(&action);
            progress.left[budget.expect("the action is enabled")] -= 1;
        }
        if is_preemption {
            progress.left[PREEMPTIONS] -= 1;
        }
        state.step(setup, action);
        state.progress.is_busy = self.limits_preemptions()
            && is_protocol
            && !state.has_ended()
            && !is_quiet(&state.world);
        // Any other witness would only split a state in two.
        state
            .witnessed
            .0
            .retain(|reached| self.witnesses.iter().any(|(name, _)| name == reached));
    }

    fn kinds(&self, _: &Setup) -> Vec<&'static str> {
        [W::CALLS, W::PROTOCOL, &self.fault_kinds()].concat()
    }

    fn fair_group(&self, action: &W::Action) -> Option<(u64, &'static str)> {
        let kind = W::kind(action);
        let group = W::fair_group(action).map_or(u64::MAX, u64::from);
        W::PROTOCOL.contains(&kind).then_some((group, kind))
    }

    /// The budgets and the witnesses say what must occur.
    fn are_kinds_optional(&self) -> bool {
        true
    }

    fn requested_faults(&self, setup: &Setup) -> Vec<(&'static str, Vec<&'static str>)> {
        let own = self.faults().map(|(name, kinds)| (*name, kinds.to_vec()));
        let all = own.chain([(COMMON[FAULTS], self.fault_kinds())]);
        all.filter(|(name, _)| setup.size::<u8>(name) > 0).collect()
    }

    fn restrictions(&self, setup: &Setup) -> Vec<String> {
        let mut restrictions =
            Vec::from_iter(self.restrictions.iter().map(|text| (*text).to_owned()));
        restrictions.extend(W::restrictions(setup));
        if self.limits_preemptions() {
            let order = "the protocol runs to its end in a fixed order";
            restrictions.push(match setup.size::<u8>(COMMON[PREEMPTIONS]) {
                0 => order.to_owned(),
                1 => format!("{order}, except for one preemption"),
                count => format!("{order}, except for {count} preemptions"),
            });
        }
        restrictions
    }
}
