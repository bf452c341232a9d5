//! Reads the patches, whose headers say what the check must report.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use crate::commands::Failure;
use crate::systems::{SYSTEMS, System, models_folder};

/// The condition in a patch that is true while its change is switched on.
const SWITCH: &str = "IS_PATCHED";
pub(super) const CAUGHT_BY: &str = "Caught by: ";
const HARMLESS: &str = "Harmless: ";

/// A change of a core, behind a switch.
pub(super) struct Patch {
    pub(super) system: &'static str,
    /// The name, as `system/file_stem`.
    pub(super) name: String,
    text: String,
}

impl Patch {
    fn header(&self) -> impl Iterator<Item = &str> {
        self.text.lines().take_while(|line| !line.is_empty())
    }

    /// Returns the first line, which describes the change.
    pub(super) fn summary(&self) -> &str {
        self.header().next().unwrap_or_default()
    }

    /// Returns whether the specification allows the change, so that only a comparison may notice it.
    pub(super) fn is_harmless(&self) -> bool {
        self.header().any(|line| line.starts_with(HARMLESS))
    }

    /// Returns the failures that the header expects.
    pub(super) fn failures(&self) -> Vec<Failure> {
        let lines = self
            .header()
            .filter_map(|line| line.strip_prefix(CAUGHT_BY));
        let failure = |line: &str| {
            let mut words = line.split(' ').map(str::to_owned);
            Failure {
                model: words.next().unwrap_or_default(),
                property: words.next(),
            }
        };
        lines.map(failure).collect()
    }

    /// Returns the text in which the switch is that of the mutant with this number.
    pub(super) fn switched(&self, number: usize) -> Result<String> {
        ensure!(self.text.contains(SWITCH), "it never tests {SWITCH}");
        Ok(self
            .text
            .replace(SWITCH, &format!("crate::mutant::is({number})")))
    }
}

/// Returns the patches of these systems, or of all if there is none, in the order of their names.
pub(super) fn read(root: &Path, systems: &[&System]) -> Result<Vec<Patch>> {
    let mut patches = Vec::new();
    for System { name: system, .. } in SYSTEMS {
        let folder = root.join(models_folder(system)).join("bugs");
        let is_selected = systems.is_empty() || systems.iter().any(|asked| asked.name == *system);
        if !is_selected || !folder.is_dir() {
            continue;
        }
        for entry in fs::read_dir(folder)? {
            let file = entry?.path();
            let stem = file.file_stem().unwrap_or_default().display();
            patches.push(Patch {
                system,
                name: format!("{system}/{stem}"),
                text: fs::read_to_string(&file)
                    .with_context(|| format!("cannot read {}", file.display()))?,
            });
        }
    }
    patches.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(patches)
}
