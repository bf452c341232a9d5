//! `concord::crdt` through its public API.

// The tests that concord prints name the crate as users do.
extern crate concord_checker as concord;

mod command;
mod coverage;
mod diagnosis;
mod invariants;
mod overtaking;
mod reductions;
mod runs;
mod soundness;
mod specifications;
mod textbook;
mod undo;
mod walks;

use std::collections::BTreeSet;

use concord::crdt::spec::SetOp;
use concord::crdt::{Convergence, Replicated, Violation};

/// Returns the violation of a check that must have one.
#[track_caller]
fn violation<R: Replicated + 'static>(check: Convergence<R>) -> Violation {
    let report = check.run();
    assert!(!report.holds(), "{report}");
    (report.violation().cloned()).unwrap_or_else(|| panic!("{report}"))
}

/// Sends every operation as it is, so a concurrent add and remove do not commute.
#[derive(Default)]
struct NaiveSet(BTreeSet<u8>);

impl Replicated for NaiveSet {
    type Op = SetOp<u8>;
    type Message = SetOp<u8>;
    type Value = BTreeSet<u8>;

    fn ops(&self, _: char) -> Vec<SetOp<u8>> {
        SetOp::all([0], &self.0)
    }

    fn apply(&mut self, op: &SetOp<u8>) -> Option<SetOp<u8>> {
        self.receive(op);
        Some(*op)
    }

    fn receive(&mut self, op: &SetOp<u8>) {
        match op {
            SetOp::Add(item) => self.0.insert(*item),
            SetOp::Remove(item) => self.0.remove(item),
        };
    }

    fn value(&self) -> BTreeSet<u8> {
        self.0.clone()
    }
}

fn naive_set() -> Convergence<NaiveSet> {
    Convergence::new(|_| NaiveSet::default())
}

/// A grow-only set of fresh characters, with hooks for seeded bugs.
#[derive(Clone)]
struct Bag {
    index: usize,
    items: BTreeSet<char>,
    receipts: usize,
    sends: fn(&Bag, char) -> Option<String>,
    on_receipt: fn(&mut Bag, &str),
}

impl Bag {
    fn new(index: usize) -> Self {
        Bag {
            index,
            items: BTreeSet::new(),
            receipts: 0,
            sends: |_, item| Some(item.into()),
            on_receipt: |_, _| {},
        }
    }

    fn check(on_receipt: fn(&mut Bag, &str)) -> Convergence<Bag> {
        Convergence::new(move |index| Bag {
            on_receipt,
            ..Bag::new(index)
        })
    }
}

impl Replicated for Bag {
    type Op = char;
    type Message = String;
    type Value = String;

    fn ops(&self, fresh: char) -> Vec<char> {
        vec![fresh]
    }

    fn apply(&mut self, item: &char) -> Option<String> {
        assert!(self.items.insert(*item), "{item:?} is not fresh");
        (self.sends)(self, *item)
    }

    fn receive(&mut self, items: &String) {
        self.items.extend(items.chars());
        self.receipts += 1;
        (self.on_receipt)(self, items);
    }

    fn value(&self) -> String {
        self.items.iter().collect()
    }
}
