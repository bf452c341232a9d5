//! The result of running a `Check`, and its formatting as text.

use std::fmt::{self, Debug, Display};

use concord_search::assurance::Assurance;
use concord_search::containment::contain;
use concord_search::counterexample::detached::DetachedPath;
use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::text::{States, tell_path};
use concord_search::counterexample::walk::explain_violation;
use concord_search::error::SearchError;
use concord_search::limits::{Notice, Stop};
use concord_search::model::{COMPUTABLE, Description, Options, Property, Searchable, Verdict};
use concord_search::omission::Omission;
use concord_search::readable::{self, MAX_COLUMNS, wrap_list};
use concord_search::sampling::Sampling;
use stateright::Model;

use super::findings::{Finding, Findings, Job, measured};
use super::report::{PropertyVerdict, Run, Strategy};
use super::vacuity;

/// The result of running a [`Check`](crate::Check): state counts, and each property's verdict and path.
pub struct Checked<M: Model> {
    summary: Summary,
    /// The counterexample or example path of each property, in the order of the summary.
    paths: Paths<M>,
}

type Paths<M> = Vec<Option<Path<M>>>;

/// The non-generic part of a check's result: its run, and what only its text needs.
struct Summary {
    run: Run,
    has_depth: bool,
    options: Options,
    /// The details of each property, in the order of the run.
    details: Vec<Details>,
    /// The note that liveness was checked without fairness, if no action is fair.
    assumption: Option<&'static str>,
}

struct Details {
    doc: Property,
    /// The path that violates the property, or shows why it is undecided.
    path: Option<(Counterexample, Explanation)>,
}

/// A path through a model from an initial state: a counterexample, or an example of a `sometimes` property.
pub struct Path<M: Model> {
    pub start: M::State,
    /// The path's steps, each an action with the state that it leads to.
    pub steps: Vec<(M::Action, M::State)>,
    /// The index in `steps` at which the infinitely repeating cycle starts, if the path has one.
    pub cycle_start: Option<usize>,
}

impl<M: Model> Checked<M> {
    /// Returns the number of distinct states found. It is 0 if a [pair invariant](Assurance::proof) has
    /// replaced the search.
    #[must_use]
    pub fn states(&self) -> usize {
        self.summary.run.states
    }

    /// Returns the number of transitions taken.
    #[must_use]
    pub fn transitions(&self) -> u64 {
        self.summary.run.transitions
    }

    /// Returns the maximum distance of a state from the initial states, in steps.
    ///
    /// A pass of more than a million states may not know it, unless the check is
    /// [breadth first](crate::Check::breadth_first).
    #[must_use]
    pub fn depth(&self) -> Option<usize> {
        self.summary.has_depth.then_some(self.summary.run.depth)
    }

