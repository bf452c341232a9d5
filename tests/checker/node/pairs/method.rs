//! Tests of the choice between the pair invariant and the search, and of its reports.

use std::thread;
use std::time::Duration;

use concord_checker::Checked;
use concord_checker::registry::model;
use concord_logs::history::Model as DataType;
use concord_node::{Context, Model, Node, Nodes, Scenario};
use concord_search::model::Verdict;
use concord_search::proof::Method;
use serde_json::{Value, json};

use crate::command;

/// The reaction to a second copy of a message, which scenarios without duplicates never deliver.
#[derive(Clone, Copy)]
enum OnDuplicate {
    Ignore,
    Count,
    Panic,
    Hang,
    Abort,
}

/// Keeps the highest number that it knows, and announces each call once or, with a timer, periodically.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Highest {
    number: u8,
    duplicates: u32,
}

impl Node for Highest {
    type Call = u8;
    type Reply = ();
    type Message = u8;
    type Timer = ();
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        if let OnDuplicate::Ignore = context.config() {
            context.set_timer((), None);
        }
        Highest {
            number: context.durable().unwrap_or(0),
            duplicates: 0,
        }
    }

    fn call(&mut self, id: u32, number: u8, context: &mut Context<Self>) {
        self.number = self.number.max(number);
        context.save(&self.number);
        context.broadcast(self.number);
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, number: u8, context: &mut Context<Self>) {
        match *context.config() {
            _ if number != self.number => {}
            OnDuplicate::Ignore => {}
            OnDuplicate::Count => self.duplicates += 1,
            OnDuplicate::Panic => panic!("a duplicate"),
            OnDuplicate::Hang => loop {
                thread::park();
            },
            OnDuplicate::Abort => context.send(100, 0),
        }
        self.number = self.number.max(number);
        context.save(&self.number);
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        context.broadcast(self.number);
        context.set_timer((), None);
    }

    fn view(&self) -> u8 {
        self.number
    }
}

fn scenario(nodes: usize) -> Scenario {
    Scenario::standard().nodes(nodes).clients([[1], [2]])
}

fn gossip(scenario: Scenario) -> Nodes<Highest> {
    Nodes::cloned(scenario).config(OnDuplicate::Ignore)
}

fn unproved(checked: &Checked<Model>) -> &str {
    let assurance = checked.assurance().unwrap();
    assert_eq!(assurance.proof, None, "{checked}");
    assurance.unproved.as_deref().unwrap()
}

fn json_run(nodes: Nodes<Highest>, flags: &str, code: u8) -> Value {
    let arguments = format!("check --format json {flags}");
    let text = command(vec![model("highest", nodes.check())], &arguments, code);
    let mut documents = serde_json::Deserializer::from_str(&text).into_iter::<Value>();
    documents.next().unwrap().unwrap()["runs"][0].take()
}

#[test]
fn five_nodes_are_proved_with_witnesses() {
    let checked = gossip(scenario(5).expect(2))
        .sometimes("all_agree", |views| {
            views.iter().all(|view| *view == Some(2))
        })
        .run();
    checked.assert_holds();
    let assurance = checked.assurance().unwrap();
    let proof = assurance.proof.as_ref().unwrap();
    assert_eq!(
        proof.unbounded,
        ["losses", "duplicates", "partitions", "crashes"]
    );
    assert_eq!(proof.audited_steps, proof.steps);
    assert_eq!(
        assurance.restrictions_line().unwrap(),
        "restrictions: a step's writes precede its crash"
    );
    assert!(checked.steps("all_agree").unwrap() >= 5, "{checked}");
    assert!(
        checked
            .to_string()
            .contains("verified for this cluster and any number of losses, "),
        "{checked}"
    );
}

#[test]
fn proof_of_a_small_space_keeps_the_count_of_the_search() {
    let check = || {
        gossip(
            Scenario::without_faults()
                .clients([[1], [2]])
                .timer_messages(1),
        )
        .check()
    };
    let proved = check().run();
    let searched = check().method(Method::Search).run();
    assert!(proved.assurance().unwrap().proof.is_some(), "{proved}");
    assert_eq!(searched.assurance().unwrap().proof_lines(), None);
    assert_eq!(proved.states(), searched.states());
}

#[test]
fn unreachable_sometimes_fails_despite_a_proof() {
    let nodes = |count| {
        let scenario = Scenario::without_faults().nodes(count).clients([[1], [2]]);
        gossip(scenario).sometimes("three", |views| views[0] == Some(3))
    };
    assert_eq!(nodes(2).run().verdict("three"), Verdict::Unreached);

    let large = nodes(4).check().method(Method::Pairs).run();
    assert!(!large.holds(), "{large}");
    assert_eq!(large.verdict("converges"), Verdict::Holds);
    assert_eq!(large.verdict("three"), Verdict::Unknown);
    assert!(
        large
            .to_string()
            .contains("no random walk witnesses `three`"),
        "{large}"
    );
}

