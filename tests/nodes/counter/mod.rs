//! Tests of `concord counter node`.

#[cfg(unix)]
mod cluster;
#[cfg(unix)]
mod full;
mod posts;
mod requests;
#[cfg(unix)]
mod resp;
#[cfg(unix)]
mod stopping;
