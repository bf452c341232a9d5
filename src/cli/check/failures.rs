//! What went wrong, why, and how to see it again.

use std::fmt::{self, Write as _};
use std::path::Path;

use concord_checker::checker::{
    Counterexample, Explanation, Judgement, PropertyVerdict, Run, Stop, Verdict,
};

use super::table::verdict;
use super::{Check, Made, Told};
use crate::options::StatesShown;
use crate::text::{self, BOLD, DIM, MOST_NAMES, RED, WRITABLE, YELLOW, counted, explained};

/// How failures are told.
struct Telling<'a> {
    check: &'a Check,
    told: Told,
    /// Columns, if it is a terminal.
    terminal: Option<usize>,
}

/// Everything between the table and the verdict.
pub(super) fn text(check: &Check, told: Told, made: &[Made], terminal: Option<usize>) -> String {
    let telling = Telling {
        check,
        told,
        terminal,
    };
    let mut text = String::new();
    telling.write(&mut text, made).expect(WRITABLE);
    text
}

impl Telling<'_> {
    fn write(&self, out: &mut String, made: &[Made]) -> fmt::Result {
        if let [alone] = made
            && alone.outcome.run.judgement() == Judgement::Pass
        {
            self.write_caught(out, alone)?;
        }
        let mut named = Vec::new();
        for system in made.chunk_by(|a, b| a.outcome.run.system == b.outcome.run.system) {
            let mut failed = judged(system, Judgement::Fail);
            // What has the fewest steps shows the cause best; the others often have the same.
            failed.sort_by_key(|made| {
                let first = simplest_first(made).into_iter().next();
                first.map_or((true, usize::MAX), |found| {
                    (found.kind.is_liveness(), found.steps.len())
                })
            });
            if self.told != Told::All {
                named.extend(failed.split_off(failed.len().min(1)));
            }
            for made in failed {
                self.write_failure(out, made)?;
            }
        }
        write_named(out, &named)?;
        let doubts = judged(made, Judgement::Inconclusive);
        self.write_doubts(out, &doubts)?;
        if let (Some(command), false) = (self.check.resumption(), doubts.is_empty()) {
            writeln!(out, "  go on:      {command}")?;
        }
        match out.is_empty() {
            true => Ok(()),
            false => writeln!(out),
        }
    }

    /// Whoever asks for one variant wants to see how it is caught.
    fn write_caught(&self, out: &mut String, made: &Made) -> fmt::Result {
        for (at, found) in simplest_first(made).into_iter().enumerate() {
            if at == 0 || self.told == Told::All {
                writeln!(out)?;
                self.write_counterexample(out, made, found)?;
            } else {
                writeln!(out, "  {}", violated(found))?;
            }
        }
        Ok(())
    }

    fn write_failure(&self, out: &mut String, made: &Made) -> fmt::Result {
        let run = &made.outcome.run;
        let (word, name) = (verdict(run).0, run.name());
        let width = self.terminal.unwrap_or(text::WIDTH);
        writeln!(out, "\n{RED}{word}{RED:#} {BOLD}{name}{BOLD:#}")?;
        out.push_str(&text::bounds_below(&run.bounds, width));
        let mut whys = why(made);
        if let Some(first) = unexpected(made).first() {
            self.write_counterexample(out, made, first)?;
            whys.retain(|why| *why != violated(first));
        }
        for why in whys {
            writeln!(out, "  {why}")?;
        }
        writeln!(out, "  reproduce:  {}", self.check.command(run))
    }

    fn write_counterexample(
        &self,
        out: &mut String,
        made: &Made,
        found: &Counterexample,
    ) -> fmt::Result {
        let explanation = made.explanations.get(&found.property);
        let saved = self.check.out.as_deref();
        out.write_str(&violation(
            &self.check.program,
            found,
            explanation,
            self.check.states,
            saved,
            self.terminal,
        ))
    }

    fn write_doubts(&self, out: &mut String, doubts: &[&Made]) -> fmt::Result {
        let (late, open): (Vec<&Made>, _) = doubts.iter().partition(|made| is_late(made));
        for made in open {
            let (name, doubt) = (made.outcome.run.name(), doubt(self.check, made));
            writeln!(
                out,
                "\n{YELLOW}inconclusive{YELLOW:#} {BOLD}{name}{BOLD:#}\n  {doubt}"
            )?;
            writeln!(
                out,
                "  reproduce:  {}",
                self.check.command(&made.outcome.run)
            )?;
        }
        if late.is_empty() {
            return Ok(());
        }
        let names: Vec<_> = late.iter().map(|made| made.outcome.run.name()).collect();
        let runs = counted(names.len(), "run");
        let names = text::some(names.iter().map(String::as_str), MOST_NAMES);
        writeln!(
            out,
            "\n{YELLOW}inconclusive{YELLOW:#} {runs} not begun within --timeout: {names}"
        )
    }
}

