//! The chain of causes of a violation: arrows between the bars of a timeline, and the same links in words.
//!
//! An arrow leaves its cause vertically, runs beside the row of its effect on a level that it shares with no overlapping
//! arrow, and enters the effect vertically. So one route serves every direction, and a bar that is its own cause.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use concord_logs::history::{Operation, Relation, Violation};
use concord_search::readable::cut;
use maud::{Html, html};

use crate::text::counted;

/// The width of a character of the timeline, in pixels. The drawing is stretched to fit the actual font.
const CHARACTER: usize = 7;
/// The following heights are in pixels, and agree with `timeline.css`.
const BAR_HEIGHT: usize = 22;
const BAR_MARGIN: usize = 2;
const LANE_PADDING: usize = 3;
/// The distance between two levels of arrows, which leaves room for their numbers.
const LEVEL: usize = 18;
/// The maximum number of links that are listed from each end of a chain.
const MAX_LISTED: usize = 50;
const MAX_TEXT: usize = 160;

/// The place of a bar on the timeline.
pub(super) struct Place {
    /// The index of the operation in the violation, unless it is context.
    pub(super) operation: Option<usize>,
    /// The row, counted over all lanes.
    pub(super) row: usize,
    pub(super) columns: Range<usize>,
}

/// The columns of the arrows that run at one distance from a row.
type Level = Vec<Range<usize>>;

/// A row of bars, with the levels of the arrows that enter it.
#[derive(Default)]
struct Row {
    lane: usize,
    above: Vec<Level>,
    below: Vec<Level>,
}

/// One end of an arrow.
#[derive(Clone, Copy)]
struct Port {
    row: usize,
    column: usize,
}

struct Arrow {
    /// The index of the link in the chain.
    link: usize,
    relation: Relation,
    from: Port,
    to: Port,
    level: usize,
}

/// The arrows of the links whose ends are both drawn, and the room that they need.
pub(super) struct Chain {
    arrows: Vec<Arrow>,
    rows: Vec<Row>,
    /// The columns that have a vertical line.
    columns: HashSet<usize>,
    /// The width of the timeline, in characters.
    width: usize,
}

/// The presentation of a [`Relation`].
struct Style {
    class: &'static str,
    name: &'static str,
    meaning: &'static str,
    /// The words between the cause and the effect.
    verb: &'static str,
}

fn style(relation: Relation) -> Style {
    let (class, name, meaning, verb) = match relation {
        Relation::Session => ("session", "session", "one process did both", "precedes"),
        Relation::ReadFrom => (
            "read-from",
            "read from",
            "the read shows the update",
            "is seen by",
        ),
        Relation::Final => (
            "final",
            "final",
            "a final read sees all before it",
            "is settled before",
        ),
        _ => (
            "arbitration",
            "arbitration",
            "a read orders the updates",
            "is ordered before",
        ),
    };
    Style {
        class,
        name,
        meaning,
        verb,
    }
}

/// Returns the height that levels of arrows take, with the margin of their bars.
fn room(levels: &[Level]) -> usize {
    if levels.is_empty() {
        BAR_MARGIN
    } else {
        levels.len() * LEVEL + LEVEL / 2
    }
}

impl Row {
    /// Returns the distance of the bars from the top of the row.
    fn top(&self) -> usize {
        room(&self.above)
    }

    fn height(&self) -> usize {
        self.top() + BAR_HEIGHT + room(&self.below)
    }
}

impl Arrow {
    /// Returns the distance of the horizontal line from the effect's bar.
    fn distance(&self) -> usize {
        (self.level + 1) * LEVEL
    }

    /// Returns the vertical coordinate at a distance from the effect's bar, on the side on which the arrow arrives.
    fn y(&self, tops: &[usize], distance: usize) -> usize {
        let top = tops[self.to.row];
        if self.from.row > self.to.row {
            top + BAR_HEIGHT + distance
        } else {
            top - distance
        }
    }
}

impl Chain {
    /// Routes the arrows. `lanes` has the lane of each row.
    pub(super) fn new(
        violation: Option<&Violation>,
        places: &[Place],
        lanes: impl Iterator<Item = usize>,
        width: usize,
    ) -> Self {
        let mut rows = Vec::from_iter(lanes.map(|lane| Row {
            lane,
            ..Row::default()
        }));
        let drawn = places
            .iter()
            .filter_map(|place| Some((place.operation?, place)));
        let drawn: HashMap<_, _> = drawn.collect();
        let mut taken = HashSet::new();
        let mut arrows = Vec::new();
        for (index, link) in violation
            .iter()
            .flat_map(|violation| &violation.chain)
            .enumerate()
        {
            let (Some(cause), Some(effect)) = (drawn.get(&link.from), drawn.get(&link.to)) else {
                continue;
            };
            let crossed = cause.row.min(effect.row) + 1..cause.row.max(effect.row);
            let obstacles =
                Vec::from_iter(places.iter().filter(|place| crossed.contains(&place.row)));
            let from = port(cause, cause.columns.end - 3, &obstacles, &mut taken);
            let to = port(effect, effect.columns.start + 3, &[], &mut taken);

            let extent = from.column.min(to.column) - 1..from.column.max(to.column) + 2;
            let row = &mut rows[to.row];
            let levels = if from.row > to.row {
                &mut row.below
            } else {
                &mut row.above
            };
            arrows.push(Arrow {
                link: index,
                relation: link.relation,
                from,
                to,
                level: reserve(levels, extent),
            });
        }
        Self {
            arrows,
            rows,
            columns: taken,
            width,
        }
    }

    /// Returns the CSS that makes room for the arrows in a row.
    pub(super) fn row_style(&self, row: usize) -> String {
        let row = &self.rows[row];
        format!("height:{}px;--top:{}px", row.height(), row.top())
    }

