//! Replays traces that name blocks on the reference core (spec section 11).

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io::{self, BufRead, Seek};
use std::sync::Arc;

use concord_merkle::driver::{Backend, Interner, drive};
use concord_merkle::key::norm;
use concord_merkle::replay::{
    Replica, Told, broken, entries, find_node, read_node, read_nodes, run_exchange,
};
use concord_merkle::strategy::{Interruption, LocalWrite, WalkRoot};
use concord_merkle::value::Bytes;
use concord_merkle::{self as merkle, Block, Disk, Exchanged, Memory, Write};
use concord_trace::{Answer, Args, Flaw, Interpreter, Reference, References, Replayed, Vocabulary};
use serde_json::{Value, json};

use super::{Failure, Input, Isolation, Output, PublishFailure, State, Strategies, generation};
use crate::keys::Text;
use crate::{DataKey, Direction, Generation};

/// The identifier types of a replay: text keys, and blocks numbered in order of first appearance.
type Ids = Text<u32>;

/// The behaviour of the nodes of a replay.
#[derive(Clone, Copy, Debug)]
struct Settings {
    strategies: Strategies,
    /// Whether sums are modulo 2^64 (CTR-7) instead of exact (CTR-30).
    wraps: bool,
}

const REFERENCES: References<Settings> = References {
    correct: Settings {
        strategies: Strategies::CORRECT,
        wraps: false,
    },
    upstream: Settings {
        strategies: Strategies::UPSTREAM,
        wraps: true,
    },
    defects: &[
        ("C-1", "a failed publication loses a count", |it| {
            it.strategies.publish_failure = PublishFailure::ForgetsTotal;
        }),
        ("C-2", "a crash within a write orphans its block", |it| {
            it.strategies.store.local_write = LocalWrite::Stepwise;
        }),
        ("C-4", "a missing ancestor leaves a permanent hole", |it| {
            it.strategies.store.walk_root = WalkRoot::OnContact;
        }),
        ("C-5", "a crash within a walk leaves no dirty flag", |it| {
            it.strategies.store.interruption = Interruption::Unmarked;
        }),
        ("C-6", "a read includes nested keys", |it| {
            it.strategies.isolation = Isolation::AnyDepth;
        }),
        ("C-12", "a sum wraps at 2^64", |it| it.wraps = true),
    ],
};

pub(super) fn replay(source: impl BufRead + Seek, reference: Reference) -> io::Result<Replayed> {
    REFERENCES.replay(source, reference, Replay::new)
}

/// The parser state of a trace: its node names, and the block names seen so far.
#[derive(Debug)]
struct Words {
    nodes: Vec<String>,
    blocks: BTreeMap<String, usize>,
}

/// One step of a trace.
#[derive(Debug)]
struct Step {
    node: usize,
    op: Op,
}

#[derive(Debug)]
enum Op {
    Start(Generation),
    Bump(Direction, DataKey, Put),
    RawPut(Arc<str>, Bytes, Put),
    Read(DataKey),
    Deliver {
        blocks: Vec<usize>,
        from: Vec<usize>,
        withhold: Vec<usize>,
        crash: bool,
    },
    Sync {
        source: usize,
    },
    Repair {
        from: Vec<usize>,
    },
    Heads,
    Entries,
    Stop,
    LoseData,
}

/// The name that a trace step gives to the block it writes, and the fault to inject.
#[derive(Debug)]
struct Put {
    /// Index of the block's name, in order of mention.
    block: usize,
    name: String,
    fault: Option<PutFault>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum PutFault {
    Write,
    Publish,
    CrashBlock,
    CrashMerge,
    CrashMark,
    CrashHead,
}

const PUT_FAULTS: &[(&str, PutFault)] = &[
    ("write", PutFault::Write),
    ("publish", PutFault::Publish),
    ("crash_block", PutFault::CrashBlock),
    ("crash_merge", PutFault::CrashMerge),
    ("crash_mark", PutFault::CrashMark),
    ("crash_head", PutFault::CrashHead),
];

impl Vocabulary for Words {
    const SYSTEM: &'static str = "counter";
    type Step = Step;

    fn configure(config: &Args<'_>) -> Result<Self, Flaw> {
        Ok(Self {
            nodes: read_nodes(config)?,
            blocks: BTreeMap::new(),
        })
    }

