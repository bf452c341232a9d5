//! Several clients at one node, whose calls overlap.

use concord_checker::engine::Walks;
use concord_logs::history::Model as DataType;
use concord_node::{Context, Node, Nodes, Scenario};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::model::Verdict;
use fuzzer::seed;
use serde_json::{Value, json};

/// The calls for which a [`Counter`] waits.
#[derive(Clone, Copy, PartialEq)]
enum Pending {
    All,
    /// A call takes the place of the previous one, which then never returns.
    Latest,
}

/// A counter that answers reads at once, and applies an addition when its own message about it arrives.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Counter {
    value: u8,
    latest: u32,
}

fn add() -> Value {
    json!({"type": "add", "delta": 1})
}

fn read() -> Value {
    json!({"type": "read"})
}

impl Node for Counter {
    type Call = Value;
    type Reply = u8;
    type Message = u32;
    type Timer = ();
    type View = u8;

    fn start(_: &mut Context<Self>) -> Self {
        Counter::default()
    }

    fn call(&mut self, id: u32, call: Value, context: &mut Context<Self>) {
        if call == read() {
            context.reply(id, self.value);
        } else {
            self.latest = id;
            context.send(context.node(), id);
        }
    }

    fn receive(&mut self, _: usize, id: u32, context: &mut Context<Self>) {
        if id == self.latest || *context.config::<Pending>() == Pending::All {
            self.value += 1;
            context.reply(id, 0);
        }
    }

    fn view(&self) -> u8 {
        self.value
    }

    fn ops(&self) -> Vec<Value> {
        vec![add(), read()]
    }
}

fn counters(pending: Pending, scenario: &Scenario) -> Nodes<Counter> {
    Nodes::cloned(scenario.clone().converges(false)).config(pending)
}

fn walks() -> Walks {
    println!("seed {}", seed());
    Walks::new(seed(), 100, 20)
}

#[test]
fn call_that_an_overlapping_one_displaces_needs_two_clients() {
    let free = Scenario::without_faults().calls(2);
    let listed = Scenario::without_faults().clients([vec![], vec![add(), add()]]);
    for scenario in [free, listed] {
        counters(Pending::Latest, &scenario).run().assert_holds();
        let scenario = scenario.clients_per_node(2);
        counters(Pending::All, &scenario).run().assert_holds();
        let faulty = || counters(Pending::Latest, &scenario).check();
        for checked in [faulty().run(), faulty().simulate(walks())] {
            let found = checked.counterexample("calls_return").unwrap();
            assert_eq!(faulty().rerun(found).verdict, RerunVerdict::Confirmed);
        }
    }
}

#[test]
fn each_client_of_a_node_has_a_session_of_its_own() {
    // The second client's read can miss the addition of the first, which was called earlier.
    let scenario = Scenario::without_faults()
        .clients([[add(), read(), read()]])
        .clients_per_node(2)
        .eventual(DataType::Counter)
        .read_your_writes(true);
    let check = || counters(Pending::All, &scenario).check();
    check().allow("vacuous:converges").run().assert_holds();
    let walked = check().simulate(walks());
    assert!(walked.error().is_none(), "{walked}");
    assert_eq!(walked.verdict("eventual"), Verdict::Unknown, "{walked}");
}

#[test]
fn number_of_clients_outside_its_range_is_refused() {
    for text in ["clients_per_node = 0", "clients_per_node = 9"] {
        let error = Scenario::read(text.as_bytes()).err().unwrap();
        assert!(error.to_string().contains("from 1 to 8"), "{error}");
    }
}
