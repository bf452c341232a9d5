//! The state of a cluster as a user's property sees it.

use std::cell::{Cell, OnceCell};
use std::ops::Deref;
use std::panic::resume_unwind;
use std::sync::Arc;

use concord_checker::cluster::State;
use serde::de::DeserializeOwned;

use crate::cluster::Adapter;
use crate::json::Json;
use crate::table::{NodeState, Table};
use crate::{Error, Node};

/// The state of a cluster, as the properties of [`Nodes`](crate::Nodes) see it.
///
/// It dereferences to the slice of the nodes' [views](Node::view), each of which is `None` while its node is down. Its
/// methods read the rest: the nodes themselves, their disks, the messages in flight, and the state before the last step.
///
/// A property that calls one of these methods gets no pair invariant, and its walks are slower.
///
/// # Example
///
/// Coins are neither lost nor created, if those in flight count too:
///
/// ```
/// # mod concord { pub use concord_node as node; }
/// use concord::node::{Context, Node, Nodes, Scenario};
///
/// #[derive(Clone, Debug, PartialEq, Eq, Hash)]
/// struct Account {
///     coins: u8,
/// }
///
/// impl Node for Account {
///     type Call = usize; // The node to pay.
///     type Reply = ();
///     type Message = u8;
///     type Timer = ();
///     type View = ();
///
///     fn start(_: &mut Context<Self>) -> Self {
///         Account { coins: 1 }
///     }
///     fn call(&mut self, id: u32, payee: usize, context: &mut Context<Self>) {
///         context.send(payee, std::mem::take(&mut self.coins));
///         context.reply(id, ());
///     }
///     fn receive(&mut self, _from: usize, coins: u8, _: &mut Context<Self>) {
///         self.coins += coins;
///     }
///     fn view(&self) {}
/// }
///
/// let checked = Nodes::<Account>::cloned(Scenario::without_faults().clients([[1], [0]]).converges(false))
///     .always("two_coins", |view| {
///         let held = view.running().map(|node| node.coins);
///         held.chain(view.in_flight().iter().map(|it| it.message)).sum::<u8>() == 2
///     })
///     .maximize("wealth", |view| view.running().map(|node| node.coins).max().unwrap_or(0))
///     .run();
/// checked.assert_holds();
/// assert_eq!(checked.maximum("wealth"), Some(2));
/// ```
pub struct View<N: Node> {
    views: Vec<Option<N::View>>,
    /// It is missing in walks on live nodes and in the pair invariant, which have only the views.
    source: Option<Source>,
    previous: Option<Box<View<N>>>,
    /// The parts are built on demand, because the search memoizes a property by the parts that it reads.
    nodes: OnceCell<Vec<Option<N>>>,
    in_flight: OnceCell<Vec<InFlight<N::Message>>>,
    reach: Cell<Reach>,
}

/// A message on its way, as [`View::in_flight`] lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct InFlight<M> {
    /// The index of the sender.
    pub from: usize,
    /// The index of the receiver.
    pub to: usize,
    pub message: M,
}

/// How much of a cluster a property has read. Each variant includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    Views,
    State,
    LastStep,
}

struct Source {
    table: Arc<Table>,
    state: State<Adapter>,
}

impl<N: Node> View<N> {
    /// Returns the node with this index, or `None` while it is down.
    ///
    /// A [replayed](crate::Nodes::replayed) node is one of those with its key, so read only what the key determines.
    ///
    /// # Panics
    ///
    /// If there is no such node.
    pub fn node(&self, index: usize) -> Option<&N> {
        self.nodes()[index]
            .as_ref()
            .filter(|_| self.source().node(index).is_some())
    }

    /// Returns the nodes that are running, in order.
    pub fn running(&self) -> impl Iterator<Item = &N> {
        self.source();
        (0..self.views.len()).filter_map(|index| self.node(index))
    }

