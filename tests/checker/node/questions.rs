//! The questions about nodes in Rust, and the parts of a state that they can read.

use std::time::Duration;

use concord_checker::engine::Walks;
use concord_checker::registry::model;
use concord_node::{Fault, Nodes, View};
use concord_search::model::Verdict::{Holds, Violated};
use concord_search::proof::Method;
use serde_json::{Deserializer, Value};

use crate::command;
use crate::toy::{COUNTER, Handler, Input, Toy, calls, toys};

type Predicate = fn(&View<Toy>) -> bool;

#[test]
fn leads_to_holds_is_violated_or_is_vacuous() {
    let nodes = |losses, count| {
        toys(calls([2, 0]).losses(losses), COUNTER).leads_to(
            "spreads",
            move |view| view[0] == Some(count),
            |view| view[1] == Some(2),
        )
    };
    nodes(0, 1).run().assert_holds();
    assert_eq!(nodes(1, 1).run().verdict("spreads"), Violated);
    for (losses, is_violated) in [(0, false), (1, true)] {
        let walked = nodes(losses, 1).simulate(Walks::mixed(1, 50));
        assert_eq!(walked.has_violation(), is_violated, "{walked}");
    }
    let vacuous = nodes(1, 3).run();
    assert!(!vacuous.holds() && !vacuous.has_violation(), "{vacuous}");
}

#[test]
fn maximum_is_found_by_the_search_and_by_walks() {
    let nodes = || toys(calls([3, 0]), COUNTER).maximize("load", |view| view.in_flight().len());
    for checked in [nodes().run(), nodes().simulate(Walks::mixed(1, 50))] {
        assert_eq!(checked.maximum("load"), Some(3), "{checked}");
    }
}

#[test]
fn properties_read_nodes_disks_messages_and_steps() {
    let properties: [(Predicate, bool); _] = [
        (|view| view.node(1).map(|it| it.0) == view[1], true),
        (|view| view.node(1).is_some(), false),
        (
            |view| view.running().map(|it| &it.0).eq(view.iter().flatten()),
            true,
        ),
        (|view| view.running().count() == 2, false),
        // The disk is also readable while its node is down.
        (
            |view| view.disk::<u8>(0).unwrap_or(0) >= view[1].unwrap_or(0),
            true,
        ),
        (
            |view| view.disk::<u8>(1).unwrap_or(0) >= view[1].unwrap_or(0),
            false,
        ),
        (
            |view| view.in_flight().iter().all(|it| (it.from, it.to) == (0, 1)),
            true,
        ),
        (
            |view| view.in_flight().iter().all(|it| it.message == 1),
            false,
        ),
        (
            |view| view.before_and_after().all(|(old, new)| new.0 <= old.0 + 2),
            true,
        ),
        // Only a restart lowers a count.
        (
            |view| view.before_and_after().all(|(old, new)| new.0 >= old.0),
            false,
        ),
    ];
    for (index, (predicate, holds)) in properties.into_iter().enumerate() {
        for create in [Nodes::<Toy>::cloned, Nodes::replayed] {
            let nodes = || {
                (create(calls([2, 0]).crashes(1)).config(COUNTER))
                    .always("asked", predicate)
                    .explains(|view| format!("{} nodes are to blame", view.len()))
            };
            let searched = nodes().run();
            assert_eq!(searched.holds(), holds, "{index}: {searched}");
            for checked in [searched, nodes().simulate(Walks::mixed(1, 40))] {
                assert_eq!(checked.has_violation(), !holds, "{index}: {checked}");
                assert!(!checked.checked_by("asked").is_empty(), "{index}");
                let is_explained = checked.to_string().contains("2 nodes are to blame");
                assert_eq!(is_explained, !holds, "{index}: {checked}");
            }
        }
    }
}

#[test]
fn predicate_that_reads_more_than_the_views_only_later_never_passes_by_mistake() {
    let nodes = || {
        toys(calls([2, 0]), COUNTER).always("in_order", |view| {
            view[1] != Some(2) || view.in_flight().is_empty()
        })
    };
    assert_eq!(nodes().run().verdict("in_order"), Violated);
    let proved = nodes().check().method(Method::Pairs).run();
    assert_ne!(proved.verdict("in_order"), Holds, "{proved}");
    let walked = nodes().simulate(Walks::mixed(1, 50));
    assert_eq!(walked.verdict("in_order"), Violated, "{walked}");
}

