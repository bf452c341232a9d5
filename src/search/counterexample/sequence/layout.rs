//! The geometry of a sequence diagram, in pixels.
//!
//! Labels cannot overlap anything, by construction. A message runs down in the margin beside its sender's lane, then
//! across on a horizontal track of its own. Its label is above that track, between the margins of two adjacent lanes.
//! The events of a step follow each other downwards, and its values are below them. The margins lie beyond the values.
//! Long texts are wrapped, never truncated.

use std::collections::BTreeMap;

use super::Sequence;
use super::legend::{self, Entry};
use crate::counterexample::abbreviations::Abbreviations;
use crate::counterexample::explanation::Explained;
use crate::counterexample::wrap::{columns, wrap};
use crate::model::{Mark, MarkKind};
use crate::readable::visible;

/// The width of a character, and the height of a line of text.
const LETTER: usize = 7;
const LINE: usize = 15;
/// The space of a row above its first track and below its last, and the distance between two tracks.
const ABOVE: usize = 17;
const BELOW: usize = 13;
const TRACK: usize = 22;
/// The distance of a symbol on a lane from the event before it.
const SYMBOL: usize = 14;
/// The width that the cross on a lost or damaged message takes.
const CROSS: usize = 22;
const TOP: usize = 30;
/// The space between a value and its box.
const PADDING: usize = 4;
/// The minimum space beside the outermost lanes.
const BORDER: usize = 30;
/// The space on each side of a lane that is free of labels.
const MARGIN: usize = 30;
/// The distances from a lane at which messages in flight run down. Further messages share these channels.
const CHANNELS: [usize; 4] = [12, 17, 22, 27];
const MIN_GAP: usize = 84;
/// The maximum number of columns in one line of a message, of a value, and of the text beside the lanes.
const MAX_LABEL: usize = 30;
const MAX_VALUE: usize = 24;
const MAX_CAPTION: usize = 60;
/// The minimum width of a diagram, which fits each entry of the legend.
const MIN_WIDTH: usize = 320;

pub(super) type Point = (usize, usize);

/// One line of text.
pub(super) struct Label {
    pub(super) class: &'static str,
    /// The left end of the baseline.
    pub(super) start: Point,
    pub(super) text: String,
}

impl Label {
    pub(super) fn new(class: &'static str, start: Point, text: &str) -> Self {
        let text = text.to_owned();
        Label { class, start, text }
    }
}

/// The route and label of a message.
pub(super) struct Arrow {
    pub(super) kind: MarkKind,
    pub(super) points: Vec<Point>,
    /// The centre of the cross on a lost or damaged message.
    pub(super) cross: Option<Point>,
    pub(super) label: Vec<Label>,
}

/// The box with a value that a node reads.
pub(super) struct Read {
    pub(super) corner: Point,
    pub(super) size: Point,
    pub(super) lines: Vec<Label>,
}

/// The initial state, or a step.
struct Row {
    /// The y coordinate of its first event and its text.
    y: usize,
    /// The y coordinate of each event.
    tracks: Vec<usize>,
    bottom: usize,
    /// The lines beside the lanes.
    captions: Vec<Label>,
}

pub(super) struct Layout<'a> {
    indices: BTreeMap<&'a str, usize>,
    /// The x coordinate and label of each lane.
    pub(super) lanes: Vec<(usize, String)>,
    /// The distance by which the values of each lane push its channels outwards.
    insets: Vec<usize>,
    /// Whether a message runs down on the left and on the right of each lane.
    has_channel: Vec<[bool; 2]>,
    rows: Vec<Row>,
    pub(super) arrows: Vec<Arrow>,
    pub(super) reads: Vec<Read>,
    /// The lines below the diagram, which define the names of long messages.
    pub(super) definitions: Vec<Label>,
    pub(super) legend: Vec<Entry>,
    /// The x coordinate of the step texts.
    pub(super) texts: usize,
}

/// A message arrow in a sequence diagram. Its sender and receiver are lane indices.
struct Message {
    kind: MarkKind,
    from: usize,
    to: usize,
    /// The y coordinate at which an earlier step has sent the message.
    sent: Option<usize>,
    /// The y coordinate of the horizontal part of the message's arrow.
    track: usize,
    label: Vec<String>,
}

impl Message {
    /// Returns the index of the lane to the left of the label, which is next to the receiver.
    fn gap(&self) -> usize {
        self.to - usize::from(self.from < self.to)
    }

