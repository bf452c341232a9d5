//! Sends hostile text through the names and values of every subcommand, and checks every destination.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use concord::Check;
use concord::cli::{self, Console};
use concord::stateright::Model;
use concord_checker::registry::Named;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::explore::ask;
use crate::support::{Ran, command, concord};

/// Hostile text that can be an argument, and the name of a file.
const NAME: &str = "hostile\u{1b}[1m!\u{1b}]0;title\u{7}\u{9b}2J\r::error::a\n \t::error::b\n  ::error::c\n\u{a0}::error::d \
                    ##[error] %0A \u{202e}\u{2028}\u{fffe}\u{ffff} ]]> <!-- -- <img> &lt; \"'\\ ```` | end";

/// Returns hostile text for the contents of files, and for the names of models and properties.
fn text() -> &'static str {
    format!("{NAME}\0</script>/../../{}", "long".repeat(70)).leak()
}

/// A node whose first call violates its invariant. It prints the files that [`Project::new`] writes.
const NODE: &str = r#"cat text >&2
while read -r line; do
    case $line in
        '{"invariant"'*'"views":[0,0]'*) echo '{"holds":true}' ;;
        '{"invariant"'*) cat violated ;;
        *'"inputs":[]'*'"state":null'*) cat initial ;;
        *) cat called ;;
    esac
done"#;

/// The command lines for each subcommand, in an order in which later ones can read the files of earlier ones.
///
/// A line begins with its exit code, and must show the hostile text. `%` stands for [`NAME`], and `NODE` for the flags of the
/// node. A line with `own` runs in this process, on [`Hostile`] models.
const LINES: &[(&str, &[&str])] = &[
    ("list", &["2 %", "0 own", "0 own *", "0 own --format json"]),
    (
        "init",
        &["2 --language % init", "0 --language python init/%"],
    ),
    (
        "check",
        &[
            "2 %",
            "1 NODE -v --states full --out found --junit node.xml",
            "1 NODE --format json",
            "1 NODE --bound crashes=0,1",
            "1 NODE --format csv",
            "1 NODE --checkpoint checkpoint",
            "2 --node ./% --junit absent.xml",
            "2 --node ./dying --junit dying.xml",
            "2 --node ./node --scenario traces/% --junit scenario.xml",
            "1 own -v --out ~own --junit ~own.xml",
            "1 own --format json --checkpoint ~own-checkpoint",
        ],
    ),
    (
        "prove",
        &[
            "2 %",
            "2 causal/orset@correct --solver ./% --junit prove.xml",
        ],
    ),
    (
        "resume",
        &["2 %", "1 checkpoint NODE", "1 own ~own-checkpoint"],
    ),
    (
        "simulate",
        &[
            "2 %",
            "1 NODE --out walked",
            "1 NODE --format json",
            "1 own % --out ~own-walked",
        ],
    ),
    (
        "replay",
        &[
            "2 % %",
            "2 counter traces/%",
            "2 counter traces/% --format json",
            "2 causal --together traces/%",
        ],
    ),
    (
        "validate",
        &[
            "2 % %",
            "1 own % ~logs --coverage --html ~log.html --junit ~log.xml --out ~refused",
            "1 own % ~logs --format json",
        ],
    ),
    (
        "history",
        &[
            "2 %",
            "1 --model register histories --html history.html --junit history.xml",
            "1 --model register histories --consistency causal --html causal.html",
            "1 --model register histories --format json",
            "2 --model register traces --html unusable.html --junit unusable.xml",
        ],
    ),
    ("cases", &["2 %", "0 own %"]),
    (
        "rerun",
        &[
            "2 %",
            "0 found NODE",
            "0 found NODE --format json",
            "0 own ~own --states full",
        ],
    ),
    // `assert_explorer_is_harmless` requests its pages.
    ("explore", &["2 %"]),
    (
        "graph",
        &[
            "2 %",
            "0 NODE --format dot",
            "0 NODE --format mermaid",
            "0 FOUND --format svg",
            "0 FOUND --format mermaid",
            "0 FOUND --format itf",
            "0 own % --format dot",
        ],
    ),
    (
        "report",
        &["2 % --html unknown.html", "1 own --html ~report.html"],
    ),
    (
        "counter node",
        &["2 %", "0 --name a --listen 127.0.0.1:0 --store store"],
    ),
    ("causal node", &["2 %"]),
    ("causal certificates", &["2 ../% --out certificates"]),
    (
        "pullsync node",
        &["2 --overlay %", "0 --overlay ZEROS --store chunks"],
    ),
    ("verify", &["2 %", "2 traces/%"]),
    ("completions", &["2 %"]),
    ("man", &["2 %"]),
];

