//! Random shared-memory programs, searched with and without memoization.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use concord_checker::processes::{Part, Parts, Processes};
use concord_checker::{Check, Checked};
use concord_search::disk::Disk;
use concord_search::model::Verdict;
use fuzzer::sized;
use stateright::Model;

const CELLS: usize = 3;
const PROPERTIES: [&str; 6] = ["safe", "rare", "reached", "live", "step", "no_deadlock"];

/// Returns a pseudo-random number below `end` that depends only on `key`.
fn draw(key: impl Hash, end: usize) -> usize {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish() as usize % end
}

/// A shared-memory program whose threads' instructions are pseudo-random functions of the seed.
struct Program {
    seed: u64,
    threads: usize,
    steps: Arc<AtomicUsize>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Memory {
    cells: [Part<usize>; CELLS],
    counters: Vec<Part<usize>>,
    /// A clone of one memory cell, nested in another part. It keeps the read-tracking tag that it had when it was
    /// cloned.
    saved: Part<Option<Part<usize>>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Action {
    Run(usize, usize),
    /// An action that carries a clone of a memory cell.
    Store(usize, Part<usize>),
    Never,
}

fn program(seed: u64) -> Program {
    Program {
        seed,
        threads: 2 + draw(seed, 2),
        steps: Arc::default(),
    }
}

impl Model for Program {
    type State = Memory;
    type Action = Action;

    fn init_states(&self) -> Vec<Memory> {
        let memory = |first| Memory {
            cells: [first, 1, 0].map(Part::new),
            counters: vec![Part::new(0); self.threads],
            saved: Part::new(None),
        };
        (0..=draw((self.seed, "initial"), 2)).map(memory).collect()
    }

    fn actions(&self, memory: &Memory, actions: &mut Vec<Action>) {
        self.all_actions(memory, actions);
    }

    fn next_state(&self, last: &Memory, action: Action) -> Option<Memory> {
        self.steps.fetch_add(1, Ordering::Relaxed);
        let mut next = last.clone();
        let (thread, choice) = match action {
            Action::Run(thread, choice) => (thread, choice),
            Action::Store(cell, value) => {
                next.cells[cell] = value;
                return Some(next);
            }
            Action::Never => return None,
        };
        let key = (self.seed, thread, *last.counters[thread], choice);
        let [a, b, value] = [0, 1, 2].map(|role| draw((key, role), CELLS));
        next.counters[thread].set(draw((key, "jump"), 4));
        match draw(key, 11) {
            0 => next.cells[a].set(value),
            1 => next.cells[a] = Part::new(value),
            2 => next.cells[a] = last.cells[b].clone(),
            3 => next.cells.swap(a, b),
            4 => *next.cells[a] = (*next.cells[a] + 1) % CELLS,
            5 => next.counters[thread].set(*last.cells[*last.cells[a]]),
            6 => (last.cells[a] == next.cells[b]).then_some(())?,
            7 => next.saved.set(Some(last.cells[a].clone())),
            8 => (last.saved.as_ref()? == &last.cells[a]).then_some(())?,
            9 => next.cells[a] = next.saved.take()?,
            _ => next.counters[(thread + 1) % self.threads].set(value),
        }
        Some(next)
    }

    fn within_boundary(&self, memory: &Memory) -> bool {
        draw((self.seed, "bounded"), 3) != 0 || *memory.cells[1] != 2 || *memory.counters[0] != 1
    }
}

impl Processes for Program {
    fn processes(&self) -> usize {
        self.threads
    }

    fn process_actions(&self, memory: &Memory, thread: usize, actions: &mut Vec<Action>) {
        let key = (self.seed, thread, *memory.counters[thread]);
        let [a, b] = ["a", "b"].map(|role| draw((key, role), CELLS));
        actions.push(Action::Run(thread, 0));
        match draw(key, 6) {
            0 => actions.push(Action::Store(a, memory.cells[b].clone())),
            1 => actions.push(Action::Never),
            2 => actions.push(Action::Run(thread, *memory.cells[a])),
            _ => actions.push(Action::Run(thread, 1)),
        }
    }

    fn parts(memory: &mut Memory, parts: &mut Parts<'_>) {
        parts.add_all(&mut memory.cells).add(&mut memory.saved);
        parts.add_all(&mut memory.counters);
    }
}

/// Returns a pseudo-random predicate that holds in about one state in `rarity`, and whose reads are data-dependent.
fn rare(rarity: usize) -> impl Fn(&Program, &Memory) -> bool + Copy {
    move |program, memory| {
        let first = *memory.cells[draw((program.seed, rarity), CELLS)];
        let second = (first > 0).then(|| &memory.counters[first % program.threads]);
        draw((program.seed, first, second), rarity) == 0
    }
}

fn check(program: Program) -> Check<Program> {
    let seed = program.seed;
    let thread = |action: &Action| match action {
        Action::Run(thread, _) => Some(*thread),
        _ => None,
    };
    let check = Check::new(program)
        .always("safe", |program, memory| !rare(12)(program, memory))
        .always("rare", move |_, memory| draw((seed, memory), 300) != 0)
        .sometimes("reached", rare(9))
        .leads_to("live", rare(2), rare(3))
        .always_step("step", move |_, _, action, next| {
            draw((seed, action, next), 900) != 0
        })
        .no_deadlock()
        .weakly_fair_by(thread)
        .strongly_fair(move |action| draw((seed, action), 3) == 0);
    match draw((seed, "stops"), 4) {
        0 => check.may_stop(),
        _ => check,
    }
}

fn results(checked: &Checked<Program>) -> String {
    assert_eq!(checked.error(), None);
    let counts = (
        checked.states(),
        checked.transitions(),
        checked.depth().unwrap(),
    );
    let verdicts = PROPERTIES.map(|name| (name, checked.verdict(name), checked.path(name)));
    format!("{counts:?} {verdicts:?}")
}

#[test]
fn memoized_search_matches_unmemoized_search() {
    let mut verdicts = Vec::new();
    for seed in 0..sized(10, 60) {
        println!("seed {seed}");
        let (expected, memoized) = (check(program(seed)).run(), check(program(seed)).memoize());
        let actual = match seed % 6 {
            0 => memoized.threads(2).run(),
            1 => {
                let directory = tempfile::tempdir().expect("a temporary directory");
                let checked = memoized.run_on_disk(&Disk::checkpoint(directory.path()));
                checked.expect("the directory is writable")
            }
            _ => memoized.run(),
        };
        assert_eq!(results(&actual), results(&expected), "seed {seed}");
        verdicts.push(["safe", "live"].map(|name| expected.verdict(name)));
    }
    for (property, verdict) in [0, 1]
        .map(|at| [(at, Verdict::Holds), (at, Verdict::Violated)])
        .concat()
    {
        assert!(
            verdicts.iter().any(|it| it[property] == verdict),
            "{property} {verdict:?}"
        );
    }
}

#[test]
fn memoized_steps_are_reused_across_states() {
    let program = Program {
        threads: 5,
        ..program(1)
    };
    let steps = Arc::clone(&program.steps);
    let checked = Check::new(program)
        .memoize()
        .always("true", |_, _| true)
        .run();
    let steps = steps.load(Ordering::Relaxed) as u64;
    assert!(
        steps * 10 < checked.transitions(),
        "{steps} of {}",
        checked.transitions()
    );
}

/// A model that counts to 3 and misuses `Processes`: `MISTAKE` 0 changes a plain field, 1 adds a part twice, and 2
/// omits a process.
struct Mistaken<const MISTAKE: u8>;

impl<const MISTAKE: u8> Model for Mistaken<MISTAKE> {
    type State = (Part<u8>, u8);
    type Action = ();

    fn init_states(&self) -> Vec<Self::State> {
        vec![(Part::new(0), 0)]
    }

    fn actions(&self, _: &Self::State, actions: &mut Vec<()>) {
        actions.push(());
    }

    fn next_state(&self, (part, plain): &Self::State, (): ()) -> Option<Self::State> {
        (**part < 3).then(|| (Part::new(**part + 1), plain + u8::from(MISTAKE == 0)))
    }
}

impl<const MISTAKE: u8> Processes for Mistaken<MISTAKE> {
    fn processes(&self) -> usize {
        usize::from(MISTAKE != 2)
    }

    fn process_actions(&self, _: &Self::State, _: usize, actions: &mut Vec<()>) {
        actions.push(());
    }

    fn parts((part, _): &mut Self::State, parts: &mut Parts<'_>) {
        for _ in 0..=u8::from(MISTAKE == 1) {
            parts.add(part);
        }
    }
}

#[test]
fn invalid_process_declarations_fail_the_check() {
    fn assert_fails(model: impl Processes, why: &str) {
        let checked = Check::new(model)
            .memoize()
            .always("true", |_, _| true)
            .run();
        assert!(
            !checked.holds() && checked.to_string().contains(why),
            "{checked}"
        );
    }
    assert_fails(Mistaken::<0>, "differ outside the parts");
    assert_fails(Mistaken::<1>, "adds a part twice");
    assert_fails(Mistaken::<2>, "no process lists `()`");
}
