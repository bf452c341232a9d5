//! A sample program with one site for each kind of mutation.

const LIMIT: u32 = 3;

#[derive(Clone, Copy)]
enum Kind {
    Plain,
    Marked(u32),
    Other,
}

#[derive(Default)]
struct State {
    sum: u32,
    list: Vec<u32>,
    open: bool,
}

impl State {
    fn step(&mut self, kind: Kind, next: Option<u32>) -> Result<(), ()> {
        if let Some(next) = next
            && next < 2
        {
            self.list.push(next);
        }
        if !self.open {
            self.sum += 2;
        }
        self.open = true;
        if self.list.is_empty() || self.sum == 4 {
            return Ok(());
        }
        self.check()?;
        match kind {
            Kind::Marked(mark) if mark > LIMIT => self.list.clear(),
            Kind::Plain => self.list.push(7),
            _ => {}
        }
        match kind {
            Kind::Other => {
                self.sum *= 5;
            }
            Kind::Plain | Kind::Marked(_) => {}
        }
        for _ in 0..2 {
            self.sum += 1;
        }
        Ok(())
    }

    fn check(&mut self) -> Result<(), ()> {
        self.sum -= 1;
        Ok(())
    }

    const fn evaluated() -> u32 {
        1 + 1
    }
}

fn main() {
    let kinds = [Kind::Plain, Kind::Marked(3), Kind::Marked(4), Kind::Other];
    for kind in kinds {
        for next in [None, Some(1), Some(2)] {
            let mut state = State::default();
            let first = state.step(kind, next);
            let second = state.step(kind, next);
            let State { sum, list, open } = state;
            println!("{first:?} {second:?} {sum} {list:?} {open} {}", State::evaluated());
        }
    }
}

mod mutant;