    /// Returns whether the search explored every reachable state, or a pair invariant covers them.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let run = &self.summary.run;
        run.complete && !run.notices.contains(&Notice::Decided) && run.within_steps().is_none()
    }

    /// Returns why the model could not be checked, such as a missing initial state. All verdicts are then unknown.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        self.summary.run.error.as_deref()
    }

    /// Returns how states were compared, whether the space was reduced or cut, and any restrictions. Returns `None` after
    /// an [error](Checked::error).
    #[must_use]
    pub fn assurance(&self) -> Option<&Assurance> {
        self.summary.run.assurance.as_ref()
    }

    /// Returns the things that the check has not exercised. It holds only if they are all [allowed](crate::Check::allow).
    #[must_use]
    pub fn omissions(&self) -> &[Omission] {
        &self.summary.run.omissions
    }

    /// Returns the parts of the check that a limit has cut short, such as the walks that follow a search. It holds only
    /// if there are none.
    #[must_use]
    pub fn cuts(&self) -> &[String] {
        &self.summary.run.cuts
    }

    /// Returns the extent of the random walks of a CRDT or of nodes, if there were any.
    #[must_use]
    pub fn sampled(&self) -> Option<&Sampling> {
        self.summary.run.sampled.as_ref()
    }

    /// Returns whether random walks have taken the place of a search that exceeds the default extent, or of every
    /// search. A property that [holds](Verdict::Holds) then does so only within the bounds of the last complete search.
    #[must_use]
    pub fn is_sampled(&self) -> bool {
        self.summary.run.is_sampled()
    }

    /// Returns the counterexample of each of the [walks' findings](Sampling::findings). They have no [`Checked::path`].
    #[must_use]
    pub fn findings(&self) -> &[Saved] {
        &self.summary.run.findings
    }

    /// Returns the greatest value of a quantity of nodes, or `None` if the check has not measured one with this name. It is
    /// exact if the check holds and is not [sampled](Checked::is_sampled).
    #[must_use]
    pub fn maximum(&self, name: &str) -> Option<u64> {
        let mut maxima = self.summary.run.maxima.iter();
        maxima.find(|it| it.name == name).map(|it| it.value)
    }

    /// Returns the run, and the counterexample of each violated property.
    pub(crate) fn into_run(self) -> (Run, Vec<Saved>) {
        let Summary { run, details, .. } = self.summary;
        let violated = run
            .properties
            .iter()
            .zip(details)
            .filter(|(it, _)| it.verdict == Verdict::Violated);
        let paths = violated.filter_map(|(_, details)| details.path);
        let saved = paths.map(|(counterexample, explanation)| Saved {
            counterexample,
            explanation: Some(explanation),
        });
        let saved = saved.collect();
        (run, saved)
    }

    /// Returns the verdict on a property.
    ///
    /// # Panics
    ///
    /// If no property has this name.
    #[must_use]
    #[track_caller]
    pub fn verdict(&self, name: &str) -> Verdict {
        self.summary.run.properties[self.summary.index(name)].verdict
    }

    /// Returns the methods that have checked a property: `bfs` for the search, `pairs` for the pair invariant, and
    /// `simulation` for random walks. A property without one is [unknown](Verdict::Unknown).
    ///
    /// # Panics
    ///
    /// If no property has this name.
    #[must_use]
    #[track_caller]
    pub fn checked_by(&self, name: &str) -> &[&'static str] {
        &self.summary.run.properties[self.summary.index(name)].checked_by
    }

    /// Returns a property's counterexample, or the example of a reached `sometimes`. A path without a cycle is a
    /// shortest one, except for an example that a random walk has found after a
    /// [pair invariant](Assurance::proof) has verified the properties. An example of a pass without a
    /// [depth](Checked::depth) may be longer too, and may depend on the threads.
    ///
    /// # Panics
    ///
    /// If no property has this name.
    #[must_use]
    #[track_caller]
    pub fn path(&self, name: &str) -> Option<&Path<M>> {
        self.paths[self.summary.index(name)].as_ref()
    }

    /// Returns the number of steps in [`Checked::path`], or in the counterexample of a walk.
    ///
    /// # Panics
    ///
    /// If no property has this name.
    #[must_use]
    #[track_caller]
    pub fn steps(&self, name: &str) -> Option<usize> {
        let walked = || Some(self.counterexample(name)?.steps.len());
        self.path(name).map(|path| path.steps.len()).or_else(walked)
    }

    /// Returns the counterexample to a property, which can be saved and passed to [`Check::rerun`](crate::Check::rerun).
    ///
    /// # Panics
    ///
    /// If no property has this name.
    #[must_use]
    #[track_caller]
    pub fn counterexample(&self, name: &str) -> Option<&Counterexample> {
        let details = &self.summary.details[self.summary.index(name)];
        let (found, _) = details.path.as_ref()?;
        (self.verdict(name) == Verdict::Violated).then_some(found)
    }

    /// Returns whether every property holds, every `sometimes` was reached, no limit has ended or [cut](Checked::cuts)
    /// the check, and its [omissions](Checked::omissions) are allowed.
    #[must_use]
    pub fn holds(&self) -> bool {
        let run = &self.summary.run;
        let is_met = |property: &PropertyVerdict| match property.verdict {
            Verdict::Holds | Verdict::Reached => true,
            Verdict::Unreached => {
                let name = vacuity::unreached(&property.name).name;
                run.omissions
                    .iter()
                    .any(|it| it.is_allowed && it.name == name)
            }
            Verdict::Violated | Verdict::Unknown => false,
        };
        run.complete && run.has_full_extent() && run.properties.iter().all(is_met)
    }

    /// Returns whether any property is violated. A check that does not [hold](Checked::holds) may also be inconclusive.
    #[must_use]
    pub fn has_violation(&self) -> bool {
        self.summary.run.has(Verdict::Violated)
    }

    /// Asserts that the check [holds](Checked::holds).
    ///
    /// # Panics
    ///
    /// Panics with the verdicts and counterexamples if the check does not hold.
    #[track_caller]
    pub fn assert_holds(&self) {
        assert!(self.holds(), "{self}");
    }
}

impl<M: Searchable> Checked<M> {
    /// Runs the check of the model with this name [on a thread of its own](contain).
    pub(super) fn of(
        name: String,
        check: impl FnOnce(Job<'_>) -> Result<(Description<'static>, Findings), SearchError>
        + Send
        + 'static,
    ) -> Result<Self, SearchError> {
        let (summary, model, paths) = contain(move || {
            let job = Job {
                model: &name,
                variant: None,
            };
            let (model, findings) = check(job)?;
            let paths = Vec::from_iter(judged(&model, &findings).map(|finding| {
                let path = DetachedPath::new(&model, finding.path.as_ref()?);
                Some((path, finding.cycle_start))
            }));
            let summary = Summary::new(&model, job, findings);
            // A fresh description has none of the search's states, which this thread must drop.
            Ok::<_, SearchError>((summary, model.with(|_| ()), paths))
        })?;
        let paths = paths.into_iter().map(|path| {
            let (path, cycle_start) = path?;
            Self::typed_path(&model, path, cycle_start)
        });
        let paths = paths.collect();
        Ok(Checked { summary, paths })
    }

