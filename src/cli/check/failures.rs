//! Renders failed and inconclusive runs, with the commands that reproduce them.

use std::fmt::{self, Write as _};
use std::path::PathBuf;

use concord_checker::engine::{Judgement, PropertyVerdict, Run, Strategy};
use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Counterexample;
use concord_search::limits::Stop;
use concord_search::model::{COMPARISON_HINT, Verdict, is_comparison};

use super::table::verdict;
use super::{Check, Verbosity};
use crate::text::{
    self, BOLD, DIM, Layout, MAX_NAMES, RED, WRITABLE, YELLOW, counted, explained, wrap,
};

/// Renders failures as text.
struct Renderer<'a> {
    check: &'a Check,
    /// The command that replays a saved counterexample, without the file.
    rerun: &'a str,
    verbosity: Verbosity,
    /// The terminal's width, if output is a terminal.
    terminal: Option<usize>,
}

/// Renders the counterexamples, failures and inconclusive runs, which are printed between the table and the verdict.
pub(super) fn text(
    check: &Check,
    rerun: &str,
    verbosity: Verbosity,
    done: &[Run],
    terminal: Option<usize>,
) -> String {
    let renderer = Renderer {
        check,
        rerun,
        verbosity,
        terminal,
    };
    let mut text = String::new();
    renderer.write(&mut text, done).expect(WRITABLE);
    text
}

impl Renderer<'_> {
    fn write(&self, out: &mut String, done: &[Run]) -> fmt::Result {
        if let [alone] = done
            && alone.judgement() == Judgement::Pass
        {
            self.write_caught(out, alone)?;
        }
        let mut named = Vec::new();
        for system in done.chunk_by(|a, b| a.system == b.system) {
            let mut failed = with_verdict(system, Judgement::Fail);
            // The shortest counterexample is the clearest, and a system's failures often share a cause.
            failed.sort_by_key(|run| {
                let first = simplest_first(run).into_iter().next();
                first.map_or((true, usize::MAX), |found| {
                    (found.kind.is_liveness(), found.steps.len())
                })
            });
            if self.verbosity != Verbosity::All {
                named.extend(failed.split_off(failed.len().min(1)));
            }
            for run in failed {
                self.write_failure(out, run)?;
            }
        }
        write_named(out, &named, self.terminal)?;
        let stopped = with_verdict(done, Judgement::Inconclusive);
        self.write_inconclusive(out, &stopped)?;
        if let (Some(command), false) = (self.check.resume_hint(), stopped.is_empty()) {
            writeln!(out, "  resume:     {command}")?;
        }
        match out.is_empty() {
            true => Ok(()),
            false => writeln!(out),
        }
    }

    /// Writes the counterexamples of a variant that was checked alone.
    fn write_caught(&self, out: &mut String, run: &Run) -> fmt::Result {
        for (at, found) in simplest_first(run).into_iter().enumerate() {
            if at == 0 || self.verbosity == Verbosity::All {
                writeln!(out)?;
                self.write_counterexample(out, run, found)?;
            } else {
                writeln!(out, "  {}", violated(found))?;
            }
        }
        Ok(())
    }

    fn write_failure(&self, out: &mut String, run: &Run) -> fmt::Result {
        let (word, name) = (verdict(run).0, run.name());
        let width = self.terminal.unwrap_or(text::WIDTH);
        writeln!(out, "\n{RED}{word}{RED:#} {BOLD}{name}{BOLD:#}")?;
        let first = unexpected(run).into_iter().next();
        // A walk may exceed the bounds of the search.
        let simulated = first.filter(|found| found.is_simulated());
        let bounds = simulated.map_or_else(|| run.bounds.clone(), Counterexample::shown_bounds);
        out.push_str(&text::bounds_below(&bounds, width));
        let mut whys = why(run);
        if let Some(first) = first {
            self.write_counterexample(out, run, first)?;
            whys.retain(|why| *why != violated(first));
        }
        for why in whys.into_iter().chain(run.caveats()) {
            writeln!(out, "{}", wrap(&format!("  {why}"), 4, self.terminal))?;
        }
        self.write_hint(out, run)?;
        writeln!(out, "  reproduce:  {}", self.check.command(run))
    }

    fn write_hint(&self, out: &mut String, run: &Run) -> fmt::Result {
        let line = run.hint.as_ref().map(|hint| format!("  hint: {hint}"));
        line.map_or(Ok(()), |line| {
            writeln!(out, "{}", wrap(&line, 4, self.terminal))
        })
    }

    fn write_counterexample(
        &self,
        out: &mut String,
        run: &Run,
        found: &Counterexample,
    ) -> fmt::Result {
        let explanation = run.explanations.get(&found.property);
        let mut properties = run.properties.iter();
        let property = properties.find(|property| property.name == found.property);
        let name = property.and_then(|property| property.counterexample.as_ref()?.file.clone());
        let name = name.unwrap_or_else(|| found.file_name());
        let saved = self.check.out.as_deref();
        out.write_str(&violation(
            self.rerun,
            found,
            explanation,
            Layout {
                states: self.check.states.states(),
                filter: &self.check.filter,
                terminal: self.terminal,
            },
            saved.map(|directory| directory.join(name)),
        ))
    }

    fn write_inconclusive(&self, out: &mut String, stopped: &[&Run]) -> fmt::Result {
        let (late, open): (Vec<&Run>, _) = stopped.iter().partition(|run| is_late(run));
        for run in open {
            let (name, stop_reason) = (run.name(), stop_reason(self.check, run));
            let lines = stop_reason
                .lines()
                .map(|line| wrap(&format!("  {line}"), 4, self.terminal));
            let stop_reason = Vec::from_iter(lines).join("\n");
            writeln!(
                out,
                "\n{YELLOW}inconclusive{YELLOW:#} {BOLD}{name}{BOLD:#}\n{stop_reason}"
            )?;
            self.write_hint(out, run)?;
            writeln!(out, "  reproduce:  {}", self.check.command(run))?;
        }
        if late.is_empty() {
            return Ok(());
        }
        let names: Vec<_> = late.iter().map(|run| run.name()).collect();
        let runs = counted(names.len(), "run");
        let names = text::some(names.iter().map(String::as_str), MAX_NAMES);
        writeln!(
            out,
            "\n{YELLOW}inconclusive{YELLOW:#} {runs} not started within --timeout: {names}"
        )
    }
}

