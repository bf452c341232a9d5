//! The hint for a search that does not finish. Each bound that it suggests is applied.

use std::collections::BTreeMap;
use std::time::Duration;

use concord_checker::Checked;
use concord_checker::registry::model;
use concord_node::growth::probe::set_probe_timeout;
use concord_node::{Context, Key, Model, Node, Nodes, Scenario};
use serde_json::Value;

use crate::command;

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    /// Each election raises the term, and a heartbeat repeats beside it.
    Elects,
    /// The term grows only at the receiver of a timer's message.
    Gossips,
    /// One of five choices continues the retries.
    Retries,
    /// The term rises once in 40 firings.
    Ticks,
    TwoTimers,
    Saves,
    NamesTimers,
    Floods,
    /// A timer begins an exchange that needs no further firing.
    Echoes,
    /// The term stops at 60.
    Saturates,
    Waits,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Member {
    term: u32,
    ticks: u32,
    log: BTreeMap<usize, bool>,
}

#[derive(Clone, Debug, PartialEq)]
enum Timer {
    Election,
    Heartbeat,
    Retry(u32),
}

impl Node for Member {
    type Call = ();
    type Reply = ();
    type Message = u32;
    type Timer = Timer;
    type View = ();

    fn start(context: &mut Context<Self>) -> Self {
        let millis = Duration::from_millis;
        match *context.config() {
            Mode::Elects | Mode::TwoTimers => {
                context.set_timer(Timer::Election, None);
                context.set_timer(Timer::Heartbeat, None);
            }
            _ if context.node() > 0 => {}
            Mode::Waits => {
                context.set_timer(Timer::Election, millis(600_000));
                context.set_timer(Timer::Heartbeat, millis(1));
            }
            Mode::NamesTimers => context.set_timer(Timer::Retry(0), None),
            Mode::Floods => context.set_timer(Timer::Election, millis(10)),
            _ => context.set_timer(Timer::Election, None),
        }
        Member::default()
    }

    fn receive(&mut self, from: usize, hops: u32, context: &mut Context<Self>) {
        match context.config() {
            Mode::Gossips => self.term += 1,
            Mode::Echoes => context.send(from, hops + 1),
            _ => {}
        }
    }

    fn timer(&mut self, timer: Timer, context: &mut Context<Self>) {
        let mut after = None;
        match (*context.config(), &timer) {
            (Mode::Elects | Mode::TwoTimers, Timer::Election) => self.term += 1,
            (Mode::TwoTimers, _) => _ = self.log.insert(self.log.len(), true),
            (Mode::Ticks, _) => {
                self.ticks = (self.ticks + 1) % 40;
                self.term += u32::from(self.ticks == 0);
            }
            (Mode::Gossips, _) => context.broadcast(0),
            (Mode::Retries, _) if context.choose(5) > 0 => return,
            (Mode::Retries, _) => self.term += 1,
            (Mode::Saves, _) => {
                let count: u32 = context.durable().unwrap_or(0);
                context.save(&(count + 1));
            }
            (_, Timer::Retry(attempt)) => {
                return context.set_timer(Timer::Retry(attempt + 1), None);
            }
            (Mode::Floods, _) => {
                self.term ^= 1;
                context.broadcast(0);
                after = Some(Duration::from_millis(10));
            }
            (Mode::Echoes, _) => return context.broadcast(0),
            (Mode::Saturates, _) => self.term = (self.term + 1).min(60),
            (Mode::Waits, _) => after = Some(Duration::from_millis(1)),
            _ => {}
        }
        context.set_timer(timer, after);
    }

    fn view(&self) {}

    fn key(&self) -> Option<Key> {
        Some(Key::new(self))
    }
}

/// Returns the scenario of every test, and lets the test's probes finish on a busy machine.
fn scenario() -> Scenario {
    set_probe_timeout(Duration::from_secs(600));
    Scenario::without_faults()
        .calls(0)
        .converges(false)
        .audit(false)
}

fn hint(checked: &Checked<Model>) -> String {
    let text = checked.to_string();
    let hint = text.lines().find_map(|line| line.strip_prefix("hint: "));
    hint.unwrap_or_else(|| panic!("there is no hint: {text}"))
        .to_owned()
}

/// Returns the hint of a cloned node, after checking that the search finishes under the bounds that it suggests.
fn applied_hint(mode: Mode) -> String {
    let run = |scenario, states| {
        Nodes::<Member>::cloned(scenario)
            .config(mode)
            .check()
            .max_states(states)
            .run()
    };
    let hint = hint(&run(scenario(), 20));
    let mut bounded = scenario();
    for call in hint.split(".timer_firings_of(\"").skip(1) {
        let (name, _) = call.split_once("\", &[2])").unwrap();
        bounded = bounded.timer_firings_of(name, &[2]);
    }
    if hint.contains("timer_firings") {
        assert!(run(bounded, 10_000).is_complete(), "{hint}");
    }
    hint
}

