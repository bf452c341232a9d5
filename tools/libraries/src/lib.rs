//! A survey of public CRDT libraries with `concord::crdt`.

pub mod glue;
