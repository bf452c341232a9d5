//! `--node` and `init`. The node is this test binary, started again.
#![cfg(unix)]

mod connections;
mod consistency;
#[path = "../../../examples/counter.rs"]
#[expect(dead_code, reason = "the example's `main`")]
mod counter;
mod crdt;
#[cfg(target_os = "linux")]
mod descendants;
mod init;
mod mistakes;
mod node;
mod protocol;
mod sizes;
mod store;
mod time;

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::{Command, Stdio};
use std::{env, fs, thread};

use concord::advanced::Method;
use concord::node::Scenario;
use serde_json::Value;
use tempfile::TempDir;

use crate::explore::ask;
use crate::schemas::{assert_valid, schema};
use crate::support::{Ran, command};

const FAULTY: &str = r#"{"calls":[[2,-1],[1]],"crashes":1,"losses":1,"duplicates":1}"#;
const SMALL: &str = "calls = [[2, -1], [1]]\nexpect = 2\n";

/// A folder with a scenario, in which the command runs.
struct Project(TempDir);

impl Project {
    fn new(scenario: impl AsRef<[u8]>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("scenario"), scenario).unwrap();
        Project(folder)
    }

    fn command(&self, arguments: &str, variant: Option<&str>) -> Command {
        let mut command = command(&Vec::from_iter(arguments.split(' ')));
        if let Some(variant) = variant {
            // `exit` keeps the shell between concord and the node, as a launcher would be.
            let node = r#"sh -c '"$NODE" --exact foreign::node_has_the_same_states_as_its_rust_twin --nocapture 3>&1 >/dev/null; exit $?'"#;
            command.args(["--node", node]).env("NODE_VARIANT", variant);
            command.env("NODE", env::current_exe().unwrap());
        }
        command.current_dir(self.0.path());
        command
    }

    fn run(&self, arguments: &str, variant: Option<&str>) -> Ran {
        ran(&mut self.command(arguments, variant))
    }

    /// Passes the URL of `explore` to `visit`.
    fn serving<T>(&self, variant: &str, flags: &str, visit: impl FnOnce(&str) -> T) -> T {
        let arguments = format!("explore --scenario scenario --addr 127.0.0.1:0 {flags}");
        let mut command = self.command(arguments.trim(), Some(variant));
        command.stdout(Stdio::piped()).stderr(Stdio::null());
        let mut explorer = command.spawn().unwrap();
        let mut url = String::new();
        let mut output = BufReader::new(explorer.stdout.take().unwrap());
        output.read_line(&mut url).unwrap();
        let result = catch_unwind(AssertUnwindSafe(|| visit(url.trim())));
        explorer.kill().unwrap();
        explorer.wait().unwrap();
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }

    /// Returns the page with the results of `explore`.
    fn explore(&self, variant: &str) -> String {
        self.serving(variant, "", |url| {
            let address = url.trim_start_matches("http://").trim_end_matches('/');
            ask(address, "GET /report HTTP/1.0\r\n\r\n")
        })
    }

    fn check(&self, variant: &str, flags: &str) -> Ran {
        self.run(
            format!("check --scenario scenario {flags}").trim(),
            Some(variant),
        )
    }
}

fn ran(command: &mut Command) -> Ran {
    let output = command.output().unwrap();
    Ran {
        code: output.status.code().unwrap(),
        output: String::from_utf8(output.stdout).unwrap(),
        errors: String::from_utf8(output.stderr).unwrap(),
    }
}

#[track_caller]
fn assert_ran(ran: &Ran, code: i32, parts: &[&str]) {
    let text = format!("{}{}", ran.output, ran.errors);
    let has_parts = parts.iter().all(|part| text.contains(part));
    assert!(
        ran.code == code && has_parts,
        "expected {code} and {parts:?}, got {}:\n{text}",
        ran.code
    );
}

