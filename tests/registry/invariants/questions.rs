//! Liveness, quantities, shared witnesses and the weakest assumptions.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use concord::advanced::Named;
use concord::cli::{Console, command_with};
use concord::models::invariants::{self, Broadcast, Counter, Event, Invariants, View};
use concord_checker::engine::Judgement;
use concord_checker::registry::Subject as _;
use concord_search::counterexample::rerun::RerunKind;
use concord_search::model::Verdict;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::{increments, is_monotonic, search, verdict, walk};
use crate::runs::replay;

fn agree(view: &View<Counter>) -> bool {
    view.running()
        .all(|one| view.running().all(|other| one.values == other.values))
}

/// Returns a counter whose search has one call, and takes no step out of order.
fn small_counter() -> Invariants<Counter> {
    increments().bound("calls", 1).bound("preemptions", 0)
}

/// Returns a broadcaster whose search has one consumer and no publisher.
fn small_broadcast() -> Invariants<Broadcast> {
    invariants::broadcast()
        .bound("consumers", 1)
        .bound("publishers", 0)
}

/// Runs a program's command, and returns its exit code and its output.
fn command(models: [Named; 2], arguments: &str) -> (u8, String) {
    let mut output = anstream::StripStream::new(Vec::new());
    let mut console = Console {
        input: &mut std::io::empty(),
        output: &mut output,
        errors: &mut std::io::sink(),
        width: None,
        interrupt: Default::default(),
        owns_process: false,
    };
    let arguments = ["questions"].into_iter().chain(arguments.split(' '));
    let code = command_with(models, arguments.map(Into::into), &mut console);
    (
        code,
        String::from_utf8(output.into_inner()).expect("it is text"),
    )
}

#[test]
fn counters_agree_after_a_lost_disk_or_a_death_but_not_across_a_cut() {
    let counter = small_counter().eventually_always("agree", agree);
    let [holding, _] = counter
        .clone()
        .bound("replicas", 3)
        .bound("crashes", 0)
        .bound("deaths", 1)
        .models();
    let run = search(&holding, 50_000);
    assert_eq!(run.judgement(), Judgement::Pass);
    let restrictions = &run.assurance.expect("it was searched").restrictions;
    assert!(
        restrictions
            .iter()
            .any(|it| it.to_string().contains("weak fairness of each start"))
    );

    let [searched, walked] = counter
        .only_faults([Event::NetworkFault])
        .bound("cuts", 1)
        .models();
    for (run, model) in [
        (search(&searched, 5_000), &searched),
        (walk(&walked, 100), &walked),
    ] {
        let found = &run.counterexamples[0];
        assert_eq!(replay(model, found).kind, RerunKind::Confirmed);
        let cause = model.explain(found).expect("it replays").cause;
        assert!(cause.ends_with("cannot all reach each other"), "{cause}");
    }
}

#[test]
fn connected_counters_read_what_their_disks_have() {
    let counter = increments().eventually_always("exact", |view| {
        let on_disks = |key| {
            view.nodes
                .iter()
                .map(|node| node.stored[key].increments)
                .sum::<u128>()
        };
        let mut values = view
            .running()
            .filter(|node| !node.is_repairing)
            .flat_map(|node| &node.values);
        !view.is_connected() || values.all(|(key, value)| u128::from(*value) == on_disks(key))
    });
    let run = walk(&counter.models()[1], common::sized(4, 60));
    assert_eq!(run.counterexamples, []);
    assert_eq!(run.sampled.expect("it has liveness").undecided, 0);
}

#[test]
fn acknowledged_count_spreads_unless_its_disk_is_lost() {
    let spreads = |counter: Invariants<Counter>| {
        let counter = counter.bound("preemptions", 1).leads_to(
            "spreads",
            |view| view.nodes[0].acknowledged_calls() > 0,
            |view| view.nodes[1].values["k"] > 0,
        );
        verdict(&search(&counter.models()[0], 50_000), "spreads")
    };
    assert_eq!(
        spreads(small_counter().without(Event::DiskLoss)),
        Verdict::Holds
    );
    assert_eq!(
        spreads(small_counter().without(Event::Crash)),
        Verdict::Violated
    );
}

#[test]
fn goal_of_liveness_cannot_read_the_previous_view() {
    let [searched, _] = small_counter()
        .eventually_always("monotonic", is_monotonic)
        .models();
    let run = search(&searched, 100);
    let text = format!("{:?} {:?}", run.error, run.properties);
    assert!(text.contains("cannot read the previous view"), "{text}");
}

#[test]
fn maximum_is_exact_only_after_a_complete_search_and_its_execution_replays() {
    let [searched, walked] = small_broadcast()
        .maximize("dropped", |view| view.nodes[0].dropped)
        .models();
    let complete = search(&searched, 100_000);
    assert_eq!(
        (complete.maxima[0].value, complete.maxima[0].is_exact),
        (2, true)
    );
    assert_eq!(complete.judgement(), Judgement::Pass);
    assert!(!search(&searched, 20).maxima[0].is_exact);

    let sampled = walk(&walked, 5);
    assert!(sampled.maxima[0].value > 0 && !sampled.maxima[0].is_exact);
    for (run, model) in [(complete, searched), (sampled, walked)] {
        let saved = run.maxima[0].execution.as_ref().expect("it is reached");
        assert_eq!(
            replay(&model, &saved.counterexample).kind,
            RerunKind::Confirmed
        );
        let cause = &saved.explanation.as_ref().expect("it replays").cause;
        assert!(
            cause.contains(&format!("dropped {}", run.maxima[0].value)),
            "{cause}"
        );
    }
}

