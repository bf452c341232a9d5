//! `concord report --html`: writes the results as a self-contained HTML page.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::Args;
use concord_checker::engine::{Backend, Judgement, OpenCheck, Run};
use concord_checker::registry::Budget;
use concord_search::limits::{Limits, Stop};

use crate::check::{Next, OnRun, Runner, verdict};
use crate::options::cores;
use crate::page::{self, ModelView};
use crate::registry::{Registry, Selected, Which, open};
use crate::{Console, exit, files};

const EXAMPLES: &str = "\
Examples:
  concord report --html page.html
  concord report --html page.html counter/relay";

/// Write an HTML page with properties, variants and counterexamples.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Page {
    /// Systems, models, variants or patterns to include. Defaults to all.
    #[arg(value_name = "NAME")]
    names: Vec<String>,

    /// Write the page to FILE. It is the page of `explore` as one self-contained file, without manual steps.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    html: PathBuf,
}

impl Page {
    /// Checks the selected models, writes the page and returns the exit code.
    pub fn run(self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        // The page gives state spaces and shortest counterexamples, which a sample does not have.
        let registry = &registry.clone().with_sampled(|_| None);
        let file = &self.html;
        let mut selected = registry.select(&self.names, Which::All)?;
        open(&mut selected, OpenCheck::default());
        files::create(file)?;
        let mut shown: Vec<ModelView<'_>> = Vec::new();
        let mut worst = exit::HOLDS;
        let mut add = |console: &mut Console<'_>, selected, run: Run| {
            if run.judgement() != Judgement::Pass {
                let (name, word) = (run.name(), verdict(&run).0);
                console.error(format_args!("{name}: {word}"));
                let has_failed = run.judgement() == Judgement::Fail;
                worst = if has_failed || worst == exit::VIOLATED {
                    exit::VIOLATED
                } else {
                    exit::INCONCLUSIVE
                };
            }
            if !shown.last().is_some_and(|last| last.is_of(selected)) {
                shown.push(ModelView::new(selected));
            }
            if let Some(last) = shown.last_mut() {
                last.add(run);
            }
        };
        if !check_quick(&selected, console, &mut add)? {
            // A link such as `/dev/stdout`, a pipe or a device is not this command's to remove.
            if file.is_file() && !file.is_symlink() && !files::is_stream(file) {
                fs::remove_file(file)
                    .with_context(|| format!("cannot remove {}", file.display()))?;
            }
            console.error("interrupted; no page was written");
            return Ok(exit::INTERRUPTED);
        }
        files::write(file, &page::report(&registry.program, &shown))?;
        console.print(format_args!("{}\n", file.display()))?;
        Ok(worst)
    }
}

/// Checks `selected` within quick bounds and passes on each run. Returns `false` if interrupted.
fn check_quick<'a>(
    selected: &'a [Selected],
    console: &mut Console<'_>,
    each: &mut OnRun<'_, 'a, ()>,
) -> Result<bool> {
    console.catch_signals()?;
    let limits = Limits {
        threads: cores(),
        interrupt: Some(console.interrupt.clone()),
        ..Limits::default()
    };
    let runner = Runner::new(Budget::Quick, limits, vec![Backend::Memory], selected);
    let mut is_complete = true;
    runner.run(console, &mut |console, selected, run| {
        is_complete &= run.stop != Some(Stop::Interrupt);
        each(console, selected, run);
        Ok(Next::Continue)
    })?;
    Ok(is_complete)
}
