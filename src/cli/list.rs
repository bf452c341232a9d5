//! `concord list`: lists systems, models, properties and variants.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use anyhow::Result;
use clap::Args;
use concord_checker::registry::{
    ListedModel, ListedProperty, Listing, Origin, Status, Subject, Variant,
};
use concord_search::model::FairKinds;

use crate::options::Format;
use crate::registry::{Registry, Selected, Which};
use crate::text::{self, BOLD, DIM, WIDTH, WRITABLE};
use crate::{Console, exit};

const EXAMPLES: &str = "\
Examples:
  concord list                       a line for each model
  concord prove --list               the proofs, which this subcommand does not list
  concord list counter               a line for each model of one system
  concord list counter/relay         its bounds, properties and variants
  concord list 'catalog/*' -v        several models in detail";

/// List the models, or describe the properties and variants of one.
///
/// Each of several models gets one line. A single model is described with its bounds, properties and variants.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct List {
    /// Systems, models or variants to describe, or patterns such as `counter/*`.
    #[arg(value_name = "NAME")]
    names: Vec<String>,

    /// Describe every model in detail. For a system, also list the known defects that no model can express.
    #[arg(short, long, help_heading = "Output")]
    verbose: bool,

    /// Output format. `json` prints one `concord.list/1` document, which describes all models unless names are given.
    #[arg(long, value_enum, default_value_t, help_heading = "Output")]
    format: Format,
}

impl List {
    /// Runs the subcommand.
    pub(crate) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let selected = if self.names.is_empty() {
            None
        } else {
            Some(registry.select(&self.names, Which::All)?)
        };
        let is_one_model = selected.as_ref().is_some_and(|all| all.len() == 1);
        if self.format == Format::Human && !self.verbose && !is_one_model {
            let subjects = match selected {
                Some(selected) => selected.into_iter().map(|it| it.subject).collect(),
                None => Vec::from_iter(registry.subjects()),
            };
            console.print(lines(&subjects, console.width))?;
            return Ok(exit::HOLDS);
        }
        let mut listing = registry.listing();
        if let Some(selected) = &selected {
            self.select(selected, &mut listing);
        }
        match self.format {
            Format::Json => console.print_document(&listing)?,
            Format::Human => {
                let text = human(registry, &listing, console.width);
                console.print(text.expect(WRITABLE))?;
            }
        }
        Ok(exit::HOLDS)
    }

    /// Keeps only the named entries. For a variant, also keeps the properties that it violates.
    fn select(&self, selected: &[Selected], listing: &mut Listing) {
        for system in &mut listing.systems {
            system.models.retain_mut(|model| {
                let mut selected = selected.iter();
                let Some(selected) = selected.find(|known| known.subject.name() == model.name)
                else {
                    return false;
                };
                if !selected.variants.contains(&None) {
                    model
                        .faults
                        .retain(|fault| selected.variants.contains(&Some(fault.name)));
                    let faults = &model.faults;
                    model.properties.retain(|property| {
                        faults
                            .iter()
                            .any(|fault| fault.violates.contains(&property.name))
                    });
                }
                true
            });
            // Defects that no model can express are listed only when the whole system is named.
            if !self.names.iter().any(|name| name == system.name) {
                system.not_expressible = &[];
            }
        }
        listing.systems.retain(|system| !system.models.is_empty());
    }
}

/// Returns the name and the summary of each model.
fn lines(subjects: &[Box<dyn Subject>], terminal: Option<usize>) -> String {
    let widths = subjects.iter().map(|it| it.name().chars().count());
    let width = widths.max().unwrap_or(0);
    let lines = subjects.iter().map(|subject| {
        let line = format!("{:width$}  {}", subject.name(), subject.summary());
        text::wrap(line.trim_end(), width + 2, terminal) + "\n"
    });
    lines.collect()
}