    fn typed_path(
        model: &Description<'_>,
        mut path: DetachedPath,
        cycle_start: Option<usize>,
    ) -> Option<Path<M>> {
        let start = path.states[0].value()?.get::<M::State>().clone();
        let steps = Vec::from_iter((1..path.states.len()).filter_map(|at| {
            let state = path.states[at].value()?.get::<M::State>().clone();
            let action = path.take_action(model, at - 1)?;
            Some((action.value()?.get::<M::Action>().clone(), state))
        }));
        Some(Path {
            start,
            cycle_start: cycle_start.filter(|at| *at < steps.len()),
            steps,
        })
    }
}

/// Returns the findings that get a verdict, which those of quantities do not.
fn judged<'a>(
    model: &'a Description<'_>,
    findings: &'a Findings,
) -> impl Iterator<Item = &'a Finding> {
    (findings.properties.iter()).filter(|it| measured(model, it.property.doc.name).is_none())
}

impl Summary {
    fn new(model: &Description<'_>, job: Job<'_>, findings: Findings) -> Self {
        let details = judged(model, &findings).map(|finding| {
            // Explaining the path to a witness, which is never shown, can cost more than a small search.
            let is_shown = matches!(finding.verdict, Verdict::Violated | Verdict::Unknown);
            let shown = finding.path.as_ref().filter(|_| is_shown);
            let searched = shown.and_then(|path| {
                let found = finding.record(model, job)?;
                let explanation = explain_violation(model, path, &found);
                Some((found, explanation))
            });
            let name = finding.property.doc.name;
            let mut simulated = findings.run.findings.iter();
            let simulated = simulated.find(|saved| saved.counterexample.property == name);
            Details {
                doc: finding.property.doc,
                path: searched.or_else(|| {
                    let saved = simulated?.clone();
                    Some((saved.counterexample, saved.explanation?))
                }),
            }
        });
        let mut declared = model.properties.iter().filter_map(|p| p.fairness);
        let is_unfair = model.schema().selectors.is_empty()
            && declared.all(|fair| fair.weak.is_empty() && fair.strong.is_empty());
        Summary {
            details: details.collect(),
            has_depth: findings.has_depth,
            run: findings.finish(model, job),
            options: model.options,
            assumption: (model.has_liveness && is_unfair).then_some(match model.options.may_stop {
                true => "no fairness is assumed, and a path may stutter in any state",
                false => "no fairness is assumed, but a path continues while an action is enabled",
            }),
        }
    }

    fn write_caveats(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.run.has(Verdict::Violated) {
            return Ok(());
        }
        for line in self.run.caveats() {
            writeln!(f, "{}", readable::visible(&line))?;
        }
        if !self.run.has_full_extent() && !self.run.has(Verdict::Unreached) {
            writeln!(f, "the check is inconclusive")?;
        }
        Ok(())
    }

    #[track_caller]
    fn index(&self, name: &str) -> usize {
        let names: Vec<_> = self.details.iter().map(|it| it.doc.name).collect();
        let index = names.iter().position(|known| *known == name);
        index.unwrap_or_else(|| panic!("there is no property {name:?}, only {names:?}"))
    }
}

/// The alternate form (`{:#}`) also says why a method that was tried did not apply.
impl<M: Model> Display for Checked<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.summary.fmt(f)
    }
}

