//! Looks up host names, a limited number at a time.
//!
//! A lookup blocks a thread until the name server answers, even after its request has timed out. Without a limit, polling
//! many nodes during a DNS outage would take all blocking threads, and writes would wait for them.

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use std::{io, net::ToSocketAddrs as _, sync::Arc};
use tokio::sync::Semaphore;

const LOOKUPS_MAX: usize = 32;

pub(super) struct LimitedResolver {
    permits: Arc<Semaphore>,
    lookup: fn(&str) -> io::Result<Addrs>,
}

impl Default for LimitedResolver {
    fn default() -> Self {
        Self {
            permits: Arc::new(Semaphore::new(LOOKUPS_MAX)),
            lookup: |host| Ok(Box::new((host, 0).to_socket_addrs()?)),
        }
    }
}

impl Resolve for LimitedResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let (permits, lookup) = (Arc::clone(&self.permits), self.lookup);
        Box::pin(async move {
            let permit = permits.acquire_owned().await?;
            let blocking = move || {
                let _held = permit;
                lookup(name.as_str())
            };
            Ok(tokio::task::spawn_blocking(blocking).await??)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use parking_lot::RwLock;

    #[test]
    fn abandoned_lookups_leave_blocking_threads_for_other_work() {
        static NAME_SERVER: RwLock<()> = RwLock::new(());
        let runtime =
            tokio::runtime::Builder::new_multi_thread().max_blocking_threads(LOOKUPS_MAX + 1).build().unwrap();
        let (_outage, _context) = (NAME_SERVER.write(), runtime.enter());
        let lookup = |_: &str| {
            drop(NAME_SERVER.read());
            Err(io::ErrorKind::TimedOut.into())
        };
        let resolver = LimitedResolver { lookup, ..LimitedResolver::default() };
        for _ in 0..3 * LOOKUPS_MAX {
            assert!(resolver.resolve("node".parse().unwrap()).now_or_never().is_none());
        }
        let (done, finished) = std::sync::mpsc::channel();
        runtime.spawn_blocking(move || done.send(()));
        assert_eq!(finished.recv_timeout(std::time::Duration::from_secs(60)), Ok(()));
    }

    #[tokio::test]
    async fn names_are_resolved() {
        let mut addresses = LimitedResolver::default().resolve("localhost".parse().unwrap()).await.unwrap();
        assert!(addresses.any(|address| address.ip().is_loopback()));
    }
}
