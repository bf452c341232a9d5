//! The two ends of a TLS connection that a test speaks frame by frame.

#![expect(deprecated, reason = "the nodes use the provider of `ring` too")]

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use concord_causal::framed;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
};

use super::PATIENCE;

pub(super) struct Client(StreamOwned<ClientConnection, TcpStream>);

fn certificate(folder: &Path, name: &str) -> CertificateDer<'static> {
    CertificateDer::from_pem_file(folder.join(format!("{name}.pem"))).unwrap()
}

fn key(folder: &Path, name: &str) -> PrivateKeyDer<'static> {
    PrivateKeyDer::from_pem_file(folder.join(format!("{name}.key"))).unwrap()
}

fn read_frame(stream: &mut impl Read) -> io::Result<Bytes> {
    let mut frame = Vec::new();
    loop {
        let mut byte = [0];
        stream.read_exact(&mut byte)?;
        frame.extend(byte);
        if let Ok((body, _)) = framed::first_frame(&frame) {
            return Ok(Bytes::copy_from_slice(&frame[body]));
        }
    }
}

impl Client {
    /// Connects to the node `to` with the root in `folder`, and with the certificate of `name` if one is given.
    pub(super) fn dial(folder: &Path, name: Option<&str>, address: SocketAddr, to: &str) -> Self {
        let mut roots = RootCertStore::empty();
        roots.add(certificate(folder, "root")).unwrap();
        let builder = ClientConfig::builder_with_provider(Arc::new(default_provider()));
        let builder = builder.with_safe_default_protocol_versions().unwrap();
        let builder = builder.with_root_certificates(roots);
        let config = match name {
            Some(name) => builder
                .with_client_auth_cert(vec![certificate(folder, name)], key(folder, name))
                .unwrap(),
            None => builder.with_no_client_auth(),
        };
        let to = ServerName::try_from(to.to_owned()).unwrap();
        let connection = ClientConnection::new(Arc::new(config), to).unwrap();
        let socket = TcpStream::connect(address).unwrap();
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
        Self(StreamOwned::new(connection, socket))
    }

    /// Sends one frame, and returns the body of the first frame of the answer.
    pub(super) fn ask(&mut self, body: &[u8]) -> io::Result<Bytes> {
        self.0.write_all(&framed::frame(body))?;
        self.0.flush()?;
        read_frame(&mut self.0)
    }

    pub(super) fn close(mut self) {
        self.0.conn.send_close_notify();
        self.0.flush().unwrap();
    }
}

/// Accepts a connection as the member `name`, and gives one of `answers` to each request.
pub(super) fn answer(folder: &Path, name: &str, socket: TcpStream, answers: &[Bytes]) {
    let builder = ServerConfig::builder_with_provider(Arc::new(default_provider()));
    let builder = builder
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let config = builder.with_single_cert(vec![certificate(folder, name)], key(folder, name));
    let connection = ServerConnection::new(Arc::new(config.unwrap())).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut stream = StreamOwned::new(connection, socket);
    for answer in answers {
        read_frame(&mut stream).unwrap();
        stream.write_all(&framed::frame(answer)).unwrap();
        stream.flush().unwrap();
    }
}