/// Renders a counterexample, with the command that replays it if it was saved in a directory.
pub(crate) fn violation(
    rerun: &str,
    found: &Counterexample,
    explanation: Option<&Explanation>,
    layout: Layout<'_>,
    file: Option<PathBuf>,
) -> String {
    let mut text = format!(
        "  {BOLD}{}{BOLD:#} ({})\n",
        violated(found),
        found.kind.name()
    );
    let violates = Some(&*found.property);
    text += &explained(found, explanation, layout, violates);
    if explanation.is_some_and(|it| is_comparison(&it.statement)) {
        let hint = wrap(&format!("  hint: {COMPARISON_HINT}"), 4, layout.terminal);
        writeln!(text, "{hint}").expect(WRITABLE);
    }
    if let Some(file) = file {
        writeln!(text, "  execute:    {rerun} {}", text::shell_word(&file)).expect(WRITABLE);
    }
    text
}

/// Returns the runs with this verdict.
pub(super) fn with_verdict(done: &[Run], judgement: Judgement) -> Vec<&Run> {
    let with_verdict = done.iter();
    with_verdict
        .filter(|run| run.judgement() == judgement)
        .collect()
}

/// Writes one line for each failure that is not explained in full.
fn write_named(out: &mut String, named: &[&Run], terminal: Option<usize>) -> fmt::Result {
    if named.is_empty() {
        return Ok(());
    }
    let others = counted(named.len(), "more run");
    writeln!(
        out,
        "\n{RED}failed{RED:#} {BOLD}{others}{BOLD:#} {DIM}(-v explains each){DIM:#}"
    )?;
    let widths = named.iter().map(|run| run.name().len());
    let width = widths.max().unwrap_or_default();
    for run in named {
        let first = why(run).into_iter().next().unwrap_or_default();
        let line = format!("  {:<width$}  {first}", run.name());
        writeln!(out, "{}", wrap(&line, 4, terminal))?;
    }
    Ok(())
}

