//! A path as a sequence diagram: its content, and its form as SVG.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::explanation::Explanation;
use super::format::{Counterexample, Step};
use crate::model::{Mark, MarkKind};
use crate::readable;

/// A path to be drawn: time goes down, and each lane is one who takes part.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Sequence<'a> {
    pub(super) steps: &'a [Step],
    pub(super) explanation: &'a Explanation,
    pub(super) cycle_start: Option<usize>,
    pub(super) violates: Option<&'a str>,
    /// Whether it stands in a page that has the style and lists the texts of steps.
    is_embedded: bool,
}

/// Heights and widths in pixels.
const ROW: usize = 30;
const TOP: usize = 44;
const LEFT: usize = 40;
const LETTER: usize = 7;
const LEAST_SPACING: usize = 110;
const MAX_SPACING: usize = 260;

/// Each selector is confined to the diagram, which may stand in a page. Everything can be told apart without colour.
const STYLE: &str = "\
.sequence{font:13px system-ui,sans-serif;background:#fff}\
.sequence text{fill:#1b1b1f}\
.sequence .number,.sequence .sent{fill:#5c5f66}\
.sequence .node{font-weight:600}\
.sequence .sent{font-size:11px;paint-order:stroke;stroke:#fff;stroke-width:3}\
.sequence .lane{stroke:#6b7078;stroke-width:1.5}\
.sequence .stopped{stroke:#b5b8be;stroke-dasharray:2 5}\
.sequence .message,.sequence .answer,.sequence .lost{stroke:#1a5fb4;stroke-width:1.5}\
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
    /// Steps with what is known of them.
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

    /// A counterexample with what is known of it.
    #[must_use]
    pub fn of(found: &'a Counterexample, explanation: &'a Explanation) -> Self {
        Sequence {
            // A saved file may name a step that does not exist.
            cycle_start: found.cycle_start.filter(|start| *start < found.steps.len()),
            violates: Some(&found.property),
            ..Sequence::new(&found.steps, explanation)
        }
    }

    /// For a page that has [`Sequence::page_style`] and lists the texts of the steps: numbers stand beside them.
    #[must_use]
    pub fn embedded(mut self) -> Self {
        self.is_embedded = true;
        self
    }

    /// What all embedded diagrams of a page share; it takes no room.
    #[must_use]
    pub fn page_style() -> String {
        format!(
            "<svg width='0' height='0' style='position:absolute'>{}</svg>",
            defined()
        )
    }

    /// The diagram as SVG.
    #[must_use]
    pub fn to_svg(&self) -> String {
        written(|svg| self.draw(svg))
    }

    pub(super) fn marks(&self, step: usize) -> &[Mark] {
        let step = self.explanation.steps.get(step);
        step.map_or(&[], |step| &step.marks)
    }

    fn draw(&self, svg: &mut String) -> fmt::Result {
        let layout = Layout::of(self);
        let rows = self.steps.len();
        let longest = self.steps.iter().map(|step| step.text.chars().count());
        let longest = longest.max().unwrap_or(0) + self.violates.map_or(0, |name| name.len() + 30);
        let texts = match self.is_embedded {
            true => 44,
            false => LETTER * longest + 50,
        };
        let width = layout.texts() + texts;
        let height = y(rows) + ROW / 2;
        writeln!(
            svg,
            "<svg class='sequence' xmlns='http://www.w3.org/2000/svg' width='{width}' height='{height}' \
             viewBox='0 0 {width} {height}' role='img'>\n<title>{}</title>",
            escape(&self.title())
        )?;
        if !self.is_embedded {
            writeln!(svg, "{}", defined())?;
        }
        for row in 1..=rows {
            self.draw_text(svg, &layout, row, width)?;
        }
        self.draw_lanes(svg, &layout)?;
        for row in 1..=rows {
            for mark in self.marks(row - 1) {
                layout.draw_mark(svg, row, mark)?;
            }
        }
        if let Some(start) = self.cycle_start {
            let (x, top, bottom) = (layout.texts() - 8, y(start + 1) - 8, y(rows) + 8);
            writeln!(
                svg,
                "<path class='cycle' d='M{x} {bottom}h6V{top}h-6m4 -4l-4 4l4 4'><title>again and again</title></path>"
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

    /// The number of a step and what it is, marked where it violates what is claimed.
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
        let top = y(row) - ROW / 2;
        write!(svg, "<g class='{class}' data-step='{row}'>")?;
        // A page marks the step that is looked at, and takes clicks.
        if violates.is_some() || self.is_embedded {
            write!(
                svg,
                "<rect x='1' y='{top}' width='{}' height='{}'/>",
                width - 2,
                ROW
            )?;
        }
        let base = y(row) + 4;
        let x = layout.texts() + 6;
        match (!self.is_embedded, violates) {
            (false, None) => write!(svg, "<text class='number' x='{x}' y='{base}'>{row}</text>")?,
            (false, Some(_)) => write!(svg, "<text x='{x}' y='{base}'>{row} ✗</text>")?,
            (true, _) => {
                let text = escape(&readable::visible(&self.steps[row - 1].text));
                write!(svg, "<text class='step' x='{x}' y='{base}'>{row}. {text}")?;
                let is_last = row == self.steps.len();
                if let Some(property) = self.violates.filter(|_| is_last) {
                    if let Some(start) = self.cycle_start {
                        write!(svg, " ↻ again from {}", start + 1)?;
                    }
                    write!(svg, " ✗ violates {}", escape(property))?;
                }
                write!(svg, "</text>")?;
            }
        }
        writeln!(svg, "</g>")
    }

    /// A line for each lane, dotted while it does not run.
    fn draw_lanes(&self, svg: &mut String, layout: &Layout<'_>) -> fmt::Result {
        for lane in &self.explanation.lanes {
            let x = layout.x(&lane.name);
            let name = escape(&readable::visible(&lane.name));
            writeln!(
                svg,
                "<text class='node' x='{x}' y='20' text-anchor='middle'>{name}</text>"
            )?;
            let mut runs = lane.runs;
            let mut from = y(0) - 10;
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
                    segment(svg, runs, y(row))?;
                    runs = runs_after;
                }
            }
            segment(svg, runs, y(self.steps.len()) + ROW / 2)?;
        }
        Ok(())
    }
}

