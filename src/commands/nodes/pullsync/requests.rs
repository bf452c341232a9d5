//! Parses and performs the client requests to a pullsync node.

use std::fs::File;
use std::io::Read;
use std::time::UNIX_EPOCH;

use bytes::Bytes;
use concord_trace::{Args, Flaw};
use data_encoding::HEXLOWER;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::adapters::pullsync::{ChunkStore, Requests};
use crate::commands::nodes::serving::Failure;
use crate::systems::pullsync::limits::{BINS, CHUNK_SIZE, SIGNATURE_SIZE};
use crate::systems::pullsync::shell::Undone;
use crate::systems::pullsync::store::interval_key;
use crate::systems::pullsync::{Address, Chunk, Mode, Real, Space, Storage, StoreError, chunk};

/// The number of chunks that an upload writes to the store at once.
const BATCH: usize = 256;

const REPAIRING: &str = "the chunk may be among those that the damaged store lost, and not every --peer has been \
    asked for them yet; try again later, or restart the node with --accept-loss";

const LOST: &str = "the chunk may be among those that the damaged store lost, and no --peer had it; upload it again, \
    or restart the node with --accept-loss";

impl From<Undone> for Failure {
    fn from(error: Undone) -> Self {
        match error {
            Undone::Refused(_) => Self::new("node_down", error),
            Undone::Store(error) => error.into(),
        }
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Failed(_) => Self::new("store_failed", error),
            StoreError::Superseded(_) => Self::new("superseded", error),
            StoreError::InvalidStamp(_) => Self::new("invalid_stamp", error),
        }
    }
}

/// Performs a request, and returns its result. The node accepts `batches`, of which the first is the default.
pub(super) fn perform(
    requests: &Requests,
    overlay: Address,
    batches: &[[u8; 32]],
    op: &str,
    args: &Args<'_>,
) -> Result<Value, Failure> {
    let only = |names| args.only(names);
    let address = || only(&["address"]).and_then(|()| args.array("address").map(Address));
    match op {
        "put" => {
            only(&["mode", "chunks"])?;
            put(requests, batches, args)
        }
        "upload" => {
            only(&["file", "payload", "batch"])?;
            // With the time as its serial, the upload is new even to the peers that have deleted its chunks.
            let time = UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
            upload(requests, stamp(args, batches, time)?, args)
        }
        "generate" => {
            only(&["count", "seed", "order", "batch"])?;
            generate(requests, overlay, stamp(args, batches, 0)?, args)
        }
        "get" => get(requests, address()?),
        "delete" => delete(requests, address()?),
        "evict" => {
            only(&["addresses"])?;
            let addresses = args.arrays("addresses")?.into_iter().map(Address);
            Ok(json!({"skipped": requests.evict(addresses.collect())?}))
        }
        "depth" => {
            only(&["depth"])?;
            requests.set_depth(args.integer("depth", 0..=BINS - 1)?);
            Ok(Value::Null)
        }
        "interval" => {
            only(&["peer", "bin"])?;
            let peer = args.array("peer").map(Address)?;
            let bin = args.integer("bin", 0..=BINS - 1)?;
            let set = requests.inspect(|store| store.intervals(&peer, bin))?;
            let set = set.map(|set| set.encode());
            Ok(json!({"key": interval_key(&peer, bin.into()), "set": set}))
        }
        "cursors" => {
            only(&[])?;
            Ok(json!(requests.inspect(Storage::cursors)?))
        }
        "status" => {
            only(&[])?;
            let mut status = json!(requests.status()?);
            status["repairing"] = requests.inspect(ChunkStore::is_repairing).into();
            Ok(status)
        }
        _ => {
            let flaw = Flaw::of(
                "op",
                format!("{op:?}, expected an operation listed in --help"),
            );
            Err(flaw.into())
        }
    }
}

fn put(requests: &Requests, batches: &[[u8; 32]], args: &Args<'_>) -> Result<Value, Failure> {
    const MODES: &[(&str, Mode)] = &[
        ("upload", Mode::Upload),
        ("sync", Mode::Sync),
        ("cache", Mode::Cache),
    ];
    let mode = args.choice("mode", MODES)?;
    let mut chunks = Vec::new();
    for args in args.objects("chunks")? {
        args.only(&["address", "data", "stamp"])?;
        let chunk = Chunk::<Real> {
            address: args.array("address").map(Address)?,
            data: args.hex("data")?.into(),
            stamp: args.hex("stamp")?.into(),
        };
        if chunk::kind(&chunk.address.0, &chunk.data) == chunk::Kind::Invalid {
            let why = format!("the data does not match the address {:?}", chunk.address);
            let message = format!("{why}; nothing was changed");
            return Err(Failure::new("invalid_chunk", message));
        }
        // The core refuses a stamp of the wrong length.
        if let (Mode::Upload, Some((batch, _))) = (mode, Real::split_stamp(&chunk.stamp)) {
            require_accepted(batches, batch)?;
        }
        chunks.push(chunk);
    }
    Ok(json!(requests.put(mode, chunks)?))
}

fn get(requests: &Requests, address: Address) -> Result<Value, Failure> {
    let (found, is_repairing) =
        requests.inspect(|store| (store.chunk(&address), store.is_repairing()));
    let chunk = match found? {
        Some(chunk) => chunk,
        None if is_repairing => return Err(Failure::new("repairing", REPAIRING)),
        None if requests.inspect(|store| store.is_lost(&address))? => {
            return Err(Failure::new("lost", LOST));
        }
        None => return Err(Failure::new("not_found", "no such chunk is held")),
    };
    let [data, stamp] = [chunk.data, chunk.stamp].map(|bytes| HEXLOWER.encode(&bytes));
    Ok(json!({"address": address, "data": data, "stamp": stamp}))
}

