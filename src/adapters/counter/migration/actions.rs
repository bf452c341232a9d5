//! Turns the actions of users that the storage formats up to 6 recorded into tags (CTR-48).
//!
//! These formats kept a node's own actions in the local tables of `stats`, and logged them as JSON. One transaction
//! writes the tags and removes the tables, so a crash leaves the old store or the new one.

use std::sync::Arc;

use concord_counter::keys::Text;
use concord_counter::transfer::Action;
use concord_merkle::driver::Backend as _;
use concord_stats::Stat;
use concord_stats::disk::Change;
use redb::{ReadTransaction, WriteTransaction};
use serde_json::Value;

use crate::counter::node::posts::{like, reply, retweet};
use crate::counter::tables::{self, CounterDatabase, Snapshot};
use crate::database::schema::{Flaw, has_actions, note_actions, read_format};
use crate::error::Error;
use crate::stats::{delete_local, has_local, load_local, write_local};

/// The identifier types of the tables. No block is stored, so the type of addresses does not matter.
type PostIds = Text<u32>;

/// Replaces the recorded actions of `node` by tags. Changes nothing if the store is already migrated.
pub(super) fn migrate(store: &mut CounterDatabase, node: &str) -> Result<(), Error> {
    let missing = store.read(|from| {
        if has_actions(read_format(from)?.as_deref()) && !has_local(from)? {
            return Ok(None);
        }
        // The earlier release may also have stored the tags of upgraded peers, without counting them.
        Action::missing_entries(&Snapshot::open(from)?, node, &recorded(from)?).map(Some)
    })?;
    let Some(missing) = missing else {
        return Ok(());
    };
    store.write_by(|to| {
        tables::write_versions(to, missing.iter(), None)?;
        delete_local(to)?;
        note_actions(to)
    })?;
    store.sync()
}

/// Returns the actions in the tables, if the store has them.
pub(in crate::counter) fn recorded(from: &ReadTransaction) -> Result<Vec<Action>, Flaw> {
    let local = load_local::<PostIds>(from)?;
    let likes = local.likes.keys().map(|(post, user)| like(post, user));
    let retweets = local.retweets.keys();
    let retweets = retweets.map(|(user, post)| retweet(post, user));
    let replies = local.replies.iter();
    let replies =
        replies.map(|((root, id), parent)| reply(root, id, parent.as_ref().unwrap_or(root)));
    Ok(likes.chain(retweets).chain(replies).collect())
}

/// Applies the actions in the log that a crash left to the tables.
pub(in crate::counter) fn replay(
    to: &WriteTransaction,
    logged: &[Vec<u8>],
) -> Result<(), redb::Error> {
    logged.iter().try_for_each(|action| {
        let malformed = || redb::Error::Corrupted("a logged action is malformed".into());
        write_local::<PostIds>(to, &decode(action).ok_or_else(malformed)?)
    })
}

/// Decodes the changes of a logged action. Each is a list of fields, the first of which names its kind.
fn decode(bytes: &[u8]) -> Option<Vec<Change<Arc<str>>>> {
    let decode = |fields: &Value| {
        let id = |index: usize| fields[index].as_str().map(Arc::from);
        Some(match fields[0].as_str()? {
            "like" => Change::Like(id(1)?, id(2)?),
            "unlike" => Change::Unlike(id(1)?, id(2)?),
            "retweet" => Change::Retweet(id(1)?, id(2)?),
            "unretweet" => Change::Unretweet(id(1)?, id(2)?),
            "reply" => Change::Reply(id(1)?, id(2)?, id(3)),
            "delete_reply" => Change::DeleteReply(id(1)?, id(2)?),
            "counter" => {
                let mut stats = Stat::ALL.into_iter();
                let stat = stats.find(|stat| fields[1] == stat.segment())?;
                Change::Counter(stat, id(2)?, fields[3].as_u64()?)
            }
            _ => return None,
        })
    };
    let changes: Vec<Value> = serde_json::from_slice(bytes).ok()?;
    changes.iter().map(decode).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzz_logged_changes() {
        let sample = r#"[["like","t","\"é"],["unlike","t","u"],["retweet","u","t"],["unretweet","u","t"],
            ["reply","t","r",null],["reply","t","r","p"],["delete_reply","t","r"],["counter","views","t",7]]"#;
        let id = |text: &str| Arc::from(text);
        let changes = vec![
            Change::Like(id("t"), id("\"é")),
            Change::Unlike(id("t"), id("u")),
            Change::Retweet(id("u"), id("t")),
            Change::Unretweet(id("u"), id("t")),
            Change::Reply(id("t"), id("r"), None),
            Change::Reply(id("t"), id("r"), Some(id("p"))),
            Change::DeleteReply(id("t"), id("r")),
            Change::Counter(Stat::Views, id("t"), 7),
        ];
        assert_eq!(decode(sample.as_bytes()), Some(changes));
        crate::fuzzer([sample.as_bytes().to_vec()]).run(|bytes| decode(bytes).is_some());
    }
}
