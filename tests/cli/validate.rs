//! `validate` and `cases`.

use std::fs;
use std::io::Write as _;

use flate2::write::GzEncoder;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::schemas::assert_valid;
use crate::support::{Ran, concord, run, toys};
use crate::toy;

const FILL: &str = "{\"kind\":\"fill\",\"args\":0}\n";

/// A temporary folder that replaces `~` in arguments.
pub(crate) struct Folder(TempDir);

impl Folder {
    pub(crate) fn with(files: &[(&str, &[u8])]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        files
            .iter()
            .for_each(|(name, bytes)| fs::write(folder.path().join(name), bytes).unwrap());
        Folder(folder)
    }

    pub(crate) fn expand(&self, text: &str) -> String {
        text.replace('~', self.0.path().to_str().unwrap())
    }

    pub(crate) fn toys(&self, arguments: &str) -> Ran {
        toys(&self.expand(arguments))
    }
}

#[test]
fn refused_prefix_reruns_until_the_model_allows_the_line() {
    let folder = Folder::with(&[("log", FILL.repeat(4).as_bytes())]);
    let refused = folder.toys("validate tank ~/log --out ~/found --coverage --format json");
    assert_valid(&refused.document());
    assert_eq!(
        (
            refused.code,
            &refused.document()["runs"][0]["refusal"]["line"]
        ),
        (1, &4.into())
    );
    let again = folder.toys("rerun ~/found");
    assert!(
        again.code == 0 && again.output.contains("log, line 4: nothing explains fill"),
        "{again:?}"
    );

    let file = folder.expand("~/found/1-tank-guarded-correct-next_line_is_explained.json");
    let saved = fs::read_to_string(&file).unwrap();
    assert_valid(&serde_json::from_str(&saved).unwrap());
    assert!(toys(&format!("graph {file}")).output.contains("<svg"));
    fs::write(&file, saved.replace("\"capacity\": 3", "\"capacity\": 4")).unwrap();
    let larger = run(toy::CHANGED, &format!("rerun {file}"), &Default::default());
    assert!(
        larger.code == 1 && larger.output.contains("the model explains the next line"),
        "{larger:?}"
    );
}

#[test]
fn hidden_steps_are_bounded_and_ambiguity_is_reported() {
    let folder = Folder::with(&[("log", b"{\"state\":[2,1]}")]);
    let three = folder.toys("validate tank ~/log --hidden fill");
    assert!(
        three.code == 0 && three.output.contains("explained in 3 ways"),
        "{three:?}"
    );
    assert_eq!(
        folder
            .toys("validate tank ~/log --hidden fill --max-hidden 2")
            .code,
        1
    );
    assert_eq!(
        folder
            .toys("validate tank ~/log --hidden fill --max-states 2")
            .code,
        3
    );
}

/// Validates lines against `counter/replicated`, whose workload is two increments at a and a decrement at b.
fn counter(folder: &Folder, lines: &[Value], arguments: &str) -> Ran {
    let arguments = folder.expand(&format!(
        "validate counter/replicated - --format json {arguments}"
    ));
    let log: String = lines.iter().map(|line| format!("{line}\n")).collect();
    concord(
        &Vec::from_iter(arguments.split_whitespace()),
        log.as_bytes(),
    )
}

fn sum(node: &str, key: &str, sum: i64) -> Value {
    json!({ node: { "disk": { "sums": { key: sum } } } })
}

#[test]
fn logged_calls_are_not_bounded_by_the_workload() {
    let folder = Folder::with(&[]);
    let start = |node: u8| json!({ "kind": "start", "args": { "node": node } });
    let increment = |node, to| json!({ "kind": "increment", "after": sum(node, "k0", to) });
    let many = Vec::from_iter(
        [start(0)]
            .into_iter()
            .chain((1..=300).map(|to| increment("a", to))),
    );
    let other_key = json!({ "kind": "increment", "args": { "call": { "increment": "3" } }, "after": sum("b", "k3", 1) });
    for (lines, arguments) in [
        (many, ""),
        (
            vec![start(1), other_key, json!({ "state": sum("b", "k0", 0) })],
            "",
        ),
        (
            vec![
                start(2),
                increment("c", 1),
                json!({ "kind": "crash" }),
                start(2),
                increment("c", 2),
            ],
            "--bound replicas=3",
        ),
        (
            vec![
                start(1),
                json!({ "kind": "crash_attach", "after": sum("b", "k0", 1) }),
            ],
            "",
        ),
    ] {
        let ran = counter(&folder, &lines, arguments);
        assert_eq!(ran.code, 0, "{ran:?}");
    }

    let wrong = [
        start(1),
        increment("b", 1),
        increment("b", 2),
        increment("b", 2),
    ];
    assert_eq!(counter(&folder, &wrong, "--out ~/found").code, 1);
    let again = concord(&["rerun", &folder.expand("~/found")], b"");
    assert_eq!(again.code, 0, "{again:?}");
}

#[test]
fn an_exhausted_bound_is_inconclusive_and_named() {
    let folder = Folder::with(&[]);
    let kinds = |kinds: &str| Vec::from_iter(kinds.split(' ').map(|kind| json!({ "kind": kind })));
    let read = |to| vec![json!({ "state": sum("a", "k0", to) })];
    for (lines, arguments, code, bound) in [
        (kinds("start crash start crash"), "", 3, Some("crashes")),
        (
            kinds("start crash start crash"),
            "--bound crashes=2",
            0,
            None,
        ),
        (kinds("start crash crash"), "", 1, None),
        (kinds("start partition"), "", 3, Some("partitions")),
        (kinds("start crash die"), "", 3, Some("deaths")),
        (
            vec![json!({ "kind": "start", "args": { "node": 2 } })],
            "",
            3,
            Some("replicas"),
        ),
        // The model's timers wait for an empty network, but those of a log need not.
        (kinds("start increment reannounce reannounce"), "", 0, None),
        (
            read(3),
            "--hidden start,increment --max-hidden 4",
            3,
            Some("calls"),
        ),
        (read(-1), "--hidden start,increment --max-hidden 4", 1, None),
    ] {
        let ran = counter(&folder, &lines, arguments);
        assert_valid(&ran.document());
        assert_eq!(
            (ran.code, ran.document()["runs"][0]["bound"].as_str()),
            (code, bound),
            "{lines:?}: {ran:?}"
        );
    }
}

