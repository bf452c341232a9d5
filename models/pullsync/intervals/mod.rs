//! Sequences of calls on two interval sets, beside plain lists of ranges.
//!
//! Small sets get every sequence. Large ones have several forms in memory, and get short sequences from each form.

mod checked;
mod naive;
mod shapes;
mod texts;

use std::fmt::{self, Display};

use checked::Checked;
use concord_checker::cluster::letter;
use concord_checker::registry::Precompiled;
use concord_model_harness::story;
use concord_model_harness::view::{Events, Reader};
use concord_model_harness::world::sequences::{self, Sequenced};
use concord_model_harness::world::{Condition, Requirement, Violation, Witnessed, World, require};
use concord_pullsync::IntervalSet;
use concord_pullsync::interval::InvalidRange;
use concord_search::model::{Checkable, MarkKind};
use naive::Naive;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use shapes::{SHAPES, Shape};

const MAX: u64 = u64::MAX;

/// Ascending spans that partition all numbers. A small set contains each span wholly or not at all.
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

/// The lower limit of each set.
const LIMITS: [u64; 2] = [0, 2];

/// A text with a lower limit that neither set has, a valid range, and a malformed range.
const MALFORMED: &str = "1;3,3;5";

/// How many numbers [`Operation::Extend`] adds. A set that grows by over a quarter reconsiders its form.
const EXTENSION: usize = 50;

/// The first and the last of 300,000 numbers that lie 1,000 apart. With so many ranges, a set's blocks grow larger.
const PADDING: (u64, u64) = (1 << 50, (1 << 50) + 299_999_000);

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
    statement: "A set contains exactly the numbers that were added and not removed, and all queries agree with these \
        contents. Only inverted ranges and malformed texts are refused.",
};

