//! The sender used for all servers: streams a file as a request body at full speed.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;

use anyhow::{Context as _, bail};

use super::PIECE;

/// Copies through a buffer, as clients do. With `sendfile`, the receiver would have less to do.
fn write_body(mut file: File, stream: &mut TcpStream) -> io::Result<()> {
    let mut buffer = vec![0; PIECE];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(()),
            count => stream.write_all(&buffer[..count])?,
        }
    }
}

/// Sends a request. Fails unless the status is 2xx. Blocks.
pub(super) fn send(
    address: SocketAddr,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &Path,
) -> anyhow::Result<()> {
    let file = File::open(body)?;
    let length = file.metadata()?.len();
    let mut stream = TcpStream::connect(address)?;
    let mut head = format!("{method} {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n");
    for (name, value) in headers {
        head += &format!("{name}: {value}\r\n");
    }
    head += &format!("Content-Length: {length}\r\n\r\n");
    stream.write_all(head.as_bytes())?;
    write_body(file, &mut stream).with_context(|| format!("cannot send to {address}"))?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    match response.split(' ').nth(1) {
        Some(status) if status.starts_with('2') => Ok(()),
        _ => bail!("{address} responded: {}", response.lines().next().unwrap_or("nothing")),
    }
}
