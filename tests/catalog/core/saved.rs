//! Loads the route tables that an earlier release saved.

use concord_catalog::{Route, RouteState, RouteTable};

#[test]
fn tables_of_0_2_0_load() {
    const LARGE: u64 = (1 << 60) + 1;
    let ([mut table, empty], route, states): ([RouteTable; 2], Route, [RouteState; 4]) =
        common::formats::load_saved("catalog");
    assert_eq!(states.map(u8::from), [0, 1, 2, 3]);
    assert_eq!(empty.routes().len(), 0);
    assert_eq!((route.group, route.parent), (u64::MAX, Some(LARGE)));
    assert_eq!(table.lookup("h"), Some(&route));
    assert_eq!(table.lookup([255; 4_100]).unwrap().id, 2);
    // A removed route had the id `LARGE + 2`.
    assert_eq!(table.insert("m".."t", 7).unwrap().id, LARGE + 3);
}
