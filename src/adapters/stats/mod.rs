//! The tables of a tweet statistics node: its local database and its replicated store.

use std::marker::PhantomData;

use concord_merkle::SortedMap;
use concord_stats::Stat;
use concord_stats::disk::{Change, Disk, Local, Write};
use concord_stats::space::Space;
use redb::{
    ReadTransaction, ReadableTable, TableDefinition, TableHandle as _, Value, WriteTransaction,
};

use crate::database::salvage::Salvage;
use crate::database::schema::{Flaw, Schema, Table, renew};
use crate::merkle::codec::{Bytes, Codec, pair, unpair};
use crate::merkle::{MerkleTables, flaw};

/// The format of a statistics store, without the name of its space.
pub(crate) const FORMAT_PREFIX: &str = "concord/1 tweet statistics";

const LIKES: Table<()> = TableDefinition::new("likes");
const RETWEETS: Table<()> = TableDefinition::new("retweets");
/// The table of replies. Each value is the reply's parent, if any.
const REPLIES: Table<Option<&[u8]>> = TableDefinition::new("replies");
const COUNTERS: Table<u64> = TableDefinition::new("counters");

/// The schema of a [`Disk`]: the tables of its replicated store, and one for each map of the local database.
/// A local transaction and a write of the store are two transactions, as they are upstream.
#[derive(Debug)]
pub struct StatsTables<S>(PhantomData<S>);

impl<S: Space<Id: Bytes> + Codec> Schema for StatsTables<S> {
    type Disk = Disk<S>;
    type Write = Write<S>;

    fn format() -> String {
        format!("{FORMAT_PREFIX}, {}", S::NAME)
    }

    fn clear(to: &WriteTransaction) -> Result<(), redb::Error> {
        renew(to, LIKES)?;
        renew(to, RETWEETS)?;
        renew(to, REPLIES)?;
        renew(to, COUNTERS)?;
        MerkleTables::<S>::clear(to)
    }

    fn load(from: &ReadTransaction) -> Result<Disk<S>, Flaw> {
        Ok(Disk {
            local: load_tables(from)?,
            store: MerkleTables::<S>::load(from)?,
        })
    }

    fn apply(to: &WriteTransaction, write: &Write<S>) -> Result<(), redb::Error> {
        match write {
            Write::Local(changes) => changes.iter().try_for_each(|change| local::<S>(to, change)),
            Write::Store(write) => MerkleTables::<S>::apply(to, write),
        }
    }
}

/// Loads the local statistics tables from a database file of another schema. Returns empty ones if the file has none.
pub(crate) fn load_local<S: Space<Id: Bytes>>(from: &ReadTransaction) -> Result<Local<S>, Flaw> {
    match has_local(from)? {
        true => load_tables(from),
        false => Ok(Local::default()),
    }
}

/// Applies changes to the local statistics tables in a database file of another schema.
pub(crate) fn write_local<S: Space<Id: Bytes>>(
    to: &WriteTransaction,
    changes: &[Change<S::Id>],
) -> Result<(), redb::Error> {
    // Create all tables together, so that either all exist or none.
    to.open_table(LIKES)?;
    to.open_table(RETWEETS)?;
    to.open_table(REPLIES)?;
    to.open_table(COUNTERS)?;
    changes.iter().try_for_each(|change| local::<S>(to, change))
}

/// Returns whether a database file of another schema has the local statistics tables.
pub(crate) fn has_local(from: &ReadTransaction) -> Result<bool, redb::Error> {
    let mut tables = from.list_tables()?;
    Ok(tables.any(|table| table.name() == LIKES.name()))
}

/// Removes the local statistics tables from a database file of another schema.
pub(crate) fn delete_local(to: &WriteTransaction) -> Result<(), redb::Error> {
    to.delete_table(LIKES)?;
    to.delete_table(RETWEETS)?;
    to.delete_table(REPLIES)?;
    to.delete_table(COUNTERS)?;
    Ok(())
}

