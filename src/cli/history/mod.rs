//! `concord history`: checks recorded client operations against a built-in data type.

mod sources;

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use concord_logs::conformance::{Conformance, LogError};
use concord_logs::history::{
    Causal, Counts, Eventual, History, Mapping, Model, Report, parse_value,
};
use concord_search::limits::Limits;
use concord_search::readable::{cut, visible};
use serde_json::{Value, json};

use self::sources::Source;
use crate::check::junit;
use crate::inputs::{InputArgs, Inputs};
use crate::options::{Allowed, Format, default_memory, parse_seconds, parse_size};
use crate::page::{self, HistoryView};
use crate::validate::{exit_code, overall_code};
use crate::{Console, exit, files};

const EXAMPLES: &str = "\
Examples:
  concord history --model register history.edn --html timeline.html
  concord history --model set --consistency eventual --read-your-writes runs/
  concord history --consistency eventual store/latest
  concord history --mapping etcd.toml --merge client-*/operations.json

Exit codes (the first that applies): 2 if a file cannot be used, 1 if a history is refused, 3 if a
file is truncated, a limit is reached or something was not checked, and 0 if every history conforms.";

/// The number of search states that trying an initial value may take beyond those of the check itself.
const HINT_STATES: usize = 100_000;
/// The maximum number of characters of a suggested initial value.
const MAX_HINTED: usize = 120;

#[derive(Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
enum Consistency {
    /// Each operation takes effect at one instant between its invocation and its completion.
    #[default]
    Linearizable,
    /// Reads may be stale, but no update is lost or invented, and final reads agree.
    Eventual,
    /// An operation sees its causes, and replicas converge (CCv). Implies the session guarantees. Not for counters.
    Causal,
}

/// Check histories of client operations, such as Jepsen's, against a built-in data type.
///
/// The folder of a Jepsen or Maelstrom run stands for its `history.edn`, or else its `history.txt` or `jepsen.log`. Any
/// other folder, such as `store`, stands for its files and for all runs below it. A note names what is left out.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct HistoryCommand {
    /// One file per history. A directory means its files, or the runs of a Jepsen store, and `-` means standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,

    /// The data type that the operations act on. By default, it is inferred from their functions. A history that fits
    /// several data types is unusable.
    #[arg(long, value_parser = model_parser(), help_heading = "What to check")]
    model: Option<Model>,

    /// The value of every object before its first update, in JSON or EDN. By default, a register or key is null, a set
    /// is empty, and a count is 0.
    #[arg(long, value_name = "VALUE", value_parser = parse_initial, allow_negative_numbers = true)]
    #[arg(help_heading = "Input", hide_short_help = true)]
    initial: Option<Value>,

    /// A TOML file that says what the fields, functions, outcomes and times of the records mean.
    #[arg(long, value_name = "FILE", help_heading = "Input")]
    mapping: Option<PathBuf>,

    /// Treat the files as the clients of one history, and order their events by time. The clients must share a clock.
    /// Process names are local to each file, and a file's records without a process belong to one process.
    #[arg(long, help_heading = "Input")]
    merge: bool,

    /// The consistency model to check.
    #[arg(long, value_enum, default_value_t, help_heading = "What to check")]
    consistency: Consistency,

    /// With `eventual`: a process must see its own updates.
    #[arg(long, help_heading = "What to check")]
    read_your_writes: bool,

    /// With `eventual`: a process must keep seeing the updates that it has seen.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    monotonic_reads: bool,

    /// With `eventual` or `causal`: treat only marked reads as final, for a run that ends before the replicas converge.
    /// A key then needs no final read.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    only_marked_final: bool,

    #[command(flatten)]
    allowed: Allowed,

    /// Require a final read of each updated key even with `--only-marked-final`.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    strict: bool,

    /// Maximum time to check one history after it is read, in seconds. Deciding linearizability is NP-complete, so set
    /// this in CI. It replaces the work limits of the searches that have one.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits")]
    timeout: Option<Duration>,

    /// Maximum memory of the process (by default 4GiB, or 3/4 of the cgroup limit if that is less).
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    #[arg(help_heading = "Limits")]
    memory: Option<usize>,

    /// Output format. `json` prints one `concord.history/1` document.
    #[arg(long, value_enum, default_value_t, help_heading = "Output")]
    format: Format,

    /// Also write an HTML page with a timeline of each history. It draws at most 60 operations of a refused
    /// sub-history, with one lane per process. Arrows connect at most 24 operations.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    html: Option<PathBuf>,

    /// Also write a JUnit report with a test case for each history.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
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