#[test]
#[ignore = "long"]
fn hostile_text_stays_text_in_every_subcommand() {
    let covered: BTreeSet<_> = LINES.iter().map(|(name, _)| name.to_string()).collect();
    assert_eq!(covered, subcommands(&[]), "add the subcommand to `LINES`");

    let project = Project::new();
    for (subcommand, lines) in LINES {
        for line in *lines {
            let (code, arguments) = line.split_once(' ').unwrap();
            let line = format!("{subcommand} {arguments}");
            let ran = project.run(&line);
            assert_eq!(ran.code.to_string(), code, "{line}: {ran:?}");
            let is_shown = format!("{ran:?}").contains("hostile") || *subcommand == "report";
            assert!(is_shown, "{line}: {ran:?}");
            assert_output_is_harmless(&line, &ran);
        }
        // The first line fails early, so each flag is parsed and no search runs.
        for flag in flags(subcommand) {
            let line = format!("{subcommand} {flag} % {}", &lines[0][2..]);
            let ran = Project::empty().run(&line);
            assert_eq!(ran.code, 2, "{line}: {ran:?}");
            assert_log_is_harmless(&line, &(ran.output + "\n" + &ran.errors));
        }
    }
    assert_explorer_is_harmless(&project);
    assert_files_are_harmless(&project);
}

#[test]
fn json_keeps_hostile_text_exactly() {
    let project = Project::new();
    let checked = project
        .run("check NODE --format json --out found")
        .document();
    let properties = checked["runs"][0]["properties"].as_array().unwrap();
    assert!(
        properties.iter().any(|it| it["name"] == text()),
        "{checked}"
    );
    let saved: Value = serde_json::from_slice(&fs::read(project.found()).unwrap()).unwrap();
    assert!(
        saved["explanation"]["cause"]
            .as_str()
            .unwrap()
            .starts_with(text()),
        "{saved}"
    );
    let history = project.run("history --model register histories --format json");
    assert_eq!(
        history.document()["runs"][0]["files"][0],
        format!("histories/{NAME}")
    );
}

#[test]
fn counterexamples_with_similar_names_get_separate_files() {
    let folder = tempfile::tempdir().unwrap();
    let long = "long".repeat(70);
    let properties = [
        "p/q",
        "p\\q",
        "p_q",
        "p q",
        "p:q",
        "p?q",
        "\"<>|*\r\n",
        &format!("{long}1"),
        &format!("{long}2"),
    ]
    .map(|it| &*it.to_owned().leak());
    let models = ["a/b", "a-b"].map(|name| {
        let check = Check::new(Hostile);
        let check = properties.iter().fold(check, |check, name| {
            check.always(name, |_, state| state.is_empty())
        });
        concord::model(name, check)
    });
    // A second check replaces the files of the first.
    for _ in 0..2 {
        let ran = run_own(
            models.to_vec(),
            vec!["check".into(), "--out".into(), folder.path().into()],
        );
        assert_eq!(ran.code, 1, "{ran:?}");
        assert_eq!(files(folder.path()).len(), 2 * properties.len());
    }
    assert!(folder.path().join("a-b-correct-p q.json").is_file());
    // GitHub's `upload-artifact` refuses these characters.
    for file in fs::read_dir(folder.path()).unwrap() {
        let name = file.unwrap().file_name().into_string().unwrap();
        assert!(!name.contains(|c| "\":<>|*?\r\n".contains(c)), "{name}");
    }
}

#[test]
fn counterexample_with_a_name_of_an_earlier_release_reruns_until_a_check_replaces_it() {
    let folder = tempfile::tempdir().unwrap();
    let run = |arguments: &[&str]| {
        let check = Check::new(Hostile).always("p: q", |_, state| state.is_empty());
        let arguments = arguments.iter().map(OsString::from);
        let arguments = arguments.chain([folder.path().into()]).collect();
        run_own(vec![concord::model("a", check)], arguments)
    };
    assert_eq!(run(&["check", "--out"]).code, 1);
    let new = fs::read_dir(folder.path()).unwrap().next();
    let new = new.unwrap().unwrap().path();
    let saved: Value = serde_json::from_slice(&fs::read(&new).unwrap()).unwrap();
    let old = folder.path().join("a-correct-p: q.json");
    fs::rename(&new, &old).unwrap();
    assert_eq!(run(&["rerun"]).code, 0);

    // Neither a file that the user has named nor another property's is a twin.
    let renamed = folder.path().join("bug: 1.json");
    fs::copy(&old, &renamed).unwrap();
    let other = folder.path().join("a-correct-p? q.json");
    let mut changed = saved.clone();
    changed["property"] = "p? q".into();
    fs::write(&other, changed.to_string()).unwrap();
    assert_eq!(run(&["check", "--out"]).code, 1);
    let replaced = folder.path().join(".replaced");
    assert!(new.exists() && renamed.exists() && other.exists());
    assert!(!old.exists() && !replaced.exists());

    // A twin with other steps may be a regression test.
    let mut changed = saved;
    changed["steps"][0]["text"] = "another step".into();
    fs::write(&old, changed.to_string()).unwrap();
    assert_eq!(run(&["check", "--out"]).code, 1);
    let kept = fs::read_dir(replaced).unwrap();
    let kept = kept.map(|file| fs::read_to_string(file.unwrap().path()).unwrap());
    assert_eq!(Vec::from_iter(kept), [changed.to_string()]);
    assert!(!old.exists());
}

