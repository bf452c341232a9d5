//! The trace operation for a whole exchange, with optional fault injection (spec 12.8).

use bytes::Bytes;
use concord_trace::{Answer, Args, Flaw};
use serde_json::json;

use super::code;
use super::json::{self, bytes};
use super::names::{Names, auto};
use super::node::Replica;
use super::store::Range;
use crate::error::HandlerError;
use crate::exchange::Exchange;
use crate::server::{Opened, Ranged, process_want};
use crate::space::{Address, Chunk, Delivery, Real};
use crate::version::{delivery_of, fingerprints};

/// The trace operation `sync_interval`: a whole exchange between a puller and a server, which may be one node.
#[derive(Debug)]
pub(super) struct ExchangeCall {
    puller: usize,
    server: usize,
    range: Range,
    ruid: u32,
    fault: Option<Fault>,
}

/// A fault injected into the server's messages.
#[derive(Debug)]
enum Fault {
    Cut { after: usize },
    Skip { index: usize },
    Duplicate { index: usize },
    Replace { index: usize, by: Delivery<Real> },
    Offer { topmost: u64, hashes: Bytes },
}

/// The server's offer as the puller receives it.
enum ReceivedOffer {
    Offer {
        topmost: u64,
        hashes: Vec<Address>,
    },
    /// The offer's length is not a multiple of the hash size.
    Inconsistent,
    /// No offer was sent, because the server is still waiting for entries.
    Nothing,
}

#[derive(Clone, Copy)]
enum Kind {
    Cut,
    Skip,
    Duplicate,
    Replace,
    Offer,
}

const KINDS: &[(&str, Kind)] = &[
    ("cut", Kind::Cut),
    ("skip", Kind::Skip),
    ("duplicate", Kind::Duplicate),
    ("replace", Kind::Replace),
    ("offer", Kind::Offer),
];

impl Fault {
    fn read(fault: &Args<'_>) -> Result<Self, Flaw> {
        let index = || fault.u64("index").map(json::size);
        Ok(match fault.choice("kind", KINDS)? {
            Kind::Cut => Self::Cut {
                after: json::size(fault.u64("after")?),
            },
            Kind::Skip => Self::Skip { index: index()? },
            Kind::Duplicate => Self::Duplicate { index: index()? },
            Kind::Replace => {
                let index = index()?;
                let by = fault.object("delivery")?;
                let address = by.hex("address")?.try_into();
                let by = Delivery {
                    address: address.ok().map(Address),
                    data: bytes(&by, "data")?,
                    stamp: bytes(&by, "stamp")?,
                    stamps: Vec::new(),
                };
                Self::Replace { index, by }
            }
            Kind::Offer => Self::Offer {
                topmost: fault.u64("topmost")?,
                hashes: bytes(fault, "hashes")?,
            },
        })
    }

    /// Applies the fault to the server's deliveries.
    fn spoil(self, deliveries: &mut Vec<Delivery<Real>>) {
        match self {
            Self::Cut { after } => deliveries.truncate(after),
            Self::Skip { index } if index < deliveries.len() => drop(deliveries.remove(index)),
            Self::Duplicate { index } if index < deliveries.len() => {
                deliveries.insert(index, deliveries[index].clone());
            }
            Self::Replace { index, by } if index < deliveries.len() => {
                deliveries[index] = by;
            }
            Self::Skip { .. }
            | Self::Duplicate { .. }
            | Self::Replace { .. }
            | Self::Offer { .. } => {}
        }
    }
}

impl ExchangeCall {
    pub(super) fn read(args: &Args<'_>, names: &mut Names) -> Result<Self, Flaw> {
        let puller = names.node(args, "node")?;
        let server = names.node(args, "server")?;
        let range = Range::read(args)?;
        let ruid = json::ruid(args)?;
        let fault = args.nullable("fault", |args, field| Fault::read(&args.object(field)?))?;
        names.of_node(server).auto_handler(ruid);
        Ok(Self {
            puller,
            server,
            range,
            ruid,
            fault,
        })
    }

    pub(super) fn perform(self, nodes: &mut [Replica]) -> Result<Answer, Flaw> {
        let (bin, from, to) = self.range.bounds;
        let exchange = match Exchange::open(bin, from, to, self.ruid) {
            Ok((exchange, _)) => exchange,
            Err(error) => return Ok(code::argument(error)),
        };
        let peer = nodes[self.puller].overlay;
        let server = &mut nodes[self.server];
        let Some(stream) = server.accept(peer, self.ruid)? else {
            return Ok(Answer::Fails("reset"));
        };
        match server.heard(stream, self.range, self.fault.as_ref())? {
            ReceivedOffer::Nothing => {
                server.handlers.name(stream, auto(self.ruid));
                Ok(Answer::Fails("timeout"))
            }
            ReceivedOffer::Inconsistent => {
                server.hang_up(stream);
                Ok(Answer::Fails(code::INCONSISTENT_HASH_LENGTH))
            }
            ReceivedOffer::Offer { topmost, hashes } => {
                let server = self.server;
                let answer = self.transfer(nodes, stream, exchange, topmost, &hashes);
                nodes[server].hang_up(stream);
                answer
            }
        }
    }