fn parse_initial(text: &str) -> Result<Value, &'static str> {
    parse_value(text).ok_or("expected one value in JSON or EDN, such as 0, '\"text\"' or '[1, 2]'")
}

/// The results so far, in each form that was requested.
#[derive(Default)]
struct Results {
    runs: Vec<Value>,
    cases: Vec<junit::FileCase>,
    views: Vec<HistoryView>,
    /// The distinct models of the checked histories.
    models: Vec<String>,
}

impl HistoryCommand {
    pub(crate) fn run(&self, program: &str, console: &mut Console<'_>) -> Result<u8> {
        self.validate(self.model)?;
        let mut inputs = Inputs::new(&self.inputs, &[&self.mapping, &self.html, &self.junit]);
        let sources = sources::resolve(&self.files, self.merge, &mut inputs, console)?;
        self.junit.as_deref().map(junit::begin).transpose()?;
        let mapping = self.mapping.as_ref().map(Mapping::open).transpose()?;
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
        let mut results = Results::default();
        results
            .models
            .extend(self.model.map(|model| model.to_string()));
        let has_several = sources.len() > 1;
        for Source { names, inputs } in sources {
            let start = Instant::now();
            let history =
                inputs.and_then(|inputs| sources::read(&inputs, mapping.as_ref(), &reading));
            if console.interrupt.load(Ordering::Relaxed) {
                break;
            }
            let checked = history.and_then(|history| {
                let mut history = self.allowed.names.iter().fold(history, History::allow);
                let report = self.report(&mut history, has_several, &limits)?;
                Ok((history, report))
            });
            let (code, text) = match checked {
                Ok((history, report)) => {
                    self.add_checked(&history, &report, &mut results, console)?
                }
                Err(error) => {
                    self.add_unusable(&names, &format!("{error:#}"), &mut results, console)?
                }
            };
            results.cases.push(junit::FileCase {
                name: names.join(", "),
                code,
                text,
                time: start.elapsed(),
            });
        }
        self.write(program, &results, console)?;
        Ok(if console.interrupt.load(Ordering::Relaxed) {
            exit::INTERRUPTED
        } else if results.cases.iter().any(|case| case.code == exit::USAGE) {
            exit::USAGE
        } else {
            overall_code(&results.cases)
        })
    }

    /// Fails if the flags contradict each other, or the model once it is known.
    fn validate(&self, model: Option<Model>) -> Result<()> {
        let has_options = self.read_your_writes || self.monotonic_reads || self.only_marked_final;
        ensure!(
            self.consistency != Consistency::Linearizable || !has_options,
            "--read-your-writes, --monotonic-reads and --only-marked-final need --consistency eventual or causal"
        );
        ensure!(
            self.consistency != Consistency::Causal || model != Some(Model::Counter),
            "--consistency causal needs --model register, kv or set; check a counter with --consistency eventual"
        );
        Ok(())
    }

    /// Checks one history, and adds the notes that concern the flags.
    fn report(&self, history: &mut History, has_siblings: bool, limits: &Limits) -> Result<Report> {
        let model = self.model.map_or_else(|| history.infer_model(), Ok)?;
        self.validate(Some(model))?;
        history.set_initial(self.initial.clone());
        let mut report = self.check(history, model, limits)?;
        if self.model.is_none() {
            report.notes.insert(
                0,
                format!("the model {model} is inferred from the functions"),
            );
        }
        let is_unchecked = report
            .convergence
            .is_some_and(|convergence| convergence.unchecked_keys > 0);
        let is_allowed = self
            .allowed
            .names
            .iter()
            .any(|name| name == "no_final_read");
        // Only `--only-marked-final` can have waived the final reads of a history that conforms.
        if self.strict && is_unchecked && !is_allowed && report.verdict == Conformance::Conforms {
            report.verdict = Conformance::Inconclusive;
            report.notes.push(
                "--strict requires a final read after the last update of every key".to_owned(),
            );
        }
        if report.verdict == Conformance::Refused {
            let initial_hint = self.initial_hint(history, model, &report, limits);
            report.notes.extend(initial_hint);
            let shape_hint = self.shape_hint(history, model, has_siblings);
            report.notes.extend(shape_hint.map(str::to_owned));
        }
        Ok(report)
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

    /// Returns a hint if the shape of a refused history suggests a forgotten flag or field.
    fn shape_hint(
        &self,
        history: &History,
        model: Model,
        has_siblings: bool,
    ) -> Option<&'static str> {
        let operations = history.operations();
        let is_of_one_client = operations.iter().all(|operation| {
            operation.process == operations[0].process && operation.invoked.time.is_some()
        });
        let has_final_reads = operations.iter().any(|operation| operation.is_final);
        if has_siblings && is_of_one_client {
            Some("the file has one process; if the files are the clients of one run, pass --merge")
        } else if has_final_reads && self.consistency == Consistency::Linearizable {
            Some(
                "the history has final reads; if other reads may be stale, pass --consistency eventual",
            )
        } else if model == Model::Kv && operations.iter().all(|operation| operation.key.is_none()) {
            Some("no operation has a field \"key\", so all act on one object")
        } else {
            None
        }
    }