    /// Returns the value that a node has [saved](crate::Context::save) last, also while the node is down. It is `None` for
    /// an empty disk.
    ///
    /// # Panics
    ///
    /// If there is no such node.
    pub fn disk<T: DeserializeOwned + 'static>(&self, index: usize) -> Option<T> {
        let source = self.source();
        let host = &source.state.hosts[index];
        let saved = match &host.machine {
            Some(machine) => machine.disk.saved(),
            None => host.stored_disk()?.saved(),
        };
        Some(source.decode(saved?, "saved value"))
    }

    /// Returns the messages that were sent, also on connections, and have neither arrived nor been lost.
    pub fn in_flight(&self) -> &[InFlight<N::Message>] {
        let source = self.source();
        self.in_flight.get_or_init(|| {
            let packets = source.state.network.packets().iter();
            let packets = packets.map(|it| (it.from, it.to, &it.message.body));
            let all = packets.chain(source.state.ghost().traffic.streams.data_in_flight());
            let messages = all.map(|(from, to, body)| InFlight {
                from: from.into(),
                to: to.into(),
                message: source.decode(body, "message"),
            });
            messages.collect()
        })
    }

    /// Returns the view before the last step, or `None` in an initial state. That view has no previous one.
    ///
    /// A property that reads it must call this method or [`View::before_and_after`] in every state, and so before any
    /// condition that can skip the call. The goal of a liveness property cannot read it. Such a check is not memoized,
    /// and takes several times as long.
    pub fn previous(&self) -> Option<&Self> {
        self.reach.set(Reach::LastStep);
        self.source();
        self.previous.as_deref()
    }

    /// Returns each running node before and after [the last step](View::previous), or nothing in an initial state.
    ///
    /// A node that has just restarted is paired with the one that crashed, so that the step shows what it has lost.
    pub fn before_and_after(&self) -> impl Iterator<Item = (&N, &N)> {
        let before = self
            .previous()
            .into_iter()
            .flat_map(View::nodes)
            .enumerate();
        before.filter_map(|(index, before)| before.as_ref().zip(self.node(index)))
    }

    /// Returns each node. One that is down has its last state, if the check records that.
    fn nodes(&self) -> &[Option<N>] {
        let source = self.source();
        self.nodes.get_or_init(|| {
            let states = (0..self.views.len()).map(|index| source.last_node(index));
            states
                .map(|state| Some(source.table.rebuild(state?)))
                .collect()
        })
    }

    /// Records that the property reads more than the views. If there is no more, ends the property's function.
    fn source(&self) -> &Source {
        self.reach.set(self.reach.get().max(Reach::State));
        let source = self.source.as_ref();
        source.unwrap_or_else(|| resume_unwind(Box::new("the property reads more than the views")))
    }

    pub(crate) fn of_views(views: &[Option<Json>]) -> Result<Self, Error> {
        let views = views
            .iter()
            .map(|view| view.as_ref().map(|view| view.decode("view")).transpose());
        Ok(View {
            views: views.collect::<Result<_, _>>()?,
            source: None,
            previous: None,
            nodes: OnceCell::new(),
            in_flight: OnceCell::new(),
            reach: Cell::new(Reach::Views),
        })
    }

    pub(super) fn of_state(
        table: &Arc<Table>,
        state: &State<Adapter>,
        last: Option<&State<Adapter>>,
    ) -> Self {
        let views = (0..state.hosts.len()).map(|node| state.machine(node)?.view().cloned());
        let view = View::of_views(&Vec::from_iter(views)).unwrap_or_else(|why| table.abort(why));
        View {
            source: Some(Source {
                table: Arc::clone(table),
                state: state.clone(),
            }),
            previous: last.map(|last| Box::new(View::of_state(table, last, None))),
            ..view
        }
    }

    pub(super) fn has_read_messages(&self) -> bool {
        self.in_flight.get().is_some()
            || self
                .previous
                .as_ref()
                .is_some_and(|it| it.has_read_messages())
    }

    pub(super) fn reach(&self) -> Reach {
        self.reach.get()
    }
}

impl Source {
    fn node(&self, index: usize) -> Option<&NodeState> {
        self.state.machine(index)?.state.as_ref()
    }

    fn last_node(&self, index: usize) -> Option<&NodeState> {
        let stopped = || self.state.ghost().last_step.stopped.get(index)?.as_ref();
        self.node(index).or_else(stopped)
    }

    fn decode<T: DeserializeOwned + 'static>(&self, value: &Json, subject: &str) -> T {
        value
            .decode(subject)
            .unwrap_or_else(|why| self.table.abort(format_args!("in a property, {why}")))
    }
}

impl<N: Node> Deref for View<N> {
    type Target = [Option<N::View>];

    fn deref(&self) -> &Self::Target {
        &self.views
    }
}

impl<'a, N: Node> IntoIterator for &'a View<N> {
    type Item = &'a Option<N::View>;
    type IntoIter = std::slice::Iter<'a, Option<N::View>>;

    fn into_iter(self) -> Self::IntoIter {
        self.views.iter()
    }
}
