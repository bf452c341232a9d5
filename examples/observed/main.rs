//! A model of the replicated register in `register.py`, and a command that validates that program's logs against it.

struct Register;

/// A write as (time, writer, value). The greatest write wins.
type Write = (u32, usize, u8);

#[derive(Clone, Debug, PartialEq)]
enum Action {
    Write { node: usize, value: u8 },
    Merge { node: usize, write: Write },
}

impl concord::stateright::Model for Register {
    /// The write that each node holds, and every write that was ever sent.
    type State = ([Write; 3], std::collections::BTreeSet<Write>);
    type Action = Action;

    fn init_states(&self) -> Vec<Self::State> {
        vec![Self::State::default()]
    }

    fn actions(&self, (_, sent): &Self::State, actions: &mut Vec<Action>) {
        for node in 0..3 {
            actions.extend((0..10).map(|value| Action::Write { node, value }));
            actions.extend(sent.iter().map(|&write| Action::Merge { node, write }));
        }
    }

    fn next_state(&self, state: &Self::State, action: Action) -> Option<Self::State> {
        let (mut held, mut sent) = state.clone();
        match action {
            Action::Write { node, value } => {
                held[node] = (held[node].0 + 1, node, value);
                sent.insert(held[node]);
            }
            Action::Merge { node, write } => held[node] = held[node].max(write),
        }
        Some((held, sent))
    }
}

fn main() -> std::process::ExitCode {
    concord::command([concord::model("register", Register)])
}

#[cfg(test)]
mod tests;