#[test]
fn node_has_the_same_states_as_its_rust_twin() {
    if let Ok(variant) = env::var("NODE_VARIANT") {
        node::serve(&variant);
    }
    let twin = counter::check(Scenario::read(FAULTY.as_bytes()).unwrap());
    let twin = twin.method(Method::Search).run();
    twin.assert_holds();
    for variant in ["snapshot", "key", "durable"]
        .into_iter()
        .take(common::sized(1, usize::MAX))
    {
        let ran = Project::new(FAULTY).check(variant, "--format json --method search");
        let document = ran.document();
        assert_valid(&document);
        let (run, audit) = (&document["runs"][0], &document["audit"]);
        assert_eq!((ran.code, &*ran.errors), (0, ""));
        assert_eq!(run["states"], twin.states(), "{variant}");
        assert_eq!(run["transitions"], twin.transitions(), "{variant}");
        assert_eq!(audit["repeated"], audit["steps"]);
        assert_eq!(audit["cut_short"], false);
        assert!(
            audit["after_other_histories"].as_u64() > Some(50),
            "{audit}"
        );
    }
}

#[test]
fn proof_and_its_absence_match_the_schema() {
    for (variant, field) in [("snapshot", "proof"), ("once", "unproved")] {
        let ran = Project::new(SMALL).check(variant, "--format json");
        let document = ran.document();
        assert_valid(&document);
        assert!(!document["runs"][0][field].is_null(), "{document}");
    }
}

#[test]
fn out_keeps_an_earlier_counterexample_with_other_steps() {
    let project = Project::new(SMALL);
    let found = project.0.path().join("found");
    let file = found.join("node-cluster-correct-expected_value.json");
    for _ in 0..2 {
        assert_ran(&project.check("by_value", "--out found"), 1, &[]);
        assert!(!found.join(".replaced").exists());
    }
    let earlier = fs::read(&file).unwrap();
    let ran = project.check("forgets", "--bound crashes=1 --out found");
    assert_ran(&ran, 1, &["note: the earlier found/"]);
    let kept = fs::read_dir(found.join(".replaced")).unwrap();
    let kept: Vec<_> = kept
        .map(|it| fs::read(it.unwrap().path()).unwrap())
        .collect();
    assert!(kept.contains(&earlier) && fs::read(&file).unwrap() != earlier);
    assert_ran(
        &project.run("rerun found --scenario scenario", Some("forgets")),
        0,
        &[],
    );
}

#[test]
fn each_distinct_step_is_requested_once_and_matches_the_schema() {
    let project = Project::new(format!("{SMALL}crashes = 1\naudit = false"));
    let ran = project.check("recorded", "--format json --method search");
    let steps = ran.document()["audit"]["steps"].take();
    let lines = fs::read_to_string(project.0.path().join("lines")).unwrap();
    let requests = Vec::from_iter(lines.lines().step_by(2));
    assert_eq!(steps, requests.len());
    assert_eq!(steps, BTreeSet::from_iter(requests).len());
    let schema = schema("concord.node/1");
    for line in lines.lines() {
        assert!(
            schema.is_valid(&serde_json::from_str::<Value>(line).unwrap()),
            "{line}"
        );
    }
}

