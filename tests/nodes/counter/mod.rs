//! Tests of `concord counter node`.

#[cfg(unix)]
mod cluster;
#[cfg(unix)]
mod full;
mod posts;
mod requests;
#[cfg(unix)]
mod stopping;
