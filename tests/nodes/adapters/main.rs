//! Tests of a behavior that the adapters of all subjects share.

#[cfg(unix)]
mod displaced;
