//! The table of runs, printed row by row within 80 columns.

use concord_checker::engine::{Judgement, PropertyVerdict, Run, Strategy};
use concord_search::counterexample::format::CORRECT;
use concord_search::model::{Bounds, Verdict};
use concord_search::readable;

use crate::console::Style;
use crate::registry::Selected;
use crate::text::{self, BOLD, DIM, GREEN, RED, WIDTH, YELLOW, counted};

/// Returns the word for a run's verdict, and its colour.
pub fn verdict(run: &Run) -> (&'static str, Style) {
    match (run.judgement(), run.is_correct()) {
        (Judgement::Pass, true) if run.strategy == Strategy::Induction => ("proved", GREEN),
        (Judgement::Pass, true) if run.is_sampled() => ("sampled", GREEN),
        (Judgement::Pass, true) if run.strategy == Strategy::Pairs => ("verified", GREEN),
        (Judgement::Pass, true) => ("holds", GREEN),
        (Judgement::Pass, false) => ("caught", GREEN),
        (Judgement::Fail, true) if run.has(Verdict::Violated) => ("VIOLATED", RED),
        (Judgement::Fail, true) => ("FAILED", RED),
        (Judgement::Fail, false) => ("ESCAPED", RED),
        (Judgement::Inconclusive, _) => ("inconclusive", YELLOW),
    }
}

/// The table of runs. Its rows are printed as runs finish, so the column widths are fixed in advance.
pub(super) struct Table {
    /// The width of the variant column, which is empty if no model has variants.
    variant: usize,
    /// The width of the terminal, or the default width.
    width: usize,
    /// Whether rows list the properties that caught each variant.
    is_full: bool,
    /// The name and bounds of the model in the most recent heading.
    heading: Option<(String, Bounds)>,
}

impl Table {
    pub(super) fn of(selected: &[Selected], terminal: Option<usize>, is_full: bool) -> Self {
        let variants = selected.iter().flat_map(|selected| &selected.variants);
        let widths = variants.map(|variant| variant.unwrap_or(CORRECT).len());
        let has_variants = selected.iter().any(|it| !it.subject.faults().is_empty());
        Table {
            variant: if has_variants {
                widths.max().unwrap_or_default().max("variant".len())
            } else {
                0
            },
            width: terminal.unwrap_or(WIDTH),
            is_full,
            heading: None,
        }
    }

    /// Returns a run's row, after a heading if it is the model's first.
    pub(super) fn row(&mut self, run: &Run) -> String {
        let mut text = String::new();
        let width = self.variant;
        if self.heading.is_none() {
            let header = format!(
                "  {:<width$.width$}  {:<12}  {:>10}  {:>5}  {:>7}",
                "variant", "verdict", "states", "depth", "time"
            );
            text.push_str(&format!("{DIM}{header}{DIM:#}\n"));
        }
        let heading = self.heading.take().filter(|(model, _)| *model == run.model);
        // A model stands above its variants: together on one line they would be too wide.
        let (model, bounds) = heading.unwrap_or_else(|| {
            let bounds = text::bounds_below(&run.bounds, self.width);
            let model = &run.model;
            text.push_str(&format!("{BOLD}{model}{BOLD:#}\n{bounds}"));
            (model.clone(), run.bounds.clone())
        });
        let (word, style) = verdict(run);
        text.push_str(&format!(
            "  {:<width$.width$}  {style}{word:<12}{style:#}  {:>10}  {:>5}  {:>7}\n",
            run.variant,
            text::states(run.states),
            if run.states == 0 {
                "-".to_owned()
            } else {
                run.depth.to_string()
            },
            text::seconds(run.seconds)
        ));
        let own = run.bounds.iter();
        let own = own.filter(|(name, to)| bounds.get(*name) != Some(to));
        let own: Vec<_> = own.map(|(name, to)| readable::bound(name, to)).collect();
        if !own.is_empty() {
            let own = format!("      within {}", own.join(" "));
            let own = text::wrap(&own, 13, Some(self.width));
            text.push_str(&format!("{DIM}{own}{DIM:#}\n"));
        }
        if self.is_full {
            for caught in caught_by(run) {
                text.push_str(&format!("{DIM}      {caught}{DIM:#}\n"));
            }
        }
        self.heading = Some((model, bounds));
        text
    }
}

/// Returns the properties that catch a variant, each with the length of its counterexample.
fn caught_by(run: &Run) -> impl Iterator<Item = String> {
    let expected = |property: &&PropertyVerdict| property.expected == Some(Verdict::Violated);
    let expected = run.properties.iter().filter(expected);
    expected.filter_map(|property| {
        let length = property.counterexample.as_ref()?.length;
        Some(format!(
            "by {} in {}",
            property.name,
            counted(length, "step")
        ))
    })
}
