//! What GitHub Actions shows beside the log: annotations, and a summary of the job.

use std::env;
use std::fmt::Write as _;
use std::fs::OpenOptions;
use std::io::Write as _;

use anyhow::{Context, Result};
use concord_checker::checker::{self, Judgement, Report, Sequence, States};

use super::failures::{stop_reason, unexpected, why, with_verdict};
use super::{Check, Finished, summary, table};
use crate::Console;
use crate::text::{WRITABLE, grouped};

/// Most failures that the summary draws.
const MAX_DIAGRAMS: usize = 3;

/// Tells the runner of GitHub Actions, if this is one of its jobs.
pub(super) fn annotate(
    check: &Check,
    done: &[Finished],
    report: &Report,
    console: &mut Console<'_>,
) -> Result<()> {
    if env::var_os("GITHUB_ACTIONS").is_none_or(|value| value != "true") {
        return Ok(());
    }
    for done in done {
        let run = &done.outcome.run;
        let (level, text) = match run.judgement() {
            Judgement::Pass => continue,
            Judgement::Fail => ("error", why(done).join("; ")),
            Judgement::Inconclusive => ("warning", stop_reason(check, done)),
        };
        let title = format!("{} {}", table::verdict(run).0, run.name());
        console.diagnose(format_args!(
            "::{level} title={}::{}",
            property(&title),
            data(&text)
        ));
    }
    let Some(file) = env::var_os("GITHUB_STEP_SUMMARY").filter(|file| !file.is_empty()) else {
        return Ok(());
    };
    let context = || format!("cannot write {}", file.display());
    let opened = OpenOptions::new().append(true).create(true).open(&file);
    let mut opened = opened.with_context(context)?;
    let mut text = String::new();
    write(&mut text, check, done, report).expect(WRITABLE);
    opened.write_all(text.as_bytes()).with_context(context)
}

/// The text of a command; `%` and line ends are the runner's own signs.
fn data(text: &str) -> String {
    let text = text.replace('%', "%25").replace('\r', "%0D");
    text.replace('\n', "%0A")
}

/// The value of a property of a command.
fn property(text: &str) -> String {
    data(text).replace(':', "%3A").replace(',', "%2C")
}

/// A summary of all runs: a table of the systems, and each failure with its steps.
fn write(out: &mut String, check: &Check, done: &[Finished], report: &Report) -> std::fmt::Result {
    let (word, _, details) = summary::verdict_of(report, done.len());
    writeln!(out, "## {}: {word}\n\n{details}\n", check.program)?;
    writeln!(
        out,
        "| system | passed | failed | inconclusive | states |\n|---|---:|---:|---:|---:|"
    )?;
    for runs in done.chunk_by(|a, b| a.outcome.run.system == b.outcome.run.system) {
        let number = |judgement| with_verdict(runs, judgement).len();
        let states: usize = runs.iter().map(|done| done.outcome.run.states).sum();
        writeln!(
            out,
            "| {} | {} | {} | {} | {} |",
            runs[0].outcome.run.system,
            number(Judgement::Pass),
            number(Judgement::Fail),
            number(Judgement::Inconclusive),
            grouped(states as u64)
        )?;
    }
    for (at, done) in with_verdict(done, Judgement::Fail).into_iter().enumerate() {
        let run = &done.outcome.run;
        writeln!(out, "\n### {} {}\n", table::verdict(run).0, run.name())?;
        for why in why(done) {
            writeln!(out, "- {}", escaped(&why))?;
        }
        writeln!(out, "\n`{}`", check.command(run))?;
        let Some(found) = unexpected(done)
            .into_iter()
            .next()
            .filter(|_| at < MAX_DIAGRAMS)
        else {
            continue;
        };
        let explanation = done.explanations.get(&found.property);
        if let Some(explanation) = explanation {
            if !explanation.statement.is_empty() {
                writeln!(out, "\n{}", escaped(&explanation.statement))?;
            }
            let drawn = Sequence::of(found, explanation).to_mermaid();
            writeln!(out, "\n```mermaid\n{drawn}```")?;
        }
        writeln!(out, "\n````text")?;
        for line in checker::tell(found, explanation, States::Changes) {
            writeln!(out, "{}", line.to_string().replace("````", "'```"))?;
        }
        writeln!(out, "````")?;
    }
    Ok(())
}

/// Text that Markdown shows as it is.
fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    for char in text.chars() {
        if "\\`*_{}[]<>#|~!&".contains(char) {
            escaped.push('\\');
        }
        escaped.push(char);
    }
    escaped
}