pub(super) fn written(write: impl FnOnce(&mut String) -> fmt::Result) -> String {
    let mut text = String::new();
    write(&mut text).expect("a string can be written to");
    text
}

/// Where lanes stand.
struct Layout<'a> {
    lanes: BTreeMap<&'a str, usize>,
    spacing: usize,
}

impl<'a> Layout<'a> {
    fn of(sequence: &Sequence<'a>) -> Self {
        let steps = sequence.explanation.steps.iter();
        let texts = steps
            .flat_map(|step| &step.marks)
            .filter_map(|mark| mark.text.as_ref());
        let longest = texts.map(|text| text.chars().count()).max().unwrap_or(0);
        let names = sequence.explanation.lanes.iter().map(|lane| &*lane.name);
        let widest = names
            .clone()
            .map(|name| name.chars().count())
            .max()
            .unwrap_or(0);
        Layout {
            lanes: names.zip(0..).collect(),
            spacing: (LETTER * longest.max(widest) + 24).clamp(LEAST_SPACING, MAX_SPACING),
        }
    }

    fn x(&self, lane: &str) -> usize {
        LEFT + self.lanes.get(lane).copied().unwrap_or(0) * self.spacing
    }

    /// Where the texts of steps begin.
    fn texts(&self) -> usize {
        let last = self.lanes.len().saturating_sub(1);
        LEFT + last * self.spacing + 40
    }

    fn draw_mark(&self, svg: &mut String, row: usize, mark: &Mark) -> fmt::Result {
        let here = (self.x(&mark.lane), y(row));
        let (x, y_here) = here;
        let Some(from) = &mark.from else {
            return match mark.kind {
                MarkKind::Start => {
                    writeln!(svg, "<circle class='start' cx='{x}' cy='{y_here}' r='5'/>")
                }
                MarkKind::Stop => {
                    let (x, y) = (x - 5, y_here - 5);
                    writeln!(
                        svg,
                        "<rect class='start' x='{x}' y='{y}' width='10' height='10'/>"
                    )
                }
                MarkKind::Write => {
                    let (x, y) = (x + 9, y_here - 4);
                    writeln!(
                        svg,
                        "<rect class='write' x='{x}' y='{y}' width='8' height='8'><title>written to disk</title></rect>"
                    )
                }
                MarkKind::Crash | MarkKind::Fault => cross(svg, here),
                _ => writeln!(svg, "<circle class='local' cx='{x}' cy='{y_here}' r='5'/>"),
            };
        };
        // A file may say anything.
        let origin = (self.x(from), y(mark.sent.unwrap_or(row).min(row)));
        let middle = (origin.0.midpoint(x), origin.1.midpoint(y_here));
        let (class, end) = match mark.kind {
            MarkKind::Lost => ("lost", middle),
            MarkKind::Answer => ("answer", here),
            _ => ("message", here),
        };
        let arrow = match class {
            "lost" => "",
            _ => " marker-end='url(#arrow)'",
        };
        writeln!(
            svg,
            "<line class='{class}' x1='{}' y1='{}' x2='{}' y2='{}'{arrow}/>",
            origin.0, origin.1, end.0, end.1,
        )?;
        if matches!(mark.kind, MarkKind::Lost | MarkKind::Damaged) {
            cross(svg, middle)?;
        }
        let Some(text) = &mark.text else {
            return Ok(());
        };
        let again = if mark.kind == MarkKind::Repeated {
            "↻ "
        } else {
            ""
        };
        writeln!(
            svg,
            "<text class='sent' x='{}' y='{}' text-anchor='middle'>{again}{}</text>",
            middle.0,
            middle.1 - 4,
            escape(&self.cut(text)),
        )
    }

    /// What fits between two lanes; the text of the step has it all.
    fn cut(&self, text: &str) -> String {
        readable::cut(readable::visible(text), self.spacing / LETTER)
    }
}

/// Style and heads of arrows.
fn defined() -> String {
    format!(
        "<style>{STYLE}</style><defs><marker id='arrow' markerWidth='10' markerHeight='8' refX='10' \
         refY='4' orient='auto'><polygon points='0 0, 10 4, 0 8' fill='#1a5fb4'/></marker></defs>"
    )
}

fn cross(svg: &mut String, (x, y): (usize, usize)) -> fmt::Result {
    let (left, right, top, bottom) = (x - 6, x + 6, y - 6, y + 6);
    writeln!(
        svg,
        "<path class='fault' d='M{left} {top}L{right} {bottom}M{left} {bottom}L{right} {top}'/>"
    )
}

fn y(row: usize) -> usize {
    TOP + row * ROW
}

fn escape(text: &str) -> String {
    let text = text.replace('&', "&amp;");
    text.replace('<', "&lt;").replace('>', "&gt;")
}
