//! Lingering close, so that a client that is still sending receives the response.
//!
//! Closing a socket with unread data resets the connection. The client may then lose the response, such as `no_space`
//! during a 20 GB upload. So the server shuts down its write side first and discards input until the client closes or a
//! timeout expires (RFC 9112, 9.6).

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
    time::{Instant, Sleep, sleep},
};

const TIMEOUTS: LingerTimeouts = LingerTimeouts { silence: Duration::from_secs(1), sending: Duration::from_secs(10) };
/// Size of the discard buffer.
const BUFFER_LEN: usize = 16 << 10;

/// How long a client may stay silent, and how long it may keep sending.
#[derive(Debug, Clone, Copy)]
struct LingerTimeouts {
    silence: Duration,
    sending: Duration,
}

/// A TCP stream with a lingering close.
pub struct Lingering {
    stream: TcpStream,
    timeouts: LingerTimeouts,
    closing: Option<Closing>,
}

struct Closing {
    silence: Pin<Box<Sleep>>,
    until: Instant,
}

impl Lingering {
    pub(crate) fn new(stream: TcpStream) -> Self {
        Self { stream, timeouts: TIMEOUTS, closing: None }
    }
}

impl AsyncRead for Lingering {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buf)
    }
}

impl AsyncWrite for Lingering {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { stream, timeouts, closing } = &mut *self;
        if closing.is_none() {
            ready!(Pin::new(&mut *stream).poll_shutdown(context))?;
        }
        let closing = closing.get_or_insert_with(|| Closing {
            silence: Box::pin(sleep(timeouts.silence)),
            until: Instant::now() + timeouts.sending,
        });
        let mut buffer = [0; BUFFER_LEN];
        loop {
            let mut discarded = ReadBuf::new(&mut buffer);
            match Pin::new(&mut *stream).poll_read(context, &mut discarded) {
                Poll::Ready(Ok(())) if !discarded.filled().is_empty() && Instant::now() < closing.until => {
                    closing.silence.as_mut().reset(Instant::now() + timeouts.silence);
                }
                // EOF, error or timeout.
                Poll::Ready(_) => return Poll::Ready(Ok(())),
                Poll::Pending => return closing.silence.as_mut().poll(context).map(Ok),
            }
        }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    async fn pair(timeouts: LingerTimeouts) -> (TcpStream, Lingering) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (client, Lingering { timeouts, ..Lingering::new(listener.accept().await.unwrap().0) })
    }

    /// The client sends far more than the socket buffers hold before it reads.
    #[tokio::test]
    async fn a_client_that_is_still_sending_gets_the_response() {
        let (mut client, mut server) = pair(LingerTimeouts { silence: TIMEOUTS.sending, ..TIMEOUTS }).await;
        let answering = tokio::spawn(async move {
            server.write_all(b"no room").await.unwrap();
            server.shutdown().await.unwrap();
        });
        client.write_all(&vec![7; 64 << 20]).await.unwrap();
        let mut response = String::new();
        client.read_to_string(&mut response).await.unwrap();
        assert_eq!(response, "no room");
        drop(client);
        answering.await.unwrap();
    }

    #[tokio::test]
    async fn silent_and_endless_clients_time_out() {
        let short = Duration::from_millis(20);
        let (_client, mut server) = pair(LingerTimeouts { silence: short, ..TIMEOUTS }).await;
        server.shutdown().await.unwrap();

        let (mut client, mut server) = pair(LingerTimeouts { sending: short, ..TIMEOUTS }).await;
        let sending = tokio::spawn(async move { while client.write_all(&[7; 1000]).await.is_ok() {} });
        server.shutdown().await.unwrap();
        drop(server);
        sending.await.unwrap();
    }
}
