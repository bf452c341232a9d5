//! The geometry of a sequence diagram, in pixels.
//!
//! Labels cannot overlap anything, by construction. A message runs down in the margin beside its sender's lane, then
//! across on a horizontal track of its own. Its label is above that track, between the margins of two adjacent lanes.

use std::collections::{BTreeMap, BTreeSet};

use concord_search::model::{Mark, MarkKind};
use concord_search::readable;

use super::super::abbreviations::truncate_among;
use super::Sequence;

/// The width of a character.
pub(super) const LETTER: usize = 7;
/// The height of a step with at most one message, and the additional height for each further message.
const ROW: usize = 30;
const TRACK: usize = 22;
const TOP: usize = 44;
/// The minimum space beside the outermost lanes.
const BORDER: usize = 30;
/// The space on each side of a lane that is free of labels.
const MARGIN: usize = 30;
/// The distances from a lane at which messages in flight run down. Further messages share these channels.
const CHANNELS: [usize; 4] = [12, 17, 22, 27];
const MIN_GAP: usize = 84;
/// The maximum number of characters in a label. The text of the step is not truncated.
const MAX_LABEL: usize = 30;

pub(super) type Point = (usize, usize);

/// The route and label of a message.
pub(super) struct Arrow {
    pub(super) kind: MarkKind,
    pub(super) points: Vec<Point>,
    /// The centre of the cross on a lost or damaged message.
    pub(super) cross: Option<Point>,
    pub(super) label: String,
    /// The left end of the label's baseline.
    pub(super) label_start: Point,
}

pub(super) struct Layout<'a> {
    indices: BTreeMap<&'a str, usize>,
    /// The x coordinate and label of each lane.
    pub(super) lanes: Vec<(usize, String)>,
    /// The y coordinate of the initial state and of each step.
    rows: Vec<usize>,
    pub(super) arrows: Vec<Arrow>,
    /// The x coordinate of the step texts.
    pub(super) texts: usize,
    /// The displayed text of each step.
    pub(super) steps: Vec<String>,
}

/// A message arrow in a sequence diagram. Its sender and receiver are lane indices.
struct Message {
    kind: MarkKind,
    from: usize,
    to: usize,
    /// The row in which the message is sent.
    sent: usize,
    received: usize,
    /// The y coordinate of the horizontal part of the message's arrow.
    track: usize,
    label: String,
}

impl Message {
    /// Returns the index of the lane to the left of the label, which is next to the receiver.
    fn gap(&self) -> usize {
        self.to - usize::from(self.from < self.to)
    }
}

impl<'a> Layout<'a> {
    pub(super) fn of(sequence: &Sequence<'a>) -> Self {
        let names = sequence.explanation.lanes.iter().map(|lane| &*lane.name);
        let abbreviations = sequence.abbreviations();
        let steps = sequence.steps.iter();
        let mut layout = Layout {
            indices: names.clone().zip(0..).collect(),
            lanes: names.map(|name| (0, label(name))).collect(),
            rows: vec![TOP],
            arrows: Vec::new(),
            texts: 0,
            steps: steps.map(|step| abbreviations.apply(&step.text)).collect(),
        };
        let mut messages = Vec::new();
        for row in 1..=sequence.steps.len() {
            let marks = sequence.marks(row - 1).iter();
            let first = layout.y(row - 1) + ROW;
            let mut y = first;
            for (at, mark) in marks.filter(|mark| mark.from.is_some()).enumerate() {
                y = first + at * TRACK;
                messages.extend(layout.message(mark, row, y));
            }
            layout.rows.push(y);
        }
        for message in &mut messages {
            message.label = readable::visible(&abbreviations.apply(&message.label));
        }
        shorten_labels(&mut messages);
        layout.place_lanes(&messages);
        layout.route(messages);
        layout
    }

    /// Returns the x coordinate of a lane. A saved file may name a lane that does not exist.
    pub(super) fn x(&self, lane: &str) -> usize {
        self.indices
            .get(lane)
            .map_or(BORDER, |at| self.lanes[*at].0)
    }

    pub(super) fn y(&self, row: usize) -> usize {
        self.rows[row]
    }

    /// Returns the y coordinate at which a row ends and the next begins.
    pub(super) fn bottom(&self, row: usize) -> usize {
        self.y(row) + 13
    }

    fn message(&self, mark: &Mark, row: usize, track: usize) -> Option<Message> {
        let repeated = if mark.kind == MarkKind::Repeated {
            "↻ "
        } else {
            ""
        };
        let text = mark.text.as_deref().unwrap_or_default();
        Some(Message {
            kind: mark.kind,
            from: *self.indices.get(mark.from.as_deref()?)?,
            to: *self.indices.get(&*mark.lane)?,
            sent: mark.sent.unwrap_or(row).min(row),
            received: row,
            track,
            label: format!("{repeated}{text}"),
        })
    }

    /// Makes the gap to the right of each lane wide enough for its labels and for the adjacent lane names.
    fn place_lanes(&mut self, messages: &[Message]) {
        let half = |lane: &(usize, String)| width(&lane.1) / 2 + 8;
        let inner = self.lanes.windows(2);
        let inner = inner.map(|pair| MIN_GAP.max(half(&pair[0]) + half(&pair[1])));
        let outer = |lane: Option<&(usize, String)>| BORDER.max(lane.map_or(0, half));
        let mut gaps = Vec::from_iter(inner.chain([outer(self.lanes.last())]));
        for message in messages {
            let gap = &mut gaps[message.gap()];
            *gap = (width(&message.label) + 2 * MARGIN).max(*gap);
        }
        let mut x = outer(self.lanes.first());
        for (lane, gap) in self.lanes.iter_mut().zip(gaps) {
            lane.0 = x;
            x += gap;
        }
        self.texts = x;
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
            let (y, leaves_right) = (message.track, from <= to);
            let start = match message.sent < message.received {
                true => self.y(message.sent),
                false if from == to => y - 14,
                false => y,
            };
            let mut points = vec![(from, start)];
            if start < y {
                let channels = occupied.entry((from, leaves_right)).or_default();
                let channel = (0..CHANNELS.len()).min_by_key(|at| channels[*at].max(start));
                let channel = channel.unwrap_or_default();
                channels[channel] = y;
                let x = beside(from, CHANNELS[channel], leaves_right);
                points.extend([(x, start + 8), (x, y)]);
            }
            let before_end = (beside(to, 20, to <= from), y);
            let is_lost = message.kind == MarkKind::Lost;
            points.push(if is_lost { before_end } else { (to, y) });
            let label_x = match from < to {
                true => to - MARGIN - width(&message.label),
                false => to + MARGIN,
            };
            self.arrows.push(Arrow {
                kind: message.kind,
                points,
                cross: (is_lost || message.kind == MarkKind::Damaged).then_some(before_end),
                label: message.label,
                label_start: (label_x, y - 5),
            });
        }
    }
}

/// Truncates the labels so that they stay distinct.
fn shorten_labels(messages: &mut [Message]) {
    let mut texts = BTreeSet::new();
    texts.extend(messages.iter().map(|it| it.label.clone()));
    for message in messages {
        message.label = truncate_among(&message.label, &texts, MAX_LABEL);
    }
}

fn label(text: &str) -> String {
    readable::cut(readable::visible(text), MAX_LABEL)
}

/// Returns the width of a label. East Asian characters and emoji take two columns.
pub(super) fn width(text: &str) -> usize {
    let columns = text.chars().map(|char| 1 + usize::from(char >= '\u{2e80}'));
    LETTER * columns.sum::<usize>()
}
