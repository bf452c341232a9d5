//! The six built-in replicated systems, each a deterministic state machine.
//!
//! Each core is a plain value. Most implement [`Machine`](machine::Machine), but the current cores of [`counter`] and
//! [`causal`] have one method per operation, which returns the writes to make durable.
//!
//! This crate only re-exports. Each system is a crate of its own, such as `concord-counter`, and builds much faster
//! alone. No system uses a clock, thread, file, socket, global or source of randomness, or depends on stateright, an
//! asynchronous runtime or a command-line parser.

#[doc(inline)]
pub use concord_base::{machine, map, sync};
#[doc(inline)]
pub use concord_broadcast as broadcast;
#[doc(inline)]
pub use concord_catalog as catalog;
#[doc(inline)]
pub use concord_causal as causal;
#[doc(inline)]
pub use concord_counter as counter;
#[doc(inline)]
pub use concord_merkle as merkle;
#[doc(inline)]
pub use concord_pullsync as pullsync;
#[doc(inline)]
pub use concord_stats as stats;
pub use concord_trace as replay;

/// Exports the macros that `provable!` declares in a system. In `a!(b; module)`, `b` then names a macro of this crate.
macro_rules! export_texts {
    ($system:ident: $($name:ident)+) => {$(
        #[doc(hidden)]
        #[macro_export]
        macro_rules! $name {
            ($other:ident; $module:item) => {
                $crate::$system::$name!($crate::$other; $module);
            };
            ($module:item) => {
                $crate::$system::$name!($module);
            };
        }
    )+};
}

export_texts!(catalog: catalog_find catalog_puts catalog_split);
export_texts!(causal: causal_cursor causal_delivery causal_numbered causal_orset causal_queue causal_waiting);
export_texts!(counter: counter_entries counter_keys counter_version counter_writer);
export_texts!(pullsync: pullsync_add pullsync_limit pullsync_union);