#[test]
#[rustfmt::skip]
#[ignore = "long"]
fn scenario_properties_hold_or_report_their_values() {
    let register = r#"{"calls":[[{"type":"write","value":"$fresh"}],[{"type":"read"},{"type":"write","value":7},{"type":"read"}]],"linearizable":"register"}"#;
    let (three, crdt) = ("calls = [[1], [], []]", "[crdt]\nmerges = 2\nspecification = 'counter'");
    let cases: &[(_, _, _, _, &[_])] = &[
        ("by_value", SMALL, "", 1, &["expected 2, but a reads 3, b reads 3"]),
        ("forgets", SMALL, "", 0, &["audit: "]),
        ("forgets", SMALL, "--bound crashes=1", 1, &["expected 2, but a reads 3"]),
        ("once", SMALL, "", 0, &[]),
        // The remaining crash would resend the state, but it need not happen.
        ("once", "calls = [[1], []]\nlosses = 1\ncrashes = 1", "", 1, &["converges is violated", "a reads 1, b reads 0"]),
        ("operations-once", "calls = [[1, 1], [1]]\nexpect = 3", "", 0, &[]),
        ("operations-once", "calls = [[1, 1], []]\nduplicates = 1", "", 1, &["a reads 2, b reads 3"]),
        ("snapshot", "calls = [[1], []]\nfast_timers = true", "", 0, &["PASS  1 run, 1 "]),
        // Acknowledgements neither pile up, nor keep their sender's timer from firing.
        ("acknowledges", three, "--max-states 500000", 3, &[]),
        ("offers", "[crdt]", "", 2, &["needs `merges` or `requests`"]),
        ("chooses", three, "", 0, &[]),
        ("chooses_first", "calls = [[1], []]", "", 0, &[]),
        ("chooses_first", "calls = [[1], []]", "--bound replicas=3", 1, &["b reads 1, c reads 0", "choose 0 at a"]),
        ("offers", "calls = 2", "--format json", 0, &["\"operation\": "]),
        ("by_value", "calls = 3", "", 1, &["call -1 at a"]),
        ("invariant", SMALL, "", 1, &["at_most_two is violated", "3 is too much (a reads"]),
        ("exception", SMALL, "", 1, &["no_exception is violated in 2 steps", "b raises an exception: KeyError: 'x'\n"]),
        ("assertion", SMALL, "", 1, &["an assertion fails at b: nobody writes to me"]),
        // A node that has failed meets every liveness property.
        ("exception", SMALL, "--property converges", 1, &["no_exception is violated"]),
        ("assertion", SMALL, "--property no_exception", 1, &["assertions is violated"]),
        ("snapshot", SMALL, "", 0, &["verified for this cluster and any number of losses, duplicates and partitions"]),
        ("snapshot", SMALL, "--method search", 0, &["restrictions: at most 2 messages of a timer per link\n"]),
        ("snapshot", SMALL, "--max-states 400", 3, &["at most 1 message", "timer_messages=2 searched only up to 400 states"]),
        // A time limit searches in rounds of growing size, which must not end the second search early.
        ("snapshot", FAULTY, "--timeout 600 --method search", 0, &["at most 2 messages"]),
        ("snapshot", "calls = [[1], []]\nslow_timers = true", "", 0, &["restrictions: timers wait for all messages\n"]),
        ("snapshot", "calls = [[1], []]\norder = 'fifo'\nfast_timers = true", "--method search", 0, &["restrictions: equal messages merged\n"]),
        ("snapshot", "calls = [[1], []]\ndata_losses = 1\nexpect = 1", "", 1, &["erase the disk of a"]),
        ("operations-once", "calls = [[], []]\nlosses = 1", "", 3, &["fault never injected: losses=1"]),
        ("register-forwards", "calls = [[{ type = 'write', value = 1 }]]\nlinearizable = 'register'", "", 3, &["no read returns"]),
        ("register-forwards", register, "--max-states 3", 3, &["`converges` needs a `view`"]),
        ("snapshot", "calls = [[1], []]", "--bound replicas=1", 3, &["vacuous:converges"]),
        ("snapshot", "calls = [[1]]", "", 3, &["vacuous:converges"]),
        ("register-forwards", register, "", 3, &["`converges` needs a `view`"]),
        ("register-forwards", register, "--allow no_view", 0, &["allowed no_view"]),
        ("register-forwards", register, "--bound losses=1", 1, &["calls_return is violated", "at b never gets a reply"]),
        ("register-stale", register, "", 1, &["linearizable is violated in 2 steps"]),
        ("offers", crdt, "--bound replicas=3 --bound operations=2", 0, &[]),
        ("by_value", crdt, "", 1, &["node/crdt", "which violates counter"]),
        ("exception", crdt, "", 1, &["panics: KeyError"]),
        ("snapshot", "[crdt]\nrequests = 0\nspecification = 'list'", "", 2, &["`list` cannot read the view 0"]),
        ("chooses", crdt, "", 2, &["supports no random choices"]),
        ("once", crdt, "", 2, &["sends none to node"]),
        ("register-forwards", "calls = [[{ type = 'pop' }]]\nlinearizable = 'set'", "", 2, &["unknown function \"pop\""]),
    ];
    for (variant, scenario, flags, code, parts) in cases {
        println!("{variant} {scenario} {flags}");
        assert_ran(&Project::new(scenario).check(variant, flags), *code, parts);
    }
}

