//! Records which parts of a cluster's state a computation reads.
//!
//! A state's accessors record every read. Hosts and networks do so only while they are *watched*, because they must
//! know their node numbers.

use std::cell::RefCell;

use super::Reads;
use crate::defects::{Defect, has};

/// A unit of read tracking: one part of a cluster state, or a coarser value derived from that part.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct View(u8);

/// The maximum number of nodes in a cluster.
pub const MAX_NODES: usize = 8;

const N: u8 = MAX_NODES as u8;
/// The number of the views that belong to no node.
const SINGLE: u8 = 14;

impl View {
    /// The view of the history variables.
    pub const GHOST: View = View(0);
    /// The view of all counts: client progress, fault budgets, isolated nodes and the crash points that were hit.
    pub const COUNTS: View = View(1);
    /// The view of the remaining fault budgets.
    pub const LEFT: View = View(2);
    /// The view of which node, query and publication faults still have a budget.
    pub const NODE_FAULTS: View = View(3);
    /// The view of which nodes are isolated.
    pub const ISOLATED: View = View(4);
    /// The view of each client's progress.
    pub const CLIENTS: View = View(5);
    /// The view of the crash points that were hit.
    pub const STRUCK: View = View(6);
    /// The view of which nodes have sent messages that are in flight, and which timers wait for them.
    pub const SENDERS: View = View(7);
    /// The view of the first pair of nodes that has a message to deliver.
    pub const NEXT_PAIR: View = View(8);
    /// The view of which message faults still have a budget.
    pub const MESSAGE_FAULTS: View = View(9);
    /// The view of all counts together with the schedule.
    pub const SCHEDULED_COUNTS: View = View(10);
    /// The view of the position in the script, and of whether a preemption is left.
    pub const FREEDOM: View = View(11);
    /// The view of the part of the schedule that selects the default step.
    pub const TURN: View = View(12);
    /// The view of the next step of the default order.
    pub const NEXT_STEP: View = View(13);

    /// Returns the view of a node and its disk.
    #[inline]
    pub const fn host(node: usize) -> View {
        View(SINGLE + node as u8)
    }

    /// Returns the view of the messages in flight to a node.
    #[inline]
    pub const fn inbox(node: usize) -> View {
        View(SINGLE + N + node as u8)
    }

    /// Returns the view of a node's durable disk contents.
    #[inline]
    pub const fn disk(node: usize) -> View {
        View(SINGLE + 2 * N + node as u8)
    }

    /// Returns the view of whether a node is running or within a step, and of its outages.
    #[inline]
    pub const fn runs(node: usize) -> View {
        View(SINGLE + 3 * N + node as u8)
    }

    /// Returns the view of the senders of the messages in flight to a node.
    #[inline]
    pub const fn senders(node: usize) -> View {
        View(SINGLE + 4 * N + node as u8)
    }

    /// Returns the view of the senders from which a node can receive a message now, or of its first default step.
    #[inline]
    pub const fn takes(node: usize) -> View {
        View(SINGLE + 5 * N + node as u8)
    }

    /// The number of views.
    pub const COUNT: usize = SINGLE as usize + 6 * MAX_NODES;

    /// Returns the index of this view.
    #[inline]
    pub const fn number(self) -> u8 {
        self.0
    }

    /// Returns the view that this one is derived from, if any.
    fn source(self) -> Option<View> {
        match self {
            View::LEFT
            | View::NODE_FAULTS
            | View::MESSAGE_FAULTS
            | View::ISOLATED
            | View::CLIENTS
            | View::STRUCK => Some(View::COUNTS),
            View(number) => {
                let node = usize::from(number.checked_sub(View::host(0).0)? % N);
                if self == View::senders(node) {
                    return Some(View::inbox(node));
                }
                (self == View::disk(node) || self == View::runs(node)).then_some(View::host(node))
            }
        }
    }
}

const _: () = assert!(View::COUNT <= 64, "the views must fit into a u64 mask");

thread_local! {
    static READS: RefCell<Reads> = const { RefCell::new(Reads::NONE) };
}

/// Adds a view to `reads`, unless an earlier read determines it.
pub fn add_view(reads: &mut Reads, view: u8) {
    let is_read = |view: View| reads.set >> view.0 & 1 == 1;
    if !is_read(View(view)) && !View(view).source().is_some_and(is_read) {
        reads.add(view);
    }
}

/// Records that the current computation has read this view of the state.
pub fn note(view: View) {
    if view == View::host(1) && has(Defect::ForgottenRead) {
        return;
    }
    READS.with_borrow_mut(|reads| add_view(reads, view.0));
}

/// Runs `work`, and returns its result and the views that it read, in order of first read.
pub fn reads_of<R>(work: impl FnOnce() -> R) -> (R, Vec<u8>) {
    // Not generic, so that the accesses to the thread-local are compiled once.
    fn take() -> Reads {
        READS.replace(Reads::NONE)
    }
    take();
    (work(), take().order().to_vec())
}
