//! Tests that wrong symmetries, vacuous checks and other modelling mistakes get an error or an omission.

use concord_checker::engine::{Judgement, Walks};
use concord_checker::registry::{Budget, Subject as _};
use concord_search::limits::Limits;
use concord_search::model::{Bounds, Checkable, Claim};

use super::*;

#[track_caller]
fn assert_refused(check: &(dyn Fn() -> Check<Plane> + Sync), why: &str) {
    let checked = check().run();
    assert!(!checked.holds() && checked.error().is_some(), "{checked}");
    assert_says(checked, why);
    for result in shared(check) {
        assert_says(result.unwrap_err(), why);
    }
}

fn descending(point: &Point) -> Point {
    Point(point.0.max(point.1), point.0.min(point.1), 0)
}

#[test]
#[ignore = "long"]
fn symmetry_that_a_property_breaks_is_refused() {
    // The reduced search generates neither state, and neither is a representative.
    for (max, hidden) in [(9, Point(2, 7, 0)), (200, Point(0, 190, 0))] {
        let check = || Check::new(grid(max)).always("p", move |_, point| *point != hidden);
        assert_refused(&|| check().symmetry_fn(descending), "disagree on `p`");
    }
}

#[test]
fn symmetry_that_a_transition_breaks_is_refused() {
    let merge = |point: &Point| at(if point.0 == 2 { 1 } else { point.0 });
    let extra = [(0, 0, 1), (0, 1, 2), (2, 0, 9)];
    let diverging = [
        (0, 0, 1),
        (0, 1, 2),
        (1, 0, 1),
        (2, 0, 3),
        (3, 0, 4),
        (4, 0, 9),
    ];
    for all in [&extra[..], &diverging] {
        let check = || Check::new(arrows(all)).always("p", |_, point| point.0 != 9);
        assert_refused(&|| check().symmetry_fn(merge), "different successors");
    }
}

#[test]
fn valid_symmetries_pass_and_are_reported() {
    let not_canonical = |point: &Point| {
        if point.0 % 3 == 0 {
            descending(point)
        } else {
            *point
        }
    };
    for representative in [descending, not_canonical] {
        let check = Check::new(grid(120)).always("p", |_, point| point.0 + point.1 <= 240);
        let checked = check.symmetry_fn(representative).run();
        checked.assert_holds();
        assert_says(checked, "symmetry reduction on");
    }
}

#[test]
fn model_without_an_initial_state_is_refused() {
    for initial in [vec![], vec![at(OUTSIDE)]] {
        let model = Plane { initial, ..grid(1) };
        assert_refused(&|| Check::new(model.clone()), "no initial state");
        let walked = concord_checker::registry::model("m", model).simulate(
            None,
            Budget::Quick,
            Walks::new(1, 1, 1),
            &Limits::default(),
            &(),
        );
        assert_says(walked.unwrap().failures().concat(), "no initial state");
    }
}

#[test]
fn duplicate_and_unknown_names_are_refused() {
    let check = || Check::new(grid(1)).always("p", |_, point| point.0 == 0);
    assert_refused(
        &|| check().sometimes("p", |_, _| true),
        "two properties are named `p`",
    );
    assert_refused(&|| check().only("q"), "no property `q`");
    let named = concord_checker::registry::model("m", check()).variant("bug", &["p", "q"], check());
    let run = named.check(Some("bug"), Budget::Quick, &Limits::default(), &());
    assert_eq!(run.judgement(), Judgement::Fail);
    assert_says(run.failures().concat(), "must violate `q`");
}

