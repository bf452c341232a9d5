//! Measures whether a step costs more in a longer walk. The subjects have bounded states, so any growth is concord's.
//!
//! Each walk has a process of its own, so that its peak memory does not depend on earlier walks.

use std::env;
use std::process::{Command, Stdio};

use concord::Check;
use concord::Walks;
use concord::crdt::{Convergence, Replicated};
use concord::node::{Context, Node, Nodes, Scenario};

use super::{number, option, seeds};
use support::cpu::CpuTime;
use support::memory::peak_bytes;

const DEPTHS: [usize; 3] = [1_000, 10_000, 100_000];
/// The option of a process that takes one walk, before `SUBJECT,DEPTH,SEED`.
const WALK: &str = "--walk=";

/// A node that gossips the highest number that it knows.
struct Highest(u8);

impl Node for Highest {
    type Call = u8;
    type Reply = ();
    type Message = u8;
    type Timer = ();
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        context.set_timer((), None);
        Highest(0)
    }

    fn ops(&self) -> Vec<u8> {
        vec![1, 2, 3]
    }

    fn call(&mut self, id: u32, number: u8, context: &mut Context<Self>) {
        self.0 = self.0.max(number);
        context.reply(id, ());
    }

    fn receive(&mut self, _from: usize, number: u8, _: &mut Context<Self>) {
        self.0 = self.0.max(number);
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        context.broadcast(self.0);
        context.set_timer((), None);
    }

    fn view(&self) -> u8 {
        self.0
    }
}

/// An operation-based counter.
struct Counter(i64);

impl Replicated for Counter {
    type Op = i64;
    type Message = i64;
    type Value = i64;

    fn ops(&self, _fresh: char) -> Vec<i64> {
        vec![-1, 1]
    }

    fn apply(&mut self, amount: &i64) -> Option<i64> {
        self.receive(amount);
        Some(*amount)
    }

    fn receive(&mut self, amount: &i64) {
        self.0 += amount;
    }

    fn value(&self) -> i64 {
        self.0
    }
}

/// Takes the walks, and returns the number of their steps.
fn walk(subject: &str, walks: Walks) -> u64 {
    let sampled = if subject == "node" {
        let check = Nodes::<Highest>::replayed(Scenario::standard().nodes(3)).check();
        check.threads(1).simulate(walks).sampled().cloned()
    } else {
        let check = Check::from(Convergence::new(|_| Counter(0)).replicas(3));
        check.threads(1).simulate(walks).sampled().cloned()
    };
    let sampled = sampled.expect("the subject can be simulated");
    assert_eq!(sampled.findings, [], "{subject}, seed {}", sampled.seed);
    sampled.steps
}

/// Takes the walk that the arguments name, and prints its steps, nanoseconds and bytes. Returns whether they name one.
pub(crate) fn answer() -> bool {
    let Some(text) = option(WALK) else {
        return false;
    };
    let [subject, depth, seed] = Vec::from_iter(text.split(','))[..] else {
        panic!("usage: {WALK}SUBJECT,DEPTH,SEED");
    };
    // A short walk first pages in the code.
    walk(subject, Walks::new(0, 1, 10));
    let clock = CpuTime::Process;
    let old_peak = peak_bytes();
    let start = clock.now();
    let steps = walk(subject, Walks::new(number(seed), 1, number(depth) as usize));
    let nanos = (clock.now() - start).as_nanos();
    println!("{steps} {nanos} {}", peak_bytes().saturating_sub(old_peak));
    true
}

/// Returns the steps, the nanoseconds of CPU time and the increase in peak memory of a walk in a new process.
fn ask(subject: &str, depth: usize, seed: u64) -> Vec<u64> {
    let mut command = Command::new(env::current_exe().expect("a bench has a program"));
    command.arg(format!("{WALK}{subject},{depth},{seed}"));
    let child = command.stderr(Stdio::inherit()).output();
    let child = child.expect("the program starts");
    assert!(child.status.success(), "{command:?}: {}", child.status);
    let output = String::from_utf8_lossy(&child.stdout);
    output.split_whitespace().map(number).collect()
}

pub(crate) fn measure() {
    if cfg!(not(target_os = "linux")) {
        return println!("skipped: `length` reads /proc");
    }
    println!(
        "\nlength, seeds {:?}: means of one walk and its audit",
        seeds()
    );
    println!("subject   depth    steps   CPU ms  µs/step  ratio  peak MiB  bytes/step");
    for subject in ["node", "crdt"] {
        let mut previous = None;
        for depth in DEPTHS {
            let costs = Vec::from_iter(seeds().map(|seed| ask(subject, depth, seed)));
            let sum = |index: usize| costs.iter().map(|cost| cost[index] as f64).sum::<f64>();
            let [steps, nanos, bytes] = [0, 1, 2].map(|index| sum(index) / costs.len() as f64);
            let micros = nanos / steps / 1e3;
            let ratio = previous.replace(micros).map(|previous| micros / previous);
            println!(
                "{subject:7}{depth:8}{steps:9.0}{:9.1}{micros:9.2}{:>7}{:10.1}{:12.0}",
                nanos / 1e6,
                ratio.map_or_else(String::new, |ratio| format!("{ratio:.2}")),
                bytes / f64::from(1 << 20),
                bytes / steps,
            );
        }
    }
}
