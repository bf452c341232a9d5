//! Seeded bugs: cursors that outlive their peer (D37), and live workers that restart at ID 1 (D44).

use concord_base::map::SortedSet;

use super::{Puller, Range, after};
use crate::space::Space;
use crate::strategy::{LiveRetry, Returning};

/// Saves the cursors of the peers outside `near`, which are about to be dropped (D37).
pub(super) fn remember_all_but<S: Space>(puller: &mut Puller<S>, near: &SortedSet<S::Peer>) {
    if puller.how.returning != Returning::Kept {
        return;
    }
    let dropped = puller
        .tracked
        .iter()
        .filter(|(peer, _)| !near.contains(peer));
    for (peer, tracked) in dropped {
        if let Some(cursors) = &tracked.cursors {
            puller.remembered.insert(*peer, cursors.clone());
        }
    }
}

/// Returns the range from ID 1 for a restarted live worker, if `how` selects that defect (D44).
pub(super) fn begin_again(is_retry: bool, how: LiveRetry) -> Option<Range> {
    (is_retry && how == LiveRetry::One).then(|| after(0))?
}
