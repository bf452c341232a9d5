//! A timeline of operations: a lane for each process and a bar for each operation.
//!
//! The horizontal axis keeps the order of events but not their distances, so that every label fits its bar. Lengths are in
//! characters of a monospaced font.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::iter::repeat_n;

use concord_logs::history::{Operation, Outcome, Violation};
use concord_search::readable::cut;
use maud::{Html, html};
use serde_json::Value;

use super::chain::{Chain, Place, words};
use crate::text::{counted, grouped};

/// The maximum number of drawn operations from the violation's sub-history.
const MAX_HIGHLIGHTED: usize = 60;
/// That maximum if arrows join the operations, which takes more room.
const MAX_LINKED: usize = 24;
/// The maximum number of other operations that are drawn.
const MAX_CONTEXT: usize = 24;
/// The width, in characters, up to which other operations are added around a violation, so that it is visible without
/// scrolling.
const MAX_WIDTH: usize = 136;
/// The maximum length of a bar's label.
const MAX_LABEL: usize = 36;
const MAX_CONTEXT_LABEL: usize = 18;
const MAX_NAME: usize = 16;
const MAX_TOOLTIP: usize = 400;
/// The room for a bar's border and padding, and for a marker of omitted operations.
const PADDING: usize = 2;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Context,
    Cause,
    Culprit,
}

struct Bar<'a> {
    operation: &'a Operation,
    /// The index of the operation in the violation, unless it is context.
    index: Option<usize>,
    role: Role,
    label: String,
    /// Whether the operation that was invoked just before this one is omitted from the timeline.
    follows_gap: bool,
}

impl Bar<'_> {
    fn start(&self) -> u64 {
        self.operation.invoked.position
    }

    /// Returns the position at which the operation ends, or `None` if it may take effect at any later time.
    fn end(&self) -> Option<u64> {
        let completed = self.operation.completed.as_ref()?;
        (self.operation.outcome != Outcome::Info).then_some(completed.position)
    }

    /// Returns the minimum width.
    fn width(&self) -> usize {
        self.label.chars().count() + PADDING
    }

    fn classes(&self) -> String {
        let role = match self.role {
            Role::Context => "",
            Role::Cause => " cause",
            Role::Culprit => " culprit",
        };
        let outcome = match self.operation.outcome {
            Outcome::Ok => "",
            Outcome::Fail => " failed",
            _ => " unknown",
        };
        format!("bar{role}{outcome}")
    }

    fn tooltip(&self) -> String {
        let operation = self.operation;
        let mut text = operation.to_string();
        let events = [
            ("invoked", Some(&operation.invoked)),
            ("completed", operation.completed.as_ref()),
        ];
        for (name, event) in events {
            let Some(event) = event else { continue };
            text += &match &event.time {
                Some(time) => format!("\n{name} at time {time}"),
                None => format!("\n{name} at position {}", event.position),
            };
            text.extend(event.line.map(|line| format!(", line {line}")));
        }
        cut(text, MAX_TOOLTIP)
    }
}

/// Returns the keys of a violation's operations. A chain of causes can cross keys.
fn keys(violation: Option<&Violation>) -> Vec<&Value> {
    let operations = violation.iter().flat_map(|violation| &violation.operations);
    let mut seen = HashSet::new();
    let keys = operations.filter_map(|operation| operation.key.as_ref());
    keys.filter(|key| seen.insert(*key)).collect()
}

/// Returns the sub-history with the other operations on its keys, in the order of invocation. Each operation of the
/// sub-history comes with its index there.
fn candidates<'a>(
    operations: &'a [Operation],
    violation: Option<&'a Violation>,
) -> Vec<(&'a Operation, Option<usize>)> {
    // A sub-history may show only a part of a result.
    let identity = |it: &'a Operation| {
        let start = (it.invoked.position, it.invoked.line);
        (start, &it.process, &it.function, &it.key, &it.argument)
    };
    let causes = violation.map_or(&[][..], |violation| &violation.operations);
    let identities: HashSet<_> = causes.iter().map(identity).collect();
    let keys: HashSet<_> = causes.iter().map(|cause| &cause.key).collect();
    let context = operations.iter().filter(|operation| {
        (keys.is_empty() || keys.contains(&operation.key))
            && !identities.contains(&identity(operation))
    });
    let mut all = Vec::from_iter(causes.iter().zip((0..).map(Some)));
    all.extend(context.map(|operation| (operation, None)));
    all.sort_by_key(|(operation, _)| operation.invoked.position);
    all
}

/// Returns the distance of each operation of a violation from the nearer end of its chain. The ends contradict each other,
/// so a long chain loses its middle.
fn chain_depths(violation: &Violation) -> Vec<usize> {
    let mut depths = vec![usize::MAX; violation.operations.len()];
    for (index, link) in violation.chain.iter().enumerate() {
        let depth = index.min(violation.chain.len() - 1 - index);
        for end in [link.from, link.to] {
            depths[end] = depths[end].min(depth);
        }
    }
    depths[violation.culprit] = 0;
    depths
}

