//! The least that a verified upload costs: one thread receives into a buffer, hashes it and writes it directly.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::thread;

use rustix::time::{ClockId, clock_gettime};

use super::PIECE;
use super::direct_io_copy::{ALIGNMENT, open};
use super::send::FileBody;

/// Sends a file of `size` bytes over loopback and stores it. Returns the receiver's CPU seconds.
pub(super) fn transfer(from: &Path, to: &Path, size: u64) -> io::Result<f64> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (from, mut sender) = (from.to_owned(), TcpStream::connect(listener.local_addr()?)?);
    thread::spawn(move || FileBody { file: &from, range: 0..size }.write_to(&mut sender));
    let (mut stream, mut target) = (listener.accept()?.0, open(File::options().write(true).create(true), to)?);
    let (mut memory, mut hasher) = (vec![0; PIECE + ALIGNMENT], blake3::Hasher::new());
    let start = memory.as_ptr().align_offset(ALIGNMENT);
    let (piece, before) = (&mut memory[start..start + PIECE], thread_cpu_s());
    for _ in 0..size / PIECE as u64 {
        stream.read_exact(piece)?;
        hasher.update(piece);
        target.write_all(piece)?;
    }
    target.sync_all()?;
    Ok(thread_cpu_s() - before)
}

fn thread_cpu_s() -> f64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}
