//! Renders `faults.md`: each variant, the properties that catch it, and its shortest counterexample.

use std::fmt::{self, Write as _};

use concord::models::SYSTEMS;
use concord_checker::engine::{PropertyVerdict, Run};
use concord_checker::registry::Variant;
use concord_cli::text::{WRITABLE, counted, origin};
use concord_search::counterexample::format::Counterexample;
use concord_search::model::Verdict;

use crate::runs::checked;

pub(super) fn render() -> String {
    let mut text = String::new();
    write(&mut text).expect(WRITABLE);
    text
}

fn write(out: &mut String) -> fmt::Result {
    writeln!(out, "# Variants\n")?;
    writeln!(
        out,
        "Each variant is a correct model with one seeded bug. This file lists the properties that catch\n\
         it and the shortest counterexample within quick bounds. `tests/registry/reports.rs` writes this file."
    )?;
    for system in SYSTEMS {
        for model in (system.models)() {
            if !model.faults().is_empty() {
                writeln!(out, "\n## {}", model.name())?;
            }
            for variant in model.faults() {
                let search = checked(system).iter().find(|search| {
                    search.subject.name() == model.name() && search.variant == Some(variant.name)
                });
                let search = search.expect("the full suite searches every variant");
                write_variant(out, variant, &search.outcome)?;
            }
        }
    }
    Ok(())
}

/// Writes a variant's section: its bug, the properties that must catch it, and the shortest of their counterexamples.
fn write_variant(out: &mut String, variant: &Variant, run: &Run) -> fmt::Result {
    writeln!(out, "\n### {}\n", variant.name)?;
    writeln!(out, "{}\n", variant.statement)?;
    let ids = match variant.ids {
        [] => String::new(),
        ids => format!(": {}", ids.join(", ")),
    };
    writeln!(out, "- {}{ids}", origin(variant))?;
    let must_catch = |property: &&PropertyVerdict| property.expected == Some(Verdict::Violated);
    let catching = Vec::from_iter(run.properties.iter().filter(must_catch));
    for property in &catching {
        writeln!(out, "- {}", caught(property))?;
    }
    let shortest = run
        .counterexamples
        .iter()
        .filter(|found| catching.iter().any(|it| it.name == found.property))
        .min_by_key(|found| found.steps.len());
    match shortest {
        Some(shortest) => write_steps(out, shortest),
        None => Ok(()),
    }
}

fn caught(property: &PropertyVerdict) -> String {
    let (name, kind) = (&property.name, property.kind.name());
    match &property.counterexample {
        Some(reference) => {
            let length = counted(reference.length, "step");
            format!("caught by `{name}` ({kind}) in {length}")
        }
        None => format!("**not caught** by `{name}` ({kind})"),
    }
}

fn write_steps(out: &mut String, counterexample: &Counterexample) -> fmt::Result {
    writeln!(out, "\n`{}` is violated by:\n", counterexample.property)?;
    for (index, step) in counterexample.steps.iter().enumerate() {
        let text = step.text.replace('`', "'");
        writeln!(out, "{}. `{text}`", index + 1)?;
    }
    match counterexample.cycle_start {
        Some(start) => writeln!(out, "\nthen repeats forever from step {}", start + 1),
        None if counterexample.kind.is_liveness() => writeln!(out, "\nwhere no action is enabled"),
        None => Ok(()),
    }
}
