//! Tests of fresh ids and restored backups.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::Duration;

use concord_checker::Checked;
use concord_checker::engine::Walks;
use concord_checker::registry::model;
use concord_logs::history::Model as DataType;
use concord_node::growth::probe::set_probe_timeout;
use concord_node::{Context, Key, Model, Node, Nodes, Scenario};
use concord_search::counterexample::rerun::RerunKind;
use concord_search::model::Verdict;
use concord_search::proof::Method;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::command;

const FINAL_VIEW: &str = "eventual_final_view";
const SIMULATE: &str = "simulate counter --seed 1 --walks 200";

/// The source of a counter's generation.
#[derive(Clone, Copy)]
enum Generation {
    /// A fresh id for each start.
    Fresh,
    /// The node's index.
    Reused,
    /// A fresh id for each empty disk.
    Saved,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counter {
    generation: u64,
    counts: BTreeMap<u64, u64>,
}

impl Counter {
    fn save(&self, context: &mut Context<Self>) {
        let is_saved = matches!(context.config(), Generation::Saved);
        context.save(&(is_saved.then_some(self.generation), &self.counts));
    }
}

impl Node for Counter {
    type Call = Value;
    type Reply = u64;
    type Message = BTreeMap<u64, u64>;
    type Timer = ();
    type View = u64;

    fn start(context: &mut Context<Self>) -> Self {
        let (saved, counts): (Option<u64>, _) = context.durable().unwrap_or_default();
        let generation = saved.unwrap_or_else(|| match context.config() {
            Generation::Reused => context.node() as u64,
            Generation::Fresh | Generation::Saved => context.fresh_id(),
        });
        let counter = Counter { generation, counts };
        counter.save(context);
        context.set_timer((), None);
        counter
    }

    fn call(&mut self, id: u32, call: Value, context: &mut Context<Self>) {
        if let Some(delta) = call["delta"].as_u64() {
            *self.counts.entry(self.generation).or_default() += delta;
            self.save(context);
        }
        context.reply(id, self.view());
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        context.broadcast(self.counts.clone());
        context.set_timer((), None);
    }

    fn receive(&mut self, _: usize, counts: Self::Message, context: &mut Context<Self>) {
        for (generation, count) in counts {
            let known = self.counts.entry(generation).or_default();
            *known = count.max(*known);
        }
        self.save(context);
    }

    fn view(&self) -> u64 {
        self.counts.values().sum()
    }
}

fn counters(generation: Generation, backups: u8) -> Nodes<Counter> {
    let add = |delta| json!({ "type": "add", "delta": delta });
    let scenario = Scenario::without_faults()
        .clients([vec![add(2), add(1)], vec![json!({ "type": "read" })]])
        .eventual(DataType::Counter)
        .timer_messages(1)
        .settle_steps(100)
        .faulty_nodes([0]);
    Nodes::cloned(scenario.data_losses(1).backups(backups)).config(generation)
}

/// Asserts that only a fresh generation survives both an empty disk and a restored backup.
fn assert_verdicts(run: fn(Nodes<Counter>) -> Checked<Model>) {
    for (generation, backups, is_violated) in [
        (Generation::Fresh, 1, false),
        (Generation::Reused, 0, true),
        (Generation::Saved, 0, false),
        (Generation::Saved, 1, true),
    ] {
        let checked = run(counters(generation, backups));
        assert_eq!(checked.error(), None);
        assert_eq!(checked.has_violation(), is_violated, "{checked}");
        if is_violated {
            assert_eq!(checked.verdict(FINAL_VIEW), Verdict::Violated, "{checked}");
            assert_eq!(checked.to_string().contains("back up a"), backups > 0);
        }
    }
}

#[test]
fn search_passes_only_a_fresh_generation() {
    assert_verdicts(Nodes::run);
}

#[test]
fn walks_pass_only_a_fresh_generation() {
    assert_verdicts(|nodes| nodes.simulate(Walks::mixed(1, 200)));
}

#[test]
fn pass_states_its_backups_and_its_order_of_ids() {
    for (arguments, code, order) in [
        ("check --strict", 0, "two orders of fresh ids"),
        (SIMULATE, 3, "each walk orders fresh ids at random"),
    ] {
        let check = counters(Generation::Fresh, 1).check();
        let output = command(vec![model("counter", check)], arguments, code);
        assert!(output.contains("backups=1"), "{output}");
        assert!(output.contains(order), "{output}");
    }
}

#[test]
fn backup_that_no_data_loss_can_restore_is_reported() {
    let models = vec![model("counter", counters(Generation::Fresh, 1).check())];
    let output = command(models, "check --bound data_losses=0", 0);
    assert!(
        output.contains("--bound waives no_fault:backups"),
        "{output}"
    );
}

#[test]
fn saved_counterexample_restores_its_backup() {
    for subcommand in ["check", SIMULATE] {
        let folder = TempDir::new().unwrap();
        let out = folder.path().display();
        let models = || vec![model("counter", counters(Generation::Saved, 1).check())];
        command(models(), &format!("{subcommand} --out {out}"), 1);
        let output = command(models(), &format!("rerun {out}"), 0);
        assert!(output.contains("confirmed"), "{output}");
    }
}

/// The behavior of a [`Drawer`].
#[derive(Clone, Copy)]
enum Mode {
    /// Saves the ids of each call.
    Saves,
    /// Saves nothing, so that its whole state is its disk.
    Forgets,
    /// Draws an id at each firing of a timer, and discards it.
    Ticks,
}

/// Draws an id at each start, and two for each call, around a random choice.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Drawer {
    /// The id of the start, until a call has returned it.
    unused: Option<u64>,
}

