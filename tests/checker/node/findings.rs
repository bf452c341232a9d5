//! No method skips a property silently, and no limit loses a finding.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use std::{fs, thread};

use concord_checker::Check;
use concord_checker::engine::{Run, Walks};
use concord_checker::registry::{Budget, Subject as _, model};
use concord_node::{Context, Model, Node, Nodes, Scenario};
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::invalid::abort_check;
use concord_search::limits::{Limits, Notice, Observer, Progress, Stop};
use concord_search::model::Verdict;
use concord_search::proof::Method;

use crate::command;

/// A node that announces each letter once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Announcer(Vec<char>);

impl Node for Announcer {
    type Call = String;
    type Reply = ();
    type Message = char;
    type Timer = ();
    type View = Vec<char>;

    fn start(_: &mut Context<Self>) -> Self {
        Announcer::default()
    }

    fn call(&mut self, id: u32, text: String, context: &mut Context<Self>) {
        let letter = text.chars().next().unwrap();
        self.receive(context.node(), letter, context);
        context.broadcast(letter);
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, letter: char, _: &mut Context<Self>) {
        self.0.push(letter);
        self.0.sort_unstable();
    }

    fn ops(&self) -> Vec<String> {
        vec!["x".to_owned()]
    }

    fn view(&self) -> Vec<char> {
        self.0.clone()
    }
}

fn lossy_announcers() -> Check<Model> {
    let scenario = Scenario::without_faults().clients([["x"], ["y"]]).losses(1);
    Nodes::<Announcer>::cloned(scenario).check()
}

#[test]
fn added_invariant_leaves_liveness_checked_in_walks() {
    let checked = lossy_announcers()
        .always("true", |_, _| true)
        .simulate(Walks::mixed(1, 200));
    assert_eq!(checked.verdict("converges"), Verdict::Violated, "{checked}");
}

#[test]
fn walks_that_keep_going_report_added_and_built_in_properties() {
    let check = || {
        lossy_announcers()
            .always("silent", |model, state| model.nothing_in_flight(state))
            .sometimes("done", |model, state| model.clients_done(state))
    };
    let checked = check().simulate(Walks::mixed(1, 200).keep_going(true));
    for (property, verdict) in [
        ("silent", Verdict::Violated),
        ("converges", Verdict::Violated),
        ("done", Verdict::Reached),
    ] {
        assert_eq!(checked.verdict(property), verdict, "{checked}");
    }
    let output = command(
        vec![model("lossy", check())],
        "simulate lossy --walks 200 --keep-going",
        1,
    );
    assert!(
        output.contains("silent is violated") && output.contains("converges is violated"),
        "{output}"
    );
}

#[test]
fn walks_check_an_added_liveness_property() {
    let check = Nodes::<Announcer>::cloned(Scenario::without_faults().calls(1)).check();
    let walked = check
        .eventually("never", |_, _| false)
        .simulate(Walks::mixed(1, 20));
    assert_eq!(walked.verdict("never"), Verdict::Violated, "{walked}");
}

#[test]
#[ignore = "long"]
fn findings_name_the_methods_that_checked_each_property_at_full_size() {
    let open = || Nodes::<Announcer>::cloned(Scenario::without_faults()).check();
    let searched = open()
        .always("added", |_, _| true)
        .eventually("live", |_, _| true)
        .run();
    searched.assert_holds();
    assert_eq!(searched.checked_by("converges"), ["bfs", "simulation"]);
    assert_eq!(searched.checked_by("added"), ["bfs", "simulation"]);
    assert_eq!(searched.checked_by("live"), ["bfs", "simulation"]);

    let bounded = Nodes::<Announcer>::cloned(Scenario::without_faults().calls(0));
    let proved = bounded.check().method(Method::Pairs).run();
    assert_eq!(proved.checked_by("converges"), ["pairs"], "{proved}");

    let check = open()
        .always("safe", |_, _| true)
        .eventually("live", |_, _| true);
    let walked = check.simulate(Walks::mixed(1, 3));
    assert_eq!(walked.checked_by("safe"), ["simulation"]);
    assert!(walked.checked_by("live").is_empty());
}

