//! Finds a step that gives one call two different replies, of which the properties see only the first.
//!
//! A second reply in a later step is common in correct nodes, for example after a retransmission.

use concord_search::omission::Omission;
use concord_search::simulator::{Activity, Fact};

use super::vocabulary::name;
use crate::json::excerpt;
use crate::scenario::stem;
use crate::step::{Answer, Event};

pub(super) fn record(activity: &mut Activity, event: &Event, answer: &Answer) {
    let replies = answer.replies.as_deref().unwrap_or_default();
    let has_conflict = replies.iter().any(|(id, body)| {
        replies
            .iter()
            .any(|(other_id, other)| id == other_id && body != other)
    });
    if has_conflict {
        activity.add(Fact::RepliedTwice(match event {
            Event::Call { body, .. } | Event::Receive { body, .. } => name(body),
            Event::Timer { name } => stem(name).to_owned(),
            _ => String::new(),
        }));
    }
}

pub(crate) fn omission(activity: &Activity) -> Option<Omission> {
    let inputs = activity.facts().iter().filter_map(|fact| match fact {
        Fact::RepliedTwice(input) => Some(input),
        _ => None,
    });
    let handler = match inputs.max()?.as_str() {
        "" => "a handler".to_owned(),
        input => format!("the handler of `{}`", excerpt(input)),
    };
    let message = format!(
        "{handler} gives one call two different replies, and only the first is checked; reply once"
    );
    Some(Omission::new("second_reply", message))
}
