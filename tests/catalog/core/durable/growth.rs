//! Tests that a split's reads and allocations do not grow with the table.

use concord_catalog::store::Memory;
use concord_catalog::task::Call;
use concord_catalog::{Engine, Level, Settings, Task};

use super::split_reads::{assert_split_reads_are_bounded, key, table};
use crate::with_default_route;

#[test]
fn split_reads_are_independent_of_table_size() {
    assert_split_reads_are_bounded(|_, _| Memory::default());
}

/// A node at level 2 with its store. Each saved route has its id as its group.
struct Splitter {
    store: Memory,
    engine: Engine,
    version: u64,
}

impl Splitter {
    const SETTINGS: Settings = Settings::strict(Level::Two);

    fn new(count: u64) -> Self {
        let mut store = Memory::default();
        let mut engine = Engine::new(Self::SETTINGS, with_default_route());
        let mut routes = table(count);
        routes.iter_mut().for_each(|route| route.group = route.id);
        let save = Call::Save {
            expected: 0,
            routes,
        };
        Task::run(save, &mut store, &mut engine, &Self::SETTINGS).unwrap();
        Self {
            store,
            engine,
            version: 1,
        }
    }

    /// Splits one of the saved routes just after its start.
    fn split(&mut self, route_id: u64) {
        let split = Call::Split {
            expected: self.version,
            route_id,
            key: [&key(route_id)[..], &[0]].concat().into(),
        };
        Task::run(split, &mut self.store, &mut self.engine, &Self::SETTINGS).unwrap();
        self.version += 1;
    }
}

#[test]
fn splits_and_commit_checks_at_level_2_copy_no_table() {
    let [small, large] = [100, 2000].map(|count| {
        let mut node = Splitter::new(count);
        // The first split reads the table, and the second one copies it.
        (1..3).for_each(|id| node.split(id));
        let allocated = allocation_counter::measure(|| {
            for id in 3..50 {
                node.split(id);
                let observed = Some(node.version - 2);
                assert_eq!(node.engine.verify_commit(id, observed, &[key(id)]), Ok(()));
            }
        });
        allocated.bytes_total
    });
    assert!(large < 2 * small, "{small} and {large} bytes");
}
