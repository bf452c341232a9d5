//! Reuses the answers of a node among the attempts of the shrinker.
//!
//! A node is deterministic, so its answer depends only on its steps so far. An attempt often changes the steps of only
//! some nodes, and the others then need not even start.

use std::cell::RefCell;
use std::hash::BuildHasher as _;
use std::rc::Rc;

use crate::simulation::{Instance, Moment, Wanted};
use crate::step::{Answer, Event};

use foldhash::HashMap;
use foldhash::quality::FixedState;

/// The number of answers at which the cache is emptied. Each may hold a large view.
const MAX_ANSWERS: usize = 10_000;

/// The answers of one thread's nodes, by the hash of the steps that have led to them.
pub(crate) type Cache = Rc<RefCell<HashMap<u64, Rc<Answer>>>>;

/// A node that takes its steps only when the answer to one is unknown.
pub(crate) struct Cached<I> {
    node: I,
    cache: Cache,
    /// The hash of the node's place and of its steps.
    history: u64,
    /// The steps that the node has not taken. It gets them unchanged, because even a read may affect it.
    skipped: Vec<(Option<Event>, Option<Moment>, Wanted)>,
}

impl<I> Cached<I> {
    pub(crate) fn new(node: I, place: [u8; 2], cache: Cache) -> Self {
        Cached {
            node,
            cache,
            history: u16::from_le_bytes(place).into(),
            skipped: Vec::new(),
        }
    }
}

impl<I: Instance> Instance for Cached<I> {
    fn step(&mut self, event: Option<Event>, moment: Option<Moment>, wanted: Wanted) -> Rc<Answer> {
        self.history = FixedState::default().hash_one((self.history, &event, moment, wanted));
        let mut cache = self.cache.borrow_mut();
        if let Some(answer) = cache.get(&self.history) {
            self.skipped.push((event, moment, wanted));
            return Rc::clone(answer);
        }
        for (event, moment, wanted) in self.skipped.drain(..) {
            self.node.step(event, moment, wanted);
        }
        let answer = self.node.step(event, moment, wanted);
        if cache.len() == MAX_ANSWERS {
            cache.clear();
        }
        cache.insert(self.history, Rc::clone(&answer));
        answer
    }
}
