//! The result of a row's walks. It is saved, so that an interrupted survey can resume.

use std::error::Error;
use std::fmt::{self, Display};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;

use concord::advanced::FindingGroup;
use concord::reports::Saved;
use concord::stateright::Model;
use concord::{Checked, Verdict};
use serde::{Deserialize, Serialize};

use super::{DIRECTORY, Row};

#[derive(Serialize, Deserialize)]
pub struct Outcome {
    pub walks: u64,
    pub steps: u64,
    pub operations: u64,
    /// The number of walks in which a limit left a property undecided.
    pub undecided: u64,
    pub violations: Vec<Violation>,
}

/// The walks that violate a property with one cause.
#[derive(Serialize, Deserialize)]
pub struct Violation {
    pub property: String,
    pub cause: String,
    pub walks: u64,
    pub first_walk: u64,
    /// The steps of the first walk, after shrinking.
    pub steps: Vec<String>,
    /// The lines with the violating values.
    pub conclusion: Vec<String>,
}

impl Outcome {
    /// Summarizes a simulation. Fails if it has no verdict, or if no walk has reached one of the `required` properties.
    pub fn new<M: Model>(checked: &Checked<M>, required: &[&str]) -> Result<Self, Box<dyn Error>> {
        let Some(sampled) = checked.sampled().filter(|_| checked.error().is_none()) else {
            return Err(checked.to_string().into());
        };
        if let Some(name) = required
            .iter()
            .find(|name| checked.verdict(name) != Verdict::Reached)
        {
            return Err(format!("no walk reaches `{name}`: {checked}").into());
        }
        let groups = sampled.findings.iter().zip(checked.findings());
        Ok(Outcome {
            walks: sampled.walks,
            steps: sampled.steps,
            operations: sampled.operations,
            undecided: sampled.undecided,
            violations: groups
                .map(|(group, saved)| Violation::new(group, saved))
                .collect(),
        })
    }

    pub(super) fn load(row: &Row) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(path(row)).ok()?).ok()
    }

    pub(super) fn save(&self, row: &Row) -> Result<(), Box<dyn Error>> {
        std::fs::create_dir_all(directory())?;
        Ok(std::fs::write(path(row), serde_json::to_vec(self)?)?)
    }
}

fn directory() -> PathBuf {
    PathBuf::from(DIRECTORY).join("target/outcomes")
}

/// Returns the file of a row's outcome. Its name depends on each field that affects the walks.
fn path(row: &Row) -> PathBuf {
    let mut hasher = DefaultHasher::new();
    (
        row.title(),
        &row.options,
        &row.scenario,
        row.walks,
        row.depth,
    )
        .hash(&mut hasher);
    directory().join(format!("{:016x}.json", hasher.finish()))
}

impl Violation {
    fn new(group: &FindingGroup, saved: &Saved) -> Self {
        let steps = saved.counterexample.steps.iter();
        let explanation = saved.explanation.as_ref();
        Violation {
            property: group.property.clone(),
            cause: group.cause.clone(),
            walks: group.walks,
            first_walk: group.first_walk,
            steps: steps.map(|step| step.text.clone()).collect(),
            conclusion: explanation
                .iter()
                .flat_map(|explanation| explanation.cause.lines())
                .map(str::to_owned)
                .collect(),
        }
    }

    /// Returns the numbered steps and the conclusion. Of more than `max` steps, it has only the last third of that number.
    pub fn listing(&self, max: usize) -> String {
        let count = self.steps.len();
        let omitted = if count > max { count - max / 3 } else { 0 };
        let note = (omitted > 0).then(|| format!("       ({omitted} steps are left out)\n"));
        let steps = (1..).zip(&self.steps).skip(omitted);
        let steps = steps.map(|(number, step)| format!("{number:>5}  {step}\n"));
        let conclusion = self.conclusion.iter().map(|line| format!("{line}\n"));
        note.into_iter().chain(steps).chain(conclusion).collect()
    }
}

impl Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Violation {
            property,
            cause,
            walks,
            first_walk,
            ..
        } = self;
        write!(
            f,
            "`{property}` ({cause}) in {walks} walks, first in walk {first_walk}"
        )
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Outcome {
            walks,
            steps,
            operations,
            undecided,
            ..
        } = self;
        write!(
            f,
            "{walks} walks, {steps} steps, {operations} operations, {undecided} undecided"
        )?;
        let mut violations = self.violations.iter();
        violations.try_for_each(|violation| {
            write!(
                f,
                "\nviolates {violation}:\n{}",
                violation.listing(usize::MAX)
            )
        })
    }
}
