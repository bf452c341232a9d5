//! The view shows what clients were told, and an event that is ruled out has no effect.

use concord::advanced::Named;
use concord::models::invariants::{self, Counter, Event, View};
use concord_search::model::Verdict;

use super::{assert_no_violation, increments, is_monotonic, search, verdict, walk};

#[test]
fn crash_loses_no_count_that_a_client_has_read_or_was_told_of() {
    let counter = increments()
        .only_faults([Event::Crash, Event::PowerFailure])
        .always("monotonic", is_monotonic)
        .always("stored", |view| {
            view.nodes.iter().all(|node| {
                node.incremented.iter().all(|(key, requested)| {
                    let stored = node.stored[key].increments;
                    node.acknowledged[key].increments <= stored && stored <= *requested
                })
            })
        });
    assert_no_violation(counter.models());
}

#[test]
fn crash_can_lose_or_keep_an_unanswered_count_in_both_models() {
    let has_unanswered = |view: &View<Counter>, is_stored| {
        let node = &view.nodes[0];
        let stored = node.stored["k"].increments;
        let acknowledged = node.acknowledged["k"].increments;
        !node.is_running()
            && node.incremented["k"] > acknowledged
            && (stored > acknowledged) == is_stored
    };
    let [searched, walked] = increments()
        .only_faults([Event::Crash])
        .sometimes("lost", move |view| has_unanswered(view, false))
        .sometimes("kept", move |view| has_unanswered(view, true))
        .bound("preemptions", 0)
        .bound("replicas", 2)
        .models();
    for run in [search(&searched, 5_000), walk(&walked, 60)] {
        assert_eq!(
            [verdict(&run, "lost"), verdict(&run, "kept")],
            [Verdict::Reached; 2],
            "{}",
            run.model
        );
        assert!(
            run.assurance
                .iter()
                .flat_map(|it| &it.restrictions)
                .all(|it| !it.to_string().contains("reaches"))
        );
    }
}

#[test]
fn only_extreme_amounts_are_refused_and_the_step_says_so() {
    let counter = increments().without_faults().always("accepted", |view| {
        view.nodes.iter().all(|node| node.refused_calls() == 0)
    });
    assert_no_violation(counter.models());

    let [_, extreme] = counter.bound("extremes", 1).bound("replicas", 2).models();
    let run = walk(&extreme, 200);
    let last = run.counterexamples[0].steps.last().expect("it has steps");
    assert!(
        last.text.ends_with(" is refused as an overflow"),
        "{}",
        last.text
    );
}

#[test]
fn engines_get_no_route_of_their_own_without_registrations() {
    let catalog = invariants::catalog()
        .without(Event::Register)
        .only_faults([Event::Crash, Event::StoreError])
        .always("shared", |view| {
            let loaded = || view.running().filter(|node| node.version() > 0);
            let has_one_table = loaded().all(|a| {
                loaded().all(|b| a.version() != b.version() || a.routes().len() == b.routes().len())
            });
            has_one_table
                && view
                    .running()
                    .all(|node| node.version() > 0 || node.routes().len() <= 1)
        });
    assert_no_violation(catalog.models());
}

#[test]
fn catalog_versions_stay_small() {
    let catalog = invariants::catalog().always("small", |view| {
        view.running().all(|node| node.version() < 500)
    });
    assert_no_violation(catalog.models());
}

#[test]
fn every_subject_answers_no_more_calls_than_it_gets() {
    fn check<R>(view: &View<R>, calls: &[Event], per_step: u32) -> bool {
        view.nodes.iter().all(|node| {
            let requested: u32 = calls.iter().map(|call| node.count(*call)).sum();
            node.acknowledged_calls() + node.refused_calls() <= per_step * requested
        })
    }
    fn answers<R>(view: &View<R>) -> bool {
        view.nodes
            .iter()
            .any(|node| node.acknowledged_calls() > 0 && node.size() > 0)
    }
    macro_rules! models {
        ($subject:ident, $($call:ident),+; $per_step:literal) => {
            invariants::$subject()
                .always("bounded", |view| check(view, &[$(Event::$call),+], $per_step))
                .sometimes("answers", answers)
                .models()
        };
    }
    // One step of a counter's walk counts both of its keys.
    let all = [
        models!(counter, Increment, Decrement; 2),
        models!(causal, Broadcast; 1),
        models!(pullsync, Upload, Delete; 1),
        models!(catalog, Save, Split; 1),
    ];
    for [searched, walked] in all {
        for run in [
            search(&searched, 1_000),
            walk(&walked, common::sized(8, 30)),
        ] {
            assert_eq!(run.counterexamples, [], "{}", run.model);
            assert_eq!(verdict(&run, "answers"), Verdict::Reached, "{}", run.model);
        }
    }
}

#[test]
fn each_message_in_flight_was_sent() {
    fn was_sent<R>(view: &View<R>) -> bool {
        (0..view.nodes.len()).all(|node| {
            let own = view
                .in_flight()
                .iter()
                .filter(|message| message.from == node);
            own.count() <= view.nodes[node].sent() as usize
        })
    }
    fn carries<R>(view: &View<R>) -> bool {
        view.in_flight().iter().any(|message| message.items > 0)
    }
    let all: [[Named; 2]; 3] = [
        invariants::counter()
            .without_faults()
            .always("sent", was_sent)
            .sometimes("carries", carries)
            .models(),
        invariants::causal()
            .without_faults()
            .always("sent", was_sent)
            .sometimes("carries", carries)
            .models(),
        invariants::pullsync()
            .without_faults()
            .always("sent", was_sent)
            .sometimes("carries", carries)
            .models(),
    ];
    for [searched, walked] in all {
        for run in [search(&searched, 1_000), walk(&walked, 4)] {
            assert_eq!(run.counterexamples, [], "{}", run.model);
            assert_eq!(verdict(&run, "carries"), Verdict::Reached, "{}", run.model);
        }
    }
}

#[test]
fn fault_of_a_disk_needs_no_crash_before_it() {
    fn is_alone<R>(view: &View<R>) -> bool {
        view.faults() == view.count(Event::DiskLoss)
    }
    fn occurs<R>(view: &View<R>) -> bool {
        view.before_and_after().any(|(before, after)| {
            before.is_running() && after.count(Event::DiskLoss) > before.count(Event::DiskLoss)
        })
    }
    macro_rules! models {
        ($subject:ident) => {
            invariants::$subject()
                .only_faults([Event::DiskLoss])
                .always("alone", is_alone)
                .sometimes("occurs", occurs)
                .models()
        };
    }
    for [searched, walked] in [models!(counter), models!(causal), models!(pullsync)] {
        for run in [search(&searched, 300), walk(&walked, 20)] {
            assert_eq!(run.counterexamples, [], "{}", run.model);
            assert_eq!(verdict(&run, "occurs"), Verdict::Reached, "{}", run.model);
        }
    }
}

#[test]
fn step_and_view_give_a_chunk_one_name() {
    let pullsync = invariants::pullsync().always("empty", |view| view.nodes[0].uploaded.is_empty());
    let [searched, _] = pullsync.models();
    let found = &search(&searched, 300).counterexamples[0];
    assert_eq!(found.steps[0].text, "a receives upload #1");
    let cause = concord_checker::registry::Subject::explain(&searched, found)
        .expect("it replays")
        .cause;
    assert!(cause.starts_with("a: chunks {#1}"), "{cause}");
}
