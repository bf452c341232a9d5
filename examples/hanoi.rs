//! Exports the state space of the Towers of Hanoi as a `petgraph` graph, to compute distances between positions.

use concord::Check;
use concord::petgraph::algo::dijkstra;
use concord::stateright::Model;

/// Three discs on three pegs. A disc never lies on a smaller one.
struct Hanoi;

impl Model for Hanoi {
    /// The peg of each disc, smallest disc first.
    type State = [u8; 3];
    /// A move of the top disc, as (source peg, target peg).
    type Action = (u8, u8);

    fn init_states(&self) -> Vec<[u8; 3]> {
        vec![[0; 3]]
    }

    fn actions(&self, _: &[u8; 3], moves: &mut Vec<(u8, u8)>) {
        moves.extend([(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)]);
    }

    fn next_state(&self, discs: &[u8; 3], (from, to): (u8, u8)) -> Option<[u8; 3]> {
        let top = |peg| discs.iter().position(|at| *at == peg);
        let disc = top(from)?;
        let mut next = *discs;
        next[disc] = to;
        top(to).is_none_or(|other| disc < other).then_some(next)
    }
}

fn main() {
    let graph = Check::new(Hanoi).graph();
    let furthest = graph.node_indices().flat_map(|start| {
        let distances = dijkstra(&graph, start, None, |_| 1);
        distances.into_values().max()
    });
    let furthest = furthest.max();
    println!(
        "{} positions, {furthest:?} moves at most",
        graph.node_count()
    );
    assert_eq!((graph.node_count(), furthest), (27, Some(7)));
}

#[test]
fn hanoi_positions_are_at_most_seven_moves_apart() {
    main();
}
