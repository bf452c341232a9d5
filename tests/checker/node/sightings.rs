//! Tests that the final view must include each update that a view has shown, although no client reads.

use std::collections::{BTreeMap, BTreeSet};

use concord_checker::Checked;
use concord_checker::engine::Walks;
use concord_checker::registry::model;
use concord_logs::history::Model as DataType;
use concord_node::{Context, Model, Node, Nodes, Scenario};
use concord_search::model::Verdict;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::command;

#[derive(Clone, Copy, PartialEq)]
enum Design {
    Correct,
    /// It is correct, but a node that holds one update shows a value that no updates explain.
    Noisy,
    /// It names its updates after its index, so those after a data loss get the names of earlier ones.
    ReusesNames,
    /// It does so too, and its view has a field for each key.
    ReusesNamesWithKeys,
    /// It does not save the updates of its peers.
    CachesPeers,
}

/// Gossips all calls that it knows, each under a unique name, and shows them as a data type.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Replica {
    data_type: &'static str,
    is_noisy: bool,
    has_keys: bool,
    generation: u64,
    /// The number of calls since the start.
    count: u8,
    calls: Calls,
}

/// The key and the argument of each call, by its name.
type Calls = BTreeMap<String, (Option<String>, i64)>;

impl Replica {
    fn value(&self, key: Option<&String>) -> Value {
        let calls = self.calls.values().filter(|call| call.0.as_ref() == key);
        let arguments = calls.map(|call| call.1);
        match self.data_type {
            "counter" if self.is_noisy && self.calls.len() == 1 => json!(77),
            "set" if self.is_noisy && self.calls.len() == 1 => json!([77]),
            _ if self.is_noisy && self.calls.len() == 1 => json!("busy"),
            "counter" => json!(arguments.sum::<i64>()),
            "set" => json!(BTreeSet::from_iter(arguments)),
            _ => json!(arguments.max()),
        }
    }
}

impl Node for Replica {
    type Call = Value;
    type Reply = ();
    type Message = Calls;
    type Timer = ();
    type View = Value;

    fn start(context: &mut Context<Self>) -> Self {
        let &(data_type, design) = context.config::<(DataType, Design)>();
        let generation = match design {
            Design::ReusesNames | Design::ReusesNamesWithKeys => context.node() as u64,
            _ => context.fresh_id(),
        };
        let calls = context.durable().unwrap_or_default();
        context.save(&calls);
        context.set_timer((), None);
        Replica {
            data_type: data_type.name(),
            is_noisy: design == Design::Noisy,
            has_keys: design == Design::ReusesNamesWithKeys,
            generation,
            count: 0,
            calls,
        }
    }

    fn call(&mut self, id: u32, call: Value, context: &mut Context<Self>) {
        let key = call["key"].as_str().map(str::to_owned);
        let name = format!("{}.{}", self.generation, self.count);
        self.count += 1;
        (self.calls).insert(name, (key, call["value"].as_i64().unwrap()));
        context.save(&self.calls);
        context.reply(id, ());
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        context.broadcast(self.calls.clone());
        context.set_timer((), None);
    }

    fn receive(&mut self, _: usize, calls: Calls, context: &mut Context<Self>) {
        self.calls.extend(calls);
        if context.config::<(DataType, Design)>().1 != Design::CachesPeers {
            context.save(&self.calls);
        }
    }

    fn view(&self) -> Value {
        let keys = self.calls.values().flat_map(|call| &call.0);
        let fields = BTreeMap::from_iter(keys.map(|key| (key, self.value(Some(key)))));
        if self.has_keys {
            json!(fields)
        } else {
            self.value(None)
        }
    }
}

/// Returns a scenario in which the first of two nodes takes these updates.
fn updates(function: &str, key: Option<&str>, arguments: &[i64]) -> Scenario {
    let calls = arguments.iter().map(|argument| match key {
        Some(key) => json!({ "type": function, "key": key, "value": argument }),
        None => json!({ "type": function, "value": argument }),
    });
    let scenario = Scenario::without_faults().clients([calls.collect(), Vec::new()]);
    scenario.timer_messages(1).settle_steps(100)
}

/// Returns the results of a search and of walks.
fn check(scenario: &Scenario, data_type: DataType, design: Design) -> [Checked<Model>; 2] {
    let nodes = || Nodes::<Replica>::cloned(scenario.clone()).config((data_type, design));
    [nodes().run(), nodes().simulate(Walks::mixed(1, 300))]
}

fn assert_passes(scenario: &Scenario, data_type: DataType, design: Design) {
    let [searched, walked] = check(scenario, data_type, design);
    assert_eq!(
        searched.verdict("eventual_final_view"),
        Verdict::Holds,
        "{searched}"
    );
    assert_eq!(walked.error(), None);
    assert!(!walked.has_violation(), "{walked}");
}