#[test]
fn fault_without_a_witness_is_still_an_omission() {
    let alone = Scenario::without_faults().partitions(1).clients([[1]]);
    let alone = alone.converges(false);
    let checked = gossip(alone.clone()).check().run();
    assert!(!checked.holds(), "{checked}");
    assert_eq!(checked.omissions()[0].name, "no_fault:partitions");
    let check = gossip(alone).check().allow("no_fault:partitions");
    check.method(Method::Pairs).run().assert_holds();
}

#[test]
fn single_node_needs_no_fault_of_messages() {
    let alone = Scenario::standard().clients([[1]]).converges(false);
    gossip(alone).check().run().assert_holds();
}

#[test]
fn failure_on_an_impossible_input_leaves_the_verdict_to_the_search() {
    for (reaction, why) in [
        (OnDuplicate::Count, "every duplicate of 1 changes b"),
        (OnDuplicate::Panic, "b may fail on `receive 1 from a`"),
        (OnDuplicate::Hang, "its share of the time"),
        (OnDuplicate::Abort, "the unknown recipient 100"),
    ] {
        let scenario = Scenario::without_faults().nodes(2).clients([[1]]);
        let checked = Nodes::<Highest>::cloned(scenario).config(reaction).run();
        checked.assert_holds();
        assert!(unproved(&checked).contains(why), "{checked}");
    }
}

#[test]
fn unsupported_properties_and_bounds_are_named() {
    let forced = |nodes: Nodes<Highest>| nodes.check().method(Method::Pairs);
    let history = gossip(scenario(2)).history_invariant("history", |_, _| true);
    let unnamed = gossip(scenario(2).converges(false));
    for (check, name) in [
        (forced(gossip(scenario(2).quiesces(true))), "quiesces"),
        (
            forced(gossip(scenario(2).linearizable(DataType::Counter))),
            "linearizable",
        ),
        (forced(history), "history"),
        (forced(gossip(scenario(2))).no_deadlock(), "no_deadlock"),
        (
            forced(unnamed).always("converges", |_, _| false),
            "converges",
        ),
    ] {
        let checked = check.run();
        assert!(!checked.holds(), "{checked}");
        assert_eq!(
            unproved(&checked),
            format!("it does not support the property `{name}`")
        );
    }
    let run = json_run(gossip(scenario(2)), "--method pairs --bound deaths=1", 3);
    assert_eq!(run["unproved"], "it does not support the bound `deaths`");
}

#[test]
fn command_selects_the_method() {
    let run = |flags, code| json_run(gossip(scenario(4)), flags, code);
    let proving = [
        "--method pairs --max-states 50",
        "",
        "--timeout 600",
        "--bound replicas=3",
    ];
    for flags in proving.into_iter().take(fuzzer::sized(2, usize::MAX)) {
        let proved = run(flags, 0);
        assert_eq!(proved["strategy"], "pairs", "{flags}");
        assert_eq!(proved["complete"], true);
        assert!(proved["states"].as_u64().unwrap() <= 2_000);
        assert_eq!(proved["proof"]["unbounded"][0], "losses");
    }
    for flags in ["--max-states 50", "--method search --timeout 0.2"] {
        let searched = run(flags, 3);
        assert_eq!(searched["strategy"], "bfs", "{flags}");
        assert_eq!(
            [&searched["proof"], &searched["unproved"]],
            [&json!(null); 2]
        );
    }
}

#[test]
fn forced_proof_reports_no_violation() {
    let models = || vec![model("highest", gossip(scenario(2).expect(1)).check())];
    let text = command(models(), "check --method pairs", 3);
    let why = "it does not imply `expected_value` where a reads 2, b reads 2";
    assert!(text.contains(why), "{text}");
    let text = command(models(), "check", 1);
    assert!(!text.contains("pair invariant"), "{text}");
    command(models(), "check --method pairs --disk 1G", 2);
}

/// A node that takes longer than the first time slice for its steps together.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Slow;

impl Node for Slow {
    type Call = u8;
    type Reply = ();
    type Message = u8;
    type Timer = ();
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        context.set_timer((), None);
        Slow
    }

    fn receive(&mut self, _: usize, _: u8, _: &mut Context<Self>) {
        thread::sleep(Duration::from_millis(8));
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        context.broadcast(0);
        context.set_timer((), None);
    }

    fn view(&self) -> u8 {
        0
    }
}

#[test]
fn slow_proof_ends_an_endless_search() {
    let scenario = Scenario::without_faults()
        .nodes(8)
        .clients([[0; 0]])
        .audit(false);
    let checked = Nodes::<Slow>::cloned(scenario)
        .check()
        .allow("no_change")
        .threads(2)
        .run();
    checked.assert_holds();
    assert!(checked.assurance().unwrap().proof.is_some(), "{checked}");
}
