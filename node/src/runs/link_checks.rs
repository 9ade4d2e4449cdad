//! Verifies the [files that a program opens itself](LinkedFile) while it runs, so that no result comes from damaged bytes.
//!
//! A file must have its hash, and must not be written from before the program's start until after its end. Otherwise a
//! repair could hide damage that the program has read.

use super::{
    attempt_state::AttemptHandle,
    error::AttemptError,
    linked_file::{FileVersion, Finding, LinkedFile},
};
use crate::spawn_helpers::blocking;
use futures_util::{FutureExt as _, future::BoxFuture};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    future::ready,
    io,
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::OnceCell;
use tokio_util::sync::CancellationToken;

/// Runs that keep overlapping, as those of a batch do on its database, get a new check after this long.
const SHARED_FOR: Duration = Duration::from_secs(15 * 60);

/// Has its finding and the time of its end. If the run that reads the file is stopped, another one takes over.
type Check = Arc<OnceCell<(Finding, Instant)>>;

/// What is left of an attempt's checks.
type Verifying<'a> = BoxFuture<'a, Result<(), Box<Doubt>>>;

/// The checks of the files that this node's programs have at present.
#[derive(Default)]
pub(super) struct LinkChecks(Mutex<HashMap<FileVersion, Check>>);

/// The linked files of one attempt.
pub(super) struct WatchedFiles<'a> {
    checks: &'a LinkChecks,
    files: Vec<WatchedFile>,
}

struct WatchedFile {
    file: LinkedFile,
    version: FileVersion,
    check: Check,
}

/// A file from which the program may have read wrong bytes.
pub(super) struct Doubt {
    file: LinkedFile,
    finding: io::Result<Finding>,
}

impl LinkChecks {
    /// Must be called before the program starts.
    pub(super) async fn watch(&self, files: Vec<LinkedFile>) -> io::Result<WatchedFiles<'_>> {
        let with_version = |file: LinkedFile| Ok((file.version()?, file));
        let files: Vec<_> = blocking(move || files.into_iter().map(with_version).collect()).await?;
        let files = files.into_iter().map(|(version, file)| WatchedFile { file, version, check: self.join(version) });
        Ok(WatchedFiles { checks: self, files: files.collect() })
    }

    fn join(&self, version: FileVersion) -> Check {
        let mut checks = self.0.lock();
        let check = checks.entry(version).or_default();
        if check.get().is_some_and(|(finding, at)| *finding != Finding::Intact || at.elapsed() >= SHARED_FOR) {
            *check = Check::default();
        }
        Arc::clone(check)
    }
}

impl Drop for WatchedFiles<'_> {
    fn drop(&mut self) {
        self.files.clear();
        self.checks.0.lock().retain(|_, check| Arc::strong_count(check) > 1);
    }
}

impl WatchedFiles<'_> {
    /// Returns the output of `program`, which is stopped as soon as a file is in doubt. The checks may go on after it.
    pub(super) async fn beside<T>(
        &self,
        program: impl Future<Output = T>,
        handle: &AttemptHandle,
    ) -> (T, Verifying<'_>) {
        let mut program = pin!(program);
        let mut verifying = self.verify().boxed();
        let verified = tokio::select! {
            ended = &mut program => return (ended, verifying),
            verified = &mut verifying => verified,
        };
        if verified.is_err() {
            handle.program().stop();
        }
        (program.await, ready(verified).boxed())
    }

    /// Succeeds if the program, which has ended, can only have read the right bytes. Otherwise mends the file, so that the
    /// run can begin again.
    pub(super) async fn confirm(
        &self,
        verifying: Verifying<'_>,
        handle: &AttemptHandle,
        stop: &CancellationToken,
    ) -> Result<(), AttemptError> {
        handle.set_label("verifying inputs");
        let doubt = match verifying.await {
            Ok(()) => self.first_changed().await.map_err(|error| AttemptError::Rejected(error.to_string()))?,
            Err(doubt) => Some(*doubt),
        };
        let Some(doubt) = doubt else { return Ok(()) };
        handle.set_label("repairing an input");
        Err(doubt.resolve(stop.clone()).await)
    }

    /// Reads one file after the other.
    async fn verify(&self) -> Result<(), Box<Doubt>> {
        for watched in &self.files {
            let finding = watched.check.get_or_try_init(|| watched.read()).await.map(|(finding, _)| *finding);
            if !matches!(finding, Ok(Finding::Intact)) {
                return Err(Box::new(Doubt { file: watched.file.clone(), finding }));
            }
        }
        Ok(())
    }

    async fn first_changed(&self) -> io::Result<Option<Doubt>> {
        let mut files: Vec<_> = self.files.iter().map(|watched| (watched.file.clone(), watched.version)).collect();
        let finding = blocking(move || {
            // A replica that has left the node since its check has not changed.
            files.retain(|(file, version)| file.version().is_ok_and(|present| present != *version));
            Ok(files.pop().map(|(file, _)| Doubt { file, finding: Ok(Finding::Changed) }))
        });
        finding.await
    }
}