    /// Returns the items of the legend for the relations that occur.
    pub(super) fn legend(&self) -> Html {
        let mut seen = HashSet::new();
        let styles = self.arrows.iter().map(|arrow| style(arrow.relation));
        html! {
            @for style in styles.filter(|style| seen.insert(style.class)) {
                li {
                    svg class={ "link " (style.class) } width="40" height="10" aria-hidden="true" {
                        path .line d="M0 5H33" {}
                        path d="M40 5l-8 -4v8z" {}
                    }
                    span { b { (style.name) } ": " (style.meaning) }
                }
            }
        }
    }

    /// Returns the drawing, whose origin is the top left corner of the first lane.
    pub(super) fn drawing(&self) -> Html {
        let mut tops = Vec::new();
        let mut height = 0;
        for row in &self.rows {
            tops.push(height + (2 * row.lane + 1) * LANE_PADDING + row.top());
            height += row.height();
        }
        html! {
            @if !self.arrows.is_empty() {
                svg .arrows aria-hidden="true" preserveAspectRatio="none"
                    viewBox={ "0 0 " (self.width * CHARACTER) " " (height) }
                    style={ "width:" (self.width) "ch;height:" (height) "px" } {
                    @for arrow in &self.arrows { (draw(arrow, &tops)) }
                    // The numbers come last, so that no line covers them.
                    @for arrow in &self.arrows { (number(arrow, &tops, &self.columns)) }
                }
            }
        }
    }
}

/// Returns the links as a list, with the numbers of their arrows. A long chain loses its middle.
pub(super) fn words(violation: &Violation) -> Html {
    let omitted = MAX_LISTED..violation.chain.len().saturating_sub(MAX_LISTED);
    html! {
        @if !violation.chain.is_empty() {
            h3 { "Chain of causes" }
            ol .chain {
                @for (index, link) in violation.chain.iter().enumerate() {
                    @let style = style(link.relation);
                    @if !omitted.contains(&index) {
                        li value=(index + 1) {
                            b class={ "link " (style.class) } { (style.name) } ": "
                            (mention(&violation.operations[link.from])) " " (style.verb) " "
                            (mention(&violation.operations[link.to]))
                        }
                    } @else if index == omitted.start {
                        li .quiet { (counted(omitted.len(), "link")) " omitted; " code { "--format json" } " lists all" }
                    }
                }
            }
        }
    }
}

/// Takes the column of a bar that is nearest to `preferred`, among those that no other arrow uses and in which a line
/// crosses the fewest `obstacles`.
fn port(place: &Place, preferred: usize, obstacles: &[&Place], taken: &mut HashSet<usize>) -> Port {
    let cost = |column: &usize| {
        let crossed = obstacles
            .iter()
            .filter(|bar| (bar.columns.start..=bar.columns.end).contains(column));
        let is_beside = taken.contains(&(column - 1)) || taken.contains(&(column + 1));
        (
            taken.contains(column),
            is_beside,
            crossed.count(),
            column.abs_diff(preferred),
        )
    };
    let columns = place.columns.start + 1..place.columns.end;
    let column = columns.min_by_key(cost).unwrap_or(preferred);
    taken.insert(column);
    Port {
        row: place.row,
        column,
    }
}

/// Adds `extent` to the first level that has room for it, and returns that level.
fn reserve(levels: &mut Vec<Level>, extent: Range<usize>) -> usize {
    let is_apart = |other: &Range<usize>| other.end <= extent.start || extent.end <= other.start;
    let free = levels.iter().position(|level| level.iter().all(is_apart));
    let level = free.unwrap_or(levels.len());
    levels.resize(levels.len().max(level + 1), Vec::new());
    levels[level].push(extent);
    level
}

/// Draws an arrow. `tops` has the upper edge of the bars of each row.
fn draw(arrow: &Arrow, tops: &[usize]) -> Html {
    let Arrow { from, to, .. } = arrow;
    let start = tops[from.row] + if from.row < to.row { BAR_HEIGHT } else { 0 };
    let [tip, base, y] = [0, 8, arrow.distance()].map(|distance| arrow.y(tops, distance));
    let [from, to] = [from, to].map(|port| port.column * CHARACTER);
    html! {
        g class={ "link " (style(arrow.relation).class) } {
            circle cx=(from) cy=(start) r="4" {}
            path .line d=(format!("M{from} {start}V{y}H{to}V{base}")) {}
            path .head d=(format!("M{to} {tip}L{} {base}h10z", to - 5)) {}
        }
    }
}

/// Draws the number of an arrow on its horizontal line: near its head, and clear of the vertical lines in `columns`.
fn number(arrow: &Arrow, tops: &[usize], columns: &HashSet<usize>) -> Html {
    let from = arrow.from.column;
    let to = arrow.to.column;
    let preferred = from.midpoint(to).clamp(to.saturating_sub(6), to + 6);
    let cost = |column: &usize| {
        let covers_line = (column - 1..=column + 1).any(|near| columns.contains(&near));
        (covers_line, column.abs_diff(preferred))
    };
    let column = (from.min(to)..=from.max(to)).min_by_key(cost);
    let x = column.unwrap_or(preferred) * CHARACTER;
    let y = arrow.y(tops, arrow.distance());
    html! {
        g class={ "number link " (style(arrow.relation).class) } transform=(format!("translate({x} {y})")) {
            circle r="8" {}
            text y="3.5" { (arrow.link + 1) }
        }
    }
}

fn mention(operation: &Operation) -> Html {
    html! {
        code { (cut(super::timeline::label(operation, true), MAX_TEXT)) }
        span .quiet { " of process " (cut(operation.process.clone(), MAX_TEXT)) }
    }
}
