//! Tests syncs at level 2 that start before the log, or that another sync overtakes (spec 13.5).

use concord_catalog::Engine;
use concord_catalog::durable::{Step, Syncing};

use super::world::{A, LEVEL_1, LEVEL_2, World};
use crate::with_default_route;

#[test]
fn a_cursor_before_the_log_is_reset() {
    // Written at level 1, so there is no log.
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    world.save(1, "1:[,~)->2").unwrap();
    world.settings = LEVEL_2;
    world.engines[A] = Engine::new(world.settings, with_default_route());
    world.sync_by(A, 1).unwrap();
    assert_eq!(world.engine(A), (2, "1:[,~)->2".into()));
}

#[test]
fn stale_deltas_are_skipped() {
    let mut world = World::saved(LEVEL_2, "1:[,~)->1");
    world.save(1, "1:[,~)->2").unwrap();
    world.save(2, "1:[,~)->3").unwrap();
    let step = Syncing::begin(0).advance(&world.store, &mut world.engines[A], &LEVEL_2);
    let Step::Next(late) = step else {
        panic!("there are three deltas");
    };
    // The sync has read version 3, whose table the engine lacks.
    assert_eq!(late.read(), Some((3, true)));

    // Another sync applies the first two deltas.
    world.sync_by(A, 2).unwrap();
    late.finish(&world.store, &mut world.engines[A], &LEVEL_2)
        .unwrap();
    assert_eq!(world.engine(A), (3, "1:[,~)->3".into()));
}
