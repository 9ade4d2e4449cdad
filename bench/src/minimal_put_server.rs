//! The least that storing a small file by S3 costs, for `peers/small_files.py`. There is no signature check, no index and no
//! coordinator. A thread per connection hashes each body and appends it to a journal, whose syncs are shared.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::{hint, thread};

use clap::Args;
use md5::{Digest as _, Md5};

use crate::report::note;
use crate::upload::direct_io_copy::{ALIGNMENT, open};

const BODY_LEN_MAX: usize = 1 << 20;
/// About the sizes of a small replica's hash list and manifest.
const METADATA: [(&str, &[u8]); 2] = [("leaves", &[0; 224]), ("manifest", &[0; 900])];

#[derive(Debug, Args)]
pub(crate) struct MinimalPutServer {
    /// Port on 127.0.0.1
    port: u16,
    /// A new folder for the data
    folder: PathBuf,
    /// Also write a folder with three files for each body, without a sync, as a node does
    #[arg(long)]
    plain_files: bool,
}

struct Journal {
    file: File,
    len: AtomicU64,
    syncs_started: AtomicU64,
    /// The number of the last finished sync. Locked during a sync.
    synced: Mutex<u64>,
}

impl Journal {
    /// Returns the offset of the durable `record`.
    fn append(&self, record: &[u8]) -> io::Result<u64> {
        let offset = self.len.fetch_add(record.len() as u64, Ordering::SeqCst);
        self.file.write_all_at(record, offset)?;
        let too_early = self.syncs_started.load(Ordering::SeqCst);
        let mut synced = self.synced.lock().unwrap_or_else(PoisonError::into_inner);
        if *synced <= too_early {
            let number = self.syncs_started.fetch_add(1, Ordering::SeqCst) + 1;
            self.file.sync_data()?;
            *synced = number;
        }
        Ok(offset)
    }
}

/// Serves until the process is stopped. Blocks.
pub(crate) fn run(options: &MinimalPutServer) -> anyhow::Result<()> {
    fs::create_dir(&options.folder)?;
    let file = open(File::options().write(true).create(true), &options.folder.join("journal"))?;
    let journal = &Journal { file, len: 0.into(), syncs_started: 0.into(), synced: 0.into() };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, options.port))?;
    thread::scope(|scope| {
        for stream in listener.incoming() {
            let stream = stream?;
            scope.spawn(move || serve(&stream, journal, options).inspect_err(|error| note(&error.to_string())));
        }
        Ok(())
    })
}

fn serve(mut stream: &TcpStream, journal: &Journal, options: &MinimalPutServer) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let (mut requests, mut memory) = (BufReader::new(stream), vec![0; BODY_LEN_MAX + ALIGNMENT]);
    let start = memory.as_ptr().align_offset(ALIGNMENT);
    while let Some(len) = read_head(&mut requests)? {
        let record = &mut memory[start..][..len.next_multiple_of(ALIGNMENT)];
        requests.read_exact(&mut record[..len])?;
        let body = &record[..len];
        hint::black_box((Md5::digest(body), blake3::hash(body)));
        let folder = options.folder.join(journal.append(record)?.to_string());
        if options.plain_files {
            fs::create_dir(&folder)?;
            for (name, bytes) in METADATA.into_iter().chain([("file", body)]) {
                fs::write(folder.join(name), bytes)?;
            }
        }
        stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")?;
    }
    Ok(())
}

/// Returns the length of the body, or `None` if the client has closed the connection.
fn read_head(requests: &mut BufReader<&TcpStream>) -> io::Result<Option<usize>> {
    let (mut line, mut len) = (String::new(), None);
    while requests.read_line(&mut line)? > 0 {
        match line.trim_end().to_ascii_lowercase().split_once(": ") {
            Some(("content-length", value)) => len = value.parse().ok().filter(|len| (1..=BODY_LEN_MAX).contains(len)),
            Some(("expect", _)) => requests.get_mut().write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?,
            _ if line == "\r\n" => {
                return len.map(Some).ok_or_else(|| io::Error::other("expected a body of up to 1 MiB"));
            }
            _ => {}
        }
        line.clear();
    }
    Ok(None)
}
