//! Models of realistic size, which `check` samples by random walks.
//!
//! A searched model isolates one mechanism, so that its states can be enumerated. A sampled model composes the cores as
//! a node does, and enables every call and every fault at once. After its random steps, a walk takes only the fair
//! actions, and must then meet the model's goals.

use std::fmt::{self, Debug, Display};
use std::hash::{BuildHasher as _, Hash};
use std::marker::PhantomData;
use std::ops::RangeInclusive;

use foldhash::quality::FixedState;
use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};
use serde_json::Value;
use stateright::Model;

use crate::check::Check;
use crate::checker::{self, Bound, Bounds, Checkable, Claim, Mark, Walks};
use crate::comparisons::{self, Agreement, Comparisons};
use crate::registry::{Precompiled, Variant, VariantOf};
use crate::view::{Events, Observable, Reader, Reading, View};

/// The state of a system with its environment and its oracles.
///
/// Each step clones and hashes the world, so its large parts should be [`Shared`](crate::shared::Shared).
pub(crate) trait World: Clone + Eq + Hash + Send + Sync + 'static {
    /// A step, which should keep its meaning when the shrinker removes earlier ones.
    type Action: Clone + Eq + Debug + Display + Serialize + DeserializeOwned + Send + Sync;
    type Reading: Reading;

    const NAME: &'static str;
    /// The number of walks of a check.
    const WALKS: u64;
    /// The maximum number of random steps of a walk.
    const DEPTH: usize;
    const SIZES: &'static [Size];
    /// Every name that [`World::kind`] returns, with its weight.
    const KINDS: &'static [(&'static str, u32)];
    /// The invariants that [`World::step`] checks.
    const INVARIANTS: &'static [Requirement];
    /// The conditions that must hold once the system is quiet. They are evaluated only then.
    const GOALS: &'static [(Requirement, Condition<Self>)];
    /// The name and the statement of each situation that some walk must reach.
    const WITNESSES: &'static [(&'static str, &'static str)];
    /// The seeded bugs, which [`Setup::variant`] selects.
    const VARIANTS: &'static [Variant];
    /// The simplifications of the environment, which are printed with the verdict.
    const RESTRICTIONS: &'static [&'static str];

    /// Returns the configurations that a walk can start from, smallest first.
    fn initial(setup: &Setup) -> Vec<Self>;

    /// Appends the enabled actions.
    fn actions(&self, actions: &mut Vec<Self::Action>);

    fn kind(action: &Self::Action) -> &'static str;

    /// Returns the weakly fair group of an action within its kind, such as its link. Calls and faults have none.
    fn fair_group(action: &Self::Action) -> Option<u32>;

    /// Takes an enabled action, and checks the invariants that it can affect.
    fn step(&mut self, action: Self::Action, witnessed: &mut Witnessed) -> Result<(), Violation>;

    /// Returns the object that counterexamples display. It must tell the initial states apart.
    fn displayed(&self) -> Value;

    /// Returns an action's event in a sequence diagram.
    fn mark(action: &Self::Action) -> Option<Mark>;

    /// Implements [`Observable::read`].
    fn read(&self, nodes: &mut Reader<'_, Self::Reading>);

    /// Implements [`Observable::events`].
    fn events(&self, action: &Self::Action, events: &mut Events);

    /// Implements [`Observable::is_current`].
    fn is_current(&self) -> bool;
}

/// A condition on a world, whose error describes the values that violate it.
pub(crate) type Condition<W> = fn(&W) -> Result<(), String>;

/// A hash of a configuration and of all steps since, which identifies a world whose cores cannot be compared.
///
/// Such a world never repeats. A livelock thus fails the check as undecided walks, and not as a cycle.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct PathHash(u64);

impl PathHash {
    pub(crate) fn new(configuration: impl Hash) -> Self {
        Self(FixedState::default().hash_one(configuration))
    }

    pub(crate) fn push(&mut self, action: impl Hash) {
        *self = Self::new((self.0, action));
    }
}

/// A size that `--bound` can change.
pub(crate) struct Size {
    pub(crate) name: &'static str,
    pub(crate) default: u64,
    pub(crate) range: RangeInclusive<u64>,
}

/// The documentation of an invariant or a goal.
pub(crate) struct Requirement {
    pub(crate) name: &'static str,
    /// The ids of the specification's requirements that it checks, separated by spaces.
    pub(crate) ids: &'static str,
    /// The statement, which [`comparison!`](comparisons::comparison) marks if a valid protocol could violate it.
    pub(crate) statement: &'static str,
}

