//! A model of the interval set data structure: operations on two sets with different lower limits.

mod display;
mod oracle;

use concord_systems::pullsync::{Gap, IntervalSet};
use serde::{Deserialize, Serialize};
use stateright::Model;

use crate::checker::{self, Bounds, Checkable, Mark, MarkKind, Stated};
use crate::documented_model;
use crate::registry::{Budget, Precompiled};
use crate::violation::{always, holds, violates};

use display::{number, range, ranges};
use oracle::{Held, Spans};

const MAX: u64 = u64::MAX;
const FEW: Spans = &[(0, 0), (1, 1), (2, 2), (3, 3), (4, MAX - 1), (MAX, MAX)];
const MANY: Spans = &[
    (0, 0),
    (1, 1),
    (2, 2),
    (3, 3),
    (4, 4),
    (5, MAX - 2),
    (MAX - 1, MAX - 1),
    (MAX, MAX),
];

/// The lower limit of each interval set, as an index into the model's spans.
const LIMITS: [usize; 2] = [0, 2];
const NAMES: [&str; LIMITS.len()] = ["a", "b"];

/// The text of an interval set that must fail to parse: a lower limit that neither set has, a valid range, and a
/// malformed range.
const MALFORMED: &[u8] = b"1;3,3;5";

/// A model of two interval sets. Added ranges start and end at the boundaries of `spans`.
#[derive(Debug)]
struct Sets {
    spans: Spans,
}

/// The model's state: the sets, their expected contents and the observations.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Process {
    sets: [IntervalSet; LIMITS.len()],
    held: [Held; LIMITS.len()],
    seen: Seen,
}

/// Flags for the violations and witnesses that the calls so far have produced.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Seen {
    /// A gap query reported a number that is in the set.
    reported: bool,
    /// A call returned a different result than the reference set.
    wrong: bool,
    /// Adjacent ranges were merged.
    joined: bool,
    /// An inverted range was refused.
    refused: bool,
}

/// An operation on the set whose index is the first field. Range bounds are indices of spans.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    /// Adds the range from the start of one span to the end of another.
    Add(u8, u8, u8),
    /// Merges the set with the second index into the set with the first.
    Merge(u8, u8),
    /// Replaces the set by the result of parsing this text.
    Parse(u8, Text),
    /// Queries the first gap, optionally up to the end of a span.
    Next(u8, Option<u8>),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Text {
    /// The set's own text encoding.
    Own,
    /// The text encoding of an empty set with the same lower limit.
    Empty,
    /// The invalid encoding [`MALFORMED`].
    Malformed,
}

impl Process {
    fn of(&mut self, set: u8) -> (&mut IntervalSet, &mut Held, &mut Seen) {
        let at = usize::from(set);
        (&mut self.sets[at], &mut self.held[at], &mut self.seen)
    }
}

impl Sets {
    fn add(&self, process: &mut Process, set: u8, from: u8, to: u8) {
        let limit = LIMITS[usize::from(set)];
        let [first, last] = [from, to].map(usize::from);
        let (lowest, highest) = (self.spans[first].0, self.spans[last].1);
        let (set, held, seen) = process.of(set);
        let is_refused = set.add(lowest, highest).is_err();
        let is_inverted = first > last;
        seen.wrong |= violates!(
            "intervals_exact",
            is_refused != is_inverted,
            "the range {} is {}, but exactly the inverted ranges must be refused",
            range((lowest, highest)),
            if is_refused { "refused" } else { "accepted" }
        );
        if is_inverted {
            seen.refused |= is_refused;
            return;
        }
        let is_new = !held.has_some(self.spans, lowest, highest);
        if is_new && first > limit && held.has(first - 1) {
            let before = self.spans[first - 1].1;
            seen.joined |= set.ranges().any(|(a, b)| a <= before && highest <= b);
        }
        *held = held.with(first, last, limit);
    }

