//! Tests that operations on a failing store return its error and change nothing.

use std::cell::Cell;

use concord_catalog::task::{Call, Returned};
use concord_catalog::{Error, Level, Settings, Task};

use super::watched::{Watch, Watched};
use super::world::{A, World, routes};

/// Makes one store call fail.
struct Fails {
    /// The number of calls before the failure.
    left: Cell<u32>,
}

impl Watch for Fails {
    fn called(&self) -> Result<(), Error> {
        let left = self.left.get();
        self.left.set(left.wrapping_sub(1));
        match left {
            0 => Err(failure()),
            _ => Ok(()),
        }
    }
}

fn failure() -> Error {
    Error::Backend {
        reason: "worn out".into(),
    }
}

/// Returns operations, each with whether it runs on a catalog at version 2 or on an empty one.
fn calls() -> Vec<(bool, Call)> {
    let save = Call::Save {
        expected: 2,
        routes: routes("2:[,m)->7 9:[m,~)->1"),
    };
    let split = Call::Split {
        expected: 2,
        route_id: 2,
        key: "g".into(),
    };
    let sync = Call::Sync { batch: 0 };
    let (empty, saved) = (false, true);
    vec![
        (saved, Call::Snapshot),
        (saved, save),
        (saved, split),
        (saved, Call::Bootstrap),
        (empty, Call::Bootstrap),
        (saved, sync),
    ]
}

#[test]
fn any_store_failure_fails_the_operation_atomically() {
    for level in [Level::One, Level::Two] {
        let settings = Settings::strict(level);
        for (is_saved, call) in calls() {
            let mut world = World::new(settings);
            if is_saved {
                world.save(0, "1:[,~)->1").unwrap();
                world.save(1, "2:[,m)->1 3:[m,~)->1").unwrap();
            }
            let mut done = world.clone();
            let expected = done_by(&mut done, call.clone());
            assert!(expected.is_ok());
            let mut failed = 0;
            loop {
                let mut store = Watched {
                    store: world.store.clone(),
                    watch: Fails {
                        left: Cell::new(failed),
                    },
                };
                let mut engine = world.engines[A].clone();
                let result = Task::run(call.clone(), &mut store, &mut engine, &settings);
                if result.is_ok() {
                    assert_eq!((&result, &store.store), (&expected, &done.store));
                    assert_eq!(engine, done.engines[A]);
                    break;
                }
                assert_eq!(result, Err(failure()));
                // The change is durable either completely or not at all (hazard H15).
                assert!(store.store == world.store || store.store == done.store);
                assert_eq!(engine, world.engines[A]);
                failed += 1;
            }
            assert!(failed > 2, "{call:?} makes calls");
        }
    }
}

fn done_by(world: &mut World, call: Call) -> Result<Returned, Error> {
    let settings = world.settings;
    Task::run(call, &mut world.store, &mut world.engines[A], &settings)
}