    /// Returns a hint if a refused history conforms when it starts with the value that its culprit observed.
    fn initial_hint(
        &self,
        history: &mut History,
        model: Model,
        report: &Report,
        limits: &Limits,
    ) -> Option<String> {
        let violation = report
            .violation
            .as_ref()
            .filter(|_| self.initial.is_none())?;
        let culprit = &violation.operations[violation.culprit];
        // A compare-and-set observes the first part of its argument.
        let observed = culprit.argument.get(0).unwrap_or(&culprit.result);
        // A value that an update of the violation wrote is stale, not initial.
        let is_written = violation
            .operations
            .iter()
            .any(|operation| operation.argument == *observed);
        if observed.is_null() || is_written {
            return None;
        }
        history.set_initial(observed.clone());
        let limits = Limits {
            max_states: Some(HINT_STATES + 2 * report.counts.states),
            ..limits.clone()
        };
        let other = self.check(history, model, &limits).ok()?;
        let is_explained =
            other.violation.is_none() && other.limit.is_none() && other.unfinished_keys == 0;
        let observed = cut(observed.to_string(), MAX_HINTED);
        is_explained.then(|| {
            format!(
                "the history conforms if the initial value is {observed}; if it is, pass --initial"
            )
        })
    }

    /// Adds the report on a history, and returns its exit code and its text.
    fn add_checked(
        &self,
        history: &History,
        report: &Report,
        results: &mut Results,
        console: &mut Console<'_>,
    ) -> Result<(u8, String)> {
        if !results.models.contains(&report.model) {
            results.models.push(report.model.clone());
        }
        if self.html.is_some() {
            results.views.push(HistoryView::new(history, report));
        }
        match self.format {
            Format::Human => console.print(report)?,
            Format::Json => results.runs.push(json!(report)),
        }
        Ok((exit_code(report.verdict), report.to_string()))
    }

    /// Adds a history that could not be checked, and returns its exit code and its text.
    fn add_unusable(
        &self,
        files: &[String],
        why: &str,
        results: &mut Results,
        console: &mut Console<'_>,
    ) -> Result<(u8, String)> {
        let name = visible(&files.join(", "));
        match self.format {
            Format::Human => console.print(format_args!("{name}: unusable\n"))?,
            Format::Json => results.runs.push(json!({
                "files": files,
                "model": self.model.map_or("", Model::name),
                "consistency": "",
                "verdict": "unusable",
                "counts": Counts::default(),
                "torn": [],
                "violation": null,
                "convergence": null,
                "limit": null,
                "notes": [why],
                "warnings": [],
                "omissions": [],
            })),
        }
        let why = visible(why);
        console.error(&why);
        results.views.push(HistoryView::unusable(&name, &why));
        Ok((exit::USAGE, format!("{name}: unusable\n  {why}\n")))
    }

    /// Writes the JSON document, the page and the JUnit report, if they were requested.
    fn write(&self, program: &str, results: &Results, console: &mut Console<'_>) -> Result<()> {
        let model = match &results.models[..] {
            [model] => Some(model.as_str()),
            _ => None,
        };
        if self.format == Format::Json {
            let document =
                json!({"schema": "concord.history/1", "model": model, "runs": results.runs});
            console.print_document(&document)?;
        }
        let title = model.unwrap_or("histories");
        if let Some(file) = &self.html {
            files::write(file, &page::histories(program, title, &results.views))?;
        }
        if let Some(file) = &self.junit {
            junit::write_files(file, &format!("{program} history"), title, &results.cases)?;
        }
        Ok(())
    }
}
