//! Renders `faults.md`: each variant, the properties that catch it, and its shortest counterexample.

use std::fmt::{self, Write as _};

use concord_checker::engine::PropertyVerdict;
use concord_checker::registry::System;
use concord_cli::text::{WRITABLE, counted, origin};
use concord_search::counterexample::format::Counterexample;
use concord_search::model::Verdict;

use super::{CheckedModel, VariantRun};

pub(super) fn render(systems: &[System], checked: &[CheckedModel]) -> String {
    let mut text = String::new();
    write(&mut text, systems, checked).expect(WRITABLE);
    text
}

fn write(out: &mut String, systems: &[System], checked: &[CheckedModel]) -> fmt::Result {
    writeln!(out, "# Variants\n")?;
    writeln!(
        out,
        "Each variant is a correct model with one seeded bug. This file lists the properties that catch\n\
         it and the shortest counterexample within quick bounds. `tests/registry/reports.rs` writes this file."
    )?;
    for system in systems {
        let models = checked
            .iter()
            .filter(|model| model.correct.system == system.name);
        for model in models.filter(|model| !model.faults.is_empty()) {
            writeln!(out, "\n## {}", model.model)?;
            for variant in &model.faults {
                write_fault(out, variant)?;
            }
        }
    }
    Ok(())
}

fn write_fault(out: &mut String, variant: &VariantRun) -> fmt::Result {
    let fault = &variant.fault;
    writeln!(out, "\n### {}\n", fault.name)?;
    writeln!(out, "{}\n", fault.statement)?;
    let ids = match fault.ids {
        [] => String::new(),
        ids => format!(": {}", ids.join(", ")),
    };
    writeln!(out, "- {}{ids}", origin(fault))?;
    let run = &variant.outcome;
    for property in run
        .properties
        .iter()
        .filter(|property| is_expected(property))
    {
        writeln!(out, "- {}", caught(property))?;
    }
    let is_catching = |found: &&Counterexample| {
        let mut properties = run
            .properties
            .iter()
            .filter(|property| is_expected(property));
        properties.any(|property| property.name == found.property)
    };
    let catching = variant.outcome.counterexamples.iter().filter(is_catching);
    match catching.min_by_key(|counterexample| counterexample.steps.len()) {
        Some(shortest) => write_steps(out, shortest),
        None => Ok(()),
    }
}

fn is_expected(property: &PropertyVerdict) -> bool {
    property.expected == Some(Verdict::Violated)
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
