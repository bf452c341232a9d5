//! The warnings of `simulate`, and the replay of its counterexamples after a change of the code.

use std::fs;

use concord_checker::registry::{Named, model};
use concord_logs::history::Model;
use concord_node::{Context, Node, Nodes, Scenario};
use serde_json::{Value, json};

use crate::command;

/// A register that announces each write once, and so diverges after a loss.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Announcer(bool);

#[derive(Clone, Copy)]
enum Announces {
    AtOnce,
    Later,
    /// Fixes the bug, because the write has no effect.
    Never,
}

impl Node for Announcer {
    type Call = Value;
    type Reply = Value;
    type Message = ();
    type Timer = ();
    type View = bool;

    fn start(_: &mut Context<Self>) -> Self {
        Announcer(false)
    }

    fn call(&mut self, id: u32, _: Value, context: &mut Context<Self>) {
        match context.config() {
            Announces::AtOnce => self.timer((), context),
            Announces::Later => context.set_timer((), None),
            Announces::Never => {}
        }
        context.reply(id, json!({ "type": "write_ok" }));
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        self.0 = true;
        context.broadcast(());
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {
        self.0 = true;
    }

    fn view(&self) -> bool {
        self.0
    }
}

fn one_write() -> Scenario {
    let write = json!({ "type": "write", "value": 1 });
    Scenario::without_faults().clients([vec![write], vec![]])
}

fn models(announces: Announces, scenario: Scenario) -> Vec<Named> {
    let nodes = Nodes::<Announcer>::cloned(scenario).config(announces);
    vec![model("announcer", nodes.check())]
}

/// Returns a folder with the counterexample of a lost announcement.
fn lost_announcement() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let arguments = format!("simulate announcer --out {}", folder.path().display());
    let models = models(Announces::AtOnce, one_write().losses(1));
    command(models, &arguments, 1);
    folder
}

#[test]
fn simulation_says_if_it_checks_less_than_it_seems_to() {
    let simulate = |scenario, flags: &str| {
        let arguments = format!("simulate announcer {flags}");
        command(models(Announces::AtOnce, scenario), &arguments, 3)
    };
    let plain = simulate(
        one_write().crashes(1).converges(false).quiesces(true),
        "--walks 5",
    );
    assert!(!plain.contains("not checked"), "{plain}");
    assert!(plain.contains("writes precede its crash"), "{plain}");

    let linearizable = one_write().linearizable(Model::Register);
    let causal = one_write().causal(Model::Register).converges(false);
    for (text, warning) in [
        (simulate(linearizable, "--walks 5"), "no read returns"),
        (simulate(causal, "--walks 5"), "`causal` is vacuous"),
        (
            simulate(one_write(), "--timeout 1e-9"),
            "cut short: the timeout ended",
        ),
        (
            simulate(
                Scenario::without_faults().calls(0).quiesces(true),
                "--walks 5",
            ),
            "no message is sent",
        ),
    ] {
        assert!(text.contains(warning), "{text}");
    }
}

#[test]
fn simulation_warns_of_a_history_invariant_without_replies() {
    let simulate = |scenario| {
        let nodes = Nodes::<Announcer>::cloned(scenario).config(Announces::AtOnce);
        let check = nodes.history_invariant("sane", |_, _| true).check();
        command(
            vec![model("announcer", check)],
            "simulate announcer --walks 5",
            3,
        )
    };
    let warning = "`sane` is vacuous: no call returns";
    assert!(simulate(Scenario::without_faults().calls(0)).contains(warning));
    assert!(!simulate(one_write()).contains(warning));
}

#[test]
fn rerun_walks_again_if_a_new_timer_rules_out_the_saved_steps() {
    let folder = lost_announcement();
    let rerun = format!("rerun --expect holds {}", folder.path().display());
    let text = command(models(Announces::Later, one_write().losses(1)), &rerun, 1);
    assert!(text.contains("by other steps"), "{text}");
    let fixed = || models(Announces::Never, one_write().losses(1));
    let text = command(fixed(), &rerun, 0);
    assert!(text.contains("new walks did not violate"), "{text}");
    let text = command(fixed(), &format!("{rerun} --timeout 1e-9"), 3);
    assert!(text.contains("inconclusive"), "{text}");
}

#[test]
fn rerun_walks_again_if_the_saved_steps_end_too_early() {
    let models = |limit: u8| {
        let nodes = Nodes::<Announcer>::cloned(one_write()).config(Announces::AtOnce);
        let nodes = nodes.invariant("few", move |views| {
            views.iter().filter(|view| **view == Some(true)).count() < limit.into()
        });
        vec![model("announcer", nodes.check())]
    };
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().display();
    command(models(1), &format!("simulate announcer --out {path}"), 1);
    let rerun = format!("rerun --expect holds {path}");
    assert!(command(models(2), &rerun, 1).contains("by other steps"));
    command(models(3), &rerun, 0);
}

#[test]
fn saved_read_of_a_known_view_replays() {
    let folder = lost_announcement();
    let file = fs::read_dir(&folder)
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let mut saved: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let steps = saved["steps"].as_array_mut().unwrap();
    let mut read = steps[steps.len() - 1].clone();
    read["action"] = json!({ "kind": "read", "node": 0 });
    read["text"] = "read a".into();
    steps.push(read);
    saved.as_object_mut().unwrap().remove("explanation");
    fs::write(&file, saved.to_string()).unwrap();

    let models = models(Announces::AtOnce, one_write().losses(1));
    command(models, &format!("rerun {}", file.display()), 0);
}
