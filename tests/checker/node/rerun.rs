//! Tests that a saved bug counts as fixed after a real fix, and after no harmless change.

use std::fs;
use std::time::Duration;

use concord_checker::registry::model;
use concord_node::{Context, Node, Nodes, Scenario};
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::rerun::RerunVerdict;
use fuzzer::{seed, sized};
use rand::SeedableRng as _;
use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;
use tempfile::TempDir;

use crate::command;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Bug {
    CountsDuplicate,
    RepeatsAfterCrash,
    MishandlesRareKey,
    SendsOnce,
    Expires,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Change {
    RenamedTimer,
    RenamedMessage,
    RenamedCall,
    ExtraMessage,
    ExtraTimer,
    LongerTimer,
    Heartbeat,
    /// Removes the bug.
    Fix,
}

const HARMLESS: [Change; 7] = [
    Change::RenamedTimer,
    Change::RenamedMessage,
    Change::RenamedCall,
    Change::ExtraMessage,
    Change::ExtraTimer,
    Change::LongerTimer,
    Change::Heartbeat,
];

#[derive(Clone, Debug)]
struct Program {
    bug: Bug,
    /// The duration of the timer that publishes the count.
    delay: Option<Duration>,
    changes: Vec<Change>,
}

/// A counter that node 0 increments once, and publishes to node 1 by a timer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counter {
    count: u8,
    call: Option<&'static str>,
}

const BEAT: Duration = Duration::from_secs(1);

