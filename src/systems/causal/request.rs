//! The requests of clients: their preconditions, and the payloads that they submit (spec 7.3).

use bytes::Bytes;
use thiserror::Error;

use crate::orset::{AnyDot, Pair, Set};
use crate::{Clock, Name, framed};

/// A request to change a user's mailboxes, which a node broadcasts as one message.
///
/// ```
/// use concord_causal::FramedRequest;
///
/// let request = FramedRequest::Create { user: "u".into(), mailbox: "inbox".into(), tag: "t".into() };
/// assert_eq!(request.user(), Some(&"u".into()));
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize, serde::Deserialize)]
pub enum FramedRequest {
    /// Submits an arbitrary message. The node fills in `replica` and `vclock`.
    Send(Box<framed::Msg>),
    /// Creates a mailbox.
    Create {
        user: Name,
        /// The mailbox to create. It must not exist.
        mailbox: Name,
        /// The tag of the OR-set element that is added for the mailbox.
        tag: Name,
    },
    /// Deletes a mailbox and its mails.
    Delete {
        user: Name,
        /// The mailbox to delete. It must exist.
        mailbox: Name,
    },
    /// Adds a mail.
    Append {
        user: Name,
        /// The target mailbox. It must exist.
        mailbox: Name,
        /// The mail's file name.
        tag: Name,
        /// The mail's contents.
        content: Bytes,
    },
    /// Removes a mail.
    Expunge {
        user: Name,
        /// The mailbox that contains the mail. It must exist.
        mailbox: Name,
        /// The mail's file name. It must be present.
        rmv_tag: Name,
        /// The tag of an OR-set element that is added to keep the mailbox visible.
        add_tag: Name,
    },
    /// Replaces a mail's file name and contents.
    Store {
        user: Name,
        /// The mailbox that contains the mail. It must exist.
        mailbox: Name,
        /// The mail's current file name. It must be present.
        rmv_tag: Name,
        /// The mail's new file name.
        add_tag: Name,
        /// The mail's new contents.
        content: Bytes,
    },
}

/// A submitted message.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Submitted {
    /// The message's sequence number.
    pub seq: u64,
    pub clock: Clock,
    /// The encoded message in its frame.
    pub wire: Bytes,
}

/// Why a request was not submitted. The state is unchanged (spec 7.3).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Error, serde::Serialize)]
#[non_exhaustive]
pub enum SubmitError {
    /// The mailbox already exists.
    #[error("mailbox {0:?} is visible already; nothing changed")]
    MailboxExists(Name),
    /// The mailbox does not exist.
    #[error("mailbox {0:?} is not visible; nothing changed")]
    MailboxNotFound(Name),
    /// The mailbox or mail that the operation names does not exist.
    #[error("{0:?} is not there; nothing changed")]
    ElementNotFound(Name),
    /// The node's own clock entry is at its maximum.
    #[error("the clock entry of this node is at its maximum, {0}; nothing changed")]
    ClockOverflow(u64),
}

impl SubmitError {
    /// Returns the error code used in responses and traces.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::MailboxExists(_) => "mailbox_exists",
            Self::MailboxNotFound(_) => "mailbox_not_found",
            Self::ElementNotFound(_) => "element_not_found",
            Self::ClockOverflow(_) => "clock_overflow",
        }
    }
}

impl FramedRequest {
    /// Returns the user whose mailboxes the request changes, or `None` for `Send`.
    pub const fn user(&self) -> Option<&Name> {
        match self {
            Self::Send(_) => None,
            Self::Create { user, .. }
            | Self::Delete { user, .. }
            | Self::Append { user, .. }
            | Self::Expunge { user, .. }
            | Self::Store { user, .. } => Some(user),
        }
    }

    /// Checks the preconditions against the user's OR-set, and returns the message without sender and clock.
    pub(super) fn msg_for(&self, structure: &Set<impl AnyDot>) -> Result<framed::Msg, SubmitError> {
        let mut msg = framed::Msg::default();
        match self {
            Self::Send(any) => msg = any.as_ref().clone(),
            Self::Create { user, mailbox, tag } => {
                check_invisible(structure, mailbox)?;
                msg.operation = "create".into();
                msg.create = Some(framed::Create {
                    user: user.clone(),
                    mailbox: mailbox.clone(),
                    add_tag: tag.clone(),
                });
            }
            Self::Delete { user, mailbox } => {
                let pairs = pairs(structure, mailbox)?;
                msg.operation = "delete".into();
                msg.delete = Some(framed::Delete {
                    user: user.clone(),
                    mailbox: mailbox.clone(),
                    rmv_tags: pairs.into_iter().map(|pair| pair.tag).collect(),
                    rmv_mails: structure.tags_with_contents(mailbox).cloned().collect(),
                });
            }
            Self::Append {
                user,
                mailbox,
                tag,
                content,
            } => {
                check_visible(structure, mailbox)?;
                msg.operation = "append".into();
                msg.append = Some(framed::Append {
                    user: user.clone(),
                    mailbox: mailbox.clone(),
                    add_tag: tag.clone(),
                    add_content: content.clone(),
                });
            }
            Self::Expunge {
                user,
                mailbox,
                rmv_tag,
                add_tag,
            } => {
                check_pair(structure, mailbox, rmv_tag)?;
                msg.operation = "expunge".into();
                msg.expunge = Some(framed::Expunge {
                    user: user.clone(),
                    mailbox: mailbox.clone(),
                    rmv_tag: rmv_tag.clone(),
                    add_tag: add_tag.clone(),
                });
            }
            Self::Store {
                user,
                mailbox,
                rmv_tag,
                add_tag,
                content,
            } => {
                check_pair(structure, mailbox, rmv_tag)?;
                msg.operation = "store".into();
                msg.store = Some(framed::Store {
                    user: user.clone(),
                    mailbox: mailbox.clone(),
                    rmv_tag: rmv_tag.clone(),
                    add_tag: add_tag.clone(),
                    add_content: content.clone(),
                });
            }
        }
        Ok(msg)
    }
}

pub(crate) fn check_visible(
    structure: &Set<impl AnyDot>,
    mailbox: &Name,
) -> Result<(), SubmitError> {
    if structure.has_value(mailbox) {
        Ok(())
    } else {
        Err(SubmitError::MailboxNotFound(mailbox.clone()))
    }
}

pub(crate) fn check_invisible(
    structure: &Set<impl AnyDot>,
    mailbox: &Name,
) -> Result<(), SubmitError> {
    if structure.has_value(mailbox) {
        Err(SubmitError::MailboxExists(mailbox.clone()))
    } else {
        Ok(())
    }
}

/// Checks that the mailbox exists and has an OR-set element with `tag`.
fn check_pair(structure: &Set<impl AnyDot>, mailbox: &Name, tag: &Name) -> Result<(), SubmitError> {
    check_visible(structure, mailbox)?;
    if structure.has_pair(&Pair::new(mailbox, tag)) {
        Ok(())
    } else {
        Err(SubmitError::ElementNotFound(tag.clone()))
    }
}

/// Returns the OR-set elements with `value`, ordered by tag. Fails if there are none.
pub(crate) fn pairs(set: &Set<impl AnyDot>, value: &Name) -> Result<Vec<Pair>, SubmitError> {
    let pairs: Vec<Pair> = set.of_value(value).map(|(pair, _)| pair.clone()).collect();
    if pairs.is_empty() {
        return Err(SubmitError::ElementNotFound(value.clone()));
    }
    Ok(pairs)
}