#[test]
fn omission_keeps_a_check_from_holding_unless_it_is_allowed() {
    let premise = |x| Check::new(grid(2)).leads_to("p", move |_, point| point.0 == x, |_, _| true);
    let stuck =
        || Check::new(plane(|_| vec![go(0, "Leave", at(OUTSIDE))])).always("p", |_, _| true);
    let cases: [(&(dyn Fn() -> _ + Sync), _); 6] = [
        (&|| Check::new(grid(1)), "no_property"),
        (&|| premise(2).safety_only(), "no_property"),
        (&|| premise(3), "vacuous:p"),
        (&stuck, "no_action:Leave"),
        (
            &|| Check::new(grid(0)).always("p", |_, _| true),
            "no_change",
        ),
        (
            &|| Check::new(grid(0)).always_step("p", |_, _, _, _| false),
            "vacuous:p",
        ),
    ];
    for (check, name) in cases {
        for checked in everywhere(check) {
            assert!(!checked.holds() && !checked.has_violation(), "{checked}");
            assert_says(checked, &format!("allow({name:?})"));
        }
        assert!(!check().allow("another").run().holds());
        for checked in everywhere(&|| check().allow(name).allow("no_change")) {
            checked.assert_holds();
            assert_says(checked, &format!("allowed {name}: "));
        }
    }
    everywhere(&|| premise(2))
        .iter()
        .for_each(Checked::assert_holds);
}

#[test]
fn too_many_predicates_are_refused_unless_some_are_selected() {
    let check = |count| {
        let names = (0..count).map(|n: u8| &*n.to_string().leak());
        names.fold(Check::new(grid(1)), |check, name| {
            check.always_eventually(name, |_, point| point.0 == 1)
        })
    };
    check(32).run().assert_holds();
    assert_refused(&|| check(33), "at most 64 predicates");
    check(33).only("32").run().assert_holds();
    let full = || check(31).leads_to("p", |_, _| panic!("oops"), |_, _| true);
    assert_refused(&full, "oops");
}

#[test]
fn panics_outside_transitions_are_reported() {
    let live = || Check::new(grid(2)).eventually("p", |_, _| true);
    assert_refused(
        &|| live().symmetry_fn(descending),
        "symmetry cannot be used",
    );
    assert_refused(
        &|| live().weakly_fair(|_| panic!("oops")),
        "a fairness closure: oops",
    );
    let partial = |point: &Point| if point.0 == 2 { panic!("oops") } else { *point };
    for checked in everywhere(&|| Check::new(grid(2)).symmetry_fn(partial)) {
        assert_eq!(checked.steps("every step can be computed"), Some(2));
        assert_says(checked, "the representative panics: oops");
    }
}

#[test]
fn random_walks_need_a_declared_kind_only_for_an_enabled_action() {
    /// A model that counts to 3. It always lists a reset action, which is enabled only at the count `.0`.
    struct Count(u8);

    impl Model for Count {
        type State = u8;
        type Action = bool;

        fn init_states(&self) -> Vec<u8> {
            vec![0]
        }

        fn actions(&self, _: &u8, resets: &mut Vec<bool>) {
            resets.extend([false, true]);
        }

        fn next_state(&self, count: &u8, is_reset: bool) -> Option<u8> {
            match is_reset {
                true => (*count == self.0).then_some(0),
                false => (*count < 3).then_some(count + 1),
            }
        }
    }

    impl Checkable for Count {
        fn bounds(&self) -> Bounds {
            Bounds::default()
        }

        fn kinds(&self) -> Vec<&'static str> {
            vec!["count"]
        }

        fn kind_of(&self, is_reset: &bool) -> &'static str {
            if *is_reset { "reset" } else { "count" }
        }

        fn describe(&self, is_reset: &bool) -> String {
            self.kind_of(is_reset).to_owned()
        }

        fn claims(&self) -> Vec<Claim<Self>> {
            vec![Claim::always("small", |_, count| *count < 3)]
        }
    }

    for (reset_at, failure) in [(9, "small"), (3, "reset, which is not declared")] {
        let (walks, limits) = (Walks::new(1, 4, 9), Limits::default());
        let named = concord_checker::registry::model("m", Check::declared(Count(reset_at)));
        let walked = named.simulate(None, Budget::Quick, walks, &limits, &());
        assert_says(walked.unwrap().failures().concat(), failure);
    }
}
