//! Parses and performs the client requests to a counter node.

use std::sync::Arc;
use std::time::Instant;

use concord_trace::{Args, Flaw};
use serde_json::{Map, Value, json};

use super::metrics::RequestMetrics;
use crate::adapters::counter::{
    CallError, Node, PostError, Posts, RequestError, Requests, SharedCounter,
};
use crate::commands::nodes::serving::{Failure, Handler};
use crate::systems::counter::{Direction, MAX_AMOUNT};
use crate::systems::stats::{Op, Returns};

/// The name of each operation that a client can request, with the names of its arguments.
pub(super) const OPERATIONS: [(&str, &[&str]); 13] = [
    ("increment", &["key", "by"]),
    ("decrement", &["key", "by"]),
    ("commit", &[]),
    ("read", &["key"]),
    ("like", &["tweet", "user"]),
    ("unlike", &["tweet", "user"]),
    ("retweet", &["tweet", "author", "by"]),
    ("unretweet", &["tweet", "by"]),
    ("reply", &["root", "parent", "id"]),
    ("delete_reply", &["root", "parent", "id"]),
    ("view", &["tweet"]),
    ("tweet_stats", &["tweet"]),
    ("status", &[]),
];

/// The indices in [`OPERATIONS`] of those that Redis clients can request too.
pub(super) const INCREMENT: usize = 0;
pub(super) const DECREMENT: usize = 1;
pub(super) const READ: usize = 3;

/// The maximum length of a key or an id, in bytes.
pub(super) const MAX_KEY: usize = 1 << 16;

pub(super) struct CounterHandler {
    name: String,
    pub(super) counter: Arc<SharedCounter>,
    pub(super) requests: Requests,
    posts: Posts,
    answered: RequestMetrics,
    /// The successful requests since the last flush, each as the index of its operation and its start time.
    pub(super) group: Vec<(usize, Instant)>,
}

impl Handler for CounterHandler {
    const MAX_GROUP: usize = 4096;
    // Three ids of the maximum length fit, even if JSON takes six bytes for each of theirs.
    const MAX_REQUEST: usize = 2 << 20;

    fn perform(&mut self, op: &str, args: &Map<String, Value>) -> Result<Value, Failure> {
        let begun = Instant::now();
        let index = OPERATIONS.iter().position(|(known, _)| *known == op);
        let index = index.ok_or_else(|| Args::unknown_op(op))?;
        let args = Args::new("args", args);
        args.only(OPERATIONS[index].1)?;
        let returned = self.run(op, &args);
        let returned = returned.map_err(|failure| self.explain(failure))?;
        self.group.push((index, begun));
        Ok(Value::Object(Map::from_iter([(
            "returns".to_owned(),
            returned,
        )])))
    }

    fn flush(&mut self) -> Result<(), Failure> {
        self.requests.flush()?;
        self.answered.note(&self.group);
        self.group.clear();
        Ok(())
    }
}

impl CounterHandler {
    pub(super) fn new(name: String, node: &Node, answered: RequestMetrics) -> Self {
        Self {
            name,
            counter: Arc::clone(node.counter()),
            requests: node.requests(),
            posts: node.posts(),
            answered,
            group: Vec::new(),
        }
    }

    /// Makes a failure fatal if the counter has stopped, and then names the cause.
    pub(super) fn explain(&self, failure: Failure) -> Failure {
        if !self.counter.is_stopped() {
            return failure;
        }
        let cause = self
            .counter
            .failure()
            .map(|cause| Failure::new("write_failed", format!("a commit failed: {cause}")));
        cause.unwrap_or(failure).ending(true)
    }

