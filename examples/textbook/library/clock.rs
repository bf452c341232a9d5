//! A version vector, which other provable modules import.

use concord::prove::provable;

#[provable]
pub mod vector {
    use concord::prove::prelude::*;

    /// The number of events of each replica that were seen.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct Clock(Map<u64, u64>);

    impl Clock {
        pub fn get(&self, replica: u64) -> u64 {
            self.0.get(replica)
        }

        pub fn can_tick(&self, replica: u64) -> bool {
            self.get(replica) < u64::MAX
        }

        /// Counts a new event, and returns its number.
        pub fn tick(&mut self, replica: u64) -> u64 {
            self.0.update(replica, |count| *count += 1);
            self.get(replica)
        }

        pub fn observe(&mut self, replica: u64, number: u64) {
            self.0.set(replica, self.get(replica).max(number));
        }

        pub fn merge(&mut self, other: &Self) {
            self.0
                .merge(&other.0, |_, ours, theirs| *ours = (*ours).max(*theirs));
        }

        /// Returns whether `other` has no later event of this replica.
        pub fn leads(&self, replica: u64, other: &Self) -> bool {
            self.get(replica) >= other.get(replica)
        }
    }
}
