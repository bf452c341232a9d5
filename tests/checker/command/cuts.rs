//! Tests that no limit cuts a check short unnoticed, whatever its method.

use std::fs;
use std::thread;
use std::time::Duration;

use concord_checker::crdt::{Convergence, Replicated, spec};
use concord_checker::engine::Walks;
use concord_checker::registry::model;
use concord_node::{Context, Node, Nodes, Scenario};
use concord_search::model::Verdict;

use super::*;

/// The largest total that the required search of a counter reaches.
const REQUIRED: i64 = 3;
/// Leaves the required searches ample time on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(2);

/// A counter that is a data type and a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counter {
    total: i64,
    settings: Settings,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Settings {
    /// The total at which the counter begins again at 0.
    modulus: i64,
    /// The time that each increment beyond the required search takes.
    delay: Duration,
}

const CORRECT: Settings = Settings {
    modulus: i64::MAX,
    delay: Duration::ZERO,
};
const WRAPS: Settings = Settings {
    modulus: 100,
    ..CORRECT
};
/// Has so few states that a pair invariant applies.
const ALTERNATES: Settings = Settings {
    modulus: 2,
    ..CORRECT
};
/// Has the bug of [`WRAPS`], but no walk gets that far within [`TIMEOUT`].
const SLOW: Settings = Settings {
    delay: Duration::from_millis(50),
    ..WRAPS
};

impl Counter {
    fn increment(&mut self) {
        if self.total >= REQUIRED {
            thread::sleep(self.settings.delay);
        }
        self.total = (self.total + 1) % self.settings.modulus;
    }
}

impl Replicated for Counter {
    type Op = i64;
    type Message = ();
    type Value = i64;

    fn ops(&self, _: char) -> Vec<i64> {
        vec![1]
    }

    fn apply(&mut self, _: &i64) -> Option<()> {
        self.increment();
        Some(())
    }

    fn receive(&mut self, (): &()) {
        self.increment();
    }

    fn value(&self) -> i64 {
        self.total
    }
}

impl Node for Counter {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = i64;

    fn start(context: &mut Context<Self>) -> Self {
        let settings = *context.config();
        Counter { total: 0, settings }
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        self.increment();
        context.broadcast(());
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {
        self.increment();
    }

    fn view(&self) -> i64 {
        self.total
    }

    fn ops(&self) -> Vec<()> {
        vec![()]
    }
}

/// A node that announces itself periodically, so that a second search allows more of these messages in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Beacon;

impl Node for Beacon {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = ();

