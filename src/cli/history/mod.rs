//! `concord history`: checks recorded client operations against a built-in data type.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use concord_checker::history::{Causal, Eventual, History, Limits, LogError, Model, Report};
use serde_json::json;

use crate::check::junit;
use crate::inputs::{InputArgs, Inputs};
use crate::options::{Format, default_memory, parse_seconds, parse_size};
use crate::page::{self, HistoryView};
use crate::validate::{exit_code, overall_code};
use crate::{Console, exit, files};

const EXAMPLES: &str = "\
Examples:
  concord history --model register history.edn --html timeline.html
  concord history --model set --consistency eventual --read-your-writes runs/

Exit codes: 0 if every history conforms, 1 if one is refused, 2 if a file cannot be used, 3 if a
file is truncated or a limit is reached.";

#[derive(Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
enum Consistency {
    /// Each operation takes effect at one instant between its invocation and its completion.
    #[default]
    Linearizable,
    /// Reads may be stale, but no update is lost or invented, and final reads agree.
    Eventual,
    /// An operation sees its causes, and replicas converge. Implies the session guarantees. Not for counters.
    Causal,
}

/// Check histories of client operations, such as Jepsen's, against a built-in data type.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct HistoryCommand {
    /// One file per history. A directory means its files, and `-` means standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,

    /// The data type that the operations act on.
    #[arg(long, value_parser = model_parser())]
    model: Model,

    /// The consistency model to check.
    #[arg(long, value_enum, default_value_t)]
    consistency: Consistency,

    /// With `eventual`: a process must see its own updates.
    #[arg(long)]
    read_your_writes: bool,

    /// With `eventual`: a process must keep seeing the updates that it has seen.
    #[arg(long)]
    monotonic_reads: bool,

    /// With `eventual` or `causal`: treat only marked reads as final, for a run that ends before the replicas converge.
    #[arg(long)]
    only_marked_final: bool,

    /// Maximum time to check one history after it is read, in seconds.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    timeout: Option<Duration>,

    /// Maximum memory of the process (by default 4GiB, or 3/4 of the cgroup limit if that is less).
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    memory: Option<usize>,

    /// Output format. `json` prints one `concord.history/1` document.
    #[arg(long, value_enum, default_value_t)]
    format: Format,

    /// Also write an HTML page with a timeline of each history.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,

    /// Also write a JUnit report with a test case for each history.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,

    #[command(flatten)]
    inputs: InputArgs,
}

fn model_parser() -> impl TypedValueParser<Value = Model> {
    PossibleValuesParser::new(Model::ALL.iter().map(|model| model.name())).map(|name| {
        let model = Model::ALL.iter().find(|model| model.name() == name);
        *model.expect("clap accepts only these names")
    })
}

impl HistoryCommand {
    pub(crate) fn run(&self, program: &str, console: &mut Console<'_>) -> Result<u8> {
        self.validate()?;
        let mut inputs = Inputs::new(&self.inputs, &[&self.html, &self.junit]);
        let files = inputs.resolve(&self.files, console)?;
        self.junit.as_deref().map(files::create).transpose()?;
        console.catch_signals()?;
        let reading = Limits {
            memory: self.memory.or_else(default_memory),
            interrupt: Some(console.interrupt.clone()),
            ..Limits::default()
        };
        let limits = Limits {
            timeout: self.timeout,
            ..reading.clone()
        };
        let (mut runs, mut cases, mut views) = (Vec::new(), Vec::new(), Vec::new());
        for input in files {
            let start = Instant::now();
            let file = File::open(&input.path);
            let file = file.with_context(|| format!("cannot read {}", input.name))?;
            let source: Box<dyn BufRead> = Box::new(BufReader::new(file));
            let history = History::from_sources([(input.name.clone(), source)], &reading);
            if console.interrupt.load(Ordering::Relaxed) {
                break;
            }
            let history = history?;
            let report = self.check(&history, self.model, &limits)?;
            cases.push(junit::FileCase {
                name: input.name,
                code: exit_code(report.verdict),
                text: report.to_string(),
                time: start.elapsed(),
            });
            if self.html.is_some() {
                views.push(HistoryView::new(&history, &report));
            }
            match self.format {
                Format::Human => console.print(&report)?,
                Format::Json => runs.push(report),
            }
        }
        let model = self.model.name();
        if self.format == Format::Json {
            let document = json!({"schema": "concord.history/1", "model": model, "runs": runs});
            console.print_document(&document)?;
        }
        if let Some(file) = &self.html {
            files::write(file, &page::histories(program, model, &views))?;
        }
        if let Some(file) = &self.junit {
            junit::write_files(file, &format!("{program} history"), model, &cases)?;
        }
        Ok(match console.interrupt.load(Ordering::Relaxed) {
            true => exit::INTERRUPTED,
            false => overall_code(&cases),
        })
    }

    /// Fails if the flags contradict each other.
    fn validate(&self) -> Result<()> {
        let has_options = self.read_your_writes || self.monotonic_reads || self.only_marked_final;
        ensure!(
            self.consistency != Consistency::Linearizable || !has_options,
            "--read-your-writes, --monotonic-reads and --only-marked-final need --consistency eventual or causal"
        );
        ensure!(
            self.consistency != Consistency::Causal || self.model != Model::Counter,
            "--consistency causal needs --model register, kv or set; check a counter with --consistency eventual"
        );
        Ok(())
    }

    fn check(&self, history: &History, model: Model, limits: &Limits) -> Result<Report, LogError> {
        match self.consistency {
            Consistency::Linearizable => history.check(model, limits),
            Consistency::Eventual => {
                let options = Eventual::new()
                    .read_your_writes(self.read_your_writes)
                    .monotonic_reads(self.monotonic_reads)
                    .only_marked_final(self.only_marked_final);
                history.check_eventual(model, options, limits)
            }
            Consistency::Causal => {
                let options = Causal::new().only_marked_final(self.only_marked_final);
                history.check_causal(model, options, limits)
            }
        }
    }
}
