//! The view of a built-in model, through which users ask questions without seeing its states.

mod event;
pub mod model;

use std::fmt::{self, Debug, Display};
use std::hash::Hash;
use std::ops::Deref;
use std::sync::Arc;

use concord_checker::cluster::letter;
use concord_search::model::{Checkable, Lane};
use concord_search::readable::counted;
use event::{Counts, EventSet};

pub use event::{Event, Events};

/// The state of a model as a property sees it.
///
/// `R` is the subject's reading, such as `Counter`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct View<R> {
    /// The nodes, which counterexamples call a, b, c and so on, or `queue` for the broadcaster. Their number is fixed
    /// within one execution.
    pub nodes: Vec<Node<R>>,
    /// The name of a subject's only node, which replaces its letter.
    name: Option<&'static str>,
    in_flight: Vec<Message>,
    is_connected: bool,
    counts: Counts,
    /// The faults that have occurred or were prepared, including registrations and the cancellation.
    involved: EventSet,
    past: Past<R>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Past<R> {
    Nothing,
    Previous(Arc<View<R>>),
    /// The goal of a liveness property is evaluated. It must also hold while the system stutters, which has no last step.
    Withheld,
}

/// One node of a [`View`]. It dereferences to its reading, so `node.values` is a field of `Counter`.
///
/// A node that is down keeps its last reading, so that the step in which it starts again shows what it has lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Node<R> {
    reading: R,
    /// Identifies the running process.
    incarnation: Option<u64>,
    starts: u32,
    counts: Counts,
    tally: Tally,
    size: usize,
}

/// The answers and the messages of a node, across its restarts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Tally {
    pub acknowledged: u32,
    pub refused: u32,
    pub sent: u32,
}

impl Tally {
    /// Counts the answer to a call.
    pub fn answer(&mut self, is_acknowledged: bool) {
        if is_acknowledged {
            self.acknowledged += 1;
        } else {
            self.refused += 1;
        }
    }
}

/// A message between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Message {
    /// The sender's position in [`View::nodes`].
    pub from: usize,
    /// The receiver's position in [`View::nodes`].
    pub to: usize,
    /// The type of the message, such as `merge` or `offer`.
    pub kind: &'static str,
    /// The number of counter entries, causal messages or chunks that it carries or offers.
    pub items: usize,
}

impl Message {
    /// Creates a message. Only models need this.
    #[doc(hidden)]
    pub fn new(from: usize, to: usize, kind: &'static str, items: usize) -> Self {
        Message {
            from,
            to,
            kind,
            items,
        }
    }
}

impl<R> View<R> {
    /// Returns the nodes that are running.
    pub fn running(&self) -> impl Iterator<Item = &Node<R>> {
        self.nodes.iter().filter(|node| node.is_running())
    }

    /// Returns the view before the last step, or `None` in an initial state. That view has no previous one.
    ///
    /// # Panics
    ///
    /// In the goal of a liveness property, which must also hold when no step follows.
    pub fn previous(&self) -> Option<&Self> {
        match &self.past {
            Past::Nothing => None,
            Past::Previous(view) => Some(view),
            Past::Withheld => {
                panic!("the goal of a liveness property cannot read the previous view")
            }
        }
    }

    /// Returns each node before and after the last step, or nothing in an initial state.
    ///
    /// # Panics
    ///
    /// As [`View::previous`] does.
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

    /// Returns the messages that are on their way. The catalog and the broadcaster have none.
    pub fn in_flight(&self) -> &[Message] {
        &self.in_flight
    }

    /// Returns the number of messages that all nodes have sent so far.
    pub fn sent(&self) -> u32 {
        self.nodes.iter().map(Node::sent).sum()
    }

    /// Returns whether every running node can reach every other one, directly or through running nodes.
    ///
    /// A cut link need never heal, and the death of a node can split a chain. A broken connection does not count,
    /// because its ends connect again.
    pub fn is_connected(&self) -> bool {
        self.is_connected
    }
}

impl<R> Node<R> {
    /// Returns whether the node is running. In most walks, nodes begin down.
    pub fn is_running(&self) -> bool {
        self.incarnation.is_some()
    }

    /// Returns whether the node and its disk are [gone for good](Event::Death).
    pub fn has_died(&self) -> bool {
        self.count(Event::Death) > 0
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

    /// Returns the number of calls that the node has answered with success.
    pub fn acknowledged_calls(&self) -> u32 {
        self.tally.acknowledged
    }

    /// Returns the number of calls that the node has answered with an error. A call that a crash ends gets no answer.
    pub fn refused_calls(&self) -> u32 {
        self.tally.refused
    }

    /// Returns the number of messages that the node has sent so far.
    pub fn sent(&self) -> u32 {
        self.tally.sent
    }

    /// Returns the number of records in the node's state. The subject's reading says what a record is.
    pub fn size(&self) -> usize {
        self.size
    }
}

impl<R> Deref for Node<R> {
    type Target = R;