#[test]
fn merged_copies_are_not_hidden_from_a_property_of_the_messages() {
    let announce: Handler = |_, input, context| {
        if let (Input::Start | Input::Timer(_), 0) = (input, context.node()) {
            context.send(1, 0);
            context.set_timer(0, Duration::from_millis(100));
        }
    };
    let below = |limit: usize| {
        let nodes = toys(calls([0, 0]), announce);
        nodes.always("few", move |view| view.in_flight().len() < limit)
    };
    assert_eq!(below(5).run().verdict("few"), Violated);
    let checked = below(usize::MAX).run();
    assert!(checked.holds() && checked.is_sampled(), "{checked}");
}

#[test]
fn previous_view_in_a_goal_or_only_in_later_states_is_an_error() {
    let nodes = || toys(calls([1, 0]), COUNTER);
    for nodes in [
        nodes().always("late", |view| {
            view[0] == Some(0) || view.previous().is_some()
        }),
        nodes().eventually_always("late", |view| view.previous().is_some()),
    ] {
        let checked = nodes.run();
        let error = checked.error().unwrap_or_else(|| panic!("{checked}"));
        assert!(error.contains("`late`"), "{error}");
    }
}

#[test]
fn weakest_names_exactly_the_faults_that_break_each_property() {
    use Fault::{Crash, DiskLoss, Loss, Partition, Restore};

    let table = toys(calls([1, 0]).converges(true), COUNTER)
        .invariant("origin_leads", |views| {
            views[0].is_none() || views[0] >= views[1]
        })
        .weakest();
    let minimal = |name| {
        let property = table.properties.iter().find(|it| it.name == name).unwrap();
        Vec::from_iter(property.minimal().map(|row| row.faults.clone()))
    };
    assert_eq!(minimal("origin_leads"), [[DiskLoss], [Restore]], "{table}");
    let all_but_duplicates = [[Crash], [DiskLoss], [Restore], [Loss], [Partition]];
    assert_eq!(minimal("converges"), all_but_duplicates, "{table}");
    assert!(minimal("no_exception").is_empty(), "{table}");
}

#[test]
fn walks_count_how_many_of_them_reach_a_witness() {
    // Live nodes evaluate the first two, and walks through the states the others.
    let nodes = toys(calls([2, 0]), COUNTER)
        .sometimes("view_at_start", |view| view[0] == Some(0))
        .sometimes("view_later", |view| view[..] == [Some(1), Some(1)])
        .sometimes("state_at_start", |view| view.in_flight().is_empty())
        .sometimes("state_later", |view| view.in_flight().len() == 2);
    let models = vec![model("toys", nodes.check())];
    let output = command(models, "simulate toys --walks 40 --format json", 3);
    let mut values = Deserializer::from_str(&output).into_iter::<Value>();
    let report = values.next().unwrap().unwrap();
    let properties = report["runs"][0]["properties"].as_array().unwrap();
    for (name, range) in [
        ("view_at_start", 40..41),
        ("view_later", 1..40),
        ("state_at_start", 40..41),
        ("state_later", 1..40),
    ] {
        let walks = &properties.iter().find(|it| it["name"] == name).unwrap()["walks"];
        assert_eq!(walks["total"], 40, "{name}");
        assert!(
            range.contains(&walks["reached"].as_u64().unwrap()),
            "{name}: {walks}"
        );
    }
}

#[test]
fn verified_run_reports_no_states() {
    let gossip: Handler = |count, input, context| match input {
        Input::Start | Input::Timer(_) => {
            context.broadcast(*count);
            context.set_timer(0, None);
        }
        _ => COUNTER(count, input, context),
    };
    let checked = toys(calls([1, 0, 0]).converges(true).losses(1), gossip).run();
    assert!(
        checked.holds() && checked.assurance().unwrap().proof.is_some(),
        "{checked}"
    );
    assert_eq!((checked.states(), checked.transitions()), (0, 0));
}
