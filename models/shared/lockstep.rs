//! Models that run real code in lockstep with a simple reference, over every action sequence up to a bound.
//!
//! The cluster models check protocol invariants on tiny data. These models check exact results, and start from data
//! that is large enough for the fast paths.

use std::fmt::{self, Debug};
use std::hash::Hash;

use concord_checker::Check;
use concord_checker::registry::{Budget, Precompiled, VariantOf};
use concord_search::model::{
    self, Bound, Bounds, COMPARISON_HINT, Checkable, Claim, Mark, MarkKind, Stated,
};
use concord_search::restriction::Restriction;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use stateright::Model;

use crate::comparisons::{Agreement, Comparisons, Recorded};
use crate::mismatch::mismatch_text;
use crate::predicates::last_step;
use crate::story;

pub use crate::mismatch::{Comparison, compare};

/// An implementation paired with a simple reference, so that the checker can run both in lockstep and compare them.
pub trait Pair: Clone + Eq + Hash + Debug + Serialize + Send + Sync + 'static {
    /// The strategies that a variant changes. The default is the correct code.
    type Strategies: Copy + Default + Send + Sync + 'static;
    type Action: Clone + Eq + Debug + Serialize + DeserializeOwned + Send + Sync;

    const NAME: &'static str;
    /// The statement of the property `matches_reference`. If it is a [`comparison!`](crate::comparisons::comparison),
    /// `--no-comparisons` skips the model.
    const STATEMENT: &'static str;
    /// The name and statement of the `sometimes` property that shows that the interesting case is reached.
    const WITNESS: (&'static str, &'static str);
    /// The model's variants, each of which must violate `matches_reference`.
    const VARIANTS: &'static [SeededBug<Self::Strategies>];
    /// The names of the configurations that a run can start from.
    const SETUPS: &'static [&'static str];
    /// Every name that [`Pair::kind`] returns.
    const KINDS: &'static [&'static str];
    /// The maximum number of steps in the quick budget. The full budget has one more.
    const STEPS: u8;
    /// The simplifications of the environment, which are printed with the verdict.
    const RESTRICTIONS: &'static [&'static str] = &[];

    /// Builds one of [`Pair::SETUPS`], and fails at the first difference from the reference, as a step does.
    fn new(setup: &str, strategies: Self::Strategies) -> Result<Self, String>;

    fn actions(&self) -> Vec<Self::Action>;

    fn kind(action: &Self::Action) -> &'static str;

    /// Applies an enabled action to the implementation and the reference, and compares their results.
    ///
    /// It reports its events to the [`story`]. A step that reports none is drawn on the lane `caller`.
    fn step(&mut self, action: Self::Action) -> Comparison;

    fn is_witness(&self) -> bool;

    /// Returns the label of the first step, which chooses one of [`Pair::SETUPS`].
    fn describe_setup(setup: &str) -> String {
        format!("start {setup}")
    }

    /// Returns an action as counterexamples display it.
    fn describe(action: &Self::Action) -> String;

    /// Describes an action with the arguments that this state gives it. The step adds its [outcomes](story::outcome).
    fn describe_step(&self, action: &Self::Action) -> String {
        Self::describe(action)
    }

    /// Returns the lane of each running participant, with the value that it reads. The first step starts these lanes.
    fn views(&self) -> Vec<(String, String)> {
        Vec::new()
    }

    /// Returns the states of the implementation and the reference as an object that counterexamples display.
    fn displayed(&self) -> Value;
}

/// A variant of a lockstep model.
pub struct SeededBug<S> {
    pub name: &'static str,
    pub statement: &'static str,
    /// Introduces the bug into the correct strategies.
    pub seed: fn(&mut S),
}

/// Returns the registry entry of the lockstep model for `P`.
pub fn model<P: Pair>() -> Precompiled<impl Checkable> {
    let check = |budget| {
        let model = Lockstep::<P> {
            strategies: P::Strategies::default(),
            setups: P::SETUPS,
            steps: P::STEPS + u8::from(budget == Budget::Full),
            comparisons: Comparisons::default(),
        };
        Check::precompiled(model).documented(properties)
    };
    let mut variants = Vec::new();
    for bug in P::VARIANTS {
        let seed = |model: &mut Lockstep<P>| (bug.seed)(&mut model.strategies);
        let violates = &["matches_reference"];
        variants.push(VariantOf::mutant(bug.name, violates, bug.statement, seed));
    }
    Precompiled::new(P::NAME, check, variants)
}

struct Lockstep<P: Pair> {
    strategies: P::Strategies,
    /// The first of [`Pair::SETUPS`], as many as the bound `setups` allows.
    setups: &'static [&'static str],
    steps: u8,
    comparisons: Comparisons,
}

#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
struct Run<P> {
    pair: Option<P>,
    steps: u8,
    mismatch: Option<String>,
    #[serde(skip)]
    agreement: Agreement,
}

/// Omits the agreement, because saved counterexamples can hold a digest of this text.
impl<P: Debug> Debug for Run<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Run")
            .field("pair", &self.pair)
            .field("steps", &self.steps)
            .field("mismatch", &self.mismatch)
            .finish()
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action<A> {
    Start(String),
    Step(A),
}

impl<P: Pair> Lockstep<P> {
    fn take(&self, pair: &mut Option<P>, action: Action<P::Action>) -> Comparison {
        match action {
            Action::Start(setup) => {
                let pair = pair.insert(story::untold(|| P::new(&setup, self.strategies))?);
                if story::is_told() {
                    for (lane, _) in pair.views() {
                        story::event(MarkKind::Start, &lane);
                    }
                }
                Ok(())
            }
            Action::Step(action) => pair.as_mut().map_or(Ok(()), |pair| pair.step(action)),
        }
    }
}

