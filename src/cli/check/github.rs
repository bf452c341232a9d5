//! Annotations and the job summary for GitHub Actions.

use std::env;
use std::fmt::{self, Write as _};
use std::fs::OpenOptions;
use std::io::Write as _;

use anyhow::{Context, Result};
use concord_checker::engine::{Judgement, Report, Run};
use concord_search::counterexample::sequence::Sequence;
use concord_search::counterexample::text::{States, tell};
use concord_search::readable::{cut, visible, visible_lines};

use super::failures::{stop_reason, unexpected, why, with_verdict};
use super::{Check, claims, summary, table};
use crate::Console;
use crate::text::{self, WRITABLE, counted};

/// Maximum number of failures whose counterexample the summary shows.
const MAX_DIAGRAMS: usize = 3;

/// The maximum number of annotations of each level that GitHub shows per step. It drops the rest silently.
const MAX_ANNOTATIONS: usize = 10;

/// Maximum characters of a message. GitHub cuts annotations at 4,096.
const MAX_MESSAGE: usize = 2_000;

/// The maximum size of a step's summary in bytes. GitHub discards a larger one entirely.
const MAX_SUMMARY: usize = 1 << 20;

/// Writes annotations and the job summary, if the command runs in GitHub Actions.
pub(super) fn annotate(check: &Check, report: &Report, console: &mut Console<'_>) -> Result<()> {
    if env::var_os("GITHUB_ACTIONS").is_none_or(|value| value != "true") {
        return Ok(());
    }
    let done = &report.runs;
    let failed = ranked(done, Judgement::Fail);
    annotate_runs(console, "error", &failed, |run| why(run).join("; "));
    let stopped = ranked(done, Judgement::Inconclusive);
    annotate_runs(console, "warning", &stopped, |run| stop_reason(check, run));

    let Some(file) = env::var_os("GITHUB_STEP_SUMMARY").filter(|file| !file.is_empty()) else {
        return Ok(());
    };
    let context = || format!("cannot write {}", file.display());
    let opened = OpenOptions::new().append(true).create(true).open(&file);
    let mut opened = opened.with_context(context)?;
    let used = opened.metadata().with_context(context)?.len();
    let free = (MAX_SUMMARY as u64).saturating_sub(used) as usize;
    let summary = Summary::new(check, done, &failed, report).expect(WRITABLE);
    // Half of the space remains for later commands of the step.
    let text = summary.render(free / 2);
    if text.len() > free {
        console.warning(format_args!(
            "no summary was written: {} has reached GitHub's limit of 1 MiB",
            file.display()
        ));
        return Ok(());
    }
    opened.write_all(text.as_bytes()).with_context(context)
}

/// Returns the runs with a verdict, the most informative first.
///
/// Systems take turns, because the failures of one system often share a cause. Within a system, short
/// counterexamples come first.
fn ranked(done: &[Run], verdict: Judgement) -> Vec<&Run> {
    let mut ranked = Vec::new();
    for system in done.chunk_by(|a, b| a.system == b.system) {
        let mut runs = with_verdict(system, verdict);
        runs.sort_by_key(|run| {
            unexpected(run)
                .first()
                .map_or(usize::MAX, |it| it.steps.len())
        });
        ranked.extend(runs.into_iter().enumerate());
    }
    ranked.sort_by_key(|(turn, _)| *turn);
    ranked.into_iter().map(|(_, done)| done).collect()
}

/// Annotates each run. If there are too many, the last annotation names the remaining ones.
fn annotate_runs(
    console: &mut Console<'_>,
    level: &str,
    runs: &[&Run],
    message: impl Fn(&Run) -> String,
) {
    let mut annotate = |title: String, text: String| {
        console.annotate(level, &title, &cut(text, MAX_MESSAGE));
    };
    let (shown, rest) = match runs.len() > MAX_ANNOTATIONS {
        true => runs.split_at(MAX_ANNOTATIONS - 1),
        false => (runs, &[][..]),
    };
    for run in shown {
        annotate(title(run), message(run));
    }
    if !rest.is_empty() {
        let titles: Vec<String> = rest.iter().map(|run| title(run)).collect();
        annotate(counted(rest.len(), "more run"), titles.join("\n"));
    }
}

