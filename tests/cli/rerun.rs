//! Tests `concord rerun`, which replays the counterexamples that `concord check --out` saved.

use std::fs;
use std::path::PathBuf;

use common::saved::SAVED;
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use crate::support::{Ran, concord, toys, with_console};

/// Saves a counterexample of `tank`, edits it with `change`, and reruns it.
fn rerun(property: &str, change: impl FnOnce(&mut Value)) -> Ran {
    let (_directory, file) = saved(property);
    let mut document: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    change(&mut document);
    fs::write(&file, document.to_string()).unwrap();
    toys(&format!("rerun {} --format json", file.display()))
}

fn saved(property: &str) -> (TempDir, PathBuf) {
    let directory = tempdir().unwrap();
    let out = directory.path().display();
    assert_eq!(toys(&format!("check tank/*@* --out {out}")).code, 0);
    let file = directory
        .path()
        .join(format!("tank-guarded-{property}.json"));
    (directory, file)
}

const OVERFLOW: &str = "no_guard-never_overflows";
const NO_WATER: &str = "unfair-gets_water";

#[test]
fn saved_counterexample_is_confirmed() {
    for property in [OVERFLOW, NO_WATER] {
        let ran = rerun(property, |_| {});
        assert_eq!(ran.code, 0, "{ran:?}");
        let document = ran.document();
        assert_eq!(document["schema"], "concord.rerun/1");
        assert_eq!(
            (&document["verdict"], &document["step"]),
            (&json!("confirmed"), &json!(null))
        );
    }
}

#[test]
fn rerun_reports_a_disabled_step() {
    let ran = rerun(OVERFLOW, |saved| {
        saved["steps"][1]["action"] = json!({"drain": 1})
    });
    let document = ran.document();
    assert_eq!((ran.code, &document["step"]), (1, &json!(1)), "{ran:?}");
    assert_eq!(document["verdict"], "not_reproduced");
    assert_eq!(document["result"], "not_possible");
}

#[test]
fn counterexample_with_changed_states_is_still_confirmed() {
    // Simulates a field that was added to the state after saving.
    let change = |saved: &mut Value| {
        saved["steps"][2]["state"] = json!("0123456789abcdef");
        saved["explanation"]["steps"][2]["change"] = json!([9, 0]);
    };
    let ran = rerun(OVERFLOW, change);
    let document = ran.document();
    assert_eq!((ran.code, &document["step"]), (0, &json!(2)), "{ran:?}");
    assert_eq!(document["verdict"], "confirmed");
    assert_eq!(document["result"], "states_differ");
    let message = "the states differ from step 3 on, by [9, 0] → [3, 0]";
    assert_eq!(document["message"], message);

    // The first releases saved no states, only their digests.
    let older = rerun(OVERFLOW, |saved| {
        saved["init"] = json!("0123456789abcdef");
        saved.as_object_mut().unwrap().remove("explanation");
    });
    assert_eq!((older.code, &older.document()["step"]), (0, &json!(null)));
    assert_eq!(
        older.document()["message"],
        "the states differ from the beginning"
    );
}

#[test]
fn rerun_checks_every_counterexample_in_a_directory() {
    let (directory, file) = saved(OVERFLOW);
    let out = directory.path().display();
    let ran = toys(&format!("rerun {out}"));
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_eq!(ran.output.lines().count(), 3);
    let repaired = toys(&format!("rerun --expect holds {out}"));
    assert_eq!(repaired.code, 1, "{repaired:?}");

    // In the fixed model, the saved steps are no longer enabled.
    let text = fs::read_to_string(&file)
        .unwrap()
        .replace("no_guard", "correct");
    fs::write(&file, text).unwrap();
    let file = file.display();
    assert_eq!(toys(&format!("rerun {file}")).code, 1);
    let repaired = toys(&format!("rerun --expect holds {file}"));
    assert_eq!(repaired.code, 0, "{repaired:?}");

    let empty = tempdir().unwrap();
    assert_eq!(toys(&format!("rerun {}", empty.path().display())).code, 2);
}

#[test]
fn show_and_hide_select_parts_of_states() {
    let (_directory, file) = saved(OVERFLOW);
    let rerun = format!("rerun {}", file.display());
    let simulate = "simulate tank/guarded@no_guard --walks 50";
    for command in ["check tank/guarded@no_guard", simulate, &rerun] {
        let shown = toys(&format!("{command} --states full --show [1]"));
        assert!(shown.output.contains("         […, 0]\n"), "{shown:?}");
        assert!(!shown.errors.contains("warning"), "{shown:?}");
        let hidden = toys(&format!("{command} --hide *1] --hide *.disk"));
        assert!(hidden.output.contains("initially [0, …]"), "{hidden:?}");
        let warnings = Vec::from_iter(hidden.errors.lines().filter(|it| it.contains("--hide")));
        assert!(
            matches!(warnings[..], [line] if line.starts_with("warning: --hide *.disk matches no")),
            "{hidden:?}"
        );
    }
}

