//! The state machine trait that the deterministic core of every system implements.

use std::fmt::Debug;
use std::hash::Hash;

/// A deterministic state machine: the next state and the outputs depend only on the current state and the input.
///
/// Time, random numbers, received bytes and the outcomes of writes all arrive as inputs, and every external effect is
/// an output. The model checker, the property tests, the adapters and the trace interpreters all drive this trait.
///
/// The current cores of `counter` and `causal` do not implement this trait: their methods return the writes to make
/// durable. This example drives the counter's reference core:
///
/// ```
/// # mod concord { pub use concord_systems as systems; }
/// use concord::systems::counter::{DataKey, Direction, Generation, Input, Output, State, Text};
/// use concord::systems::machine::Machine;
/// use concord::systems::merkle::{self, Disk};
///
/// let generation = Generation([7; 16]);
/// let mut counter = State::<Text<u32>>::new("a".into(), generation, Disk::default());
/// let key = DataKey::new("/LIKES/t1");
/// let mut outputs = Vec::new();
///
/// // An increment first asks the driver to store a block.
/// let increment = Input::Bump {
///     call: 1,
///     direction: Direction::Incr,
///     key: key.clone(),
///     unreadable: false,
/// };
/// counter.step(increment, &mut outputs);
/// assert!(matches!(
///     outputs[..],
///     [Output::Store(merkle::Output::Store(_))]
/// ));
///
/// // Given the block's address, the core writes, syncs, and only then announces the block.
/// outputs.clear();
/// counter.step(Input::Store(merkle::Input::Stored(Some(70))), &mut outputs);
/// assert!(matches!(
///     outputs[..],
///     [
///         Output::Store(merkle::Output::Write(_)),
///         Output::Store(merkle::Output::Sync),
///         Output::Publish { call: 1, block: 70 },
///     ]
/// ));
///
/// outputs.clear();
/// counter.step(Input::Published { call: 1, ok: true }, &mut outputs);
/// assert!(matches!(
///     outputs[..],
///     [Output::Returned {
///         call: 1,
///         result: Ok(None)
///     }]
/// ));
/// assert_eq!(counter.value(&key), Ok(1));
/// ```
pub trait Machine: Clone + Eq + Hash + Debug {
    /// An event: a call, a message, or the outcome of an earlier output.
    type Input;
    /// An effect to perform: a durable write, a message, or a response to a caller.
    type Output;

    /// Handles one input, and appends its outputs in the order in which they must be performed.
    fn step(&mut self, input: Self::Input, outputs: &mut Vec<Self::Output>);
}