fn title(run: &Run) -> String {
    format!("{} {}", table::verdict(run).0, run.name())
}

/// The summary of a check, in blocks of Markdown that can be left out.
struct Summary {
    verdict: String,
    /// One row per system.
    table: String,
    failures: Vec<Failure>,
}

#[derive(Default)]
struct Failure {
    /// The failed run's name, the causes of its failure, and the command that reproduces it.
    causes: String,
    /// The diagram and the steps of the failed run's counterexample. Empty if it has none or is not among the first
    /// failures.
    details: [String; 2],
    has_counterexample: bool,
}

impl Summary {
    fn new(
        check: &Check,
        done: &[Run],
        failed: &[&Run],
        report: &Report,
    ) -> Result<Self, fmt::Error> {
        let (word, _, details) = summary::verdict_of(report, done.len());
        let mut verdict = format!("## {}: {word}\n\n{details}\n\n", escaped(&check.program));
        for line in summary::qualifications(done).chain(claims::scope(check, done)) {
            writeln!(verdict, "{}\n", escaped(&cut(line, MAX_MESSAGE)))?;
        }
        let mut table = String::from(
            "| system | passed | failed | inconclusive | states |\n|---|---:|---:|---:|---:|\n",
        );
        for runs in done.chunk_by(|a, b| a.system == b.system) {
            let number = |judgement| with_verdict(runs, judgement).len();
            let states: usize = runs.iter().map(|run| run.states).sum();
            writeln!(
                table,
                "| {} | {} | {} | {} | {} |",
                escaped(&runs[0].system),
                number(Judgement::Pass),
                number(Judgement::Fail),
                number(Judgement::Inconclusive),
                text::states(states)
            )?;
        }
        let failures = failed.iter().enumerate();
        let failures = failures.map(|(at, done)| Failure::new(check, done, at < MAX_DIAGRAMS));
        Ok(Summary {
            verdict,
            table,
            failures: failures.collect::<Result<_, _>>()?,
        })
    }

    /// Returns the blocks that fit into `max_bytes`, and a note on the others. The verdict and the note are
    /// always included. Causes take precedence over counterexamples.
    fn render(&self, max_bytes: usize) -> String {
        const NOTE_BYTES: usize = 200;
        let mut free = max_bytes.saturating_sub(self.verdict.len() + NOTE_BYTES);
        let mut fits = |block: &str| {
            let rest = free.checked_sub(block.len());
            free = rest.unwrap_or(free);
            rest.is_some()
        };
        let mut text = self.verdict.clone();
        let mut omitted = Vec::new();
        match fits(&self.table) {
            true => text += &self.table,
            false => omitted.push("the table of systems".to_owned()),
        }
        let listed = self.failures.iter().filter(|it| fits(&it.causes));
        let listed: Vec<&Failure> = listed.collect();
        if listed.len() < self.failures.len() {
            omitted.push(counted(self.failures.len() - listed.len(), "failure"));
        }
        let (mut diagrams, mut counterexamples) = (0, 0);
        for failure in listed {
            let [diagram, steps] = &failure.details;
            text += &failure.causes;
            match fits(diagram) {
                true => text += diagram,
                false => diagrams += 1,
            }
            match !steps.is_empty() && fits(steps) {
                true => text += steps,
                false => counterexamples += usize::from(failure.has_counterexample),
            }
        }
        if diagrams > 0 {
            omitted.push(counted(diagrams, "diagram"));
        }
        if counterexamples > 0 {
            let counterexamples = counted(counterexamples, "counterexample");
            omitted.push(format!("the steps of {counterexamples}"));
        }
        if !omitted.is_empty() {
            text += &format!("\nLeft out to save space: {}.\n", omitted.join(", "));
        }
        text
    }
}

