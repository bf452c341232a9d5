//! Every sequence of operations on two interval sets with different lower limits, beside one bit for each span of numbers.

use std::fmt::{self, Display};
use std::ops::RangeInclusive;

use concord_checker::cluster::letter;
use concord_checker::registry::Precompiled;
use concord_model_harness::story;
use concord_model_harness::view::{Events, Reader};
use concord_model_harness::world::sequences::{self, Sequenced};
use concord_model_harness::world::{Condition, Requirement, Violation, Witnessed, World, require};
use concord_pullsync::{Gap, IntervalSet};
use concord_search::model::{Checkable, MarkKind};
use serde::{Deserialize, Serialize};
use serde_json::Value;

const MAX: u64 = u64::MAX;

/// Ascending spans that partition all numbers. A set contains each span wholly or not at all.
const SPANS: [(u64, u64); 8] = [
    (0, 0),
    (1, 1),
    (2, 2),
    (3, 3),
    (4, 4),
    (5, MAX - 2),
    (MAX - 1, MAX - 1),
    (MAX, MAX),
];

/// The spans of the quick search, in which three of [`SPANS`] are one.
const FEW_SPANS: [(u64, u64); 6] = [(0, 0), (1, 1), (2, 2), (3, 3), (4, MAX - 1), (MAX, MAX)];

/// The lower limit of each set.
const LIMITS: [u64; 2] = [0, 2];

/// A text with a lower limit that neither set has, a valid range, and a malformed range.
const MALFORMED: &str = "1;3,3;5";

const NORMAL: Requirement = Requirement {
    name: "intervals_normal",
    ids: "intervals_normal",
    statement: "After every operation, a set's ranges are sorted, disjoint and merged, and parsing its text encoding \
        returns an equal set.",
};
const GROW: Requirement = Requirement {
    name: "intervals_grow",
    ids: "intervals_grow",
    statement: "No addition or merge removes a number, and `next` never reports a number in the set as missing.",
};
const EXACT: Requirement = Requirement {
    name: "intervals_exact",
    ids: "",
    statement: "A set contains exactly the numbers added since it was last replaced, and all queries agree with these \
        contents. Only inverted ranges and malformed texts are refused.",
};

/// An interval set with its expected contents.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Checked {
    set: IntervalSet,
    limit: u64,
    /// Whether the set must contain each of [`SPANS`].
    held: [bool; SPANS.len()],
}

impl Checked {
    fn new(limit: u64) -> Self {
        Checked {
            set: IntervalSet::new(limit),
            limit,
            held: Default::default(),
        }
    }

    fn spans(&self) -> impl Iterator<Item = ((u64, u64), bool)> + use<> {
        SPANS.into_iter().zip(self.held)
    }

    fn held_spans(&self) -> impl Iterator<Item = (u64, u64)> + use<> {
        self.spans()
            .filter_map(|(span, is_held)| is_held.then_some(span))
    }

    fn holds_any(&self, from: u64, to: u64) -> bool {
        self.held_spans().any(|span| from <= span.1 && span.0 <= to)
    }

    /// Expects the numbers of a range from the set's limit on.
    fn expect(&mut self, (from, to): (u64, u64)) {
        for (span, is_held) in SPANS.iter().zip(&mut self.held) {
            *is_held |= from.max(self.limit) <= span.0 && span.1 <= to;
        }
    }

    /// Returns the start of the first expected gap at or after `from`, and its end if it has one.
    fn gap_from(&self, from: u64) -> Option<(u64, Option<u64>)> {
        let from = from.max(self.limit);
        let mut spans = self.spans();
        let (first, _) = spans.find(|(span, is_held)| span.0 >= from && !is_held)?;
        let behind = spans.find(|(_, is_held)| *is_held);
        Some((first.0, behind.map(|(span, _)| span.0 - 1)))
    }

