//! The constructors of each subject's questions.
//!
//! They are `#[inline]`, so that only a program that calls one compiles its two models.

use super::Invariants;

/// Returns the models of counter nodes, without any property.
///
/// In the search, two nodes count one key twice in all. `a` can crash once, and lose its disk once.
#[cfg(feature = "counter")]
#[inline]
pub fn counter() -> Invariants<super::Counter> {
    Invariants::new(concord_counter_models::questions::subject())
}

/// Returns the models of causal nodes, without any property.
///
/// In the search, two of three nodes broadcast two messages in all, which add or delete one element, and the network
/// can lose one packet.
#[cfg(feature = "causal")]
#[inline]
pub fn causal() -> Invariants<super::Causal> {
    Invariants::new(concord_causal_models::questions::subject())
}

/// Returns the models of pullsync nodes, without any property.
///
/// In the search, `a` makes two uploads or deletions while `b` pulls from it, with one crash and one lost disk.
#[cfg(feature = "pullsync")]
#[inline]
pub fn pullsync() -> Invariants<super::Pullsync> {
    Invariants::new(concord_pullsync_models::questions::subject())
}

/// Returns the models of catalog nodes, without any property.
///
/// In the search, `a` moves the route of the key `a` to another group while `b` splits it, with one crash.
#[cfg(feature = "catalog")]
#[inline]
pub fn catalog() -> Invariants<super::Catalog> {
    Invariants::new(concord_catalog_models::questions::subject())
}

/// Returns the models of the broadcaster, without any property.
///
/// In the search, two threads add to a full queue of two messages while two take from it, with one cancellation.
#[cfg(feature = "broadcast")]
#[inline]
pub fn broadcast() -> Invariants<super::Broadcast> {
    Invariants::new(concord_broadcast_models::questions::subject())
}