fn human(
    registry: &Registry,
    listing: &Listing,
    terminal: Option<usize>,
) -> Result<String, std::fmt::Error> {
    let mut out = String::new();
    let summaries = registry
        .subjects()
        .map(|model| (model.name(), model.summary()));
    let summaries = BTreeMap::from_iter(summaries);
    for listed in &listing.systems {
        let summary = registry
            .systems
            .iter()
            .find(|system| system.name == listed.name);
        let summary = summary.map_or("", |system| system.summary);
        writeln!(out, "{BOLD}{}{BOLD:#}  {summary}", listed.name)?;
        for model in &listed.models {
            write_model(&mut out, model, summaries[model.name], terminal)?;
        }
        if !listed.not_expressible.is_empty() {
            writeln!(out, "\n  no model can express")?;
        }
        for defect in listed.not_expressible {
            let line = format!("    {}  {}", defect.id, defect.reason);
            writeln!(out, "{}", text::wrap(&line, 8, terminal))?;
        }
        writeln!(out)?;
    }
    Ok(out)
}

fn write_model(
    out: &mut String,
    model: &ListedModel,
    summary: &str,
    terminal: Option<usize>,
) -> std::fmt::Result {
    writeln!(out, "\n  {BOLD}{}{BOLD:#}", model.name)?;
    for line in [summary, model.caveat.unwrap_or_default()] {
        if !line.is_empty() {
            writeln!(out, "{}", text::wrap(&format!("    {line}"), 4, terminal))?;
        }
    }
    for budget in ["quick", "full"] {
        let bounds = text::bounds(
            &model.bounds[budget],
            "           ",
            terminal.unwrap_or(WIDTH),
        );
        writeln!(out, "    {DIM}{budget:<5}  {}{DIM:#}", bounds.trim_start())?;
    }
    for property in &model.properties {
        write_property(out, property, terminal)?;
    }
    for fault in &model.faults {
        write_variant(out, fault, terminal)?;
    }
    Ok(())
}

fn write_property(
    out: &mut String,
    property: &ListedProperty,
    terminal: Option<usize>,
) -> std::fmt::Result {
    let id = property.id.map(|id| format!(" {id}")).unwrap_or_default();
    let kind = property.kind.name();
    let fairness = property.fairness.as_ref().map(fairness).unwrap_or_default();
    writeln!(
        out,
        "    {}  {DIM}{kind}{id}{fairness}{DIM:#}",
        property.name
    )?;
    writeln!(out, "{}", detail(property.statement, terminal))?;
    if let Some(witness) = property.witness {
        writeln!(out, "        {DIM}witness: {witness}{DIM:#}")?;
    }
    if !property.killed_by.is_empty() {
        let catches = format!("catches: {}", property.killed_by.join(", "));
        writeln!(out, "{DIM}{}{DIM:#}", detail(&catches, terminal))?;
    }
    Ok(())
}

fn fairness(fairness: &FairKinds) -> String {
    let kinds = [("weakly", &fairness.weak), ("strongly", &fairness.strong)];
    let kinds = kinds.into_iter().filter(|(_, kinds)| !kinds.is_empty());
    let text = kinds.map(|(how, kinds)| format!(", {how} fair to {}", kinds.join(" ")));
    text.collect()
}

fn write_variant(out: &mut String, fault: &Variant, terminal: Option<usize>) -> std::fmt::Result {
    let ids = fault.ids.join(" ");
    let origin = match (fault.origin, fault.status) {
        (Origin::Mutant, _) => "mutant",
        (Origin::Upstream, Some(Status::Present)) => "upstream, present",
        (Origin::Upstream, Some(Status::Fixed)) => "upstream, fixed",
        (Origin::Upstream, None) => "upstream",
    };
    let separator = if ids.is_empty() { "" } else { "  " };
    writeln!(
        out,
        "    @{}  {DIM}{ids}{separator}{origin}{DIM:#}",
        fault.name
    )?;
    writeln!(out, "{}", detail(fault.statement, terminal))?;
    let violates = format!("violates: {}", fault.violates.join(", "));
    writeln!(out, "{DIM}{}{DIM:#}", detail(&violates, terminal))
}

/// Indents and wraps a line below the name of a property or variant.
fn detail(line: &str, terminal: Option<usize>) -> String {
    text::wrap(&format!("        {line}"), 8, terminal)
}