#[test]
#[rustfmt::skip]
fn a_misbehaving_node_gets_a_clear_error() {
    let project = Project::new(SMALL);
    let cases: &[(_, &[_])] = &[
        ("random", &["the node is not deterministic", "`timers` of the last step differs"]),
        ("hidden", &["snapshot is incomplete", "`sends` of the last step differs"]),
        ("hidden_key", &["key is too coarse", "add the missing data to `key`"]),
        ("anonymous", &["would be endless"]),
        ("exit", &["exited without an answer (exit status: 7)", "2  receive [[0,0],[0,0]] from a", "    out of luck"]),
        ("print", &["a line that is not an answer: received something"]),
        ("print_json", &["unknown field `level`"]),
        ("truncated", &["it is not JSON"]),
        ("big_integer", &["does not fit into 64 bits"]),
        ("oversized", &["larger than 16 MiB"]),
        ("mistyped", &["`sends` must be a list of [recipient, body]"]),
        ("stranger", &["unknown recipient 2; the nodes are 0 to 1"]),
        ("future", &["protocol version 2"]),
    ];
    for (variant, parts) in cases {
        let ran = project.check(variant, "");
        assert_ran(&ran, 2, parts);
        assert_eq!(ran.output, "", "{variant}");
    }
    for subcommand in ["simulate --walks 50", "explore --addr 127.0.0.1:0"] {
        let arguments = format!("{subcommand} --scenario scenario");
        assert_ran(&project.run(&arguments, Some("hidden")), 2, &["snapshot is incomplete"]);
        assert_ran(&project.run(&arguments, Some("exit")), 2, &["out of luck"]);
    }
    assert_ran(&project.run("check --node no-such-node", None), 2, &["`no-such-node`: it is not in PATH"]);
}

