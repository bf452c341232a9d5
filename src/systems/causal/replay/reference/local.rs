//! Local operations: their preconditions and the payloads that they submit (spec 7.3).

use std::slice::from_ref;

use bytes::Bytes;

use crate::orset::Pair;
use crate::replay::text::{self, Action, Triple};
use crate::replay::{Set, SubmitError, UserSets};
use crate::request::{check_invisible, check_visible, pairs};
use crate::{FramedRequest, Name, framed};

/// A local operation for a node to submit.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize, serde::Deserialize)]
pub enum Request {
    Text(TextRequest),
    Framed(FramedRequest),
}

/// Local operations of the text profile.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize, serde::Deserialize)]
pub enum TextRequest {
    /// Submits an arbitrary payload, without preconditions.
    Send { payload: Bytes },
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
        value: Name,
        /// The tag of the OR-set element that is added for the mail.
        tag: Name,
        /// The mail's contents.
        contents: Bytes,
    },
    /// Removes a mail.
    Expunge {
        user: Name,
        /// The mailbox that contains the mail. It must exist.
        mailbox: Name,
        /// The mail's file name. It must be present.
        value: Name,
    },
    /// Replaces a mail's file name and contents.
    Store {
        user: Name,
        /// The mailbox that contains the mail. It must exist.
        mailbox: Name,
        /// The mail's current file name. It must be present.
        value: Name,
        /// The mail's new file name.
        new_value: Name,
        /// The tag of the OR-set element that is added for the new mail.
        tag: Name,
        /// The mail's new contents.
        contents: Bytes,
    },
    /// Renames a mailbox, keeping its mails.
    Rename {
        user: Name,
        /// The mailbox to rename. It must exist and contain mails.
        mailbox: Name,
        /// The mailbox's new name. No mailbox of that name may exist.
        new_mailbox: Name,
        /// The tag of the OR-set element that is added for the new mailbox name.
        tag: Name,
        /// A new OR-set tag for each mail in the mailbox. The mails are ordered by file name and old tag.
        mail_tags: Vec<Name>,
    },
    /// Copies mails to another mailbox.
    Copy {
        user: Name,
        /// The source mailbox. It must exist.
        from: Name,
        /// The target mailbox. It must exist.
        to: Name,
        /// The mails' file names. They must be present.
        values: Vec<Name>,
        /// A new OR-set tag for each copy, in the order of `values`.
        tags: Vec<Name>,
    },
}

impl Request {
    /// Returns the user whose mailboxes the request changes, or `None` for `Send`.
    pub const fn user(&self) -> Option<&Name> {
        match self {
            Self::Text(request) => request.user(),
            Self::Framed(request) => request.user(),
        }
    }
}

impl TextRequest {
    /// Returns the user whose mailboxes the request changes, or `None` for `Send`.
    pub const fn user(&self) -> Option<&Name> {
        match self {
            Self::Send { .. } => None,
            Self::Create { user, .. }
            | Self::Delete { user, .. }
            | Self::Append { user, .. }
            | Self::Expunge { user, .. }
            | Self::Store { user, .. }
            | Self::Rename { user, .. }
            | Self::Copy { user, .. } => Some(user),
        }
    }

    /// Checks the preconditions against the user's `sets`. Returns the encoded payload, and its operation if it is well
    /// formed.
    ///
    /// # Errors
    /// The first failed precondition (spec 7.3). Then `unrepresentable_field` for a tag received from a peer, which may
    /// contain a CR.
    pub fn payload(
        &self,
        sets: Option<&UserSets>,
    ) -> Result<(Bytes, Option<text::Operation>), SubmitError> {
        self.check_fields()?;
        let nothing = UserSets::default();
        match self.operation(sets.unwrap_or(&nothing))? {
            Submittable::Any(payload) => Ok((payload.clone(), parsed(payload))),
            Submittable::Operation(operation) => {
                let payload = operation.format().map_err(|_| unrepresentable("a tag"))?;
                Ok((payload, Some(operation)))
            }
        }
    }

    /// Checks that the user and tags can be encoded in a payload, or that a raw payload fits in a line.
    fn check_fields(&self) -> Result<(), SubmitError> {
        let (user, tags): (&Name, &[&[Name]]) = match self {
            Self::Send { payload } => {
                return text::check_payload(payload).map_err(|_| {
                    SubmitError::UnrepresentableField {
                        what: "payload",
                        why: "expected UTF-8 without CR and LF",
                    }
                });
            }
            Self::Delete { user, .. } | Self::Expunge { user, .. } => (user, &[]),
            Self::Create { user, tag, .. }
            | Self::Append { user, tag, .. }
            | Self::Store { user, tag, .. } => (user, &[from_ref(tag)]),
            Self::Rename {
                user,
                tag,
                mail_tags,
                ..
            } => (user, &[from_ref(tag), mail_tags]),
            Self::Copy { user, tags, .. } => (user, &[tags]),
        };
        check_field("user", user)?;
        let mut tags = tags.iter().copied().flatten();
        tags.try_for_each(|tag| check_field("a tag", tag))
    }

