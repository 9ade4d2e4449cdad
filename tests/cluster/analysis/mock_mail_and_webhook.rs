//! A mock mail server and a mock webhook for notifications.

use std::sync::{Arc, Mutex};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
};

/// A server that records each received message as text.
#[derive(Clone)]
pub struct Sink {
    pub address: String,
    received: Arc<Mutex<Vec<String>>>,
}

impl Sink {
    /// Starts a minimal SMTP server.
    pub async fn smtp() -> Self {
        Self::start(|stream, received| async move {
            let (read, mut write) = stream.into_split();
            let mut lines = BufReader::new(read).lines();
            write.write_all(b"220 sink\r\n").await.ok()?;
            while let Ok(Some(line)) = lines.next_line().await {
                let reply = match line.split([' ', ':']).next()?.to_ascii_uppercase().as_str() {
                    "EHLO" => "250-sink\r\n250 8BITMIME\r\n",
                    "DATA" => {
                        write.write_all(b"354 go on\r\n").await.ok()?;
                        let mut email = String::new();
                        while let Some(line) = lines.next_line().await.ok()?.filter(|line| line != ".") {
                            email.push_str(&line);
                            email.push('\n');
                        }
                        received.lock().unwrap().push(email);
                        "250 kept\r\n"
                    }
                    "QUIT" => "221 bye\r\n",
                    _ => "250 fine\r\n",
                };
                write.write_all(reply.as_bytes()).await.ok()?;
            }
            Some(())
        })
        .await
    }

    /// Starts an HTTP server that accepts every POST.
    pub async fn webhook() -> Self {
        Self::start(|stream, received| async move {
            let mut stream = BufReader::new(stream);
            let (mut len, mut line) = (0, String::new());
            loop {
                line.clear();
                stream.read_line(&mut line).await.ok()?;
                match line.trim_end().to_ascii_lowercase().split_once(": ") {
                    Some(("content-length", value)) => len = value.parse().ok()?,
                    _ if line.trim_end().is_empty() => break,
                    _ => {}
                }
            }
            let mut body = vec![0; len];
            stream.read_exact(&mut body).await.ok()?;
            received.lock().unwrap().push(String::from_utf8(body).ok()?);
            stream.write_all(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n").await.ok()
        })
        .await
    }

    async fn start<F>(serve: impl Fn(TcpStream, Arc<Mutex<Vec<String>>>) -> F + Send + 'static) -> Self
    where
        F: Future<Output = Option<()>> + Send + 'static,
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let received = Arc::<Mutex<Vec<String>>>::default();
        let kept = Arc::clone(&received);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, Arc::clone(&kept)));
            }
        });
        Self { address, received }
    }

    pub fn received(&self) -> Vec<String> {
        self.received.lock().unwrap().clone()
    }
}
