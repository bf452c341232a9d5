//! `concord simulate`: random walks through a model that is too large to search.

use std::cell::RefCell;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::{Args, value_parser};
use concord_checker::checker::{
    Coverage, Kind, Limits, Notice, Observer, Progress, Report, Run, Sampling, Simulated, Stop,
    Verdict, Walks,
};
use concord_checker::registry::CheckOptions;

use crate::check::{Bar, saved, summary, violation};
use crate::options::{
    BoundChange, BudgetName, Format, StateFilter, StatesShown, cores, parse_seconds,
};
use crate::registry::{Registry, Selected, set_options};
use crate::text::{self, BOLD, Layout, MAX_NAMES, counted, grouped};
use crate::{Console, exit};

/// Take random walks through a model, and shrink the counterexamples.
///
/// A CRDT or a node runs on live replicas, and each walk ends with fair steps and a check of liveness. Of any other
/// model, only safety is checked.
///
/// The exit code is 1 if a correct model is violated, 0 if a variant is caught, and otherwise 3.
#[derive(Args)]
pub struct RandomWalks {
    /// A model or one of its variants.
    #[arg(value_name = "NAME")]
    pub name: String,

    /// Seed of the random walks.
    #[arg(long, value_name = "S", default_value_t = 1)]
    pub seed: u64,

    /// Maximum number of walks.
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = value_parser!(u64).range(1..))]
    walks: u64,

    /// Maximum number of steps in a walk (default: 60 to 2000 for a CRDT or a node, and otherwise 100).
    #[arg(long, value_name = "D", value_parser = value_parser!(u32).range(1..=100_000))]
    depth: Option<u32>,

    /// Continue after a violation. The findings of a CRDT or a node are grouped by cause.
    #[arg(long)]
    keep_going: bool,

    /// Preset bounds, which --bound can change.
    #[arg(long, value_enum, default_value_t)]
    budget: BudgetName,

    /// Change a bound, for example `calls=20`.
    #[arg(long, value_name = "NAME=N")]
    bound: Vec<BoundChange>,

    /// Check only this property. May be repeated.
    #[arg(long, value_name = "NAME")]
    property: Vec<String>,

    /// Also check that every state has an enabled action, unless the system has terminated.
    #[arg(long)]
    deadlock: bool,

    /// Number of threads (default: one per core). Does not affect the result.
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=1024))]
    threads: Option<u16>,

    /// Maximum time, in seconds.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    pub timeout: Option<Duration>,

    /// How much of each state to print in a counterexample.
    #[arg(long, value_enum, default_value_t)]
    states: StatesShown,

    #[command(flatten)]
    filter: StateFilter,

    /// Output format. `json` prints one `concord.check/1` document, with a field `simulation`.
    #[arg(long, value_enum, default_value_t)]
    pub format: Format,

    /// Also save every counterexample in this directory, for `concord rerun`.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

impl RandomWalks {
    /// Runs the subcommand.
    pub fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let (mut subject, variant) = registry.select_one(&self.name)?;
        BoundChange::apply(&self.bound, &mut *subject)?;
        let mut options = CheckOptions::default();
        options.only.clone_from(&self.property);
        options.no_deadlock = self.deadlock;
        let variants = vec![variant];
        let mut selected = [Selected { subject, variants }];
        set_options(&mut selected, &options, self.budget.budget())?;
        let [Selected { subject, .. }] = selected;
        if let Some(directory) = &self.out {
            saved::create(directory)?;
        }
        console.catch_signals()?;
        let limits = Limits {
            threads: self.threads.map_or_else(cores, usize::from),
            timeout: self.timeout,
            interrupt: Some(console.interrupt.clone()),
            ..Limits::default()
        };
        let walks = match self.depth {
            Some(depth) => Walks::new(self.seed, self.walks, depth as usize),
            None => Walks::mixed(self.seed, self.walks),
        };
        let walks = walks.keep_going(self.keep_going);
        let notices = RefCell::default();
        let simulated = subject.simulate(
            variant,
            self.budget.budget(),
            walks,
            &limits,
            &Watcher(Bar::start(console), &notices, RefCell::new(console)),
        );
        let mut audit = None;
        for notice in notices.take() {
            match notice {
                Notice::Invalid(why) => bail!("{}: {why}", subject.name()),
                Notice::Audit(report) => audit = Some(report),
                notice => console.note(notice),
            }
        }
        let Simulated {
            mut outcome,
            coverage,
            sampled,
            findings,
            ..
        } = simulated.with_context(|| format!("{} cannot be simulated", subject.name()))?;

