//! Tests a sync at level 2 from a catalog that was written at level 1 (spec 13.5).

use concord_catalog::Engine;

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