    fn parse(&mut self, op: &str, args: &Args<'_>) -> Result<Step, Flaw> {
        let read: fn(&mut Self, &Args<'_>) -> Result<Op, Flaw> = match op {
            "start" => |_, args| Ok(Op::Start(generation(args)?)),
            "increment" => |words, args| words.bump(Direction::Incr, args),
            "decrement" => |words, args| words.bump(Direction::Decr, args),
            "raw_put" => |words, args| {
                let key = norm(args.string("key")?).into();
                let value = Bytes::from_vec(args.hex("value")?);
                Ok(Op::RawPut(key, value, words.put(args)?))
            },
            "read" => |_, args| Ok(Op::Read(DataKey::new(args.string("key")?))),
            "deliver" => Self::deliver,
            "sync" => |words, args| {
                let source = read_node(&words.nodes, args, "source")?;
                Ok(Op::Sync { source })
            },
            "repair" => |words, args| {
                let from = words.sources(args)?;
                Ok(Op::Repair { from })
            },
            "heads" => |_, _| Ok(Op::Heads),
            "entries" => |_, _| Ok(Op::Entries),
            "crash" | "close" => |_, _| Ok(Op::Stop),
            "lose_data" => |_, _| Ok(Op::LoseData),
            _ => return Err(Args::unknown_op(op)),
        };
        let node = read_node(&self.nodes, args, "node")?;
        Ok(Step {
            node,
            op: read(self, args)?,
        })
    }
}

impl Words {
    fn bump(&mut self, direction: Direction, args: &Args<'_>) -> Result<Op, Flaw> {
        let key = DataKey::new(args.string("key")?);
        Ok(Op::Bump(direction, key, self.put(args)?))
    }

    fn put(&mut self, args: &Args<'_>) -> Result<Put, Flaw> {
        let name = args.string("block")?;
        let fault = args.optional_choice("fault", PUT_FAULTS)?;
        let block = self.blocks.len();
        if self.blocks.insert(name.to_owned(), block).is_some() {
            let message = format!("\"{name}\" was given to an earlier block");
            return Err(args.flaw("block", message));
        }
        let name = name.to_owned();
        Ok(Put { block, name, fault })
    }

    fn deliver(&mut self, args: &Args<'_>) -> Result<Op, Flaw> {
        let blocks = self.known(args, "blocks", args.strings("blocks")?)?;
        let from = self.sources(args)?;
        let withhold = self.known(args, "withhold", args.optional_strings("withhold")?)?;
        let fault = args.optional_choice("fault", &[("crash_waiting", ())])?;
        let crash = fault.is_some();
        if crash && blocks.len() != 1 {
            let found = blocks.len();
            let message = format!("crash_waiting with {found} announced blocks, expected one");
            return Err(args.flaw("fault", message));
        }
        Ok(Op::Deliver {
            blocks,
            from,
            withhold,
            crash,
        })
    }

    fn known(&self, args: &Args<'_>, field: &str, names: Vec<&str>) -> Result<Vec<usize>, Flaw> {
        let known = names.into_iter().map(|name| {
            let block = self.blocks.get(name).copied();
            block.ok_or_else(|| {
                let message = format!("\"{name}\" was not given to a block by an earlier step");
                args.flaw(field, message)
            })
        });
        known.collect()
    }

    fn sources(&self, args: &Args<'_>) -> Result<Vec<usize>, Flaw> {
        let sources = args.strings("from")?.into_iter();
        sources
            .map(|node| find_node(&self.nodes, node, args, "from"))
            .collect()
    }
}

/// The state of a replay on the reference implementation.
#[derive(Debug)]
struct Replay {
    settings: Settings,
    nodes: Vec<Replica<State<Ids>, Memory<Disk<Ids>>>>,
    blocks: Interner<Ids>,
    /// The address of each named block, by the name's index; absent until a step stores that block.
    addresses: BTreeMap<usize, u32>,
    /// The first name that the trace gave to each block, indexed by address.
    names: Vec<String>,
}

impl Interpreter for Replay {
    type Vocabulary = Words;

