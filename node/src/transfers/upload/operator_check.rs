//! Runs the operator's check between an upload's last byte and its publication.
//!
//! The file is durable but not yet a replica, so a check that was interrupted by a restart or was inconclusive can be
//! repeated. Meanwhile the material stays `receiving`, and heartbeats report why. The upload is locked during the
//! check. Aborting the upload or stopping the node cancels it. A rejection deletes the data and the material, fenced by
//! the assignment's generation.

use super::{
    check_state::RunningCheck,
    state::{Upload, WriterState},
};
use crate::{
    storage::{blobs::FILE, disk},
    transfers::{
        Transfers,
        upload_check::{self, CheckSubject, CheckUnavailable, CheckVerdict, UploadChecker},
    },
};
use microtome_proto::{
    Code, Problem, internal::ReplicaReport, limits::CHECK_STATUS_LEN_MAX, material::CheckResult, tls::to_https, tus,
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// How long a request waits for a running check.
const WAIT_MAX: Duration = Duration::from_secs(20);
/// Polling interval for due retries.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Retries inconclusive checks until the node stops.
pub(super) async fn retry_loop(transfers: &Arc<Transfers>) {
    while transfers.store.stop.run_until_cancelled(tokio::time::sleep(POLL_INTERVAL)).await.is_some() {
        for upload in transfers.uploads.all() {
            let is_due = upload.check_state.failed.lock().as_ref().is_some_and(|it| it.retry_at <= Instant::now());
            if is_due && upload.check_state.secret().is_none() {
                let owner = Arc::clone(transfers);
                transfers.store.tasks.spawn(async move { upload.offset(&owner).await });
            }
        }
    }
}

impl Upload {
    /// Explains to operators why a fully received upload is not complete yet.
    pub(super) fn check_status(&self) -> Option<String> {
        if self.check_state.secret().is_some() {
            return Some("being checked".to_owned());
        }
        let failed = self.check_state.failed.lock().clone()?;
        let mut status = format!("cannot be checked: {}", failed.reason);
        let end = (0..=CHECK_STATUS_LEN_MAX.min(status.len())).rev().find(|end| status.is_char_boundary(*end));
        status.truncate(end.unwrap_or(0));
        Some(status)
    }

    /// Whether `secret` belongs to the running check.
    pub(crate) fn is_checked_by(&self, secret: &str) -> bool {
        // Hashes are compared in constant time.
        self.check_state.secret().is_some_and(|own| blake3::hash(own.as_bytes()) == blake3::hash(secret.as_bytes()))
    }

    /// Waits up to `WAIT_MAX` for a running check. Returns `false` if it is still running.
    pub(super) async fn wait_for_check(&self) -> bool {
        let mut running = self.check_state.running.subscribe();
        tokio::time::timeout(WAIT_MAX, running.wait_for(Option::is_none)).await.is_ok()
    }

    /// Checks whether the file may be published. Run outputs and empty files are exempt, and parts are checked after
    /// concatenation.
    ///
    /// # Errors
    /// `not_checked` if the check is inconclusive, and other codes if it was cancelled. The upload is unchanged.
    pub(super) async fn run_check(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        blake3: &str,
    ) -> Result<CheckVerdict, Problem> {
        let spec = self.spec();
        let is_part = spec.replica.concat.as_deref() == Some(tus::PARTIAL);
        let is_exempt = is_part || spec.context.is_output || self.size() == 0;
        let Some(checks) = transfers.checks.as_ref().filter(|_| !is_exempt) else { return Ok(CheckVerdict::Accepted) };
        self.make_folder_durable().await?;
        let failed = self.check_state.failed.lock().clone();
        if let Some(failed) = failed.filter(|failed| failed.retry_at > Instant::now()) {
            return Err(not_checked(self, &failed.reason));
        }
        // Aborting the upload revokes this lease, which cancels the check.
        let lease = self.leases.acquire(Arc::default(), true);
        let secret = format!("{:032x}", rand::random::<u128>());
        let subject = self.subject(transfers, blake3, &secret);
        self.check_state.running.send_replace(Some(secret));
        let running = RunningCheck(&self.check_state);
        let outcome = tokio::select! {
            () = lease.revoked() => Err(Problem::new(Code::Locked, "the check was cancelled together with its upload")),
            () = transfers.store.stop.cancelled() => Err(Problem::new(Code::NotReady, "the node is stopping")),
            verdict = checks.check(&subject) => Ok(verdict),
        };
        drop(running);
        match outcome? {
            Ok(verdict) => {
                *self.check_state.failed.lock() = None;
                if !matches!(verdict, CheckVerdict::Rejected(_)) {
                    self.report_check(transfers, checks.result(&verdict));
                }
                Ok(verdict)
            }
            Err(CheckUnavailable(reason)) => {
                tracing::warn!(material = %spec.replica.material, reason, "cannot check upload; will retry");
                self.check_state.fail(reason.clone());
                Err(not_checked(self, &reason))
            }
        }
    }

    /// Reports the check result.
    fn report_check(&self, transfers: &Arc<Transfers>, result: CheckResult) {
        let (id, generation) = (self.spec().replica.material.clone(), self.spec().replica.generation);
        if let Some(reason) = &result.not_scanned {
            tracing::warn!(material = %id, reason, "accepted an upload without a scan");
        }
        drop(transfers.store.report(id, ReplicaReport::Checked { generation, result }));
    }

    /// Deletes a rejected upload, reports it so that its material is deleted, and returns the error for the client.
    pub(super) async fn reject(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        state: &mut WriterState,
        reason: String,
    ) -> Problem {
        let (id, generation) = (self.spec().replica.material.clone(), self.spec().replica.generation);
        tracing::warn!(material = %id, reason, "the check rejected an upload");
        if let Some(checks) = &transfers.checks {
            checks.rejections().remember(&id, self.spec().replica.owner.clone(), reason.clone());
        }
        let guard = transfers.store.failure_guard(&id);
        if let Err(error) = self.discard(transfers, state).await {
            return disk::problem(&error);
        }
        guard.report(ReplicaReport::Refused { generation, reason: reason.clone() });
        upload_check::problem(&reason)
    }

    fn subject(&self, transfers: &Transfers, blake3: &str, secret: &str) -> CheckSubject {
        let spec = self.spec();
        let id = &spec.replica.material;
        let mut url = format!("{}/checks/{id}?check={secret}", transfers.store.url);
        // A node has a certificate if it checks tokens.
        if transfers.auth.is_on() && transfers.checks.as_ref().is_some_and(UploadChecker::has_encrypted_service) {
            url = to_https(&url).into_owned();
        }
        CheckSubject {
            id: id.clone(),
            name: spec.replica.name.clone(),
            size: self.size(),
            media_type: spec.replica.media_type.clone(),
            blake3: blake3.to_owned(),
            space: spec.context.space.clone(),
            case: spec.context.case.as_ref().map(ToString::to_string),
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
    let id = &upload.spec().replica.material;
    Problem::new(Code::NotChecked, format!("{id} was received completely but could not be checked yet: {reason}"))
}
