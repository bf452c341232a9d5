//! Sequence diagrams of paths, and their rendering as SVG.

mod layout;
#[cfg(test)]
mod tests;

use std::fmt::{self, Write as _};

use concord_search::model::{Mark, MarkKind};
use concord_search::readable::escape;

use self::layout::{Arrow, Layout, Point, width};
use super::abbreviations::Abbreviations;
use super::explanation::Explanation;
use super::format::{Counterexample, Step};

/// A sequence diagram of a path, with a vertical lane for each participant and a row for each step.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Sequence<'a> {
    pub(super) steps: &'a [Step],
    pub(super) explanation: &'a Explanation,
    pub(super) cycle_start: Option<usize>,
    pub(super) violates: Option<&'a str>,
    /// Whether the enclosing HTML page provides the style and the step texts.
    is_embedded: bool,
}

/// The diagram's CSS. Selectors are scoped, since the diagram may be part of a page. No distinction relies on colour
/// alone.
const STYLE: &str = "\
.sequence{font:13px system-ui,sans-serif;background:#fff}\
.sequence text{fill:#1b1b1f}\
.sequence .number{fill:#5c5f66}\
.sequence .node,.sequence .sent{font:11.6px ui-monospace,monospace;white-space:pre}\
.sequence .node{font-weight:700}\
.sequence .lane{stroke:#6b7078;stroke-width:1.5}\
.sequence .stopped{stroke:#b5b8be;stroke-dasharray:2 5}\
.sequence .message,.sequence .answer,.sequence .lost{fill:none;stroke:#1a5fb4;stroke-width:1.5}\
.sequence .answer{stroke-dasharray:5 3}\
.sequence .lost{stroke:#a51d2d;stroke-dasharray:2 2}\
.sequence .local{fill:#1a5fb4}\
.sequence .write{fill:#613583}\
.sequence .start{fill:#fff;stroke:#1c7c4a;stroke-width:2}\
.sequence .fault{stroke:#a51d2d;stroke-width:2.5}\
.sequence .row rect{fill:transparent}\
.sequence .violation rect{fill:#fbe9e9;stroke:#a51d2d}\
.sequence .violation text{font-weight:600}\
.sequence .cycle{fill:none;stroke:#a51d2d;stroke-width:1.5}";

impl<'a> Sequence<'a> {
    /// Creates the diagram of a path.
    #[must_use]
    pub fn new(steps: &'a [Step], explanation: &'a Explanation) -> Self {
        Sequence {
            steps,
            explanation,
            cycle_start: None,
            violates: None,
            is_embedded: false,
        }
    }

    /// Creates the diagram of a counterexample, with its violation and cycle marked.
    #[must_use]
    pub fn of(found: &'a Counterexample, explanation: &'a Explanation) -> Self {
        Sequence {
            // A saved file may name a step that does not exist.
            cycle_start: found.cycle_start.filter(|start| *start < found.steps.len()),
            // A saved walk may violate no property.
            violates: Some(&*found.property).filter(|name| !name.is_empty()),
            ..Sequence::new(&found.steps, explanation)
        }
    }

    /// Omits the style and the step texts, for an HTML page that includes [`Sequence::page_style`] and lists the steps.
    #[must_use]
    pub fn embedded(mut self) -> Self {
        self.is_embedded = true;
        self
    }

    /// Returns an invisible SVG element with the style that all embedded diagrams of a page share.
    #[must_use]
    pub fn page_style() -> String {
        format!(
            "<svg width='0' height='0' style='position:absolute'>{}</svg>",
            defined()
        )
    }

    /// Returns the diagram as SVG.
    #[must_use]
    pub fn to_svg(&self) -> String {
        written(|svg| self.draw(svg))
    }

    pub(super) fn marks(&self, step: usize) -> &[Mark] {
        let step = self.explanation.steps.get(step);
        step.map_or(&[], |step| &step.marks)
    }

    pub(super) fn abbreviations(&self) -> Abbreviations {
        Abbreviations::of(self.steps, Some(self.explanation))
    }