    fn perform(&mut self, Step { node, op }: Step) -> Result<Answer, Flaw> {
        if self.nodes[node].running.is_none() && !matches!(op, Op::Start(_) | Op::LoseData) {
            return Ok(Answer::Fails("not_running"));
        }
        match op {
            Op::Start(generation) => self.start(node, generation),
            Op::Bump(direction, key, put) => {
                let input = Input::Bump {
                    call: 0,
                    direction,
                    key,
                };
                self.call(node, input, Some(&put))
            }
            Op::RawPut(key, value, put) => {
                let call = 0;
                self.call(node, Input::RawPut { call, key, value }, Some(&put))
            }
            Op::Read(key) if self.settings.wraps => {
                self.call(node, Input::Read { call: 0, key }, None)
            }
            Op::Read(key) => {
                let value = self.nodes[node].machine().exact_value(&key);
                Ok(Answer::Returns(json!(value)))
            }
            Op::Deliver {
                blocks,
                from,
                withhold,
                crash,
            } => self.deliver(node, &blocks, &from, &withhold, crash),
            Op::Sync { source } => self.sync(node, source),
            Op::Repair { from } => {
                let done = self.exchange(node, merkle::Input::Repair, &from, &[], false)?;
                Ok(Answer::Returns(self.describe(done)))
            }
            Op::Heads => {
                let heads = self.disk(node).heads.keys();
                Ok(Answer::Returns(self.sorted_names(heads)))
            }
            Op::Entries => Ok(Answer::Returns(entries(self.disk(node)))),
            Op::Stop => {
                let Replica { running, disk, .. } = &mut self.nodes[node];
                if let Some(state) = running.take() {
                    disk.stopped(state.store.into_disk());
                }
                Ok(Answer::Returns(Value::Null))
            }
            Op::LoseData if self.nodes[node].running.is_some() => Ok(Answer::Fails("running")),
            Op::LoseData => {
                self.nodes[node].disk.wipe().map_err(broken)?;
                Ok(Answer::Returns(Value::Null))
            }
        }
    }
}

impl Replay {
    fn new(words: &Words, settings: Settings) -> Result<Self, Flaw> {
        Ok(Self {
            settings,
            nodes: Replica::all(&words.nodes, |_| Ok::<_, Infallible>(Memory::default()))?,
            blocks: Interner::new(),
            addresses: BTreeMap::new(),
            names: Vec::new(),
        })
    }

    fn disk(&self, node: usize) -> &Disk<Ids> {
        self.nodes[node].machine().store().disk()
    }

    fn start(&mut self, node: usize, generation: Generation) -> Result<Answer, Flaw> {
        let node = &mut self.nodes[node];
        if node.running.is_some() {
            return Ok(Answer::Fails("already_running"));
        }
        let disk = node.disk.load().map_err(broken)?;
        let name = Arc::clone(&node.name);
        node.running = Some(State::open(
            name,
            generation,
            disk,
            self.settings.strategies,
        ));
        Ok(Answer::Returns(Value::Null))
    }

    /// Runs one call until it returns, or until an injected crash. `put` is `None` for reads.
    fn call(&mut self, node: usize, input: Input<Ids>, put: Option<&Put>) -> Result<Answer, Flaw> {
        let Replica { running, disk, .. } = &mut self.nodes[node];
        let machine = running.as_mut().expect("stopped nodes are answered first");
        let fault = put.and_then(|put| put.fault);
        let address = |block: &Arc<Block<Ids>>| {
            let put = put.filter(|_| fault != Some(PutFault::Write))?;
            let (address, new) = self.blocks.address(block);
            if new {
                self.names.push(put.name.clone());
            }
            self.addresses.insert(put.block, address);
            Some(address)
        };
        let mut returned = None;
        // The error is `Some` for a disk failure, and `None` if the process dies.
        let ended = drive(machine, input, address, |output| {
            match output {
                Output::Store(merkle::Output::Write(write)) => {
                    let written = match write {
                        Write::Block(..) => Some(PutFault::CrashBlock),
                        // Not every put changes the entry, but every put marks its block.
                        Write::Processed(_) if fault == Some(PutFault::CrashMerge) => {
                            return Err(None);
                        }
                        Write::Processed(_) => Some(PutFault::CrashMark),
                        // An atomic write takes effect only with its last step.
                        Write::Batch(_)
                            if matches!(
                                fault,
                                Some(PutFault::CrashMerge | PutFault::CrashMark)
                            ) =>
                        {
                            return Err(None);
                        }
                        Write::Heads { .. } | Write::Batch(_) => Some(PutFault::CrashHead),
                        Write::Entry(..) | Write::Dirty(_) => None,
                    };
                    disk.write(&write).map_err(broken)?;
                    if written.is_some() && written == fault {
                        return Err(None);
                    }
                }
                Output::Store(merkle::Output::Sync) => disk.sync().map_err(broken)?,
                Output::Returned { result, .. } => returned = Some(result),
                output => return Ok(output.answer(fault != Some(PutFault::Publish))),
            }
            Ok(None)
        });
        match ended {
            Ok(()) => {
                let returned = returned.expect("whoever carries out every output ends every call");
                Ok(match returned {
                    Ok(sum) => Answer::Returns(json!(sum)),
                    Err(failure) => Answer::Fails(code(failure)),
                })
            }
            Err(Some(flaw)) => Err(flaw),
            Err(None) => {
                disk.sync().map_err(broken)?;
                *running = None;
                Ok(Answer::Fails("crashed"))
            }
        }
    }