/// Copies the intact records of the local statistics tables out of a damaged file. Returns whether any may be lost.
pub(crate) fn salvage_local(from: &Salvage, to: &WriteTransaction) -> Result<bool, redb::Error> {
    let gaps = [
        from.copy(LIKES, to)?,
        from.copy(RETWEETS, to)?,
        from.copy(REPLIES, to)?,
        from.copy(COUNTERS, to)?,
    ];
    Ok(gaps.iter().any(|gaps| !gaps.is_empty()))
}

fn load_tables<S: Space<Id: Bytes>>(from: &ReadTransaction) -> Result<Local<S>, Flaw> {
    let ids = |key: &[u8]| {
        let (first, second) = unpair(key)?;
        Some((S::Id::from_bytes(first)?, S::Id::from_bytes(second)?))
    };
    let stat = |key: &[u8]| {
        let (stat, id) = unpair(key)?;
        let named = |known: &Stat| known.segment().as_bytes() == stat;
        Some((Stat::ALL.into_iter().find(named)?, S::Id::from_bytes(id)?))
    };
    let parent = |parent: Option<&[u8]>| match parent {
        None => Some(None),
        Some(parent) => S::Id::from_bytes(parent).map(Some),
    };
    Ok(Local {
        likes: map(from, LIKES, ids, |()| Some(()))?,
        retweets: map(from, RETWEETS, ids, |()| Some(()))?,
        replies: map(from, REPLIES, ids, parent)?,
        counters: map(from, COUNTERS, stat, Some)?,
    })
}

/// Applies one change to the local database.
fn local<S: Space<Id: Bytes>>(
    to: &WriteTransaction,
    change: &Change<S::Id>,
) -> Result<(), redb::Error> {
    let ids =
        |first: &S::Id, second: &S::Id| pair(first.to_bytes().as_ref(), second.to_bytes().as_ref());
    match change {
        Change::Like(tweet, user) => {
            to.open_table(LIKES)?
                .insert(ids(tweet, user).as_slice(), ())?;
        }
        Change::Unlike(tweet, user) => {
            to.open_table(LIKES)?.remove(ids(tweet, user).as_slice())?;
        }
        Change::Retweet(user, stored) => {
            to.open_table(RETWEETS)?
                .insert(ids(user, stored).as_slice(), ())?;
        }
        Change::Unretweet(user, stored) => {
            to.open_table(RETWEETS)?
                .remove(ids(user, stored).as_slice())?;
        }
        Change::Reply(root, id, parent) => {
            let parent = parent.as_ref().map(Bytes::to_bytes);
            let parent = parent.as_ref().map(AsRef::as_ref);
            to.open_table(REPLIES)?
                .insert(ids(root, id).as_slice(), parent)?;
        }
        Change::DeleteReply(root, id) => {
            to.open_table(REPLIES)?.remove(ids(root, id).as_slice())?;
        }
        Change::Counter(stat, id, value) => {
            let key = pair(stat.segment().as_bytes(), id.to_bytes().as_ref());
            to.open_table(COUNTERS)?.insert(key.as_slice(), value)?;
        }
    }
    Ok(())
}

/// Reads a table into a map.
fn map<K: Ord, V, T: Value + 'static>(
    from: &ReadTransaction,
    table: Table<T>,
    read_key: impl Fn(&[u8]) -> Option<K>,
    read_value: impl Fn(T::SelfType<'_>) -> Option<V>,
) -> Result<SortedMap<K, V>, Flaw> {
    let mut map = SortedMap::new();
    for record in from.open_table(table)?.iter()? {
        let (key, value) = record?;
        let bad = || flaw(table, key.value(), "no record of this table");
        let at = read_key(key.value()).ok_or_else(bad)?;
        map.insert(at, read_value(value.value()).ok_or_else(bad)?);
    }
    Ok(map)
}
