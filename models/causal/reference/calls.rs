//! The calls of the model's clients.

use std::sync::Arc;

use concord_causal::replay::Request;
use concord_causal::{FramedRequest, framed};

use super::protocol::{Call, Wire};

/// The user who owns the mailboxes of a workload.
pub(super) const USER: &str = "u";

/// Returns `call` for repetition `round` of its program. Each round has its own user, and thus its
/// own mailboxes, so its calls have the preconditions and conflicts of the first round. A raw payload
/// stays unchanged, because every submit of it is a new message.
pub(super) fn repeated(call: &Call, round: usize) -> Call {
    let mut call = call.clone();
    if let Call::Submit(request) = &mut call
        && let Request::Framed(
            FramedRequest::Create { user, .. }
            | FramedRequest::Delete { user, .. }
            | FramedRequest::Append { user, .. }
            | FramedRequest::Expunge { user, .. }
            | FramedRequest::Store { user, .. },
        ) = Arc::make_mut(request)
    {
        *user = format!("{user}{round}").into();
    }
    call
}

/// Builds the submit of a request of [`USER`]. Each field is converted from its value, or else from the variable of its name.
macro_rules! submit {
    ($variant:ident: $($field:ident $(= $value:expr)?),+) => {{
        $($(let $field = $value;)?)+
        let request = FramedRequest::$variant { user: USER.into(), $($field: $field.into()),+ };
        Call::Submit(Request::Framed(request).into())
    }};
}

/// Returns a call that creates a mailbox.
pub(super) fn create(mailbox: &str, tag: &str) -> Call {
    submit!(Create: mailbox, tag)
}

/// Returns a call that appends a mail, whose file name is its tag.
pub(super) fn append(mailbox: &str, tag: &str) -> Call {
    submit!(Append: mailbox, tag, content = tag.to_owned())
}

/// Returns a call that expunges a mail from a mailbox.
pub(super) fn expunge(mailbox: &str, tag: &str, add_tag: &str) -> Call {
    submit!(Expunge: mailbox, rmv_tag = tag, add_tag)
}

/// Returns a call that replaces the mail `tag` by the mail `add_tag`.
pub(super) fn store(mailbox: &str, tag: &str, add_tag: &str) -> Call {
    submit!(Store: mailbox, rmv_tag = tag, add_tag, content = add_tag.to_owned())
}

/// Returns a call that broadcasts a message that names an operation but lacks its arguments.
pub(super) fn send_empty(operation: &str) -> Call {
    let msg = framed::Msg {
        operation: operation.into(),
        ..framed::Msg::default()
    };
    Call::Submit(Request::Framed(FramedRequest::Send(msg.into())).into())
}

/// Returns a call in which a non-member sends a malformed frame.
pub(super) fn garbage() -> Call {
    Call::Stranger(Wire("x;".into()))
}

/// Returns a call that injects a message of node `a` whose clock names a non-member.
pub(super) fn foreign() -> Call {
    let msg = framed::Msg {
        replica: "a".into(),
        vclock: [("a".into(), 1), ("z".into(), 1)].into(),
        ..framed::Msg::default()
    };
    Call::Stranger(Wire(framed::frame(&msg.encode())))
}