#[track_caller]
fn assert_hint(mode: Mode, parts: &[&str]) {
    let hint = applied_hint(mode);
    assert!(
        parts.iter().all(|part| hint.contains(part)),
        "expected {parts:?}: {hint}"
    );
}

#[test]
fn growing_field_is_named_with_only_its_timer() {
    let bound = "so far), by timer Election; `.timer_firings_of(\"Election\", &[2])` ";
    assert_hint(Mode::Elects, &["`term` of a, b keeps growing (", bound]);
}

#[test]
fn timer_is_found_through_its_messages() {
    assert_hint(
        Mode::Gossips,
        &[
            "`term` of b keeps growing",
            "by timer Election;",
            "stop that",
        ],
    );
}

#[test]
fn growth_is_found_behind_unlikely_choices() {
    assert_hint(Mode::Retries, &["`term` of a keeps growing", "stop that"]);
}

#[test]
fn slow_growth_is_told_from_the_counter_that_drives_it() {
    let hint = applied_hint(Mode::Ticks);
    assert!(
        hint.contains("`term` of a") && !hint.contains("`ticks`"),
        "{hint}"
    );
}

#[test]
fn independent_timers_are_all_bounded() {
    assert_hint(
        Mode::TwoTimers,
        &["by timers ", "\"Election\"", "\"Heartbeat\"", "stop that"],
    );
}

#[test]
fn growth_outside_the_fields_is_named() {
    assert_hint(
        Mode::Saves,
        &["the saved value of a keeps growing", "stop that"],
    );
    assert_hint(
        Mode::NamesTimers,
        &["the name of timer Retry of a keeps growing", "stop that"],
    );
    assert_hint(
        Mode::Floods,
        &[
            "the number of messages in flight keeps growing",
            "stop that",
        ],
    );
}

#[test]
fn endless_exchange_gets_no_bound() {
    let hint = applied_hint(Mode::Echoes);
    assert!(
        hint.starts_with("the content of the messages keeps growing"),
        "{hint}"
    );
    assert!(
        hint.contains("no timer feeds") && !hint.contains("timer_firings"),
        "{hint}"
    );
}

#[test]
fn finite_spaces_are_not_called_endless() {
    assert_hint(
        Mode::Saturates,
        &["nothing seems to grow", "`term` of a has many values (61 "],
    );
    assert_hint(
        Mode::Waits,
        &[
            "nothing seems to grow",
            "clocks",
            "every 1ms while timer Election takes 600s",
        ],
    );
}

#[test]
fn every_limit_gives_the_hint_of_a_key() {
    let check = || {
        Nodes::<Member>::replayed(scenario())
            .config(Mode::Gossips)
            .check()
    };
    for check in [
        check().max_depth(3),
        check().timeout(Duration::ZERO),
        check().memory(1),
    ] {
        let hint = hint(&check.run());
        assert!(
            hint.starts_with("`term` in the key of b keeps growing"),
            "{hint}"
        );
    }
}

#[test]
fn finished_search_has_no_hint() {
    let checked = Nodes::<Member>::cloned(scenario())
        .config(Mode::Saturates)
        .run();
    assert!(
        checked.is_complete() && !checked.to_string().contains("hint"),
        "{checked}"
    );
}

/// A node without a key, which passes on each call.
struct Anonymous;

impl Node for Anonymous {
    type Call = u8;
    type Reply = u8;
    type Message = u8;
    type Timer = ();
    type View = ();

    fn start(_: &mut Context<Self>) -> Self {
        Anonymous
    }

    fn call(&mut self, id: u32, call: u8, context: &mut Context<Self>) {
        context.broadcast(call);
        context.reply(id, call);
    }

    fn receive(&mut self, _: usize, _: u8, _: &mut Context<Self>) {}

    fn view(&self) {}
}

#[test]
fn missing_key_and_recorded_history_are_named() {
    let nodes = Nodes::<Anonymous>::replayed(scenario().clients([[1, 2], [3, 4]]))
        .history_invariant("any", |_, _| true);
    let hint = hint(&nodes.check().max_states(20).run());
    for part in ["nothing seems to grow", "history of calls", "`Node::key`"] {
        assert!(hint.contains(part), "{hint}");
    }
}

#[test]
fn command_gives_the_hint_for_its_bounds_as_text_and_json() {
    let models = || {
        vec![model(
            "member",
            Nodes::<Member>::cloned(scenario())
                .config(Mode::Gossips)
                .check(),
        )]
    };
    let text = command(
        models(),
        "check --max-states 20 --timeout 600 --bound replicas=3",
        3,
    );
    assert_eq!(
        text.matches("hint: `term` of b, c keeps growing").count(),
        1,
        "{text}"
    );
    let document: Value =
        serde_json::from_str(&command(models(), "check --max-states 20 --format json", 3)).unwrap();
    assert!(
        document["runs"][0]["hint"]
            .as_str()
            .unwrap()
            .starts_with("`term` of b keeps")
    );
}