fn assert_loses(scenario: &Scenario, data_type: DataType, design: Design, property: &str) {
    for checked in check(scenario, data_type, design) {
        assert_eq!(checked.verdict(property), Verdict::Violated, "{checked}");
        let text = checked.to_string();
        let words = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(words.contains("the view of b has shown"), "{text}");
    }
}

#[test]
fn counter_that_swallows_an_equal_amount_is_refuted() {
    for amounts in [[1, 1], [-1, -1]] {
        let scenario = updates("add", None, &amounts).eventual(DataType::Counter);
        let scenario = scenario.data_losses(1).faulty_nodes([0]);
        assert_loses(
            &scenario,
            DataType::Counter,
            Design::ReusesNames,
            "eventual_final_view",
        );
    }
}

#[test]
fn counter_of_a_key_that_swallows_an_equal_amount_is_refuted() {
    let scenario = updates("add", Some("likes"), &[1, 1]).eventual(DataType::Counter);
    let scenario = scenario.data_losses(1).faulty_nodes([0]);
    assert_loses(
        &scenario,
        DataType::Counter,
        Design::ReusesNamesWithKeys,
        "eventual_final_view",
    );
}

#[test]
fn update_that_a_view_shows_and_forgets_is_refuted_for_each_type() {
    for (data_type, function) in [
        (DataType::Counter, "add"),
        (DataType::Set, "add"),
        (DataType::Register, "write"),
    ] {
        let scenario = updates(function, None, &[5]).data_losses(1).crashes(1);
        let eventual = scenario.clone().eventual(data_type);
        assert_loses(
            &eventual,
            data_type,
            Design::CachesPeers,
            "eventual_final_view",
        );
        if data_type != DataType::Counter {
            let causal = scenario.causal(data_type);
            assert_loses(&causal, data_type, Design::CachesPeers, "causal_final_view");
        }
    }
}

#[test]
fn update_may_be_lost_with_every_disk_that_has_it() {
    for (data_type, function) in [
        (DataType::Counter, "add"),
        (DataType::Set, "add"),
        (DataType::Register, "write"),
    ] {
        let scenario = updates(function, None, &[5]).eventual(data_type);
        assert_passes(&scenario.data_losses(2), data_type, Design::Correct);
    }
}

#[test]
fn fresh_generation_survives_decrements_and_a_backup() {
    for amounts in [[1, 1], [1, -1]] {
        let scenario = updates("add", None, &amounts).eventual(DataType::Counter);
        let scenario = scenario.data_losses(1).backups(1).faulty_nodes([0]);
        assert_passes(&scenario, DataType::Counter, Design::Correct);
    }
}

#[test]
fn transient_value_that_no_updates_explain_is_ignored() {
    for (data_type, function) in [
        (DataType::Counter, "add"),
        (DataType::Set, "add"),
        (DataType::Register, "write"),
    ] {
        // The second node keeps two updates, so the final view is never the noise.
        let update = |value| json!({ "type": function, "value": value });
        let scenario =
            Scenario::without_faults().clients([vec![update(1)], vec![update(2), update(3)]]);
        let scenario = scenario
            .timer_messages(1)
            .settle_steps(100)
            .eventual(data_type);
        assert_passes(
            &scenario.data_losses(1).faulty_nodes([0]),
            data_type,
            Design::Noisy,
        );
    }
}

/// The second node shows 1 and 2 in turn, once it has heard of two writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Blinker {
    messages: u8,
    value: u8,
}

impl Node for Blinker {
    type Call = Value;
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = u8;

    fn start(_: &mut Context<Self>) -> Self {
        Blinker::default()
    }

    fn call(&mut self, id: u32, _: Value, context: &mut Context<Self>) {
        context.broadcast(());
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, (): (), context: &mut Context<Self>) {
        self.messages += 1;
        if self.messages == 2 {
            self.value = 1;
            context.set_timer((), None);
        }
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        self.value = 3 - self.value;
        context.set_timer((), None);
    }

    fn view(&self) -> u8 {
        self.value
    }
}

#[test]
fn cycle_that_was_saved_without_sightings_still_replays() {
    let scenario = updates("write", None, &[1, 2])
        .data_losses(1)
        .faulty_nodes([0]);
    let models = |scenario| vec![model("blinker", Nodes::<Blinker>::cloned(scenario).check())];
    let folder = TempDir::new().unwrap();
    let out = folder.path().display();
    command(models(scenario.clone()), &format!("check --out {out}"), 1);
    let sighted = scenario.eventual(DataType::Register);
    command(models(sighted), &format!("rerun {out}"), 0);
}
