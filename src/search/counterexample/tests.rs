use serde_json::json;

use super::explanation::Saved;
use super::sequence::Sequence;
use super::text::{States, tell};

/// Returns a saved counterexample in which each step is a message to the next of `lanes` nodes.
fn file(steps: usize, lanes: usize, text: &str, cycle_start: Option<usize>) -> Vec<u8> {
    let node = |at: usize| format!("node {}", at % lanes);
    let step = json!({"action": {"send": 1}, "text": text, "state": "00"});
    let explained = (0..steps).map(|at| {
        let mark = json!({"kind": "message", "from": node(at), "lane": node(at + 1), "sent": at, "text": "m"});
        json!({"change": {"seen": [at], "leader": null}, "marks": [mark]})
    });
    let lanes = (0..lanes).map(|at| json!({"name": node(at), "runs": true}));
    let file = json!({
        "schema": "concord.counterexample/1", "system": "s", "model": "s/m", "variant": "correct", "bounds": {},
        "property": "safe", "kind": "always", "fairness": null, "init": "00",
        "steps": vec![step; steps], "cycle_start": cycle_start,
        "explanation": {"lanes": Vec::from_iter(lanes), "start": {"leader": 1}, "steps": Vec::from_iter(explained)},
    });
    file.to_string().into_bytes()
}

fn mermaid(file: &[u8]) -> String {
    let saved = Saved::read(file).unwrap();
    let text = Sequence::of(&saved.counterexample, &saved.explanation.unwrap()).to_mermaid();
    assert!(text.len() <= 50_000, "{} bytes", text.len());
    text
}

/// Returns the numbers of the steps that are drawn or declared as left out, in order.
fn accounted(mermaid: &str) -> Vec<usize> {
    let texts = mermaid.lines().filter_map(|line| line.split_once(": "));
    let ranges = texts.filter_map(|(_, text)| match text.split(' ').collect::<Vec<_>>()[..] {
        ["steps", first, "to", last, ..] => Some(first.parse().ok()?..=last.parse().ok()?),
        _ => text.split_once('.')?.0.parse().ok().map(|step| step..=step),
    });
    ranges.flatten().collect()
}

#[test]
fn a_long_sequence_keeps_both_ends_and_names_the_omitted_steps() {
    let text = "ü<".repeat(20);
    for cycle_start in [None, Some(0), Some(3), Some(400), Some(799)] {
        let text = mermaid(&file(800, 3, &text, cycle_start));
        assert!(text.len() > 49_000, "{} bytes", text.len());
        assert_eq!(accounted(&text), Vec::from_iter(1..=800));
        assert!(text.contains(": 1. ") && text.contains(": 800. "));
        let before_loop = text.split_once("  loop ").map(|(before, _)| before);
        assert_eq!(before_loop.map(|it| accounted(it).len()), cycle_start);
        assert_eq!(text.contains("\n  end\n"), cycle_start.is_some());
        assert!(text.ends_with("violates safe\n"));
    }
}

#[test]
fn long_labels_and_idle_participants_do_not_displace_steps() {
    let text = mermaid(&file(2, 2, &"#".repeat(60_000), None));
    assert_eq!(text.matches("#35;…\n").count(), 2, "{text}");
    let text = mermaid(&file(2, 3_000, "send", None));
    assert!(
        text.contains("2997 of 3000 participants left out"),
        "{text}"
    );
    assert!(text.contains("p1->>p2: 2. send"), "{text}");
}

#[test]
fn fuzz_saved_counterexamples() {
    fuzzer::Fuzzer::new([file(2, 2, "send é", Some(1))]).run(|bytes| {
        let Ok(saved) = Saved::read(bytes) else {
            return false;
        };
        let encoded = serde_json::to_vec(&saved).unwrap();
        let (found, explanation) = (saved.counterexample, saved.explanation.unwrap_or_default());
        assert!(Saved::read(&encoded).is_ok());
        let _ = tell(&found, Some(&explanation), States::Changes);
        let sequence = Sequence::of(&found, &explanation);
        let text = sequence.to_mermaid();
        assert_eq!(text.contains("\n  loop "), text.contains("\n  end\n"));
        sequence.to_svg().ends_with("</svg>\n")
    });
}
