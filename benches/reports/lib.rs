//! Renders the reports on the models, `state-space.json` and `faults.md`, and compares them with the stored ones.
//!
//! `tests/registry/reports.rs` supplies the outcomes, because the tests search every model anyway.

mod difference;
mod faults;
mod state_space;

use std::fs;
use std::path::Path;

use anyhow::{Result, bail};
use concord_checker::engine::Run;
use concord_checker::registry::{Subject, System, Variant};
use concord_cli::files::write_in_folder;

/// A variant and the outcome of checking it.
struct VariantRun {
    fault: Variant,
    outcome: Run,
}

/// The outcomes of a correct model and all its variants.
struct CheckedModel {
    model: &'static str,
    correct: Run,
    faults: Vec<VariantRun>,
}

/// The name and text of each report.
pub struct Reports([(&'static str, String); 2]);

impl Reports {
    /// Renders the reports. `check` returns the outcome of a model or variant within quick bounds.
    pub fn new(systems: &[System], check: impl Fn(&dyn Subject, Option<&str>) -> Run) -> Self {
        let mut checked = Vec::new();
        for subject in systems.iter().flat_map(|system| (system.models)()) {
            let faults = subject.faults().iter().map(|fault| VariantRun {
                fault: *fault,
                outcome: check(&*subject, Some(fault.name)),
            });
            checked.push(CheckedModel {
                model: subject.name(),
                correct: check(&*subject, None),
                faults: faults.collect(),
            });
        }
        Self([
            ("state-space.json", state_space::render(&checked)),
            ("faults.md", faults::render(systems, &checked)),
        ])
    }

    /// Writes the reports into `folder`.
    pub fn write(&self, folder: &Path) -> Result<()> {
        fs::create_dir_all(folder)?;
        for (name, text) in &self.0 {
            write_in_folder(&folder.join(name), text)?;
        }
        Ok(())
    }

    /// Fails with the first difference from the reports in `folder`.
    pub fn compare(&self, folder: &Path) -> Result<()> {
        for (name, built) in &self.0 {
            let kept = fs::read_to_string(folder.join(name)).ok();
            if let Some(difference) = difference::first(kept.as_deref(), built) {
                bail!("{name}: {difference}");
            }
        }
        Ok(())
    }
}
