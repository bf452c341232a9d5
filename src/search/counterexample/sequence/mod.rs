//! Sequence diagrams of paths, and their rendering as SVG.

mod layout;
mod legend;
#[cfg(test)]
mod tests;

use std::fmt::{self, Write as _};
use std::ops::Range;

use self::layout::{Arrow, Label, Layout, Point, width};
use self::legend::{Entry, SAMPLE, Sample};
use super::abbreviations::Abbreviations;
use super::explanation::Explanation;
use super::format::{Counterexample, Step};
use crate::model::{Mark, MarkKind};
use crate::readable::escape;

/// A sequence diagram of a path, with a vertical lane for each participant and a row for each step.
///
/// A box on a lane shows the value that its node reads: at the start, after each change, and at the end.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Sequence<'a> {
    pub(super) steps: &'a [Step],
    pub(super) explanation: &'a Explanation,
    pub(super) cycle_start: Option<usize>,
    pub(super) violates: Option<&'a str>,
    /// Whether the enclosing HTML page provides the style.
    is_embedded: bool,
}

/// The diagram's CSS. Selectors are scoped, since the diagram may be part of a page. No distinction relies on colour
/// alone.
const STYLE: &str = "\
.sequence{font:13px system-ui,sans-serif;background:#fff}\
.sequence text{fill:#1b1b1f}\
.sequence .legend{fill:#5c5f66}\
.sequence .node,.sequence .sent,.sequence .value,.sequence .step,.sequence .cause,.sequence .definition,.sequence .legend{font:11.6px ui-monospace,monospace;white-space:pre}\
.sequence .node{font-weight:700}\
.sequence .lane{stroke:#6b7078;stroke-width:1.5}\
.sequence .stopped{stroke:#b5b8be;stroke-dasharray:2 5}\
.sequence .message,.sequence .answer,.sequence .lost{fill:none;stroke:#1a5fb4;stroke-width:1.5}\
.sequence .answer{stroke-dasharray:5 3}\
.sequence .lost{stroke:#a51d2d;stroke-dasharray:2 2}\
.sequence .local{fill:#1a5fb4}\
.sequence .write{fill:#613583}\
.sequence .start{fill:#fff;stroke:#1c7c4a;stroke-width:2}\
.sequence .fault{fill:none;stroke:#a51d2d;stroke-width:2.5}\
.sequence .row rect{fill:transparent}\
.sequence .violation rect{fill:#fbe9e9;stroke:#a51d2d}\
.sequence .violation .step{font-weight:600}\
.sequence .read{fill:#fff;stroke:#1b1b1f}\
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

    /// Omits the style and makes each row selectable, for an HTML page that includes [`Sequence::page_style`].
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

    /// Returns the events of a row. Row 0 is the initial state.
    fn marks_of_row(&self, row: usize) -> &[Mark] {
        row.checked_sub(1).map_or(&[], |step| self.marks(step))
    }

    /// Returns the short forms of the messages, with the definitions of the names that these steps use.
    pub(super) fn abbreviations(
        &self,
        steps: impl Iterator<Item = usize>,
    ) -> (Abbreviations, Vec<String>) {
        let mut abbreviations = Abbreviations::of(self.steps, Some(self.explanation));
        let texts = steps.flat_map(|step| {
            let labels = self.marks(step).iter().filter_map(|it| it.text.as_deref());
            labels.chain([&*self.steps[step].text])
        });
        let definitions = abbreviations.name_long_values(texts);
        (abbreviations, definitions)
    }

    /// Returns the names and values of the nodes whose value has changed in a row. The first and last rows have all.
    pub(super) fn reads(&self, row: usize) -> impl Iterator<Item = &(String, String)> {
        let views = |row: usize| {
            self.explanation
                .views
                .get(row)
                .map_or(&[][..], Vec::as_slice)
        };
        let is_inner = (1..self.steps.len()).contains(&row);
        let known = if is_inner { views(row - 1) } else { &[] };
        views(row).iter().filter(|view| !known.contains(view))
    }

    fn draw(&self, svg: &mut String) -> fmt::Result {
        let layout = Layout::of(self);
        let rows = self.steps.len();
        let width = layout.right();
        let height = layout.height();
        writeln!(
            svg,
            "<svg class='sequence' xmlns='http://www.w3.org/2000/svg' width='{width}' height='{height}' \
             viewBox='0 0 {width} {height}' role='img'>\n<title>{}</title>",
            escape::xml(&self.title())
        )?;
        if !self.is_embedded {
            writeln!(svg, "{}", defined())?;
        }
        for row in 0..=rows {
            self.draw_text(svg, &layout, row, width)?;
        }
        self.draw_lanes(svg, &layout)?;
        for (mark, y) in self.events(&layout) {
            if mark.from.is_none() {
                draw_event(svg, mark.kind, (layout.x(&mark.lane), y))?;
            }
        }
        for arrow in &layout.arrows {
            draw_arrow(svg, arrow)?;
        }
        for read in &layout.reads {
            draw_box(svg, read.corner, read.size)?;
            read.lines
                .iter()
                .try_for_each(|line| draw_label(svg, line))?;
        }
        for line in &layout.definitions {
            draw_label(svg, line)?;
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
        writeln!(svg, "<g class='key'>")?;
        for entry in &layout.legend {
            draw_entry(svg, entry)?;
        }
        writeln!(svg, "</g></svg>")
    }

    /// Returns all events in order, with their y coordinates.
    fn events(&self, layout: &Layout<'_>) -> impl Iterator<Item = (&Mark, usize)> {
        (1..=self.steps.len()).flat_map(|row| {
            let tracks = layout.tracks(row).iter().copied();
            self.marks_of_row(row).iter().zip(tracks)
        })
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
        let top = layout.top(row);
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
        for line in layout.captions(row) {
            draw_label(svg, line)?;
        }
        writeln!(svg, "</g>")
    }

    /// Draws the name and line of each lane. The line is dotted while the participant is stopped.
    fn draw_lanes(&self, svg: &mut String, layout: &Layout<'_>) -> fmt::Result {
        for (lane, (x, name)) in self.explanation.lanes.iter().zip(&layout.lanes) {
            draw_label(svg, &Label::new("node", (x - width(name) / 2, 20), name))?;
            let mut runs = lane.runs;
            let mut from = layout.y(0) - 4;
            for (mark, y) in self.events(layout) {
                let runs_after = match mark.kind {
                    MarkKind::Start => true,
                    MarkKind::Stop | MarkKind::Crash => false,
                    _ => runs,
                };
                if mark.lane == lane.name && runs_after != runs {
                    draw_lane(svg, runs, *x, from..y)?;
                    (runs, from) = (runs_after, y);
                }
            }
            draw_lane(svg, runs, *x, from..layout.bottom(self.steps.len()))?;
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
                "<rect class='write' x='{x}' y='{y}' width='8' height='7'/>"
            )
        }
        MarkKind::Crash => cross(svg, (x, y)),
        MarkKind::Fault => {
            let (left, right, top, bottom) = (x - 6, x + 6, y - 6, y + 5);
            writeln!(
                svg,
                "<path class='fault' d='M{x} {top}L{right} {bottom}L{left} {bottom}Z'/>"
            )
        }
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
    arrow
        .label
        .iter()
        .try_for_each(|line| draw_label(svg, line))
}

