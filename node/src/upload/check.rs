//! Runs the operator's check between an upload's last byte and its publication.
//!
//! The file is durable but not yet a replica, so a check that was interrupted by a restart or was inconclusive can be
//! repeated. Meanwhile the material stays `receiving`, and heartbeats report why. The upload is locked during the
//! check. Aborting the upload or stopping the node cancels it. A rejection deletes the data and the material, fenced by
//! the assignment's generation.

use super::state::{State, Upload};
use crate::{
    Node,
    blobs::FILE,
    check::{self, Checks, Subject, Untold, Verdict},
    disk,
};
use microtome_proto::{
    Code, Problem,
    internal::ReplicaReport,
    limits::CHECK_TOLD_LEN_MAX,
    material::CheckResult,
    protocol::{BELONGING, RECOVERY},
    tus,
};
use parking_lot::Mutex;
use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};
use tokio::sync::watch;

/// How long a request waits for a running check.
const WAIT_MAX: Duration = Duration::from_secs(20);
/// Initial and maximum delay before retrying an inconclusive check.
const PAUSES: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(60));
/// Polling interval for due retries.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Seconds by which the download URL's token outlives the check timeout.
const ADDRESS_SPARE_S: u64 = 60;

#[derive(Debug, Default)]
pub(super) struct Checking {
    /// The secret of the download URL while a check is running. It grants access to the unpublished file.
    running: watch::Sender<Option<String>>,
    failed: Mutex<Option<Failed>>,
}

/// The last inconclusive check.
#[derive(Debug, Clone)]
struct Failed {
    again_at: Instant,
    pause: Duration,
    reason: String,
}

impl Checking {
    fn secret(&self) -> Option<String> {
        self.running.borrow().clone()
    }

    /// Waits until a check starts.
    pub(super) async fn begun(&self) {
        // The channel cannot close while `self` is borrowed.
        let _ = self.running.subscribe().wait_for(Option::is_some).await;
    }

    fn fail(&self, reason: String) {
        let mut failed = self.failed.lock();
        let pause = failed.as_ref().map_or(PAUSES.0, |before| (before.pause * 2).min(PAUSES.1));
        *failed = Some(Failed { again_at: Instant::now() + pause, pause, reason });
    }
}

/// Marks the check as running until dropped.
struct Running<'a>(&'a Checking);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.running.send_replace(None);
    }
}

/// Retries inconclusive checks until the node stops.
pub(super) async fn again(node: &Arc<Node>) {
    while node.stop.run_until_cancelled(tokio::time::sleep(LOOK_EVERY)).await.is_some() {
        for upload in node.uploads.all() {
            let is_due = upload.checking.failed.lock().as_ref().is_some_and(|it| it.again_at <= Instant::now());
            if is_due && upload.checking.secret().is_none() {
                let owner = Arc::clone(node);
                node.tasks.spawn(async move { upload.offset(&owner).await });
            }
        }
    }
}

impl Upload {
    /// Explains to operators why a fully received upload is not complete yet.
    pub(super) fn check_told(&self) -> Option<String> {
        if self.checking.secret().is_some() {
            return Some("being checked".to_owned());
        }
        let failed = self.checking.failed.lock().clone()?;
        let mut told = format!("cannot be checked: {}", failed.reason);
        let end = (0..=CHECK_TOLD_LEN_MAX.min(told.len())).rev().find(|end| told.is_char_boundary(*end));
        told.truncate(end.unwrap_or(0));
        Some(told)
    }

    /// Whether `secret` belongs to the running check.
    pub(crate) fn is_checked_by(&self, secret: &str) -> bool {
        self.checking.secret().as_deref() == Some(secret)
    }

    /// Waits up to `WAIT_MAX` for a running check. Returns `false` if it is still running.
    pub(super) async fn wait_for_check(&self) -> bool {
        let mut running = self.checking.running.subscribe();
        tokio::time::timeout(WAIT_MAX, running.wait_for(Option::is_none)).await.is_ok()
    }