    fn draw(&self, svg: &mut String) -> fmt::Result {
        let layout = Layout::of(self);
        let rows = self.steps.len();
        let longest = layout.steps.iter().map(|text| text.chars().count());
        let longest = longest.max().unwrap_or(0) + self.violates.map_or(0, |name| name.len() + 30);
        let texts = match self.is_embedded {
            true => 52,
            false => layout::LETTER * longest + 50,
        };
        let width = layout.texts + texts;
        let height = layout.bottom(rows) + 2;
        writeln!(
            svg,
            "<svg class='sequence' xmlns='http://www.w3.org/2000/svg' width='{width}' height='{height}' \
             viewBox='0 0 {width} {height}' role='img'>\n<title>{}</title>",
            escape::xml(&self.title())
        )?;
        if !self.is_embedded {
            writeln!(svg, "{}", defined())?;
        }
        for row in 1..=rows {
            self.draw_text(svg, &layout, row, width)?;
        }
        self.draw_lanes(svg, &layout)?;
        for row in 1..=rows {
            let marks = self.marks(row - 1);
            for mark in marks.iter().filter(|mark| mark.from.is_none()) {
                // A write is drawn below the event that causes it.
                let is_cause = |other: &Mark| other.lane == mark.lane && other.kind != mark.kind;
                let is_below = mark.kind == MarkKind::Write && marks.iter().any(is_cause);
                let y = layout.y(row) + if is_below { 9 } else { 0 };
                draw_event(svg, mark.kind, (layout.x(&mark.lane), y))?;
            }
        }
        for arrow in &layout.arrows {
            draw_arrow(svg, arrow)?;
        }
        if let Some(start) = self.cycle_start {
            let (x, top, bottom) = (
                layout.texts - 8,
                layout.y(start + 1) - 8,
                layout.y(rows) + 8,
            );
            writeln!(
                svg,
                "<path class='cycle' d='M{x} {bottom}h6V{top}h-6m4 -4l-4 4l4 4'><title>repeats forever</title></path>"
            )?;
        }
        writeln!(svg, "</svg>")
    }

    fn title(&self) -> String {
        match self.violates {
            Some(property) => format!("{} steps that violate {property}", self.steps.len()),
            None => format!("{} steps", self.steps.len()),
        }
    }

    /// Draws the number and text of a step, and highlights the step that violates the property.
    fn draw_text(
        &self,
        svg: &mut String,
        layout: &Layout<'_>,
        row: usize,
        width: usize,
    ) -> fmt::Result {
        let violates = self
            .violates
            .filter(|_| self.cycle_start.is_none() && row == self.steps.len());
        let class = match violates {
            Some(_) => "row violation",
            None => "row",
        };
        let top = layout.bottom(row - 1);
        write!(svg, "<g class='{class}' data-step='{row}'>")?;
        // On a page, the rectangle highlights the selected step and receives clicks.
        if violates.is_some() || self.is_embedded {
            write!(
                svg,
                "<rect x='1' y='{top}' width='{}' height='{}'/>",
                width - 2,
                layout.bottom(row) - top
            )?;
        }
        let base = layout.y(row) + 4;
        let x = layout.texts + 6;
        match (!self.is_embedded, violates) {
            (false, None) => write!(svg, "<text class='number' x='{x}' y='{base}'>{row}</text>")?,
            (false, Some(_)) => write!(svg, "<text x='{x}' y='{base}'>{row} ✗</text>")?,
            (true, _) => {
                let text = escape::xml(&layout.steps[row - 1]);
                write!(svg, "<text class='step' x='{x}' y='{base}'>{row}. {text}")?;
                let is_last = row == self.steps.len();
                if let Some(property) = self.violates.filter(|_| is_last) {
                    if let Some(start) = self.cycle_start {
                        write!(svg, " ↻ repeats from {}", start + 1)?;
                    }
                    write!(svg, " ✗ violates {}", escape::xml(property))?;
                }
                write!(svg, "</text>")?;
            }
        }
        writeln!(svg, "</g>")
    }