fn draw_entry(svg: &mut String, entry: &Entry) -> fmt::Result {
    let (x, y) = entry.start;
    let right = x + SAMPLE;
    match entry.sample {
        Sample::Event(kind) => draw_event(svg, kind, (right, y))?,
        Sample::Arrow(kind) => {
            let cross = match kind {
                MarkKind::Lost => Some((right, y)),
                MarkKind::Damaged => Some((x + 8, y)),
                _ => None,
            };
            let arrow = Arrow {
                kind,
                points: vec![(x, y), (right, y)],
                cross,
                label: Vec::new(),
            };
            draw_arrow(svg, &arrow)?;
        }
        Sample::Stopped => draw_lane(svg, false, right, y - 8..y + 8)?,
        Sample::Value => draw_box(svg, (x, y - 7), (SAMPLE, 14))?,
    }
    draw_label(svg, &entry.label)
}

fn draw_lane(svg: &mut String, runs: bool, x: usize, span: Range<usize>) -> fmt::Result {
    let class = if runs { "lane" } else { "lane stopped" };
    let Range { start, end } = span;
    writeln!(
        svg,
        "<line class='{class}' x1='{x}' y1='{start}' x2='{x}' y2='{end}'/>"
    )
}

fn draw_box(svg: &mut String, (x, y): Point, (width, height): Point) -> fmt::Result {
    writeln!(
        svg,
        "<rect class='read' x='{x}' y='{y}' width='{width}' height='{height}' rx='3'/>"
    )
}

/// Draws a text at exactly the width that the layout reserved, whichever font the viewer has.
fn draw_label(svg: &mut String, label: &Label) -> fmt::Result {
    let Label { class, start, text } = label;
    let (x, y) = start;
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