    fn run(&mut self, op: &str, args: &Args<'_>) -> Result<Value, Failure> {
        match op {
            "increment" => self.count(Direction::Incr, args)?,
            "decrement" => self.count(Direction::Decr, args)?,
            "commit" => self.requests.commit()?,
            "read" => {
                let key = bounded(args, "key")?;
                return Ok(self.requests.read(key)?.into());
            }
            "status" => return Ok(self.status()),
            "tweet_stats" => {
                let stats = self.posts.stats(bounded(args, "tweet")?)?;
                return Ok(json!({
                    "likes": stats.likes,
                    "replies": stats.replies,
                    "retweets": stats.retweets,
                    "views": stats.views,
                }));
            }
            _ => match self.requests.stage_action(&self.posts, action(op, args)?)? {
                Returns::Count(count) => return Ok(count.into()),
                Returns::Stored(id) => return Ok(id.as_ref().into()),
                _ => {}
            },
        }
        Ok(Value::Null)
    }

    fn count(&mut self, direction: Direction, args: &Args<'_>) -> Result<(), Failure> {
        let amount = args.optional_u64("by", 0..=MAX_AMOUNT)?.unwrap_or(1);
        let key = bounded(args, "key")?;
        Ok(self.requests.stage(direction, key, amount)?)
    }

    fn status(&self) -> Value {
        let status = self.counter.status();
        json!({
            "name": self.name,
            "generation": status.generation.to_string(),
            "complete": status.is_complete,
            "repairing": status.is_repairing,
            "hears": status.peers,
            "listeners": status.listeners,
        })
    }
}

/// Reads a key or an id from the arguments. Fails if it exceeds [`MAX_KEY`] bytes.
fn bounded<'a>(args: &Args<'a>, name: &str) -> Result<&'a str, Flaw> {
    let text = args.string(name)?;
    match text.len() {
        0..=MAX_KEY => Ok(text),
        bytes => Err(args.flaw(name, format!("{bytes} bytes, expected at most {MAX_KEY}"))),
    }
}

/// Reads a user's action on a post.
fn action(op: &str, args: &Args<'_>) -> Result<Op<Arc<str>>, Flaw> {
    let id = |name| bounded(args, name).map(Arc::from);
    let nullable = |name| match args.nullable_string(name)? {
        Some(_) => id(name).map(Some),
        None => Ok(None),
    };
    let (tweet, user, by) = ("tweet", "user", "by");
    Ok(match op {
        "like" => Op::Like {
            tweet: id(tweet)?,
            user: id(user)?,
        },
        "unlike" => Op::Unlike {
            tweet: id(tweet)?,
            user: id(user)?,
        },
        "retweet" => Op::Retweet {
            tweet: id(tweet)?,
            author: id("author")?,
            by: nullable(by)?,
        },
        "unretweet" => Op::Unretweet {
            tweet: id(tweet)?,
            by: id(by)?,
        },
        "reply" => Op::Reply {
            root: id("root")?,
            parent: nullable("parent")?,
            id: id("id")?,
        },
        "delete_reply" => Op::DeleteReply {
            root: id("root")?,
            parent: id("parent")?,
            id: id("id")?,
        },
        "view" => Op::View { tweet: id(tweet)? },
        _ => return Err(Args::unknown_op(op)),
    })
}

impl From<RequestError> for Failure {
    fn from(error: RequestError) -> Self {
        match error {
            // Later requests would be missing from the trace.
            RequestError::Trace(_) => Self::new("trace_failed", error).ending(true),
            RequestError::Call(CallError::Key(_)) => {
                Self::new("invalid_request", format_args!("args.key: {error}"))
            }
            RequestError::Call(CallError::Overflow) => Self::new("overflow", error),
            RequestError::Call(CallError::Repairing) => Self::new("repairing", error),
            RequestError::Call(CallError::CatchingUp) => Self::new("catching_up", error),
            _ => Self::new("write_failed", error),
        }
    }
}

impl From<PostError> for Failure {
    fn from(error: PostError) -> Self {
        match error {
            PostError::Refused(failure) => Self::new(failure.code(), failure),
            PostError::Request(error) => error.into(),
            other => Self::new("write_failed", other),
        }
    }
}
