//! The sender used for all servers: streams a file range as a request body at full speed.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::ops::Range;
use std::path::Path;

use anyhow::{Context as _, bail};

use super::PIECE;

pub(super) struct FileBody<'a> {
    pub(super) file: &'a Path,
    pub(super) range: Range<u64>,
}

impl<'a> FileBody<'a> {
    pub(super) fn whole(file: &'a Path) -> anyhow::Result<Self> {
        Ok(FileBody { file, range: 0..file.metadata()?.len() })
    }

    /// Copies through a buffer, as clients do. With `sendfile`, the receiver would have less to do.
    pub(super) fn write_to(&self, stream: &mut TcpStream) -> io::Result<()> {
        let mut file = File::open(self.file)?;
        file.seek(SeekFrom::Start(self.range.start))?;
        let (mut file, mut buffer) = (file.take(self.range.end - self.range.start), vec![0; PIECE]);
        loop {
            match file.read(&mut buffer)? {
                0 => return Ok(()),
                count => stream.write_all(&buffer[..count])?,
            }
        }
    }
}

/// Sends a request and returns the response. Fails unless the status is 2xx. Blocks.
pub(super) fn send(
    address: SocketAddr,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &FileBody<'_>,
) -> anyhow::Result<String> {
    let length = body.range.end - body.range.start;
    let mut stream = TcpStream::connect(address)?;
    let mut head = format!("{method} {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n");
    for (name, value) in headers {
        head += &format!("{name}: {value}\r\n");
    }
    head += &format!("Content-Length: {length}\r\n\r\n");
    stream.write_all(head.as_bytes())?;
    body.write_to(&mut stream).with_context(|| format!("cannot send to {address}"))?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    match response.split(' ').nth(1) {
        Some(status) if status.starts_with('2') => Ok(response),
        _ => bail!("{address} responded: {}", response.lines().next().unwrap_or("nothing")),
    }
}