    fn leaves_right(&self) -> bool {
        self.from <= self.to
    }

    /// Returns the width between the receiver's margin and the label.
    fn cross(&self) -> usize {
        match self.kind {
            MarkKind::Lost | MarkKind::Damaged => CROSS,
            _ => 0,
        }
    }
}

/// The lines of a value, with the index of its lane and the y coordinate of its box.
struct Value {
    lane: usize,
    top: usize,
    lines: Vec<String>,
}

impl Value {
    fn size(&self) -> Point {
        (
            widest(&self.lines) + 2 * PADDING,
            LINE * self.lines.len() + PADDING,
        )
    }
}

impl<'a> Layout<'a> {
    pub(super) fn of(sequence: &Sequence<'a>) -> Self {
        let names = sequence.explanation.lanes.iter().map(|lane| &*lane.name);
        let (abbreviations, definitions) = sequence.abbreviations(0..sequence.steps.len());
        let mut layout = Layout {
            indices: names.clone().zip(0..).collect(),
            insets: vec![0; names.len()],
            has_channel: vec![[false; 2]; names.len()],
            lanes: names.map(|name| (0, visible(name))).collect(),
            rows: Vec::new(),
            arrows: Vec::new(),
            reads: Vec::new(),
            definitions: Vec::new(),
            legend: Vec::new(),
            texts: 0,
        };
        let mut messages = Vec::new();
        let mut values = Vec::new();
        for row in 0..=sequence.steps.len() {
            let mut y = layout.rows.last().map_or(TOP, |last| last.bottom + ABOVE);
            let mut tracks = Vec::new();
            for mark in sequence.marks_of_row(row) {
                if !tracks.is_empty() {
                    y += if mark.from.is_some() { TRACK } else { SYMBOL };
                }
                if mark.from.is_some() {
                    let label = wrap(&visible(&abbreviations.apply(&label(mark))), MAX_LABEL);
                    y += label.len().saturating_sub(1) * LINE;
                    messages.extend(layout.message(sequence, mark, row, y, label));
                }
                tracks.push(y);
                // A cross reaches down to where the next label would begin.
                if matches!(mark.kind, MarkKind::Lost | MarkKind::Damaged) {
                    y += PADDING;
                }
            }
            let mut bottom = y + BELOW;
            for value in layout.values(sequence, row, y + BELOW + 1) {
                bottom = bottom.max(value.top + value.size().1 + PADDING);
                values.push(value);
            }
            let y = tracks.first().copied().unwrap_or(y);
            let captions = layout.caption(sequence, &abbreviations, row, y);
            bottom = bottom.max(y + BELOW + captions.len().saturating_sub(1) * LINE);
            layout.rows.push(Row {
                y,
                tracks,
                bottom,
                captions,
            });
        }
        layout.place_lanes(&messages, &values);
        layout.place_values(&values);
        layout.route(messages);
        layout.place_definitions(&definitions);
        layout.legend = legend::place(sequence, layout.height() + TRACK, layout.right());
        layout
    }

    /// Returns the x coordinate of a lane. A saved file may name a lane that does not exist.
    pub(super) fn x(&self, lane: &str) -> usize {
        self.indices
            .get(lane)
            .map_or(BORDER, |at| self.lanes[*at].0)
    }

    pub(super) fn y(&self, row: usize) -> usize {
        self.rows[row].y
    }

    /// Returns the y coordinate of each event of a row.
    pub(super) fn tracks(&self, row: usize) -> &[usize] {
        &self.rows[row].tracks
    }

    pub(super) fn top(&self, row: usize) -> usize {
        row.checked_sub(1).map_or(TOP - 4, |row| self.bottom(row))
    }

    /// Returns the y coordinate at which a row ends and the next begins.
    pub(super) fn bottom(&self, row: usize) -> usize {
        self.rows[row].bottom
    }

    /// Returns the width of the diagram.
    pub(super) fn right(&self) -> usize {
        let captions = self.rows.iter().flat_map(|row| &row.captions);
        let ends = captions
            .chain(&self.definitions)
            .map(|line| line.start.0 + width(&line.text) + 2 * PADDING);
        ends.fold(self.texts.max(MIN_WIDTH), usize::max)
    }

    pub(super) fn height(&self) -> usize {
        let bottom = self.bottom(self.rows.len() - 1) + 2;
        let legend = self.legend.last().map(|entry| &entry.label);
        let last = legend.or(self.definitions.last());
        last.map_or(bottom, |line| line.start.1 + 2 * PADDING)
    }

