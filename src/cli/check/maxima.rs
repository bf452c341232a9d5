//! Renders the greatest values of quantities, with the executions that reach them.

use std::fmt::Write as _;
use std::path::Path;

use concord_checker::engine::{Maximum, Run};

use crate::text::{BOLD, Layout, WRITABLE, counted, explained, shell_word};

/// The most steps that are printed for a value that is only the greatest seen.
const MAX_PRINTED: usize = 20;

/// Renders the maxima of these runs. Without a layout, each takes one line. `out` is the directory of saved files.
pub(crate) fn text(runs: &[Run], layout: Option<Layout<'_>>, out: Option<&Path>) -> String {
    let mut text = String::new();
    for run in runs {
        for maximum in &run.maxima {
            let line = format!("{BOLD}{}{BOLD:#}: {maximum}", run.name());
            let Some(layout) = layout else {
                writeln!(text, "{line}").expect(WRITABLE);
                continue;
            };
            writeln!(text, "\n{line}").expect(WRITABLE);
            text += &execution(maximum, layout);
            if let Some((directory, file)) = out.zip(maximum.file.as_ref()) {
                writeln!(text, "  saved in {}", shell_word(&directory.join(file))).expect(WRITABLE);
            }
        }
    }
    if layout.is_some() && !text.is_empty() {
        text.push('\n');
    }
    text
}

fn execution(maximum: &Maximum, layout: Layout<'_>) -> String {
    let Some(mut saved) = maximum.execution.clone() else {
        return match maximum.value {
            0 => String::new(),
            _ => "  a limit ended the search for its execution\n".to_owned(),
        };
    };
    let length = counted(saved.counterexample.steps.len(), "step");
    if !maximum.is_exact && saved.counterexample.steps.len() > MAX_PRINTED {
        return format!("  reached in {length}, which --out saves\n");
    }
    if let Some(explanation) = &mut saved.explanation {
        // It describes an invariant, which the user has not asked for.
        explanation.statement.clear();
    }
    let found = &saved.counterexample;
    let steps = explained(found, saved.explanation.as_ref(), layout, None);
    format!("  reached in {length}\n{steps}")
}