/// What is violated and how, and the command that executes it if it was saved in a directory.
pub(crate) fn violation(
    program: &str,
    found: &Counterexample,
    explanation: Option<&Explanation>,
    states: StatesShown,
    saved: Option<&Path>,
    terminal: Option<usize>,
) -> String {
    let mut text = format!(
        "  {BOLD}{}{BOLD:#} ({})\n",
        violated(found),
        found.kind.name()
    );
    let violates = Some(&*found.property);
    text += &explained(found, explanation, states.states(), terminal, violates);
    if let Some(directory) = saved {
        let file = directory.join(found.file_name());
        writeln!(text, "  execute:    {program} rerun {}", file.display()).expect(WRITABLE);
    }
    text
}

/// The runs of which this is the judgement.
pub(super) fn judged(made: &[Made], judgement: Judgement) -> Vec<&Made> {
    let judged = made.iter();
    judged
        .filter(|made| made.outcome.run.judgement() == judgement)
        .collect()
}

/// Failures that are not explained, each on a line.
fn write_named(out: &mut String, named: &[&Made]) -> fmt::Result {
    if named.is_empty() {
        return Ok(());
    }
    let others = counted(named.len(), "more run");
    writeln!(
        out,
        "\n{RED}failed{RED:#} {BOLD}{others}{BOLD:#} {DIM}(-v explains each){DIM:#}"
    )?;
    let widths = named.iter().map(|made| made.outcome.run.name().len());
    let width = widths.max().unwrap_or_default();
    for made in named {
        let first = why(made).into_iter().next().unwrap_or_default();
        writeln!(out, "  {:<width$}  {first}", made.outcome.run.name())?;
    }
    Ok(())
}

fn violated(found: &Counterexample) -> String {
    let length = counted(found.steps.len(), "step");
    format!("{} is violated in {length}", found.property)
}

/// Why a run fails, one line each, the simplest counterexample first.
pub(super) fn why(made: &Made) -> Vec<String> {
    let found = unexpected(made);
    let mut failures = made.outcome.run.failures();
    for found in &found {
        let known = format!("{} is violated", found.property);
        failures.retain(|failure| *failure != known);
    }
    let found = found.iter().map(|found| violated(found));
    found.chain(failures).collect()
}

/// The counterexamples to what ought to hold.
pub(super) fn unexpected(made: &Made) -> Vec<&Counterexample> {
    match made.outcome.run.is_correct() {
        true => simplest_first(made),
        false => Vec::new(),
    }
}

/// The counterexamples that decided about a run.
fn simplest_first(made: &Made) -> Vec<&Counterexample> {
    let run = &made.outcome.run;
    let is_decisive = |found: &&Counterexample| {
        let mut properties = run.properties.iter();
        properties.any(|property| property.name == found.property && property.expected.is_some())
    };
    let mut found: Vec<_> = made
        .outcome
        .counterexamples
        .iter()
        .filter(is_decisive)
        .collect();
    // A step that breaks something shows more than a cycle that leads nowhere.
    found.sort_by_key(|found| (found.kind.is_liveness(), found.steps.len()));
    found
}

/// Whether the time for all runs was over when this one began.
fn is_late(made: &Made) -> bool {
    made.outcome.stop == Some(Stop::Time) && made.outcome.run.depth == 0
}

/// Which limit ended a run, and what it left open.
pub(super) fn doubt(check: &Check, made: &Made) -> String {
    let run: &Run = &made.outcome.run;
    let limit = match made.outcome.stop {
        Some(Stop::States) if check.max_states.is_some() => "--max-states",
        Some(Stop::States) => "the most states that the checker can number",
        Some(Stop::Time) => "--timeout",
        Some(Stop::Memory) if check.is_on_disk() => "--memory or the disk",
        Some(Stop::Memory) => "--memory",
        Some(Stop::Interrupt) => "an interrupt",
        None => "no limit",
    };
    let is_open = |property: &&PropertyVerdict| {
        property.expected.is_some() && property.verdict == Verdict::Unknown
    };
    let open = run.properties.iter().filter(is_open);
    let open: Vec<_> = open.map(|property| property.name.as_str()).collect();
    let states = counted(run.states, "state");
    let mut doubt = format!("ended by {limit} after {states} at depth {}", run.depth);
    if !open.is_empty() {
        doubt.push_str("; not settled: ");
        doubt.push_str(&text::some(open, MOST_NAMES));
    }
    doubt
}
