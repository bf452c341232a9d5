//! `concord simulate SYSTEM --replicas N,...`: one run for each number of replicas.

mod figures;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Instant;

use anyhow::{Context as _, Result};
use clap::{Arg, Args};
use concord_cli::check::Bar;
use concord_cli::files::{is_stream, write as write_file};
use concord_cli::options::Format;
use concord_cli::registry::Registry;
use concord_cli::simulate::RandomWalks;
use concord_cli::text::counted;
use concord_cli::{Console, exit};

use crate::models::scale::{self, Core, Scenario, Verdict};
use figures::{Figures, Run};

const EXAMPLES: &str = "\
Examples:
  concord simulate causal/relay --bound calls=20 --bound crashes=5 --seed 7
  concord simulate causal/writers@fifo_delivery --bound calls=20 --out found
  concord simulate counter --replicas 10,100,1000,10000 --plot counter.svg

Exit codes: 1 if a correct model violates a property, 0 if a variant is caught, otherwise 3 (walks prove nothing).
With --replicas: 0 if all runs converged, 1 if one did not, 3 on a timeout.";

/// Run random walks through a model and shrink violations, or simulate many replicas of a system.
#[derive(Args)]
#[command(after_help = EXAMPLES, long_about = None, mut_args = extend_help)]
pub(super) struct Simulate {
    #[command(flatten)]
    walks: RandomWalks,

    #[command(flatten)]
    replicas: Replicas,
}

impl Simulate {
    pub(super) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        match self.replicas.replicas.is_empty() {
            true => self.walks.run(registry, console),
            false => self.replicas.run(&self.walks, registry, console),
        }
    }
}

/// Documents what the shared arguments mean with `--replicas`.
fn extend_help(arg: Arg) -> Arg {
    let suffix = match arg.get_id().as_str() {
        "name" => "; with --replicas, a system",
        "seed" => " or figures",
        "format" => "; with --replicas, `concord.scale/1`",
        _ => return arg,
    };
    let help = arg.get_help().cloned().unwrap_or_default();
    arg.help(format!("{help}{suffix}"))
}

const FLAGS_OF_WALKS: [&str; 9] = [
    "property", "deadlock", "walks", "depth", "budget", "bound", "threads", "states", "out",
];

#[derive(Args)]
#[command(next_help_heading = "Many replicas")]
#[group(requires = "replicas", conflicts_with_all = FLAGS_OF_WALKS)]
struct Replicas {
    /// Run N replicas of `counter`, `causal` or `pullsync` until they converge, once for each N. N is at most 100,000
    /// for `counter`, 20,000 for `pullsync` and 10,000 for `causal`. `causal` is quadratic in time and memory: at its
    /// maximum, it needs more than 8 GB and accepts at most 5 operations. A run fails if it has not converged 600
    /// simulated seconds after the last write or fault. --seed determines each run, and --timeout limits the real time
    /// of all runs together.
    #[arg(long, value_name = "N,...", value_delimiter = ',')]
    replicas: Vec<usize>,

    /// Number of client writes (the default depends on the system). N is at most 10,000.
    #[arg(long, value_name = "N", hide_short_help = true)]
    operations: Option<u64>,

    /// Percentage of packets that are lost.
    #[arg(
        long,
        value_name = "PERCENT",
        default_value_t = 1.0,
        allow_negative_numbers = true
    )]
    #[arg(hide_short_help = true)]
    loss: f64,

    /// Percentage of replicas that crash and restart. Each of them crashes once.
    #[arg(
        long,
        value_name = "PERCENT",
        default_value_t = 10.0,
        allow_negative_numbers = true
    )]
    #[arg(hide_short_help = true)]
    churn: f64,

    /// Number of times that the network splits in half. The halves are random, and N is at most 100.
    #[arg(long, value_name = "N", default_value_t = 2, hide_short_help = true)]
    partitions: u64,

    /// Also plot the results to this SVG file.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    plot: Option<PathBuf>,
}

impl Replicas {
    fn run(
        &self,
        common: &RandomWalks,
        registry: &Registry,
        console: &mut Console<'_>,
    ) -> Result<u8> {
        let core = core(registry, &common.name)?;
        let scenarios = self.scenarios(core, common.seed)?;
        let mut figures = Figures::new(core.name());
        if matches!(core, Core::Causal) {
            figures.restriction = Some(scale::CAUSAL_RESTRICTION);
        }
        // Fail early if the plot file is not writable. A stream would keep the empty plot.
        if !self.plot.as_deref().is_some_and(is_stream) {
            self.draw(&figures)?;
        }
        console.catch_signals()?;
        let deadline = common
            .timeout
            .and_then(|timeout| Instant::now().checked_add(timeout));
        for scenario in scenarios {
            let run = measure(core, scenario, deadline, console)?;
            figures.runs.push(run);
            if run.outcome.verdict == Verdict::Stopped {
                break;
            }
        }
        match common.format {
            Format::Json => console.print_document(&figures)?,
            Format::Human => console.print(&figures)?,
        }
        self.draw(&figures)?;
        Ok(match console.interrupt.load(Ordering::Relaxed) {
            true => exit::INTERRUPTED,
            false => figures.exit_code(),
        })
    }

    /// Returns the validated scenarios, smallest first, so that as many as possible finish before a timeout.
    fn scenarios(&self, core: Core, seed: u64) -> Result<Vec<Scenario>> {
        let scenario = |&replicas| {
            let scenario = Scenario {
                replicas,
                seed,
                operations: self.operations.unwrap_or(core.default_operations()),
                loss: self.loss,
                churn: self.churn,
                partitions: self.partitions,
            };
            let context = || {
                format!(
                    "cannot simulate {} of {}",
                    counted(replicas, "replica"),
                    core.name()
                )
            };
            scenario.validate(core).with_context(context)?;
            Ok(scenario)
        };
        let sizes = BTreeSet::from_iter(&self.replicas);
        sizes.into_iter().map(scenario).collect()
    }

    fn draw(&self, figures: &Figures) -> Result<()> {
        let Some(file) = &self.plot else {
            return Ok(());
        };
        write_file(file, &figures.svg())
    }
}

/// Returns the built-in system called `name` for a many-replica simulation. Fails in a program with only a user's
/// models.
fn core(registry: &Registry, name: &str) -> Result<Core> {
    let is_known = registry.system(name).is_ok();
    let found = Core::ALL.into_iter().find(|core| core.name() == name);
    found.filter(|_| is_known).with_context(|| {
        let names = Core::ALL.map(Core::name).join(", ");
        format!("--replicas cannot run `{name}`; it is for these systems of `concord`: {names}")
    })
}

fn measure(
    core: Core,
    scenario: Scenario,
    deadline: Option<Instant>,
    console: &Console<'_>,
) -> Result<Run> {
    let Bar(bar) = &Bar::start(console);
    bar.set_prefix(counted(scenario.replicas, "replica"));
    let started = Instant::now();
    let mut shown = None;
    let mut should_stop = |now: u64| {
        let second = now / 1_000;
        if shown.replace(second) != Some(second) {
            bar.set_message(format!("{second} s simulated"));
        }
        console.interrupt.load(Ordering::Relaxed)
            || deadline.is_some_and(|deadline| Instant::now() >= deadline)
    };
    let outcome = scale::simulate(core, &scenario, &mut should_stop)?;
    Ok(Run {
        scenario,
        outcome,
        seconds: started.elapsed().as_secs_f64(),
    })
}