impl WatchedFile {
    async fn read(&self) -> io::Result<(Finding, Instant)> {
        let stop = CancellationToken::new();
        let _ends_with_the_attempt = stop.clone().drop_guard();
        let file = self.file.clone();
        let version = self.version;
        let finding = blocking(move || file.check(version, &stop)).await?;
        Ok((finding, Instant::now()))
    }
}

impl Doubt {
    /// Mends the file, and returns the error with which the attempt ends, so that the run begins again.
    async fn resolve(self, stop: CancellationToken) -> AttemptError {
        let Self { file, finding } = self;
        let material = file.material.clone();
        let cause = match finding {
            Err(error) => {
                return AttemptError::Rejected(format!("cannot verify this node's copy of {material}: {error}"));
            }
            Ok(Finding::Damaged) => format!("this node's copy of {material} was damaged"),
            Ok(_) => format!("this node's copy of {material} has changed during the run"),
        };
        tracing::error!(%material, "{cause}: the program's result is discarded");
        match blocking(move || file.mend(&stop)).await {
            Ok(()) => AttemptError::Mended(format!("{cause}, and is right again")),
            Err(error) => AttemptError::Rejected(format!("{cause}, and cannot be repaired yet: {error}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        runs::linked_file::LinkOrigin,
        storage::blobs::{
            Blob, FILE,
            tests::{blobs, incoming},
        },
    };
    use std::{fs, path::Path, time::SystemTime};

    const CONTENT: &[u8] = &[7; 50_001];

    fn linked(folder: &Path) -> (Arc<Blob>, LinkedFile) {
        let blobs = blobs(folder, 8);
        let (from, manifest) = incoming(&blobs, 1, CONTENT);
        let replica = blobs.publish(&from, &manifest).unwrap();
        let path = folder.join("link");
        fs::hard_link(replica.folder().join(FILE), &path).unwrap();
        let origin = LinkOrigin::Replica(Arc::clone(&replica));
        (replica, LinkedFile { material: manifest.replica.material, path, blake3: manifest.blake3, origin })
    }

    /// As a disk does it, without a new date.
    fn rot(path: &Path) {
        let modified = fs::metadata(path).unwrap().modified().unwrap();
        write(path, &[8; CONTENT.len()], modified);
    }

    fn write(path: &Path, content: &[u8], modified: SystemTime) {
        fs::write(path, content).unwrap();
        fs::File::open(path).unwrap().set_modified(modified).unwrap();
    }

    async fn finding(watched: &WatchedFiles<'_>) -> Finding {
        watched.verify().await.map_or_else(|doubt| doubt.finding.unwrap(), |()| Finding::Intact)
    }

    #[tokio::test]
    async fn runs_that_overlap_share_one_check_which_counts_as_a_scrub() {
        let folder = tempfile::tempdir().unwrap();
        let (replica, file) = linked(folder.path());
        let checks = LinkChecks::default();
        let first = checks.watch(vec![file.clone()]).await.unwrap();
        assert!(!replica.was_verified_within(SHARED_FOR));
        assert_eq!(finding(&first).await, Finding::Intact);
        assert!(replica.was_verified_within(SHARED_FOR));
        rot(&file.path);
        let second = checks.watch(vec![file.clone()]).await.unwrap();
        assert_eq!(finding(&second).await, Finding::Intact, "the file is not read again");
        drop((first, second));
        assert_eq!(finding(&checks.watch(vec![file]).await.unwrap()).await, Finding::Damaged);
    }

    #[tokio::test]
    async fn a_repair_during_the_run_does_not_hide_what_the_program_has_read() {
        let folder = tempfile::tempdir().unwrap();
        let (_, file) = linked(folder.path());
        let checks = LinkChecks::default();
        rot(&file.path);
        let watched = checks.watch(vec![file.clone()]).await.unwrap();
        write(&file.path, CONTENT, SystemTime::now() + Duration::from_secs(1));
        assert_eq!(finding(&watched).await, Finding::Changed);

        let watched = checks.watch(vec![file.clone()]).await.unwrap();
        assert_eq!(finding(&watched).await, Finding::Intact);
        assert!(watched.first_changed().await.unwrap().is_none());
        write(&file.path, CONTENT, SystemTime::now() + Duration::from_secs(2));
        assert!(watched.first_changed().await.unwrap().is_some());
    }

    #[tokio::test]
    async fn a_link_is_verified_after_its_replica_has_left() {
        let folder = tempfile::tempdir().unwrap();
        let (replica, file) = linked(folder.path());
        let checks = LinkChecks::default();
        let watched = checks.watch(vec![file]).await.unwrap();
        fs::remove_dir_all(replica.folder()).unwrap();
        assert_eq!(finding(&watched).await, Finding::Intact);
    }
}
