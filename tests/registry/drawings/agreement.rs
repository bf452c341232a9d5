//! Compares the events of a drawing with the texts of its steps, and with the nodes that its views show running.

use std::collections::BTreeSet;

use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Step;
use concord_search::counterexample::walk::{Walk, walk};
use concord_search::model::{Description, Mark, MarkKind};

/// Returns each way in which a drawing contradicts its steps.
pub(crate) fn disagreements(steps: &[Step], drawing: &Explanation) -> Vec<String> {
    let is_lane = |name: &str| drawing.lanes.iter().any(|lane| lane.name == name);
    let view = |row: usize, lane: &str| {
        let mut views = drawing.views.get(row)?.iter();
        views.find_map(|(name, view)| (name == lane).then_some(view))
    };
    let is_node = |lane: &str| (0..=steps.len()).any(|row| view(row, lane).is_some());
    let involves = |row: usize, lane: &str| {
        let mut marks = drawing.steps[row - 1].marks.iter();
        marks.any(|mark| mark.lane == lane || mark.from.as_deref() == Some(lane))
    };
    let running = drawing.lanes.iter().filter(|lane| lane.runs);
    let mut running = BTreeSet::from_iter(running.map(|lane| &*lane.name));
    let mut found = Vec::new();
    for (row, (step, explained)) in (1..).zip(steps.iter().zip(&drawing.steps)) {
        let mut expect = |holds: bool, otherwise: &str| {
            if !holds {
                found.push(format!("step {row} ({}): {otherwise}", step.text));
            }
        };
        let words = Vec::from_iter(step.text.split([' ', ',', ':', '\'']));
        if is_lane(words[0]) {
            expect(involves(row, words[0]), "its subject's lane is empty");
        }
        let has = |kind| explained.marks.iter().any(|mark| mark.kind == kind);
        if words.get(1) == Some(&"crashes") {
            expect(has(MarkKind::Crash), "no crash is drawn");
        }
        for mark in &explained.marks {
            let Mark { kind, lane, .. } = mark;
            match kind {
                MarkKind::Start => expect(running.insert(lane), "a running node starts"),
                MarkKind::Stop | MarkKind::Crash => {
                    expect(running.remove(&**lane), "a stopped node stops");
                }
                // A disk can fail while its node is down.
                MarkKind::Lost | MarkKind::Fault => {}
                _ => expect(running.contains(&**lane), "a stopped node acts"),
            }
            let Some(sender) = &mark.from else { continue };
            let label = mark.text.as_deref().unwrap_or_default();
            expect(!label.is_empty(), "an arrow has no label");
            match mark.sent {
                Some(0) => {}
                Some(sent) if sent < row => {
                    expect(involves(sent, sender), "an arrow begins at another's step");
                }
                Some(sent) => expect(sent == row, "an arrow begins after its end"),
                None => expect(running.contains(&**sender), "a stopped node sends"),
            }
        }
        for lane in drawing.lanes.iter().map(|lane| &*lane.name) {
            if is_node(lane) {
                let (before, after) = (view(row - 1, lane), view(row, lane));
                let why = format!("{lane} changes without an event");
                expect(before == after || involves(row, lane), &why);
                let why = format!("the lane of {lane} misstates whether it runs");
                expect(running.contains(lane) == after.is_some(), &why);
            }
        }
    }
    found
}

/// Returns a random path of at most `length` steps. Each step first draws a kind, so that rare kinds occur.
pub(crate) fn random_walk(model: &Description<'_>, seed: u64, length: usize) -> Walk {
    let mut state = seed;
    let mut draw = |below: usize| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % below
    };
    let mut initial = model.initial();
    let beginning = draw(initial.len());
    let mut current = initial.swap_remove(beginning);
    let mut actions = Vec::new();
    for _ in 0..length {
        let mut enabled = Vec::from_iter(model.enabled(&current));
        let kinds = enabled.iter().map(|(action, _)| model.kind(action));
        let kinds = Vec::from_iter(BTreeSet::from_iter(kinds));
        if kinds.is_empty() {
            break;
        }
        let kind = kinds[draw(kinds.len())];
        enabled.retain(|(action, _)| model.kind(action) == kind);
        let (action, next) = enabled.swap_remove(draw(enabled.len()));
        actions.push(model.encode(&action, false));
        current = next;
    }
    walk(model, beginning, &actions).expect("the actions are enabled")
}