    /// Runs the exchange from the offer to the last delivery.
    fn transfer(
        self,
        nodes: &mut [Replica],
        stream: u64,
        mut exchange: Exchange<Real>,
        topmost: u64,
        hashes: &[Address],
    ) -> Result<Answer, Flaw> {
        let fingerprints = match self.fault {
            Some(Fault::Offer { .. }) => Vec::new(),
            _ => fingerprints(&nodes[self.server].disk, hashes).map_err(code::store)?,
        };
        let offered =
            match nodes[self.puller].take_offer(&mut exchange, topmost, hashes, &fingerprints) {
                Ok(offered) => offered,
                Err(error) => return code::exchange(error),
            };
        let told = |topmost: u64, kept: &[Chunk<Real>], rejected: &[Address]| {
            Answer::Returns(json!({
                "topmost": topmost,
                "offered": hashes.len(),
                "wanted": offered.count,
                "stored": Replica::stored(kept),
                "rejected": rejected,
            }))
        };
        let Replica { server, disk, .. } = &mut nodes[self.server];
        let deliveries = match &offered.want {
            None => Vec::new(),
            Some(want) => {
                let ending = match self.fault {
                    Some(Fault::Offer { .. }) => process_want(disk, hashes, want.bytes()),
                    _ => server.want(disk, stream, want.bytes()),
                };
                ending.map_err(unexpected)?.deliveries
            }
        };
        if let Some(topmost) = offered.topmost {
            return Ok(told(topmost, &[], &[]));
        }
        let mut sent = Vec::new();
        for chunk in deliveries {
            sent.push(delivery_of(disk, chunk).map_err(code::store)?);
        }
        if let Some(fault) = self.fault {
            fault.spoil(&mut sent);
        }
        let puller = &mut nodes[self.puller];
        for delivery in sent {
            let delivered = match puller.deliver(&mut exchange, delivery) {
                Ok(delivered) => delivered,
                Err(error) => return code::exchange(error),
            };
            if let Some(complete) = delivered.complete {
                puller.keep(&complete.kept)?;
                return Ok(told(complete.topmost, &complete.kept, &complete.rejected));
            }
        }
        puller.keep(&exchange.broken().kept)?;
        Ok(Answer::Fails("eof"))
    }
}

impl Replica {
    /// Registers a handler and returns its stream, or `None` if the server refuses it.
    fn accept(&mut self, peer: Address, ruid: u32) -> Result<Option<u64>, Flaw> {
        let stream = self.handlers.new_stream();
        match self.server.open(stream, peer, ruid) {
            Ok(Opened { canceled, replaced }) => {
                if let Some(replaced) = replaced {
                    self.settle(replaced);
                }
                if canceled {
                    self.hang_up(stream);
                    return Ok(None);
                }
                Ok(Some(stream))
            }
            Err(HandlerError::Shutdown) => Ok(None),
            Err(error) => Err(unexpected(error)),
        }
    }

    fn heard(
        &mut self,
        stream: u64,
        range: Range,
        fault: Option<&Fault>,
    ) -> Result<ReceivedOffer, Flaw> {
        if let Some(Fault::Offer { topmost, hashes }) = fault {
            let topmost = *topmost;
            return Ok(match json::split(hashes.clone()) {
                Ok(hashes) => ReceivedOffer::Offer { topmost, hashes },
                Err(_) => ReceivedOffer::Inconsistent,
            });
        }
        let ranged = self
            .server
            .range(&self.disk, stream, range.bounds, range.timer);
        Ok(match ranged.map_err(unexpected)? {
            Ranged::Offered { topmost, hashes } => ReceivedOffer::Offer { topmost, hashes },
            Ranged::Empty { topmost } => ReceivedOffer::Offer {
                topmost,
                hashes: Vec::new(),
            },
            Ranged::Waiting { .. } => ReceivedOffer::Nothing,
        })
    }

    /// Finishes and removes the server's handler for an exchange that has ended.
    fn hang_up(&mut self, stream: u64) {
        self.server.broken(stream);
        self.server.forget(stream);
    }
}

/// Converts a handler error to one that makes the trace step invalid. Only storage errors can reach this point.
fn unexpected(error: HandlerError) -> Flaw {
    Flaw::of_line(error.to_string())
}
