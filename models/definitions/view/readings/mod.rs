//! The part of each subject's node that a property can read.

#[cfg(feature = "broadcast")]
mod broadcast;
#[cfg(feature = "catalog")]
mod catalog;
#[cfg(feature = "causal")]
mod causal;
#[cfg(feature = "counter")]
mod counter;
#[cfg(feature = "pullsync")]
mod pullsync;

#[cfg(feature = "broadcast")]
pub use broadcast::Broadcast;
#[cfg(feature = "catalog")]
pub use catalog::Catalog;
#[cfg(feature = "causal")]
pub use causal::Causal;
#[cfg(feature = "counter")]
pub use counter::{Amounts, Counter};
#[cfg(feature = "pullsync")]
pub use pullsync::Pullsync;