#[test]
fn walks_do_not_mistake_an_added_property_for_a_built_in_one_of_that_name() {
    let scenario = Scenario::without_faults().clients([["x"], ["y"]]).losses(1);
    let check = Nodes::<Announcer>::cloned(scenario.converges(false)).check();
    let walked = check
        .eventually("converges", |_, _| true)
        .simulate(Walks::mixed(1, 200));
    assert_eq!(walked.verdict("converges"), Verdict::Unknown, "{walked}");
}

#[test]
fn walks_give_fresh_letters_as_the_search_does_if_a_node_has_no_calls() {
    let calls: [&[&str]; 3] = [&[], &["$fresh"], &["$fresh"]];
    let nodes =
        || Nodes::<Announcer>::cloned(Scenario::without_faults().clients(calls).expect(["a", "b"]));
    nodes().run().assert_holds();
    let walked = nodes().simulate(Walks::mixed(1, 20));
    assert_eq!(
        walked.verdict("expected_value"),
        Verdict::Unknown,
        "{walked}"
    );
}

/// A node whose twelfth call fails. The configuration runs after each such failure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Fragile(u8);

type OnFailure = Box<dyn Fn() + Send + Sync>;

impl Node for Fragile {
    type Call = u8;
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = ();

    fn start(_: &mut Context<Self>) -> Self {
        Fragile::default()
    }

    fn call(&mut self, id: u32, _: u8, context: &mut Context<Self>) {
        self.0 += 1;
        if self.0 == 12 {
            context.config::<OnFailure>()();
        }
        context.assert(self.0 < 12, "the twelfth call fails");
        context.reply(id, ());
    }

    fn ops(&self) -> Vec<u8> {
        vec![1, 2]
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn view(&self) {}
}

/// Returns a check that calls `on_failure` with the number of each failure. The walk and its audit are the first two.
fn fragile(on_failure: impl Fn(u64) + Send + Sync + 'static) -> Check<Model> {
    let failures = AtomicU64::new(0);
    let count: OnFailure =
        Box::new(move || on_failure(failures.fetch_add(1, Ordering::Relaxed) + 1));
    Nodes::<Fragile>::cloned(Scenario::without_faults().nodes(3))
        .config(count)
        .check()
}

fn simulate(check: Check<Model>, limits: &Limits, observer: &dyn Observer) -> Run {
    let walks = Walks::new(1, 1, 300);
    model("fragile", check)
        .simulate(None, Budget::Quick, walks, limits, observer)
        .unwrap()
}

fn steps(simulated: &Run) -> usize {
    simulated.findings[0].counterexample.steps.len()
}

#[test]
fn interrupt_ends_the_shrinking_and_keeps_the_finding() {
    let shortest = steps(&simulate(fragile(|_| ()), &Limits::default(), &()));
    assert_eq!(shortest, 12);
    // During the audit, and during the first attempt.
    for failure in [2, 3] {
        let interrupt = Arc::new(AtomicBool::new(false));
        let limits = Limits {
            interrupt: Some(Arc::clone(&interrupt)),
            ..Limits::default()
        };
        let check =
            fragile(move |number| _ = interrupt.fetch_or(number == failure, Ordering::Relaxed));
        let simulated = simulate(check, &limits, &());
        assert_eq!(simulated.stop, Some(Stop::Interrupt));
        assert!(steps(&simulated) > shortest);
    }
}

#[test]
fn error_in_an_attempt_ends_the_shrinking_and_keeps_the_finding() {
    let check = fragile(|number| {
        if number == 3 {
            abort_check("the node has exited");
        }
    });
    let output = command(
        vec![model("fragile", check)],
        "simulate fragile --walks 1 --depth 300",
        1,
    );
    assert!(
        output.contains("the shrinking has ended early: the node has exited"),
        "{output}"
    );
    assert!(output.contains("assertions is violated"), "{output}");
}

#[test]
fn timeout_ends_the_shrinking_and_keeps_the_finding() {
    let timeout = Duration::from_secs(3);
    let check = fragile(move |number| {
        if number == 3 {
            thread::sleep(timeout);
        }
    });
    let limits = Limits {
        timeout: Some(timeout),
        ..Limits::default()
    };
    assert!(steps(&simulate(check, &limits, &())) > 12);
}

#[test]
fn finding_is_saved_while_it_is_being_shrunk_and_then_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("fragile-correct-assertions.json");
    let awaited = file.clone();
    // The first attempt ends only once the file exists.
    let check = fragile(move |number| {
        for _ in 0..600 {
            if number == 3 && !awaited.exists() {
                thread::sleep(Duration::from_millis(100));
            }
        }
    });
    let arguments = format!(
        "simulate fragile --walks 1 --depth 300 --out {}",
        folder.path().display()
    );
    let output = command(vec![model("fragile", check)], &arguments, 1);
    assert!(
        output.contains("the twelfth call fails); shrinking it, and saved it in"),
        "{output}"
    );
    let saved = Saved::read(&fs::read(file).unwrap()).unwrap();
    assert_eq!(saved.counterexample.steps.len(), 12);
}