    fn parse(process: &mut Process, set: u8, text: Text) {
        let (set, held, seen) = process.of(set);
        let text = match text {
            Text::Own => set.encode().into_bytes(),
            Text::Empty => {
                *held = Held::default();
                IntervalSet::new(set.start()).encode().into_bytes()
            }
            Text::Malformed => MALFORMED.to_vec(),
        };
        let parsed = IntervalSet::decode(&text);
        let is_parsed = parsed.is_ok();
        if let Ok(parsed) = parsed {
            *set = parsed;
        }
        seen.wrong |= violates!(
            "intervals_exact",
            is_parsed != (text != MALFORMED),
            "the text {:?} is {}, but exactly the malformed texts must be refused",
            String::from_utf8_lossy(&text),
            if is_parsed { "accepted" } else { "refused" }
        );
    }

    fn next(&self, process: &mut Process, set: u8, ceiling: Option<u8>) {
        let limit = LIMITS[usize::from(set)];
        let (set, held, seen) = process.of(set);
        let top = ceiling.map(|span| self.spans[usize::from(span)].1);
        let gap = set.next(top);
        if let (Some(from), false) = (gap.start, gap.empty) {
            let to = gap.end.unwrap_or(MAX);
            seen.reported |= violates!(
                "intervals_grow",
                held.has_some(self.spans, from, to),
                "next reports {} as missing, but the set has {}",
                range((from, to)),
                ranges(set.ranges())
            );
        }
        let expected = right_answer(held.missing(self.spans, limit), top);
        seen.wrong |= violates!(
            "intervals_exact",
            gap != expected,
            "next of {} returns {}, expected {}",
            ranges(set.ranges()),
            gap_text(&gap),
            gap_text(&expected)
        );
        let from = usize::from(ceiling.unwrap_or(0));
        let missing = held.missing(self.spans, from.max(limit));
        let start = self.spans[from].0;
        seen.wrong |= violates!(
            "intervals_exact",
            set.gap_from(start) != missing,
            "the first gap of {} from {} is {:?}, expected {missing:?}",
            ranges(set.ranges()),
            number(start),
            set.gap_from(start)
        );
    }

    /// Returns whether a set's ranges and queries match exactly its expected contents.
    fn is_exact(&self, set: &IntervalSet, held: Held) -> bool {
        let mut spans = self.spans.iter().enumerate();
        let is_held = spans.all(|(at, (from, to))| {
            let is_whole = set.ranges().any(|(a, b)| a <= *from && *to <= b);
            let is_touched = set.ranges().any(|(a, b)| a <= *to && *from <= b);
            let says = [*from, *to].map(|number| set.contains(number));
            [is_whole, is_touched] == [held.has(at); 2] && says == [held.has(at); 2]
        });
        holds!(is_held, "{}", self.difference(set, held))
            && holds!(
                set.last() == held.last(self.spans),
                "the last number of {} is given as {}, expected {}",
                ranges(set.ranges()),
                number(set.last()),
                number(held.last(self.spans))
            )
    }

    /// Formats the numbers that a set must hold.
    fn expected(&self, held: Held) -> String {
        let mut merged: Vec<(u64, u64)> = Vec::new();
        for (_, &(from, to)) in self
            .spans
            .iter()
            .enumerate()
            .filter(|(at, _)| held.has(*at))
        {
            match merged.last_mut() {
                Some(last) if last.1 + 1 == from => last.1 = to,
                _ => merged.push((from, to)),
            }
        }
        ranges(merged)
    }

    fn difference(&self, set: &IntervalSet, held: Held) -> String {
        format!(
            "the set has {}, expected {}",
            ranges(set.ranges()),
            self.expected(held)
        )
    }

    /// Returns whether a set includes its expected contents.
    fn has_all(&self, set: &IntervalSet, held: Held) -> bool {
        let mut spans = self.spans.iter().enumerate();
        spans.all(|(at, (from, to))| {
            holds!(
                !held.has(at) || set.ranges().any(|(a, b)| a <= *from && *to <= b),
                "{}",
                self.difference(set, held)
            )
        })
    }
}

