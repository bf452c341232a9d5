//! Tests the output of `concord`: the human-readable table and the structure of JSON documents.

use serde_json::{Value, json};

use crate::support::{concord, toys};

#[test]
fn verbose_table_matches_snapshot() {
    insta::assert_snapshot!(without_times(
        &toys("check tank leaky broken --no-faults -v").output
    ));
    insta::assert_snapshot!(without_times(&toys("check tank leaky --faults -v").output));
}

#[test]
fn default_output_has_one_line_per_system() {
    let ran = toys("check tank pair");
    let systems = "tank: 1 model holds, 2 variants caught\npair: 2 models hold\n";
    let claims = "\
tank/guarded: capacity=3 tanks=2
  holds within these bounds: 16 states searched
  properties: never_overflows, gets_water
pair/a: capacity=3 tanks=1
  holds within these bounds: 4 states searched
  properties: never_overflows, gets_water
pair/b: capacity=3 tanks=1
  holds within these bounds: 4 states searched
  properties: never_overflows, gets_water
PASS  5 runs, 3 hold, 2 caught in 0.0 s
";
    assert_eq!(without_times(&ran.output), format!("{systems}{claims}"));
    assert_eq!(without_times(&toys("check tank pair -q").output), claims);
}

/// A preset also checks its invariants under any selection, but they must not stand in for the selected property.
#[test]
fn run_that_the_selected_property_cannot_decide_is_refused() {
    for arguments in [
        &["counter/relay", "--property=convergence", "--safety-only"][..],
        &[
            "counter/backups@resume_unproved",
            "--property=reads_are_exact",
        ],
    ] {
        let ran = concord(&[&["check"], arguments].concat(), b"");
        assert_eq!(ran.code, 2, "{ran:?}");
        assert!(ran.errors.contains("nothing is selected"), "{ran:?}");
    }
}

/// Normalizes times, which differ from run to run: `0.1 s` becomes `0.0 s`.
fn without_times(text: &str) -> String {
    let mut words: Vec<_> = text.split(' ').map(str::to_owned).collect();
    for index in 1..words.len() {
        let is_unit = words[index] == "s" || words[index].starts_with("s\n");
        if is_unit && words[index - 1].parse::<f64>().is_ok() {
            words[index - 1] = "0.0".to_owned();
        }
    }
    words.join(" ")
}

#[test]
fn list_text_shows_models_properties_and_variants() {
    let names = toys("list").output;
    assert!(names.starts_with("tank/guarded\nleaky/tank\n"), "{names}");
    let variant = toys("list tank/guarded@no_guard").output;
    assert!(
        variant.contains("@no_guard") && !variant.contains("@unfair"),
        "{variant}"
    );
    assert!(!variant.contains("gets_water"), "{variant}");
    let ran = toys("list tank");
    assert_eq!(ran.code, 0);
    for text in [
        "tank  tanks that are filled and drained",
        "  tank/guarded\n    quick  capacity=3 tanks=2\n    full   capacity=3 tanks=3",
        "never_overflows  always TNK-S1",
        "gets_water  eventually TNK-L1, weakly fair to fill",
        "catches: no_guard",
        "@no_guard  T-1 T-2  upstream, present",
        "@unfair  mutant",
        "T-9  rust is not modelled",
    ] {
        assert!(ran.output.contains(text), "no `{text}` in {}", ran.output);
    }
}