    fn add(&mut self, from: u64, to: u64, witnessed: &mut Witnessed) -> Result<(), Violation> {
        let is_refused = self.set.add(from, to).is_err();
        require!(
            EXACT,
            is_refused == (from > to),
            "the range {from}..={to} is {}, but exactly the inverted ranges must be refused",
            if is_refused { "refused" } else { "accepted" }
        );
        if is_refused {
            story::outcome(&"but the call is refused, because the range is inverted");
        }
        witnessed.record("inverted_refused", is_refused);
        let touches = from > self.limit && self.holds_any(from - 1, from - 1);
        witnessed.record(
            "touching_joined",
            from <= to && touches && !self.holds_any(from, to),
        );
        self.expect((from, to));
        Ok(())
    }

    fn parse(&mut self, text: &str) -> Result<(), Violation> {
        let parsed = IntervalSet::decode(text.as_bytes());
        require!(
            EXACT,
            parsed.is_err() == (text == MALFORMED),
            "the text {text:?} is {}, but exactly the malformed texts must be refused",
            if parsed.is_err() {
                "refused"
            } else {
                "accepted"
            }
        );
        match parsed {
            Ok(parsed) => self.set = parsed,
            Err(_) => story::outcome(&"but the call is refused, because the text is malformed"),
        }
        Ok(())
    }

    fn check_contents(&self) -> Result<(), Violation> {
        let set = &self.set;
        for ((from, to), is_held) in self.spans() {
            let is_whole = set.ranges().any(|range| range.0 <= from && to <= range.1);
            require!(
                GROW,
                is_whole || !is_held,
                "the set {set:?} lacks some of {from}..={to}, which were added"
            );
            let is_touched = set.ranges().any(|range| range.0 <= to && from <= range.1);
            require!(
                EXACT,
                [is_touched, set.contains(from), set.contains(to)] == [is_held; 3],
                "the set {set:?} must contain {} of {from}..={to}, but its ranges or `contains` disagree",
                if is_held { "all" } else { "none" }
            );
        }
        let last = self.held_spans().last().map_or(0, |span| span.1);
        require!(
            EXACT,
            set.last() == last,
            "the set {set:?} gives {} as its last number, expected {last}",
            set.last()
        );
        let mut pairs = set.ranges().zip(set.ranges().skip(1));
        require!(
            NORMAL,
            set.ranges()
                .all(|(from, to)| set.start() <= from && from <= to)
                && pairs.all(|(one, next)| one.1.saturating_add(1) < next.0),
            "the ranges of the set {set:?} are not ascending, disjoint and merged"
        );
        Ok(())
    }

    /// Checks that the set survives encoding, and compares its gaps and its queries of ranges with the reference.
    fn check_queries(&self) -> Result<(), Violation> {
        let set = &self.set;
        let parsed = IntervalSet::decode(set.encode().as_bytes());
        require!(
            NORMAL,
            parsed.as_ref() == Ok(set),
            "the text of the set {set:?} is parsed back as {}",
            parsed.map_or_else(
                |error| format!("the error \"{error}\""),
                |set| format!("{set:?}")
            )
        );
        for ceiling in SPANS.iter().map(|span| Some(span.1)).chain([None]) {
            let gap = set.next(ceiling);
            let reported = gap.start.filter(|_| !gap.empty);
            require!(
                GROW,
                reported.is_none_or(|from| !self.holds_any(from, gap.end.unwrap_or(MAX))),
                "the set {set:?} reports {} as missing, although some of these numbers were added",
                show_gap(gap.start.map(|start| (start, gap.end)))
            );
            let expected = below(self.gap_from(0), ceiling);
            require!(
                EXACT,
                gap == expected,
                "the first gap of the set {set:?} up to {} is {}, expected {}",
                ceiling.map_or("its end".to_owned(), |ceiling| ceiling.to_string()),
                show_next(&gap),
                show_next(&expected)
            );
        }
        for (from, _) in SPANS {
            let gap = set.gap_from(from);
            let expected = self.gap_from(from);
            require!(
                EXACT,
                gap == expected,
                "the first gap of the set {set:?} from {from} is {}, expected {}",
                show_gap(gap),
                show_gap(expected)
            );
        }
        for (index, (from, _)) in SPANS.into_iter().enumerate() {
            for (_, to) in &SPANS[index..] {
                self.check_range(from, *to)?;
            }
        }
        Ok(())
    }