#[test]
fn panic_message_stays_text() {
    if env::var_os("CONCORD_PANIC").is_some() {
        let _ = concord_cli::console::with_process_console(|_| panic!("{}", text()));
    }
    let mut child = Command::new(env::current_exe().unwrap());
    child.args([
        "--exact",
        "hostile::panic_message_stays_text",
        "--nocapture",
    ]);
    let errors = child.env("CONCORD_PANIC", "1").output().unwrap().stderr;
    let errors = String::from_utf8(errors).unwrap();
    assert!(errors.contains("hostile\\u{1b}[1m!"), "{errors}");
    assert_log_is_harmless("panic", &errors);
}

/// Returns the short help of a subcommand.
fn help(path: &[&str]) -> String {
    concord(&[path, &["-h"]].concat(), b"").output
}

/// Returns the subcommands below `path` that have none of their own.
fn subcommands(path: &[&str]) -> BTreeSet<String> {
    let help = help(path);
    let Some((_, list)) = help.split_once("\nCommands:\n") else {
        return BTreeSet::from([path.join(" ")]);
    };
    let lines = list.lines().take_while(|line| !line.is_empty());
    let names = lines.filter_map(|line| line[2..].split(' ').next());
    let names = names.filter(|name| !["", "help"].contains(name));
    names
        .flat_map(|name| subcommands(&[path, &[name]].concat()))
        .collect()
}

/// Returns the flags that take a value, except for addresses, which the command might look up.
fn flags(subcommand: &str) -> Vec<String> {
    let help = help(&subcommand.split(' ').collect::<Vec<_>>());
    let flags = help.lines().filter_map(|line| {
        let (flag, value) = line.strip_prefix("      --")?.split_once(" <")?;
        let is_address = ["addr", "listen", "peer", "resp", "metrics"].contains(&flag)
            || value.starts_with("ADDRESS");
        (!flag.contains(' ') && !is_address).then(|| format!("--{flag}"))
    });
    flags.collect()
}

/// A model whose only action puts the hostile text into its state.
#[derive(Clone)]
struct Hostile;

/// An action whose `Debug` text is not escaped.
#[derive(Clone, PartialEq)]
struct Write;

impl std::fmt::Debug for Write {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(text())
    }
}

impl Model for Hostile {
    type State = String;
    type Action = Write;

    fn init_states(&self) -> Vec<String> {
        vec![String::new()]
    }

    fn actions(&self, _: &String, actions: &mut Vec<Write>) {
        actions.push(Write);
    }

    fn next_state(&self, _: &String, _: Write) -> Option<String> {
        Some(text().to_owned())
    }
}

fn hostile_model() -> Named {
    let check = || {
        Check::new(Hostile)
            .always(text(), |_, state| state.is_empty())
            .stated(text())
            .id(text())
            .explains(|_, state| state.clone())
            .label(|_, state| state.clone())
            .restriction(text())
    };
    let model = concord::model(NAME, check()).with_summary(text());
    model.variant(text(), vec![text()].leak(), check())
}

/// Runs the command line of a program's own models, and keeps its colours.
fn run_own(models: Vec<Named>, arguments: Vec<OsString>) -> Ran {
    let mut output = Vec::new();
    let mut errors = Vec::new();
    let mut console = Console {
        input: &mut io::empty(),
        output: &mut output,
        errors: &mut errors,
        width: Some(60),
        interrupt: Default::default(),
        owns_process: false,
    };
    let code = cli::command_with(
        models,
        ["own".into()].into_iter().chain(arguments),
        &mut console,
    );
    Ran {
        code: code.into(),
        output: String::from_utf8(output).unwrap(),
        errors: String::from_utf8(errors).unwrap(),
    }
}