fn violated(found: &Counterexample) -> String {
    let length = counted(found.steps.len(), "step");
    format!("{} is violated in {length}", found.property)
}

/// Returns the reasons why a run fails, one per line, the simplest counterexample first.
pub(super) fn why(run: &Run) -> Vec<String> {
    let found = unexpected(run);
    let mut failures = run.failures();
    for found in &found {
        let known = format!("{} is violated", found.property);
        failures.retain(|failure| *failure != known);
    }
    let found = found.iter().map(|found| violated(found));
    found.chain(failures).collect()
}

/// Returns the counterexamples of a correct model, or none for a variant.
pub(super) fn unexpected(run: &Run) -> Vec<&Counterexample> {
    match run.is_correct() {
        true => simplest_first(run),
        false => Vec::new(),
    }
}

/// Returns the counterexamples that determine a run's verdict, simplest first.
fn simplest_first(run: &Run) -> Vec<&Counterexample> {
    let is_decisive = |found: &&Counterexample| {
        let mut properties = run.properties.iter();
        properties.any(|property| property.name == found.property && property.expected.is_some())
    };
    let mut found: Vec<_> = run.counterexamples.iter().filter(is_decisive).collect();
    // Safety violations are easier to read than liveness violations.
    // Among those, a call without a reply blocks its client's later calls, and so causes the others.
    found.sort_by_key(|found| {
        (
            found.kind.is_liveness(),
            found.property != "calls_return",
            found.steps.len(),
        )
    });
    found
}

/// Returns whether the time limit had expired before this run started.
pub(super) fn is_late(run: &Run) -> bool {
    run.stop == Some(Stop::Time)
        && run.depth == 0
        && !run.complete
        && run.strategy != Strategy::Pairs
        && run.strategy != Strategy::Induction
}

/// Describes why a run is inconclusive: the limit that has stopped it, its cuts and its omissions.
pub(super) fn stop_reason(check: &Check, run: &Run) -> String {
    let induction = run.assurance.as_ref().and_then(|it| it.induction.as_ref());
    let mut lines = match induction {
        Some(induction) => vec![induction.to_string()],
        None if run.complete && !run.has_full_extent() => Vec::new(),
        None => vec![extent(check, run)],
    };
    lines.extend(run.caveats());
    lines.join("\n")
}

/// Describes the limit that has stopped a run, and the properties that remain undecided.
fn extent(check: &Check, run: &Run) -> String {
    let limit = match run.stop {
        Some(Stop::States) if check.max_states.is_some() => "--max-states",
        Some(Stop::States) => "the checker's maximum number of states",
        Some(Stop::Time) => "--timeout",
        Some(Stop::Memory) if check.disk().is_some() => "--memory or the disk",
        Some(Stop::Memory) if check.memory.is_some() => "--memory",
        // A cut names the default limit.
        Some(Stop::Memory) if !run.cuts.is_empty() => "the memory limit",
        Some(Stop::Memory) => "the available memory (see `ulimit`)",
        Some(Stop::Interrupt) => "an interrupt",
        None if run.strategy == Strategy::Simulation => "the number of walks",
        None => "no limit",
    };
    let is_open = |property: &&PropertyVerdict| {
        property.expected.is_some() && property.verdict == Verdict::Unknown
    };
    let open = run.properties.iter().filter(is_open);
    let open: Vec<_> = open.map(|property| property.name.as_str()).collect();
    let states = counted(run.states, "state");
    let mut stop_reason = if run.strategy == Strategy::Pairs {
        match run.stop {
            Some(_) => format!("ended by {limit}"),
            None if run.complete => "covered by the pair invariant".to_owned(),
            None => "--method pairs gives no pass".to_owned(),
        }
    } else if run.complete {
        format!("covered {states}")
    } else {
        format!("ended by {limit} after {states} at depth {}", run.depth)
    };
    if !open.is_empty() {
        stop_reason.push_str("; inconclusive: ");
        stop_reason.push_str(&text::some(open, MAX_NAMES));
    }
    stop_reason
}
