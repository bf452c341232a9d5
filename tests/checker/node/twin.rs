//! A protocol that `tests/addons/starters/twin/node.py` also implements. Both run the cases in that folder, and must match one
//! snapshot: this test checks the side of Rust, and `tests/addons/starters/run.py` that of Python.
//!
//! Node 0 grants increasing ids, with random gaps. The node that is called repeats its request until it has a grant.
//! Each request extends the session of its call, which must not expire while the client waits.

use std::collections::BTreeSet;
use std::time::Duration;

use concord_node::{Context, Key, Node, Nodes, Scenario};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const CASES: &str = include_str!("../../addons/starters/twin/cases.json");
const PROPERTIES: [&str; 5] = [
    "assertions",
    "calls_return",
    "no_early_expiry",
    "no_exception",
    "unique_ids",
];

#[derive(Deserialize)]
struct Case {
    name: String,
    options: Vec<Variant>,
    scenario: Value,
}

#[derive(Clone, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Variant {
    /// The timers have durations.
    Timed,
    /// The last id is not saved.
    Forgets,
    /// A repeated request does not restart the session's timer.
    NeverExtends,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Message {
    Request { call: u32 },
    Grant { call: u32, id: usize },
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Allocator {
    last: usize,
    /// The id of each call.
    grants: Vec<(u32, usize)>,
    session: Option<u32>,
    expired: Option<u32>,
    waiting: Option<u32>,
}

fn has(context: &Context<Allocator>, variant: Variant) -> bool {
    context.config::<Vec<Variant>>().contains(&variant)
}

fn set_timer(context: &mut Context<Allocator>, name: &'static str, millis: u64) {
    let duration = has(context, Variant::Timed).then(|| Duration::from_millis(millis));
    context.set_timer(name, duration);
}

impl Allocator {
    fn request(&self, context: &mut Context<Self>) {
        let call = self.waiting.unwrap();
        context.send(0, Message::Request { call });
        set_timer(context, "retry", 100);
    }

    fn id_of(&mut self, call: u32, context: &mut Context<Self>) -> usize {
        if let Some((_, id)) = self.grants.iter().find(|(known, _)| *known == call) {
            return *id;
        }
        self.last += 1 + context.choose(2);
        self.grants.push((call, self.last));
        if !has(context, Variant::Forgets) {
            context.save(&self.last);
        }
        self.last
    }
}

impl Node for Allocator {
    type Call = Value;
    type Reply = Value;
    type Message = Message;
    type Timer = &'static str;
    type View = (Option<u32>, Option<u32>);

    fn start(context: &mut Context<Self>) -> Self {
        let last = context.durable().unwrap_or(0);
        context.save(&last);
        Allocator {
            last,
            ..Allocator::default()
        }
    }

    fn call(&mut self, id: u32, _: Value, context: &mut Context<Self>) {
        self.waiting = Some(id);
        self.request(context);
    }

    fn receive(&mut self, from: usize, message: Message, context: &mut Context<Self>) {
        match message {
            Message::Request { call } => {
                let id = self.id_of(call, context);
                if self.session.replace(call) != Some(call) || !has(context, Variant::NeverExtends)
                {
                    set_timer(context, "session", 250);
                }
                context.send(from, Message::Grant { call, id });
            }
            Message::Grant { call, id } if self.waiting == Some(call) => {
                self.waiting = None;
                context.cancel_timer("retry");
                context.reply(call, json!({ "id": id }));
            }
            Message::Grant { .. } => {}
        }
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        if timer == "retry" {
            self.request(context);
        } else {
            self.expired = self.session.take();
        }
    }

    fn view(&self) -> Self::View {
        (self.expired, self.waiting)
    }

    fn ops(&self) -> Vec<Value> {
        vec![json!({ "type": "generate" })]
    }

    fn key(&self) -> Option<Key> {
        Some(Key::new(self))
    }
}

/// Returns a line with the counts of a case, and the properties that do not hold.
fn summary(case: &Case, nodes: fn(Scenario) -> Nodes<Allocator>) -> String {
    let scenario = Scenario::read(case.scenario.to_string().as_bytes()).unwrap();
    let checked = nodes(scenario.converges(false))
        .config(case.options.clone())
        .invariant("no_early_expiry", |views| {
            let expired = views[0].and_then(|(expired, _)| expired);
            let mut views = views.iter().flatten();
            expired.is_none() || views.all(|(_, waiting)| *waiting != expired)
        })
        .history_invariant("unique_ids", |calls, _| {
            let mut ids = BTreeSet::new();
            let mut replies = calls.iter().filter_map(|call| call.reply.as_ref());
            replies.all(|reply| ids.insert(reply["id"].as_u64()))
        })
        .run();
    let mut line = format!(
        "{}: {} states, {} transitions",
        case.name,
        checked.states(),
        checked.transitions()
    );
    for name in PROPERTIES {
        let verdict = json!(checked.verdict(name));
        if verdict != "holds" {
            line += &format!(", {name} {}", verdict.as_str().unwrap());
        }
    }
    line
}

#[test]
#[ignore = "long"]
fn cloned_and_replayed_nodes_have_the_counts_and_verdicts_of_python() {
    let mut lines = Vec::new();
    for case in serde_json::from_str::<Vec<Case>>(CASES).unwrap() {
        let cloned = summary(&case, Nodes::cloned);
        assert_eq!(summary(&case, Nodes::replayed), cloned);
        lines.push(cloned);
    }
    insta::assert_snapshot!("results", lines.join("\n"));
}
