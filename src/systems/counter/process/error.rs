//! The errors of a process, which say whether the failed call was applied.

use std::fmt;

use crate::KeyError;

/// An error from a call on a process. `E` is the error of its store.
#[derive(Debug)]
pub enum Error<E> {
    /// The store has failed in this call, and the process has stopped.
    Store(Applied, E),
    /// The process has stopped in an earlier call.
    Stopped,
    /// Another process has written under the resumed generation, and this one has stopped.
    Outdated,
    /// A sum has no room for the amount (CTR-30). Nothing was changed.
    Overflow,
    /// The key is not in normal form (CTR-2). Nothing was changed.
    Key(KeyError),
}

impl<E> Error<E> {
    /// Restates the effect of the call that a failure of the store interrupted.
    pub(super) fn applied(self, effect: Applied) -> Self {
        match self {
            Self::Store(_, source) => Self::Store(effect, source),
            other => other,
        }
    }
}

impl<E: fmt::Display> fmt::Display for Error<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Store(applied, source) => write!(f, "{applied}: {source}"),
            Self::Stopped => f.write_str("the process has stopped"),
            Self::Outdated => f.write_str("another process has counted under this generation"),
            Self::Overflow => f.write_str("the count would overflow"),
            Self::Key(error) => error.fmt(f),
        }
    }
}

impl<E: std::error::Error> std::error::Error for Error<E> {}

/// Whether a call was applied before the database failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Applied {
    /// The call was not applied. It can be repeated after reopening the counter.
    No,
    /// None, some or all of the call's writes were applied. Reopen the counter and read to find out.
    Unknown,
    /// The call may have been applied in part. Repeating it is harmless.
    Partly,
}

impl fmt::Display for Applied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::No => "not applied",
            Self::Unknown => "possibly applied (read to find out)",
            Self::Partly => "merged in part, harmless to repeat",
        })
    }
}
