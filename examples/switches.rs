//! A plain stateright model with a parameter and symmetry reduction, wrapped in concord's command line.
//!
//! `cargo run -p concord-examples --example switches -- check --bound switches=5 --safety-only --symmetry`

use std::process::ExitCode;

use concord::Check;
use concord::stateright::Model;

/// Interchangeable light switches. A state has one bit for each.
struct Switches {
    count: u8,
}

#[derive(Clone, Debug, PartialEq)]
enum Flip {
    On(u8),
    Off(u8),
}

impl Model for Switches {
    type State = u128;
    type Action = Flip;

    fn init_states(&self) -> Vec<u128> {
        vec![0]
    }

    fn actions(&self, state: &u128, flips: &mut Vec<Flip>) {
        flips.extend((0..self.count).map(|switch| match state >> switch & 1 {
            0 => Flip::On(switch),
            _ => Flip::Off(switch),
        }));
    }

    fn next_state(&self, state: &u128, flip: Flip) -> Option<u128> {
        let (Flip::On(switch) | Flip::Off(switch)) = flip;
        Some(state ^ (1 << switch))
    }
}

fn main() -> ExitCode {
    let check = Check::new(Switches { count: 3 })
        .parameter("switches", |model| &mut model.count)
        .representative(|state| (1 << state.count_ones()) - 1)
        .always("fuse_holds", |_, state| state.count_ones() <= 4)
        .always_eventually("light", |_, state| *state != 0);
    concord::command([concord::model("switches", check)])
}
