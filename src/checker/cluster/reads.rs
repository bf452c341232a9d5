//! Which parts of a state are read while something is computed from it.
//!
//! Where steps are looked up, a result stands for all states that agree in what was read. So the methods of a
//! state note every read. Hosts and networks do so only while they are *watched*, as they must know their place.

use std::cell::{Cell, RefCell};

use crate::search::defects::{Defect, has};

/// A part of a state, or something that follows from a part and has fewer values.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct View(u8);

/// Most nodes of a cluster.
pub(super) const MAX_NODES: usize = 8;

const N: u8 = MAX_NODES as u8;

impl View {
    /// History.
    pub(super) const GHOST: View = View(0);
    /// All that is counted: clients, budgets, what is isolated, and where crashes struck.
    pub(super) const COUNTS: View = View(1);
    /// What is left of each budget.
    pub(super) const LEFT: View = View(2);
    /// Which faults may still strike nodes, queries and publications.
    pub(super) const NODE_FAULTS: View = View(3);
    /// The isolated nodes.
    pub(super) const ISOLATED: View = View(4);
    /// How far each client is.
    pub(super) const CLIENTS: View = View(5);
    /// Where crashes struck.
    pub(super) const STRUCK: View = View(6);
    /// Which nodes have sent what is in flight.
    pub(super) const SENDERS: View = View(7);
    /// The first pair of nodes that has something to deliver.
    pub(super) const NEXT_PAIR: View = View(8);
    /// Which faults may still strike messages.
    pub(super) const MESSAGE_FAULTS: View = View(9);

    /// A node, with its disk.
    pub(super) const fn host(node: usize) -> View {
        View(10 + node as u8)
    }

    /// What is in flight to a node.
    pub(super) const fn inbox(node: usize) -> View {
        View(10 + N + node as u8)
    }

    /// What is durable on the disk of a node.
    pub(super) const fn disk(node: usize) -> View {
        View(10 + 2 * N + node as u8)
    }

    /// Whether a node runs, and its outages.
    pub(super) const fn runs(node: usize) -> View {
        View(10 + 3 * N + node as u8)
    }

    /// Which nodes have sent what is in flight to a node.
    pub(super) const fn senders(node: usize) -> View {
        View(10 + 4 * N + node as u8)
    }

    /// From which nodes a node could take something in.
    pub(super) const fn takes(node: usize) -> View {
        View(10 + 5 * N + node as u8)
    }

    pub(super) const COUNT: usize = 10 + 6 * MAX_NODES;

    /// The place of this view among all.
    pub(super) const fn number(self) -> u8 {
        self.0
    }

    /// Another view from which this one follows.
    fn source(self) -> Option<View> {
        match self {
            View::LEFT
            | View::NODE_FAULTS
            | View::MESSAGE_FAULTS
            | View::ISOLATED
            | View::CLIENTS
            | View::STRUCK => Some(View::COUNTS),
            View(number) if number >= View::senders(0).0 && number < View::takes(0).0 => {
                Some(View(number - 3 * N))
            }
            View(number) if number >= View::disk(0).0 && number < View::runs(0).0 => {
                Some(View(number - 2 * N))
            }
            View(number) if number >= View::runs(0).0 && number < View::senders(0).0 => {
                Some(View(number - 3 * N))
            }
            _ => None,
        }
    }
}

impl View {
    /// Whether nothing new can be read in this view once those with these bits were read.
    fn follows_from(self, read: u64) -> bool {
        let is_read = |view: View| read >> view.0 & 1 == 1;
        is_read(self) || self.source().is_some_and(is_read)
    }
}

const _: () = assert!(View::COUNT <= 64, "views are bits of a word");

thread_local! {
    static NOTED: Cell<u64> = const { Cell::new(0) };
    static ORDER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Notes that a view of a watched state is read.
pub(super) fn note(view: View) {
    if view == View::host(1) && has(Defect::ForgottenRead) {
        return;
    }
    let noted = NOTED.get();
    if view.follows_from(noted) {
        return;
    }
    NOTED.set(noted | 1 << view.0);
    ORDER.with_borrow_mut(|order| order.push(view.0));
}

/// Does `work`, and gives the views that it read, in the order in which it read them first.
pub(super) fn reads_of<R>(work: impl FnOnce() -> R) -> (R, Vec<u8>) {
    NOTED.set(0);
    ORDER.with_borrow_mut(Vec::clear);
    let result = work();
    (result, ORDER.with_borrow(Vec::clone))
}

/// Does a part of the work of [`reads_of`], and gives the parts that this alone read, one bit each:
/// `of` tells those of a view.
pub(super) fn parts_read_by<R>(of: impl Fn(u8) -> u64, work: impl FnOnce() -> R) -> (R, u64) {
    let before = NOTED.replace(0);
    let result = work();
    let noted = NOTED.replace(before | NOTED.get());
    let views = (0..64).filter(|view| noted >> view & 1 == 1);
    let parts = views.fold(0, |parts, view| parts | of(view));
    // What was read before is noted once more by now.
    ORDER.with_borrow_mut(|order| {
        let mut seen = 0_u64;
        order.retain(|view| {
            let is_new = !View(*view).follows_from(seen);
            seen |= 1 << view;
            is_new
        });
    });
    (result, parts)
}