#[test]
fn every_verdict_on_upstreams_design_says_so() {
    const CAVEAT: &str = "design, not the code that nodes run.";
    let folder = tempfile::tempdir().unwrap();
    let [junit, page, out] = ["junit.xml", "page.html", "out"].map(|it| folder.path().join(it));
    let run = |arguments: &str| {
        let arguments = Vec::from_iter(arguments.split(' '));
        concord(&arguments, b"{\"kind\":\"start\"}")
    };
    let saved = format!("--junit {} --out {}", junit.display(), out.display());
    // A pass, a caught variant, an escaped variant and an inconclusive run.
    for (selection, code) in [
        ("counter/reads@correct --bound bumps=2", 0),
        ("counter/reads@torn_read", 0),
        ("counter/reads@torn_read --bound bumps=0", 1),
        ("counter/reads@correct --max-states 5", 3),
    ] {
        for format in ["--quiet", "--format json"] {
            let ran = run(&format!("check {selection} {saved} {format}"));
            assert!(ran.code == code && ran.output.contains(CAVEAT), "{ran:?}");
            assert!(std::fs::read_to_string(&junit).unwrap().contains(CAVEAT));
        }
    }
    for arguments in [
        "list counter/reads",
        "simulate counter/reads --walks 1",
        "validate counter/replicated -",
        &format!("rerun {}", out.display()),
    ] {
        for format in ["human", "json"] {
            let ran = run(&format!("{arguments} --format {format}"));
            assert!(ran.output.contains(CAVEAT), "{ran:?}");
        }
    }
    let html = page.display();
    run(&format!("report counter/reads@torn_read --html {html}"));
    assert!(std::fs::read_to_string(&page).unwrap().contains(CAVEAT));

    let shipped = run("check counter/crdt@state_overwrites");
    assert!(shipped.code == 0 && !shipped.output.contains(CAVEAT));
}

#[test]
fn list_json_has_the_expected_fields() {
    let document = toys("list --format json").document();
    assert_eq!(document["schema"], "concord.list/1");
    let model = &document["systems"][0]["models"][0];
    assert_eq!(model["bounds"]["full"], json!({"capacity": 3, "tanks": 3}));
    let property = json!({
        "name": "never_overflows", "id": "TNK-S1", "kind": "always", "fairness": null,
        "statement": "No tank holds more than its capacity.", "killed_by": ["no_guard"],
        "witness": "is_full",
    });
    assert_eq!(model["properties"][0], property);
    let fault = json!({
        "name": "unfair", "ids": [], "violates": ["gets_water"], "origin": "mutant",
        "status": null, "statement": "Nobody has to fill a tank.",
    });
    assert_eq!(model["faults"][1], fault);
    let reason = json!([{"id": "T-9", "reason": "rust is not modelled"}]);
    assert_eq!(document["systems"][0]["not_expressible"], reason);
}

#[test]
fn check_json_has_the_expected_fields() {
    let document = toys("check tank --format json").document();
    assert_eq!(
        keys(&document),
        ["runs", "schema", "seconds", "verdict", "warnings"]
    );
    let run = &document["runs"][0];
    let expected = [
        "actions",
        "bounds",
        "checked_by",
        "comparison",
        "complete",
        "cut_transitions",
        "depth",
        "fingerprint_bits",
        "fingerprint_seed",
        "model",
        "partial_states",
        "peak_bytes",
        "properties",
        "restrictions",
        "seconds",
        "states",
        "states_per_second",
        "strategy",
        "symmetry",
        "system",
        "threads",
        "transitions",
        "variant",
        "warnings",
    ];
    assert_eq!(keys(run), expected);
    assert_eq!((&run["states"], &run["depth"]), (&json!(16), &json!(6)));
    let fair = json!({
        "name": "gets_water", "kind": "eventually", "fairness": {"weak": ["fill"], "strong": []},
        "verdict": "holds", "expected": "holds", "counterexample": null,
    });
    assert_eq!(run["properties"][2], fair);
    let caught = json!({
        "name": "never_overflows", "kind": "always", "fairness": null, "verdict": "violated",
        "expected": "violated", "counterexample": {"length": 4, "file": null},
    });
    assert_eq!(document["runs"][1]["properties"][0], caught);
}

fn keys(value: &Value) -> Vec<&str> {
    let mut keys: Vec<_> = value
        .as_object()
        .unwrap()
        .keys()
        .map(String::as_str)
        .collect();
    keys.sort_unstable();
    keys
}