impl<P: Pair> Model for Lockstep<P> {
    type State = Run<P>;
    type Action = Action<P::Action>;

    fn init_states(&self) -> Vec<Run<P>> {
        vec![Run {
            pair: None,
            steps: 0,
            mismatch: None,
            agreement: Agreement::InStep,
        }]
    }

    fn actions(&self, run: &Run<P>, actions: &mut Vec<Self::Action>) {
        match &run.pair {
            _ if run.agreement == Agreement::Lost || run.mismatch.is_some() => {}
            None => actions.extend(self.setups.iter().map(|&setup| Action::Start(setup.into()))),
            Some(pair) if run.steps < self.steps => {
                actions.extend(pair.actions().into_iter().map(Action::Step));
            }
            Some(_) => {}
        }
    }

    fn next_state(&self, last: &Run<P>, action: Self::Action) -> Option<Run<P>> {
        let mut run = last.clone();
        let error = self
            .comparisons
            .step(&mut run.agreement, || self.take(&mut run.pair, action));
        run.mismatch = error.and_then(|error| error.lines().next().map(str::to_owned));
        // A step without an effect is a self-loop, which keeps the space small.
        run.steps += u8::from(last.pair.is_some() && run != *last);
        Some(run)
    }
}

impl<P: Pair> Checkable for Lockstep<P> {
    fn bounds(&self) -> Bounds {
        let bounds = [("setups", self.setups.len()), ("steps", self.steps.into())];
        self.comparisons.add_to(model::bounds(bounds))
    }

    fn may_terminate(&self, run: &Run<P>) -> bool {
        // The caller never waits, so it can only run out of steps or of inputs.
        run.pair.is_some() || run.mismatch.is_some()
    }

    fn kinds(&self) -> Vec<&'static str> {
        [&["start"], P::KINDS].concat()
    }

    fn restrictions(&self, _: &dyn Fn(&str) -> bool) -> Vec<Restriction> {
        let texts = self.comparisons.restrictions(P::RESTRICTIONS);
        texts.into_iter().map(Into::into).collect()
    }

    fn kind_of(&self, action: &Self::Action) -> &'static str {
        match action {
            Action::Start(_) => "start",
            Action::Step(action) => P::kind(action),
        }
    }

    fn describe(&self, action: &Self::Action) -> String {
        match action {
            Action::Start(setup) => P::describe_setup(setup),
            Action::Step(action) => P::describe(action),
        }
    }

    fn displayed(&self, run: &Run<P>) -> Value {
        let empty = Value::Object(Default::default());
        let mut parts = run.pair.as_ref().map_or(empty, P::displayed);
        if run.mismatch.is_some() {
            parts["mismatch"] = true.into();
        }
        parts
    }

    fn describe_step(&self, run: &Run<P>, action: &Self::Action) -> Option<String> {
        let Action::Step(step) = action else {
            return None;
        };
        let text = run.pair.as_ref()?.describe_step(step);
        Some(story::step_text(self, run, action, Some(text)))
    }

    fn views(&self, run: &Run<P>) -> Vec<(String, String)> {
        run.pair.as_ref().map_or_else(Vec::new, P::views)
    }

    fn marks(&self, runs: &[Run<P>], actions: &[Self::Action]) -> Vec<Vec<Mark>> {
        let mut steps = story::marks(self, runs, actions);
        for marks in &mut steps {
            if marks.is_empty() {
                marks.push(Mark::new(MarkKind::Local, "caller"));
            }
            // The messages that a setup leaves in flight were sent in the first step.
            for sent in marks.iter_mut().filter_map(|mark| mark.sent.as_mut()) {
                *sent = (*sent).max(1);
            }
        }
        steps
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        let setups = Bound::by(|count| {
            let first = usize::try_from(count)
                .ok()
                .and_then(|count| P::SETUPS.get(..count));
            let refusal = || format!("it must be at least 1 and at most {}", P::SETUPS.len());
            self.setups = first.filter(|it| !it.is_empty()).ok_or_else(refusal)?;
            Ok(())
        });
        vec![
            ("setups", setups),
            ("steps", Bound::number(&mut self.steps)),
            self.comparisons.bound(),
        ]
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        model::claims(properties(self))
    }
}

fn properties<P: Pair>(_: &Lockstep<P>) -> Vec<Stated<Lockstep<P>>> {
    let (witness, statement) = P::WITNESS;
    vec![
        Claim::always("matches_reference", |_, run: &Run<P>| {
            run.mismatch.is_none()
        })
        .stated(P::STATEMENT)
        .explains_path(mismatch_cause)
        .witness(witness),
        Claim::sometimes(witness, |_, run: &Run<P>| {
            run.pair.as_ref().is_some_and(P::is_witness)
        })
        .stated(statement),
    ]
}

/// Explains a mismatch by replaying the last step, because the state does not record which values differ.
fn mismatch_cause<P: Pair>(
    model: &Lockstep<P>,
    runs: &[Run<P>],
    actions: &[Action<P::Action>],
) -> String {
    let Some(action) = actions.last() else {
        return String::new();
    };
    let mut pair = last_step(runs).0.pair.clone();
    let step = Recorded::run(model.comparisons.are_ignored, || {
        model.take(&mut pair, action.clone())
    });
    // A pair that steps a sampled model reports both its invariants and its comparisons.
    let hint = step.is_difference().then_some(COMPARISON_HINT);
    let text = mismatch_text(&step.result.err().unwrap_or_default());
    hint.map_or_else(|| text.clone(), |hint| format!("{text} ({hint})"))
}