impl Failure {
    fn new(check: &Check, run: &Run, with_details: bool) -> Result<Self, fmt::Error> {
        let mut failure = Failure::default();
        let (causes, [diagram, steps]) = (&mut failure.causes, &mut failure.details);
        writeln!(causes, "\n### {}\n", escaped(&title(run)))?;
        for why in why(run) {
            writeln!(causes, "- {}", escaped(&cut(why, MAX_MESSAGE)))?;
        }
        let found = unexpected(run).into_iter().next();
        let explanation = found.and_then(|found| run.explanations.get(&found.property));
        if let Some(cause) = explanation.map(|it| &it.cause).filter(|it| !it.is_empty()) {
            writeln!(causes, "\n{}", escaped(&cut(cause.clone(), MAX_MESSAGE)))?;
        }
        writeln!(causes, "\n{}", code_span(&check.command(run)))?;
        failure.has_counterexample = found.is_some();
        let Some(found) = found.filter(|_| with_details) else {
            return Ok(failure);
        };
        if let Some(explanation) = explanation {
            if !explanation.statement.is_empty() {
                writeln!(diagram, "\n{}", escaped(&explanation.statement))?;
            }
            let drawn = Sequence::of(found, explanation).to_mermaid();
            writeln!(diagram, "\n```mermaid\n{drawn}```")?;
        }
        let mut lines = String::new();
        for line in tell(found, explanation, States::Changes) {
            writeln!(lines, "{}", visible_lines(&line.to_string()))?;
        }
        let fence = delimiter(&lines, 4);
        writeln!(steps, "\n{fence}text\n{lines}{fence}")?;
        Ok(failure)
    }
}

/// Escapes text for Markdown. The result is one line, so that it stays in its heading, list item or cell.
fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    for char in visible_lines(text).chars() {
        match char {
            '\n' => escaped += "<br>",
            _ if "\\`*_{}[]<>#|~!&$".contains(char) => escaped.extend(['\\', char]),
            _ => escaped.push(char),
        }
    }
    escaped
}

/// Returns text as inline code.
fn code_span(text: &str) -> String {
    let delimiter = delimiter(text, 1);
    // Markdown drops these spaces, which keep a backtick of the text apart from the delimiter.
    let space = if text.contains('`') { " " } else { "" };
    format!("{delimiter}{space}{}{space}{delimiter}", visible(text))
}

/// Returns at least `min` backticks, and more than `code` has in a row.
fn delimiter(code: &str, min: usize) -> String {
    let longest = code.split(|char| char != '`').map(str::len).max();
    "`".repeat(min.max(longest.unwrap_or(0) + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a summary with blocks of 1,000 bytes, except that the steps of the first failure have 5,000.
    fn summary() -> Summary {
        let failure = |steps: usize| Failure {
            causes: "C".repeat(1_000),
            details: ["D".repeat(1_000), "S".repeat(steps)],
            has_counterexample: true,
        };
        Summary {
            verdict: "## FAIL\n".to_owned(),
            table: "T".repeat(1_000),
            failures: vec![failure(5_000), failure(1_000)],
        }
    }

    #[test]
    fn summary_omits_and_counts_the_least_useful_blocks() {
        for (max_bytes, blocks, note) in [
            (11_500, "TCDSCDS", None),
            (6_500, "TCDCDS", Some("the steps of 1 counterexample.\n")),
            (
                3_500,
                "TCC",
                Some("2 diagrams, the steps of 2 counterexamples.\n"),
            ),
            (1_500, "T", Some("2 failures.\n")),
            (500, "", Some("the table of systems, 2 failures.\n")),
        ] {
            let text = summary().render(max_bytes);
            assert!(text.len() <= max_bytes && text.starts_with("## FAIL\n"));
            let expected = blocks.chars().map(|it| it.to_string().repeat(1_000));
            let mut parts = text["## FAIL\n".len()..].split("\nLeft out to save space: ");
            let found = parts.next().unwrap().replace(&"S".repeat(4_000), "");
            assert!(found == expected.collect::<String>(), "{max_bytes}");
            assert_eq!(parts.next(), note);
        }
    }
}
