//! Tests that the operation "update route" changes only its range (spec 14.4).

use concord_catalog::{Level, Route, RouteTable};

use super::{code, delta, empty, key, register, stats, table};

#[test]
fn update_leaves_the_rest_of_a_route_with_its_group_and_state() {
    let mut engine = empty(Level::One);
    engine
        .apply_snapshot(1, &table("1:[a,x)→1/2 2:[x,∞)→3"))
        .unwrap();
    register(&mut engine, "0:[m,n)→2");
    assert_eq!(
        stats(&engine),
        "0:[a,m)→1/2 0:[m,n)→2 0:[n,x)→1/2 2:[x,∞)→3"
    );
}

/// Tries every three ranges over four keys, including empty, inverted and unbounded ones.
#[test]
fn each_key_belongs_to_its_last_update_as_in_a_route_table() {
    let keys = ["", "a", "b", "c"].map(key);
    let ends = || keys.iter().cloned().map(Some).chain([None]);
    let ranges = Vec::from_iter(
        keys.iter()
            .flat_map(|start| ends().map(move |end| (start, end))),
    );
    let count = ranges.len();
    for number in 0..count.pow(3) {
        let mut engine = empty(Level::One);
        let mut owners = [None; 4];
        for group in 1..=3 {
            let (start, end) = &ranges[number / count.pow(group - 1) % count];
            engine.update_route((*start).clone(), end.clone(), group.into());
            for (key, owner) in keys.iter().zip(&mut owners) {
                if *start <= key && end.as_ref().is_none_or(|end| key < end) {
                    *owner = Some(u64::from(group));
                }
            }
        }
        let routes = (1..).zip(engine.routes());
        let routes =
            routes.map(|(id, it)| Route::new(id, it.start.clone(), it.end.clone(), it.group));
        let plain = RouteTable::new(routes.collect()).unwrap();
        for (key, owner) in keys.iter().zip(owners) {
            assert_eq!(engine.lookup(key).map(|route| route.group), owner);
            assert_eq!(plain.lookup(key).map(|route| route.group), owner);
        }
    }
}

#[test]
fn guard_refuses_an_updated_range_until_a_delta_discards_the_update() {
    let mut engine = empty(Level::Two);
    engine.apply_snapshot(1, &table("1:[a,z)→1")).unwrap();
    register(&mut engine, "0:[m,n)→2");
    for group in [1, 2] {
        let verdict = engine.verify_commit(group, Some(1), &["m"]);
        assert_eq!(code(verdict), Err("composed1_violation"));
    }
    assert_eq!(engine.verify_commit(1, Some(1), &["p"]), Ok(()));
    engine.apply_delta(&delta(1, "2:[z,∞)→3", &[])).unwrap();
    assert_eq!(stats(&engine), "1:[a,z)→1 2:[z,∞)→3");
}
