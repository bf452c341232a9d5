//! Sequence diagrams as Mermaid text, and the size limit that all Mermaid diagrams share.

use std::collections::BTreeSet;
use std::fmt::{self, Write as _};
use std::ops::Range;

use super::sequence::{Sequence, written};
use crate::model::MarkKind;
use crate::readable;

/// The maximum size of a diagram: Mermaid's default `maxTextSize`. Mermaid counts UTF-16 units, which never outnumber
/// UTF-8 bytes.
pub const MAX_BYTES: usize = 50_000;

/// Maximum characters of a label, so that no single label fills a diagram.
const MAX_LABEL: usize = 1_000;

/// Returns the largest count up to `max` that fits, or 0. Smaller counts are assumed to fit as well.
pub fn largest(max: usize, fits: impl Fn(usize) -> bool) -> usize {
    // A complete diagram has no note on omissions, so it may fit although a smaller one does not.
    if fits(max) {
        return max;
    }
    let counts: Vec<usize> = (1..max).collect();
    counts.partition_point(|count| fits(*count))
}

/// Shortens a label, and escapes the characters that are Mermaid syntax.
pub fn label(text: &str) -> String {
    let mut label = String::new();
    for char in readable::cut(readable::visible(text), MAX_LABEL).chars() {
        match char {
            '#' | ';' | '<' | '>' | '"' | ':' | '%' | '{' | '}' | '&' | '`' | '$' => {
                label += &format!("#{};", u32::from(char));
            }
            char => label.push(char),
        }
    }
    label
}

impl Sequence<'_> {
    /// Returns the diagram as Mermaid text.
    ///
    /// The text stays within Mermaid's default limit of 50,000 characters. A longer diagram keeps its first and last
    /// steps and their participants, and has notes on the rest.
    #[must_use]
    pub fn to_mermaid(&self) -> String {
        let all = self.steps.len();
        let lanes: Vec<usize> = (0..self.explanation.lanes.len()).collect();
        let complete = written(|out| self.write_mermaid(out, &lanes, all..all));
        if complete.len() <= MAX_BYTES {
            return complete;
        }
        let abridged = |kept: usize| {
            let omitted = kept / 2..all - kept.div_ceil(2);
            let steps = (0..omitted.start).chain(omitted.end..all);
            let marks = steps.flat_map(|step| self.marks(step));
            let names = marks.flat_map(|mark| mark.from.iter().chain([&mark.lane]));
            let names: BTreeSet<&String> = names.collect();
            let mut lanes = lanes.clone();
            lanes.retain(|lane| names.contains(&self.explanation.lanes[*lane].name));
            written(|out| self.write_mermaid(out, &lanes, omitted))
        };
        abridged(largest(all, |kept| abridged(kept).len() <= MAX_BYTES))
    }

    /// Writes the diagram with the lanes of these indices, and without the `omitted` steps.
    fn write_mermaid(
        &self,
        out: &mut String,
        lanes: &[usize],
        omitted: Range<usize>,
    ) -> fmt::Result {
        const WHY: &str = "left out to fit Mermaid's size limit";
        writeln!(out, "sequenceDiagram")?;
        let names = lanes.iter().map(|lane| &self.explanation.lanes[*lane].name);
        let number = |name: &str| names.clone().position(|it| it == name).unwrap_or(0);
        for (at, name) in names.clone().enumerate() {
            writeln!(out, "  participant p{at} as {}", label(name))?;
        }
        let everybody = match lanes.len() {
            0 => {
                writeln!(out, "  participant p0 as model")?;
                "p0".to_owned()
            }
            1 => "p0".to_owned(),
            all => format!("p0,p{}", all - 1),
        };
        let all = self.explanation.lanes.len();
        if lanes.len() < all {
            let missing = all - lanes.len();
            writeln!(
                out,
                "  Note over {everybody}: {missing} of {all} participants {WHY}"
            )?;
        }
        let write_reads = |out: &mut String, row| {
            self.reads(row).try_for_each(|(name, value)| {
                let value = label(value);
                match names.clone().position(|it| it == name) {
                    Some(lane) => writeln!(out, "  Note over p{lane}: reads {value}"),
                    None if lanes.len() < all => Ok(()),
                    None => writeln!(
                        out,
                        "  Note over {everybody}: {} reads {value}",
                        label(name)
                    ),
                }
            })
        };
        write_reads(out, 0)?;
        let kept = (0..self.steps.len()).filter(|step| !omitted.contains(step));
        let (abbreviations, definitions) = self.abbreviations(kept);
        // The start of a cycle splits the omitted steps, so that the loop begins at the right one.
        let cycle_start = self.cycle_start.unwrap_or(usize::MAX);
        for (at, step) in self.steps.iter().enumerate() {
            if at == cycle_start {
                writeln!(out, "  loop repeats forever")?;
            }
            if omitted.contains(&at) {
                if at == omitted.start || at == cycle_start {
                    let last = match at < cycle_start {
                        true => omitted.end.min(cycle_start),
                        false => omitted.end,
                    };
                    let first = at + 1;
                    writeln!(
                        out,
                        "  Note over {everybody}: steps {first} to {last} {WHY}"
                    )?;
                }
                continue;
            }
            let text = format!("{}. {}", at + 1, label(&abbreviations.apply(&step.text)));
            let marks = self.marks(at);
            match marks.iter().find(|mark| mark.from.is_some()) {
                Some(mark) => {
                    let from = number(mark.from.as_deref().unwrap_or_default());
                    let arrow = match mark.kind {
                        MarkKind::Lost => "--x",
                        MarkKind::Answer => "-->>",
                        _ => "->>",
                    };
                    writeln!(out, "  p{from}{arrow}p{}: {text}", number(&mark.lane))?;
                }
                None => {
                    let lane = marks.first().map(|mark| format!("p{}", number(&mark.lane)));
                    let place = lane.unwrap_or_else(|| everybody.clone());
                    writeln!(out, "  Note over {place}: {text}")?;
                }
            }
            write_reads(out, at + 1)?;
        }
        if self.cycle_start.is_some() {
            writeln!(out, "  end")?;
        }
        for definition in definitions {
            writeln!(out, "  Note over {everybody}: {}", label(&definition))?;
        }
        if let Some(property) = self.violates {
            writeln!(out, "  Note over {everybody}: violates {}", label(property))?;
        }
        Ok(())
    }
}
