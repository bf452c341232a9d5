//! Tests that the sequence diagrams of the built-in models agree with their steps.

mod agreement;

use concord::models::{SYSTEMS, walks};
use concord_checker::registry::{Budget, Subject};
use concord_search::counterexample::explanation::Explanation;
use concord_search::model::MarkKind;

use self::agreement::{disagreements, random_walk};
use crate::runs::{check, limits};

fn models() -> impl Iterator<Item = Box<dyn Subject>> {
    crate::models().chain(SYSTEMS.iter().filter_map(walks).map(Into::into))
}

#[test]
fn drawings_of_counterexamples_agree_with_their_steps() {
    for (checked, found) in crate::counterexamples() {
        let drawing = checked.subject.explain(found).expect("it replays");
        let wrong = disagreements(&found.steps, &drawing);
        assert!(wrong.is_empty(), "{}: {wrong:#?}", found.file_name());
    }
}

/// A user's question or a new bug can have any path as its counterexample.
#[test]
fn drawings_of_random_paths_agree_with_their_steps() {
    let first = common::seed();
    for subject in models() {
        let model = subject.state_space(None, Budget::Quick);
        let model = model.expect("it is a model").guarded();
        for offset in 0..common::sized(1, 3) {
            let seed = first.wrapping_add(offset);
            let walk = random_walk(&model, seed, common::sized(8, 30));
            let wrong = disagreements(&walk.steps, &walk.explanation);
            let name = subject.name();
            assert!(wrong.is_empty(), "{name}, seed {seed}: {wrong:#?}");
        }
    }
}

/// Returns the texts of the steps and the drawing of each counterexample of a variant.
fn drawings(model: &str, variant: &str) -> Vec<(Vec<String>, Explanation)> {
    let subject = models().find(|subject| subject.name() == model).unwrap();
    let run = check(&*subject, Some(variant), &limits(1));
    assert!(!run.counterexamples.is_empty(), "{model}@{variant}");
    let drawn = run.counterexamples.iter().map(|found| {
        let texts = found.steps.iter().map(|step| step.text.clone());
        (texts.collect(), subject.explain(found).unwrap())
    });
    drawn.collect()
}

#[test]
fn a_lost_delivery_begins_at_the_step_that_sent_it() {
    for (_, drawing) in drawings("pullsync/uploaders", "partial_sealed") {
        let mut marks = drawing.steps.iter().flat_map(|step| &step.marks);
        let lost = marks.find(|mark| mark.kind == MarkKind::Lost).unwrap();
        assert!(lost.text.as_ref().unwrap().contains("delivery"), "{lost:?}");
        assert!(lost.sent.is_some_and(|sent| sent > 0), "{lost:?}");
    }
}

#[test]
fn a_broadcaster_shows_its_queue_at_each_step() {
    for (texts, drawing) in drawings("broadcast/capacity_three", "dropped_with_room") {
        let queues = drawing.views.iter().map(|views| {
            let queue = views.iter().find(|(name, _)| name == "queue");
            &queue.expect("the queue has a view").1
        });
        let mut queues = Vec::from_iter(queues);
        assert_eq!(queues.len(), texts.len() + 1);
        queues.dedup();
        assert!(queues.len() > 2, "{queues:?}");
    }
}

#[test]
fn a_catalog_writes_to_its_store_when_it_commits() {
    for (texts, drawing) in drawings("catalog/saves", "timestamp_before_write") {
        for (text, step) in texts.iter().zip(&drawing.steps) {
            let writes = step.marks.iter().filter(|it| it.kind == MarkKind::Write);
            let lanes = Vec::from_iter(writes.map(|mark| &*mark.lane));
            let expected: &[&str] = if text.contains(" commits ") {
                &["store"]
            } else {
                &[]
            };
            assert_eq!(lanes, expected, "{text}");
        }
    }
}
