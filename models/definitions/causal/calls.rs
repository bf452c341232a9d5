//! Constructors of the client calls in the causal models' workloads.

use concord_systems::causal::replay::{Request, TextRequest};
use concord_systems::causal::{FramedRequest, Name};

use super::{Call, Wire};

/// The user who owns the mailboxes of a workload.
pub(super) const USER: &str = "u";

/// Returns `call` for repetition `round` of its program. Each round has its own user, and thus its
/// own mailboxes, so its calls have the preconditions and conflicts of the first round. A raw payload
/// stays unchanged, because every submit of it is a new message.
pub(super) fn repeated(call: &Call, round: usize) -> Call {
    let mut call = call.clone();
    if let Call::Submit(request) = &mut call
        && let Some(user) = user_of(request)
    {
        *user = format!("{user}{round}").into();
    }
    call
}

fn user_of(request: &mut Request) -> Option<&mut Name> {
    match request {
        Request::Text(TextRequest::Send { .. }) | Request::Framed(FramedRequest::Send(_)) => None,
        Request::Text(
            TextRequest::Create { user, .. }
            | TextRequest::Delete { user, .. }
            | TextRequest::Append { user, .. }
            | TextRequest::Expunge { user, .. }
            | TextRequest::Store { user, .. }
            | TextRequest::Rename { user, .. }
            | TextRequest::Copy { user, .. },
        )
        | Request::Framed(
            FramedRequest::Create { user, .. }
            | FramedRequest::Delete { user, .. }
            | FramedRequest::Append { user, .. }
            | FramedRequest::Expunge { user, .. }
            | FramedRequest::Store { user, .. },
        ) => Some(user),
    }
}

/// Builds a request of [`USER`]. Each field is converted from its value, or else from the variable of its name.
macro_rules! request {
    ($type:ident::$variant:ident: $($field:ident $(= $value:expr)?),+) => {{
        $($(let $field = $value;)?)+
        $type::$variant { user: USER.into(), $($field: $field.into()),+ }
    }};
}

/// Constructors of calls in the framed profile.
pub(super) mod framed {
    use concord_systems::causal::replay::Request;
    use concord_systems::causal::{FramedRequest, framed};

    use super::{Call, USER, Wire};

    fn submit(request: FramedRequest) -> Call {
        Call::Submit(Request::Framed(request))
    }

    /// Returns a call that creates a mailbox.
    pub(in crate::causal) fn create(mailbox: &str, tag: &str) -> Call {
        submit(request!(FramedRequest::Create: mailbox, tag))
    }

    /// Returns a call that appends a mail, whose file name is its tag.
    pub(in crate::causal) fn append(mailbox: &str, tag: &str) -> Call {
        submit(request!(FramedRequest::Append: mailbox, tag, content = tag.to_owned()))
    }

    /// Returns a call that expunges a mail from a mailbox.
    pub(in crate::causal) fn expunge(mailbox: &str, tag: &str, add_tag: &str) -> Call {
        submit(request!(FramedRequest::Expunge: mailbox, rmv_tag = tag, add_tag))
    }

    /// Returns a call that replaces the mail `tag` by the mail `add_tag`.
    pub(in crate::causal) fn store(mailbox: &str, tag: &str, add_tag: &str) -> Call {
        submit(
            request!(FramedRequest::Store: mailbox, rmv_tag = tag, add_tag, content = add_tag.to_owned()),
        )
    }

    /// Returns a call that broadcasts a message that names an operation but lacks its arguments.
    pub(in crate::causal) fn send_empty(operation: &str) -> Call {
        submit(FramedRequest::Send(Box::new(framed::Msg {
            operation: operation.into(),
            ..framed::Msg::default()
        })))
    }

    /// Returns a call in which a non-member sends a malformed frame.
    pub(in crate::causal) fn garbage() -> Call {
        bulk("x;")
    }

    /// Returns a call that injects a message of node `a` whose clock names a non-member.
    pub(in crate::causal) fn foreign() -> Call {
        let msg = framed::Msg {
            replica: "a".into(),
            vclock: [("a".into(), 1), ("z".into(), 1)].into(),
            ..framed::Msg::default()
        };
        Call::Stranger(Wire(framed::frame(&msg.encode())))
    }

    fn bulk(bulk: &'static str) -> Call {
        Call::Stranger(Wire(bulk.into()))
    }
}