    fn deliver(
        &mut self,
        node: usize,
        blocks: &[usize],
        from: &[usize],
        withhold: &[usize],
        crash: bool,
    ) -> Result<Answer, Flaw> {
        let blocks = self.resolve("args.blocks", blocks)?;
        let withhold = self.resolve("args.withhold", withhold)?;
        let input = merkle::Input::Announced(blocks);
        let done = self.exchange(node, input, from, &withhold, crash)?;
        if crash {
            self.nodes[node].running = None;
            return Ok(Answer::Fails("crashed"));
        }
        Ok(Answer::Returns(self.describe(done)))
    }

    fn sync(&mut self, node: usize, source: usize) -> Result<Answer, Flaw> {
        if self.nodes[source].running.is_none() {
            return Ok(Answer::Fails("source_not_running"));
        }
        let heads = self.disk(source).heads.keys().copied().collect();
        let input = merkle::Input::Announced(heads);
        let done = self.exchange(node, input, &[source], &[], false)?;
        Ok(Answer::Returns(self.describe(done)))
    }

    /// Returns the addresses of the named blocks.
    fn resolve(&self, field: &str, names: &[usize]) -> Result<Vec<u32>, Flaw> {
        let addresses = names.iter().map(|name| {
            let address = self.addresses.get(name).copied();
            address
                .ok_or_else(|| Flaw::of(field, "names a block that its call did not in fact store"))
        });
        addresses.collect()
    }

    /// Runs an announcement or a repair on `node`, fetching blocks from the nodes `from`, except those in `withhold`.
    /// With `crash`, a dirty flag that is set only at the end is not written.
    fn exchange(
        &mut self,
        node: usize,
        input: merkle::Input<Ids>,
        from: &[usize],
        withhold: &[u32],
        crash: bool,
    ) -> Result<Exchanged<Ids>, Flaw> {
        let interruption = self.settings.strategies.store.interruption;
        let told = Told {
            input,
            from,
            withhold,
            unmarked: crash && interruption == Interruption::Unmarked,
        };
        run_exchange(&mut self.nodes, node, told)
    }

    fn sorted_names<'a>(&self, addresses: impl Iterator<Item = &'a u32>) -> Value {
        // Names are pushed as addresses are handed out.
        let name = |address: &u32| self.names[*address as usize].as_str();
        let mut names: Vec<&str> = addresses.map(name).collect();
        names.sort_unstable();
        json!(names)
    }

    fn describe(&self, done: Exchanged<Ids>) -> Value {
        json!({
            "dirty": done.dirty,
            "merged": self.sorted_names(done.merged.iter()),
            "missing": self.sorted_names(done.missing.iter()),
        })
    }
}

/// Returns the trace error code of a failure.
fn code(failure: Failure) -> &'static str {
    match failure {
        Failure::WriteFailed => "write_failed",
        Failure::PublishFailed => "publish_failed",
        Failure::QueryFailed => "query_failed",
        Failure::Closed => "not_running",
    }
}