impl Requirement {
    /// Returns whether the running step goes on although this requirement has just failed.
    pub(crate) fn is_ignored(&self) -> bool {
        comparisons::is_ignored(self.statement)
    }
}

/// The sizes and the variant of one run.
pub(crate) struct Setup {
    sizes: Vec<(&'static Size, u64)>,
    pub(crate) variant: Option<&'static str>,
    pub(crate) comparisons: Comparisons,
}

impl Setup {
    /// Returns the value of one of [`World::SIZES`].
    pub(crate) fn size<N: TryFrom<u64, Error: Debug>>(&self, name: &str) -> N {
        let (_, value) = self
            .sizes
            .iter()
            .find(|(size, _)| size.name == name)
            .expect("the size is declared");
        N::try_from(*value).expect("the range of the size fits its type")
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        let mut bounds = Vec::new();
        for (Size { name, range, .. }, value) in &mut self.sizes {
            let set = move |to| {
                if !range.contains(&to) {
                    return Err(format!("expected {} to {}", range.start(), range.end()));
                }
                *value = to;
                Ok(())
            };
            bounds.push((*name, Bound::by(set)));
        }
        bounds.push(self.comparisons.bound());
        bounds
    }
}

/// The [witnesses](World::WITNESSES) that one step has reached.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Witnessed(Vec<&'static str>);

impl Witnessed {
    pub(crate) fn record(&mut self, witness: &'static str, is_reached: bool) {
        if is_reached {
            self.0.push(witness);
        }
    }
}

/// The violation of one of [`World::INVARIANTS`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Violation {
    invariant: &'static str,
    pub(crate) text: String,
}

impl Violation {
    /// Creates the violation that ends a step. Prefer [`require!`], after which a walk can ignore a comparison.
    #[cold]
    pub(crate) fn new(invariant: &Requirement, text: impl Display) -> Self {
        comparisons::record_violation(invariant.statement);
        Violation {
            invariant: invariant.name,
            text: text.to_string(),
        }
    }
}

/// Returns a [`Violation`] of the invariant unless the condition holds. The format arguments describe it.
///
/// Under `--no-comparisons`, it does not return for a comparison, so the bound of a loop must name another invariant.
macro_rules! require {
    ($invariant:expr, $condition:expr, $($text:tt)+) => {{
        let holds: bool = $condition;
        if !holds && !$invariant.is_ignored() {
            return Err($crate::sampled::Violation::new(&$invariant, format_args!($($text)+)));
        }
    }};
}
pub(crate) use require;

/// A model with the walks that check it.
pub struct Sample<M: Checkable> {
    pub model: Precompiled<M>,
    pub walks: Walks,
}

/// Returns the registry entry of the sampled model for `W`.
pub(crate) fn model<W: World>() -> Sample<impl Observable<Reading = W::Reading>> {
    let variants = W::VARIANTS.iter().map(|variant| {
        let seed = |model: &mut Sampled<W>| model.setup.variant = Some(variant.name);
        VariantOf::mutant(variant.name, variant.violates, variant.statement, seed)
    });
    Sample {
        model: Precompiled::new(W::NAME, |_| check(), variants.collect()),
        walks: Walks::new(0, W::WALKS, W::DEPTH).weighted(W::KINDS),
    }
}

fn check<W: World>() -> Check<Sampled<W>> {
    let setup = Setup {
        sizes: W::SIZES.iter().map(|size| (size, size.default)).collect(),
        variant: None,
        comparisons: Comparisons::default(),
    };
    // Stuttering lets the calls and the faults end at any time.
    let mut check = Check::precompiled(Sampled::<W> {
        setup,
        world: PhantomData,
    })
    .may_stop()
    .weakly_fair_by(|action| Some((W::fair_group(action)?, W::kind(action))));
    for invariant in W::INVARIANTS {
        check = check
            .always(invariant.name, |_, state| {
                state
                    .violation
                    .as_ref()
                    .is_none_or(|found| found.invariant != invariant.name)
            })
            .explains(|_, state| {
                state
                    .violation
                    .as_ref()
                    .map_or_else(String::new, |found| found.text.clone())
            })
            // A violation ends its walk, so `--property` must not hide it.
            .required();
        check = documented(check, invariant);
    }
    for (goal, condition) in W::GOALS {
        check = check
            .eventually_always(goal.name, |_, state| {
                state.has_ended() || condition(&state.world).is_ok()
            })
            .explains(|_, state| condition(&state.world).err().unwrap_or_default());
        check = documented(check, goal);
    }
    for (name, statement) in W::WITNESSES {
        check = check
            .sometimes(name, |_, state| state.witnessed.0.contains(name))
            .stated(statement);
    }
    check
}

