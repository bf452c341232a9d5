//! Tests that the JSON documents match their schemas, down to the order of fields.

use concord_checker::engine::{Judgement, Report};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::Rerun;
use concord_search::digest::digest;
use serde_json::json;

use super::graph::{Graph, arrow, plain};
use super::line::Line;
use super::{counterexample, run, run_variant, threads};

#[test]
fn report_json_matches_the_schema() {
    let mut outcome = run_variant(&Line::to(30), &["below_three"], &threads(1));
    outcome.seconds = 0.5;
    outcome.states_per_second = 8;
    outcome.peak_bytes = 100;
    let report = Report::new(vec![outcome], 1.5);
    let expected = concat!(
        r#"{"schema":"concord.check/1","verdict":"pass","seconds":1.5,"runs":["#,
        r#"{"system":"fixture","model":"fixture/model","variant":"broken","bounds":{"most":30},"#,
        r#""strategy":"bfs","threads":1,"states":4,"transitions":3,"depth":3,"complete":false,"#,
        r#""seconds":0.5,"states_per_second":8,"peak_bytes":100,"actions":{"up":3},"properties":["#,
        r#"{"name":"below_three","kind":"always","fairness":null,"verdict":"violated","#,
        r#""expected":"violated","counterexample":{"length":3,"file":null}},"#,
        r#"{"name":"below_twenty","kind":"always","fairness":null,"verdict":"unknown","#,
        r#""expected":null,"counterexample":null},"#,
        r#"{"name":"two","kind":"sometimes","fairness":null,"verdict":"reached","#,
        r#""expected":null,"counterexample":null}],"#,
        r#""comparison":"exact","fingerprint_bits":64,"fingerprint_seed":0,"symmetry":false,"#,
        r#""cut_transitions":null,"warnings":[],"restrictions":[],"partial_states":null,"#,
        r#""checked_by":{"below_three":["bfs"],"below_twenty":["bfs"],"two":["bfs"]}}]}"#,
    );
    assert_eq!(serde_json::to_string(&report).unwrap(), expected);
}

#[test]
fn counterexample_json_matches_the_schema() {
    let arrows = [plain(0, 1), arrow(1, 1, "a", 7)];
    let graph = Graph::leads_to(&arrows, &[0], &[]).weak(&["a"]);
    let outcome = run(&graph, &threads(1));
    let found = counterexample(&outcome, "live");
    let (zero, one) = (digest(&0), digest(&1));
    let expected = format!(
        concat!(
            r#"{{"schema":"concord.counterexample/1","system":"fixture","model":"fixture/model","#,
            r#""variant":"correct","bounds":{{}},"property":"live","kind":"leads_to","#,
            r#""fairness":{{"weak":["a"],"strong":[]}},"init":"{zero}","steps":["#,
            r#"{{"action":{{"from":0,"instance":0,"kind":2,"to":1}},"text":"c 0->1","state":"{one}"}},"#,
            r#"{{"action":{{"from":1,"instance":7,"kind":0,"to":1}},"text":"a 1->1","state":"{one}"}}"#,
            r#"],"cycle_start":1}}"#,
        ),
        zero = zero,
        one = one,
    );
    let text = serde_json::to_string(found).unwrap();
    assert_eq!(text, expected);
    let read: Counterexample = serde_json::from_str(&text).unwrap();
    assert_eq!(read, *found);
    assert_eq!(found.file_name(), "fixture-model-correct-live.json");
}

#[test]
fn rerun_json_matches_the_schema() {
    let document = serde_json::to_string(&Rerun::unusable("why").document("x.json", None)).unwrap();
    let expected = r#"{"schema":"concord.rerun/1","file":"x.json","verdict":"unusable","step":null,"result":"unusable","message":"why"}"#;
    assert_eq!(document, expected);
}

#[test]
fn failure_takes_precedence_over_inconclusive() {
    let pass = run(&Line::to(2), &threads(1));
    let fail = run(&Line::to(30), &threads(1));
    let limits = super::Limits {
        max_states: Some(1),
        ..threads(1)
    };
    let doubt = run(&Line::to(30), &limits);
    let cases = [
        (vec![], Judgement::Pass, 0),
        (vec![&pass], Judgement::Pass, 0),
        (vec![&pass, &doubt], Judgement::Inconclusive, 3),
        (vec![&fail, &doubt, &pass], Judgement::Fail, 1),
    ];
    for (runs, verdict, code) in cases {
        let report = Report::new(runs.into_iter().cloned().collect(), 0.0);
        assert_eq!((report.verdict, report.exit_code()), (verdict, code));
    }
}

#[test]
fn digest_is_pinned() {
    let value = json!({"b": [1, null], "a": "x"});
    assert_eq!(digest(&value), "a8d71f64d3dc772b");
    // A map with keys that are no strings has no JSON form.
    let pairs = std::collections::BTreeMap::from([((1, 2), 3)]);
    assert_eq!(digest(&pairs), "e825d013ca620c99");
}