    /// Checks each method that takes the range `from..=to`, which consists of whole spans.
    fn check_range(&self, from: u64, to: u64) -> Result<(), Violation> {
        let set = &self.set;
        let is_inside = |(first, last): (u64, u64)| from <= first && last <= to;
        let held = self.ranges_where(|span, is_held| is_held && is_inside(span));
        // Numbers below the set's lower limit never count as missing.
        let missing =
            self.ranges_where(|span, is_held| !is_held && is_inside(span) && span.0 >= self.limit);
        let outside = self.ranges_where(|span, is_held| is_held && !is_inside(span));
        let size_outside: u128 = outside
            .iter()
            .map(|it| u128::from(it.end() - it.start()) + 1)
            .sum();

        let range_as_set = IntervalSet::from_iter([from..=to]);
        let mut rest = set.clone();
        rest.remove(from..=to);
        for (method, is_exact) in [
            (
                "contains_range",
                set.contains_range(from..=to) == (held == [from..=to]),
            ),
            ("overlaps", set.overlaps(from..=to) != held.is_empty()),
            ("gaps", set.gaps(from..=to).eq(missing)),
            ("intersection", set.intersection(&range_as_set).eq(held)),
            (
                "difference",
                set.difference(&range_as_set).eq(outside.iter().cloned()),
            ),
            (
                "remove",
                rest.len() == size_outside && rest.iter().eq(outside),
            ),
        ] {
            require!(
                EXACT,
                is_exact,
                "`{method}` of the set {set:?} has a wrong result for {from}..={to}"
            );
        }
        Ok(())
    }

    /// Returns the spans that `is_wanted` accepts, given whether each is held. Adjacent ones become one range.
    fn ranges_where(
        &self,
        is_wanted: impl Fn((u64, u64), bool) -> bool,
    ) -> Vec<RangeInclusive<u64>> {
        let mut ranges: Vec<RangeInclusive<u64>> = Vec::new();
        for ((from, to), _) in self
            .spans()
            .filter(|&(span, is_held)| is_wanted(span, is_held))
        {
            let adjacent = ranges.pop_if(|last| last.end() + 1 == from);
            ranges.push(adjacent.map_or(from, |last| *last.start())..=to);
        }
        ranges
    }
}

fn show_gap(gap: Option<(u64, Option<u64>)>) -> String {
    match gap {
        None => "none".to_owned(),
        Some((start, None)) => format!("{start}.."),
        Some((start, Some(end))) => format!("{start}..={end}"),
    }
}

fn show_next(gap: &Gap) -> String {
    let range = show_gap(gap.start.map(|start| (start, gap.end)));
    let emptiness = if gap.empty { "empty" } else { "not empty" };
    format!("{range} ({emptiness})")
}

/// Returns the answer of `next`, given the first gap (spec 4).
fn below(gap: Option<(u64, Option<u64>)>, ceiling: Option<u64>) -> Gap {
    let (start, end, empty) = match (gap, ceiling) {
        (None, None | Some(0)) => (None, None, true),
        (Some((start, end)), None | Some(0)) => (Some(start), end, false),
        (Some((start, end)), Some(top)) if start <= top => {
            (Some(start), Some(end.unwrap_or(top).min(top)), false)
        }
        (_, Some(top)) => (Some(top), Some(top), true),
    };
    Gap { start, end, empty }
}

