//! The error for a walk that cannot be repeated shows the first differing output, and its likely source.

use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use concord_checker::engine::Walks;
use concord_node::{Context, Node, Nodes, Scenario};
use serde_json::{Value, json};

/// The handler of a call, which returns the node's next view.
type Script = fn(u32, &mut Context<Scripted>) -> Value;

struct Scripted(Value);

impl Node for Scripted {
    type Call = ();
    type Reply = Value;
    type Message = (u64, u64);
    type Timer = &'static str;
    type View = Value;

    fn start(_: &mut Context<Self>) -> Self {
        Scripted(json!(0))
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        let script: Script = *context.config();
        self.0 = script(id, context);
    }

    fn receive(&mut self, _: usize, _: (u64, u64), _: &mut Context<Self>) {}

    fn view(&self) -> Value {
        self.0.clone()
    }

    fn describe((shown, _): &(u64, u64)) -> Option<String> {
        Some(format!("ping {shown}"))
    }
}

/// Returns a scenario in which the first of two nodes gets one call.
fn one_call() -> Scenario {
    let calls: [&[()]; 2] = [&[()], &[]];
    Scenario::without_faults().clients(calls).converges(false)
}

#[track_caller]
fn assert_error(scenario: Scenario, script: Script, parts: &[&str]) {
    // An invariant makes every step read the view.
    let nodes = Nodes::<Scripted>::replayed(scenario)
        .config(script)
        .invariant("any", |_| true);
    let checked = nodes.simulate(Walks::new(1, 1, 5));
    let error = checked.error().unwrap_or_else(|| panic!("{checked}"));
    println!("{error}");
    for part in parts {
        assert!(error.contains(part), "expected {part:?}: {error}");
    }
}

/// Returns a number that no earlier call has returned.
fn count() -> u64 {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    COUNT.fetch_add(1, Ordering::Relaxed)
}

fn random() -> u64 {
    RandomState::new().hash_one(0)
}

#[test]
fn source_is_guessed_from_the_two_views() {
    let cases: [(Script, &str); 8] = [
        (
            |_, _| json!((0..32).collect::<HashSet<u8>>()),
            "the order of a hash table",
        ),
        (
            |_, _| json!(format!("<Peer at {:#x}>", 0x7f3a_0000_1000 + 16 * count())),
            "a memory address",
        ),
        (
            |_, _| json!({ "at": UNIX_EPOCH.elapsed().unwrap().as_millis() as u64 + count() }),
            "the real clock",
        ),
        (
            |_, _| json!(format!("2001-02-03T04:05:06.{:03}Z", count())),
            "the real clock",
        ),
        (
            |_, _| json!(format!("/tmp/wal-{:x}", random())),
            "a temporary path",
        ),
        (
            |_, _| json!(format!("{:016x}-{:016x}", random(), random())),
            "a random generator",
        ),
        (|_, _| json!(random()), "a random generator"),
        (
            |_, _| json!(format!("request-{}", count())),
            "a counter that outlives a start",
        ),
    ];
    for (script, source) in cases {
        let source = format!("likely source: {source}");
        assert_error(
            one_call(),
            script,
            &["`call null at a", "at a: the view", &source],
        );
    }
}

#[test]
fn first_differing_output_is_named() {
    let cases: [(Script, &[&str]); 5] = [
        (
            |_, context| {
                context.send(0, (0, 0));
                context.send(1, (count(), 0));
                json!(0)
            },
            &[
                "the messages to b",
                "in the walk: ping ",
                "repeated:    ping ",
            ],
        ),
        (
            |_, context| {
                context.send(1, (7, count()));
                json!(0)
            },
            &["the messages to b", "in the walk: [7,"],
        ),
        (
            |id, context| {
                context.reply(id, json!(count()));
                json!(0)
            },
            &["the reply to call"],
        ),
        (
            |_, context| {
                context.set_timer("retry", Duration::from_millis(1 + count()));
                json!(0)
            },
            &["the timers", "retry after "],
        ),
        (
            |_, context| {
                context.save(&count());
                json!(0)
            },
            &["the durable value"],
        ),
    ];
    for (script, parts) in cases {
        assert_error(one_call(), script, parts);
    }
}

#[test]
fn long_values_are_cut_around_their_first_difference() {
    let script: Script = |_, _| json!(["é".repeat(500), "middle", count(), "z".repeat(500)]);
    assert_error(
        one_call(),
        script,
        &["in the walk: …éé", "\"middle\",", "zz…\n"],
    );
}

#[test]
fn violation_that_does_not_recur_is_explained() {
    static CALLS: AtomicU64 = AtomicU64::new(0);
    let script: Script = |_, context| {
        context.assert(CALLS.fetch_add(1, Ordering::Relaxed) > 0, "cold cache");
        json!(0)
    };
    let parts = [
        "does not recur",
        "at a: the exception or failed assertion",
        "in the walk: cold cache",
        "repeated:    (none)",
        "look for an iteration",
    ];
    assert_error(one_call().audit(false), script, &parts);
}
