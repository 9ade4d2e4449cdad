//! Accepts TLS and plain HTTP on one port by peeking at a connection's first byte. Both then take the same path. The
//! handshake and encryption run on the connection thread.

use super::{TlsError, provider, resolver::CertificateResolver};
use crate::{http2, linger::Lingering};
use rustls::ServerConfig;
use std::{io, sync::Arc};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, server::TlsStream};

/// First byte of a TLS handshake. No HTTP method starts with it.
const HANDSHAKE: u8 = 0x16;

/// Accepts TLS connections with the current certificate.
#[derive(Clone)]
pub struct Acceptor {
    handshakes: TlsAcceptor,
    pub(crate) stream_window: u32,
}

/// An accepted connection.
pub enum AcceptedStream {
    /// Without TLS.
    Plain(Lingering),
    /// After the handshake.
    Encrypted(Box<TlsStream<Lingering>>),
}

impl Acceptor {
    pub(super) fn new(resolver: Arc<CertificateResolver>) -> Result<Self, TlsError> {
        let versions = ServerConfig::builder_with_provider(Arc::new(provider())).with_safe_default_protocol_versions();
        let versions = versions.map_err(|error| TlsError(error.to_string()))?;
        let mut config = versions.with_no_client_auth().with_cert_resolver(resolver);
        config.alpn_protocols = vec![http2::ALPN.to_vec(), b"http/1.1".to_vec()];
        Ok(Self { handshakes: TlsAcceptor::from(Arc::new(config)), stream_window: http2::STREAM_WINDOW })
    }

    /// Limits the bytes of an upload over HTTP/2 that can wait in memory.
    #[must_use]
    pub fn with_stream_window(self, stream_window: u32) -> Self {
        Self { stream_window, ..self }
    }

    /// Waits for the first byte and, for TLS, completes the handshake.
    pub async fn open(&self, stream: TcpStream) -> io::Result<AcceptedStream> {
        let mut first = [0];
        let is_handshake = stream.peek(&mut first).await? == 1 && first == [HANDSHAKE];
        let stream = Lingering::new(stream);
        if is_handshake {
            self.handshakes.accept(stream).await.map(Box::new).map(AcceptedStream::Encrypted)
        } else {
            Ok(AcceptedStream::Plain(stream))
        }
    }
}
