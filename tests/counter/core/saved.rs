//! Loads the replicas and messages that an earlier release saved.

use concord_counter::{CounterDelta, CounterSummary, Direction, Generation, SavedCounters};

type Values = (
    [SavedCounters; 3],
    [CounterDelta; 3],
    [CounterSummary; 4],
    Generation,
    [Direction; 2],
);

#[test]
fn values_of_0_2_0_load() {
    let (replicas, deltas, summaries, generation, directions): Values =
        common::formats::load_saved("counter");
    assert_eq!(generation.0[15], 255);
    assert_eq!(directions, [Direction::Incr, Direction::Decr]);
    assert_eq!(deltas.each_ref().map(CounterDelta::len), [10, 0, 2]);

    let [mut full, with_gap, empty] = replicas.map(|it| it.restart(generation).expect("it is new"));
    let keys = ["likes", "", "grün/☃", &"k".repeat(4_100)];
    assert_eq!(
        keys.map(|it| full.difference(it)),
        [11, -4, (1 << 60) + 1, 5]
    );
    assert_eq!(keys.map(|it| with_gap.difference(it)), [1, -4, 0, 0]);
    assert!(empty.snapshot().is_empty());
    assert!(full.snapshot().iter().eq(deltas[0].iter()));
    assert_eq!(full.take_changes().len(), 2, "the unsent changes");

    // The summaries are those of `full`, of a replica that lags, of `with_gap` and of `empty`.
    // Their digests cover more than today's, so the first gets the entries of its incomplete writer again.
    let lacking = summaries.map(|it| full.changes_since(&it).len());
    assert_eq!(lacking, [2, 8, 8, 10]);
}