/// Returns the operations to draw, in the order of invocation: the sub-history, and the operations on its keys that are
/// nearest to it. Without a violation, these are the last operations.
fn select<'a>(operations: &'a [Operation], violation: Option<&'a Violation>) -> Vec<Bar<'a>> {
    let all = candidates(operations, violation);
    let with_keys = keys(violation).len() != 1;
    let culprit = violation.and_then(|violation| {
        (all.iter()).position(|(_, index)| *index == Some(violation.culprit))
    });
    let focus = culprit.unwrap_or(all.len());

    let depths = violation.map(chain_depths).unwrap_or_default();
    let mut highlighted = Vec::from_iter((0..all.len()).filter(|at| all[*at].1.is_some()));
    highlighted.sort_by_key(|at| (all[*at].1.map(|index| depths[index]), at.abs_diff(focus)));
    let has_chain = violation.is_some_and(|violation| !violation.chain.is_empty());
    let max = if has_chain {
        MAX_LINKED
    } else {
        MAX_HIGHLIGHTED
    };
    let omitted = highlighted.split_off(highlighted.len().min(max));
    let (highlighted, omitted) = (
        BTreeSet::from_iter(highlighted),
        BTreeSet::from_iter(omitted),
    );
    let is_context = |at: &usize| !highlighted.contains(at) && !omitted.contains(at);
    let mut context = Vec::from_iter((0..all.len()).filter(is_context));
    context.sort_by_cached_key(|at| {
        let before = highlighted.range(..at).next_back();
        let neighbors = before.into_iter().chain(highlighted.range(at..).next());
        let distance = neighbors.map(|other| other.abs_diff(*at)).min();
        (distance, at.abs_diff(focus))
    });
    context.truncate(MAX_CONTEXT);

    let bars = |context: &[usize]| {
        let drawn = BTreeSet::from_iter(context.iter().chain(&highlighted).copied());
        Vec::from_iter(drawn.iter().map(|at| {
            let (role, max_label) = match highlighted.contains(at) {
                true if culprit == Some(*at) => (Role::Culprit, MAX_LABEL),
                true => (Role::Cause, MAX_LABEL),
                false => (Role::Context, MAX_CONTEXT_LABEL),
            };
            let (operation, index) = all[*at];
            Bar {
                operation,
                index,
                role,
                label: cut(label(operation, with_keys), max_label),
                follows_gap: *at > 0 && !drawn.contains(&(at - 1)),
            }
        }))
    };
    let counts = Vec::from_iter(1..=context.len());
    let fits = |count: &usize| Axis::new(&bars(&context[..*count])).width <= MAX_WIDTH;
    bars(&context[..counts.partition_point(fits)])
}

pub(super) fn label(operation: &Operation, with_key: bool) -> String {
    let mut operation = operation.clone();
    operation.key.take_if(|_| !with_key);
    let text = operation.to_string();
    let text = match text.strip_suffix(" with unknown outcome") {
        Some(call) => format!("{call} ?"),
        None => text,
    };
    text.replacen("() -> ", " → ", 1)
}

/// The horizontal coordinate of each event. At equal positions, invocations come first, so that the bars overlap.
struct Axis {
    coordinates: BTreeMap<(u64, bool), usize>,
    width: usize,
}

impl Axis {
    fn new(bars: &[Bar<'_>]) -> Self {
        let mut events = BTreeMap::<_, Vec<&Bar<'_>>>::new();
        for bar in bars {
            events.entry((bar.start(), false)).or_default().push(bar);
            if let Some(end) = bar.end() {
                events.entry((end, true)).or_default().push(bar);
            }
        }
        let (mut coordinates, mut x, mut width) = (BTreeMap::new(), 0, 0);
        for ((position, is_end), bars) in events {
            x += 1;
            if !is_end && bars.iter().any(|bar| bar.follows_gap) {
                x += PADDING;
            }
            for bar in bars {
                let start = coordinates.get(&(bar.start(), false)).unwrap_or(&x);
                let label_end = start + bar.width();
                if is_end {
                    x = x.max(label_end);
                }
                width = width.max(x).max(label_end);
            }
            coordinates.insert((position, is_end), x);
        }
        Self {
            coordinates,
            width: width + 2 * PADDING,
        }
    }

    fn span(&self, bar: &Bar<'_>) -> (usize, usize) {
        let end = bar.end().map(|end| self.coordinates[&(end, true)]);
        let start = self.coordinates[&(bar.start(), false)];
        (start, end.unwrap_or(self.width))
    }
}

/// A process with its rows of bars.
type Lane<'a> = (&'a str, Vec<Vec<&'a Bar<'a>>>);

