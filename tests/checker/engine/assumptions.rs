//! A counterexample opens with the assumptions that it breaks, and with no others.

use concord_checker::Check;
use concord_search::model::{Assumption, Claim, Verdict};
use stateright::{Model, Property};

/// A tank that is filled to level 2, and may leak once it is full.
struct Tank {
    leaks: u8,
    floods: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Hash)]
struct Water {
    level: u8,
    leaks: u8,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Flow {
    Fill,
    Leak,
}

impl Model for Tank {
    type State = Water;
    type Action = Flow;

    fn init_states(&self) -> Vec<Water> {
        vec![Water::default()]
    }

    fn actions(&self, water: &Water, actions: &mut Vec<Flow>) {
        if water.level < 2 && water.leaks == 0 {
            actions.push(Flow::Fill);
        } else if water.leaks < self.leaks {
            actions.push(Flow::Leak);
        }
    }

    fn next_state(&self, last: &Water, flow: Flow) -> Option<Water> {
        let mut water = *last;
        match flow {
            Flow::Fill => water.level += 1,
            Flow::Leak => {
                water.level = 0;
                water.leaks += 1;
            }
        }
        Some(water)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("sealed", |_, water: &Water| {
            water.leaks == 0
        })]
    }
}

const NO_LEAK: Assumption<Tank> =
    Assumption::always_step("nothing leaks", |_, _, flow, _| *flow != Flow::Leak);

fn tank() -> Check<Tank> {
    let tank = Tank {
        leaks: 1,
        floods: 0,
    };
    Check::new(tank)
        .parameter("leaks", |tank| &mut tank.leaks)
        .parameter("floods", |tank| &mut tank.floods)
}

/// Returns the lines of the report that follow the verdict on a violated property.
fn opening(check: Check<Tank>, property: &str) -> Vec<String> {
    let checked = check.run();
    assert_eq!(checked.verdict(property), Verdict::Violated);
    let report = checked.to_string();
    let verdict = format!("{property}: violated");
    let lines = report.lines().map(str::trim);
    let lines = lines.skip_while(|line| *line != verdict).skip(1);
    lines.map(str::to_owned).collect()
}

#[test]
fn liveness_violation_opens_with_the_assumption_and_its_nonzero_bounds() {
    let check = tank()
        .eventually_always("full", |_, water| water.level == 2)
        .explains(|_, water| format!("the level stays at {}", water.level))
        .assumes(NO_LEAK.broken_by(&["floods", "leaks"]));
    assert_eq!(
        opening(check, "full")[..2],
        [
            "full assumes that nothing leaks, but leaks=1 (broken in step 3)",
            "the level stays at 0"
        ]
    );
}

#[test]
fn assumption_that_only_other_paths_break_is_not_named() {
    let check = tank()
        .always("shallow", |_, water| water.level < 2)
        .explains(|_, _| "it is deep".to_owned())
        .assumes(NO_LEAK.broken_by(&["leaks"]));
    assert_eq!(opening(check, "shallow")[0], "it is deep");
}

#[test]
fn assumption_applies_only_to_its_property() {
    let check = || tank().assumes(NO_LEAK).always("dry", |_, it| it.leaks == 0);
    assert_eq!(
        opening(check(), "sealed")[0],
        "sealed assumes that nothing leaks (broken in step 3)"
    );
    assert!(!opening(check(), "dry")[0].contains("assumes"));
}

#[test]
fn common_assumption_applies_to_earlier_and_later_properties() {
    for property in ["sealed", "dry"] {
        let check = tank().all_assume(NO_LEAK);
        let check = check.always("dry", |_, water| water.leaks == 0);
        assert!(opening(check, property)[0].contains("assumes that nothing leaks"));
    }
}

#[test]
fn assumptions_are_listed_in_the_order_in_which_they_break() {
    let wet = Assumption::always("there is water", |_, water: &Water| water.level > 0);
    assert_eq!(
        opening(tank().assumes(NO_LEAK).assumes(wet), "sealed")[..2],
        [
            "sealed assumes that there is water (broken in the initial state)",
            "sealed assumes that nothing leaks (broken in step 3)"
        ]
    );
}

#[test]
fn stuttering_steps_break_no_assumption() {
    let check = tank()
        .eventually("full", |_, water| water.level == 2)
        .assumes(Assumption::always_step("nothing flows", |_, _, _, _| false))
        .may_stop();
    assert!(!opening(check, "full")[0].contains("assumes"));
}

#[test]
fn documented_property_names_its_assumption() {
    let check = tank().documented(|_| {
        let sealed = Claim::always("sealed", |_, _| true).stated("The tank is sealed.");
        vec![sealed.assumes(NO_LEAK)]
    });
    assert_eq!(
        opening(check, "sealed")[0],
        "sealed assumes that nothing leaks (broken in step 3)"
    );
}
