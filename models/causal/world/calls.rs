//! The calls of clients, and their meaning by spec 7.2 and 7.3.

use std::fmt::{self, Display};

use bytes::Bytes;
use concord_causal::framed::{Append, Create, Delete, Expunge, Msg, Store};
use concord_causal::orset::Contents;
use concord_causal::{FramedRequest, Name, SubmitError};
use serde::{Deserialize, Serialize};

/// The users with their mailboxes, sorted. One name is a prefix of another, and one belongs to both users.
pub(super) const MAILBOXES: [(&str, &str); 3] = [("u", "A"), ("u", "AB"), ("v", "A")];
/// The tags, sorted. They are reused, so that only its message identifies an add.
pub(super) const TAGS: [&str; 3] = ["", "x", "y"];

/// An OR-set element, as indices of [`MAILBOXES`] and [`TAGS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Element {
    pub(super) mailbox: usize,
    pub(super) tag: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Operation {
    Create,
    Delete,
    Append,
    Expunge,
    Store,
    /// A raw `store`, which has no precondition, and adds the tag that it removes.
    Send,
    /// A raw message that lacks the sub-message of its operation.
    SendOpaque,
}

/// A request with its expected results.
pub(super) struct Call {
    pub(super) request: FramedRequest,
    pub(super) error: Option<SubmitError>,
    /// The message without sender and clock.
    pub(super) payload: Msg,
    pub(super) removed: Vec<Element>,
    pub(super) added: Option<(Element, Contents)>,
}

impl Element {
    /// The element of a model's first calls.
    pub(super) const FIRST: Self = Self { mailbox: 0, tag: 1 };

    pub(super) fn all_of(mailbox: usize) -> impl Iterator<Item = Self> {
        (0..TAGS.len()).map(move |tag| Self { mailbox, tag })
    }
}

impl Display for Element {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (user, mailbox) = MAILBOXES[self.mailbox];
        write!(f, "{user}/{mailbox}#{}", TAGS[self.tag])
    }
}

impl Operation {
    pub(super) const ALL: [Self; 7] = [
        Self::Create,
        Self::Delete,
        Self::Append,
        Self::Expunge,
        Self::Store,
        Self::Send,
        Self::SendOpaque,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Delete => "delete",
            Self::Append => "append",
            Self::Expunge => "expunge",
            Self::Store => "store",
            Self::Send => "send",
            Self::SendOpaque => "send_opaque",
        }
    }

    /// Returns what a client asks for with this operation, as an infinitive.
    pub(super) fn text(self, element: Element) -> String {
        let (user, mailbox) = MAILBOXES[element.mailbox];
        match self {
            Self::Create => format!("create the mailbox {element}"),
            Self::Delete => format!("delete the mailbox {user}/{mailbox}"),
            Self::Append => format!("append the mail {element}"),
            Self::Expunge => format!("expunge the mail {element}"),
            Self::Store => format!("store the mail {element} under a new tag"),
            Self::Send => format!("add the element {element}"),
            Self::SendOpaque => "broadcast a message without an effect".to_owned(),
        }
    }

    /// Returns the call for the ledger's message `number`, at a replica whose mailbox has the elements `present`.
    pub(super) fn call(
        self,
        element: Element,
        present: &[(Element, &Contents)],
        number: usize,
    ) -> Call {
        let user = || Name::new_static(MAILBOXES[element.mailbox].0);
        let mailbox = || Name::new_static(MAILBOXES[element.mailbox].1);
        let tag = |element: Element| Name::new_static(TAGS[element.tag]);
        let next = Element {
            tag: (element.tag + 1) % TAGS.len(),
            ..element
        };
        // Protobuf omits empty contents, and the largest span a disk sector.
        let content = || Bytes::from(vec![number as u8 + 1; [1, 2, 0, 1, 3, 1, 600][number % 7]]);
        let store = |added| Store {
            user: user(),
            mailbox: mailbox(),
            rmv_tag: tag(element),
            add_tag: tag(added),
            add_content: content(),
        };
        let mut payload = Msg {
            operation: self.name().into(),
            ..Msg::default()
        };
        let request = match self {
            Self::Create => {
                payload.create = Some(Create {
                    user: user(),
                    mailbox: mailbox(),
                    add_tag: tag(element),
                });
                FramedRequest::Create {
                    user: user(),
                    mailbox: mailbox(),
                    tag: tag(element),
                }
            }
            Self::Delete => {
                let mut delete = Delete {
                    user: user(),
                    mailbox: mailbox(),
                    ..Delete::default()
                };
                for (element, contents) in present {
                    delete.rmv_tags.push(tag(*element));
                    delete
                        .rmv_mails
                        .extend(contents.is_some().then(|| tag(*element)));
                }
                payload.delete = Some(delete);
                FramedRequest::Delete {
                    user: user(),
                    mailbox: mailbox(),
                }
            }
            Self::Append => {
                payload.append = Some(Append {
                    user: user(),
                    mailbox: mailbox(),
                    add_tag: tag(element),
                    add_content: content(),
                });
                FramedRequest::Append {
                    user: user(),
                    mailbox: mailbox(),
                    tag: tag(element),
                    content: content(),
                }
            }
            Self::Expunge => {
                payload.expunge = Some(Expunge {
                    user: user(),
                    mailbox: mailbox(),
                    rmv_tag: tag(element),
                    add_tag: tag(next),
                });
                FramedRequest::Expunge {
                    user: user(),
                    mailbox: mailbox(),
                    rmv_tag: tag(element),
                    add_tag: tag(next),
                }
            }
            Self::Store => {
                payload.store = Some(store(next));
                FramedRequest::Store {
                    user: user(),
                    mailbox: mailbox(),
                    rmv_tag: tag(element),
                    add_tag: tag(next),
                    content: content(),
                }
            }
            Self::Send | Self::SendOpaque => {
                let word = if self == Self::Send {
                    "store"
                } else {
                    ["append", "unknown"][number % 2]
                };
                payload.operation = word.into();
                payload.store = Some(store(element));
                // The replica must ignore other sub-messages, and replace the client's sender and clock.
                payload.create = Some(Create::default());
                payload.replica = "z".into();
                payload.vclock.insert("z".into(), 9);
                FramedRequest::Send(payload.clone().into())
            }
        };
        let (removed, added) = match self {
            Self::Create => (vec![], Some((element, None))),
            Self::Delete => (present.iter().map(|(element, _)| *element).collect(), None),
            Self::Append => (vec![], Some((element, Some(content())))),
            Self::Expunge => (vec![element], Some((next, None))),
            Self::Store => (vec![element], Some((next, Some(content())))),
            Self::Send => (vec![element], Some((element, Some(content())))),
            Self::SendOpaque => (vec![], None),
        };
        Call {
            request,
            error: self.error(element, present),
            payload,
            removed,
            added,
        }
    }

    /// Returns the first failed precondition.
    fn error(self, element: Element, present: &[(Element, &Contents)]) -> Option<SubmitError> {
        let mailbox = MAILBOXES[element.mailbox].1.into();
        Some(match self {
            Self::Create if !present.is_empty() => SubmitError::MailboxExists(mailbox),
            Self::Delete if present.is_empty() => SubmitError::ElementNotFound(mailbox),
            Self::Append | Self::Expunge | Self::Store if present.is_empty() => {
                SubmitError::MailboxNotFound(mailbox)
            }
            Self::Expunge | Self::Store if present.iter().all(|(other, _)| *other != element) => {
                SubmitError::ElementNotFound(TAGS[element.tag].into())
            }
            _ => return None,
        })
    }
}