/// Returns the rows of each process. Operations of one process that overlap are in different rows.
fn lanes<'a>(bars: &'a [Bar<'a>], axis: &Axis) -> Vec<Lane<'a>> {
    let mut lanes = BTreeMap::<_, Vec<Vec<&Bar<'_>>>>::new();
    for bar in bars {
        let process = &*bar.operation.process;
        // Shorter names come first, which sorts numbers by value.
        let rows = lanes.entry((process.len(), process)).or_default();
        let is_before = |last: &&Bar<'_>| axis.span(last).1 < axis.span(bar).0;
        match rows
            .iter_mut()
            .find(|row| row.last().is_some_and(is_before))
        {
            Some(row) => row.push(bar),
            None => rows.push(vec![bar]),
        }
    }
    let lanes = lanes.into_iter();
    lanes.map(|((_, process), rows)| (process, rows)).collect()
}

/// Routes the arrows of a violation's chain between the bars in their lanes.
fn chain(violation: Option<&Violation>, lanes: &[Lane<'_>], axis: &Axis) -> Chain {
    let rows = lanes.iter().flat_map(|(_, rows)| rows).enumerate();
    let places = rows.flat_map(|(row, bars)| {
        bars.iter().map(move |bar| {
            let (start, end) = axis.span(bar);
            // A bar without an end fades out, so its arrows stay near the label.
            let end = bar.end().map_or(start + bar.width(), |_| end);
            Place {
                operation: bar.index,
                row,
                columns: start..end,
            }
        })
    });
    let lanes_of_rows = lanes.iter().enumerate();
    let lanes_of_rows = lanes_of_rows.flat_map(|(lane, (_, rows))| repeat_n(lane, rows.len()));
    Chain::new(
        violation,
        &Vec::from_iter(places),
        lanes_of_rows,
        axis.width,
    )
}

fn caption(bars: &[Bar<'_>], total: usize, violation: Option<&Violation>) -> String {
    let total = counted(total, "operation");
    let mut text = format!("{} of {total}", bars.len());
    if let Some(violation) = violation {
        match keys(Some(violation))[..] {
            [] => {}
            [key] => text += &format!(", on key {}", cut(key.to_string(), MAX_LABEL)),
            ref keys => text += &format!(", on {}", counted(keys.len(), "key")),
        }
        let drawn = bars.iter().filter(|bar| bar.role != Role::Context).count();
        if drawn < violation.operations.len() {
            let all = grouped(violation.operations.len() as u64);
            text += &format!(", with {drawn} of the {all} in the sub-history");
        }
    }
    text + ". Time runs to the right, in order but not to scale. Point at a bar for its times and lines."
}

pub(super) fn timeline(operations: &[Operation], violation: Option<&Violation>) -> Html {
    let bars = select(operations, violation);
    let axis = Axis::new(&bars);
    let gaps = bars.iter().filter(|bar| bar.follows_gap);
    let gaps = BTreeSet::from_iter(gaps.map(|bar| axis.span(bar).0 - PADDING));
    let lanes = lanes(&bars, &axis);
    let chain = chain(violation, &lanes, &axis);
    let mut row_styles = (0..).map(|row| chain.row_style(row));
    html! {
        figure .timeline {
            ul .legend {
                @if violation.is_some() {
                    li { span .bar.culprit {} "cannot be explained" }
                    li { span .bar.cause {} "rest of the sub-history" }
                }
                li { span .bar {} @if violation.is_some() { "context" } @else { "succeeded" } }
                li { span .bar.failed {} "failed" }
                li { span .bar.unknown {} "unknown outcome" }
                li { span .gap {} "operations omitted" }
                (chain.legend())
            }
            div .lanes tabindex="0" role="group" aria-label="Timeline" {
                div .canvas {
                    @for (lane, (process, rows)) in lanes.iter().enumerate() {
                        div .lane {
                            div .process { "process " (cut((*process).to_owned(), MAX_NAME)) }
                            div .tracks {
                                @for x in &gaps { span .gap style={ "left:" (x) "ch" } {} }
                                @if lane == 0 { (chain.drawing()) }
                                @for (row, style) in rows.iter().zip(&mut row_styles) {
                                    div .track style={ "min-width:" (axis.width) "ch;" (style) } {
                                        @for bar in row {
                                            @let (start, end) = axis.span(bar);
                                            span class=(bar.classes()) title=(bar.tooltip()) style={
                                                "left:" (start) "ch" @if bar.end().is_some() { ";width:" (end - start) "ch" }
                                            } { (bar.label) }
                                        }
                                    }
                                }
                            }
                        }
                    }
                }
            }
            figcaption { (caption(&bars, operations.len(), violation)) }
        }
        @if let Some(violation) = violation { (words(violation)) }
    }
}