    /// Draws the name and line of each lane. The line is dotted while the participant is stopped.
    fn draw_lanes(&self, svg: &mut String, layout: &Layout<'_>) -> fmt::Result {
        for (lane, (x, name)) in self.explanation.lanes.iter().zip(&layout.lanes) {
            draw_label(svg, "node", (x - width(name) / 2, 20), name)?;
            let mut runs = lane.runs;
            let mut from = layout.y(0) - 10;
            let mut segment = |svg: &mut String, runs: bool, to: usize| {
                let class = if runs { "lane" } else { "lane stopped" };
                let line = writeln!(
                    svg,
                    "<line class='{class}' x1='{x}' y1='{from}' x2='{x}' y2='{to}'/>"
                );
                from = to;
                line
            };
            for row in 1..=self.steps.len() {
                let marks = self.marks(row - 1).iter();
                let here = marks.filter(|mark| mark.lane == lane.name);
                let runs_after = here.fold(runs, |runs, mark| match mark.kind {
                    MarkKind::Start => true,
                    MarkKind::Stop | MarkKind::Crash => false,
                    _ => runs,
                });
                if runs_after != runs {
                    segment(svg, runs, layout.y(row))?;
                    runs = runs_after;
                }
            }
            segment(svg, runs, layout.bottom(self.steps.len()))?;
        }
        Ok(())
    }
}

pub(super) fn written(write: impl FnOnce(&mut String) -> fmt::Result) -> String {
    let mut text = String::new();
    write(&mut text).expect("a string can be written to");
    text
}

/// Draws an event that involves only one lane.
fn draw_event(svg: &mut String, kind: MarkKind, (x, y): Point) -> fmt::Result {
    match kind {
        MarkKind::Start => writeln!(svg, "<circle class='start' cx='{x}' cy='{y}' r='5'/>"),
        MarkKind::Stop => {
            let (x, y) = (x - 5, y - 5);
            writeln!(
                svg,
                "<rect class='start' x='{x}' y='{y}' width='10' height='10'/>"
            )
        }
        MarkKind::Write => {
            let (x, y) = (x - 4, y - 3);
            writeln!(
                svg,
                "<rect class='write' x='{x}' y='{y}' width='8' height='7'><title>written to disk</title></rect>"
            )
        }
        MarkKind::Crash | MarkKind::Fault => cross(svg, (x, y)),
        _ => writeln!(svg, "<circle class='local' cx='{x}' cy='{y}' r='5'/>"),
    }
}

fn draw_arrow(svg: &mut String, arrow: &Arrow) -> fmt::Result {
    let (class, head) = match arrow.kind {
        MarkKind::Lost => ("lost", ""),
        MarkKind::Answer => ("answer", " marker-end='url(#arrow)'"),
        _ => ("message", " marker-end='url(#arrow)'"),
    };
    let points = Vec::from_iter(arrow.points.iter().map(|(x, y)| format!("{x},{y}")));
    writeln!(
        svg,
        "<polyline class='{class}' points='{}'{head}/>",
        points.join(" ")
    )?;
    if let Some(center) = arrow.cross {
        cross(svg, center)?;
    }
    match arrow.label.is_empty() {
        true => Ok(()),
        false => draw_label(svg, "sent", arrow.label_start, &arrow.label),
    }
}

/// Draws a text at exactly the width that the layout reserved, whichever font the viewer has.
fn draw_label(svg: &mut String, class: &str, (x, y): Point, text: &str) -> fmt::Result {
    writeln!(
        svg,
        "<text class='{class}' x='{x}' y='{y}' textLength='{}' lengthAdjust='spacingAndGlyphs'>{}</text>",
        width(text),
        escape::xml(text)
    )
}

/// Returns the style and the definition of the arrowhead.
fn defined() -> String {
    format!(
        "<style>{STYLE}</style><defs><marker id='arrow' markerUnits='userSpaceOnUse' markerWidth='10' \
         markerHeight='8' refX='10' refY='4' orient='auto'>\
         <polygon points='0 0, 10 4, 0 8' fill='#1a5fb4'/></marker></defs>"
    )
}

fn cross(svg: &mut String, (x, y): Point) -> fmt::Result {
    let (left, right, top, bottom) = (x - 6, x + 6, y - 6, y + 6);
    writeln!(
        svg,
        "<path class='fault' d='M{left} {top}L{right} {bottom}M{left} {bottom}L{right} {top}'/>"
    )
}