impl Node for Drawer {
    type Call = ();
    type Reply = Vec<u64>;
    type Message = ();
    type Timer = ();
    type View = Option<u64>;

    fn start(context: &mut Context<Self>) -> Self {
        if let Mode::Ticks = context.config() {
            context.set_timer((), None);
        }
        let unused = Some(context.fresh_id());
        Drawer { unused }
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        let mut ids = vec![context.fresh_id()];
        context.choose(1);
        ids.push(context.fresh_id());
        ids.extend(self.unused.take());
        if let Mode::Saves = context.config() {
            context.save(&ids);
        }
        context.reply(id, ids);
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        context.fresh_id();
        context.set_timer((), None);
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn view(&self) -> Option<u64> {
        self.unused
    }

    fn key(&self) -> Option<Key> {
        Some(Key::new(self))
    }
}

fn draws(calls: &[&[()]]) -> Scenario {
    let scenario = Scenario::without_faults().clients(calls.iter().copied());
    scenario.converges(false)
}

#[test]
fn no_id_is_drawn_twice() {
    let scenario = draws(&[&[(), ()], &[()]]).faulty_nodes([0]);
    let scenario = scenario.crashes(1).data_losses(1).backups(1);
    for new in [Nodes::<Drawer>::cloned, Nodes::replayed] {
        for mode in [Mode::Saves, Mode::Forgets] {
            let nodes = || {
                let nodes = new(scenario.clone()).config(mode);
                nodes.history_invariant("unique", |calls, _| {
                    let mut seen = BTreeSet::new();
                    let replies = calls.iter().flat_map(|call| &call.reply);
                    replies.flatten().all(|id| seen.insert(id))
                })
            };
            nodes().run().assert_holds();
            let walked = nodes().simulate(Walks::mixed(1, 30));
            assert_eq!(walked.error(), None);
            assert!(!walked.has_violation(), "{walked}");
        }
    }
}

/// Returns two nodes whose views are their first ids, with the invariant that these are in a given order.
fn ordered_drawers(is_ascending: bool) -> Nodes<Drawer> {
    let nodes = Nodes::<Drawer>::cloned(draws(&[&[()], &[()]])).config(Mode::Saves);
    nodes.invariant("ordered", move |views| {
        let ids = views[0].flatten().zip(views[1].flatten());
        ids.is_none_or(|(a, b)| (a < b) == is_ascending)
    })
}

#[test]
fn every_method_tries_both_orders_of_the_ids_of_two_nodes() {
    for is_ascending in [true, false] {
        for method in [Method::Auto, Method::Search, Method::Pairs] {
            let checked = ordered_drawers(is_ascending).check().method(method).run();
            assert_eq!(checked.error(), None);
            assert!(!checked.holds(), "{checked}");
            assert_eq!(
                checked.has_violation(),
                method != Method::Pairs,
                "{checked}"
            );
        }
    }
}

#[test]
fn search_compares_any_two_ids_of_one_node_both_ways() {
    for [first, second] in [[0, 1], [1, 0], [0, 2], [2, 0], [1, 2], [2, 1]] {
        let nodes = Nodes::<Drawer>::cloned(draws(&[&[()]])).config(Mode::Saves);
        let nodes = nodes.history_invariant("ordered", move |calls, _| {
            let mut replies = calls.iter().flat_map(|call| &call.reply);
            replies.all(|ids| ids[first] < ids[second])
        });
        assert_eq!(nodes.run().verdict("ordered"), Verdict::Violated);
    }
}

#[test]
fn either_order_of_ids_can_reach_a_goal() {
    for is_ascending in [true, false] {
        let nodes = Nodes::<Drawer>::cloned(draws(&[&[()], &[()]])).config(Mode::Saves);
        let nodes = nodes.sometimes("ordered", move |views| {
            let ids = views[0].flatten().zip(views[1].flatten());
            ids.is_some_and(|(a, b)| (a < b) == is_ascending)
        });
        nodes.run().assert_holds();
    }
}

#[test]
fn every_backend_tries_both_orders_of_the_ids() {
    let folder = TempDir::new().unwrap();
    let checkpoint = format!("--checkpoint {}", folder.path().join("run").display());
    for flags in ["--disk 1G", "--workers 2", &checkpoint] {
        let models = vec![model("counter", ordered_drawers(true).check())];
        command(models, &format!("check {flags}"), 1);
    }
}

#[test]
fn workers_that_share_a_model_change_its_bounds_together() {
    // The workers race, so one check could pass by chance.
    for _ in 0..20 {
        let scenario = Scenario::without_faults().clients([[json!({ "delta": 1 })]]);
        let nodes = Nodes::<Counter>::cloned(scenario.nodes(2)).config(Generation::Fresh);
        let models = vec![model("counter", nodes.check())];
        let text = command(models, "check --workers 2", 0);
        assert!(text.contains("at most 2 messages"), "{text}");
    }
}

#[test]
fn rerun_finds_a_bug_that_has_moved_to_the_other_order_of_ids() {
    for is_ascending in [true, false] {
        let folder = TempDir::new().unwrap();
        let out = folder.path().display();
        let check = |is_ascending| ordered_drawers(is_ascending).check();
        let models = |is_ascending| vec![model("counter", check(is_ascending))];
        command(models(is_ascending), &format!("check --out {out}"), 1);
        command(
            models(!is_ascending),
            &format!("rerun --expect holds {out}"),
            1,
        );

        let checked = check(is_ascending).run();
        let rerun = check(!is_ascending).rerun(checked.counterexample("ordered").unwrap());
        assert_eq!(rerun.kind, RerunKind::OtherPath);
    }
}

#[test]
fn saved_search_keeps_its_order_of_ids() {
    let folder = TempDir::new().unwrap();
    let out = folder.path().display();
    let models = || vec![model("counter", ordered_drawers(true).check())];
    command(models(), "check --bound reversed_ids=0", 0);
    command(models(), &format!("check --out {out}"), 1);
    command(models(), &format!("rerun {out}"), 0);
}

#[test]
fn walks_try_both_orders_of_the_ids_of_two_nodes() {
    for is_ascending in [true, false] {
        let walked = ordered_drawers(is_ascending).simulate(Walks::mixed(1, 30));
        assert_eq!(walked.verdict("ordered"), Verdict::Violated, "{walked}");
    }
}

#[test]
fn walks_try_every_order_of_three_ids_of_one_node() {
    for order in [
        [0, 1, 2],
        [0, 2, 1],
        [1, 0, 2],
        [1, 2, 0],
        [2, 0, 1],
        [2, 1, 0],
    ] {
        let nodes = Nodes::<Drawer>::cloned(draws(&[&[()]])).config(Mode::Saves);
        let nodes = nodes.history_invariant("unordered", move |calls, _| {
            let mut replies = calls.iter().flat_map(|call| &call.reply);
            replies.all(|ids| !order.map(|index| ids[index]).is_sorted())
        });
        let walked = nodes.simulate(Walks::mixed(1, 60));
        assert_eq!(walked.verdict("unordered"), Verdict::Violated, "{walked}");
    }
}

#[test]
fn saved_walk_keeps_its_order_of_ids() {
    let folder = TempDir::new().unwrap();
    let out = folder.path().display();
    let models = || vec![model("counter", ordered_drawers(true).check())];
    command(models(), &format!("{SIMULATE} --out {out}"), 1);
    let output = command(models(), &format!("rerun {out}"), 0);
    assert!(output.contains("confirmed"), "{output}");

    // A file of an earlier release lacks the bound, and has the order of the search.
    let path = fs::read_dir(&folder)
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let mut saved: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    let bounds = saved["bounds"].as_object_mut().unwrap();
    bounds.remove("random_ids").unwrap();
    fs::write(&path, saved.to_string()).unwrap();
    command(models(), &format!("rerun {out}"), 1);
}

#[test]
fn draws_do_not_branch_the_search() {
    let states = |generation| {
        let scenario = Scenario::without_faults().clients([[json!({ "delta": 1 })]]);
        let nodes = Nodes::<Counter>::cloned(scenario.nodes(2).timer_messages(1));
        let checked = nodes.config(generation).run();
        checked.assert_holds();
        checked.states()
    };
    assert_eq!(states(Generation::Fresh), states(Generation::Reused));
}

#[test]
fn pair_invariant_covers_the_ids_after_a_data_loss() {
    let check = |data_losses| {
        let scenario = draws(&[&[()], &[()]]).data_losses(data_losses);
        Nodes::<Drawer>::cloned(scenario)
            .config(Mode::Saves)
            // These are the first ids of the two orders.
            .invariant("first_id", |views| {
                views[0].flatten().is_none_or(|id| [20, 9999].contains(&id))
            })
            .check()
            .method(Method::Pairs)
            .run()
    };
    let is_proved = |checked: Checked<Model>| checked.assurance().unwrap().proof.is_some();
    assert!(is_proved(check(0)));
    assert!(!is_proved(check(1)));
}

#[test]
fn endless_draws_are_named_in_the_hint() {
    set_probe_timeout(Duration::from_secs(600));
    let nodes = Nodes::<Drawer>::cloned(draws(&[&[()]])).config(Mode::Ticks);
    let checked = nodes.check().max_states(100).run();
    let hint = "the number of fresh ids of a keeps growing";
    assert!(checked.to_string().contains(hint), "{checked}");
}
