//! The table of the faults that break each property.

mod explorer;

use std::fmt::{self, Debug, Display};

use concord_search::counterexample::explanation::Saved;
use concord_search::model::{Bounds, Verdict};
use concord_search::readable::{self, counted};
use concord_search::restriction::{self, Restriction};
use serde::Serialize;

pub use self::explorer::{Cluster, Tested, Trial};

/// The word in the note of a row whose check has decided nothing.
const INCONCLUSIVE: &str = "inconclusive";

/// The faults of the type `F` that break each of your properties.
///
/// It displays as a table, and serializes with the names of its fields.
#[derive(Clone, Serialize)]
#[non_exhaustive]
pub struct FaultTable<F> {
    /// The name of the subject, such as `counter`, or of the type of the nodes.
    pub subject: String,
    /// The invariants and the liveness properties, in the order in which they were added.
    pub properties: Vec<Tolerance<F>>,
    /// The bounds of the smallest search without faults. The other searches add one fault, and further nodes.
    pub bounds: Bounds,
    /// The restrictions of that search.
    pub restrictions: Vec<Restriction>,
    /// The restrictions of the walks.
    pub walk_restrictions: Vec<Restriction>,
}

/// The verdicts on one property under different faults.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Tolerance<F> {
    /// The name of the property.
    pub name: &'static str,
    /// The rows for no fault, for each single one, and for the combinations that were sampled. No row has the faults
    /// of a violated row and further ones.
    pub rows: Vec<FaultRow<F>>,
}

/// The verdict on a property if only some kinds of faults occur.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct FaultRow<F> {
    /// The kinds of faults. The catalog's `Register` and the broadcaster's `Cancel` count as faults here.
    pub faults: Vec<F>,
    /// It is `Holds` only after a complete search, and `Unknown` after walks alone.
    pub verdict: Verdict,
    /// The largest complete searches in which the property holds: one with the model's preemptions, and one with fewer.
    pub searched: Vec<SearchedCluster>,
    /// The number of walks with exactly these faults that have found no violation.
    pub walks: u64,
    /// An execution with only these faults that violates the property. Write it as JSON for `rerun` and `graph`.
    pub counterexample: Option<Saved>,
    /// Why a search or the walks have decided nothing.
    pub note: Option<String>,
}

/// The extent of a complete search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SearchedCluster {
    /// The number of nodes.
    pub nodes: u64,
    /// The maximum number of preemptions, or `None` if the search has taken every order of steps.
    pub preemptions: Option<u64>,
    /// The number of states.
    pub states: usize,
    /// Whether the table has chosen a positive number of preemptions, which its bounds therefore do not show.
    #[serde(skip)]
    is_raised: bool,
}

impl<F> Tolerance<F> {
    /// Returns the rows of the minimal sets of faults that were found to break the property.
    pub fn minimal(&self) -> impl Iterator<Item = &FaultRow<F>> {
        self.rows
            .iter()
            .filter(|row| row.verdict == Verdict::Violated)
    }
}

impl<F: Debug> FaultRow<F> {
    /// Returns the verdict with its evidence, such as `holds in the search of 3 nodes`.
    #[must_use]
    pub fn summary(&self) -> String {
        let mut parts = Vec::new();
        if let Some(saved) = &self.counterexample {
            let found = &saved.counterexample;
            parts.push(format!(
                "violated in {} of {}",
                counted(found.steps.len(), "step"),
                found.model
            ));
        }
        let clusters = Vec::from_iter(self.searched.iter().map(|it| {
            let order = match it.preemptions {
                Some(0) => " in one order".to_owned(),
                Some(count) if it.is_raised => {
                    format!(" with {}", counted(count as usize, "preemption"))
                }
                _ => String::new(),
            };
            format!("{}{order}", counted(it.nodes as usize, "node"))
        }));
        if !clusters.is_empty() {
            parts.push(format!(
                "holds in the search of {}",
                clusters.join(", and of ")
            ));
        }
        if self.walks > 0 {
            parts.push(format!(
                "no violation in {}",
                counted(self.walks as usize, "walk")
            ));
        }
        parts.extend(self.note.clone());
        parts.join("; ")
    }

    fn label(&self) -> String {
        if self.faults.is_empty() {
            return "no fault".to_owned();
        }
        Vec::from_iter(self.faults.iter().map(|fault| format!("{fault:?}"))).join(" + ")
    }
}

impl<F: Debug> Display for FaultTable<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const LABEL_WIDTH: usize = 14;
        for property in &self.properties {
            writeln!(f, "{}: {}", self.subject, readable::visible(property.name))?;
            for row in &property.rows {
                let mut label = row.label();
                if label.len() > LABEL_WIDTH {
                    writeln!(f, "  {label}")?;
                    label.clear();
                }
                writeln!(f, "  {label:LABEL_WIDTH$} {}", row.summary())?;
            }
            let minimal = Vec::from_iter(property.minimal().map(FaultRow::label));
            if minimal.is_empty() {
                let is_open = |row: &FaultRow<F>| {
                    row.note
                        .as_ref()
                        .is_some_and(|it| it.contains(INCONCLUSIVE))
                };
                let doubt = if property.rows.iter().any(is_open) {
                    ", but some checks are inconclusive"
                } else {
                    ""
                };
                writeln!(f, "  no set of faults was found to break it{doubt}")?;
            } else {
                writeln!(f, "  broken by: {}", minimal.join("; or "))?;
            }
        }
        for line in [
            format!(
                "each search adds its fault once to: {}",
                readable::bounds(&self.bounds)
            ),
            format!(
                "restrictions of the searches: {}",
                restriction::join(&self.restrictions)
            ),
            format!(
                "restrictions of the walks: {}",
                restriction::join(&self.walk_restrictions)
            ),
        ] {
            if !line.ends_with(": ") {
                writeln!(f, "{}", readable::wrap_list(&line, readable::MAX_COLUMNS))?;
            }
        }
        Ok(())
    }
}

impl<F: Debug> Debug for FaultTable<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}
