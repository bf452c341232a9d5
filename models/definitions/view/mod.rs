//! The view of a built-in model, through which users add invariants without seeing its states.

mod event;
pub mod model;
mod readings;

use std::fmt::{self, Debug, Display};
use std::hash::Hash;
use std::ops::Deref;
use std::sync::Arc;

use concord_checker::cluster::letter;
use concord_search::model::Checkable;
use event::Counts;

pub use event::{Event, Events};
pub use readings::{Broadcast, Catalog, Causal, Counter, Pullsync};

/// The state of a model as an invariant sees it.
///
/// `R` is the subject's reading, such as [`Counter`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct View<R> {
    /// The nodes, which counterexamples call a, b, c and so on. Their number is fixed within one execution.
    pub nodes: Vec<Node<R>>,
    counts: Counts,
    previous: Option<Arc<View<R>>>,
}

/// One node of a [`View`]. It dereferences to its reading, so `node.values` is a field of [`Counter`].
///
/// A node that is down keeps its last reading, so that the step in which it starts again shows what it has lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Node<R> {
    reading: R,
    /// Identifies the running process.
    incarnation: Option<u64>,
    starts: u32,
    counts: Counts,
}

impl<R> View<R> {
    /// Returns the nodes that are running.
    pub fn running(&self) -> impl Iterator<Item = &Node<R>> {
        self.nodes.iter().filter(|node| node.is_running())
    }

    /// Returns the view before the last step, or `None` in an initial state. That view has no previous one.
    pub fn previous(&self) -> Option<&Self> {
        self.previous.as_deref()
    }

    /// Returns each node before and after the last step, or nothing in an initial state.
    pub fn before_and_after(&self) -> impl Iterator<Item = (&Node<R>, &Node<R>)> {
        let before = self.previous().into_iter().flat_map(|view| &view.nodes);
        before.zip(&self.nodes)
    }

    /// Returns how often a call or a fault has occurred so far.
    pub fn count(&self, event: Event) -> u32 {
        self.counts.of(event)
    }

    /// Returns the number of faults so far.
    pub fn faults(&self) -> u32 {
        self.counts.faults()
    }
}

impl<R> Node<R> {
    /// Returns whether the node is running. In most walks, nodes begin down.
    pub fn is_running(&self) -> bool {
        self.incarnation.is_some()
    }

    /// Returns how often the node has started. It also changes if a node stops and starts within one step.
    pub fn starts(&self) -> u32 {
        self.starts
    }

    /// Returns how often a call or a fault has occurred at this node. Faults of the network or a shared store are at
    /// no node.
    pub fn count(&self, event: Event) -> u32 {
        self.counts.of(event)
    }
}

impl<R> Deref for Node<R> {
    type Target = R;

    fn deref(&self) -> &R {
        &self.reading
    }
}

impl<R: Display> Display for Node<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_running() {
            self.reading.fmt(f)
        } else {
            f.write_str("down")
        }
    }
}

/// The part of a subject's node that its clients can see.
pub trait Reading: Clone + Debug + Default + Display + Eq + Hash + Send + Sync + 'static {}

impl<R: Clone + Debug + Default + Display + Eq + Hash + Send + Sync + 'static> Reading for R {}

/// A model whose states have a [`View`].
pub trait Observable: Checkable {
    type Reading: Reading;

    /// Whether a violation of a built-in invariant ends an execution. Only such a model implements the last two methods.
    const ENDS_AT_VIOLATIONS: bool = false;

    /// Updates the reading of every node, in order.
    fn read(&self, state: &Self::State, nodes: &mut Reader<'_, Self::Reading>);

    /// Lists the calls and faults of an enabled action.
    fn events(&self, state: &Self::State, action: &Self::Action, events: &mut Events);

    /// Returns whether all nodes of an initial state run the current release, with its usual settings.
    fn is_current(&self, _initial: &Self::State) -> bool {
        true
    }

    /// Describes the violation of a built-in invariant that has ended the execution.
    fn violation(&self, _state: &Self::State) -> Option<String> {
        None
    }
}

/// The nodes of a view while a model updates them.
pub struct Reader<'a, R>(&'a mut Vec<Node<R>>);

impl<R: Reading> Reader<'_, R> {
    /// Records which process of a node runs, if any, and returns the node's last reading.
    pub(crate) fn node(&mut self, index: usize, incarnation: Option<u64>) -> &mut R {
        if index == self.0.len() {
            self.0.push(Node::default());
        }
        let node = &mut self.0[index];
        node.starts += u32::from(incarnation.is_some() && incarnation != node.incarnation);
        node.incarnation = incarnation;
        &mut node.reading
    }
}

impl<R: Reading> View<R> {
    /// Returns the view of a state without a past.
    pub(crate) fn of<M: Observable<Reading = R>>(model: &M, state: &M::State) -> Self {
        let mut nodes = Vec::new();
        model.read(state, &mut Reader(&mut nodes));
        View {
            nodes,
            counts: Counts::default(),
            previous: None,
        }
    }

    /// Returns the view after a step with these events, in which `read` finds the nodes.
    fn after(self: &Arc<Self>, events: &Events, read: &dyn Fn(&mut Reader<'_, R>)) -> Self {
        let mut next = View {
            previous: Some(Arc::clone(self)),
            ..Self::clone(self)
        };
        read(&mut Reader(&mut next.nodes));
        for (event, node) in events.occurred() {
            next.record(event, node);
        }
        for (index, before) in self.nodes.iter().enumerate() {
            // An armed fault has struck if a process ends in a step that has no fault of its own.
            let has_ended =
                before.is_running() && before.incarnation != next.nodes[index].incarnation;
            if has_ended && !events.has_fault_at(index) {
                next.record(Event::Crash, Some(index));
            }
        }
        next
    }

    fn record(&mut self, event: Event, node: Option<usize>) {
        self.counts.add(event);
        if let Some(node) = node {
            self.nodes[node].counts.add(event);
        }
    }

    /// Returns the name of each running node with its reading as text.
    pub(crate) fn texts(&self) -> Vec<(String, String)> {
        let running = (0..).zip(&self.nodes).filter(|(_, node)| node.is_running());
        running
            .map(|(index, node)| (letter(index).to_string(), node.to_string()))
            .collect()
    }
}