impl Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Run {
            model,
            states,
            transitions,
            depth,
            ..
        } = &self.run;
        if let Some(why) = &self.run.error {
            return writeln!(f, "{model}: error: {why}");
        }
        if self.run.strategy == Strategy::Pairs && *states == 0 {
            write!(f, "{model}: a pair invariant has replaced the search")?;
        } else {
            write!(f, "{model}: {states} states, {transitions} transitions")?;
            if self.has_depth {
                write!(f, ", depth {depth}")?;
            }
        }
        writeln!(f)?;
        if self.run.has(Verdict::Holds) || !self.run.has(Verdict::Violated) {
            let bounds = self.run.bounds_text();
            if !bounds.is_empty() {
                write_wrapped(f, &format!("bounds: {bounds}"))?;
            }
        }
        for notice in &self.run.notices {
            writeln!(f, "{notice}")?;
        }
        let has_failed = self.details.iter().any(|it| it.doc.name == COMPUTABLE);
        let is_simulation = self.run.strategy == Strategy::Simulation;
        let has_disk_failed = matches!(self.run.notices.last(), Some(Notice::DiskFailed(_)));
        let end = match self.run.stop {
            _ if self.run.complete => None,
            Some(Stop::States) => Some("the state limit"),
            Some(Stop::Time) => Some("the time limit"),
            Some(Stop::Memory) if has_disk_failed => Some("a disk failure or limit"),
            Some(Stop::Memory) => Some("the memory limit"),
            Some(Stop::Interrupt) => Some("an interrupt"),
            None if is_simulation || self.run.strategy == Strategy::Pairs => None,
            None if self.run.notices.contains(&Notice::Decided) => None,
            None if has_failed => Some("a step that cannot be computed"),
            None if self.options.fails_fast && self.run.has(Verdict::Violated) => {
                Some("the first violation")
            }
            None => Some("the depth limit"),
        };
        if let Some(end) = end {
            let method = if is_simulation {
                "simulation"
            } else {
                "search"
            };
            writeln!(
                f,
                "not every state was covered: the {method} ended at {end}"
            )?;
        }
        if let Some(line) = self.run.unfinished_line() {
            writeln!(f, "{line}")?;
        }
        if let Some(sampled) = &self.run.sampled {
            write_wrapped(f, &format!("sampled: {sampled}"))?;
            if let Some(line) = sampled.restrictions_line() {
                write_wrapped(f, &line)?;
            }
        }
        if let Some(hint) = &self.run.hint {
            writeln!(f, "hint: {hint}")?;
        }
        for (property, details) in self.run.properties.iter().zip(&self.details) {
            details.write(f, property, &self.run)?;
        }
        for maximum in &self.run.maxima {
            writeln!(f, "  {maximum}")?;
        }
        if let Some(assumption) = self.assumption {
            writeln!(f, "liveness: {assumption}")?;
        }
        let Some(assurance) = &self.run.assurance else {
            return self.write_caveats(f);
        };
        // A verdict with a path does not depend on how states were compared.
        let has_proof = self.run.has(Verdict::Holds) || self.run.has(Verdict::Unreached);
        if assurance.proof.is_none() && (has_proof || assurance.symmetry || self.options.is_exact) {
            writeln!(f, "{assurance}")?;
        }
        let with_reason = f.alternate() || self.run.has(Verdict::Unknown);
        if let Some(lines) = self.run.method_lines(with_reason) {
            writeln!(f, "{lines}")?;
        }
        if let Some(line) = assurance.restrictions_line().filter(|_| has_proof) {
            write_wrapped(f, &line)?;
        }
        for audit in &self.run.audits {
            writeln!(f, "{}", audit.text)?;
        }
        self.write_caveats(f)
    }
}

/// Writes a line that may list many items.
pub(crate) fn write_wrapped(f: &mut fmt::Formatter<'_>, line: &str) -> fmt::Result {
    writeln!(f, "{}", wrap_list(line, MAX_COLUMNS))
}

impl Details {
    /// Writes the verdict and its path.
    fn write(
        &self,
        f: &mut fmt::Formatter<'_>,
        property: &PropertyVerdict,
        run: &Run,
    ) -> fmt::Result {
        let is_verified = run.assurance.as_ref().is_some_and(|it| it.proof.is_some());
        let verdict = match property.verdict {
            Verdict::Holds if run.is_sampled() => "sampled",
            Verdict::Holds if is_verified => "verified",
            Verdict::Holds => "holds",
            Verdict::Violated => "violated",
            Verdict::Reached => "reached",
            Verdict::Unreached => "never reached",
            Verdict::Unknown => "inconclusive",
        };
        let Property {
            name,
            statement,
            id,
            ..
        } = self.doc;
        write!(f, "  {name}: {verdict}")?;
        if let (Verdict::Holds | Verdict::Unreached, Some(steps)) =
            (property.verdict, run.within_steps())
        {
            write!(f, " within {}", readable::counted(steps, "step"))?;
        }
        if let Some(walks) = property.walks {
            write!(f, " ({walks})")?;
        }
        let cause = self.path.as_ref().map_or("", |(_, it)| &it.cause);
        let mut why = property.why.as_deref();
        if run.strategy == Strategy::Simulation && property.checked_by.is_empty() {
            why = why.or(Some("no walk checks it"));
        }
        if let Some(why) = why.filter(|why| !cause.ends_with(why)) {
            write!(f, ", since {why}")?;
        }
        writeln!(f)?;
        let Some((found, explanation)) = &self.path else {
            return Ok(());
        };
        for line in explanation.cause.lines() {
            writeln!(f, "    {}", readable::visible(line))?;
        }
        if !statement.is_empty() {
            let id = id.map(|id| format!("{id}: ")).unwrap_or_default();
            writeln!(f, "    {id}{statement}")?;
        }
        let violates = (property.verdict == Verdict::Violated).then_some(name);
        for line in tell_path(found, Some(explanation), States::Changes, violates) {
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
