//! Sends prepared writes to Microtome or etcd.

use super::etcd::EtcdClient;
use crate::load_generator::{self, LoadClient as _, LoadSamples};
use bytes::Bytes;
use std::{io, net::SocketAddr, sync::Arc, time::Duration};

/// Writes, ready to be sent.
#[derive(Clone, Debug)]
pub(super) enum Writes {
    /// HTTP/1.1 requests.
    Patch(Arc<Vec<Vec<u8>>>),
    /// gRPC messages.
    Put(Arc<Vec<Bytes>>),
}

impl Writes {
    /// Writes until `duration` is over. Blocks.
    pub(super) fn load(&self, address: SocketAddr, connections: u16, duration: Duration) -> io::Result<LoadSamples> {
        match self {
            Writes::Patch(requests) => {
                load_generator::samples(address, requests, 0..usize::MAX, connections.into(), duration)
            }
            Writes::Put(messages) => load_generator::block_on_local(async {
                let mut open = Vec::new();
                for _ in 0..connections {
                    open.push(EtcdClient::open(address, Arc::clone(messages)).await?);
                }
                load_generator::drive_clients(open, 0..usize::MAX, duration).await
            }),
        }
    }

    /// Writes once on a new connection. Blocks.
    pub(super) fn once(&self, address: SocketAddr) -> io::Result<()> {
        load_generator::block_on_local(self.clone().attempt(address, 0))
    }

    /// Sends write `number` on a new connection. Must run in [`load_generator::block_on_local`].
    pub(super) async fn attempt(self, address: SocketAddr, number: usize) -> io::Result<()> {
        match self {
            Writes::Patch(requests) => {
                let mut connection = load_generator::Connection::open(address).await?;
                connection.request(&requests[number % requests.len()]).await.map(|_| ())
            }
            Writes::Put(messages) => EtcdClient::open(address, messages).await?.request(number).await.map(|_| ()),
        }
    }
}