    pub(super) fn captions(&self, row: usize) -> &[Label] {
        &self.rows[row].captions
    }

    fn message(
        &self,
        sequence: &Sequence<'_>,
        mark: &Mark,
        row: usize,
        track: usize,
        label: Vec<String>,
    ) -> Option<Message> {
        let sender = mark.from.as_deref()?;
        let sent = mark.sent.filter(|sent| *sent < row);
        Some(Message {
            kind: mark.kind,
            from: *self.indices.get(sender)?,
            to: *self.indices.get(&*mark.lane)?,
            sent: sent.map(|row| self.departure(sequence, row, sender)),
            track,
            label,
        })
    }

    /// Returns the y coordinate at which the messages that a participant sends in a row leave its lane: that of its
    /// last event, because a node writes before it sends. A node can also stop after it has sent.
    fn departure(&self, sequence: &Sequence<'_>, row: usize, sender: &str) -> usize {
        let mut events = sequence.marks_of_row(row).iter().zip(self.tracks(row));
        let last = events.rfind(|(mark, _)| {
            let is_end = matches!(mark.kind, MarkKind::Stop | MarkKind::Crash | MarkKind::Lost);
            mark.lane == sender && !is_end
        });
        last.map_or(self.y(row), |(_, y)| *y)
    }

    fn values(&self, sequence: &Sequence<'_>, row: usize, top: usize) -> Vec<Value> {
        let values = sequence.reads(row).filter_map(|(name, value)| {
            let lane = *self.indices.get(name.as_str())?;
            let lines = wrap(&visible(value), MAX_VALUE);
            Some(Value { lane, top, lines })
        });
        values.collect()
    }

    /// Returns the lines beside the lanes in a row. Their x coordinates are relative, until the lanes are placed.
    fn caption(
        &self,
        sequence: &Sequence<'_>,
        abbreviations: &Abbreviations,
        row: usize,
        y: usize,
    ) -> Vec<Label> {
        let mut lines = Vec::new();
        let mut add = |class, prefix: &str, text: &str| {
            for (at, line) in wrap(&visible(text), MAX_CAPTION).iter().enumerate() {
                // Further lines are indented to the end of the prefix.
                let (prefix, indent) = if at == 0 {
                    (prefix, 0)
                } else {
                    ("", width(prefix))
                };
                let start = (indent, y + 4 + lines.len() * LINE);
                lines.push(Label::new(class, start, &format!("{prefix}{line}")));
            }
        };
        let has_lane = |(name, _): &&(String, String)| self.indices.contains_key(name.as_str());
        if let Some(step) = row.checked_sub(1) {
            let mut text = abbreviations.apply(&sequence.steps[step].text);
            text.extend((sequence.explanation.steps.get(step)).map(Explained::time_suffix));
            add("step", &format!("{row}. "), &text);
        }
        for (name, value) in sequence.reads(row).filter(|view| !has_lane(view)) {
            add("value", "", &format!("{name} reads {value}"));
        }
        if let Some(property) = sequence.violates.filter(|_| row == sequence.steps.len()) {
            if let Some(start) = sequence.cycle_start {
                add("step", "↻ ", &format!("repeats from {}", start + 1));
            }
            add("step", "✗ ", &format!("violates {property}"));
            // A default cause may quote only part of a state.
            let cause = sequence.explanation.cause.lines();
            for line in cause.filter(|line| !line.contains('…')) {
                add("cause", "", line.trim_start());
            }
        }
        lines
    }

    /// Returns the space on one side of a lane that is free of labels.
    fn margin(&self, lane: usize, is_right: bool) -> usize {
        let has_channel = self.has_channel[lane][usize::from(is_right)];
        MARGIN + if has_channel { self.insets[lane] } else { 0 }
    }

