//! `concord simulate`: random walks through a model that is too large to search.

use std::cell::RefCell;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::{Args, value_parser};
use concord_checker::engine::{Judgement, Report, Run, Walks};
use concord_checker::registry::CheckOptions;
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::format::{CORRECT, run_name};
use concord_search::limits::{Limits, Notice, Observer, Progress, Stop};
use concord_search::model::{Kind, Verdict};
use concord_search::restriction;
use concord_search::sampling::Sampling;
use concord_search::watch::Working;
use serde_json::Value;

use crate::check::{Bar, maxima, saved, summary, violation};
use crate::options::{
    Allowed, BoundChange, BudgetName, Format, StateFilter, StatesShown, cores, parse_seconds,
};
use crate::registry::{Registry, Selected, set_options, skip_comparisons};
use crate::text::{self, BOLD, Layout, MAX_NAMES, YELLOW, counted, grouped};
use crate::watchdog::Watchdog;
use crate::{Console, exit};

/// The number of witnesses that are printed for a built-in model, which has dozens.
const RAREST_WITNESSES: usize = 3;

/// Take random walks through a model, and shrink the counterexamples.
///
/// Each walk ends with fair steps and a check of liveness. A CRDT or a node runs on live replicas.
///
/// The exit code is 1 if a correct model is violated, 0 if a variant is caught, and otherwise 3.
#[derive(Args)]
pub struct RandomWalks {
    /// A model or one of its variants.
    #[arg(value_name = "NAME")]
    pub name: String,

    /// Seed of the random walks.
    #[arg(long, value_name = "S", default_value_t = 1)]
    #[arg(help_heading = "Method", hide_short_help = true)]
    pub seed: u64,

    /// Maximum number of walks.
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = value_parser!(u64).range(1..))]
    #[arg(help_heading = "Method")]
    walks: u64,

    /// Maximum number of steps in a walk (default: 60 to 2000 for a CRDT or a node, as in `check` for a sampled model,
    /// and otherwise 100). D is at most 100,000.
    #[arg(long, value_name = "D", value_parser = value_parser!(u32).range(1..=100_000))]
    #[arg(hide_short_help = true)]
    depth: Option<u32>,

    /// Continue after a violation. The findings of a CRDT or a node are grouped by cause.
    #[arg(long, help_heading = "Method", hide_short_help = true)]
    keep_going: bool,

    /// Preset bounds, which --bound can change.
    #[arg(long, value_enum, default_value_t, help_heading = "What to check")]
    budget: BudgetName,

    /// Change a bound, for example `calls=20`.
    #[arg(long, value_name = "NAME=N", help_heading = "What to check")]
    bound: Vec<BoundChange>,

    /// Check only this property. May be repeated. An exception in a node is still reported, but ends only its walk.
    #[arg(long, value_name = "NAME", help_heading = "What to check")]
    property: Vec<String>,

    /// Check only the specification's invariants and convergence. Skips the comparisons with a second implementation,
    /// which a valid change of a built-in protocol can violate.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    no_comparisons: bool,

    /// Also check that every state has an enabled action, unless the system has terminated.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    deadlock: bool,

    #[command(flatten)]
    allowed: Allowed,

    /// Exit with 1 if the walks have an omission, or if the timeout cuts them short. With the default number of walks,
    /// it suffices to take as many steps as the walks of `check` do.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    strict: bool,

    /// Number of threads (default: one per core). Does not affect the result.
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=1024))]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    threads: Option<u16>,

    /// Maximum time, in seconds.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits")]
    pub timeout: Option<Duration>,

    /// Say for every witness of a built-in model how many walks reach it, and not only for the rarest.
    #[arg(short, long, help_heading = "Output", hide_short_help = true)]
    verbose: bool,

    /// How much of each state to print in a counterexample.
    #[arg(long, value_enum, default_value_t)]
    #[arg(help_heading = "Output", hide_short_help = true)]
    states: StatesShown,

    #[command(flatten)]
    filter: StateFilter,

    /// Output format. `json` prints one `concord.check/1` document, with a field `simulation`.
    #[arg(long, value_enum, default_value_t, help_heading = "Output")]
    pub format: Format,

    /// Also save every counterexample in this directory, for `concord rerun`.
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
}