#[test]
#[ignore = "long"]
fn every_subcommand_reports_a_violation_of_the_second_model() {
    let crdt = "[crdt]\noperations = 2\nmerges = 2\nspecification = 'counter'";
    let project = Project::new(format!("calls = [[2], []]\n{crdt}"));
    let run = |arguments: &str| {
        project.run(
            &format!("{arguments} --scenario scenario"),
            Some("by_value"),
        )
    };
    assert_ran(&run("check node/cluster"), 0, &[]);
    assert_ran(&run("check"), 1, &["node/crdt"]);

    let walks = common::sized(25, 50);
    let simulate = |arguments: &str| run(&format!("simulate --walks {walks} {arguments}"));
    assert_ran(&simulate("node/cluster"), 3, &["1 run"]);
    assert_ran(&simulate("--property counter"), 1, &["1 run"]);
    assert_ran(&simulate("--bound merges=3"), 1, &["2 runs"]);
    let both = simulate("--format json");
    assert_eq!(both.code, 1, "{both:?}");
    let document = both.document();
    assert_valid(&document);
    assert_eq!(document["runs"][1]["model"], "node/crdt");
    assert_eq!(
        document["simulation"]["sampled"]["findings"][0]["property"],
        "converges"
    );

    let report = project.explore("by_value");
    assert!(
        report.contains("First counterexample") && report.contains("node/crdt"),
        "{report}"
    );
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs chromium"]
fn a_counterexample_of_a_node_is_drawn_and_can_be_continued() {
    Project::new(SMALL).serving("by_value", "", |url| {
        let mut page = crate::browser::open_finished(url);
        assert!(page.text(".headline .bad").contains("failed"));
        assert!(
            page.text(".view.shown .sequence .key")
                .contains("what the node reads")
        );
        page.press("ArrowLeft");
        let step = page.text(".view.shown .steps .current > button");
        page.click(".view.shown [data-walk]");
        page.wait("document.querySelector('#by-hand.shown [data-take]') !== null");
        assert_eq!(page.text("#by-hand .steps .current > button"), step);
    });
}

#[test]
fn large_floats_are_not_mistaken_for_oversized_integers() {
    let check =
        |values: &str| check_positional_node(&format!(r#""ordered":true,"ops":[{values}],"#));
    assert_ran(
        &check(r#"1e300,0.00012345678901234567,"\\"100000000000000000000""#),
        0,
        &[],
    );
    for integer in ["18446744073709551616", "-9223372036854775809"] {
        assert_ran(&check(integer), 2, &["does not fit into 64 bits"]);
    }
}

#[test]
fn null_fields_count_as_absent() {
    let ran =
        check_positional_node(r#""ordered":true,"instance":null,"choices":null,"holds":null,"#);
    assert_ran(&ran, 0, &[]);
}

/// Checks a node that keeps the number of its calls in the first field of its snapshot, whose keys are not sorted.
fn check_positional_node(extra_fields: &str) -> Ran {
    let project = Project::new("calls = [[1, 1]]\nexpect = 2\nconverges = false");
    let script = format!(
        r#"while read -r line; do
            count=$(echo "$line" | sed -n 's/.*"state":{{"[a-z]*":\([0-9]\).*/\1/p')
            count=$((${{count:-0}} + $(echo "$line" | grep -o '"call"' | wc -l)))
            echo '{{{extra_fields}"view":'$count',"state":{{"total":'$count',"other":0}}}}'
        done"#
    );
    fs::write(project.0.path().join("node"), script).unwrap();
    let mut command = project.command("check --scenario scenario --max-states 1000", None);
    ran(command.args(["--node", "sh node"]))
}

#[test]
fn ordered_answers_keep_the_order_of_their_snapshot() {
    let ran = check_positional_node(r#""ordered":true,"#);
    assert_ran(&ran, 0, &["1 holds"]);
}

#[test]
fn audit_names_a_dependence_on_the_order_of_keys() {
    let parts = ["depends on the order of keys", r#""ordered":true"#];
    assert_ran(&check_positional_node(""), 2, &parts);
}

#[test]
fn audit_reports_that_its_time_limit_cut_it_short() {
    let project = Project::new("calls = [[1], []]");
    // A pass gets the whole audit, so the search must end early.
    let check = |flags| {
        project.check(
            "slow_replay",
            &format!("--timeout 1 --max-states 20{flags}"),
        )
    };
    assert!(check("").output.contains("audit, cut short: "));
    let document = check(" --format json").document();
    assert_valid(&document);
    let audit = &document["audit"];
    assert_eq!(audit["cut_short"], true);
    assert!(audit["repeated"].as_u64() < audit["steps"].as_u64());
}

#[test]
fn hint_of_an_endless_search_is_a_valid_bound() {
    let script = r#"while read -r line; do
        case $line in *'"term":'*) term=${line#*\"term\":}; term=${term%%\}*} ;; *) term=0 ;; esac
        case $line in *'"name":"é'*) term=$((term + 1)) ;; esac
        echo '{"state":{"term":'$term'},"timers":["élection:1","sync"]}'
    done"#;
    let check = |firings: &str| {
        let project = Project::new(format!(
            "calls = 0\nconverges = false\naudit = false\n{firings}"
        ));
        fs::write(project.0.path().join("node"), script).unwrap();
        let arguments = "check --scenario scenario --max-states 100 --format json";
        ran(project.command(arguments, None).args(["--node", "sh node"])).document()
    };
    let document = check("timer_firings = { sync = [1, 0] }");
    assert_valid(&document);
    let hint = document["runs"][0]["hint"].as_str().unwrap();
    assert!(hint.starts_with("`term` of a"), "{hint}");
    let bound = hint.split('`').nth(3).unwrap();
    assert_eq!(
        bound,
        r#"timer_firings = { sync = [1, 0], "élection" = 2 }"#
    );
    assert_eq!(check(bound)["verdict"], "pass");
}

#[test]
fn simulation_refuses_a_wrong_or_missing_instance() {
    let project = Project::new(format!("{SMALL}audit = false"));
    for cases in [
        r#"*'"instance"'*) field=',"instance":0'"#,
        r#"*'"resume"'*) ;; *'"instance":0'*) field=',"instance":0'"#,
    ] {
        let script = format!(
            r#"while read -r line; do
                field=
                case $line in {cases} ;; esac
                echo '{{"view":0'$field'}}'
            done"#
        );
        fs::write(project.0.path().join("node"), script).unwrap();
        let mut command = project.command("simulate --scenario scenario --walks 1", None);
        let ran = ran(command.args(["--node", "sh node"]));
        assert_ran(&ran, 2, &["must repeat the request's `instance`"]);
    }
}

#[test]
fn shrinker_does_not_restart_a_node_whose_steps_are_unchanged() {
    let project = Project::new("calls = [[], [1, 2, 3, 4, 5, 6, 7, 8, 9]]\naudit = false");
    let script = r#"while read -r line; do
        case $line in *'"node":0'*) echo start >> starts ;; esac
        case $line in *'"body":9'*) echo '{"error":"nine"}' ;; *) echo '{"view":0}' ;; esac
    done"#;
    fs::write(project.0.path().join("node"), script).unwrap();
    let mut command = project.command("simulate --scenario scenario --walks 1", None);
    assert_ran(&ran(command.args(["--node", "sh node"])), 1, &["nine"]);
    let starts = fs::read_to_string(project.0.path().join("starts")).unwrap();
    // The shrinker makes dozens of attempts.
    assert!(starts.lines().count() < 15, "{starts}");
}

#[test]
fn stopped_process_group_ends_in_an_error() {
    let project = Project::new("");
    for (signal, timeout, why) in [
        ("TTIN", 600, "tried to use the terminal"),
        ("TTOU", 600, "tried to use the terminal"),
        ("STOP", 1, "no answer within 1 s"),
    ] {
        let mut command = project.command(&format!("check --node-timeout {timeout}"), None);
        command.args(["--node", &format!("sh -c 'kill -s {signal} 0; read _'")]);
        assert_ran(&ran(&mut command), 2, &[why]);
    }
}

#[test]
fn a_silent_node_times_out() {
    let project = Project::new(format!("{SMALL}timeout = 2"));
    thread::scope(|scope| {
        scope.spawn(|| {
            assert_ran(
                &project.check("unflushed", ""),
                2,
                &["flush standard output"],
            )
        });
        assert_ran(
            &project.check("hang", ""),
            2,
            &["no answer within 2 s", "it may hang"],
        );
    });
}

#[test]
#[cfg(target_os = "linux")]
fn hanging_node_is_killed_when_the_command_exits() {
    use std::process::Stdio;
    use std::time::Duration;

    let wait = |is_done: &dyn Fn() -> bool| {
        (0..6_000).any(|_| {
            is_done() || {
                thread::sleep(Duration::from_millis(10));
                false
            }
        })
    };
    for (signal, code) in [("KILL", None), ("INT", Some(130))] {
        let project = Project::new(format!("{SMALL}timeout = 600"));
        let mut check = project.command("check --scenario scenario", Some("hang"));
        let mut check = check.stdout(Stdio::null()).spawn().unwrap();
        let pid = || fs::read_to_string(project.0.path().join("pid")).unwrap_or_default();
        assert!(wait(&|| !pid().is_empty()));
        crate::support::send_signal(signal, &check.id().to_string());
        assert_eq!(check.wait().unwrap().code(), code);
        // An orphan may stay a zombie, if nothing reaps it.
        let stat = || fs::read_to_string(format!("/proc/{}/stat", pid()));
        assert!(
            wait(&|| stat().ok().is_none_or(|stat| stat.contains(") Z "))),
            "{signal}"
        );
    }
}

#[test]
fn rerun_of_a_node_counterexample_requires_the_node_flag() {
    let project = Project::new(SMALL);
    assert_ran(
        &project.check("by_value", "--out found"),
        1,
        &["concord rerun --node "],
    );
    let file = project
        .0
        .path()
        .join("found/node-cluster-correct-expected_value.json");
    let saved = fs::read_to_string(file).unwrap();
    assert_valid(&serde_json::from_str(&saved).unwrap());
    assert!(!saved.contains("$NODE"));
    assert_ran(&project.run("rerun found", None), 2, &["pass the --node"]);
    let rerun = |flags, variant| {
        project.run(
            &format!("rerun found --scenario scenario{flags}"),
            Some(variant),
        )
    };
    assert_ran(
        &rerun("", "by_value"),
        0,
        &["confirmed", "standard error ends with:\npid "],
    );
    assert_ran(&rerun(" --expect holds", "snapshot"), 0, &["no longer"]);
    for (variant, property) in [
        ("exception", "`no_exception`"),
        ("assertion", "`assertions`"),
    ] {
        assert_ran(&rerun(" --expect holds", variant), 1, &[property]);
    }
    assert_ran(
        &project.run("simulate --walks 50", Some("exception")),
        1,
        &["each call is the number 1", "KeyError"],
    );
}

#[test]
fn rerun_under_another_scenario_confirms_no_fix() {
    let project = Project::new(SMALL);
    assert_ran(&project.check("by_value", "--out found"), 1, &[]);
    let rerun = |flags| {
        project.run(
            &format!("rerun found --expect holds{flags}"),
            Some("by_value"),
        )
    };
    let parts = ["another scenario, in which `calls` is [[2,-1],[1]]"];
    let other = project.0.path().join("other");
    fs::write(&other, "calls = [[5, -1], [6]]\nexpect = 2").unwrap();
    assert_ran(&rerun(" --scenario other"), 2, &parts);
    assert_ran(&rerun(""), 2, &["unusable: --scenario is missing"]);
    fs::write(&other, format!("{SMALL}quiesces = true")).unwrap();
    let fixed = project.run(
        "rerun found --expect holds --scenario other",
        Some("snapshot"),
    );
    assert_ran(&fixed, 2, &["`quiesces` is not set"]);
    // The bounds in the file replace a budget of faults.
    fs::write(&other, format!("{SMALL}crashes = 1")).unwrap();
    assert_ran(&rerun(" --scenario other"), 1, &["confirmed"]);

    // Earlier releases recorded no scenario.
    let file = project
        .0
        .path()
        .join("found/node-cluster-correct-expected_value.json");
    let mut saved: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    saved["explanation"]
        .as_object_mut()
        .unwrap()
        .remove("scenario")
        .unwrap();
    fs::write(file, saved.to_string()).unwrap();
    fs::write(&other, "calls = 3\nexpect = 2").unwrap();
    assert_ran(
        &rerun(" --scenario other"),
        2,
        &["in which `calls` is a list"],
    );
}

#[test]
fn resume_of_a_node_checkpoint_requires_the_node_flag() {
    let project = Project::new(SMALL);
    assert_ran(&project.check("snapshot", "--checkpoint run"), 0, &[]);
    assert_ran(&project.run("resume run", None), 2, &["pass its --node"]);
    let resume = |variant| project.run("resume run --scenario scenario", Some(variant));
    assert_ran(&resume("snapshot"), 0, &["1 holds"]);
    assert_ran(&resume("by_value"), 2, &[]);
}

#[test]
#[rustfmt::skip]
fn scenario_encodings_are_accepted_and_errors_explained() {
    let utf16 = Vec::from_iter(format!("\u{feff}{}", SMALL.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes));
    assert_ran(&Project::new(utf16).check("snapshot", ""), 0, &[]);
    for (scenario, why) in [
        ("", "the scenario is empty"),
        ("# crashes = 1\n", "the scenario is empty"),
        ("{ }", "the scenario is empty"),
        ("timer_messages = 0", "must be at least 1"),
        ("timer_messages = 2\nslow_timers = true", "excludes `slow_timers`"),
        ("crash = 1", "unknown key `crash`; did you mean `crashes`?"),
        ("{\"nodes\": 9}", "1 to 8 nodes are supported, got 9"),
        ("{\"nodes\": 2, \"nodes\": 3}", "duplicate field `nodes`"),
        ("calls = [1, 2]", "`calls` must be a number, or a list of calls for each node"),
        ("nodes = 1\ncalls = [[1], [2]]", "`calls` has 2 lists"),
        ("calls = 1000", "at most 255 calls"),
        ("timeout = -1", "positive number"),
        ("linearizable = 'queue'", "must be register, kv, set or counter"),
        ("eventual = 'queue'", "`eventual` must be register, kv, set or counter"),
        ("causal = 'counter'", "`causal` must be register, kv or set"),
        ("causal = 'kv'\neventual = 'set'", "`causal` and `eventual` must name one data type"),
        ("causal = 'kv'\nmonotonic_reads = true", "need `eventual`"),
        ("causal = 'set'\n[crdt]", "`causal` needs `calls`"),
        ("crdt.specification = ['counter', 3]", "unknown specification 3"),
        ("crashes = 1\n[crdt]", "need `calls`"),
        ("clock_drift = 5", "a fraction from 0 to 1"),
        ("clock_drift = nan", "a fraction from 0 to 1"),
        ("clock_drift = 0.1\n[crdt]", "`clock_drift` needs `calls`"),
        ("max_delay = -1", "a number of milliseconds"),
        ("max_delay = 1\nfast_timers = true", "excludes `fast_timers`"),
        ("timer_firings = 256", "a number up to 255"),
        ("timer_firings = [1, 1, 1]", "one for each node"),
        ("timer_firings = { 'retry:1' = 1 }", "names `retry:1`"),
        ("faulty_nodes = [2]", "from 0 to 1"),
    ] {
        assert_ran(&Project::new(scenario).check("snapshot", ""), 2, &["cannot use the scenario", why]);
    }
}