#[test]
fn counterexamples_fit_the_terminal_without_losing_text() {
    let (_directory, file) = saved(OVERFLOW);
    let [wide, narrow] = [None, Some(24)].map(|width| {
        let arguments = format!("rerun {}", file.display());
        let ran = with_console(&arguments, &Default::default(), |arguments, console| {
            console.width = width;
            concord::cli::run(crate::toy::SYSTEMS, arguments, console)
        });
        // The first two lines name the file and the model.
        Vec::from_iter(ran.output.lines().skip(2).map(str::to_owned))
    });
    assert!(
        narrow.iter().all(|line| line.chars().count() <= 24),
        "{narrow:#?}"
    );
    assert_eq!(
        narrow.concat().replace(' ', ""),
        wide.concat().replace(' ', "")
    );
}

#[test]
fn non_violating_path_is_not_reproduced() {
    let shorten = |saved: &mut Value| drop(saved["steps"].as_array_mut().unwrap().pop());
    let ran = rerun(OVERFLOW, shorten);
    assert_eq!(
        (ran.code, &ran.document()["result"]),
        (1, &json!("not_violated"))
    );
}

#[test]
fn counterexample_with_unknown_names_is_unusable() {
    for (field, value) in [
        ("schema", json!("concord.counterexample/2")),
        ("system", json!("tanks")),
        ("model", json!("tank/other")),
        ("variant", json!("other")),
        ("property", json!("other")),
        ("bounds", json!({"tanks": 99})),
        (
            "steps",
            json!([{"action": "explode", "text": "", "state": ""}]),
        ),
        ("steps", json!(7)),
    ] {
        let ran = rerun(OVERFLOW, |saved| saved[field] = value);
        assert_eq!(ran.code, 2, "{field}: {ran:?}");
        assert_eq!(ran.document()["verdict"], "unusable", "{field}");
        assert!(!ran.errors.is_empty(), "{field}");
    }
}

#[test]
fn worst_file_determines_the_exit_code() {
    let (directory, good) = saved(OVERFLOW);
    let bad = directory.path().join("bad.json");
    fs::write(&bad, "no json").unwrap();
    let files = format!("{} {} missing.json", bad.display(), good.display());
    let ran = toys(&format!("rerun {files} --format json"));
    assert_eq!(ran.code, 2);
    let verdicts: Vec<_> = ran
        .documents()
        .iter()
        .map(|d| d["verdict"].clone())
        .collect();
    assert_eq!(verdicts, ["unusable", "confirmed", "unusable"]);
    assert_eq!(ran.documents()[2]["file"], "missing.json");
}

/// Returns a counterexample of the first release, which saved no diagram.
fn first_release(name: &str) -> String {
    format!("{SAVED}/counterexamples/{name}.json")
}

#[test]
fn first_release_counterexamples_are_still_confirmed() {
    let files = [
        "catalog-deltas-split_without_delta-delta_log_contiguous",
        "stats-documented-total_loss-sum_of_nodes",
    ];
    let [catalog, stats] = &files.map(first_release);
    let ran = concord(&["rerun", catalog, stats, "--states", "none"], b"");
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.output.contains("STA-S5: Once all nodes are"), "{ran:?}");
}

#[test]
fn first_release_counterexamples_show_their_steps_with_or_without_their_model() {
    let directory = tempfile::tempdir().unwrap();
    let gone = directory.path().join("gone.json");
    for entry in fs::read_dir(format!("{SAVED}/counterexamples")).unwrap() {
        let file = entry.unwrap().path();
        let mut saved: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        let model = format!("{}/removed", saved["system"].as_str().unwrap());
        saved["model"] = json!(model);
        fs::write(&gone, saved.to_string()).unwrap();
        let (file, gone) = (file.to_str().unwrap(), gone.to_str().unwrap());
        let steps = saved["steps"].as_array().unwrap();

        let title = format!("<title>{} steps that violate", steps.len());
        for path in [file, gone] {
            let ran = concord(&["graph", path], b"");
            assert!(ran.code == 0 && ran.output.contains(&title), "{ran:?}");
        }
        let drawn = concord(&["graph", gone, "--format", "mermaid"], b"");
        let replayed = concord(&["rerun", gone], b"");
        assert_eq!((drawn.code, replayed.code), (0, 2), "{file}");
        let verdict = format!("the model `{model}` is gone");
        assert!(replayed.output.contains(&verdict), "{replayed:?}");
        for step in steps {
            // Mermaid escapes punctuation, and the terminal wraps lines.
            let text = step["text"].as_str().unwrap();
            let verb = text.split([' ', ':']).next().unwrap();
            assert!(drawn.output.contains(verb), "{verb}: {drawn:?}");
            assert!(replayed.output.contains(verb), "{verb}: {replayed:?}");
        }
        let states = concord(&["graph", gone, "--format", "itf"], b"");
        assert!(states.code == 2 && states.errors.contains("has no saved states"));
    }
}