    /// Checks whether the file may be published. Run outputs and empty files are exempt, and parts are checked after
    /// concatenation.
    ///
    /// # Errors
    /// `not_checked` if the check is inconclusive, and other codes if it was cancelled. The upload is unchanged.
    pub(super) async fn judge(self: &Arc<Self>, node: &Arc<Node>, blake3: &str) -> Result<Verdict, Problem> {
        let expected = self.expected();
        let is_part = expected.concat.as_deref() == Some(tus::PARTIAL);
        let is_free = is_part || expected.belonging.is_output || self.size() == 0;
        let Some(checks) = node.checks.as_ref().filter(|_| !is_free) else { return Ok(Verdict::Accepted) };
        let failed = self.checking.failed.lock().clone();
        if let Some(failed) = failed.filter(|failed| failed.again_at > Instant::now()) {
            return Err(not_checked(self, &failed.reason));
        }
        // Aborting the upload revokes this lease, which cancels the check.
        let turn = self.turns.take(Arc::default(), true);
        let secret = format!("{:032x}", rand::random::<u128>());
        let subject = self.subject(node, checks, blake3, &secret);
        self.checking.running.send_replace(Some(secret));
        let running = Running(&self.checking);
        let told = tokio::select! {
            () = turn.over() => Err(Problem::new(Code::Locked, "the check was cancelled together with its upload")),
            () = node.stop.cancelled() => Err(Problem::new(Code::NotReady, "the node is stopping")),
            told = checks.judge(&subject) => Ok(told),
        };
        drop(running);
        match told? {
            Ok(verdict) => {
                *self.checking.failed.lock() = None;
                if !matches!(verdict, Verdict::Refused(_)) {
                    self.report_check(node, checks.result(&verdict));
                }
                Ok(verdict)
            }
            Err(Untold(reason)) => {
                tracing::warn!(material = %expected.material, reason, "cannot check upload; will retry");
                self.checking.fail(reason.clone());
                Err(not_checked(self, &reason))
            }
        }
    }

    /// Reports the check result if the coordinators' protocol supports it.
    fn report_check(&self, node: &Arc<Node>, result: CheckResult) {
        let (id, generation) = (self.expected().material.clone(), self.expected().generation);
        if let Some(reason) = &result.not_scanned {
            tracing::warn!(material = %id, reason, "accepted an upload without a scan");
        }
        if node.spoken.load(Ordering::Relaxed) >= RECOVERY {
            drop(node.report(id, ReplicaReport::Checked { generation, result }));
        }
    }

    /// Deletes a rejected upload, reports it so that its material is deleted, and returns the error for the client.
    pub(super) async fn refuse(self: &Arc<Self>, node: &Arc<Node>, state: &mut State, reason: String) -> Problem {
        let (id, generation) = (self.expected().material.clone(), self.expected().generation);
        tracing::warn!(material = %id, reason, "the check rejected an upload");
        if let Some(checks) = &node.checks {
            checks.refused().remember(&id, self.expected().owner.clone(), reason.clone());
        }
        let failing = node.failing(&id);
        if let Err(error) = self.clear(node, state).await {
            return disk::problem(&error);
        }
        failing.tell(match node.spoken.load(Ordering::Relaxed) >= BELONGING {
            true => ReplicaReport::Refused { generation, reason: reason.clone() },
            false => ReplicaReport::Failed { generation, reason: reason.clone() },
        });
        check::problem(&reason)
    }

    fn subject(&self, node: &Node, checks: &Checks, blake3: &str, secret: &str) -> Subject {
        let expected = self.expected();
        let id = &expected.material;
        let mut url = format!("{}/v1/materials/{id}/file?check={secret}", node.url);
        if let Some(token) = node.auth.token_for_check(id, checks.within().as_secs() + ADDRESS_SPARE_S) {
            url = format!("{url}&token={token}");
        }
        Subject {
            id: id.clone(),
            name: expected.name.clone(),
            size: self.size(),
            media_type: expected.media_type.clone(),
            blake3: blake3.to_owned(),
            space: expected.belonging.space.clone(),
            case: expected.belonging.case.as_ref().map(ToString::to_string),
            url,
            path: self.path(),
        }
    }

    /// Path of the data file.
    pub(crate) fn path(&self) -> std::path::PathBuf {
        self.incoming.folder().join(FILE)
    }
}

fn not_checked(upload: &Upload, reason: &str) -> Problem {
    let id = &upload.expected().material;
    Problem::new(Code::NotChecked, format!("{id} was received completely but could not be checked yet: {reason}"))
}