fn right_answer(missing: Option<(u64, Option<u64>)>, ceiling: Option<u64>) -> Gap {
    let (start, end, empty) = match (missing, ceiling) {
        (None, None | Some(0)) => (None, None, true),
        (Some((start, end)), None | Some(0)) => (Some(start), end, false),
        (Some((start, end)), Some(top)) if start <= top => {
            (Some(start), Some(end.unwrap_or(top).min(top)), false)
        }
        (_, Some(top)) => (Some(top), Some(top), true),
    };
    Gap { start, end, empty }
}

fn gap_text(gap: &Gap) -> String {
    let [start, end] = [gap.start, gap.end].map(|it| it.map_or("none".to_owned(), number));
    let empty = if gap.empty { ", empty" } else { "" };
    format!("(start {start}, end {end}{empty})")
}

fn is_normal(set: &IntervalSet) -> bool {
    let ranges: Vec<(u64, u64)> = set.ranges().collect();
    let is_apart = |pair: &[(u64, u64)]| pair[0].1 < pair[1].0 && pair[1].0 - pair[0].1 > 1;
    let is_canonical = ranges
        .iter()
        .all(|(from, to)| set.start() <= *from && from <= to)
        && ranges.windows(2).all(is_apart);
    let parsed = || IntervalSet::decode(set.encode().as_bytes());
    holds!(
        is_canonical,
        "the ranges {} are not ascending, disjoint and merged from {} on",
        self::ranges(set.ranges()),
        set.start()
    ) && holds!(
        parsed().as_ref() == Ok(set),
        "{set:?} is parsed back as {:?}",
        parsed()
    )
}

impl Model for Sets {
    type State = Process;
    type Action = Action;

    fn init_states(&self) -> Vec<Process> {
        vec![Process {
            sets: LIMITS.map(|limit| IntervalSet::new(self.spans[limit].0)),
            held: Default::default(),
            seen: Seen::default(),
        }]
    }

    /// Lists the enabled actions. Operations that must leave a set unchanged are tried only on non-empty sets.
    fn actions(&self, process: &Process, actions: &mut Vec<Action>) {
        let spans = 0..self.spans.len() as u8;
        let sets = 0..LIMITS.len() as u8;
        for set in sets.clone() {
            let is_empty = process.held[usize::from(set)].is_empty();
            for from in spans.clone() {
                let ends = spans.clone().filter(|to| from <= *to || !is_empty);
                actions.extend(ends.map(|to| Action::Add(set, from, to)));
            }
            actions.extend(sets.clone().map(|other| Action::Merge(set, other)));
            if !is_empty {
                let texts = [Text::Own, Text::Empty, Text::Malformed];
                actions.extend(texts.map(|text| Action::Parse(set, text)));
            }
            let ceilings = spans.clone().map(Some).chain([None]);
            actions.extend(ceilings.map(|ceiling| Action::Next(set, ceiling)));
        }
    }

    fn next_state(&self, last: &Process, action: Action) -> Option<Process> {
        let mut process = last.clone();
        match action {
            Action::Add(set, from, to) => self.add(&mut process, set, from, to),
            Action::Merge(set, other) => {
                let limit = LIMITS[usize::from(set)];
                let theirs = last.held[usize::from(other)];
                let (set, held, _) = process.of(set);
                set.merge(&last.sets[usize::from(other)]);
                *held = held.and(theirs, limit);
            }
            Action::Parse(set, text) => Self::parse(&mut process, set, text),
            Action::Next(set, ceiling) => self.next(&mut process, set, ceiling),
        }
        Some(process)
    }
}

type Claim = crate::checker::Claim<Sets>;

