//! `concord cases`: generates test schedules that cover a model.

use std::fs;
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum, value_parser};
use concord_logs::conformance::{self, Cover, Specification};

use crate::check::saved;
use crate::registry::Registry;
use crate::specification::{ModelArgs, table};
use crate::text::counted;
use crate::{Console, exit, files};

/// Generate test schedules as JSON Lines: each action with the state that it should lead to.
///
/// Coverage is reported on standard error. The exit code is 3 if a limit stopped the search of the model.
#[derive(Args)]
pub(crate) struct Cases {
    #[command(flatten)]
    model: ModelArgs,

    /// The coverage goal of the schedules. The shortest schedules come first, and their number is small but not
    /// minimal.
    #[arg(long, value_enum, default_value_t, help_heading = "Method")]
    cover: CoverTarget,

    /// Cover action kinds and ignore their arguments, which needs far fewer schedules.
    #[arg(long, help_heading = "Method")]
    by_kind: bool,

    /// Add N random walks.
    #[arg(long, value_name = "N", required_if_eq("cover", "nothing"), value_parser = value_parser!(u32).range(1..))]
    #[arg(help_heading = "Method")]
    walks: Option<u32>,

    /// Maximum number of steps in a walk.
    #[arg(long, value_name = "D", requires = "walks", default_value_t = 100, value_parser = value_parser!(u32).range(1..=100_000))]
    depth: u32,

    /// Seed of the random walks.
    #[arg(long, value_name = "S", requires = "walks", default_value_t = 1)]
    #[arg(help_heading = "Method")]
    seed: u64,

    /// Write one file per schedule to this directory, which must be new or empty.
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
}

#[derive(Clone, Copy, Default, ValueEnum)]
enum CoverTarget {
    /// Cover every action.
    Actions,
    /// Cover every action, and every pair of consecutive actions.
    #[default]
    Pairs,
    /// Generate only random walks, for a model that is too large to search.
    Nothing,
}

impl Cases {
    pub(crate) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let specification = self.model.specification(registry, false, &[], console)?;
        self.model
            .guarded(console, |console| self.write(&specification, console))
    }

    fn write(&self, specification: &Specification, console: &mut Console<'_>) -> Result<u8> {
        if let Some(directory) = &self.out {
            saved::create(directory)?;
            ensure!(
                fs::read_dir(directory)?.next().is_none(),
                "{} is not empty; nothing was changed",
                directory.display()
            );
        }
        let cover = match (self.cover, self.by_kind) {
            (CoverTarget::Actions, true) => Some(Cover::Kinds),
            (CoverTarget::Actions, false) => Some(Cover::Actions),
            (CoverTarget::Pairs, true) => Some(Cover::KindPairs),
            (CoverTarget::Pairs, false) => Some(Cover::ActionPairs),
            (CoverTarget::Nothing, _) => None,
        };
        console.catch_signals()?;
        let (cases, coverage) = cover.map(|cover| specification.cases(cover)).unzip();
        let cases = cases.unwrap_or_else(|| conformance::Cases::none(specification));
        let (mut schedules, mut steps) = (0, 0);
        for case in cases.and_walks(
            self.seed,
            self.walks.unwrap_or(0) as usize,
            self.depth as usize,
        ) {
            if console.interrupt.load(Ordering::Relaxed) {
                return Ok(exit::INTERRUPTED);
            }
            (schedules, steps) = (schedules + 1, steps + case.len() - 1);
            let lines: String = case.iter().map(|line| line.to_string() + "\n").collect();
            match &self.out {
                Some(directory) => files::write_in_folder(
                    &directory.join(format!("{schedules:06}.jsonl")),
                    &lines,
                )?,
                None => console.print_json(&lines)?,
            }
        }
        let table = coverage.as_ref().map(table).unwrap_or_default();
        console.note(
            format!(
                "{} with {}\n{table}",
                counted(schedules, "schedule"),
                counted(steps, "step")
            )
            .trim_end(),
        );
        Ok(if coverage.is_none_or(|coverage| coverage.complete) {
            exit::HOLDS
        } else {
            exit::INCONCLUSIVE
        })
    }
}
