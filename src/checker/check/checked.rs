//! What a check found, and how it is shown.

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Display};
use std::hash::Hash;
use std::panic::{AssertUnwindSafe, catch_unwind};

use stateright::Model;

use crate::checker::{
    self, Backend, Counterexample, Explanation, FairKinds, Found, Job, Notice, Outcome, Plan,
    PropertyVerdict, Reference, Run, SearchError, States, Stop, Verdict, expected,
};

use super::Search;
use super::own::{Kind, Move, Own, Place, Told};

/// What a check found.
pub struct Checked<M: Model> {
    /// Without its properties.
    run: Run,
    stop: Option<Stop>,
    notices: Vec<Notice>,
    claims: Vec<Finding<M>>,
    /// The step that could not be computed.
    trouble: Option<Finding<M>>,
    /// What a verdict on liveness rests on where nothing is fair.
    rests_on: Option<&'static str>,
}

struct Finding<M: Model> {
    told: Told,
    verdict: Verdict,
    shown: Option<Shown<M>>,
    /// Why it is not settled, if that is known.
    why: Option<String>,
    fairness: Option<FairKinds>,
}

/// A path as value, as it is saved, and what people are shown of it.
struct Shown<M: Model> {
    path: Path<M>,
    recorded: Counterexample,
    explanation: Explanation,
    /// Whether it ends beyond the boundary.
    ends_beyond: bool,
}

/// A path from an initial state.
pub struct Path<M: Model> {
    pub start: M::State,
    /// Each action with the state that it leads to.
    pub steps: Vec<(M::Action, M::State)>,
    /// Index of the first step of those that repeat for ever, if any do.
    pub cycle_start: Option<usize>,
}

impl<M: Model> Checked<M> {
    /// The states that were found, each counted once.
    #[must_use]
    pub fn states(&self) -> usize {
        self.run.states
    }

    /// The steps that were taken from all of them.
    #[must_use]
    pub fn transitions(&self) -> u64 {
        self.run.transitions
    }

    /// How many steps the state takes that is furthest from the initial ones.
    #[must_use]
    pub fn depth(&self) -> usize {
        self.run.depth
    }

    /// Whether every reachable state was covered.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.run.complete
    }

    /// The verdict on a claim.
    ///
    /// # Panics
    ///
    /// If nothing is claimed under this name.
    #[must_use]
    #[track_caller]
    pub fn verdict(&self, name: &str) -> Verdict {
        self.finding(name).verdict
    }

    /// The path that violates a claim or reaches a `sometimes`; a shortest one where it has no cycle.
    ///
    /// # Panics
    ///
    /// If nothing is claimed under this name.
    #[must_use]
    #[track_caller]
    pub fn path(&self, name: &str) -> Option<&Path<M>> {
        let shown = self.finding(name).shown.as_ref();
        shown.map(|shown| &shown.path)
    }

    /// How many steps [`Checked::path`] has.
    ///
    /// # Panics
    ///
    /// If nothing is claimed under this name.
    #[must_use]
    #[track_caller]
    pub fn steps(&self, name: &str) -> Option<usize> {
        self.path(name).map(|path| path.steps.len())
    }

    /// What violates a claim, to be saved and given to [`Check::rerun`](super::Check::rerun).
    ///
    /// # Panics
    ///
    /// If nothing is claimed under this name.
    #[must_use]
    #[track_caller]
    pub fn counterexample(&self, name: &str) -> Option<&Counterexample> {
        let finding = self.finding(name);
        let shown = finding.shown.as_ref();
        let shown = shown.filter(|_| finding.verdict == Verdict::Violated);
        shown.map(|shown| &shown.recorded)
    }

    /// Whether every claim is proved, and every `sometimes` reached.
    #[must_use]
    pub fn holds(&self) -> bool {
        let is_settled =
            |finding: &Finding<M>| matches!(finding.verdict, Verdict::Holds | Verdict::Reached);
        self.is_complete() && self.trouble.is_none() && self.claims.iter().all(is_settled)
    }

    /// Panics unless [`Checked::holds`], with the steps that lead there and what each of them changed.
    ///
    /// # Panics
    ///
    /// See above.
    #[track_caller]
    pub fn assert_holds(&self) {
        assert!(self.holds(), "{self}");
    }

    /// The same as the command reports it.
    pub(super) fn outcome(self, job: Job<'_>) -> Outcome {
        let mut properties = Vec::new();
        let mut counterexamples = Vec::new();
        for finding in self.claims.into_iter().chain(self.trouble) {
            let shown = finding
                .shown
                .filter(|_| finding.verdict == Verdict::Violated);
            let mut recorded = shown.map(|shown| shown.recorded);
            let last = recorded
                .as_mut()
                .and_then(|recorded| recorded.steps.last_mut());
            if let (Some(last), Some(why)) = (last, finding.why) {
                last.text = format!("{} ({why})", last.text);
            }
            let Told { name, kind, .. } = finding.told;
            let kind = kind.reported();
            properties.push(PropertyVerdict {
                name: name.to_owned(),
                kind,
                fairness: finding.fairness,
                verdict: finding.verdict,
                expected: expected(name, kind, job),
                counterexample: recorded.as_ref().map(|recorded| Reference {
                    length: recorded.steps.len(),
                    file: None,
                }),
            });
            counterexamples.extend(recorded);
        }
        Outcome {
            run: Run {
                // Any of its kinds of action may be missing from a model.
                actions: BTreeMap::new(),
                properties,
                ..self.run
            },
            counterexamples,
            stop: self.stop,
        }
    }

    #[track_caller]
    fn finding(&self, name: &str) -> &Finding<M> {
        let finding = self.claims.iter().find(|finding| finding.told.name == name);
        finding.unwrap_or_else(|| {
            let names: Vec<&str> = self
                .claims
                .iter()
                .map(|finding| finding.told.name)
                .collect();
            panic!("nothing is claimed as {name:?}, only {names:?}")
        })
    }
}

