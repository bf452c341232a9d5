//! Detects two live processes that use one member's name.

use std::collections::VecDeque;

/// The number of incarnations of a peer that are remembered.
const MAX_INCARNATIONS: usize = 8;

/// The number of times that an incarnation can follow another one after its process has ended: a pair of nodes has two
/// connections, each with at most one update in flight.
const MAX_LATE_UPDATES: u8 = 2;

/// The incarnations from which a peer's latest updates came, the most recent one last.
#[derive(Clone, Default)]
pub(super) struct Incarnations(VecDeque<Incarnation>);

#[derive(Clone)]
struct Incarnation {
    number: u64,
    /// The number of times that it was heard again after another incarnation.
    returns: u8,
    is_reported: bool,
}

impl Incarnations {
    /// Records an update from an incarnation. Returns `true` once for each set of processes that run concurrently.
    pub(super) fn hear(&mut self, number: u64) -> bool {
        if self.0.back().is_some_and(|last| last.number == number) {
            return false;
        }
        let position = self.0.iter().position(|it| it.number == number);
        let Some(mut heard) = position.and_then(|position| self.0.remove(position)) else {
            if self.0.len() == MAX_INCARNATIONS {
                self.0.pop_front();
            }
            self.0.push_back(Incarnation {
                number,
                returns: 0,
                is_reported: false,
            });
            return false;
        };
        heard.returns = heard.returns.saturating_add(1);
        let is_duplicate = heard.returns > MAX_LATE_UPDATES && !heard.is_reported;
        self.0.push_back(heard);
        for incarnation in &mut self.0 {
            incarnation.is_reported |= is_duplicate;
        }
        is_duplicate
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reports(updates: &[u64]) -> usize {
        let mut incarnations = Incarnations::default();
        updates.iter().filter(|it| incarnations.hear(**it)).count()
    }

    #[test]
    fn late_updates_of_a_restarted_peer_are_not_reported() {
        assert_eq!(reports(&[1, 1, 2, 1, 2, 1, 2, 2, 3, 3, 4]), 0);
    }

    #[test]
    fn alternating_incarnations_are_reported_once_per_pair() {
        assert_eq!(reports(&[1, 2].repeat(300)), 1);
        assert_eq!(reports(&[[1, 2].repeat(9), [1, 3].repeat(9)].concat()), 2);
    }
}
