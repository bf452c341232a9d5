//! A static search tree of numbers.
//!
//! A B+ tree without pointers: the lowest layer holds the numbers, eight per cache line, and each other layer holds the
//! last numbers of the lines below it. A search reads one line per layer, with independent comparisons. From ten
//! thousand numbers on, it takes half the time of a binary search or an Eytzinger layout; with fewer it is about as
//! fast.

/// The number of entries per node.
const WIDTH: usize = 8;

/// A search tree over sorted numbers.
#[derive(Clone, Debug)]
pub(super) struct Tree {
    /// The layers, from the root down.
    layers: Vec<Vec<Node>>,
    len: usize,
}

#[derive(Clone, Debug)]
#[repr(align(64))]
struct Node([u64; WIDTH]);

impl Tree {
    /// Builds a tree from sorted numbers in O(n).
    pub(super) fn new(numbers: &[u64]) -> Self {
        let mut layers = vec![nodes(numbers)];
        while let Some(layer) = layers.last().filter(|layer| layer.len() > 1) {
            let lasts: Vec<u64> = layer.iter().map(|node| node.0[WIDTH - 1]).collect();
            layers.push(nodes(&lasts));
        }
        layers.reverse();
        Self {
            layers,
            len: numbers.len(),
        }
    }

    /// Returns the number of entries at or below `number`. O(log n).
    #[inline]
    pub(super) fn at_or_below(&self, number: u64) -> usize {
        let mut at = 0;
        for layer in &self.layers {
            let Some(Node(node)) = layer.get(at) else {
                return self.len;
            };
            at = at * WIDTH
                + node
                    .iter()
                    .map(|of| usize::from(*of <= number))
                    .sum::<usize>();
        }
        // The padding of the last node may have been counted.
        at.min(self.len)
    }

    /// Returns the number at index `at`.
    #[inline]
    pub(super) fn head(&self, at: usize) -> u64 {
        let numbers = self.layers.last().expect("there is a lowest layer");
        numbers[at / WIDTH].0[at % WIDTH]
    }
}

fn nodes(numbers: &[u64]) -> Vec<Node> {
    let node = |numbers: &[u64]| {
        let mut node = [u64::MAX; WIDTH];
        node[..numbers.len()].copy_from_slice(numbers);
        Node(node)
    };
    numbers.chunks(WIDTH).map(node).collect()
}
