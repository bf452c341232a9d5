//! The tweet statistics on their database.

mod storage;
