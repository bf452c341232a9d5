//! A TCP connection for timely dataflow that records an I/O error and presents it as a graceful shutdown, because
//! timely would abort the process.

use std::io::{self, BufReader, Cursor, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, OnceLock};

use timely::communication::allocator::zero_copy::stream::Stream;

/// The size of timely's header: six big-endian words, of which the fifth is the payload length. The final message has
/// no payload.
const HEADER: usize = 48;
const LENGTH: usize = 4;

/// The first process whose connection failed, with the error.
pub(super) type Loss = Arc<OnceLock<(usize, String)>>;

pub(super) struct Connection {
    socket: BufReader<TcpStream>,
    /// The index of the peer process.
    process: usize,
    host: String,
    loss: Loss,
    /// The message being read. Only complete messages are passed to timely, so that a shutdown can follow any of them.
    message: Cursor<Vec<u8>>,
}

impl Connection {
    pub(super) fn new(socket: TcpStream, process: usize, host: &str, loss: &Loss) -> Self {
        Connection {
            socket: BufReader::new(socket),
            process,
            host: host.to_owned(),
            loss: Arc::clone(loss),
            message: Cursor::default(),
        }
    }

    fn note(&self, error: &io::Error) {
        let how = match error.kind() {
            ErrorKind::UnexpectedEof => "was closed".to_owned(),
            _ => format!("failed: {error}"),
        };
        self.loss.get_or_init(|| {
            (
                self.process,
                format!("the connection to {} {how}", self.host),
            )
        });
    }
}

/// Reads the next timely message, including its header, into `message`.
fn receive(from: &mut impl Read, message: &mut Vec<u8>) -> io::Result<()> {
    message.resize(HEADER, 0);
    from.read_exact(message)?;
    let length = u64::from_be_bytes(message.as_chunks().0[LENGTH]);
    match from.take(length).read_to_end(message)? as u64 == length {
        true => Ok(()),
        false => Err(ErrorKind::UnexpectedEof.into()),
    }
}

impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.message.get_ref().len();
        if self.message.position() == length as u64 && length != HEADER {
            self.message.set_position(0);
            if let Err(error) = receive(&mut self.socket, self.message.get_mut()) {
                self.note(&error);
                *self.message.get_mut() = vec![0; HEADER];
            }
        }
        self.message.read(buffer)
    }
}

impl Write for Connection {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Err(error) = self.socket.get_mut().write_all(bytes) {
            self.note(&error);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Stream for Connection {
    fn try_clone(&self) -> io::Result<Self> {
        let socket = self.socket.get_ref().try_clone()?;
        Ok(Connection::new(
            socket,
            self.process,
            &self.host,
            &self.loss,
        ))
    }

    fn set_nonblocking(&self, is_nonblocking: bool) -> io::Result<()> {
        self.socket.get_ref().set_nonblocking(is_nonblocking)
    }

    fn shutdown(&self, how: Shutdown) -> io::Result<()> {
        // A failed connection is already shut down.
        let _ = self.socket.get_ref().shutdown(how);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzz_messages() {
        let header = [1, 0, 1, 2, 4, 9].map(u64::to_be_bytes);
        fuzzer::Fuzzer::new([[header.as_flattened(), b"body"].concat()]).run(|bytes| {
            let mut message = Vec::new();
            let received = receive(&mut &*bytes, &mut message);
            assert!(message.capacity() <= 4 * (HEADER + bytes.len()));
            received
                .map(|()| assert!(bytes.starts_with(&message)))
                .is_ok()
        });
    }
}