/// Returns a check whose invariant `few` fails at a node's third letter, and which calls `later` at its sixth.
fn overflowing(later: impl Fn() + Send + Sync + 'static) -> Check<Model> {
    let letters = |views: &[Option<Vec<char>>]| views.iter().flatten().map(Vec::len).max();
    Nodes::<Announcer>::cloned(Scenario::without_faults().nodes(1).calls(8))
        .invariant("few", move |views| letters(views) < Some(3))
        .invariant("later", move |views| {
            if letters(views) == Some(6) {
                later();
            }
            true
        })
        .check()
}

#[test]
fn walk_keeps_its_violation_if_a_limit_ends_it() {
    let interrupt = Arc::new(AtomicBool::new(false));
    let limits = Limits {
        interrupt: Some(Arc::clone(&interrupt)),
        ..Limits::default()
    };
    let check = overflowing(move || interrupt.store(true, Ordering::Relaxed));
    let walks = Walks::new(1, 1, 300).keep_going(true);
    let simulated = model("overflowing", check).simulate(None, Budget::Quick, walks, &limits, &());
    let simulated = simulated.unwrap();
    assert_eq!(simulated.stop, Some(Stop::Interrupt));
    assert_eq!(simulated.findings[0].counterexample.property, "few");
}

#[test]
fn later_error_of_the_node_loses_no_violation() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("overflowing-correct-few.json");
    for (arguments, code) in [
        ("simulate overflowing --keep-going", 1),
        ("check --method search", 2),
    ] {
        let check = overflowing(|| abort_check("the node has exited"));
        let arguments = format!("{arguments} --out {}", folder.path().display());
        let output = command(vec![model("overflowing", check)], &arguments, code);
        for part in ["few is violated in", "the node has exited", "call \"x\""] {
            assert!(output.contains(part), "{part}: {output}");
        }
        Saved::read(&fs::read(&file).unwrap()).unwrap();
        fs::remove_file(&file).unwrap();
    }
}

#[test]
fn error_of_a_later_model_hides_no_violation() {
    for (format, expected) in [
        ("human", "converges is violated in"),
        ("json", "has failed"),
    ] {
        let broken = overflowing(|| abort_check("the node has exited"));
        let models = vec![model("lossy", lossy_announcers()), model("other", broken)];
        let output = command(models, &format!("check --threads 1 --format {format}"), 2);
        assert!(output.contains(expected), "{output}");
    }
}

/// Node 0 ticks every 10 ms with a numbered timer, and greets node 1. Node 1 fails 95 ms after its call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Ticker(u32);

impl Node for Ticker {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = String;
    type View = ();