/// A folder with hostile inputs, in which commands run.
struct Project(TempDir);

impl Project {
    fn empty() -> Self {
        let project = Project(tempfile::tempdir().unwrap());
        project.write("requests", "");
        project
    }

    fn new() -> Self {
        let project = Self::empty();
        let text = text();
        let lines = |values: &[Value]| {
            values
                .iter()
                .map(|it| format!("{it}\n"))
                .collect::<String>()
        };
        let answer = |view| lines(&[json!({"state": view, "view": view, "invariants": [text]})]);
        project.write("text", text);
        project.write("initial", &answer(json!(0)));
        project.write("called", &answer(json!({ text: text })));
        project.write("violated", &lines(&[json!({"holds": false, "why": text})]));
        project.write(
            "scenario",
            &json!({"calls": [[text], []], "converges": false}).to_string(),
        );
        for (name, script) in [("node", NODE), ("dying", "cat text >&2; exit 1")] {
            project.write(&format!("{name}.sh"), script);
        }
        let operation = |kind, f, value| json!({"process": text, "type": kind, "f": f, "key": text, "value": value});
        let history = [
            operation("invoke", "write", json!(1)),
            operation("ok", "write", json!(1)),
            operation("invoke", "read", Value::Null),
            operation("ok", "read", json!(text)),
        ];
        project.write(&format!("histories/{NAME}"), &lines(&history));
        project.write(
            &format!("logs/{NAME}"),
            &lines(&[json!({"state": format!("not {text}")})]),
        );
        let trace = [
            json!({"trace": "concord/1", "system": "counter", "config": {"nodes": [text]}}),
            json!({"op": text, "args": {text: text}, "returns": text}),
        ];
        project.write(&format!("traces/{NAME}"), &lines(&trace));
        let requests = [
            json!({"op": text, "args": {}}),
            json!({"op": "read", "args": {"key": text}, text: 1}),
        ];
        project.write("requests", &lines(&requests));
        project
    }

    fn write(&self, name: &str, text: &str) {
        let file = self.0.path().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }

    /// Returns the node's saved counterexample.
    fn found(&self) -> PathBuf {
        files(&self.0.path().join("found")).remove(0)
    }

    /// Splits a line of [`LINES`] into arguments. `~` stands for the folder.
    fn arguments(&self, line: &str) -> Vec<OsString> {
        let line = line.replace("NODE", "--node ./node --scenario scenario");
        let words = line.split(' ').filter(|word| *word != "own");
        let words = words.map(|word| match word {
            "./node" | "./dying" => format!("sh {word}.sh").into(),
            "FOUND" => self.found().into(),
            "ZEROS" => "0".repeat(64).into(),
            _ if word.starts_with('~') => self.0.path().join(&word[1..]).into(),
            _ => word.replace('%', NAME).into(),
        });
        words.collect()
    }

