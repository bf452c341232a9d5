//! The trait for the code under test.

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::json::Json;
use crate::{Connection, ConnectionEvent, Context};

/// A node of a distributed system: a deterministic state machine that handles calls, messages and timers.
///
/// Each handler is one atomic step, and acts only through its [`Context`]. It must not read a real clock, draw random
/// numbers or depend on the order of a `HashMap`; an audit after the search reports such a node. Use [`Context::choose`]
/// and [`Context::fresh_id`] instead. A panic violates the property `no_exception`.
///
/// Calls, replies, messages and views travel as JSON. Use `()` for a type that the node does not need.
///
/// # Values
///
/// If JSON would change a value that a handler or a property reads, the check ends with an error that names the value and
/// the changed part. A saved value is checked when it is loaded. In a scenario, such a value makes the scenario invalid.
///
/// | refused | remedy |
/// |---|---|
/// | `Some(None)` and `Some(())`, which return as `None` | Use an enum, such as `Keep`, `Clear` and `Set(T)`. |
/// | NaN, and infinity in a value that a handler or a predicate gets, which become null | Use an `Option`, or `to_bits`. |
/// | a variant of an untagged enum that returns as another | Give the enum tags. |
///
/// Tuples, integer keys and skipped fields are accepted. If you save one type and load another, only the first two rows
/// apply, even with a custom `Deserialize`.
///
/// `converges` and `expect` compare infinite numbers exactly, and reports show them as `"$infinity"` and `"-$infinity"`.
/// A consistency level reads an infinite number as null, and refuses one inside `Some`.
pub trait Node: Sized + 'static {
    /// A client's request.
    type Call: Serialize + DeserializeOwned + 'static;
    /// The answer to a call.
    type Reply: Serialize + DeserializeOwned + 'static;
    /// A message between nodes.
    type Message: Serialize + DeserializeOwned + 'static;
    /// The identity of a timer, such as an enum or a `&'static str`. Its `Debug` text is its name.
    type Timer: Clone + PartialEq + Debug + Send + 'static;
    /// The part of the node that properties see. Unless the scenario says otherwise, all views must converge.
    type View: Serialize + DeserializeOwned + 'static;

    /// Whether the node opens or accepts [connections](Context::connect).
    const USES_CONNECTIONS: bool = false;

    /// Starts a node. After a crash, [`Context::durable`] returns the value that it saved last.
    fn start(context: &mut Context<Self>) -> Self;

    /// Handles a client's call. The client waits until this or a later step [replies](Context::reply) to `id`.
    ///
    /// Any node can answer any call, so a replicated log should reply only at the node that was called. A node that
    /// refuses a call, such as a follower, replies `{"type":"error","code":11}`, which says that the call had no effect.
    fn call(&mut self, _id: u32, _call: Self::Call, _context: &mut Context<Self>) {}

    /// Handles a message from the node with the index `from`.
    fn receive(&mut self, from: usize, message: Self::Message, context: &mut Context<Self>);

    /// Handles an event at one of the node's [connections](Context::connect).
    fn connection(
        &mut self,
        _connection: Connection,
        _event: ConnectionEvent<Self::Message>,
        _context: &mut Context<Self>,
    ) {
    }

    /// Handles the expiry of a timer, which is then no longer set.
    fn timer(&mut self, _timer: Self::Timer, _context: &mut Context<Self>) {}

    /// Returns the node's view.
    fn view(&self) -> Self::View;

    /// Returns the calls that a client could make now. They are used unless the scenario lists the calls.
    fn ops(&self) -> Vec<Self::Call> {
        Vec::new()
    }

    /// Restarts a crashed node that has [saved](Context::save) nothing. By default, it starts anew.
    ///
    /// Override it to move a library's storage into the new node, if that storage cannot be serialized. All timers are
    /// cancelled before the call.
    fn restart(self, context: &mut Context<Self>) -> Self {
        Self::start(context)
    }

    /// Returns a summary of everything that affects the node's later steps, apart from its view, timers and saved value.
    ///
    /// [Replayed](crate::Nodes::replayed) nodes with equal keys count as one state. Without a key, each sequence of inputs
    /// is a state of its own.
    fn key(&self) -> Option<Key> {
        None
    }

    /// Returns the text of a message in counterexamples, if its JSON is not readable.
    fn describe(_message: &Self::Message) -> Option<String> {
        None
    }
}

/// The identity of a node's state; see [`Node::key`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key(
    /// The value, or `None` for [`Key::inputs`].
    pub(crate) Option<Json>,
);

impl Key {
    /// Creates a key from the `Debug` text of a value. Hash tables in it must be sorted first.
    pub fn new(value: impl Debug) -> Self {
        Key(Some(Json::new(format!("{value:?}"))))
    }

    /// Creates the key of a node whose state is private: its inputs in order, without each message that it has already
    /// received since its last call, timer or start.
    ///
    /// It merges few states, but an endless exchange of equal messages becomes a cycle, which liveness properties need.
    #[must_use]
    pub fn inputs() -> Self {
        Key(None)
    }
}