/// An operation on the set with this index.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Action(u8, Operation);

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Operation {
    /// The set is replaced by the one of [`SHAPES`] with this index.
    Fill(usize),
    Add(u64, u64),
    /// The set gets every other number from this one on.
    Extend(u64),
    /// The set is extended while it also has the numbers of [`PADDING`].
    ExtendPadded(u64),
    Remove(u64, u64),
    Merge(u8),
    ParseOwn,
    ParseCompact,
    ParseEmpty,
    ParseMalformed,
    ParseSamples,
    Query,
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let set = letter(self.0);
        match self.1 {
            Operation::Fill(shape) => write!(f, "{set} starts with {}", SHAPES[shape].name),
            Operation::Add(from, to) => write!(f, "{set} adds {from}..={to}"),
            Operation::Extend(from) => write!(
                f,
                "{set} adds every other number from {from}, up to {EXTENSION} in all"
            ),
            Operation::ExtendPadded(from) => {
                let extend = Action(self.0, Operation::Extend(from));
                write!(f, "{extend}, while it has 300,000 further ranges")
            }
            Operation::Remove(from, to) => write!(f, "{set} removes {from}..={to}"),
            Operation::Merge(other) => write!(f, "{set} merges the ranges of {}", letter(other)),
            Operation::ParseOwn => write!(f, "{set} is parsed from its own text"),
            Operation::ParseCompact => write!(f, "{set} is parsed from its compact form"),
            Operation::ParseEmpty => write!(f, "{set} is parsed from the text of an empty set"),
            Operation::ParseMalformed => write!(f, "{set} is parsed from the text {MALFORMED:?}"),
            Operation::ParseSamples => write!(f, "unusual and damaged texts are parsed"),
            Operation::Query => write!(f, "{set} is asked for its text and its gaps"),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Sets {
    sets: [Checked; LIMITS.len()],
    /// The changes from the first [`Operation::Fill`] on. They tell apart equal sets that have different forms.
    path: Vec<Action>,
}

impl Checked {
    fn add(&mut self, from: u64, to: u64, witnessed: &mut Witnessed) -> Result<(), Violation> {
        let refusal = self.set.add(from, to).err();
        require!(
            EXACT,
            refusal == (from > to).then_some(InvalidRange { from, to }),
            "the range {from}..={to} has the error {refusal:?}, but exactly the inverted ranges must be refused"
        );
        if refusal.is_some() {
            story::outcome(&"but the call is refused, because the range is inverted");
        }
        witnessed.record("inverted_refused", refusal.is_some());
        let touches = from > self.limit && self.held.overlaps(from - 1, from - 1);
        witnessed.record(
            "touching_joined",
            from <= to && touches && !self.held.overlaps(from, to),
        );
        self.expect(&Naive::new([(from, to)]));
        Ok(())
    }

    fn extend(&mut self, from: u64) {
        let numbers = (from..=MAX).step_by(2).take(EXTENSION);
        self.set.extend(numbers.clone());
        self.expect(&Naive::new(numbers.map(|number| (number, number))));
    }

    fn parse(&mut self, text: &str) -> Result<(), Violation> {
        let parsed = IntervalSet::decode(text.as_bytes());
        require!(
            EXACT,
            parsed.is_err() == (text == MALFORMED),
            "the text {text:?} is parsed as {parsed:?}, but exactly the malformed texts must be refused"
        );
        match parsed {
            Ok(parsed) => self.set = parsed,
            Err(_) => story::outcome(&"but the call is refused, because the text is malformed"),
        }
        Ok(())
    }
}

impl Sets {
    /// Returns the shape with which the first set has started, unless both sets are small.
    fn shape(&self) -> Option<&'static Shape> {
        match self.path.first() {
            Some(&Action(_, Operation::Fill(shape))) => Some(&SHAPES[shape]),
            _ => None,
        }
    }

    fn query(&self, index: usize) -> Result<(), Violation> {
        let (own, other) = (&self.sets[index], &self.sets[1 - index]);
        own.check_pair(other)?;
        // The other queries do not depend on the other set, so one state of that is enough.
        match self.shape() {
            _ if !other.held.0.is_empty() => Ok(()),
            None => own.check_queries(&[0, 1, 2, 3, 4, 5, MAX - 2, MAX - 1, MAX]),
            Some(shape) if self.path.len() == 1 => own.check_queries(&shape.points),
            Some(shape) => {
                own.check_queries(&Vec::from_iter(shape.points.iter().copied().step_by(5)))
            }
        }
    }

    /// Lists the calls on a large set. Any change can be the first, but only reshapings are followed by others.
    fn large_calls(&self, shape: &Shape, extra_calls: usize, actions: &mut Vec<Action>) {
        use Operation::*;
        let mut operations = Vec::new();
        match self.path[1..] {
            [] => {
                actions.extend((0..SHAPES.len()).map(|other| Action(1, Fill(other))));
                for (index, &from) in shape.points.iter().enumerate() {
                    let ends = shape.points[index..].iter();
                    operations.extend(ends.flat_map(|&to| [Add(from, to), Remove(from, to)]));
                }
                operations.retain(|operation| !shape.reshapings.contains(operation));
                operations.extend([Query, ExtendPadded(shape.inner_gap)]);
                operations.extend(&shape.reshapings);
            }
            [Action(_, Fill(_))] => operations = vec![Query, Merge(1)],
            ref later => {
                let changes = later.iter().filter(|it| !matches!(it.1, Fill(_)));
                let is_reshaping =
                    |it: &Action| it.1 == Merge(1) || shape.reshapings.contains(&it.1);
                if changes.clone().all(is_reshaping) && changes.count() <= 1 + extra_calls {
                    operations.push(Query);
                    operations.extend(&shape.reshapings);
                }
            }
        }
        actions.extend(operations.into_iter().map(|operation| Action(0, operation)));
    }
}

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
    const RESTRICTIONS: &'static [&'static str] = &[
        "there are two sets, whose ranges start and end near 0 or 2^64, unless they begin in one of 14 shapes \
        of up to 180 ranges and then get only a few calls",
        "a small set gets every call that concerns it alone only while the other set is empty",
        "the unusual and damaged texts are a fixed list of samples",
    ];

    fn kind(action: &Action) -> &'static str {
        match action.1 {
            Operation::Fill(_) => "fill",
            Operation::Add(..) | Operation::Extend(_) | Operation::ExtendPadded(_) => "add",
            Operation::Remove(..) => "remove",
            Operation::Merge(_) => "merge",
            Operation::ParseOwn
            | Operation::ParseEmpty
            | Operation::ParseMalformed
            | Operation::ParseCompact
            | Operation::ParseSamples => "parse",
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
        if operation == Operation::Query {
            return self.query(index.into());
        }
        if matches!(operation, Operation::Fill(_)) || !self.path.is_empty() {
            self.path.push(Action(index, operation));
        }
        let index = usize::from(index);
        let own = &mut self.sets[index];
        match operation {
            Operation::Fill(shape) => {
                *own = Checked::new(SHAPES[shape].limit, &SHAPES[shape].ranges)
            }
            Operation::Add(from, to) => own.add(from, to, witnessed)?,
            Operation::Extend(from) => own.extend(from),
            Operation::ExtendPadded(from) => {
                own.set.extend((PADDING.0..=PADDING.1).step_by(1_000));
                own.extend(from);
                own.remove(PADDING.0, PADDING.1);
            }
            Operation::Remove(from, to) => own.remove(from, to),
            Operation::Merge(other) => {
                let other = self.sets[usize::from(other)].clone();
                let own = &mut self.sets[index];
                own.set.merge(&other.set);
                own.expect(&other.held);
            }
            Operation::ParseOwn => own.parse(&own.set.encode())?,
            Operation::ParseCompact => own.set = own.reloaded()?,
            Operation::ParseEmpty => {
                *own = Checked::new(own.limit, &[]);
                own.parse(&own.set.encode())?;
            }
            Operation::ParseMalformed => own.parse(MALFORMED)?,
            Operation::ParseSamples => texts::check()?,
            Operation::Query => {}
        }
        let is_full = |checked: &Checked| checked.held.0 == [(checked.limit, MAX)];
        witnessed.record("full_to_the_end", self.sets.iter().all(is_full));
        self.sets[index].check_contents()?;
        if !self.path.is_empty() {
            self.sets[index].check_form()?;
        }
        Ok(())
    }

    fn displayed(&self) -> Value {
        let sets = self
            .sets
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
        for (index, checked) in self.sets.iter().enumerate() {
            *sets.node(index, Some(0)) = format!("{:?}", checked.set);
        }
    }

    fn events(&self, _: &Action, _: &mut Events) {}
}