/// Searches, and once more where a proof may rest on steps that the boundary cuts off.
pub(super) fn run<M>(own: &Own<M>, search: &Search<'_>) -> Result<Checked<M>, SearchError>
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
    M::Action: Clone + PartialEq + Debug,
{
    let mut checked = look(own, search, search.backend)?;
    if own.has_panicked() {
        let mut seeking = own.clone();
        seeking.seeks_panic = true;
        return look(&seeking, search, &search.backend.below("panic"));
    }
    if own.has_cut() && checked.claims.iter().any(Finding::may_rest_on_cut) {
        let mut wider = own.clone();
        wider.shows_beyond = true;
        let beyond = look(&wider, search, &search.backend.below("beyond"))?.claims;
        for (finding, beyond) in checked.claims.iter_mut().zip(beyond) {
            let ends_beyond = beyond.shown.as_ref().is_some_and(|shown| shown.ends_beyond);
            let is_open = beyond.verdict == Verdict::Unknown || ends_beyond;
            if finding.may_rest_on_cut() && is_open {
                *finding = Finding {
                    verdict: Verdict::Unknown,
                    why: ends_beyond.then(|| {
                        "the last of these steps leads beyond the boundary, where nothing is known"
                            .to_owned()
                    }),
                    ..beyond
                };
            }
        }
    }
    Ok(checked)
}

fn look<M>(own: &Own<M>, search: &Search<'_>, backend: &Backend) -> Result<Checked<M>, SearchError>
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
    M::Action: Clone + PartialEq + Debug,
{
    let mut plan = Plan::new(own);
    plan.compiled.max_depth = search.max_depth;
    let last = own.claims.len();
    let found = checker::search(
        &plan,
        &search.origin,
        &[last],
        search.limits,
        backend,
        search.observer,
    )?;
    let mut trouble = finding(&plan, search, &found, last);
    // It was found, even if the way there does not lead there again.
    if trouble.verdict == Verdict::Violated || trouble.why.is_some() {
        trouble.verdict = Verdict::Violated;
        trouble.why = own.trouble().or(trouble.why);
    }
    let mut claims: Vec<Finding<M>> = Vec::new();
    for at in 0..last {
        let finding = finding(&plan, search, &found, at);
        if finding.why.is_some() && trouble.verdict != Verdict::Violated {
            trouble = Finding {
                verdict: Verdict::Violated,
                why: finding.why.clone(),
                ..trouble
            };
        }
        claims.push(finding);
    }
    let lives = own.claims.iter().any(|claim| claim.kind.is_liveness());
    Ok(Checked {
        run: found.run(&plan, &search.origin, search.limits.threads),
        stop: found.explored.stop,
        notices: found.explored.notices,
        claims,
        trouble: (trouble.verdict == Verdict::Violated).then_some(trouble),
        rests_on: (lives && !own.owes_fairness()).then_some(match own.may_stop {
            true => "nothing is fair, and a path may end anywhere",
            false => "nothing is fair, but a path goes on while anything is possible",
        }),
    })
}

fn finding<M>(plan: &Plan<'_, Own<M>>, search: &Search<'_>, found: &Found, at: usize) -> Finding<M>
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
    M::Action: Clone + PartialEq + Debug,
{
    let own = plan.model;
    let told = own.claims.get(at).copied().unwrap_or(Told {
        name: plan.claims[at].name,
        kind: Kind::Always,
        statement: "",
        id: None,
    });
    let verdict = found.claims[at].verdict;
    let mut finding = Finding {
        told,
        verdict,
        shown: None,
        why: None,
        fairness: FairKinds::of(&plan.claims[at].goal, plan.claims[at].fairness),
    };
    let Some(trail) = found.trail(at) else {
        return finding;
    };
    // A model that is no function of its state may not go this way again.
    let walk = || {
        let path = checker::Path::along(plan, trail.numbers.iter().copied());
        let objection = (verdict == Verdict::Violated)
            .then(|| path.objection(plan, at, trail.cycle_start))
            .flatten();
        (path, objection)
    };
    match catch_unwind(AssertUnwindSafe(walk)) {
        Ok((path, None)) => {
            let recorded = Counterexample::new(plan, &search.origin, at, &path, trail.cycle_start);
            finding.shown = Some(Shown::new(own, &path, trail.cycle_start, recorded));
        }
        _ => {
            finding.verdict = Verdict::Unknown;
            finding.why =
                Some("the same steps lead elsewhere when they are taken again".to_owned());
        }
    }
    finding
}

impl<M: Model> Finding<M> {
    /// Whether it may be otherwise where steps beyond the boundary are taken, too.
    fn may_rest_on_cut(&self) -> bool {
        let ends = |shown: &Shown<M>| shown.path.cycle_start.is_none();
        self.told.kind.is_liveness()
            && match self.verdict {
                Verdict::Holds => true,
                Verdict::Violated => self.shown.as_ref().is_some_and(ends),
                _ => false,
            }
    }
}

impl<M> Shown<M>
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
    M::Action: Clone + PartialEq + Debug,
{
    fn new(
        own: &Own<M>,
        path: &checker::Path<Own<M>>,
        cycle_start: Option<usize>,
        recorded: Counterexample,
    ) -> Self {
        let within = |place: &Place<M::State>| match place {
            Place::Within(state) => Some(state.clone()),
            Place::Beyond | Place::Nowhere => None,
        };
        let start = within(&path.states[0]).expect("a path begins within the model");
        let steps = path.actions.iter().zip(&path.states[1..]);
        let steps = steps.filter_map(|(step, place)| match step {
            Move::Take(_, action) => Some(((**action).clone(), within(place)?)),
            _ => None,
        });
        let steps: Vec<_> = steps.collect();
        Shown {
            ends_beyond: matches!(path.last(), Place::Beyond),
            path: Path {
                start,
                cycle_start: cycle_start.filter(|at| *at < steps.len()),
                steps,
            },
            recorded,
            explanation: checker::explain(own, path),
        }
    }
}

impl<M: Model> Display for Checked<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Run {
            model,
            states,
            transitions,
            depth,
            ..
        } = &self.run;
        writeln!(
            f,
            "{model}: {states} states, {transitions} transitions, depth {depth}"
        )?;
        for notice in &self.notices {
            writeln!(f, "{notice}")?;
        }
        let end = match self.stop {
            _ if self.is_complete() => None,
            Some(Stop::States) => Some("the most states that it may keep"),
            Some(Stop::Time) => Some("its time"),
            Some(Stop::Memory) if matches!(self.notices.last(), Some(Notice::DiskFailed(_))) => {
                Some("its disk")
            }
            Some(Stop::Memory) => Some("the most memory that it may have"),
            Some(Stop::Interrupt) => Some("an interrupt"),
            None if self.trouble.is_some() => Some("what cannot be computed"),
            None => Some("the most steps that it may go"),
        };
        if let Some(end) = end {
            writeln!(f, "not every state was covered: the search ended at {end}")?;
        }
        for finding in self.claims.iter().chain(&self.trouble) {
            finding.fmt(f)?;
        }
        if let Some(rests_on) = self.rests_on {
            writeln!(f, "liveness: {rests_on}")?;
        }
        Ok(())
    }
}