#[test]
fn logs_are_read_in_any_encoding_or_compression() {
    let windows = format!("\u{feff}{FILL}\n{FILL}").replace('\n', "\r\n");
    let wide: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let mut packed = GzEncoder::new(Vec::new(), Default::default());
    packed.write_all(windows.as_bytes()).unwrap();
    let torn = format!("{windows}{{\"kind\":\"fi");
    for (log, code) in [
        (windows.as_bytes(), 0),
        (&wide, 0),
        (&packed.finish().unwrap(), 0),
        (torn.as_bytes(), 3),
    ] {
        let ran = Folder::with(&[("log", log)]).toys("validate tank ~/log");
        assert!(
            ran.code == code && ran.output.contains("2 lines explained"),
            "{ran:?}"
        );
    }
    let piped = concord(
        &["validate", "counter/replicated", "-"],
        b"{\"kind\":\"start\"}",
    );
    let verdict = piped.output.lines().next();
    assert_eq!(verdict, Some("-: conforms, 1 line explained in 2 ways"));
}

#[test]
fn unusable_log_or_mapping_is_reported() {
    const NONE: &str = "format = 'json'";
    for (mapping, log, why) in [
        (NONE, "", "the log is empty"),
        (NONE, "[INFO] filled", "plain text"),
        (
            NONE,
            "{\"trace\":\"concord/1\"}",
            "check it with `concord replay`",
        ),
        (NONE, "{\"msg\":1}", "other logs need a mapping"),
        (
            NONE,
            "\n{\"kind\":\"elect\"}",
            "line 2: the model has no action of the kind \"elect\", only fill",
        ),
        ("", FILL, "expected a mapping in TOML"),
        ("\n[[line]", FILL, "mapping, line 2"),
        ("format = 'xml'", FILL, "xml"),
        ("format = 'otlp'", FILL, "expected OTLP JSON"),
        ("node = 'host'", FILL, "as in \"$host\""),
        (
            "hidden = { kinds = ['leak'], most = 1 }",
            FILL,
            "hidden steps: the model has no action",
        ),
        (
            "\n[[line]]\nkind = 'fill'\naftr = 1",
            FILL,
            "line 2: unknown field `aftr`",
        ),
        ("[[line]]\nafter = 1", FILL, "exactly one of"),
        (
            "[[line]]\nkind = '$kind|names'",
            FILL,
            "needs [tables.names]",
        ),
        (
            "[[line]]\nkind = '$op'",
            FILL,
            "log, line 1: the mapping needs the field `op`",
        ),
        (
            "[[line]]\nwhen.op = 1\nkind = 'fill'",
            FILL,
            "no rule of the mapping applies",
        ),
        ("[[line]]\nignore = true", FILL, "every line is ignored"),
    ] {
        let ran = Folder::with(&[("mapping", mapping.as_bytes()), ("log", log.as_bytes())])
            .toys("validate tank ~/log --mapping ~/mapping");
        assert!(ran.code == 2 && ran.errors.contains(why), "{why}: {ran:?}");
    }
}

#[test]
fn log_text_is_escaped_on_terminal_and_page() {
    let folder = Folder::with(&[(
        "log",
        format!("{FILL}{{\"state\":\"<b>\\u001b[2J\"}}").as_bytes(),
    )]);
    let ran = folder.toys("validate odd ~/log --coverage --html ~/page");
    assert!(ran.output.contains("<b>\\u{1b}[2J"), "{ran:?}");
    let page = fs::read_to_string(folder.expand("~/page")).unwrap();
    assert!(page.contains("pairs of actions") && page.contains("violates next_line_is_explained"));
    assert!(page.contains("&lt;b&gt;") && !page.contains("<script>document.title"));
}

#[test]
#[ignore = "long"]
fn generated_cases_conform_cover_the_model_and_catch_a_variant() {
    let folder = Folder::with(&[]);
    let of = |arguments| concord(&Vec::from_iter(folder.expand(arguments).split(' ')), b"");
    assert_eq!(
        of("cases counter/publication --by-kind --walks 5 --out ~").code,
        0
    );
    assert!(
        of("cases counter/publication --out ~")
            .errors
            .contains("is not empty")
    );
    let files = fs::read_dir(&folder.0)
        .unwrap()
        .map(|entry| entry.unwrap().path().display().to_string());
    let all = format!(
        "validate counter/publication --apart --coverage --format json {}",
        Vec::from_iter(files).join(" ")
    );
    let validated = of(&all);
    let pairs = &validated.document()["coverage"]["kind_pairs"];
    assert!(
        validated.code == 0 && pairs["visited"] == pairs["all"] && pairs["all"].as_u64() > Some(20),
        "{pairs}"
    );

    let unguarded = toys("cases tank/guarded@no_guard --cover nothing --walks 1 --depth 200");
    assert_valid(&unguarded.documents()[0]);
    assert_eq!(
        Folder::with(&[("log", unguarded.output.as_bytes())])
            .toys("validate tank ~/log")
            .code,
        1
    );
    assert_eq!(toys("cases big --by-kind --max-states 100").code, 3);
}