#[test]
fn counterexample_with_crlf_or_utf16_is_accepted() {
    let (_directory, file) = saved(OVERFLOW);
    let text = fs::read_to_string(&file).unwrap().replace('\n', "\r\n");
    let wide = |to: fn(u16) -> [u8; 2]| {
        "\u{feff}"
            .encode_utf16()
            .chain(text.encode_utf16())
            .flat_map(to)
            .collect()
    };
    let forms: [Vec<u8>; 3] = [
        format!("\u{feff}{text}").into_bytes(),
        wide(u16::to_le_bytes),
        wide(u16::to_be_bytes),
    ];
    for bytes in forms {
        fs::write(&file, bytes).unwrap();
        assert_eq!(toys(&format!("rerun {}", file.display())).code, 0);
    }
    fs::write(&file, [0xff, 0xfe, 0x7b]).unwrap();
    let ran = toys(&format!("rerun {}", file.display()));
    assert!(
        ran.code == 2 && ran.output.contains("it is cut short"),
        "{ran:?}"
    );
}

#[test]
fn added_or_removed_bounds_are_ignored() {
    let ran = rerun(OVERFLOW, |saved| {
        saved["bounds"] = json!({"tanks": 2, "pipes": 3})
    });
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[test]
fn replaced_counterexamples_are_replayed_by_name_but_not_by_a_glob() {
    let (directory, file) = saved(OVERFLOW);
    let out = directory.path().display();
    let replace = |step: usize| {
        let mut earlier: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        earlier["steps"].as_array_mut().unwrap().truncate(step);
        fs::write(&file, earlier.to_string()).unwrap();
        assert_eq!(toys(&format!("check tank/*@* --out {out}")).code, 0);
    };
    let glob = || {
        let entries = fs::read_dir(directory.path()).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let visible = names.filter(|name| !name.starts_with('.'));
        Vec::from_iter(visible.map(|name| format!("{out}/{name}")))
    };
    let replay = |arguments: &str| {
        let ran = toys(&format!("rerun --format json {arguments}"));
        (ran.code, ran.documents().len())
    };
    let current = glob().len();
    let hidden = format!("{out}/.replaced");
    let visible = format!("{out}/replaced");
    replace(1);
    assert_eq!(glob().len(), current);
    assert_eq!([replay(&hidden), replay(&visible)], [(1, 1); 2]);

    // Release 0.1.2 wrote the visible folder.
    fs::rename(&hidden, &visible).unwrap();
    replace(2);
    let all = glob().join(" ");
    assert_eq!(replay(&all), (0, current));
    assert_eq!(replay(&format!("{all} --expect holds")), (1, current + 2));
    assert_eq!(replay(&visible), (1, 2));
    assert_eq!(
        replay(&format!("{out} {visible} {hidden}")),
        (1, current + 2)
    );
}

#[test]
fn equal_steps_from_another_state_or_under_other_bounds_are_set_aside() {
    let (directory, file) = saved(OVERFLOW);
    let current: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let changes = [
        ("init", "another state".into()),
        ("bounds", serde_json::json!({ "another bound": 1 })),
    ];
    for (count, (field, value)) in (1..).zip(changes) {
        let mut earlier = current.clone();
        earlier[field] = value;
        fs::write(&file, earlier.to_string()).unwrap();
        let out = directory.path().display();
        assert_eq!(toys(&format!("check tank/*@* --out {out}")).code, 0);
        let kept = fs::read_dir(directory.path().join(".replaced")).unwrap();
        assert_eq!(kept.count(), count, "{field}");
    }
}

#[test]
fn earlier_counterexample_stays_if_it_cannot_be_set_aside() {
    let (directory, file) = saved(OVERFLOW);
    let mut earlier: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    earlier["steps"].as_array_mut().unwrap().truncate(1);
    fs::write(&file, earlier.to_string()).unwrap();
    fs::write(directory.path().join(".replaced"), "").unwrap();
    let ran = toys(&format!(
        "check tank/*@* --out {}",
        directory.path().display()
    ));
    assert!(ran.errors.contains("cannot copy"), "{ran:?}");
    assert_eq!(fs::read_to_string(&file).unwrap(), earlier.to_string());
}
