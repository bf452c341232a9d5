//! Connects the processes of a search. Timely's own setup would wait forever, and print to standard output.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream, ToSocketAddrs as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use concord_search::error::SearchError;
use socket2::{SockRef, TcpKeepalive};

use super::Process;

/// The timeout for all processes to connect. `ANSWER` is the timeout for a single reply.
const PATIENCE: Duration = Duration::from_secs(60);
const ANSWER: Duration = Duration::from_secs(2);
const RETRY: Duration = Duration::from_millis(10);

/// The idle time before the first TCP keepalive probe, and between probes.
const SILENCE: Duration = Duration::from_secs(5);

/// The first bytes of the handshake. The connecting process's index and the highest index follow.
const GREETING: [u8; 8] = *b"concord1";

/// Returns a connection to each other process. Each process connects to those with lower indices.
pub(super) fn meet(
    hosts: &[String],
    index: usize,
    interrupt: &AtomicBool,
) -> Result<Vec<Option<TcpStream>>, SearchError> {
    let absent = |process, why| SearchError::Absent { process, why };
    if index >= hosts.len() || hosts.len() > Process::MOST {
        let why = format!(
            "there are {} hosts, numbered from 0; the maximum is {} hosts",
            hosts.len(),
            Process::MOST
        );
        return Err(absent(index, why));
    }
    let listener = TcpListener::bind(&hosts[index])
        .and_then(|listener| listener.set_nonblocking(true).map(|()| listener));
    let listener = listener.map_err(|error| {
        absent(
            index,
            format!("it cannot listen at {}: {error}", hosts[index]),
        )
    })?;
    let last = (hosts.len() - 1) as u8;
    let mut sockets: Vec<io::Result<TcpStream>> = hosts
        .iter()
        .map(|_| Err(io::Error::other("it has not connected")))
        .collect();
    let deadline = Instant::now() + PATIENCE;
    loop {
        for (socket, host) in sockets[..index]
            .iter_mut()
            .zip(hosts)
            .filter(|(socket, _)| socket.is_err())
        {
            *socket = call(host, [index as u8, last]);
        }
        // A client without the handshake is not a process of this search.
        while let Ok((socket, [caller, theirs])) = answer(&listener) {
            let caller = usize::from(caller);
            if theirs != last || caller <= index || !sockets.get(caller).is_some_and(Result::is_err)
            {
                return Err(absent(
                    caller,
                    "it has a different list of hosts, or was started twice".to_owned(),
                ));
            }
            sockets[caller] = Ok(socket);
        }
        let mut others = sockets
            .iter()
            .enumerate()
            .filter(|(process, _)| *process != index);
        let Some((process, error)) =
            others.find_map(|(process, socket)| Some((process, socket.as_ref().err()?)))
        else {
            return Ok(sockets.into_iter().map(Result::ok).collect());
        };
        if Instant::now() >= deadline || interrupt.load(Ordering::Relaxed) {
            return Err(absent(
                process,
                format!("no connection to it at {}: {error}", hosts[process]),
            ));
        }
        sleep(RETRY);
    }
}

fn call(host: &str, numbers: [u8; 2]) -> io::Result<TcpStream> {
    let nowhere = Err(io::Error::other("the name has no address"));
    let addresses = host.to_socket_addrs()?;
    let mut socket = addresses.fold(nowhere, |socket, address| {
        socket.or_else(|_| TcpStream::connect_timeout(&address, ANSWER))
    })?;
    socket.write_all(&[&GREETING[..], &numbers].concat())?;
    watched(socket)
}

fn answer(listener: &TcpListener) -> io::Result<(TcpStream, [u8; 2])> {
    let (mut socket, _) = listener.accept()?;
    socket.set_nonblocking(false)?;
    socket.set_read_timeout(Some(ANSWER))?;
    let mut said = [0; GREETING.len() + 2];
    socket.read_exact(&mut said)?;
    socket.set_read_timeout(None)?;
    match said {
        [greeting @ .., caller, last] if greeting == GREETING => {
            Ok((watched(socket)?, [caller, last]))
        }
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}

/// Enables TCP keepalive, because a machine that loses power does not close its connections.
fn watched(socket: TcpStream) -> io::Result<TcpStream> {
    socket.set_nodelay(true)?;
    let probes = TcpKeepalive::new()
        .with_time(SILENCE)
        .with_interval(SILENCE);
    SockRef::from(&socket).set_tcp_keepalive(&probes)?;
    #[cfg(any(target_os = "android", target_os = "linux"))]
    SockRef::from(&socket).set_tcp_user_timeout(Some(PATIENCE))?;
    Ok(socket)
}
