//! The timely dataflow through which processes exchange messages. Each exchange is one epoch.

use std::cell::RefCell;
use std::io;
use std::net::{Shutdown, TcpStream};
use std::rc::Rc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use bytes::Bytes;
use concord_search::error::SearchError;
use serde::{Deserialize, Serialize};
use timely::WorkerConfig;
use timely::communication::Hooks;
use timely::communication::allocator::zero_copy::initialize::initialize_networking_from_sockets;
use timely::communication::allocator::{Allocator, ProcessBuilder};
use timely::dataflow::operators::{Exchange as _, Inspect as _, Probe as _};
use timely::dataflow::{InputHandleVec, ProbeHandle};
use timely::worker::Worker;

use super::connection::{Connection, Loss};

/// The maximum time that a worker sleeps before it checks for a lost process.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The time for which connections stay open after a peer is lost, so that the other processes blame that peer and not
/// this process.
const GRACE: Duration = Duration::from_millis(200);

/// One message from each process, or the error of the exchange.
type Received = Result<Vec<Bytes>, SearchError>;

/// A handle to a timely worker, which has its own thread because it cannot move between threads.
pub(super) struct Dataflow {
    index: usize,
    /// The channel to the timely worker, or `None` once this process has left the search.
    outgoing: Option<Sender<Vec<Bytes>>>,
    incoming: Receiver<Received>,
    /// The worker's thread, if it has sockets to flush and must be joined.
    thread: Option<JoinHandle<()>>,
}

/// The worker's ends of the channels of a [`Dataflow`].
struct Mailbox {
    outgoing: Receiver<Vec<Bytes>>,
    incoming: Sender<Received>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Envelope {
    epoch: u64,
    from: usize,
    to: u64,
    message: Bytes,
}

impl Dataflow {
    pub(super) fn over(sockets: Vec<Option<TcpStream>>, hosts: &[String], index: usize) -> Self {
        let (mut dataflow, mailbox) = Dataflow::new(index);
        let hosts = hosts.to_vec();
        dataflow.thread = Some(thread::spawn(move || {
            if let Err(error) = mailbox.serve_over(&sockets, &hosts, index) {
                let _ = mailbox.incoming.send(Err(lost(index, &error.to_string())));
            }
        }));
        dataflow
    }

    pub(super) fn within_process(count: usize) -> Vec<Self> {
        let builders = builders(count).into_iter().enumerate();
        let started = builders.map(|(index, builder)| {
            let (dataflow, mailbox) = Dataflow::new(index);
            thread::spawn(move || {
                mailbox.serve(
                    &mut worker(Allocator::Process(builder.build())),
                    &Loss::default(),
                )
            });
            dataflow
        });
        started.collect()
    }

    fn new(index: usize) -> (Self, Mailbox) {
        let (outgoing, incoming) = (channel(), channel());
        let dataflow = Dataflow {
            index,
            outgoing: Some(outgoing.0),
            incoming: incoming.1,
            thread: None,
        };
        (
            dataflow,
            Mailbox {
                outgoing: outgoing.1,
                incoming: incoming.0,
            },
        )
    }

    pub(super) fn exchange(&mut self, messages: Vec<Bytes>) -> Received {
        let has_left = || lost(self.index, "it has left after an earlier error");
        // A worker that has closed this channel has sent the reason.
        let _ = self.outgoing.as_ref().ok_or_else(has_left)?.send(messages);
        self.incoming.recv().map_err(|_| has_left())?
    }

    /// Leaves the search, so that the next exchange of every other process fails.
    pub(super) fn leave(&mut self) {
        self.outgoing = None;
    }
}

impl Drop for Dataflow {
    fn drop(&mut self) {
        self.leave();
        if let Some(thread) = self.thread.take() {
            // A panic of the worker was already reported as the error of an exchange.
            let _ = thread.join();
        }
    }
}

fn builders(count: usize) -> Vec<ProcessBuilder> {
    ProcessBuilder::new_typed_vector(count, Hooks::default().refill, None)
}

fn worker(allocator: Allocator) -> Worker {
    // Without a clock it would never sleep.
    Worker::new(WorkerConfig::default(), allocator, Some(Instant::now()))
}

fn lost(process: usize, why: &str) -> SearchError {
    SearchError::Lost {
        process,
        why: why.to_owned(),
    }
}

impl Mailbox {
    fn serve_over(
        &self,
        sockets: &[Option<TcpStream>],
        hosts: &[String],
        index: usize,
    ) -> io::Result<()> {
        let loss = Loss::default();
        let mut connections = Vec::new();
        for (process, socket) in sockets.iter().enumerate() {
            let socket = socket.as_ref().map(TcpStream::try_clone).transpose()?;
            connections.push(
                socket.map(|socket| Connection::new(socket, process, &hosts[process], &loss)),
            );
        }
        let (mut builders, _threads) = initialize_networking_from_sockets(
            builders(1),
            connections,
            index,
            1,
            Hooks::default(),
        )?;
        let mut worker = worker(Allocator::Tcp(builders.remove(0).build()));
        self.serve(&mut worker, &loss);
        if loss.get().is_some() {
            thread::sleep(GRACE);
            for socket in sockets.iter().flatten() {
                let _ = socket.shutdown(Shutdown::Both);
            }
        }
        Ok(())
    }

    /// Runs exchanges until all processes have left, or one is lost.
    fn serve(&self, worker: &mut Worker, loss: &Loss) {
        let (mut input, probe) = (InputHandleVec::<u64, Envelope>::new(), ProbeHandle::new());
        let arrived: Rc<RefCell<Vec<Envelope>>> = Rc::default();
        worker.dataflow(|scope| {
            let arrived = Rc::clone(&arrived);
            let letters = input.to_stream(scope).exchange(|letter| letter.to);
            letters
                .inspect(move |letter| arrived.borrow_mut().push(letter.clone()))
                .probe_with(&probe);
        });
        for (epoch, messages) in (0..).zip(&self.outgoing) {
            for (to, message) in (0..).zip(messages) {
                input.send(Envelope {
                    epoch,
                    from: worker.index(),
                    to,
                    message,
                });
            }
            input.advance_to(epoch + 1);
            worker.step_or_park_while(Some(LOOK_EVERY), || {
                probe.less_equal(&epoch) && loss.get().is_none()
            });
            let mut messages = vec![None; worker.peers()];
            for letter in arrived
                .borrow_mut()
                .extract_if(.., |letter| letter.epoch == epoch)
            {
                messages[letter.from] = Some(letter.message);
            }
            let received =
                messages
                    .into_iter()
                    .enumerate()
                    .map(|(from, message)| match loss.get() {
                        Some((process, why)) => Err(lost(*process, why)),
                        None => message.ok_or_else(|| {
                            lost(from, "it has left; see its own output for the reason")
                        }),
                    });
            // The sender of the messages is waiting for this reply.
            let _ = self.incoming.send(received.collect());
        }
        input.close();
        while worker.has_dataflows() && loss.get().is_none() {
            worker.step_or_park(Some(LOOK_EVERY));
        }
    }
}