    fn start(context: &mut Context<Self>) -> Self {
        context.set_timer((), None);
        Beacon
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        context.broadcast(());
        context.set_timer((), None);
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn view(&self) {}
}

fn data_type(settings: Settings) -> Convergence<Counter> {
    Convergence::new(move |_| Counter { total: 0, settings })
        .replicas(2)
        .satisfies(spec::counter())
}

fn nodes(settings: Settings, scenario: Scenario) -> Check<concord_node::Model> {
    Nodes::<Counter>::cloned(scenario.nodes(2))
        .config(settings)
        .check()
}

fn beacons(scenario: Scenario) -> Check<concord_node::Model> {
    let scenario = scenario.nodes(2).calls(0).converges(false);
    Nodes::<Beacon>::cloned(scenario)
        .invariant("true", |_| true)
        .check()
        .method(concord_search::proof::Method::Search)
}

fn models() -> Vec<Named> {
    let endless = || queue(u32::MAX, u32::MAX).always("true", |_, _| true);
    let no_faults = Scenario::without_faults;
    vec![
        model("small", queue(2, 2).always("true", |_, _| true)),
        model("endless", endless()),
        model("sampled", endless()).sampled(Walks::new(1, u64::MAX, 100)),
        model("type", data_type(SLOW)),
        model("walks", data_type(SLOW).operations(2).walks(1_000)),
        model("wraps", data_type(WRAPS)),
        model("nodes", nodes(SLOW, no_faults())),
        model("two_calls", nodes(CORRECT, no_faults().calls(2))),
        model("provable", nodes(ALTERNATES, no_faults().converges(false))),
        model("beacons", beacons(no_faults())),
    ]
}

/// Runs each command, and asserts its exit code and a part of its output.
#[track_caller]
fn assert_table(rows: &[(&str, u8, &str)]) {
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("log");
    let mapping = folder.path().join("mapping");
    let history = folder.path().join("history");
    fs::write(&log, "{}\n".repeat(5_000)).unwrap();
    fs::write(&mapping, "line = [{ kind = '*' }]").unwrap();
    let write = |time: u32| {
        let times = format!(r#""call":{},"return":{}"#, 2 * time, 2 * time + 1);
        format!(r#"{{"process":0,"f":"write","input":{time},{times}}}"#) + "\n"
    };
    fs::write(&history, String::from_iter((0..5_000).map(write))).unwrap();
    let log = format!("{} --mapping {}", log.display(), mapping.display());
    let first_search = beacons(Scenario::without_faults().timer_messages(1)).run();
    for (arguments, code, part) in rows {
        let arguments = arguments
            .replace("SECONDS", &TIMEOUT.as_secs().to_string())
            .replace("FIRST_SEARCH", &first_search.states().to_string())
            .replace("HISTORY", &history.display().to_string())
            .replace("LOG", &log);
        assert_contains(&command(&models(), &arguments, *code), part);
    }
}

#[test]
#[rustfmt::skip]
fn each_limit_makes_a_check_of_each_method_inconclusive() {
    assert_table(&[
        // The search that every pass needs.
        ("check endless --timeout 0.05", 3, "--timeout"),
        ("check endless --max-states 50", 3, "--max-states"),
        ("check endless --memory 1M", 3, "--memory"),
        ("check endless --disk 1M --timeout 0.05", 3, "inconclusive"),
        ("check endless --disk 1K --memory 1M", 3, "--memory or the disk"),
        ("check endless --workers 2 --timeout 0.05", 3, "--timeout"),
        ("check endless --workers 2 --memory 1M", 3, "--memory"),
        // The second search, with more messages of a timer.
        ("check beacons --max-states FIRST_SEARCH", 3, "the state limit ended the search with"),
        // The pair invariant.
        ("check two_calls --method pairs --timeout 1e-9", 3, "--timeout"),
        ("check two_calls --method pairs --memory 1M", 3, "inconclusive"),
        // The larger searches and the walks of a model without a bound on its workload.
        ("check type --timeout SECONDS", 3, "the timeout ended the random walks"),
        ("check nodes --timeout SECONDS", 3, "the timeout ended the search with calls="),
        ("check small type two_calls --timeout SECONDS", 3, "the timeout ended the search with operations=4"),
        // The walks that the user has set.
        ("check walks --timeout SECONDS", 3, "the timeout ended the random walks"),
        // A sample.
        ("check sampled --timeout 0.05", 3, "--timeout"),
        ("check sampled --max-states 50", 3, "--max-states"),
        // A simulation, which is inconclusive at best.
        ("simulate endless --walks 1000000000 --timeout 0.05", 3, "the timeout ended the random walks"),
        ("simulate endless --walks 1000000000 --timeout 0.05 --strict", 1, "the timeout ended the random walks"),
        ("simulate type --timeout 0.2", 3, "the timeout ended the random walks"),
        ("simulate type --timeout 0.2 --strict", 1, "the timeout ended the random walks"),
        // Logs and histories.
        ("validate endless LOG --timeout 1e-9", 3, "inconclusive"),
        ("validate two_calls LOG --max-states 1", 3, "inconclusive"),
        ("validate endless LOG --memory 1M", 3, "inconclusive"),
        ("history --model register HISTORY --timeout 1e-9", 3, "timeout"),
        ("history --model register HISTORY --memory 1M", 2, "the memory limit was reached while reading"),
    ]);
}

#[test]
#[rustfmt::skip]
fn limit_that_is_not_reached_changes_no_verdict() {
    assert_table(&[
        ("check small two_calls beacons --timeout 600 --memory 100G", 0, "PASS"),
        ("check small two_calls beacons --max-states 100000", 0, "PASS"),
        ("simulate small --timeout 600", 3, "10,000 walks"),
        ("simulate two_calls --walks 20 --timeout 600", 3, "20 walks"),
    ]);
}

#[test]
fn state_limit_does_not_turn_off_the_walks() {
    command(&models(), "check wraps --max-states 1000", 1);

    let correct = [model("type", data_type(CORRECT))];
    let text = command(&correct, "check --max-states 1000", 3);
    assert_contains(&text, "the state limit ended the search with operations=");
}

#[test]
fn command_takes_the_walks_of_a_data_type_with_operations() {
    let late_bug = Settings {
        modulus: 5,
        ..CORRECT
    };
    let models = |settings, walks| {
        [model(
            "type",
            data_type(settings).operations(2).walks(walks),
        )]
    };
    command(&models(late_bug, 0), "check", 0);
    command(&models(late_bug, 100), "check", 1);
    command(&models(late_bug, 100), "check --bound replicas=3", 1);
    let text = command(&models(CORRECT, 100), "check", 0);
    assert_contains(&text, "sampled: 100 random walks");
}

#[test]
fn check_says_if_its_method_or_backend_takes_no_walks() {
    for arguments in [
        "wraps --disk 1M",
        "wraps --workers 2",
        "walks --disk 1M",
        "provable --method pairs",
    ] {
        let text = command(&models(), &format!("check {arguments}"), 0);
        assert_contains(&text, "no larger searches or random walks");
    }
    let bounded = command(&models(), "check two_calls --disk 1M", 0);
    assert!(!bounded.contains("no larger searches"), "{bounded}");
}

#[test]
fn variant_that_a_cut_check_misses_is_inconclusive() {
    let correct = data_type(CORRECT).operations(2);
    let models = [model("type", correct).variant("slow", &["counter"], data_type(SLOW))];
    let arguments = format!("check type@slow --timeout {}", TIMEOUT.as_secs());
    assert_contains(&command(&models, &arguments, 3), "cut short: ");
}

#[test]
fn mistake_in_a_later_model_is_reported_under_a_timeout() {
    let large = queue(100_000, 2).always("true", |_, _| true);
    let twice = queue(2, 2)
        .always("p", |_, _| true)
        .always("p", |_, _| true);
    let models = [model("large", large), model("twice", twice)];
    let text = command(&models, "check --timeout 600 --threads 1", 2);
    assert_contains(&text, "two properties are named `p`");
}

#[test]
fn rerun_is_inconclusive_if_the_timeout_leaves_no_time_for_a_new_walk() {
    let models = |delay, max: i64| {
        let scenario = Scenario::without_faults().nodes(2).calls(20);
        let nodes = Nodes::<Counter>::cloned(scenario).config(Settings { delay, ..CORRECT });
        let nodes = nodes.invariant("small", move |views| views[0] <= Some(max));
        [model("nodes", nodes.check())]
    };
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().display();
    let simulate = format!("simulate nodes --out {path}");
    command(&models(Duration::ZERO, 0), &simulate, 1);

    // The saved steps have one call, so only a new walk is slow.
    let rerun = format!("rerun --expect holds {path} --timeout");
    command(&models(Duration::ZERO, 20), &format!("{rerun} 600"), 0);
    let slow = models(TIMEOUT / 4, 20);
    let text = command(&slow, &format!("{rerun} {}", TIMEOUT.as_secs()), 3);
    assert_contains(&text, "a limit has ended it after 0 of 1 walks");
}

#[test]
fn reports_list_the_cuts() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("junit.xml");
    let arguments = format!(
        "check walks --timeout 1 --format json --junit {}",
        file.display()
    );
    let document: serde_json::Value =
        serde_json::from_str(&command(&models(), &arguments, 3)).unwrap();
    let cut = document["runs"][0]["cuts"][0].as_str().unwrap();
    assert_contains(
        &fs::read_to_string(file).unwrap(),
        &format!("cut short: {cut}"),
    );
}

#[test]
fn check_in_the_library_does_not_hold_after_a_cut() {
    let check = || Check::from(data_type(SLOW));
    let limits: [fn(Check<_>) -> Check<_>; 2] = [
        |check| check.timeout(TIMEOUT),
        |check| check.max_states(1000).timeout(TIMEOUT),
    ];
    for limit in limits {
        let checked = limit(check()).run();
        assert!(!checked.holds() && !checked.cuts().is_empty(), "{checked}");
        assert_contains(&checked.to_string(), "cut short: ");
    }

    let shallow = Check::from(data_type(CORRECT)).max_depth(8).run();
    assert!(!shallow.holds(), "{shallow}");
    assert_contains(
        &shallow.to_string(),
        "the depth limit ended the search with",
    );

    for convergence in [
        data_type(SLOW).timeout(TIMEOUT),
        data_type(CORRECT).max_states(1000).walks(10),
    ] {
        let report = convergence.run();
        assert_eq!(report.verdict(), Verdict::Unknown, "{report}");
        assert_contains(&report.to_string(), "cut short: ");
    }
}