#[test]
fn command_prints_a_maximum_and_checks_a_limit_on_it() {
    let models = || {
        small_broadcast()
            .maximize("dropped", |view| view.nodes[0].dropped)
            .models()
    };
    let (code, output) = command(models(), "check broadcast/search");
    assert_eq!(code, 0, "{output}");
    assert!(
        output.contains("the maximum of dropped is 2 (exact within the bounds)\n  reached in "),
        "{output}"
    );
    assert_eq!(
        command(models(), "check broadcast/search --bound below=3").0,
        0
    );
    assert_eq!(
        command(models(), "check broadcast/search --bound below=2").0,
        1
    );
    assert_eq!(command(models(), "check broadcast/search --disk 1G").0, 2);
}

#[test]
fn name_of_the_subject_selects_both_models() {
    let (code, output) = command(
        small_broadcast().always("true", |_| true).models(),
        "list broadcast",
    );
    assert!(
        code == 0 && output.contains("broadcast/search") && output.contains("broadcast/walks"),
        "{output}"
    );
}

#[test]
fn counterexample_opens_with_the_users_explanation() {
    let counter = small_counter().always("zero", |view| view.nodes[0].values["k"] == 0);
    let [searched, _] = counter
        .explains(|view| format!("a reads {}", view.nodes[0].values["k"]))
        .models();
    let found = &search(&searched, 100).counterexamples[0];
    assert_eq!(found.steps[0].text, "a increments /k by 1, and commits");
    let cause = searched.explain(found).expect("it replays").cause;
    assert!(cause.starts_with("a reads 1\n"), "{cause}");
}

#[test]
fn witness_needs_only_one_model() {
    let judgement = |capacity| {
        let broadcast = small_broadcast()
            .bound("threads", 2)
            .sometimes("full", move |view| view.nodes[0].waiting.len() == capacity);
        search(&broadcast.models()[0], 1_000_000).judgement()
    };
    // The search's queue holds two messages, and that of the walks up to five.
    assert_eq!(judgement(4), Judgement::Pass);
    assert_eq!(judgement(6), Judgement::Fail);
}

#[test]
fn violation_that_the_partner_of_a_model_finds_fails_its_check() {
    let mut random = ChaCha8Rng::seed_from_u64(fuzzer::seed());
    for _ in 0..3 {
        // The search's queue holds two messages, so only the walks reach the witness and violate the invariant.
        let witness = random.random_range(3..=4);
        let limit = random.random_range(3..=4);
        let broadcast = small_broadcast()
            .sometimes("long", move |view| view.nodes[0].waiting.len() == witness)
            .always("short", move |view| view.nodes[0].waiting.len() < limit);
        let [searched, walked] = broadcast.models();
        let run = search(&searched, 1_000_000);
        assert_eq!(verdict(&run, "short"), Verdict::Violated);
        let found = &run.counterexamples[0];
        assert_eq!(replay(&walked, found).kind, RerunKind::Confirmed);
        assert!(searched.explain(found).is_some());
        let (code, output) = command(broadcast.models(), "check broadcast/search");
        assert_eq!(code, 1, "{output}");
    }
}

#[test]
fn command_takes_the_walks_of_a_question_once() {
    let evaluations = |names: &str| {
        let count = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&count);
        let broadcast = small_broadcast().bound("threads", 2);
        let broadcast = broadcast.sometimes("long", move |view| {
            let is_long = view.nodes[0].waiting.len() == 4;
            counted.fetch_add(is_long.into(), Ordering::Relaxed);
            is_long
        });
        let (code, output) = command(broadcast.models(), &format!("check {names} --threads 1"));
        assert_eq!(code, 0, "{output}");
        count.load(Ordering::Relaxed)
    };
    assert_eq!(evaluations("broadcast"), evaluations("broadcast/walks"));
}

#[test]
#[ignore = "long"]
fn table_has_the_minimal_sets_of_faults_with_their_counterexamples_at_full_size() {
    let counter = small_counter()
        .only_faults([Event::Shutdown, Event::Crash, Event::DiskLoss])
        .bound("replicas", 2)
        .always("monotonic", is_monotonic)
        .always("one_kind_of_stop", |view| {
            view.count(Event::Shutdown) == 0 || view.count(Event::Crash) == 0
        });
    let table = counter.weakest();
    let minimal = |index: usize| {
        Vec::from_iter(
            table.properties[index]
                .minimal()
                .map(|row| row.faults.clone()),
        )
    };
    assert_eq!(minimal(0), [[Event::DiskLoss]]);
    assert_eq!(minimal(1), [[Event::Shutdown, Event::Crash]]);
    assert_eq!(table.properties[0].rows[0].searched[0].nodes, 2);
    for row in table
        .properties
        .iter()
        .flat_map(|property| property.minimal())
    {
        let found = &row
            .counterexample
            .as_ref()
            .expect("it is violated")
            .counterexample;
        let model = counter
            .models()
            .into_iter()
            .find(|it| it.name() == found.model);
        assert_eq!(
            replay(&model.expect("it is one of the two"), found).kind,
            RerunKind::Confirmed
        );
    }
    assert!(
        table.to_string().contains("broken by: Shutdown + Crash\n"),
        "{table}"
    );
    let data = serde_json::to_value(&table).expect("it has a JSON form");
    assert_eq!(
        data["properties"][0]["rows"][3]["faults"],
        serde_json::json!(["DiskLoss"])
    );
}
