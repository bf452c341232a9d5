//! Writes again those parts of an opened file that a failed sync may have left only in the page cache.
//!
//! Linux marks the pages of a failed sync as clean. They stay readable, also for the next process, but no later sync
//! writes them. A process stops at its first failed sync, so only the first page and the last commit can be affected.
//! The records of a log need no such care, because opening folds them into a new commit.

use std::collections::HashSet;
use std::io;

use redb::StorageBackend;

use super::deferred::DeferredWrites;
use super::logged_file::LoggedFile;
use super::pages::{Commit, PAGE_SIZE, Page, Tree};

/// Makes the commit that redb has opened durable. Must precede the release of `held`, whose writes build on it.
pub(super) fn rewrite_unsynced(
    file: &LoggedFile,
    held: &DeferredWrites<LoggedFile>,
) -> io::Result<()> {
    let is_new = file.len()? < PAGE_SIZE as u64;
    let Some(stored) = held.stored_header().filter(|_| !is_new) else {
        return Ok(());
    };
    if !stored.is_newest_synced()
        && let Some(opened) = held.current_header()?.newest()
    {
        let mut durable = HashSet::new();
        if let Some(previous) = stored.previous() {
            // The pages of the previous commit may have been reused. Missing some only causes more writes.
            let _ = visit_pages(file, previous, &HashSet::new(), |offset, _| {
                durable.insert(offset);
                Ok(())
            });
        }
        visit_pages(held, opened, &durable, |offset, page| {
            Ok(file.write(offset, page)?)
        })?;
        file.sync_data()?;
    }
    // redb's first action is to write and sync its header, but that need not include the log's anchors.
    let mut first_page = [0; PAGE_SIZE];
    file.read(0, &mut first_page)?;
    Ok(file.write(0, &first_page)?)
}

/// Passes the offset and content of each page of a commit to `visit`, except for the subtrees at the `skipped` offsets.
/// Fails at the first damaged page.
fn visit_pages(
    storage: &impl StorageBackend,
    commit: Commit,
    skipped: &HashSet<u64>,
    mut visit: impl FnMut(u64, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let mut tables = Vec::new();
    let mut buffer = Vec::new();
    let mut visit_tree = |tree: Tree, on_value: &mut dyn FnMut(&[u8])| -> io::Result<()> {
        let mut pending: Vec<_> = tree.root.into_iter().collect();
        while let Some(page) = pending.pop() {
            let bytes = page.bytes();
            if skipped.contains(&bytes.start) {
                continue;
            }
            buffer.resize((bytes.end - bytes.start) as usize, 0);
            storage.read(bytes.start, &mut buffer)?;
            match tree.decode(page, &buffer) {
                Some(Page::Branch { children, .. }) => pending.extend(children),
                Some(Page::Leaf(records)) => records.iter().for_each(|(_, value)| on_value(value)),
                None => {
                    let cause = format!("bytes {bytes:?}: checksum mismatch");
                    return Err(io::Error::new(io::ErrorKind::InvalidData, cause));
                }
            }
            visit(bytes.start, &buffer)?;
        }
        Ok(())
    };
    for root in [commit.tables, commit.system_tables] {
        visit_tree(Tree::of_tables(root), &mut |definition| {
            tables.extend(Tree::of_table(definition));
        })?;
    }
    for table in tables {
        visit_tree(table, &mut |_| {})?;
    }
    Ok(())
}
