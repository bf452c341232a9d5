//! Lets a search's signature, a digest of sampled model behavior, be computed from the memoization tables.

use super::expanded::Expanded;
use super::frontier::Memoized;
use crate::fingerprint::Fingerprint;
use crate::frontier::Frontier as _;
use crate::signature::{Sampled, Transition};

impl Sampled for Memoized<'_> {
    type State = Box<[u32]>;

    fn initial_states(&mut self) -> Vec<Box<[u32]>> {
        let rows = self.successors(None);
        rows.chunks_exact(self.model.width).map(Box::from).collect()
    }

    fn transitions(&mut self, row: &Self::State) -> (Vec<Transition<Box<[u32]>>>, u64) {
        let Expanded {
            kinds,
            labels,
            targets,
            ..
        } = self.expand_one(Some(row));
        let fingerprints = self.fingerprints(&targets).to_vec();
        let rows = targets.chunks_exact(self.model.width).zip(fingerprints);
        let transitions = rows.enumerate().filter_map(|(step, (row, fingerprint))| {
            let instance = self.model.machine.labels.instance(labels[step]).cloned();
            Some(((kinds[step], instance), fingerprint?, row.into()))
        });
        let transitions = Vec::from_iter(transitions);
        let cut = kinds.len() - transitions.len();
        (transitions, cut as u64)
    }

    fn fingerprint_of(&mut self, row: &Self::State) -> Fingerprint {
        self.fingerprints(row)[0].expect("a sampled state is within the boundary")
    }

    fn predicates(&mut self, row: &Self::State, open: u64) -> u64 {
        self.narrow(open);
        let memoized = self.model.learn(|machine| machine.evaluate(row));
        memoized | self.workers[0].evaluate_opaque(row, self.model.context())
    }
}
