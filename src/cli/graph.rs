//! `concord graph`: draws a state graph or a counterexample.

use std::io::{ErrorKind, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;

use anyhow::{Context, Result, anyhow, bail};
use clap::{Args, ValueEnum};
use concord_checker::graph::picture;
use concord_logs::conformance::records::read_document;
use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::{CORRECT, run_name};
use concord_search::counterexample::sequence::Sequence;

use crate::options::BudgetName;
use crate::registry::Registry;
use crate::{Console, exit};

const EXAMPLES: &str = "\
Examples:
  concord graph counter/relay@no_relay --max-states 60 --format svg > graph.svg
  concord graph counter/relay --components > components.dot
  concord graph found/counter-relay-no_relay-convergence.json > sequence.svg

Each box shows how its state differs from the initial state, and its tooltip shows the whole state.
Parallel transitions share one arrow.";

/// Draw a model's state graph, or a counterexample as a sequence diagram.
///
/// A sequence diagram shows what each node reads at the start, after each change and at the end. A long message gets a
/// name, which is defined below the steps. In SVG, no label is truncated, an arrow begins at the step that sent its
/// message, and `↻` marks a duplicate. Mermaid shows only the step at which a message arrives or is lost, and cuts a
/// label after 1,000 characters.
///
/// In a state graph, a state that violates an invariant is an octagon. As Mermaid, the graph is cut to 50,000
/// characters and 500 edges. It then reports its omissions, and keeps a shortest path to a violation.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Graph {
    /// A model or variant, a system with one model, or a file that `concord check --out` wrote.
    #[arg(value_name = "NAME")]
    name: String,

    /// Output format (default: `dot` for a model, `svg` for a counterexample). A state graph as `svg` needs Graphviz.
    #[arg(long, value_enum, help_heading = "Output")]
    format: Option<GraphFormat>,

    /// Maximum number of states to draw. A larger graph is drawn as its strongly connected components or, if there are
    /// too many, truncated to the states nearest the initial ones.
    #[arg(long, value_name = "N", default_value_t = 500)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(help_heading = "Limits")]
    max_states: u32,

    /// Draw one box for each strongly connected component.
    #[arg(long, help_heading = "Output")]
    components: bool,

    /// Preset bounds of the model.
    #[arg(long, value_enum, default_value_t, help_heading = "What to check")]
    budget: BudgetName,
}

/// The output format of `graph`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum GraphFormat {
    /// Graphviz source.
    Dot,
    /// An SVG image.
    Svg,
    /// Mermaid source, which GitHub renders in Markdown.
    Mermaid,
    /// For a counterexample: its states in the Informal Trace Format of Apalache and Quint.
    Itf,
}

