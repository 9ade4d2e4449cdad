//! Evidence about certificates, upload checks, DICOM senders and transfers to and from archives.

use crate::{
    answers::alerts::{check::Check, conditions::AlertInputs},
    data::{
        encoding::stored_records::StateError,
        records::{archives::ArchiveTasks, materials::Materials},
        state::reader::TableReader as _,
    },
    storage::nodes::status::NodeStatuses,
};
use microtome_proto::{evidence::Evidence, internal::DicomBacklog};
use std::{collections::BTreeMap, time::Duration};

impl AlertInputs<'_> {
    pub(super) fn of_dependencies(&self) -> Result<Vec<Evidence>, StateError> {
        let mut evidence = self.of_archive_transfers()?;

        // One slow response must not end an alert.
        for (server, last) in self.health.iter().filter(|(_, last)| last.is_recent(self.at)) {
            let (health, check) = (&last.report.dependencies, |topic| Check::new(topic, server, last.at));
            if let Some(expires_at) = health.certificate_expires_at {
                let verb = if expires_at < self.at { "expired" } else { "expires" };
                let summary = format!("The certificate of {server} {verb} at {expires_at}");
                let remedy = "Replace the files named under [tls]. The server loads them without a restart.";
                let is_due =
                    Duration::from_millis(expires_at.millis_since(self.at)) <= self.settings.certificate_expires_within;
                let check = check("certificate");
                evidence.push(if is_due { check.failed(summary, remedy) } else { check.good(summary) });
            }
            if let Some(error) = &health.upload_check_error {
                let summary = format!("The upload check on {server} gives no result: {error}");
                let remedy = "Start the virus scanner or service named under [checks]. Uploads wait for it.";
                evidence.push(check("upload_check").failed(summary, remedy));
            }
            if let Some(fault) = &last.report.audit_fault {
                let summary = format!("The audit log is at risk, because {server} {fault}");
                let remedy = "Make room on that disk, or repair it. Until then, the node refuses new viewings and \
                              downloads whenever no coordinator answers. Look into a damaged file, and then remove it.";
                evidence.push(check("audit_log").failed(summary, remedy));
            }
            evidence.extend(last.report.dicom.as_ref().map(|backlog| of_dicom(check("dicom"), server, backlog)));
        }
        Ok(evidence)
    }

    /// Returns one item for each node that is up, and takes no uploads for lack of the cluster's check.
    pub(super) fn of_missing_upload_checks(&self, statuses: &NodeStatuses<'_>) -> Vec<Evidence> {
        let layout = statuses.layout();
        let Some((model, _)) = statuses.iter().find(|(_, node)| node.is_member() && node.record.checks_uploads())
        else {
            return Vec::new();
        };
        let model = statuses.name_and_id(model);
        let mut evidence = Vec::new();
        for (id, node) in statuses.iter() {
            if node.is_up() && layout.lacks_upload_check(node) {
                let summary = format!(
                    "The node {} takes no uploads, because it lacks the upload check that {model} has",
                    statuses.name_and_id(id)
                );
                let remedy = "Copy [checks] to its configuration, and restart it. To end all checks, remove [checks] \
                              from every node.";
                evidence.push(Check::new("upload_check", &format!("node {id}"), self.at).failed(summary, remedy));
            }
        }
        evidence
    }

    /// Returns one item per archive with a failing transfer.
    fn of_archive_transfers(&self) -> Result<Vec<Evidence>, StateError> {
        let (view, transfers) = (self.snapshot.view, &self.snapshot.observations.archive_transfers);
        let mut errors = BTreeMap::new();
        for (material, error) in transfers.task_errors.iter().chain(&transfers.restore_errors) {
            let archive = match view.get_record::<ArchiveTasks>(material)? {
                Some(task) => Some(task.archive),
                None => view.get_record::<Materials>(material)?.and_then(|record| Some(record.archive?.name)),
            };
            errors.extend(archive.map(|archive| (archive, format!("{material}: {error}"))));
        }
        let remedy = "Check the archive's server or mount, its free space and its credentials. Transfers are retried.";
        let failed = |(archive, error): (String, String)| {
            Check::new("archive_transfers", &archive, self.at)
                .failed(format!("The archive '{archive}' fails for {error}"), remedy)
        };
        Ok(errors.into_iter().map(failed).collect())
    }
}

fn of_dicom(check: Check<'_>, server: &str, DicomBacklog { waiting, fault_count, faults }: &DicomBacklog) -> Evidence {
    if *fault_count == 0 {
        return check.good(format!("DICOM series that are still arriving on {server}: {waiting}"));
    }
    let remedy =
        "Remove the cause, and have the scanner send these slides again. The node keeps what it has acknowledged.";
    check.failed(format!("Incomplete DICOM transfers to {server}: {fault_count}. {}", faults.join(". ")), remedy)
}