impl Checkable for Sets {
    fn bounds(&self) -> Bounds {
        checker::bounds([("sets", LIMITS.len()), ("spans", self.spans.len())])
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec![
            "add",
            "add_inverted",
            "merge",
            "parse",
            "parse_malformed",
            "next",
        ]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Add(_, from, to) if from > to => "add_inverted",
            Action::Add(..) => "add",
            Action::Merge(..) => "merge",
            Action::Parse(_, Text::Malformed) => "parse_malformed",
            Action::Parse(..) => "parse",
            Action::Next(..) => "next",
        }
    }

    fn describe(&self, action: &Action) -> String {
        let name = |set: &u8| NAMES[usize::from(*set)];
        let span = |span: &u8| self.spans[usize::from(*span)];
        match action {
            Action::Add(set, from, to) => {
                format!(
                    "add {}..={} to {}",
                    number(span(from).0),
                    number(span(to).1),
                    name(set)
                )
            }
            Action::Merge(set, other) => format!("merge {} into {}", name(other), name(set)),
            Action::Parse(set, Text::Own) => format!("parse the text of {0} into {0}", name(set)),
            Action::Parse(set, Text::Empty) => format!("parse an empty set into {}", name(set)),
            Action::Parse(set, Text::Malformed) => {
                let text = String::from_utf8_lossy(MALFORMED);
                format!("parse {text} into {}", name(set))
            }
            Action::Next(set, None) => format!("next of {}", name(set)),
            Action::Next(set, Some(ceiling)) => {
                format!("next of {} up to {}", name(set), number(span(ceiling).1))
            }
        }
    }

    fn displayed(&self, process: &Process) -> serde_json::Value {
        let sets = process.sets.iter().zip(process.held).map(|(set, held)| {
            serde_json::json!({"ranges": ranges(set.ranges()), "expected": self.expected(held)})
        });
        let is_wrong = process.seen.wrong || process.seen.reported;
        let result = ("last result", is_wrong.then_some("wrong").into());
        crate::readable::parts(NAMES.into_iter().zip(sets).chain([result]))
    }

    fn mark(&self, action: &Action) -> Option<Mark> {
        let (Action::Add(set, ..)
        | Action::Merge(set, _)
        | Action::Parse(set, _)
        | Action::Next(set, _)) = action;
        let name = NAMES[usize::from(*set)].to_string();
        Some(Mark::new(MarkKind::Local, name))
    }

    fn claims(&self) -> Vec<Claim> {
        checker::claims(properties(self))
    }
}

fn sets(budget: Budget) -> Sets {
    Sets {
        spans: match budget {
            Budget::Quick => FEW,
            Budget::Full => MANY,
        },
    }
}

fn properties(_: &Sets) -> Vec<Stated<Sets>> {
    vec![
        always!("intervals_normal", |_, process| {
            process.sets.iter().all(is_normal)
        })
        .stated(
            "After every operation, a set's ranges are sorted, disjoint and merged, and parsing \
             its text encoding returns an equal set.",
        )
        .witness("touching_joined"),
        always!("intervals_grow", |model, process| {
            let mut sets = process.sets.iter().zip(process.held);
            !process.seen.reported && sets.all(|(set, held)| model.has_all(set, held))
        })
        .stated(
            "No addition, merge or failed parse removes a number, and `next` never reports a \
             number in the set as missing.",
        )
        .witness("inverted_refused"),
        always!("intervals_exact", |model, process| {
            let mut sets = process.sets.iter().zip(process.held);
            !process.seen.wrong && sets.all(|(set, held)| model.is_exact(set, held))
        })
        .stated(
            "A set contains exactly the numbers added since it was last replaced, and all queries \
             agree with these contents. Only inverted ranges and malformed texts are refused.",
        )
        .witness("full_to_the_end"),
        Claim::sometimes("touching_joined", |_, process| process.seen.joined)
            .stated("Two adjacent ranges were merged."),
        Claim::sometimes("inverted_refused", |_, process| process.seen.refused)
            .stated("An inverted range was refused."),
        Claim::sometimes("full_to_the_end", |_, process| {
            process.sets.iter().all(|set| set.next(None).empty)
        })
        .stated("Both sets contain every number from their lower limit to 2^64 - 1."),
    ]
}

/// Returns the model `pullsync/intervals`.
pub fn model() -> Precompiled<impl Checkable> {
    documented_model("pullsync/intervals", sets, properties, Vec::new())
}
