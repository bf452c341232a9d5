//! Detects two live processes that use one node name.
//!
//! An open connection proves nothing, since that of a dead process may linger, with unread frames. But a process that
//! replies was alive when the request was written. Two processes overlap if each has replied to a request that was
//! written after the other had connected.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Instant;

use concord_counter::transfer::Incarnation;

use crate::threads::locked;

/// The connected processes, by node name.
#[derive(Default)]
pub(super) struct Namesakes(Mutex<BTreeMap<String, BTreeMap<Incarnation, Lifetime>>>);

/// The interval in which a process is known to have been alive.
struct Lifetime {
    connected_at: Instant,
    confirmed_at: Option<Instant>,
    connections: usize,
    is_reported: bool,
}

/// A guard that registers one connection with a peer's process.
pub(super) struct Registration<'a> {
    namesakes: &'a Namesakes,
    pub(super) name: &'a str,
    pub(super) incarnation: Incarnation,
}

impl Namesakes {
    /// Records a connection to the process `incarnation` of the node `name`.
    pub(super) fn connect<'a>(
        &'a self,
        name: &'a str,
        incarnation: Incarnation,
    ) -> Registration<'a> {
        let mut names = locked(&self.0);
        let processes = names.entry(name.to_owned()).or_default();
        let lifetime = processes.entry(incarnation).or_insert_with(|| Lifetime {
            connected_at: Instant::now(),
            confirmed_at: None,
            connections: 0,
            is_reported: false,
        });
        lifetime.connections += 1;
        Registration {
            namesakes: self,
            name,
            incarnation,
        }
    }
}

impl Registration<'_> {
    /// Returns whether another process of this name has a connection.
    pub(super) fn has_namesake(&self) -> bool {
        locked(&self.namesakes.0)[self.name].len() > 1
    }

    /// Records a reply to a request that was written after `asked_at`. Returns whether that proves an overlap with a
    /// namesake that is not yet reported.
    pub(super) fn confirm(&self, asked_at: Instant) -> bool {
        let mut names = locked(&self.namesakes.0);
        let processes = names.get_mut(self.name).expect("the guard is registered");
        let mut own = processes
            .remove(&self.incarnation)
            .expect("the guard is registered");
        own.confirmed_at = own.confirmed_at.max(Some(asked_at));
        let mut is_new = false;
        for other in processes.values_mut() {
            if asked_at > other.connected_at && other.confirmed_at > Some(own.connected_at) {
                is_new |= !(own.is_reported && other.is_reported);
                own.is_reported = true;
                other.is_reported = true;
            }
        }
        processes.insert(self.incarnation, own);
        is_new
    }
}

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        let mut names = locked(&self.namesakes.0);
        let processes = names.get_mut(self.name).expect("the guard is registered");
        processes.retain(|incarnation, lifetime| {
            lifetime.connections -= usize::from(*incarnation == self.incarnation);
            lifetime.connections > 0
        });
        if processes.is_empty() {
            names.remove(self.name);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn later() -> Instant {
        Instant::now() + Duration::from_secs(1)
    }

    #[test]
    fn lingering_connection_is_not_reported() {
        let namesakes = Namesakes::default();
        let old = namesakes.connect("a", 1);
        let before_restart = Instant::now();
        let new = namesakes.connect("a", 2);
        assert!(!new.confirm(later()));
        assert!(!old.confirm(before_restart));
        assert!(!new.confirm(later()));
    }

    #[test]
    fn overlap_is_reported_once() {
        let namesakes = Namesakes::default();
        let processes = [("a", 1), ("a", 1), ("b", 2), ("a", 3)]
            .map(|(name, incarnation)| namesakes.connect(name, incarnation));
        let round = || processes.each_ref().map(|process| process.confirm(later()));
        assert_eq!(round(), [false, false, false, true]);
        assert_eq!(round(), [false; 4]);
        drop(processes);
        assert!(locked(&namesakes.0).is_empty());
    }
}