fn documented<M: Checkable>(check: Check<M>, requirement: &Requirement) -> Check<M> {
    let check = check.stated(requirement.statement);
    if requirement.ids.is_empty() {
        check
    } else {
        check.id(requirement.ids)
    }
}

struct Sampled<W> {
    setup: Setup,
    world: PhantomData<W>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct State<W> {
    world: W,
    /// The number of calls and faults. It keeps them out of cycles, because the goals assume that they end.
    disturbances: u64,
    witnessed: Witnessed,
    violation: Option<Violation>,
    agreement: Agreement,
}

impl<W: World> State<W> {
    fn new(world: W) -> Self {
        State {
            world,
            disturbances: 0,
            witnessed: Witnessed::default(),
            violation: None,
            agreement: Agreement::InStep,
        }
    }

    fn displayed(&self) -> Value {
        match self.agreement {
            // The step that lost its reference may have left the world half changed.
            Agreement::Lost => "a reference cannot follow the code".into(),
            _ => self.world.displayed(),
        }
    }

    fn has_ended(&self) -> bool {
        self.violation.is_some() || self.agreement == Agreement::Lost
    }
}

impl<W: World> Debug for State<W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.displayed())
    }
}

/// Writes only the displayed state, so that saved counterexamples do not depend on the layout of the cores.
impl<W: World> Serialize for State<W> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.displayed().serialize(serializer)
    }
}

impl<W: World> Model for Sampled<W> {
    type State = State<W>;
    type Action = W::Action;

    fn init_states(&self) -> Vec<State<W>> {
        W::initial(&self.setup)
            .into_iter()
            .map(State::new)
            .collect()
    }

    fn actions(&self, state: &State<W>, actions: &mut Vec<W::Action>) {
        if !state.has_ended() {
            state.world.actions(actions);
        }
    }

    fn next_state(&self, last: &State<W>, action: W::Action) -> Option<State<W>> {
        let mut next = State::new(last.world.clone());
        next.disturbances = last.disturbances + u64::from(W::fair_group(&action).is_none());
        next.agreement = last.agreement;
        let step = || next.world.step(action, &mut next.witnessed);
        next.violation = self.setup.comparisons.step(&mut next.agreement, step);
        if let Some(Violation { invariant, .. }) = &next.violation {
            assert!(
                W::INVARIANTS.iter().any(|known| known.name == *invariant),
                "`{invariant}` is not declared"
            );
        }
        Some(next)
    }
}

impl<W: World> Checkable for Sampled<W> {
    fn bounds(&self) -> Bounds {
        let sizes = self.setup.sizes.iter();
        let bounds = checker::bounds(sizes.map(|(size, value)| (size.name, *value)));
        self.setup.comparisons.add_to(bounds)
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        self.setup.changeable()
    }

    fn kinds(&self) -> Vec<&'static str> {
        W::KINDS.iter().map(|(kind, _)| *kind).collect()
    }

    fn kind_of(&self, action: &W::Action) -> &'static str {
        W::kind(action)
    }

    fn may_terminate(&self, _: &State<W>) -> bool {
        // The goals decide whether a quiet state is acceptable.
        true
    }

    fn restrictions(&self, _: &dyn Fn(&str) -> bool) -> Vec<String> {
        self.setup.comparisons.restrictions(W::RESTRICTIONS)
    }

    fn describe(&self, action: &W::Action) -> String {
        action.to_string()
    }

    fn readable(&self, state: &State<W>) -> Value {
        state.displayed()
    }

    fn mark(&self, action: &W::Action) -> Option<Mark> {
        W::mark(action)
    }

    fn views(&self, state: &State<W>) -> Vec<(String, String)> {
        View::of(self, state).texts()
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        // The properties capture their names, so `check` adds them as closures.
        Vec::new()
    }
}

impl<W: World> Observable for Sampled<W> {
    type Reading = W::Reading;

    const IS_SAMPLED: bool = true;

    fn read(&self, state: &State<W>, nodes: &mut Reader<'_, W::Reading>) {
        // The step that lost its reference may have left the world half changed.
        if state.agreement != Agreement::Lost {
            state.world.read(nodes);
        }
    }

    fn events(&self, state: &State<W>, action: &W::Action, events: &mut Events) {
        state.world.events(action, events);
    }

    fn is_current(&self, initial: &State<W>) -> bool {
        initial.world.is_current()
    }

    fn violation(&self, state: &State<W>) -> Option<String> {
        let Violation { invariant, text } = state.violation.as_ref()?;
        Some(format!("{invariant} is violated: {text}"))
    }
}
