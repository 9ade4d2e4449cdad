//! Gives a new upload or clone its room and its folder, on the best disk that answers.

use super::{
    disk::{NoSpace, SpaceReservation, latency::Access},
    disk_set::{Blobs, Disk},
    incoming::{IncomingReplica, TransferSpec},
};
use microtome_proto::{Code, Problem};
use std::{io, sync::Arc, time::Duration};
use tokio::{sync::oneshot, time::timeout};

/// How long a disk may take while there is another to try.
pub(super) const PATIENCE: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub(crate) enum NoPlace {
    #[error(transparent)]
    Full(#[from] NoSpace),
    #[error(transparent)]
    Disk(#[from] io::Error),
    #[error("the disk of this node does not answer")]
    Hangs,
}

impl From<NoPlace> for Problem {
    fn from(refusal: NoPlace) -> Self {
        match refusal {
            NoPlace::Full(error) => Self::new(Code::NoSpace, error.to_string()),
            NoPlace::Disk(error) => super::disk::problem(&error),
            NoPlace::Hangs => Self::new(Code::NotReady, refusal.to_string()),
        }
    }
}

type Begun = Result<(IncomingReplica, SpaceReservation), NoPlace>;

impl Blobs {
    pub(crate) async fn begin_transfer(&self, spec: TransferSpec, size: u64) -> Begun {
        let disks = self.ranked(size);
        let mut refusal = None;
        for (position, disk) in disks.iter().enumerate() {
            let has_other =
                disks[position + 1..].iter().any(|other| other.space.room() >= size && !other.layout.latency.is_sick());
            let patience = if has_other { PATIENCE } else { Duration::MAX };
            let begun = timeout(patience, begin_on(disk, spec.clone(), size, has_other)).await;
            match begun.ok().flatten().unwrap_or(Err(NoPlace::Hangs)) {
                Err(error) => refusal = refusal.or(Some(error)),
                begun => return begun,
            }
        }
        Err(refusal.unwrap_or(NoSpace::NoDisk.into()))
    }
}

/// Returns `None` if the disk does not answer.
async fn begin_on(disk: &Arc<Disk>, spec: TransferSpec, size: u64, has_other: bool) -> Option<Begun> {
    let material = spec.replica.material.clone();
    // An earlier attempt that is still under way would discard the folder of this one.
    if disk.layout.latency.hangs() || !disk.beginning.lock().insert(material.clone()) {
        return None;
    }
    let (answer, answered) = oneshot::channel();
    let target = Arc::clone(disk);
    tokio::task::spawn_blocking(move || {
        let _timed = target.layout.latency.time(Access::Write);
        let create = || {
            // A disk that has lost its mount is given up only at its next check.
            if has_other && !target.check.is_same_folder() {
                return Err(NoPlace::Hangs);
            }
            let room = target.reserve(size)?;
            Ok((IncomingReplica::create(&target.layout, spec)?, room))
        };
        let begun = create();
        let mut beginning = target.beginning.lock();
        if let Err(Ok((unwanted, _))) = answer.send(begun) {
            // The next start removes what this leaves behind.
            let _ = parking_lot::MutexGuard::unlocked(&mut beginning, || unwanted.discard());
        }
        beginning.remove(&material);
    });
    disk.layout.while_attached(answered).await?.ok()
}