    fn deref(&self) -> &R {
        &self.reading
    }
}

impl<R: Display> Node<R> {
    /// Returns the last reading as text, with the refused calls, which would otherwise look like lost ones.
    fn text(&self) -> String {
        match self.tally.refused {
            0 => self.reading.to_string(),
            count => format!(
                "{}, refused {}",
                self.reading,
                counted(count as usize, "call")
            ),
        }
    }
}

impl<R: Display> Display for Node<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_running() {
            f.write_str(&self.text())
        } else if self.has_died() {
            f.write_str("dead")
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

    /// Whether a violation of a built-in invariant ends an execution. Only such a model implements the last method.
    const ENDS_AT_VIOLATIONS: bool = false;

    /// Updates the reading of every node, in order.
    fn read(&self, state: &Self::State, nodes: &mut Reader<'_, Self::Reading>);

    /// Lists the calls and faults of an enabled action.
    fn events(&self, state: &Self::State, action: &Self::Action, events: &mut Events);

    /// Returns the weakly fair group of an action. Calls and faults have none.
    fn fair_group(&self, action: &Self::Action) -> Option<(u64, &'static str)>;

    /// Returns the node that answers a call in this step, and whether with success, unless the states count the answers.
    fn answer(&self, _state: &Self::State, _action: &Self::Action) -> Option<(usize, bool)> {
        None
    }

    /// Describes the violation of a built-in invariant that has ended the execution.
    fn violation(&self, _state: &Self::State) -> Option<String> {
        None
    }
}

/// A view while a model updates it.
pub struct Reader<'a, R>(&'a mut View<R>);

impl<R: Reading> Reader<'_, R> {
    /// Records which process of a node runs, if any, and returns the node's last reading. This precedes all other
    /// records of that node.
    pub fn node(&mut self, index: usize, incarnation: Option<u64>) -> &mut R {
        let nodes = &mut self.0.nodes;
        if index == nodes.len() {
            nodes.push(Node::default());
        }
        let node = &mut nodes[index];
        node.starts += u32::from(incarnation.is_some() && incarnation != node.incarnation);
        node.incarnation = incarnation;
        &mut node.reading
    }

    /// Replaces the letter of a subject's only node.
    pub fn set_name(&mut self, name: &'static str) {
        self.0.name = Some(name);
    }

    /// Records the answers and the messages of a node so far.
    pub fn set_tally(&mut self, index: usize, tally: Tally) {
        self.0.nodes[index].tally = tally;
    }

    /// Records the number of records that a node holds.
    pub fn set_size(&mut self, index: usize, size: usize) {
        self.0.nodes[index].size = size;
    }

    /// Records a message in flight.
    pub fn add_message(&mut self, message: Message) {
        self.0.in_flight.push(message);
    }

    /// Records between which nodes data can flow, after all nodes were recorded.
    pub fn set_links(&mut self, flows: &dyn Fn(usize, usize) -> bool) {
        let nodes = &self.0.nodes;
        let running = Vec::from_iter((0..nodes.len()).filter(|node| nodes[*node].is_running()));
        self.0.is_connected = running.iter().all(|source| {
            let mut reached = vec![*source];
            while let Some(next) = (running.iter())
                .find(|to| !reached.contains(to) && reached.iter().any(|from| flows(*from, **to)))
            {
                reached.push(*next);
            }
            reached.len() == running.len()
        });
    }
}

impl<R: Reading> View<R> {
    /// Returns the view of a state without a past.
    pub fn of<M: Observable<Reading = R>>(model: &M, state: &M::State) -> Self {
        let mut view = View {
            nodes: Vec::new(),
            name: None,
            in_flight: Vec::new(),
            is_connected: true,
            counts: Counts::default(),
            involved: EventSet::default(),
            past: Past::Nothing,
        };
        model.read(state, &mut Reader(&mut view));
        view
    }

    /// Returns the view after a step with these events, in which `read` finds the nodes.
    fn after(self: &Arc<Self>, events: &Events, read: &dyn Fn(&mut Reader<'_, R>)) -> Self {
        let mut next = Self::clone(self);
        next.past = Past::Previous(Arc::clone(self));
        next.in_flight.clear();
        read(&mut Reader(&mut next));
        for (event, node) in events.occurred() {
            next.record(event, node);
        }
        for event in events.occurred_or_armed() {
            if event.is_fault() || matches!(event, Event::Register | Event::Cancel) {
                next.involved.insert(event);
            }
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

    /// Returns each node with its name in counterexamples.
    fn named(&self) -> impl Iterator<Item = (String, &Node<R>)> {
        let name = |index| self.name.map_or_else(|| letter(index).into(), String::from);
        (0..).map(name).zip(&self.nodes)
    }

    /// Returns a lane of a sequence diagram for each node.
    pub fn lanes(&self) -> Vec<Lane> {
        let lanes = self.named().map(|(name, node)| Lane {
            name,
            runs: node.is_running(),
        });
        lanes.collect()
    }

    /// Returns the name of each running node with its reading as text.
    pub fn texts(&self) -> Vec<(String, String)> {
        let running = self.named().filter(|(_, node)| node.is_running());
        running
            .map(|(name, node)| (name, node.to_string()))
            .collect()
    }
}
