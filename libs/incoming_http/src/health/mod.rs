//! The part of a server's health that coordinators and nodes have in common.

mod data_folder;
mod disk_encryption;
pub mod latency;
mod probe;

use crate::{Auth, Tls};
use microtome_proto::internal::{HealthReport, ServerHealth};
use std::sync::Arc;

pub use data_folder::{FolderCheck, write_probe};
pub use probe::Probe;

/// Returns the kernel's boot id. All servers on a machine share it, even in containers. It changes on reboot.
pub fn machine_id() -> Option<String> {
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    Some(id.trim().to_owned()).filter(|id| !id.is_empty())
}

/// Checks the data folder afresh, and reports on it and on the server's keys.
pub async fn report(auth: &Auth, tls: &Tls, folder: &Arc<FolderCheck>) -> HealthReport {
    HealthReport {
        dependencies: ServerHealth {
            certificate_expires_at: tls.certificate_expires_at(),
            unreachable_providers: auth.unreachable_providers(),
            ..ServerHealth::default()
        },
        folder: Some(folder.path.display().to_string()),
        disk: folder.run().await,
        secrets: auth.secrets_in_use(),
        connection_limit: crate::reached_connection_limit(),
        ..HealthReport::default()
    }
}
