//! Two real nodes that communicate only through the test driver, so that it controls when each message arrives.

use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use concord::adapters::causal::{
    Config, Identity, Incoming, Limits, Node, Peer, Timeouts, write_certificates,
};
use concord::systems::causal::trace::live::Look;
use concord::systems::causal::{
    Clock, FramedRequest, Group, Name, Profile, Settings, Strategies, framed,
};
use concord::systems::replay::Answer;
use serde_json::Value;
use tempfile::TempDir;

pub(crate) const NAMES: [&str; 2] = ["a", "b"];

const PAUSE: Duration = Duration::from_millis(1);
const PATIENCE: Duration = Duration::from_secs(60);
const TIMEOUTS: Timeouts = Timeouts {
    connect: PATIENCE,
    handshake: PATIENCE,
    progress: PATIENCE,
    idle: PATIENCE,
};

pub(crate) struct Pair {
    members: [Member; 2],
    _home: TempDir,
}

struct Member {
    node: Node,
    identity: Identity,
    /// The driver's listener, which the node is configured to use as its peer's address.
    outbox: TcpListener,
    /// The connection on which the node waits for a confirmation.
    waiting: Option<Incoming>,
}

impl Pair {
    pub(crate) fn start() -> Result<Self> {
        let home = tempfile::tempdir()?;
        write_certificates(home.path(), &NAMES.map(String::from))?;
        let members = [
            Member::start(home.path(), 0)?,
            Member::start(home.path(), 1)?,
        ];
        Ok(Self {
            members,
            _home: home,
        })
    }

    pub(crate) fn submit(&self, at: usize, request: FramedRequest) -> Result<()> {
        // The model also has requests that are refused. Comparing the clocks afterwards shows whether this one was.
        let _answer = self.members[at].node.requests().submit(request)?;
        Ok(())
    }

    /// Returns the node's next transfer. Skips its probe and greeting, which come first and look like empty transfers.
    pub(crate) fn flush(&mut self, from: usize) -> Result<Bytes> {
        let socket = until("a connection", || {
            match self.members[from].outbox.accept() {
                Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
                accepted => Ok(Some(accepted?.0)),
            }
        })?;
        socket.set_nonblocking(false)?;
        let mut connection = self.members[1 - from].identity.welcome(socket, TIMEOUTS)?;
        loop {
            let bulk = connection.receive()?.context("no transfer")?;
            if !bulk.is_empty() {
                self.members[from].waiting = Some(connection);
                return without_incarnations(&bulk);
            }
            connection.confirm(0)?;
        }
    }

    /// Delivers a transfer to a node, and waits until the node has applied it.
    pub(crate) fn deliver(&self, to: usize, bulk: &[u8]) -> Result<()> {
        let address = self.members[to].node.address().to_string();
        let sender = &self.members[1 - to].identity;
        let (mut connection, ()) = sender.dial(&address, NAMES[to], TIMEOUTS, |_| Ok(()))?;
        connection.transfer(bulk)?;
        until("an empty receive log", || {
            Ok((self.look(to, Look::Log)?["count"] == 0).then_some(()))
        })
    }

    /// Delivers a confirmation and closes its connection, so that the next transfer waits for [`Self::flush`].
    pub(crate) fn confirm(&mut self, to: usize) -> Result<()> {
        let before = self.look(to, Look::SendLog)?;
        self.members[to]
            .waiting
            .take()
            .context("nothing to confirm")?
            .confirm(0)?;
        until("an ack", || {
            Ok((self.look(to, Look::SendLog)? != before).then_some(()))
        })
    }

    pub(crate) fn look(&self, at: usize, look: Look) -> Result<Value> {
        match self.members[at].node.requests().look(look)? {
            Answer::Returns(value) => Ok(value),
            Answer::Fails(code) => bail!("{} fails with {code}", NAMES[at]),
        }
    }

    pub(crate) fn stop(self) -> Result<()> {
        for member in self.members {
            member.node.shutdown()?;
        }
        Ok(())
    }
}

impl Member {
    fn start(home: &Path, at: usize) -> Result<Self> {
        let (name, other) = (NAMES[at], NAMES[1 - at]);
        let own = |extension| home.join(name).with_extension(extension);
        let identity = Identity::load(&home.join("root.pem"), &own("pem"), &own("key"))?;
        let outbox = TcpListener::bind("127.0.0.1:0")?;
        outbox.set_nonblocking(true)?;
        let peer = Peer {
            address: outbox.local_addr()?.to_string(),
            server_name: other.to_owned(),
        };
        let group = Group::new(NAMES.map(Name::new))?;
        let config = Config {
            settings: Arc::new(Settings {
                me: group.node(name).context("no member")?,
                group,
                profile: Profile::Framed,
                initial: Clock::zero(NAMES.len()),
                strategies: Strategies::CORRECT,
            }),
            directory: home.join(name),
            listener: TcpListener::bind("127.0.0.1:0")?,
            peers: [(other.into(), peer)].into(),
            identity: identity.clone(),
            trace: None,
            limits: Limits {
                timeouts: TIMEOUTS,
                pause: PAUSE,
                ..Limits::default()
            },
        };
        let node = Node::start(config, |_| {})?;
        Ok(Self {
            node,
            identity,
            outbox,
            waiting: None,
        })
    }
}

/// Drops the annotations and identities of spec 6.10, which the model does not have.
fn without_incarnations(bulk: &Bytes) -> Result<Bytes> {
    let mut frames = Vec::new();
    for body in framed::unframe(bulk)? {
        let message = framed::Msg::decode(&body)?;
        if !message.operation.starts_with("concord:incarnation") {
            frames.extend(framed::frame(&message.encode()));
        }
    }
    Ok(frames.into())
}

/// Polls `attempt` until it returns a value, to wait for work on a node's own threads.
fn until<T>(what: &str, mut attempt: impl FnMut() -> Result<Option<T>>) -> Result<T> {
    let begun = Instant::now();
    loop {
        if let Some(found) = attempt()? {
            return Ok(found);
        }
        ensure!(begun.elapsed() < PATIENCE, "waited in vain for {what}");
        sleep(PAUSE);
    }
}
