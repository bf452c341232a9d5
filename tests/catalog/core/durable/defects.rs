//! Runs the races of upstream's defects (spec 14.1, 14.3). `traces/defects.rs` has the other scenarios.

use concord_catalog::durable::Reading;
use concord_catalog::{Admission, Level, Settings};

use super::world::{A, LEVEL_1, World, code, stats, text};

/// Covers defect D2 of the specification.
#[test]
fn save_does_not_commit_in_the_past_of_another_read() {
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    let mut first = world.prepare(1, "1:[,~)->2").unwrap();
    assert_eq!(first.pick_ts(&world.store), Ok(2));
    world.put_at("user", "x", 10);
    let second = world.prepare(1, "1:[,~)->3").unwrap();
    let reading = Reading::begin(&world.store).unwrap();

    assert_eq!(world.apply(first).unwrap().commit_ts, 11);
    assert_eq!(code(world.apply(second)), "catalog_version_mismatch");
    assert_eq!(world.durable(), (2, "1:[,~)->2".into()));
    let read = reading.finish(&world.store, &LEVEL_1).unwrap();
    assert_eq!((read.version, text(&read.routes)), (1, "1:[,~)->1".into()));
}

/// Covers defect C5 of the specification.
#[test]
fn lost_split_race_reports_a_catalog_conflict() {
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    let plan = world.plan(1, 1, "g").unwrap();
    world.save(1, "1:[,~)->1").unwrap();
    assert_eq!(code(world.commit(A, plan)), "distribution_catalog_conflict");
}

#[test]
fn permissive_admission_accepts_d4_and_d5_tables() {
    let settings = Settings::correct(Level::One, Admission::Permissive);
    let mut world = World::saved(settings, "1:[,n)->1 2:[m,~)->2");
    world.save(1, "").unwrap();
    world.save(2, "2:[,~)->1 1:[,~)->1").unwrap();
    assert_eq!(world.durable().1, "1:[,~)->1 2:[,~)->1");
    assert_eq!(stats(&world.engines[A]), "0:[,~)->1");
}
