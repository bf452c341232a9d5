//! The legend of a sequence diagram, which explains the symbols that occur in it.

use super::Sequence;
use super::layout::{Label, Point, width};
use crate::model::MarkKind;

/// The width of a sample, and the space between it and its text.
pub(super) const SAMPLE: usize = 28;
const SPACE: usize = 12;
const LINE: usize = 24;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Sample {
    Event(MarkKind),
    Arrow(MarkKind),
    Stopped,
    Value,
}

const MEANINGS: [(Sample, &str); 13] = [
    (Sample::Value, "what the node reads"),
    (Sample::Event(MarkKind::Local), "local step"),
    (Sample::Event(MarkKind::Write), "write"),
    (Sample::Event(MarkKind::Start), "start"),
    (Sample::Event(MarkKind::Stop), "shutdown"),
    (Sample::Event(MarkKind::Crash), "crash"),
    (Sample::Event(MarkKind::Fault), "fault"),
    (Sample::Stopped, "not running"),
    (Sample::Arrow(MarkKind::Message), "message"),
    (
        Sample::Arrow(MarkKind::Repeated),
        "with ↻: it can arrive again",
    ),
    (Sample::Arrow(MarkKind::Answer), "answer"),
    (Sample::Arrow(MarkKind::Lost), "lost message"),
    (Sample::Arrow(MarkKind::Damaged), "damaged message"),
];

pub(super) struct Entry {
    pub(super) sample: Sample,
    /// The middle of the sample's left edge.
    pub(super) start: Point,
    pub(super) label: Label,
}

/// Places the entries of a diagram in lines that begin at `top` and end before `right`.
pub(super) fn place(sequence: &Sequence<'_>, top: usize, right: usize) -> Vec<Entry> {
    let mut entries = Vec::new();
    let (mut x, mut y) = (SPACE, top);
    for (sample, text) in MEANINGS {
        if !occurs(sequence, sample) {
            continue;
        }
        let length = SAMPLE + SPACE + width(text) + 2 * SPACE;
        if x + length > right {
            (x, y) = (SPACE, y + LINE);
        }
        entries.push(Entry {
            sample,
            start: (x, y),
            label: Label::new("legend", (x + SAMPLE + SPACE, y + 4), text),
        });
        x += length;
    }
    entries
}

fn occurs(sequence: &Sequence<'_>, sample: Sample) -> bool {
    let explanation = sequence.explanation;
    let mut lanes = explanation.lanes.iter();
    let mut marks = explanation.steps.iter().flat_map(|step| &step.marks);
    match sample {
        Sample::Event(kind) => marks.any(|mark| mark.kind == kind && mark.from.is_none()),
        Sample::Arrow(kind) => marks.any(|mark| mark.kind == kind && mark.from.is_some()),
        Sample::Stopped => {
            lanes.any(|lane| !lane.runs)
                || marks.any(|mark| matches!(mark.kind, MarkKind::Stop | MarkKind::Crash))
        }
        Sample::Value => lanes.any(|lane| {
            let mut views = explanation.views.iter().flatten();
            views.any(|(name, _)| *name == lane.name)
        }),
    }
}
