//! The model arguments and the coverage table that `validate` and `cases` share.

use std::fmt::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use clap::{Args, value_parser};
use concord_checker::registry::Reduction;
use concord_logs::conformance::{Coverage, Share, Specification, erased_specification};
use concord_search::limits::Limits;
use concord_search::readable::{cut, visible};

use crate::options::{BoundChange, BudgetName, default_memory, parse_seconds, parse_size};
use crate::registry::Registry;
use crate::text::{BOLD, WRITABLE, grouped};
use crate::{Console, exit};

#[derive(Args)]
pub(crate) struct ModelArgs {
    /// A model or one of its variants.
    #[arg(value_name = "MODEL")]
    name: String,

    /// Preset bounds, which --bound can change.
    #[arg(long, value_enum, default_value_t, help_heading = "What to check")]
    budget: BudgetName,

    /// Change a bound, for example `calls=20`.
    #[arg(long, value_name = "NAME=N", help_heading = "What to check")]
    bound: Vec<BoundChange>,

    /// Maximum number of candidate states for one log line (default 100,000), and of states searched for coverage
    /// (default 1,000,000).
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    max_states: Option<u32>,

    /// Maximum time of one search, in seconds.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits")]
    timeout: Option<Duration>,

    /// Maximum memory of the process (by default 4GiB, or 3/4 of the cgroup limit if that is less).
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    #[arg(help_heading = "Limits")]
    memory: Option<usize>,
}

impl ModelArgs {
    /// Returns the sentence that qualifies every verdict on the model, if any.
    pub(crate) fn caveat(&self, registry: &Registry) -> Result<Option<&'static str>> {
        Ok(registry.select_one(&self.name)?.0.caveat())
    }

    /// Returns the selected model as a specification for logs and test cases, with `--bound` and the bounds in `raised`
    /// applied. Drop the result before calling this again.
    pub(crate) fn specification(
        &self,
        registry: &Registry,
        symmetry: bool,
        raised: &[(String, u64)],
        console: &Console<'_>,
    ) -> Result<Specification> {
        let (mut subject, variant) = registry.select_one(&self.name)?;
        BoundChange::apply(&self.bound, &mut *subject, registry)?;
        for (name, value) in raised {
            subject
                .set_bound(name, *value)
                .map_err(anyhow::Error::msg)?;
        }
        if symmetry {
            // Validation checks no properties, so liveness is no obstacle.
            for reduction in [Reduction::SafetyOnly, Reduction::Symmetry] {
                let reduced = subject.reduce(reduction, self.budget.budget());
                reduced.map_err(|why| {
                    anyhow!("--symmetry cannot be used for {}: {why}", subject.name())
                })?;
            }
        }
        let (model, settings) = subject
            .configured(variant, self.budget.budget())
            .with_context(|| format!("{} cannot be stepped through", subject.name()))?;
        let specification =
            erased_specification(model, subject.name(), variant, settings).limits(Limits {
                max_states: self.max_states.map(|states| states as usize),
                timeout: self.timeout,
                memory: self.memory.or_else(default_memory),
                interrupt: Some(console.interrupt.clone()),
                ..Limits::default()
            });
        if let Some(why) = specification.error() {
            bail!("{}: {why}", subject.name());
        }
        Ok(specification)
    }

    /// Runs a subcommand, and turns a panic or an interrupt into its exit code.
    pub(crate) fn guarded(
        &self,
        console: &mut Console<'_>,
        work: impl FnOnce(&mut Console<'_>) -> Result<u8>,
    ) -> Result<u8> {
        let done = catch_unwind(AssertUnwindSafe(|| work(console)));
        let code = done.map_err(|_| {
            anyhow!(
                "the panic is above; if it is in the model, `check {}` shows the steps to it",
                self.name
            )
        })??;
        Ok(if console.interrupt.load(Ordering::Relaxed) {
            exit::INTERRUPTED
        } else {
            code
        })
    }
}

/// Formats a share as a percentage, rounded down so that 100 % means complete.
pub(crate) fn percent(share: &Share) -> String {
    match (share.visited * 1000).checked_div(share.all) {
        Some(tenths) => format!("{}.{} %", tenths / 10, tenths % 10),
        None => String::new(),
    }
}

/// The note that is printed when a limit left the [`Coverage`] incomplete.
pub(crate) const PARTIAL: &str = "a limit ended a search, so these counts are lower bounds";

pub(crate) fn table(coverage: &Coverage) -> String {
    let mut table = format!(
        "{BOLD}{:<16} {:>9} {:>9} {:>8}  never{BOLD:#}\n",
        "coverage", "visited", "of", "share"
    );
    for (name, share) in coverage.rows() {
        let [visited, all] = [share.visited, share.all].map(|number| grouped(number as u64));
        let missed = visible(&cut(share.missed.join(", "), 70));
        let row = format!(
            "{name:<16} {visited:>9} {all:>9} {:>8}  {missed}",
            percent(share)
        );
        writeln!(table, "{}", row.trim_end()).expect(WRITABLE);
    }
    if !coverage.complete {
        writeln!(table, "{PARTIAL}").expect(WRITABLE);
    }
    table
}
