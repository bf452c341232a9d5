//! The state machine trait that the deterministic core of every system implements.

use std::fmt::Debug;
use std::hash::Hash;

/// A deterministic state machine: the next state and the outputs depend only on the current state and the input.
///
/// Time, random numbers, received bytes and the outcomes of writes all arrive as inputs, and every external effect is
/// an output. The model checker, the property tests, the adapters and the trace interpreters all drive this trait.
///
/// The current cores of `counter` and `causal` do not implement this trait: their methods return the writes to make
/// durable.
///
/// ```
/// use concord_base::machine::Machine;
///
/// /// Outputs each input that is greater than all earlier ones.
/// #[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
/// struct Maximum(Option<u64>);
///
/// impl Machine for Maximum {
///     type Input = u64;
///     type Output = u64;
///
///     fn step(&mut self, input: u64, outputs: &mut Vec<u64>) {
///         if Some(input) > self.0 {
///             self.0 = Some(input);
///             outputs.push(input);
///         }
///     }
/// }
///
/// let (mut maximum, mut outputs) = (Maximum::default(), Vec::new());
/// for input in [2, 1, 3] {
///     maximum.step(input, &mut outputs);
/// }
/// assert_eq!(outputs, [2, 3]);
/// ```
pub trait Machine: Clone + Eq + Hash + Debug {
    /// An event: a call, a message, or the outcome of an earlier output.
    type Input;
    /// An effect to perform: a durable write, a message, or a response to a caller.
    type Output;

    /// Handles one input, and appends its outputs in the order in which they must be performed.
    fn step(&mut self, input: Self::Input, outputs: &mut Vec<Self::Output>);
}
