//! Runs the random walks of a section of the report, and compares their violations with the confirmed findings.

mod markdown;
mod outcome;

use std::error::Error;

use concord::Walks;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IntoDeserializer, value};

pub use outcome::Outcome;

use crate::Arguments;
use crate::plain::Finding;

const DIRECTORY: &str = env!("CARGO_MANIFEST_DIR");
/// The name of the "finding" of a row with a seeded mistake.
const MISUSE: &str = "misuse";

/// Takes the walks of a row on a number of threads.
type Simulate = fn(&Row, usize) -> Result<Outcome, Box<dyn Error>>;

/// A section of the report whose rows are simulated.
pub struct Section {
    pub heading: &'static str,
    /// The name of the files with the rows (`.toml`) and with the text before the table (`.md`).
    pub name: &'static str,
    /// The letter before the numbers of the findings.
    pub letter: char,
    pub findings: &'static [Finding],
    /// The findings of the searches that walks may reach too, each with its number.
    pub known: &'static [(&'static str, &'static str)],
    pub simulate: Simulate,
}

/// A row of a section. The section's file of rows describes the fields.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Row {
    pub library: String,
    pub name: String,
    options: Vec<String>,
    scenario: Vec<String>,
    walks: u64,
    depth: Option<usize>,
    finds: Vec<Expected>,
}

/// A violation that the walks of a row have shown.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Expected {
    property: String,
    /// A part of the violation's cause.
    #[serde(default)]
    cause: String,
    finding: String,
}

#[derive(Deserialize)]
struct Rows {
    row: Vec<Row>,
}

impl Row {
    pub fn options<T: DeserializeOwned>(&self) -> Result<Vec<T>, value::Error> {
        let options = self.options.iter();
        options
            .map(|option| T::deserialize(option.as_str().into_deserializer()))
            .collect()
    }

    pub fn scenario(&self) -> String {
        self.scenario.join("\n")
    }

    pub fn walks(&self) -> Walks {
        let mixed = Walks::mixed(0, self.walks);
        let walks = self
            .depth
            .map_or(mixed, |depth| Walks::new(0, self.walks, depth));
        walks.keep_going(true)
    }

    fn title(&self) -> String {
        format!("simulated {} {}", self.library, self.name)
    }

    /// Returns the expected findings that no walk has reached.
    fn missing<'a>(&'a self, outcome: &'a Outcome) -> impl Iterator<Item = &'a str> {
        let names = self.finds.iter().map(|expected| expected.finding.as_str());
        names.filter(|name| {
            outcome
                .violations
                .iter()
                .all(|violation| self.finding(violation) != Some(name))
        })
    }

    /// Returns the name of the finding that explains a violation.
    fn finding(&self, violation: &outcome::Violation) -> Option<&str> {
        let explains = |expected: &&Expected| {
            expected.property == violation.property && violation.cause.contains(&expected.cause)
        };
        Some(&self.finds.iter().find(explains)?.finding)
    }
}

impl Section {
    /// Simulates the selected rows, and returns the section, or `None` if there are none.
    pub fn run(&self, arguments: &Arguments) -> Result<Option<String>, Box<dyn Error>> {
        let Rows { row: rows } = toml::from_str(&self.read("toml")?)?;
        let mut results = Vec::new();
        let mut mismatches = Vec::new();
        for row in rows
            .into_iter()
            .filter(|row| arguments.selects(&row.title()))
        {
            let title = row.title();
            let outcome = self
                .outcome(&row, arguments)
                .map_err(|error| format!("{title}: {error}"))?;
            println!("{title}: {outcome}");
            let unexplained = outcome
                .violations
                .iter()
                .filter(|violation| !self.explains(&row, violation));
            mismatches.extend(
                unexplained.map(|violation| format!("{title}: no finding explains {violation}")),
            );
            mismatches.extend(
                row.missing(&outcome)
                    .map(|name| format!("{title}: no walk reaches {name}")),
            );
            results.push((row, outcome));
        }
        if results.is_empty() {
            return Ok(None);
        }
        mismatches.extend(self.findings.iter().filter_map(Finding::mismatch));
        if !mismatches.is_empty() {
            return Err(mismatches.join("\n").into());
        }
        let mut text = format!("{}\n{}\n", self.heading, self.read("md")?);
        markdown::write(&mut text, self, &results)?;
        Ok(Some(text))
    }

    fn outcome(&self, row: &Row, arguments: &Arguments) -> Result<Outcome, Box<dyn Error>> {
        if let Some(outcome) = Outcome::load(row).filter(|_| arguments.resumes) {
            return Ok(outcome);
        }
        let outcome = (self.simulate)(row, std::thread::available_parallelism()?.get())?;
        outcome.save(row)?;
        Ok(outcome)
    }

    fn explains(&self, row: &Row, violation: &outcome::Violation) -> bool {
        row.finding(violation) == Some(MISUSE) || self.number(row, violation).is_some()
    }

    /// Returns the number of the finding that explains a violation, such as `P2`.
    fn number(&self, row: &Row, violation: &outcome::Violation) -> Option<String> {
        let name = row.finding(violation)?;
        let own = self
            .findings
            .iter()
            .position(|finding| finding.name == name);
        let known = self.known.iter().find(|(known, _)| *known == name);
        own.map(|index| format!("{}{}", self.letter, index + 1))
            .or(known.map(|(_, number)| (*number).to_owned()))
    }

    fn read(&self, extension: &str) -> Result<String, String> {
        let path = format!("{DIRECTORY}/{}.{extension}", self.name);
        std::fs::read_to_string(&path).map_err(|error| format!("cannot read {path}: {error}"))
    }
}