impl Node for Counter {
    type Call = String;
    type Reply = ();
    type Message = (String, u8);
    type Timer = Timer;
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        let program = context.config::<Program>().clone();
        let count = context.durable().unwrap_or(0);
        let is_writer = context.node() == 0;
        if is_writer && count > 0 {
            program.schedule(context);
        }
        if is_writer && program.has(Change::Heartbeat) {
            context.set_timer(Timer::Beat, BEAT);
        }
        let call = is_writer.then(|| program.select(Change::RenamedCall, "add", "plus"));
        Counter { count, call }
    }

    fn ops(&self) -> Vec<String> {
        Vec::from_iter(self.call.map(str::to_owned))
    }

    fn call(&mut self, id: u32, _: String, context: &mut Context<Self>) {
        self.count = 1;
        context.save(&self.count);
        context.reply(id, ());
        let program = context.config::<Program>().clone();
        if program.has(Change::ExtraTimer) {
            context.set_timer(Timer::Prepare, program.delay.map(|_| BEAT));
        } else {
            program.schedule(context);
        }
    }

    fn timer(&mut self, timer: Timer, context: &mut Context<Self>) {
        let program = context.config::<Program>().clone();
        let is_fixed = program.has(Change::Fix);
        match timer {
            Timer::Beat => context.set_timer(timer, BEAT),
            Timer::Prepare => program.schedule(context),
            Timer::Expire => self.count = 0,
            Timer::Flush | Timer::Publish => {
                if program.has(Change::ExtraMessage) {
                    context.send(1, ("hello".to_owned(), 0));
                }
                let is_wrong = program.bug == Bug::MishandlesRareKey && context.choose(50) == 7;
                let name = program.select(Change::RenamedMessage, "increment", "bump");
                context.send(1, (name.to_owned(), 1 + u8::from(is_wrong && !is_fixed)));
                match program.bug {
                    Bug::SendsOnce if is_fixed => context.send(1, ("again".to_owned(), 1)),
                    Bug::Expires if !is_fixed => context.set_timer(Timer::Expire, program.delay),
                    _ => {}
                }
            }
        }
    }

    fn receive(&mut self, _: usize, (_, amount): (String, u8), context: &mut Context<Self>) {
        let program = context.config::<Program>();
        self.count = program.select(Change::Fix, self.count + amount, self.count.max(amount));
        context.save(&self.count);
    }

    fn view(&self) -> u8 {
        self.count
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Timer {
    Beat,
    Prepare,
    Flush,
    Publish,
    Expire,
}

impl Program {
    fn new(bug: Bug, delay: Option<Duration>) -> Self {
        Program {
            bug,
            delay,
            changes: Vec::new(),
        }
    }

    fn with(&self, changes: &[Change]) -> Self {
        Program {
            changes: changes.to_vec(),
            ..*self
        }
    }

    fn has(&self, change: Change) -> bool {
        self.changes.contains(&change)
    }

    fn select<T>(&self, change: Change, before: T, after: T) -> T {
        if self.has(change) { after } else { before }
    }

    fn schedule(&self, context: &mut Context<Counter>) {
        let timer = self.select(Change::RenamedTimer, Timer::Flush, Timer::Publish);
        let factor = self.select(Change::LongerTimer, 1, 2);
        context.set_timer(timer, self.delay.map(|delay| delay * factor));
    }

    /// Returns the scenario of a quick test, which lacks the faults of the saved run.
    fn scenario(&self) -> Scenario {
        let converges = matches!(self.bug, Bug::SendsOnce | Bug::Expires);
        Scenario::without_faults()
            .nodes(2)
            .calls(1)
            .converges(converges)
            .settle_steps(50)
    }

    fn nodes(&self, scenario: Scenario) -> Nodes<Counter> {
        Nodes::cloned(scenario)
            .config(self.clone())
            .invariant("once", |views| views[1] <= Some(1))
    }

    /// Returns a folder with the counterexample that a subcommand finds.
    fn save(&self, scenario: Scenario, subcommand: &str) -> TempDir {
        let folder = tempfile::tempdir().unwrap();
        let bound = match self.bug {
            Bug::CountsDuplicate => "--bound duplicates=1",
            Bug::RepeatsAfterCrash => "--bound crashes=1",
            Bug::SendsOnce => "--bound losses=1",
            Bug::MishandlesRareKey | Bug::Expires => "--bound losses=0",
        };
        let arguments = format!(
            "{subcommand} counter {bound} --threads 1 --out {}",
            folder.path().display()
        );
        command(
            vec![model("counter", self.nodes(scenario).check())],
            &arguments,
            1,
        );
        folder
    }

    #[track_caller]
    fn rerun(&self, scenario: Scenario, folder: &TempDir, code: u8) -> String {
        println!("{self:?}");
        let arguments = format!("rerun --expect holds {}", folder.path().display());
        command(
            vec![model("counter", self.nodes(scenario).check())],
            &arguments,
            code,
        )
    }
}

fn read(folder: &TempDir) -> Saved {
    let file = fs::read_dir(folder).unwrap().next().unwrap().unwrap();
    Saved::read(&fs::read(file.path()).unwrap()).unwrap()
}

#[test]
fn twenty_saved_bugs_pass_after_their_fixes_and_after_no_harmless_change() {
    let seed = seed();
    println!("seed {seed}");
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut cases = Vec::new();
    for bug in [
        Bug::CountsDuplicate,
        Bug::RepeatsAfterCrash,
        Bug::MishandlesRareKey,
        Bug::SendsOnce,
        Bug::Expires,
    ] {
        // A walk whose views agree waits only for timers with durations.
        for delay in [(bug == Bug::Expires).then_some(BEAT), Some(3 * BEAT)] {
            cases.push((Program::new(bug, delay), "check".to_owned()));
            cases.push((
                Program::new(bug, delay),
                format!("simulate --depth 20 --seed {seed}"),
            ));
        }
    }
    cases.shuffle(&mut random);
    for (program, subcommand) in &cases[..sized(2, 20)] {
        println!("{subcommand}");
        let folder = program.save(program.scenario(), subcommand);
        let found = read(&folder).counterexample;
        let mut changes = HARMLESS;
        for round in 0..sized(1, 4) {
            changes.shuffle(&mut random);
            let changed = program.with(&changes[..=(round + 2) % changes.len()]);
            changed.rerun(program.scenario(), &folder, 1);
            let rerun = changed.nodes(program.scenario()).check().rerun(&found);
            assert_eq!(rerun.verdict, RerunVerdict::Confirmed, "{rerun:?}");
        }
        // The last change, a heartbeat, makes each new walk long.
        let mut changes = HARMLESS[..sized(3, 7)].to_vec();
        changes.push(Change::Fix);
        program.with(&changes).rerun(program.scenario(), &folder, 0);
    }
}

#[test]
fn saved_time_and_draws_find_a_rare_bug_that_a_heartbeat_hides_from_walks() {
    let program = Program::new(Bug::MishandlesRareKey, Some(3_000 * BEAT));
    let mut found = read(&program.save(program.scenario(), "simulate --depth 20")).counterexample;
    // Earlier releases did not save the walks.
    found.bounds.retain(|name, _| !name.starts_with("walk_"));
    let changed = program.with(&[Change::Heartbeat, Change::RenamedTimer, Change::RenamedCall]);
    let rerun = changed.nodes(program.scenario()).check().rerun(&found);
    assert_eq!(rerun.verdict, RerunVerdict::Confirmed, "{rerun:?}");
}

#[test]
fn rerun_that_cannot_reach_the_saved_time_is_inconclusive() {
    let program = Program::new(Bug::CountsDuplicate, Some(600 * BEAT));
    let scenario = || program.scenario().timer_firings(2);
    for (subcommand, reason) in [
        ("check", "stops the time"),
        ("simulate", "saved virtual time"),
    ] {
        let folder = program.save(scenario(), subcommand);
        let text = program
            .with(&[Change::Heartbeat])
            .rerun(scenario(), &folder, 3);
        assert!(text.contains(reason), "{text}");
        program.with(&[Change::Fix]).rerun(scenario(), &folder, 0);
    }
}