impl RandomWalks {
    /// Runs the subcommand.
    pub fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        console.catch_signals()?;
        // A node's process has a timeout of its own.
        let _watchdog = (!registry.has_node())
            .then(|| Watchdog::start(self.timeout, Some(self.format), None, console));
        let mut selected = self.select(registry)?;
        let skipped = self
            .no_comparisons
            .then(|| skip_comparisons(&mut selected, self.budget.budget()));
        let skipped = skipped.transpose()?;
        if let Some(directory) = &self.out {
            saved::create(directory)?;
        }

        let out = saved::Out::of(self.out.as_deref(), registry);
        let started = Instant::now();
        let mut runs = Vec::new();
        // The file names of the findings of each run, if they are saved.
        let mut files = Vec::new();
        for (index, model) in selected.iter().enumerate() {
            let remaining = (selected.len() - index) as u32;
            let timeout = self
                .timeout
                .map(|timeout| timeout.saturating_sub(started.elapsed()) / remaining);
            let mut run = self.simulate(model, timeout, out, console)?;
            let findings = run.findings.clone();
            files.push(match out {
                Some(out) => saved::save_all(out, &mut run, &findings)?,
                None => Vec::new(),
            });
            let is_last = is_interrupted(&run) || !findings.is_empty() && !self.keep_going;
            runs.push(run);
            if is_last {
                break;
            }
        }

