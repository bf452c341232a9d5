//! Collects the successors of recomputed states, before it is known which of them are new.

use super::replayed::{Reloading, Tree};
use crate::bfs::Explored;
use crate::edges::Edges;
use crate::fingerprint::Fingerprint;
use crate::frontier::{Frontier, NO_POSITION, Steps};
use crate::limits::{Clock, Limits};
use crate::properties::CompiledProperties;
use crate::visited::Visited;

/// The successors generated in one round of delayed duplicate detection, with a table of recently seen states.
pub struct Expansion {
    /// The recently seen states, numbered by table index instead of state id. Kept across rounds while memory allows.
    pub table: Visited,
    /// The possibly new states that this round added to `table`, in table order.
    pub candidates: Vec<Candidate>,
    /// The [position](Steps::positions) of the action that led to each candidate.
    pub positions: Vec<u8>,
    /// The number of parents whose children are complete, including those of this round.
    pub families: u32,
    pub actions: Vec<u64>,
    pub cut: u64,
    /// For each property, the first state that decides it, as in [`Explored::found`]. A state of this round is given by
    /// its table index.
    pub found: Vec<Option<u32>>,
    /// The predicate values of each candidate, and the transitions by table index. `None` unless liveness is checked.
    pub graph: Option<(Vec<u64>, Edges)>,
}

/// A successor that is not among the recently seen states, and so may be new.
pub struct Candidate {
    pub fingerprint: Fingerprint,
    /// The state's parent, as an index of the spanning tree's child lists. Replaced by the state's id if it proves new.
    pub place: u32,
    pub step: u32,
}

impl Expansion {
    /// Creates an expansion that continues from `explored`, with an empty table of recent states.
    pub fn after(explored: &Explored) -> Self {
        Expansion {
            table: Visited::default(),
            candidates: Vec::new(),
            positions: Vec::new(),
            families: explored.ancestry.families(),
            actions: explored.actions.clone(),
            cut: explored.cut,
            found: explored.found.clone(),
            graph: explored.edges.as_ref().map(|_| (Vec::new(), Edges::new())),
        }
    }

    /// Returns the id of the next state to expand.
    pub fn expanded(&self) -> u32 {
        self.families - 1
    }

    /// Adds the initial states as the first candidates for new states.
    pub fn begin(&mut self, frontier: &mut dyn Frontier, compiled: &CompiledProperties) {
        let initial = frontier.begin();
        self.take_block(frontier, vec![initial], compiled);
    }

    /// Recomputes and expands the next `states` states. Returns the sum of their fingerprints, as [`Reloading::load`]
    /// does.
    pub fn expand(
        &mut self,
        model: &mut dyn Reloading,
        tree: &Tree<'_>,
        states: u32,
        compiled: &CompiledProperties,
    ) -> Option<u64> {
        let end = self.expanded() + states;
        model.frontier().narrow(compiled.open(&self.found));
        let sum = model.load(self.expanded()..end, tree)?;
        // A checkpoint is made between whole loads.
        let unlimited = Limits::default();
        let clock = Clock::start(&unlimited);
        while self.expanded() < end {
            let block = model.frontier().expand(&self.table, &clock);
            self.take_block(model.frontier(), block, compiled);
        }
        Some(sum)
    }

    /// Removes and returns the predicate values and transitions that this round recorded for liveness checking.
    pub fn take_graph(&mut self) -> Option<(Vec<u64>, Edges)> {
        let graph = self.graph.as_mut()?;
        Some(std::mem::take(graph))
    }

    fn take_block(
        &mut self,
        frontier: &mut dyn Frontier,
        block: Vec<Steps>,
        compiled: &CompiledProperties,
    ) {
        let fresh: Vec<_> = block.into_iter().map(|steps| self.take(steps)).collect();
        let bits = frontier.keep(&fresh, compiled.open(&self.found));
        self.judge(compiled, &bits.concat());
        frontier.narrow(compiled.open(&self.found));
    }

    /// Records the transitions of some expanded states, and returns for each unknown successor whether it may be new.
    fn take(&mut self, mut steps: Steps) -> Vec<bool> {
        self.table.fetch(&steps.unknown);
        let mut fresh = Vec::with_capacity(steps.unknown.len());
        let mut unknown = steps.unknown.iter().zip(&steps.places).peekable();
        let mut begun = 0;
        for count in steps.counts {
            let end = begun + count;
            while let Some((&fingerprint, &at)) = unknown.next_if(|(_, at)| **at < end) {
                let (number, is_candidate) = self.table.insert(fingerprint);
                if let Some(target) = steps.targets.get_mut(at as usize) {
                    *target = number;
                }
                fresh.push(is_candidate);
                if is_candidate {
                    let position = steps.positions.get(at as usize);
                    self.positions
                        .push(position.copied().unwrap_or(NO_POSITION));
                    self.candidates.push(Candidate {
                        fingerprint,
                        place: self.families,
                        step: at - begun,
                    });
                }
            }
            if let (Some((_, rows)), false) = (&mut self.graph, steps.is_beginning) {
                let row = begun as usize..end as usize;
                rows.push_row(&steps.targets[row.clone()], &steps.labels[row]);
            }
            self.families += 1;
            begun = end;
        }
        for (all, of_these) in self.actions.iter_mut().zip(steps.tally) {
            *all += of_these;
        }
        self.cut += steps.cut;
        fresh
    }

    /// Records the predicate values of the latest candidates. A candidate that decides an open property must be new, or
    /// it would have decided it earlier.
    fn judge(&mut self, compiled: &CompiledProperties, bits: &[u64]) {
        let (first, unsettled) = (
            (self.table.len() - bits.len()) as u32,
            compiled.unsettled(&self.found),
        );
        for (number, bits) in (first..).zip(bits) {
            compiled.settle(&mut self.found, number, *bits, unsettled);
        }
        if let Some((all, _)) = &mut self.graph {
            all.extend(bits);
            assert_eq!(all.len(), self.candidates.len(), "each candidate is judged");
        }
    }
}
