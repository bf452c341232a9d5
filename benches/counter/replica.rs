//! A replica with its cache and its table, all in memory.

use concord_counter::transfer::{
    Cache, Capacity, Config, Memtable, Message, Record, Replica, Summary,
};
use concord_counter::{DataKey, Direction, Generation};
use concord_merkle::Disk;

/// Returns the key with this number.
pub(crate) fn key(number: usize) -> String {
    format!("counter:{number:012}")
}

pub(crate) struct Node {
    replica: Replica<u64>,
    pub(crate) cache: Cache,
    table: Memtable,
}

impl Node {
    pub(crate) fn new(name: &str) -> Self {
        let config = Config::new(name, Generation([1; 16]));
        let cache = Cache::new(&config, Capacity::of_bytes(1 << 30));
        let table = Memtable::default();
        let Ok(mut replica) = Replica::open(config, Disk::default(), &table);
        replica.pruned();
        replica.set_summary(Summary::default());
        Self {
            replica,
            cache,
            table,
        }
    }

    /// Increments these keys, and commits and publishes their counts.
    pub(crate) fn count(&mut self, numbers: impl Iterator<Item = usize>) {
        for number in numbers {
            let Ok(mut cached) = self.cache.fetch(&DataKey::new(&key(number)), &self.table);
            cached.add(Direction::Incr, 1);
        }
        self.cache.commit(0, &mut Record::default());
        self.publish();
    }

    pub(crate) fn publish(&mut self) {
        let update = self
            .replica
            .publish(self.cache.publish(usize::MAX), false, |_| 0);
        self.table.insert(update.changes.entries);
    }

    /// Returns the value of a cached counter.
    pub(crate) fn read(&mut self, key: &str) -> u128 {
        let [incr, decr] = self
            .cache
            .get(key)
            .and_then(|cached| cached.sums())
            .expect("it is cached");
        incr.saturating_sub(decr)
    }

    pub(crate) fn receive(&mut self, message: Message) -> Vec<bool> {
        let Ok((update, reply)) = self
            .replica
            .receive(("peer", 0, 0), message, &self.table, |_| 0);
        for ((direction, key), increase) in &update.changes.increases {
            self.cache.raise(*direction, key, Some(*increase));
        }
        self.table.insert(update.changes.entries);
        reply
    }

    /// Connects to a peer, and sends it all that it lacks.
    pub(crate) fn catch_up(&mut self, peer: &mut Self) {
        self.replica.start_sending(1);
        while let Ok(Some(message)) = self.replica.next_message(1, &self.table) {
            self.replica.replied(1, &peer.receive(message));
        }
        self.replica.stop_sending(1);
    }
}