    fn operation(&self, sets: &UserSets) -> Result<Submittable<'_>, SubmitError> {
        let (user, mailbox, action) = match self {
            Self::Send { payload } => return Ok(Submittable::Any(payload)),
            Self::Create { user, mailbox, tag } => {
                check_invisible(&sets.structure, mailbox)?;
                let add = Pair::new(mailbox, tag);
                (user, mailbox, Action::Create { add })
            }
            Self::Delete { user, mailbox } => {
                let remove = pairs(&sets.structure, mailbox)?;
                (user, mailbox, Action::Delete { remove })
            }
            Self::Append {
                user,
                mailbox,
                value,
                tag,
                contents,
            } => {
                check_visible(&sets.structure, mailbox)?;
                let add = triple(value, tag, contents);
                (user, mailbox, Action::Append { add })
            }
            Self::Expunge {
                user,
                mailbox,
                value,
            } => {
                let remove = pairs(visible_mails(sets, mailbox)?, value)?;
                (user, mailbox, Action::Expunge { remove })
            }
            Self::Store {
                user,
                mailbox,
                value,
                new_value,
                tag,
                contents,
            } => {
                let remove = pairs(visible_mails(sets, mailbox)?, value)?;
                let add = triple(new_value, tag, contents);
                (user, mailbox, Action::Store { remove, add })
            }
            Self::Rename {
                user,
                mailbox,
                new_mailbox,
                tag,
                mail_tags,
            } => {
                let mails = visible_mails(sets, mailbox)?;
                check_invisible(&sets.structure, new_mailbox)?;
                let action = Action::Rename {
                    mails: retagged(mails, mail_tags)?,
                    remove: pairs(&sets.structure, mailbox)?,
                    add: Pair::new(new_mailbox, tag),
                };
                (user, mailbox, action)
            }
            Self::Copy {
                user,
                from,
                to,
                values,
                tags,
            } => {
                let mails = visible_mails(sets, from)?;
                check_visible(&sets.structure, to)?;
                let mails = copied(mails, values, tags)?;
                (user, to, Action::Copy { mails })
            }
        };
        Ok(Submittable::Operation(text::Operation {
            user: user.clone(),
            mailbox: mailbox.clone(),
            action,
        }))
    }
}

impl FramedRequest {
    /// Checks the preconditions against the user's `sets`, and returns the message without sender and clock.
    ///
    /// # Errors
    /// The first failed precondition (spec 7.3).
    pub fn msg(&self, sets: Option<&UserSets>) -> Result<framed::Msg, SubmitError> {
        Ok(self.msg_for(sets.map_or(Set::EMPTY, |sets| &sets.structure))?)
    }
}

/// A request whose preconditions hold.
enum Submittable<'a> {
    Any(&'a Bytes),
    Operation(text::Operation),
}

/// Parses a payload, or returns `None` if it is not a well-formed operation.
pub(super) fn parsed(payload: &[u8]) -> Option<text::Operation> {
    let (word, rest) = text::parse_op(payload).ok()?;
    text::Operation::parse(word, rest.as_bytes())?.ok()
}

fn check_field(what: &'static str, field: &str) -> Result<(), SubmitError> {
    text::check_field(field, what, text::Place::All).map_err(|_| unrepresentable(what))
}

const fn unrepresentable(what: &'static str) -> SubmitError {
    SubmitError::UnrepresentableField {
        what,
        why: "expected neither '|' nor ';' nor CR nor LF",
    }
}

/// Checks that the mailbox is visible, and returns its mails (text profile).
fn visible_mails<'a>(sets: &'a UserSets, mailbox: &Name) -> Result<&'a Set, SubmitError> {
    check_visible(&sets.structure, mailbox)?;
    Ok(sets.mails_of(mailbox).unwrap_or(Set::EMPTY))
}

/// Returns all mails, ordered by value and tag, each with a new tag from `tags`.
fn retagged(mails: &Set, tags: &[Name]) -> Result<Vec<Triple>, SubmitError> {
    check_counts(mails.len(), tags)?;
    let mails = mails.with_contents().zip(tags);
    let mails = mails.map(|((pair, contents), tag)| {
        triple(&pair.value, tag, &contents.clone().unwrap_or_default())
    });
    Ok(mails.collect())
}

/// Returns a copy of each mail named in `values`, with a new tag from `tags`. If a name has several elements, the one
/// with the smallest tag supplies the contents.
fn copied(mails: &Set, values: &[Name], tags: &[Name]) -> Result<Vec<Triple>, SubmitError> {
    check_counts(values.len(), tags)?;
    let copies = values.iter().zip(tags).map(|(value, tag)| {
        let (_, contents) = mails
            .of_value(value)
            .next()
            .ok_or_else(|| SubmitError::ElementNotFound(value.clone()))?;
        Ok(triple(value, tag, &contents.clone().unwrap_or_default()))
    });
    copies.collect()
}

/// Checks that there is at least one element, and one tag per element.
fn check_counts(elements: usize, tags: &[Name]) -> Result<(), SubmitError> {
    let tags = tags.len();
    match elements {
        0 => Err(SubmitError::EmptyElements),
        _ if elements == tags => Ok(()),
        _ => Err(SubmitError::TagCountMismatch { tags, elements }),
    }
}

fn triple(value: &Name, tag: &Name, contents: &Bytes) -> Triple {
    Triple {
        value: value.clone(),
        tag: tag.clone(),
        contents: contents.clone(),
    }
}