impl Graph {
    pub(crate) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        if Path::new(&self.name).is_file() {
            let text = self.sequence(registry, console)?;
            match self.format {
                Some(GraphFormat::Itf) => console.print_json(&text)?,
                _ => console.print(text)?,
            }
            return Ok(exit::HOLDS);
        }
        let selected = registry.select_one(&self.name);
        let (subject, variant) = selected.map_err(|error| {
            let path = Path::new(&self.name);
            if path.is_dir() && registry.system(&self.name).is_err() {
                anyhow!(
                    "`{}` is a folder; name a model, or one file that `check --out` wrote",
                    self.name
                )
            } else if path.extension() == Some("json".as_ref()) {
                anyhow!("there is no file {}", self.name)
            } else {
                error
            }
        })?;
        let max_states = self.max_states as usize;
        let model = subject.state_space(variant, self.budget.budget());
        let model = model.with_context(|| format!("{} has no states to draw", subject.name()))?;
        let mut picture = picture(&model.guarded(), max_states, self.components);
        let boxes = picture.states.len();
        picture.drawing = picture.drawing.merged();
        let is_mermaid = self.format == Some(GraphFormat::Mermaid);
        let drawn = if is_mermaid {
            picture.mermaid_states()
        } else {
            boxes
        };
        match picture.condensed {
            _ if drawn < boxes => console.note(format_args!(
                "drew {drawn} states to fit Mermaid's size limits; `--format dot` draws {boxes}"
            )),
            _ if picture.drawing.is_cut => console.note(format_args!(
                "drew the first {boxes} states, there are more: see --max-states"
            )),
            Some(states) if !self.components => console.note(format_args!(
                "the {states} states are drawn as {boxes} strongly connected components"
            )),
            _ => {}
        }
        let name = run_name(subject.name(), variant.unwrap_or(CORRECT));
        match self.format.unwrap_or(GraphFormat::Dot) {
            GraphFormat::Itf => bail!("`--format itf` needs a counterexample file, not a model"),
            GraphFormat::Dot => console.print(picture.to_dot(&name))?,
            GraphFormat::Svg => {
                let image = svg(picture.to_dot(&name), console)?;
                console.print(image)?;
            }
            GraphFormat::Mermaid => console.print(picture.to_mermaid())?,
        }
        Ok(exit::HOLDS)
    }

    /// Renders a saved counterexample as a sequence diagram or an ITF trace.
    fn sequence(&self, registry: &Registry, console: &mut Console<'_>) -> Result<String> {
        let context = || format!("cannot draw {}", self.name);
        let text = read_document(self.name.as_ref()).with_context(context)?;
        let saved = Saved::read(text.as_bytes())
            .map_err(|why| anyhow!(why))
            .with_context(context)?;
        let found = &saved.counterexample;
        // Files from earlier releases have no explanation, so the model computes one.
        let now = || registry.find(&found.model)?.explain(found);
        let explanation = match saved.explanation.clone().or_else(now) {
            Some(explanation) => explanation,
            None if self.format == Some(GraphFormat::Itf) => bail!(
                "{} has no saved states, and its model is gone or has changed; `--format svg` draws its steps",
                self.name
            ),
            None => {
                console.note("the file has no saved diagram, and its model is gone or has changed: drawing only the steps");
                Explanation::of_steps(found)
            }
        };
        let sequence = Sequence::of(found, &explanation);
        match self.format.unwrap_or(GraphFormat::Svg) {
            GraphFormat::Svg => Ok(sequence.to_svg()),
            GraphFormat::Mermaid => Ok(sequence.to_mermaid()),
            GraphFormat::Itf => {
                let logged = registry
                    .find(&found.model)
                    .and_then(|model| model.itf(found));
                Ok(logged.unwrap_or_else(|| {
                    console.note("the model is missing or has changed: writing the saved display form of the states");
                    found.to_itf(&explanation)
                }))
            }
            GraphFormat::Dot => {
                bail!("a counterexample is drawn as `svg` or `mermaid`, or written as `itf`")
            }
        }
    }
}

fn svg(dot: String, console: &mut Console<'_>) -> Result<String> {
    let mut command = Command::new("dot");
    command
        .arg("-Tsvg")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) if error.kind() == ErrorKind::NotFound => bail!(
            "`--format svg` needs Graphviz, and its `dot` is not in PATH; `--format dot` does not"
        ),
        Err(error) => return Err(error).context("cannot start Graphviz's `dot`"),
    };
    let mut input = child.stdin.take().expect("its input is piped");
    // From another thread: `dot` may write before it has read everything.
    let writer = thread::spawn(move || input.write_all(dot.as_bytes()));
    let output = child
        .wait_with_output()
        .context("cannot read from Graphviz's `dot`")?;
    let written = writer.join().expect("writing to a pipe does not panic");
    for line in String::from_utf8_lossy(&output.stderr).lines() {
        console.note(format_args!("dot: {line}"));
    }
    if !output.status.success() {
        bail!("Graphviz's `dot` failed: {}", output.status);
    }
    written.context("cannot write to Graphviz's `dot`")?;
    String::from_utf8(output.stdout).context("Graphviz's `dot` wrote invalid UTF-8")
}