/// An operation on the set with this index.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Action(u8, Operation);

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Operation {
    Add(u64, u64),
    Merge(u8),
    ParseOwn,
    ParseEmpty,
    ParseMalformed,
    Query,
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let set = letter(self.0);
        match self.1 {
            Operation::Add(from, to) => write!(f, "{set} adds {from}..={to}"),
            Operation::Merge(other) => write!(f, "{set} merges the ranges of {}", letter(other)),
            Operation::ParseOwn => write!(f, "{set} is parsed from its own text"),
            Operation::ParseEmpty => write!(f, "{set} is parsed from the text of an empty set"),
            Operation::ParseMalformed => write!(f, "{set} is parsed from the text {MALFORMED:?}"),
            Operation::Query => write!(f, "{set} is asked for its text and its gaps"),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Sets([Checked; LIMITS.len()]);

impl World for Sets {
    type Action = Action;
    type Reading = String;

    const INVARIANTS: &'static [Requirement] = &[NORMAL, GROW, EXACT];
    const GOALS: &'static [(Requirement, Condition<Self>)] = &[];
    const WITNESSES: &'static [(&'static str, &'static str)] = &[
        ("touching_joined", "Two adjacent ranges were merged."),
        ("inverted_refused", "An inverted range was refused."),
        (
            "full_to_the_end",
            "Both sets contain every number from their lower limit to 2^64 - 1.",
        ),
    ];
    const RESTRICTIONS: &'static [&'static str] =
        &["there are two sets, whose ranges start and end near 0 or 2^64"];

    fn kind(action: &Action) -> &'static str {
        match action.1 {
            Operation::Add(..) => "add",
            Operation::Merge(_) => "merge",
            Operation::ParseOwn | Operation::ParseEmpty | Operation::ParseMalformed => "parse",
            Operation::Query => "query",
        }
    }

    fn fair_group(_: &Action) -> Option<u32> {
        None
    }

    fn step(
        &mut self,
        Action(index, operation): Action,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        story::event(MarkKind::Local, &letter(index));
        let index = usize::from(index);
        let own = &mut self.0[index];
        match operation {
            Operation::Add(from, to) => own.add(from, to, witnessed)?,
            Operation::Merge(other) => {
                let other = self.0[usize::from(other)].clone();
                let own = &mut self.0[index];
                own.set.merge(&other.set);
                other.held_spans().for_each(|span| own.expect(span));
            }
            Operation::ParseOwn => own.parse(&own.set.encode())?,
            Operation::ParseEmpty => {
                *own = Checked::new(own.limit);
                own.parse(&own.set.encode())?;
            }
            Operation::ParseMalformed => own.parse(MALFORMED)?,
            Operation::Query => own.check_queries()?,
        }
        let is_full = |checked: &Checked| checked.gap_from(0).is_none();
        witnessed.record("full_to_the_end", self.0.iter().all(is_full));
        self.0[index].check_contents()
    }

    fn displayed(&self) -> Value {
        let sets = self
            .0
            .iter()
            .map(|checked| format!("{:?}", checked.set).into());
        Value::Object(
            (0_u8..)
                .map(|index| letter(index).into())
                .zip(sets)
                .collect(),
        )
    }

    fn read(&self, sets: &mut Reader<'_, String>) {
        for (index, checked) in self.0.iter().enumerate() {
            *sets.node(index, Some(0)) = format!("{:?}", checked.set);
        }
    }

    fn events(&self, _: &Action, _: &mut Events) {}
}

impl Sequenced for Sets {
    const KINDS: &'static [&'static str] = &["add", "merge", "parse", "query"];

    fn witness(invariant: &Requirement) -> &'static str {
        match invariant.name {
            "intervals_normal" => "touching_joined",
            "intervals_grow" => "inverted_refused",
            _ => "full_to_the_end",
        }
    }

    /// The states are finite, so sequences have any length. Extra calls are those with further ranges.
    fn calls(&self, extra_calls: usize, actions: &mut Vec<Action>) {
        use Operation::*;
        let spans: &[_] = if extra_calls == 0 { &FEW_SPANS } else { &SPANS };
        for set in 0..LIMITS.len() as u8 {
            for (from, _) in spans {
                actions.extend(spans.iter().map(|(_, to)| Action(set, Add(*from, *to))));
            }
            let others = [
                Merge(0),
                Merge(1),
                ParseOwn,
                ParseEmpty,
                ParseMalformed,
                Query,
            ];
            actions.extend(others.map(|operation| Action(set, operation)));
        }
    }
}

/// Returns the model `pullsync/intervals`.
pub fn model() -> Precompiled<impl Checkable> {
    sequences::model("pullsync/intervals", Sets(LIMITS.map(Checked::new)))
}