        let findings = match sampled {
            Some(_) => findings,
            None => saved::of(&outcome, &saved::explain(&*subject, &outcome)),
        };
        let files = self
            .out
            .as_deref()
            .map(|directory| saved::save_all(directory, &mut outcome, &findings));
        let files = files.transpose()?.unwrap_or_default();
        let report = Report::new(vec![outcome.run.clone()], outcome.run.seconds);
        match self.format {
            Format::Json => {
                let mut document = serde_json::to_value(&report)?;
                document["simulation"] = serde_json::to_value(coverage)?;
                document["simulation"]["seed"] = self.seed.into();
                if let Some(sampled) = &sampled {
                    let mut sampled = serde_json::to_value(sampled)?;
                    for (index, finding) in findings.iter().enumerate() {
                        let steps = finding.counterexample.steps.iter();
                        let group = &mut sampled["findings"][index];
                        group["steps"] = steps.map(|step| step.text.as_str()).collect();
                        group["file"] = files.get(index).cloned().into();
                    }
                    document["simulation"]["sampled"] = sampled;
                    // Earlier releases have this field. A walk instead drops messages after a crash.
                    if outcome.run.actions.contains_key("crash") {
                        document["runs"][0]["actions"]["crash_write"] = 0.into();
                    }
                }
                if let Some(audit) = audit {
                    document["audit"] = audit.json;
                }
                console.print_document(&document)?;
            }
            Format::Human => {
                console.print(self.covered(
                    &outcome.run,
                    coverage,
                    sampled.as_ref(),
                    console.width,
                ))?;
                for (index, finding) in findings.iter().enumerate() {
                    let file = self.out.as_ref().zip(files.get(index));
                    let output = violation(
                        &registry.rerun_command(),
                        &finding.counterexample,
                        finding.explanation.as_ref(),
                        Layout {
                            states: self.states.states(),
                            filter: &self.filter,
                            terminal: console.width,
                        },
                        file.map(|(directory, name)| directory.join(name)),
                    );
                    console.print(format_args!("\n{output}"))?;
                }
                let explanations = findings.iter().filter_map(|it| it.explanation.as_ref());
                self.filter.warn_unmatched(explanations, console);
                let audit = audit
                    .map(|audit| summary::audit(&audit.text))
                    .unwrap_or_default();
                console.print(format_args!("\n{audit}{}", summary::text(&report, 1)))?;
            }
        }
        Ok(match outcome.stop {
            Some(Stop::Interrupt) => exit::INTERRUPTED,
            _ => report.exit_code(),
        })
    }

    /// Renders the coverage of the walks.
    fn covered(
        &self,
        run: &Run,
        coverage: Coverage,
        sampled: Option<&Sampling>,
        terminal: Option<usize>,
    ) -> String {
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
        let open = |is_meant: fn(Kind) -> bool| {
            let open = run
                .properties
                .iter()
                .filter(|property| is_meant(property.kind) && property.verdict == Verdict::Unknown);
            text::some(open.map(|property| property.name.as_str()), MAX_NAMES)
        };
        let silent = run.actions.iter().filter(|(_, times)| **times == 0);
        for (what, names) in [
            (
                "never taken",
                text::some(silent.map(|(kind, _)| kind.as_str()), MAX_NAMES),
            ),
            ("never reached", open(|kind| kind == Kind::Sometimes)),
            (
                "liveness is not checked",
                sampled.map_or_else(|| open(Kind::is_liveness), |_| String::new()),
            ),
            (
                "sampled",
                sampled.map(Sampling::to_string).unwrap_or_default(),
            ),
            (
                "restrictions",
                sampled
                    .map(|it| it.restrictions.join("; "))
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

struct Watcher<'a, 'c>(Bar, &'a RefCell<Vec<Notice>>, RefCell<&'a mut Console<'c>>);

impl Observer for Watcher<'_, '_> {
    fn notice(&self, notice: &Notice) {
        if let Notice::Found(_) = notice {
            self.0.0.suspend(|| self.2.borrow_mut().note(notice));
        } else {
            self.1.borrow_mut().push(notice.clone());
        }
    }

    fn progress(&self, progress: &Progress) {
        let Watcher(Bar(bar), ..) = self;
        bar.set_message(format!(
            "{} steps, {} states, {} walks to go",
            grouped(progress.transitions),
            grouped(progress.states as u64),
            grouped(progress.queue as u64),
        ));
    }
}
