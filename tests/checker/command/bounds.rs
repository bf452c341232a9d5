//! Tests that a lowered bound waives the requirements that it rules out, and no others.

use concord_checker::registry::model;
use concord_search::model::{Bounds, Checkable, Claim};

use super::*;

fn overflowing(name: &'static str, items: u32, capacity: u32) -> Named {
    let check = queue(items, capacity);
    model(
        name,
        check.sometimes("overflows", |queue, offered| *offered > queue.capacity),
    )
}

impl Checkable for Queue {
    fn claims(&self) -> Vec<Claim<Self>> {
        Vec::new()
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["push", "drop"]
    }

    fn kind_of(&self, action: &Offer) -> &'static str {
        if *action == Offer::Push {
            "push"
        } else {
            "drop"
        }
    }

    fn describe(&self, action: &Offer) -> String {
        self.kind_of(action).to_owned()
    }

    fn bounds(&self) -> Bounds {
        Bounds::new()
    }
}

#[test]
fn lowered_bound_waives_only_what_the_default_reaches() {
    let check = || queue(3, 2).sometimes("full", |queue, offered| *offered == queue.capacity);
    let text = command(&[model("q", check())], "check --bound items=1", 0);
    assert_contains(
        &text,
        "never taken or reached within these bounds: unreached:full\n",
    );
    assert_contains(&text, "restrictions: --bound waives unreached:full");
    assert!(!text.contains("warning"), "{text}");
    command(&[model("q", check())], "check --bound items=1 --strict", 1);

    let broken = [model("q", check().sometimes("dead", |_, _| false))];
    let text = command(&broken, "check --bound items=1", 1);
    assert_contains(&text, "dead is never reached");
    assert!(!text.contains("full is never reached"), "{text}");
}

#[test]
fn unchanged_model_gets_no_waiver() {
    let fixed = Check::new(Queue {
        items: 1,
        capacity: 1,
    })
    .sometimes("dead", |_, _| false);
    let models = [model("fixed", fixed), overflowing("q", 3, 2)];
    for bound in ["items=1", "items=3"] {
        let text = command(&models, &format!("check --bound {bound}"), 1);
        assert_contains(&text, "dead is never reached");
    }
    command(&[overflowing("q", 2, 2)], "check --bound items=2", 1);
}

#[test]
fn raised_bound_waives_nothing_even_beside_a_lowered_one() {
    let models = [overflowing("q", 4, 2)];
    command(&models, "check --bound items=3", 0);
    command(&models, "check --bound capacity=4", 1);
    command(&models, "check --bound capacity=4 --bound items=3", 1);
    command(&models, "check --bound capacity=3 --bound items=3", 0);
    command(
        &models,
        "check --bound capacity=4 --allow unreached:overflows",
        0,
    );
}

#[test]
fn lowered_bound_waives_only_the_premises_that_it_rules_out() {
    let models = |trigger: u32| {
        let is_triggered = move |_: &Queue, offered: &u32| *offered == trigger;
        [model(
            "q",
            queue(3, 2).leads_to("p", is_triggered, |_, _| true),
        )]
    };
    let text = command(&models(3), "check --bound items=1", 0);
    assert_contains(&text, "--bound waives vacuous:p");
    command(&models(3), "check --bound items=1 --strict", 3);
    command(&models(4), "check --bound items=1", 3);
}

#[test]
fn strict_check_of_a_program_gets_no_waiver() {
    let check = queue(3, 2).sometimes("two", |_, offered| *offered == 2);
    command(&[model("q", check.strict())], "check --bound items=1", 1);
}

#[test]
fn untaken_action_is_waived_only_if_the_default_takes_it() {
    let declared = |items| {
        let check = Check::declared(Queue { items, capacity: 2 })
            .parameter("items", |queue| &mut queue.items);
        [model("q", check.always("true", |_, _| true))]
    };
    let text = command(&declared(3), "check --bound items=1", 0);
    assert_contains(&text, "--bound waives no_action:drop");
    let text = command(&declared(2), "check --bound items=1", 1);
    assert_contains(&text, "action drop never fired");
    command(&declared(2), "check --allow no_action:drop", 0);
}

#[test]
fn search_of_an_endless_default_ends_at_the_witness() {
    let models = [overflowing("q", u32::MAX, 5_000)];
    let text = command(&models, "check --bound items=1 --max-states 10", 0);
    assert!(!text.contains("warning"), "{text}");
}

#[test]
fn timeout_in_the_default_search_is_inconclusive() {
    let slow = queue(u32::MAX, 1).sometimes("dead", |_, offered| {
        std::thread::sleep(std::time::Duration::from_micros((*offered).min(100).into()));
        false
    });
    let text = command(
        &[model("q", slow)],
        "check --bound items=1 --timeout 0.5",
        3,
    );
    assert_contains(&text, "1 inconclusive");
}

#[test]
fn waiver_compares_with_the_selected_budget() {
    let full = queue(4, 4).sometimes("overflows", |queue, offered| *offered > queue.capacity);
    let models = [overflowing("q", 3, 2).full(full)];
    command(&models, "check --bound items=1", 0);
    command(&models, "check --bound items=1 --budget full", 1);
}

#[test]
fn bound_that_the_full_model_rejects_is_an_error() {
    let full = Check::new(Queue {
        items: 3,
        capacity: 2,
    })
    .always("true", |_, _| true);
    let models = [overflowing("q", 3, 2).full(full)];
    let arguments = "check --budget full --bound items=9";
    assert_contains(&command(&models, arguments, 2), "--budget full ignores it");
}

#[test]
fn every_model_has_the_bound_depth_unless_it_uses_the_name() {
    let short = || queue(9, 9).always("short", |_, offered| *offered < 5);
    let text = command(&[model("q", short())], "check --bound depth=4", 0);
    assert_contains(&text, "depth=4");
    assert_contains(&text, "paths of at most 4 steps");
    command(&[model("q", short().depth(4))], "check --bound depth=5", 1);

    let full = short().sometimes("full", |queue, offered| *offered == queue.capacity);
    let text = command(&[model("q", full)], "check --bound depth=4", 0);
    assert_contains(&text, "--bound waives unreached:full");

    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().display();
    command(
        &[model("q", short())],
        &format!("check --bound depth=5 --out {out}"),
        1,
    );
    let fixed = queue(9, 9).always("short", |_, offered| *offered < 6);
    command(
        &[model("q", fixed)],
        &format!("rerun {out} --expect holds"),
        0,
    );

    let own = || short().parameter("depth", |queue| &mut queue.items);
    let text = command(&[model("q", own())], "check --bound depth=4", 0);
    assert!(!text.contains("paths of at most"), "{text}");
    let error = own().depth(4).run();
    assert_contains(error.error().unwrap(), "has a parameter of that name");
}