    /// Returns a command that runs as on GitHub, with colours, so that nothing strips a hostile sequence.
    fn command(&self, line: &str) -> Command {
        let mut command = command(&[]);
        command
            .args(self.arguments(line))
            .current_dir(self.0.path());
        command.env("CLICOLOR_FORCE", "1").env_remove("NO_COLOR");
        command
            .env("GITHUB_ACTIONS", "true")
            .env("GITHUB_STEP_SUMMARY", "summary.md");
        command.stdin(fs::File::open(self.0.path().join("requests")).unwrap());
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    fn run(&self, line: &str) -> Ran {
        if line.split(' ').any(|word| word == "own") {
            run_own(vec![hostile_model()], self.arguments(line))
        } else {
            self.command(line).spawn().unwrap().into()
        }
    }
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap();
    entries.map(|entry| entry.unwrap().path()).collect()
}

fn assert_no_hidden_character(context: &str, text: &str) {
    let is_hidden = |char: char| {
        char.is_control() && char != '\n' || "\u{202e}\u{2028}\u{fffe}\u{ffff}".contains(char)
    };
    assert!(!text.contains(is_hidden), "{context}: {text:?}");
}

/// Asserts that neither a terminal nor GitHub's runner would interpret users' text.
fn assert_log_is_harmless(context: &str, log: &str) {
    // The hostile text has one of the command's own styles.
    assert!(!log.contains("\u{1b}[1m!"), "{context}: {log:?}");
    let mut log = log.to_owned();
    for style in [0, 1, 2, 4, 31, 32, 33] {
        log = log.replace(&format!("\u{1b}[{style}m"), "");
    }
    assert_no_hidden_character(context, &log);
    for line in log.lines() {
        let is_annotation = line.starts_with("::error title=");
        assert!(!line.contains("##["), "{context}: {line}");
        assert!(
            is_annotation || !line.trim_start().starts_with("::"),
            "{context}: {line}"
        );
        assert!(
            !is_annotation || !line.contains(" %0A "),
            "{context}: {line}"
        );
    }
}

fn assert_output_is_harmless(line: &str, ran: &Ran) {
    assert_log_is_harmless(line, &ran.output);
    assert_log_is_harmless(line, &ran.errors);
    let is_json = ["json", "itf", "cases", "--store"]
        .iter()
        .any(|word| line.contains(word));
    if is_json {
        let mut documents = serde_json::Deserializer::from_str(&ran.output).into_iter::<Value>();
        assert!(documents.all(|it| it.is_ok()), "{line}: {ran:?}");
    } else if line.ends_with("svg") {
        assert_markup_is_harmless(line, &ran.output);
    } else if line.ends_with("dot") || line.ends_with("mermaid") {
        // Both languages decode entities.
        assert!(!ran.output.contains("&lt"), "{line}: {ran:?}");
    }
}

/// Asserts that users' text is no markup in HTML or XML.
fn assert_markup_is_harmless(context: &str, markup: &str) {
    assert!(markup.contains("hostile"), "{context}: {markup}");
    assert_no_hidden_character(context, markup);
    for part in ["<img", "<!-- --", " ]]> ", " &lt; ", "</script>/"] {
        assert!(!markup.contains(part), "{context}: {part} in {markup}");
    }
}

fn assert_explorer_is_harmless(project: &Project) {
    let mut explorer = project
        .command("explore NODE --addr 127.0.0.1:0")
        .spawn()
        .unwrap();
    let mut url = String::new();
    BufReader::new(explorer.stdout.as_mut().unwrap())
        .read_line(&mut url)
        .unwrap();
    let address = url.split('/').nth(2).unwrap();
    let pages = ["/", "/report"].map(|path| ask(address, &format!("GET {path} HTTP/1.0\r\n\r\n")));
    explorer.kill().unwrap();
    explorer.wait().unwrap();
    let mut errors = String::new();
    explorer
        .stderr
        .unwrap()
        .read_to_string(&mut errors)
        .unwrap();
    assert_log_is_harmless("explore", &errors);
    for page in &pages {
        assert_markup_is_harmless("explore", page.split_once("\r\n\r\n").unwrap().1);
    }
    // The script sends this attribute back to take the action.
    let (_, action) = pages[0].split_once("data-take=\"").unwrap();
    let mut action = action.split('"').next().unwrap().to_owned();
    for (entity, char) in [
        ("&quot;", "\""),
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&amp;", "&"),
    ] {
        action = action.replace(entity, char);
    }
    assert!(serde_json::from_str::<Value>(&action).is_ok(), "{action}");
}

fn assert_files_are_harmless(project: &Project) {
    let folder = project.0.path();
    let mut reports = 0;
    for file in files(folder) {
        let name = file.file_name().unwrap().to_str().unwrap();
        if name.ends_with(".xml") || name.ends_with(".html") {
            let markup = fs::read_to_string(&file).unwrap();
            assert_markup_is_harmless(name, &markup);
            reports += 1;
            if name.ends_with(".xml") {
                let report = quick_junit::Report::deserialize_from_str(&markup).unwrap();
                assert!(report.failures + report.errors > 0, "{name}: {markup}");
            }
        }
    }
    assert_eq!(reports, 14);

    for out in ["found", "walked", "own", "own-walked", "refused"] {
        let saved = files(&folder.join(out));
        assert!(!saved.is_empty(), "{out}");
        for file in saved {
            let name = file.file_name().unwrap().to_str().unwrap();
            assert!(file.is_file() && !name.contains('\n'), "{name:?}");
            assert_no_hidden_character(out, name);
        }
    }

    let summary = fs::read_to_string(folder.join("summary.md")).unwrap();
    assert!(summary.contains("hostile"), "{summary}");
    assert_no_hidden_character("summary", &summary);
    let mut fence = None;
    for line in summary.lines() {
        let backticks = line.len() - line.trim_start_matches('`').len();
        match fence {
            Some(length)
                if line.trim().len() >= length && line.trim().chars().all(|it| it == '`') =>
            {
                fence = None
            }
            Some(_) => {}
            None if backticks >= 3 => fence = Some(backticks),
            None => assert!(
                !line.contains("<img>") && !line.contains(" | end"),
                "{line}"
            ),
        }
    }
    assert_eq!(fence, None, "{summary}");
}