impl Sequenced for Sets {
    const KINDS: &'static [&'static str] = &["fill", "add", "remove", "merge", "parse", "query"];

    fn witness(invariant: &Requirement) -> &'static str {
        match invariant.name {
            "intervals_normal" => "touching_joined",
            "intervals_grow" => "inverted_refused",
            _ => "full_to_the_end",
        }
    }

    /// Small sets have finitely many states, so their sequences have any length.
    fn calls(&self, extra_calls: usize, actions: &mut Vec<Action>) {
        use Operation::*;
        if let Some(shape) = self.shape() {
            return self.large_calls(shape, extra_calls, actions);
        }
        if self.sets.iter().all(|checked| checked.held.0.is_empty()) {
            let fills = (0..SHAPES.len()).map(Fill);
            actions.extend(
                fills
                    .chain([ParseSamples])
                    .map(|operation| Action(0, operation)),
            );
        }
        for (set, other) in [(0, 1), (1, 0)] {
            let mut operations = vec![Merge(other)];
            // Only merges and some queries depend on both sets. Single spans are enough to reach every pair of sets.
            if self.sets[usize::from(other)].held.0.is_empty() {
                for (from, _) in SPANS {
                    operations.extend(SPANS.map(|(_, to)| Add(from, to)));
                }
                operations.extend([Merge(set), ParseOwn, ParseEmpty, ParseMalformed, Query]);
            } else if set == 0 {
                operations.extend(SPANS.map(|(from, to)| Add(from, to)));
                operations.push(Query);
            }
            actions.extend(operations.into_iter().map(|it| Action(set, it)));
        }
    }
}

/// Returns the model `pullsync/intervals`.
pub fn model() -> Precompiled<impl Checkable> {
    sequences::model(
        "pullsync/intervals",
        Sets {
            sets: LIMITS.map(|limit| Checked::new(limit, &[])),
            path: Vec::new(),
        },
    )
}
