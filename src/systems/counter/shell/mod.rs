//! The thread-safe counter: counting costs one atomic addition, and reading takes no lock.
//!
//! Every increment is counted exactly once. A read returns a value that the counter had at some instant during the call
//! (CTR-S9). Flushed totals never decrease or exceed the counts, and a flush covers every caller that waited for it.
//! This assumes that one process counts fewer than 2^63 single increments. See CTR-2, CTR-7 to CTR-10 and defect C-3 in
//! `docs/spec/counter.md`. The double collect is from Afek et al., "Atomic Snapshots of Shared Memory", JACM 40(4),
//! 1993. The interleaving tests compile and check these same files.
//!
//! A [`Live`] holds one incarnation's counts by data key and direction, and the merged sums of all other sub-counters.
//! Threads count with a [`Handle`] or a [`ThreadWriter`], and read with a [`Reader`]. A [`Flush`] makes the totals durable,
//! usually through a [`GroupCommit`].
//!
//! # Memory ordering
//!
//! Counts are sequentially consistent ([`crate::sync::SeqCstU64`]). Relaxed additions would lose no counts, but two
//! threads that each add and then read could both miss the other's addition, and two readers could see an increment and
//! a decrement in different orders. Neither is linearizable. An "instant" here is a point in the total order of all
//! accesses.

mod cell;
mod commit;
mod counts;
mod flush;
mod handle;
mod live;
mod single;
mod writer;

pub use commit::GroupCommit;
pub use flush::{Counted, Flush};
pub use handle::{Handle, LocalHandle, Reader};
pub use live::Live;
pub use writer::ThreadWriter;
