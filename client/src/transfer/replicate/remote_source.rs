//! A material of another cluster as the source of an upload. The bytes pass through a small buffer in memory.

use crate::{BandwidthLimit, Client, ClientError, Source};
use microtome_proto::material::Material;
use std::{
    io,
    sync::{Arc, Mutex, PoisonError},
};
use tokio::{
    io::{AsyncReadExt as _, DuplexStream, duplex},
    runtime::Handle,
};
use tokio_util::task::AbortOnDropHandle;

/// Bytes that the download may be ahead of the upload.
const BUFFER_LEN: usize = 1 << 20;
/// Under a bandwidth limit, so that each of many copies soon has its turn.
const READS_PER_S: u64 = 20;

pub(super) struct RemoteMaterial {
    client: Client,
    material: Material,
    runtime: Handle,
    limit: Arc<BandwidthLimit>,
    download: Mutex<Option<Download>>,
}

/// A download of the rest of the file.
struct Download {
    /// File offset of the next byte in `pipe`.
    position: u64,
    pipe: DuplexStream,
    task: AbortOnDropHandle<Result<u64, ClientError>>,
}

impl RemoteMaterial {
    pub(super) fn new(client: &Client, material: &Material, limit: Arc<BandwidthLimit>) -> Self {
        let (client, material) = (client.clone(), material.clone());
        Self { client, material, limit, runtime: Handle::current(), download: Mutex::default() }
    }

    fn start_at(&self, position: u64) -> Download {
        let (client, material) = (self.client.clone(), self.material.clone());
        let (mut writer, pipe) = duplex(BUFFER_LEN);
        let fetch = async move { client.fetch(&material, Some(position..material.size), &mut writer).await };
        Download { position, pipe, task: AbortOnDropHandle::new(self.runtime.spawn(fetch)) }
    }
}

impl Source for RemoteMaterial {
    fn name(&self) -> String {
        format!("{} from the source", self.material.id)
    }

    fn size(&self) -> u64 {
        self.material.size
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut slot = self.download.lock().unwrap_or_else(PoisonError::into_inner);
        let reusable = slot.take().filter(|download| download.position == offset);
        let mut download = reusable.unwrap_or_else(|| self.start_at(offset));
        let wanted = self.limit.get().map_or(buf.len(), |rate| buf.len().min((rate / READS_PER_S) as usize + 1));
        let len = self.runtime.block_on(download.pipe.read(&mut buf[..wanted]))?;
        self.runtime.block_on(self.limit.pass(len as u64));
        if len == 0 {
            // The download has ended, perhaps with an error.
            return self.runtime.block_on(download.task)?.map(|_| 0).map_err(io::Error::other);
        }
        download.position += len as u64;
        *slot = Some(download);
        Ok(len)
    }
}
