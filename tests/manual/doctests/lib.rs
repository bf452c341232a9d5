//! Runs the Rust programs of the manual, and the examples of the crates `concord` and `concord-prove`.

#![cfg(doctest)]

#[doc = include_str!("../../../src/lib.md")]
struct FrontPage;

mod prove {
    /// The example of `Proof` is a standalone crate, because `--include-ignored` would pass a merged doctest without
    /// running it.
    #[doc = include_str!("../../../src/prove/example.md")]
    struct Example;
    #[doc = include_str!("../../../src/prove/hidden_methods.md")]
    struct HiddenMethods;
}

mod manual {
    #[doc = include_str!("../../../docs/spec/data-types.md")]
    struct Specifications;
    #[doc = include_str!("../../../docs/spec/libraries.md")]
    struct Libraries;
    #[doc = include_str!("../../../docs/spec/wrap.md")]
    struct Wrap;
    #[doc = include_str!("../../../docs/use/code/data-type.md")]
    struct DataType;
    #[doc = include_str!("../../../docs/use/code/model.md")]
    struct Model;
    #[doc = include_str!("../../../docs/use/code/design.md")]
    struct Design;
    #[doc = include_str!("../../../docs/use/code/node.md")]
    struct Node;
    #[doc = include_str!("../../../docs/use/code/prove.md")]
    struct Prove;
    #[doc = include_str!("../../../docs/use/running/logs.md")]
    struct Logs;
    #[doc = include_str!("../../../docs/use/start/invariant.md")]
    struct Invariants;
    #[doc = include_str!("../../../docs/use/start/rust.md")]
    struct Rust;
    #[doc = include_str!("../../../docs/use/systems/broadcast.md")]
    struct Broadcast;
    #[doc = include_str!("../../../docs/use/systems/catalog.md")]
    struct Catalog;
    #[doc = include_str!("../../../docs/use/systems/causal.md")]
    struct Causal;
    #[doc = include_str!("../../../docs/use/systems/counter.md")]
    struct Counter;
    #[doc = include_str!("../../../docs/use/systems/pullsync.md")]
    struct Pullsync;
    #[doc = include_str!("../../../README.md")]
    struct Readme;
}