fn delete(requests: &Requests, address: Address) -> Result<Value, Failure> {
    // Read first, because the repair may restore the chunk and end right after the deletion.
    let was_repairing = requests.inspect(ChunkStore::is_repairing);
    let existed = requests.delete(address)?;
    if was_repairing && !existed {
        return Err(Failure::new("repairing", REPAIRING));
    }
    Ok(json!({ "existed": existed }))
}

/// Returns the stamp for new chunks. It has the serial in place of a signature, which the verifier ignores (spec 2.4).
fn stamp(args: &Args<'_>, batches: &[[u8; 32]], serial: u128) -> Result<Bytes, Failure> {
    let batch = match args.optional_string("batch")? {
        Some(_) => args.array("batch")?,
        None => batches[0],
    };
    require_accepted(batches, &batch)?;
    let padding = [0; SIGNATURE_SIZE - size_of::<u128>()];
    Ok([batch.as_slice(), &padding, &serial.to_be_bytes()]
        .concat()
        .into())
}

/// Fails unless the node accepts an upload's batch. Peers with the same flags would reject its chunks.
fn require_accepted(batches: &[[u8; 32]], batch: &[u8]) -> Result<(), Failure> {
    if batches.iter().any(|accepted| accepted == batch) {
        return Ok(());
    }
    let message = format!(
        "this node does not accept the batch {}; add it with --batch on every node; nothing was changed",
        HEXLOWER.encode(batch)
    );
    Err(Failure::new("invalid_stamp", message))
}

/// Splits a payload or a file into chunks of up to 4096 bytes, stores them, and returns their addresses. There is no
/// root chunk that references them.
fn upload(requests: &Requests, stamp: Bytes, args: &Args<'_>) -> Result<Value, Failure> {
    let mut payload: Box<dyn Read> = match args.optional_string("file")? {
        Some(_) if args.optional_string("payload")?.is_some() => {
            let flaw = args.flaw("payload", "given with a file, expected only one of them");
            return Err(flaw.into());
        }
        Some(file) => Box::new(File::open(file).map_err(|error| unread(file, &error))?),
        None => Box::new(std::io::Cursor::new(args.hex("payload")?)),
    };
    let mut addresses = Vec::new();
    let mut uploading = UploadBuffer::new(requests, stamp);
    loop {
        let mut part = Vec::with_capacity(CHUNK_SIZE);
        let read = (&mut payload)
            .take(CHUNK_SIZE as u64)
            .read_to_end(&mut part);
        read.map_err(|error| unread("the payload", &error))?;
        if part.is_empty() {
            break;
        }
        addresses.push(uploading.put(&part)?);
    }
    uploading.flush()?;
    Ok(json!({ "addresses": addresses }))
}

fn unread(what: &str, error: &std::io::Error) -> Failure {
    Failure::new("unreadable", format!("{what}: {error}"))
}

/// Stores pseudo-random chunks that the seed determines: mostly small ones, and occasionally a full one.
fn generate(
    requests: &Requests,
    overlay: Address,
    stamp: Bytes,
    args: &Args<'_>,
) -> Result<Value, Failure> {
    let count = args.u64("count")?;
    let mut rng = ChaCha8Rng::seed_from_u64(args.u64("seed")?);
    let order = args.optional_u64("order", 0..=u64::from(BINS) - 1)?;
    let mut uploading = UploadBuffer::new(requests, stamp);
    let mut made = 0;
    while made < count {
        let length = if rng.random_ratio(1, 16) {
            CHUNK_SIZE
        } else {
            rng.random_range(16..=128)
        };
        let mut payload = vec![0; length];
        rng.fill_bytes(&mut payload);
        let (address, data) = new_chunk(&payload);
        if order.is_none_or(|order| u64::from(chunk::proximity(&overlay, &address)) >= order) {
            uploading.push(address, data)?;
            made += 1;
        }
    }
    uploading.flush()?;
    Ok(json!({ "chunks": count }))
}

fn new_chunk(payload: &[u8]) -> (Address, Bytes) {
    chunk::new(payload).expect("payloads are cut at 4096 bytes, and none is empty")
}

/// A buffer that puts chunks into the store in batches.
struct UploadBuffer<'a> {
    requests: &'a Requests,
    stamp: Bytes,
    chunks: Vec<Chunk<Real>>,
}

impl<'a> UploadBuffer<'a> {
    const fn new(requests: &'a Requests, stamp: Bytes) -> Self {
        Self {
            requests,
            stamp,
            chunks: Vec::new(),
        }
    }

    fn put(&mut self, payload: &[u8]) -> Result<Address, Failure> {
        let (address, data) = new_chunk(payload);
        self.push(address, data)?;
        Ok(address)
    }

    fn push(&mut self, address: Address, data: Bytes) -> Result<(), Failure> {
        let stamp = self.stamp.clone();
        self.chunks.push(Chunk {
            address,
            data,
            stamp,
        });
        match self.chunks.len() {
            BATCH => self.flush(),
            _ => Ok(()),
        }
    }

    fn flush(&mut self) -> Result<(), Failure> {
        let chunks = std::mem::take(&mut self.chunks);
        if !chunks.is_empty() {
            self.requests.put(Mode::Upload, chunks)?;
        }
        Ok(())
    }
}