    /// Makes the gap to the right of each lane wide enough for its labels, and for the adjacent names and values.
    fn place_lanes(&mut self, messages: &[Message], values: &[Value]) {
        for value in values {
            let inset = (value.size().0 / 2 + PADDING).saturating_sub(CHANNELS[0]);
            self.insets[value.lane] = self.insets[value.lane].max(inset);
        }
        for message in messages
            .iter()
            .filter(|it| it.sent.is_some() || it.from == it.to)
        {
            self.has_channel[message.from][usize::from(message.leaves_right())] = true;
        }
        // The space that a lane needs on one side. The index after the last lane stands for the captions.
        let extent = |lane: usize, is_right| {
            self.lanes.get(lane).map_or(0, |(_, name)| {
                let boxes = self.insets[lane] + CHANNELS[1];
                self.margin(lane, is_right)
                    .max(boxes)
                    .max(width(name) / 2 + 8)
            })
        };
        let count = self.lanes.len();
        let mut gaps = Vec::from_iter((0..count).map(|lane| {
            let min = if lane + 1 < count { MIN_GAP } else { BORDER };
            min.max(extent(lane, true) + extent(lane + 1, false))
        }));
        for message in messages {
            let left = message.gap();
            let right = if left + 1 < count {
                self.margin(left + 1, false)
            } else {
                MARGIN
            };
            let label = widest(&message.label) + message.cross();
            gaps[left] = gaps[left].max(self.margin(left, true) + label + right);
        }
        let mut x = BORDER.max(extent(0, false));
        for (lane, gap) in self.lanes.iter_mut().zip(gaps) {
            lane.0 = x;
            x += gap;
        }
        self.texts = x;
        for line in self.rows.iter_mut().flat_map(|row| &mut row.captions) {
            line.start.0 += x + 6;
        }
    }

    fn place_values(&mut self, values: &[Value]) {
        for value in values {
            let size = value.size();
            let left = self.lanes[value.lane].0 - size.0 / 2;
            self.reads.push(Read {
                corner: (left, value.top),
                size,
                lines: block(
                    "value",
                    (left + PADDING, value.top + LINE - 1),
                    &value.lines,
                ),
            });
        }
    }

    fn place_definitions(&mut self, definitions: &[String]) {
        let max = MAX_CAPTION.max((self.right() - 4 * PADDING) / LETTER);
        let lines = Vec::from_iter(definitions.iter().flat_map(|it| wrap(&visible(it), max)));
        self.definitions = block("definition", (2 * PADDING, self.height() + TRACK), &lines);
    }

    fn route(&mut self, messages: Vec<Message>) {
        // For each side of each lane, the y coordinate down to which each channel is occupied.
        let mut occupied = BTreeMap::<_, [usize; CHANNELS.len()]>::new();
        for message in messages {
            let (from, to) = (self.lanes[message.from].0, self.lanes[message.to].0);
            let beside = |x: usize, distance, is_right| match is_right {
                true => x + distance,
                false => x - distance,
            };
            let y = message.track;
            let leaves_right = message.leaves_right();
            let start = match message.sent {
                Some(start) => start,
                None if from == to => y - SYMBOL,
                None => y,
            };
            let mut points = vec![(from, start)];
            if start < y {
                let channels = occupied.entry((from, leaves_right)).or_default();
                let channel = (0..CHANNELS.len()).min_by_key(|at| channels[*at].max(start));
                let channel = channel.unwrap_or_default();
                channels[channel] = y;
                let x = beside(
                    from,
                    self.insets[message.from] + CHANNELS[channel],
                    leaves_right,
                );
                points.extend([(x, start + 8), (x, y)]);
            }
            // The cross lies beyond the margin, in which other messages run down.
            let margin = self.margin(message.to, to <= from);
            let has_cross = message.cross() > 0;
            let cross = has_cross.then(|| (beside(to, margin + CROSS / 2, to <= from), y));
            let end = cross.filter(|_| message.kind == MarkKind::Lost);
            points.push(end.unwrap_or((to, y)));
            let label_x = if from < to {
                to - margin - message.cross() - widest(&message.label)
            } else {
                to + margin + message.cross()
            };
            let label_y = y - 5 - message.label.len().saturating_sub(1) * LINE;
            self.arrows.push(Arrow {
                kind: message.kind,
                points,
                cross,
                label: block("sent", (label_x, label_y), &message.label),
            });
        }
    }
}

fn label(mark: &Mark) -> String {
    let repeated = if mark.kind == MarkKind::Repeated {
        "↻ "
    } else {
        ""
    };
    format!("{repeated}{}", mark.text.as_deref().unwrap_or_default())
}

/// Places lines below each other. `start` is the left end of the first baseline.
fn block(class: &'static str, (x, y): Point, lines: &[String]) -> Vec<Label> {
    let lines = lines.iter().enumerate();
    lines
        .map(|(at, line)| Label::new(class, (x, y + at * LINE), line))
        .collect()
}

fn widest(lines: &[String]) -> usize {
    lines.iter().map(|line| width(line)).max().unwrap_or(0)
}

pub(super) fn width(text: &str) -> usize {
    LETTER * columns(text)
}
