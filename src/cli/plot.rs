//! Log-log line charts as SVG.

use std::fmt::{self, Write as _};
use std::ops::RangeInclusive;

use concord_search::readable::escape;

use crate::text::WRITABLE;

/// The side length of the plot area. All dimensions are in pixels.
const SIDE: f64 = 210.0;
const LEFT: f64 = 46.0;
const TOP: f64 = 34.0;
const WIDTH: f64 = 300.0;
const LINE: f64 = 17.0;
const ACROSS: usize = 3;

/// Dash patterns make the lines distinguishable without colour.
const STYLE: &str = "\
text{font:12px system-ui,sans-serif;fill:#1b1b1f}\
.area{font-weight:600}\
.number{fill:#5c5f66;font-size:11px}\
.grid{stroke:#e3e4e8}\
.even{stroke:#b5b8be;stroke-dasharray:2 5}\
.cost{fill:none;stroke-width:2}\
.cost.o0{stroke:#1a5fb4}\
.cost.o1{stroke:#a51d2d;stroke-dasharray:7 3}\
.cost.o2{stroke:#1c7c4a;stroke-dasharray:2 3}\
.cost.o3{stroke:#613583;stroke-dasharray:9 3 2 3}";

/// One pair of axes with its lines.
pub struct Diagram {
    pub title: String,
    pub x: Axis,
    pub y: Axis,
    /// The endpoints of a faint reference line.
    pub guide: Option<[(f64, f64); 2]>,
    /// Whether each point has a dot.
    pub has_markers: bool,
    pub lines: Vec<Line>,
}

/// A named series of points.
pub struct Line {
    pub name: String,
    pub points: Vec<(f64, f64)>,
}

/// A logarithmic axis.
pub struct Axis {
    /// The exponents of the powers of ten on the axis; at least two.
    pub decades: RangeInclusive<i32>,
    pub label: fn(f64) -> String,
}

impl Axis {
    /// Returns the shortest axis that covers all positive values.
    pub fn fitting(values: impl Iterator<Item = f64> + Clone, label: fn(f64) -> String) -> Self {
        let logs = values.filter(|value| *value > 0.0).map(f64::log10);
        let lowest = logs
            .clone()
            .map(|log| log.floor() as i32)
            .min()
            .unwrap_or(0);
        let highest = logs.map(|log| log.ceil() as i32).fold(lowest + 1, i32::max);
        Self {
            decades: lowest..=highest,
            label,
        }
    }

    fn ticks(&self) -> impl Iterator<Item = (f64, String)> {
        let values = self.decades.clone().map(|decade| 10_f64.powi(decade));
        values.map(|value| (value, (self.label)(value)))
    }

    /// Returns the position of `value` on the axis, in pixels. Values out of range are clamped.
    fn offset(&self, value: f64) -> f64 {
        let [lowest, highest] = [*self.decades.start(), *self.decades.end()].map(f64::from);
        SIDE * (value.log10().clamp(lowest, highest) - lowest) / (highest - lowest)
    }
}

/// Draws the diagrams side by side.
pub fn svg(title: &str, diagrams: &[Diagram]) -> String {
    let mut svg = String::new();
    draw(title, diagrams, &mut svg).expect(WRITABLE);
    svg
}

fn draw(title: &str, diagrams: &[Diagram], svg: &mut String) -> fmt::Result {
    let title = escape::xml(title);
    let lines = diagrams.iter().map(|diagram| diagram.lines.len());
    let most = lines.max().unwrap_or(0);
    let height = TOP + SIDE + 26.0 + LINE * most as f64 + 14.0;
    let columns = diagrams.len().min(ACROSS);
    let rows = diagrams.len().div_ceil(ACROSS);
    let (all_width, all_height) = (WIDTH * columns as f64, height * rows as f64);
    writeln!(
        svg,
        "<svg xmlns='http://www.w3.org/2000/svg' width='{all_width}' height='{all_height}' \
         viewBox='0 0 {all_width} {all_height}' role='img'>\n\
         <title>{title}</title>\n\
         <style>{STYLE}</style>\n\
         <rect width='{all_width}' height='{all_height}' fill='#fff'/>"
    )?;
    for (at, diagram) in diagrams.iter().enumerate() {
        let (x, y) = (WIDTH * (at % ACROSS) as f64, height * (at / ACROSS) as f64);
        writeln!(svg, "<g transform='translate({x} {y})'>")?;
        draw_diagram(diagram, svg)?;
        writeln!(svg, "</g>")?;
    }
    writeln!(svg, "</svg>")
}

fn draw_diagram(diagram: &Diagram, svg: &mut String) -> fmt::Result {
    let title = escape::xml(&diagram.title);
    writeln!(svg, "<text class='area' x='{LEFT}' y='20'>{title}</text>")?;
    let (right, bottom) = (LEFT + SIDE, TOP + SIDE);
    let x = |value| LEFT + diagram.x.offset(value);
    let y = |value| bottom - diagram.y.offset(value);
    for (value, label) in diagram.y.ticks() {
        let y = y(value);
        writeln!(
            svg,
            "<line class='grid' x1='{LEFT}' y1='{y:.1}' x2='{right}' y2='{y:.1}'/>\
             <text class='number' x='{}' y='{:.1}' text-anchor='end'>{label}</text>",
            LEFT - 6.0,
            y + 4.0
        )?;
    }
    for (value, label) in diagram.x.ticks() {
        let x = x(value);
        writeln!(
            svg,
            "<line class='grid' x1='{x:.1}' y1='{TOP}' x2='{x:.1}' y2='{bottom}'/>\
             <text class='number' x='{x:.1}' y='{}' text-anchor='middle'>{label}</text>",
            bottom + 16.0
        )?;
    }
    if let Some([from, to]) = diagram.guide {
        writeln!(
            svg,
            "<line class='even' x1='{:.1}' y1='{:.1}' x2='{:.1}' y2='{:.1}'/>",
            x(from.0),
            y(from.1),
            x(to.0),
            y(to.1)
        )?;
    }
    for (at, line) in diagram.lines.iter().enumerate() {
        let pixels = line.points.iter().map(|point| (x(point.0), y(point.1)));
        let points = pixels.clone().map(|(x, y)| format!("{x:.1},{y:.1}"));
        let points: Vec<String> = points.collect();
        let class = format!("cost o{}", at % 4);
        let middle = bottom + 26.0 + LINE * (at as f64 + 0.5);
        let name = escape::xml(&line.name);
        writeln!(
            svg,
            "<polyline class='{class}' points='{}'/>\
             <line class='{class}' x1='{LEFT}' y1='{middle}' x2='{}' y2='{middle}'/>\
             <text x='{}' y='{}'>{name}</text>",
            points.join(" "),
            LEFT + 26.0,
            LEFT + 32.0,
            middle + 4.0
        )?;
        if diagram.has_markers {
            for (x, y) in pixels {
                writeln!(
                    svg,
                    "<circle class='{class}' cx='{x:.1}' cy='{y:.1}' r='2'/>"
                )?;
            }
        }
    }
    Ok(())
}
