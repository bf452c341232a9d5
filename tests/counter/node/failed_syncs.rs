//! Tests a counter's store on a disk whose failed syncs leave their writes only in the page cache.

use concord_adapters::{Database, Durability, SharedCounter};
use concord_counter::transfer::Config;
use concord_counter::{Direction, Generation};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use crate::simulated::{Records, Simulated, check_failed_syncs};

/// A counter that commits to its log. Each record is a key.
struct Logged(SharedCounter);

impl Records for Logged {
    fn open(disk: Simulated, rng: &mut ChaCha8Rng) -> Result<Self, String> {
        let store = Database::with_backend("simulated", disk).map_err(|error| error.to_string())?;
        let config = Config::new("a", Generation(rng.random()));
        // The smaller cache folds after every commit.
        let cache = [1, 1 << 20][rng.random_range(0..2)];
        let counter = SharedCounter::on(store, config, Durability::OnDemand, cache);
        counter.map(Self).map_err(|error| error.to_string())
    }

    fn insert(&mut self, id: u8) -> bool {
        self.0.handle(&id.to_string(), Direction::Incr).add_one();
        self.0.commit().is_ok()
    }

    fn contains(&mut self, id: u8) -> Option<bool> {
        Some(self.0.try_read(&id.to_string()).ok()? == 1)
    }
}

#[test]
#[ignore = "long"]
fn committed_counts_survive_failed_syncs() {
    check_failed_syncs::<Logged>();
}