        let seconds = runs.iter().map(|run| run.seconds).sum();
        let mut report = Report::new(runs, seconds);
        // Walks are inconclusive at best, so only a failure shows that they have done less than they should.
        if self.strict && !report.runs.iter().all(Run::has_full_extent) {
            report.verdict = Judgement::Fail;
        }
        match self.format {
            Format::Json => {
                let mut document = self.document(&report, &files)?;
                if let Some(skipped) = skipped {
                    document["skipped_comparisons"] = skipped.into();
                }
                console.print_document(&document)?;
            }
            Format::Human => {
                for (run, files) in report.runs.iter().zip(&files) {
                    self.print(run, files, registry, console)?;
                }
                let findings = report.runs.iter().flat_map(|run| &run.findings);
                self.filter
                    .warn_unmatched(findings.filter_map(|it| it.explanation.as_ref()), console);
                for line in summary::caveats(&report.runs) {
                    console.print(summary::caution(&line))?;
                }
                console.print(summary::without_comparisons(skipped.as_deref()))?;
                console.print(summary::text(&report, report.runs.len()))?;
            }
        }
        if report.runs.iter().any(is_interrupted) {
            return Ok(exit::INTERRUPTED);
        }
        Ok(report.exit_code())
    }

    /// Returns the models to simulate, with their bounds and options set.
    fn select(&self, registry: &Registry) -> Result<Vec<Selected>> {
        let mut selected = registry.select_check(&self.name)?;
        BoundChange::apply_to_any(&self.bound, &mut selected, registry)?;
        let mut options = CheckOptions::default();
        options.only.clone_from(&self.property);
        options.no_deadlock = self.deadlock;
        options.allow.clone_from(&self.allowed.names);
        let budget = self.budget.budget();
        set_options(&mut selected, &options, budget)?;
        if !self.property.is_empty() {
            selected.retain(|model| {
                let claims = model.subject.claims(model.variants[0], budget);
                claims
                    .iter()
                    .any(|claim| self.property.iter().any(|name| name == claim.name))
            });
        }
        Ok(selected)
    }

    /// Takes the walks of one model. The run's findings include the counterexamples of walks through its states.
    fn simulate(
        &self,
        model: &Selected,
        timeout: Option<Duration>,
        out: Option<saved::Out<'_>>,
        console: &mut Console<'_>,
    ) -> Result<Run> {
        let subject = &*model.subject;
        let _working = Working::on(&run_name(
            subject.name(),
            model.variants[0].unwrap_or(CORRECT),
        ));
        let limits = Limits {
            threads: self.threads.map_or_else(cores, usize::from),
            timeout,
            interrupt: Some(console.interrupt.clone()),
            ..Limits::default()
        };
        let walks = match self.depth {
            Some(depth) => Walks::new(self.seed, self.walks, depth as usize),
            None => Walks::mixed(self.seed, self.walks),
        };
        let walks = walks.keep_going(self.keep_going);
        let watcher = Watcher {
            bar: Bar::start(console),
            out,
            notices: RefCell::default(),
            console: RefCell::new(console),
        };
        let simulated = subject.simulate(
            model.variants[0],
            self.budget.budget(),
            walks,
            &limits,
            &watcher,
        );
        let notices = watcher.notices.take();
        drop(watcher);
        notices.iter().for_each(|notice| console.note(notice));
        let mut run =
            simulated.with_context(|| format!("{} cannot be simulated", subject.name()))?;
        run.reasons().for_each(|reason| console.note(reason));
        if let Some(why) = &run.error {
            bail!("{}: {why}", subject.name());
        }
        // The findings of live replicas come first, in the order of `sampled`.
        for found in run.counterexamples.iter().filter(|it| !it.is_simulated()) {
            run.findings.push(Saved {
                counterexample: found.clone(),
                explanation: subject.explain(found),
            });
        }
        Ok(run)
    }

    /// Returns the JSON document. Its fields `simulation` and `audit` describe the first run that has a finding, or else
    /// the first run.
    fn document(&self, report: &Report, files: &[Vec<String>]) -> Result<Value> {
        let mut document = serde_json::to_value(report)?;
        for (index, run) in report.runs.iter().enumerate() {
            document["runs"][index]["checked_by"] = serde_json::to_value(run.checked_by())?;
            // Earlier releases have this field. A walk instead drops messages after a crash.
            if run.has_live_walks() && run.actions.contains_key("crash") {
                document["runs"][index]["actions"]["crash_write"] = 0.into();
            }
        }
        let mut runs = report.runs.iter();
        let position = runs.position(|it| !it.findings.is_empty()).unwrap_or(0);
        let shown = &report.runs[position];
        document["simulation"] = serde_json::to_value(shown.coverage)?;
        document["simulation"]["seed"] = self.seed.into();
        if let Some(sampled) = &shown.sampled {
            let mut value = serde_json::to_value(sampled)?;
            for (index, finding) in shown.findings[..sampled.findings.len()].iter().enumerate() {
                let steps = finding.counterexample.steps.iter();
                let group = &mut value["findings"][index];
                group["steps"] = steps.map(|step| step.text.as_str()).collect();
                group["file"] = files[position].get(index).cloned().into();
            }
            document["simulation"]["sampled"] = value;
        }
        if let Some(audit) = shown.audits.last() {
            document["audit"] = audit.json.clone();
        }
        Ok(document)
    }

    /// Prints the coverage, the counterexamples and the audit of one run.
    fn print(
        &self,
        run: &Run,
        files: &[String],
        registry: &Registry,
        console: &mut Console<'_>,
    ) -> Result<()> {
        let shows_all = self.verbose || registry.has_own_models();
        let witnesses = if shows_all {
            usize::MAX
        } else {
            RAREST_WITNESSES
        };
        console.print(self.covered(run, witnesses, console.width))?;
        let has_timed_out = run.stop == Some(Stop::Time);
        if has_timed_out && run.cuts.is_empty() && run.findings.is_empty() {
            console.print(format_args!(
                "  the timeout ended the random walks after {} of {}\n",
                grouped(run.coverage.walks),
                grouped(self.walks)
            ))?;
        }
        for line in run.caveats() {
            let line = text::wrap(&format!("  {line}"), 4, console.width);
            console.print(format_args!("{YELLOW}{line}{YELLOW:#}\n"))?;
        }
        let layout = Layout {
            states: self.states.states(),
            filter: &self.filter,
            terminal: console.width,
        };
        for (index, finding) in run.findings.iter().enumerate() {
            let file = self.out.as_ref().zip(files.get(index));
            let output = violation(
                &registry.rerun_command(),
                &finding.counterexample,
                finding.explanation.as_ref(),
                layout,
                file.map(|(directory, name)| directory.join(name)),
            );
            console.print(format_args!("\n{output}"))?;
        }
        let runs = std::slice::from_ref(run);
        console.print(maxima::text(runs, Some(layout), self.out.as_deref()))?;
        let audit = run.audits.last().map(|audit| summary::audit(&audit.text));
        Ok(console.print(format_args!("\n{}", audit.unwrap_or_default()))?)
    }

    /// Renders the coverage of the walks.
    fn covered(&self, run: &Run, max_witnesses: usize, terminal: Option<usize>) -> String {
        let coverage = run.coverage;
        let sampled = run.sampled.as_ref();
        let mut output = format!(
            "{BOLD}{}{BOLD:#}, seed {}\n  {}, {}, {}{}, {} of actions\n",
            run.name(),
            self.seed,
            counted(coverage.walks as usize, "walk"),
            counted(run.transitions as usize, "step"),
            if coverage.counts_all_states {
                ""
            } else {
                "at least "
            },
            counted(run.states, "state"),
            counted(coverage.pairs, "pair"),
        );
        let unreached = run.properties.iter().filter(|property| {
            property.kind == Kind::Sometimes && property.verdict == Verdict::Unknown
        });
        let silent = run.actions.iter().filter(|(_, times)| **times == 0);
        for (what, names) in [
            ("bounds", run.bounds_text()),
            (
                "never taken",
                text::some(silent.map(|(kind, _)| kind.as_str()), MAX_NAMES),
            ),
            (
                "never reached",
                text::some(unreached.map(|property| property.name.as_str()), MAX_NAMES),
            ),
            ("reached", text::witnesses(run, max_witnesses)),
            (
                "sampled",
                sampled.map(Sampling::to_string).unwrap_or_default(),
            ),
            (
                "restrictions",
                sampled
                    .map(|it| restriction::join(&it.restrictions))
                    .unwrap_or_default(),
            ),
        ] {
            if !names.is_empty() {
                output += &(text::wrap(&format!("  {what}: {names}"), 4, terminal) + "\n");
            }
        }
        output
    }
}

fn is_interrupted(run: &Run) -> bool {
    run.stop == Some(Stop::Interrupt)
}

/// Shows the progress and the findings of running walks, and keeps the other notices for their end.
struct Watcher<'a, 'c> {
    bar: Bar,
    /// The directory in which counterexamples are saved while they are being shrunk.
    out: Option<saved::Out<'a>>,
    notices: RefCell<Vec<Notice>>,
    console: RefCell<&'a mut Console<'c>>,
}

impl Observer for Watcher<'_, '_> {
    fn notice(&self, notice: &Notice) {
        if let Notice::Found(_) | Notice::Shrinking(_) = notice {
            let note = saved::note(notice, self.out);
            self.bar.0.suspend(|| self.console.borrow_mut().note(note));
        } else {
            self.notices.borrow_mut().push(notice.clone());
        }
    }

    fn progress(&self, progress: &Progress) {
        self.bar.0.set_message(format!(
            "{} steps, {} states, {} walks to go",
            grouped(progress.transitions),
            grouped(progress.states as u64),
            grouped(progress.queue as u64),
        ));
    }
}
