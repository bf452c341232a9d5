//! `concord validate`: checks that logs are behaviours of a model.

use std::path::PathBuf;
use std::time::Instant;

use anyhow::Result;
use clap::Args;
use concord_logs::conformance::{Conformance, Log, Mapping, Validated};
use serde_json::json;

use crate::check::{junit, saved};
use crate::inputs::{InputArgs, Inputs};
use crate::options::{Allowed, Format};
use crate::registry::Registry;
use crate::specification::{ModelArgs, table};
use crate::{Console, exit, files, page};

const EXAMPLES: &str = "\
Examples:
  concord validate counter/network a.jsonl b.jsonl --mapping counter.toml     one log per node
  concord validate counter/network runs/* --apart --coverage --html logs.html

Exit codes: 0 if every run conforms, 1 if one is refused, 2 if a log or the mapping cannot be used,
3 if a log is truncated, a limit is reached, something was not checked or --strict is not satisfied.";

/// Check that a system's logs are a behaviour that a model allows (trace validation).
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Validate {
    #[command(flatten)]
    model: ModelArgs,

    /// One log file per node. A directory means its files, and `-` means standard input.
    #[arg(value_name = "LOG", required = true)]
    logs: Vec<PathBuf>,

    /// A TOML file that maps log lines to actions and states.
    #[arg(long, value_name = "FILE", help_heading = "Input")]
    mapping: Option<PathBuf>,

    /// Action kinds that are not logged, overriding the mapping; `*` means all kinds.
    #[arg(long, value_name = "KIND,...", value_delimiter = ',')]
    #[arg(help_heading = "Input", hide_short_help = true)]
    hidden: Vec<String>,

    /// Maximum number of hidden actions before each line.
    #[arg(long, value_name = "N", requires = "hidden", default_value_t = 3)]
    #[arg(help_heading = "Input", hide_short_help = true)]
    max_hidden: u16,

    /// Treat each LOG as a separate run. Without this flag, the files are the nodes of one run.
    #[arg(long, help_heading = "Input")]
    apart: bool,

    #[command(flatten)]
    allowed: Allowed,

    /// Make a run inconclusive if it has a warning, such as an empty file beside others or an unused rule.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    strict: bool,

    /// Count all model paths that explain the log, instead of stopping at the first if there are many.
    #[arg(long, help_heading = "Method", hide_short_help = true)]
    exhaustive: bool,

    /// Enable symmetry reduction, for logs whose lines name only action kinds. The kinds must name no node.
    #[arg(long, help_heading = "Method", hide_short_help = true)]
    symmetry: bool,

    /// Also report which parts of the model the runs covered and missed. Each run contributes the explanation that was
    /// found with the fewest hidden steps. The HTML page and the JSON document list up to 1,000 unvisited items in each
    /// row.
    #[arg(long, help_heading = "Output")]
    coverage: bool,

    /// Output format. `json` prints one `concord.validate/1` document.
    #[arg(long, value_enum, default_value_t, help_heading = "Output")]
    format: Format,

    /// Save the accepted prefix of each refused run in this directory, for `rerun` and `graph`. A prefix of more than
    /// 100,000 steps is not saved. `rerun` confirms the refusal until the model explains the next line.
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,

    /// Also write an HTML page with verdicts, counterexamples and coverage. It shows explained prefixes of at most
    /// 2,000 steps.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    html: Option<PathBuf>,

    /// Also write a JUnit report with a test case for each run.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    junit: Option<PathBuf>,

    #[command(flatten)]
    inputs: InputArgs,
}

impl Validate {
    pub(crate) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        self.model
            .guarded(console, |console| self.validate(registry, console))
    }

    fn validate(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let model = |raised: &[(String, u64)], console: &Console<'_>| {
            self.model
                .specification(registry, self.symmetry, raised, console)
        };
        let (program, name) = (&registry.program, model(&[], console)?.name());
        let caveat = self.model.caveat(registry)?;
        let mut inputs = Inputs::new(&self.inputs, &[&self.mapping, &self.html, &self.junit]);
        let logs = self.runs(console, &mut inputs)?;
        self.junit.as_deref().map(junit::begin).transpose()?;
        if let Some(directory) = &self.out {
            saved::create(directory)?;
        }
        console.catch_signals()?;
        let (mut runs, mut cases) = (Vec::new(), Vec::new());
        for (number, log) in (1..).zip(&logs) {
            let start = Instant::now();
            let mut run = model(&[], console)?.validate(log)?;
            run.reconsider(log, |bounds| model(bounds, console).ok());
            let mut text = run.to_string();
            text.extend(caveat.map(|caveat| format!("{name}: {caveat}\n")));
            if self.format == Format::Human {
                console.print(&text)?;
            }
            cases.push(junit::FileCase {
                name: run.files.join(", "),
                code: exit_code(run.verdict),
                text,
                time: start.elapsed(),
            });
            self.save(number, &run, console)?;
            runs.push(run);
        }
        let coverage = match self.coverage {
            true => Some(model(&[], console)?.covered_by(&logs)?),
            false => None,
        };
        match self.format {
            Format::Human => console.print(coverage.as_ref().map(table).unwrap_or_default())?,
            Format::Json => console.print_document(&json!({
                "schema": "concord.validate/1", "model": name, "caveat": caveat, "runs": runs,
                "coverage": coverage,
            }))?,
        }
        if let Some(file) = &self.html {
            let title = name.strip_suffix("@correct").unwrap_or(&name);
            files::write(
                file,
                &page::logs(program, title, caveat, &runs, coverage.as_ref()),
            )?;
        }
        if let Some(file) = &self.junit {
            let command = format!("{program} validate");
            junit::write_files(file, &command, &name, &cases)?;
        }
        Ok(overall_code(&cases))
    }

    /// Returns the log of each run.
    fn runs(&self, console: &mut Console<'_>, inputs: &mut Inputs) -> Result<Vec<Log>> {
        let mapping = self.mapping.as_ref().map(Mapping::open).transpose()?;
        let mut empty = Log::default().mapped(mapping.unwrap_or_default());
        empty = self.allowed.names.iter().fold(empty, Log::allow);
        if self.strict {
            empty = empty.strict();
        }
        if self.exhaustive {
            empty = empty.exhaustive();
        }
        if self.symmetry {
            empty = empty.symmetric();
        }
        if !self.hidden.is_empty() {
            empty = empty.hidden(&self.hidden, self.max_hidden);
        }
        let mut runs = Vec::new();
        let arguments_per_run = if self.apart { 1 } else { self.logs.len() };
        for arguments in self.logs.chunks(arguments_per_run) {
            let mut log = empty.clone();
            for input in inputs.resolve(arguments, console)? {
                log = log.file(&input.name, &input.path);
            }
            runs.push(log);
        }
        Ok(runs)
    }

    fn save(&self, number: usize, run: &Validated, console: &mut Console<'_>) -> Result<()> {
        let (Some(directory), Some(refusal)) = (&self.out, &run.refusal) else {
            return Ok(());
        };
        match &refusal.prefix {
            Some(prefix) => {
                let file = directory.join(format!("{number}-{}", prefix.counterexample.file_name()));
                saved::write(&file, prefix)?;
                console.note(format_args!("the explained part is {}", file.display()));
            }
            None => console.note("the explained part is not saved: it has over 100,000 steps, or a limit was reached"),
        }
        Ok(())
    }
}

/// Returns the exit code of one verdict.
pub(crate) fn exit_code(verdict: Conformance) -> u8 {
    match verdict {
        Conformance::Conforms => exit::HOLDS,
        Conformance::Refused => exit::VIOLATED,
        _ => exit::INCONCLUSIVE,
    }
}

/// Returns the exit code of all cases: a violation outranks an inconclusive case.
pub(crate) fn overall_code(cases: &[junit::FileCase]) -> u8 {
    [exit::VIOLATED, exit::INCONCLUSIVE]
        .into_iter()
        .find(|code| cases.iter().any(|case| case.code == *code))
        .unwrap_or(exit::HOLDS)
}