    fn start(context: &mut Context<Self>) -> Self {
        if context.node() == 0 {
            context.set_timer("tick:0".to_owned(), Duration::from_millis(10));
        }
        Ticker::default()
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        context.set_timer("fail".to_owned(), Duration::from_millis(95));
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn timer(&mut self, timer: String, context: &mut Context<Self>) {
        context.assert(timer != "fail", "the time is up");
        self.0 += 1;
        context.send(1, ());
        context.set_timer(format!("tick:{}", self.0), Duration::from_millis(10));
    }

    fn view(&self) {}
}

#[test]
fn timed_walks_shrink_to_the_firings_that_the_time_needs() {
    for seed in 1..=fuzzer::sized(3, 20) {
        let calls: [&[()]; 2] = [&[], &[()]];
        let scenario = Scenario::without_faults().clients(calls).clock_drift(0.0);
        let checked = Nodes::<Ticker>::cloned(scenario).simulate(Walks::mixed(seed, 100));
        // The call, nine ticks and the failure.
        assert_eq!(
            checked.steps("assertions"),
            Some(11),
            "seed {seed}: {checked}"
        );
    }
}

/// A node whose timer stores a new value in each run of the handler, as a clock would.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Stamper(u64);

impl Node for Stamper {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = ();

    fn start(context: &mut Context<Self>) -> Self {
        context.set_timer((), None);
        Stamper::default()
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        self.0 = context
            .config::<AtomicU64>()
            .fetch_add(1, Ordering::Relaxed)
            + 1;
        context.set_timer((), None);
    }

    fn view(&self) {}
}

/// Interrupts a search that has run for long enough to report its progress.
struct Patience(Arc<AtomicBool>);

impl Observer for Patience {
    fn progress(&self, _: &Progress) {}

    fn notice(&self, notice: &Notice) {
        self.0
            .fetch_or(matches!(notice, Notice::Running(_)), Ordering::Relaxed);
    }
}

#[test]
fn endless_search_of_a_nondeterministic_node_ends_by_itself() {
    let nodes =
        Nodes::<Stamper>::cloned(Scenario::without_faults().calls(0)).config(AtomicU64::new(0));
    let patience = Patience(Arc::default());
    let limits = Limits {
        interrupt: Some(Arc::clone(&patience.0)),
        ..Limits::default()
    };
    let outcome = model("stamper", nodes.check()).check(None, Budget::Quick, &limits, &patience);
    assert!(!patience.0.load(Ordering::Relaxed));
    let reason = outcome.error.unwrap();
    assert!(
        reason.contains("depends on a `static` counter or on a clock"),
        "{reason}"
    );
}

#[test]
fn seed_of_a_check_selects_its_walks() {
    let check = Nodes::<Announcer>::cloned(Scenario::without_faults()).check();
    let check = check.seed(7).timeout(Duration::from_millis(500));
    assert_eq!(check.run().sampled().map(|it| it.seed), Some(7));
}

/// Adds the number in each message. If its configuration is true, it sends a zero before the one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Adder(u8);

impl Node for Adder {
    type Call = ();
    type Reply = ();
    type Message = u8;
    type Timer = ();
    type View = ();

    fn start(_: &mut Context<Self>) -> Self {
        Adder::default()
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        if *context.config::<bool>() {
            context.send(1, 0);
        }
        context.send(1, 1);
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, number: u8, context: &mut Context<Self>) {
        self.0 += number;
        context.assert(self.0 < 2, "a message counts twice");
    }

    fn view(&self) {}
}

#[test]
fn rerun_of_a_walk_finds_its_message_behind_a_new_one() {
    let scenario = Scenario::without_faults()
        .nodes(2)
        .clients([[()]])
        .duplicates(1);
    let nodes = |sends_zero: bool| Nodes::<Adder>::cloned(scenario.clone()).config(sends_zero);
    let walked = nodes(false).simulate(Walks::mixed(1, 200));
    let rerun = nodes(true)
        .check()
        .rerun(walked.counterexample("assertions").unwrap());
    assert_eq!(rerun.verdict, RerunVerdict::Confirmed, "{rerun:?}");
}
