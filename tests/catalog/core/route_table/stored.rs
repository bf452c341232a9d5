//! Tests the serialized form of `RouteTable`.

use bytes::Bytes;
use common::formats::{Format, assert_loads_as};
use common::{assert_refused, assert_round_trip, cases};
use concord_catalog::{Route, RouteState, RouteTable};
use fuzzer::Fuzzer;
use proptest::prelude::*;
use serde::Serialize;

use super::sample;

/// Returns the sample without the route that has its largest id, 4.
fn shortened() -> RouteTable {
    let mut table = sample();
    table.remove("t").unwrap();
    table
}

/// A route as release 0.1.4 defined it. A table was a `Vec` of these.
#[derive(Serialize)]
#[serde(rename = "Route")]
struct OldRoute {
    id: u64,
    start: Bytes,
    end: Option<Bytes>,
    group: u64,
    state: u8,
    parent: u64,
    split_at: u64,
}

fn old(route: &Route) -> OldRoute {
    OldRoute {
        id: route.id,
        start: route.start.clone(),
        end: route.end.clone(),
        group: route.group,
        state: route.state.into(),
        parent: route.parent.unwrap_or(0),
        split_at: route.split_at.unwrap_or(0),
    }
}

fn number() -> impl Strategy<Value = u64> {
    let edges = [1, 1 << 53, 1 << 63, u64::MAX - 9];
    (prop::sample::select(edges.to_vec()), 0..10_u64).prop_map(|(edge, above)| edge + above)
}

fn key() -> impl Strategy<Value = Bytes> {
    let short = prop::collection::vec(any::<u8>(), 0..3);
    let long = any::<u8>().prop_map(|byte| vec![byte; 4_100]);
    prop_oneof![10 => short, 1 => long].prop_map(Bytes::from)
}

/// Returns tables with extreme numbers and binary keys, from which some routes were removed.
fn table() -> impl Strategy<Value = RouteTable> {
    let fields = (
        number(),
        0..4_u8,
        prop::option::of(number()),
        prop::option::of(number()),
        any::<bool>(),
    );
    let routes = prop::collection::btree_map(key(), fields, 0..4);
    (routes, prop::collection::btree_set(number(), 4)).prop_map(|(fields, ids)| {
        let ends = fields.keys().skip(1).cloned().map(Some).chain([None]);
        let routes = fields
            .iter()
            .zip(ends)
            .zip(ids)
            .map(|(((start, fields), end), id)| {
                let (group, state, parent, split_at, _) = *fields;
                Route {
                    state: state.into(),
                    parent,
                    split_at,
                    ..Route::new(id, start.clone(), end, group)
                }
            });
        let mut table = RouteTable::new(routes.collect()).unwrap();
        for (start, _) in fields.iter().filter(|(_, (.., is_removed))| *is_removed) {
            table.remove(start).unwrap();
        }
        table
    })
}

proptest! {
    #![proptest_config(cases(300))]

    #[test]
    fn table_and_its_routes_survive_every_format(table in table()) {
        assert_loads_as(&table, &table);
        for route in table.routes() {
            assert_loads_as(route, route);
            assert_loads_as(&route.state, &route.state);
        }
    }

    #[test]
    fn table_of_0_1_4_loads_from_every_format(table in table()) {
        let stored = Vec::from_iter(table.routes().map(old));
        let expected = RouteTable::new(table.routes().cloned().collect())?;
        // JavaScript rounded the large numbers of that release.
        for format in Format::ALL.into_iter().filter(|it| !matches!(it, Format::JavaScript)) {
            prop_assert_eq!(&format.reload::<RouteTable>(&stored).unwrap(), &expected, "{:?}", format);
        }
    }
}

#[test]
fn removed_id_is_not_used_after_a_reload() {
    for format in Format::ALL {
        let mut table: RouteTable = format.reload(&shortened()).unwrap();
        assert_eq!(
            table.split("f").unwrap().map(|half| half.id),
            [5, 6],
            "{format:?}"
        );
    }
}

#[test]
fn stored_form_is_stable() {
    let json = |table| serde_json::to_string(&assert_round_trip(&table)).unwrap();
    insta::assert_snapshot!(json(sample()), @r#"[{"id":1,"start":[97],"end":[109],"group":7,"state":0,"parent":0,"split_at":0},{"id":3,"start":[109],"end":[116],"group":8,"state":0,"parent":2,"split_at":0},{"id":4,"start":[116],"end":null,"group":8,"state":0,"parent":2,"split_at":0}]"#);
    insta::assert_snapshot!(json(shortened()), @r#"[{"id":1,"start":[97],"end":[109],"group":7,"state":0,"parent":0,"split_at":0},{"id":3,"start":[109],"end":[116],"group":8,"state":0,"parent":2,"split_at":0},{"id":4,"start":[],"end":[],"group":0,"state":0,"parent":0,"split_at":0}]"#);
}

#[test]
fn binary_forms_of_0_1_4_load() {
    let route = Route {
        state: RouteState::MigratingSource,
        parent: Some(3),
        split_at: Some(9),
        ..Route::new(5, Bytes::from_static(b"x\xff"), None, 300)
    };
    let table = RouteTable::new(vec![route]).unwrap();
    let postcard = [1, 5, 2, b'x', 0xff, 0, 0xac, 2, 2, 3, 9];
    assert_eq!(
        postcard::from_bytes::<RouteTable>(&postcard).unwrap(),
        table
    );
    let [count, id, length, group, parent, split_at] = [1, 5, 2, 300, 3, 9].map(u64::to_le_bytes);
    let bincode = [
        &count[..],
        &id,
        &length,
        b"x\xff",
        &[0],
        &group,
        &[2],
        &parent,
        &split_at,
    ]
    .concat();
    assert_eq!(bincode::deserialize::<RouteTable>(&bincode).unwrap(), table);
}

#[test]
fn invalid_stored_form_is_refused() {
    assert_refused(
        &sample(),
        &[
            ["\"end\":[109]", "\"end\":null", "overlaps"],
            ["\"end\":[109],", "", "overlaps"],
            ["\"end\":null", "\"ends\":[122]", "unknown field `ends`"],
            ["\"id\":3", "\"id\":1", "the same id"],
            ["\"group\":7", "\"group\":0", "has group 0"],
            ["\"state\":0", "\"state\":4", "has state 4"],
        ],
    );
    assert_refused(
        &shortened(),
        &[
            [
                "\"id\":4",
                "\"id\":3",
                "removed id 3, expected an id above 3",
            ],
            ["\"end\":[],", "\"end\":[1],", "has group 0"],
        ],
    );
}

#[test]
fn fuzz_stored_form() {
    Fuzzer::new([sample(), shortened()].map(|table| serde_json::to_vec(&table).unwrap())).run(
        |bytes| {
            let decoded = serde_json::from_slice::<RouteTable>(bytes);
            decoded.map(|table| assert_round_trip(&table)).is_ok()
        },
    );
}