impl<M: Model> Display for Finding<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verdict = match self.verdict {
            Verdict::Holds => "holds",
            Verdict::Violated => "violated",
            Verdict::Reached => "reached",
            Verdict::Unreached => "never reached",
            Verdict::Unknown => "not settled",
        };
        let Told {
            name,
            statement,
            id,
            ..
        } = self.told;
        write!(f, "  {name}: {verdict}")?;
        if let Some(why) = &self.why {
            write!(f, ", since {why}")?;
        }
        writeln!(f)?;
        let is_shown = matches!(self.verdict, Verdict::Violated | Verdict::Unknown);
        let Some(shown) = self.shown.as_ref().filter(|_| is_shown) else {
            return Ok(());
        };
        if !statement.is_empty() {
            let id = id.map(|id| format!("{id}: ")).unwrap_or_default();
            writeln!(f, "    {id}{statement}")?;
        }
        let violates = (self.verdict == Verdict::Violated).then_some(name);
        let (found, explanation) = (&shown.recorded, Some(&shown.explanation));
        for line in checker::tell_path(found, explanation, States::Changes, violates) {
            writeln!(f, "{line}")?;
        }
        Ok(())
    }
}

impl<M: Model> Debug for Checked<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}

impl<M: Model<State: Debug, Action: Debug>> Debug for Path<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Path")
            .field("start", &self.start)
            .field("steps", &self.steps)
            .field("cycle_start", &self.cycle_start)
            .finish()
    }
}
