//! Tells of a disk without encryption while it is still empty. Later, its files would have to be moved.

use crate::terminal::{Terminal, note};
use microtome_node::Drive;
use std::path::PathBuf;

/// Asks whether to go on, if a person is there. `when` says by when a disk has to be encrypted.
pub(super) fn confirm(terminal: Terminal, folders: &[PathBuf], when: &str) -> anyhow::Result<()> {
    let plain = folders.iter().filter(|folder| Drive::below(folder).is_encrypted != Some(true));
    let names: Vec<_> = plain.map(|folder| folder.display().to_string()).collect();
    if names.is_empty() {
        return Ok(());
    }
    note(&format!(
        "found no LUKS encryption below {}. Slides and patients' names will lie there as plain files, also on a disk \
         that fails and goes back to its maker. Encryption must come {when}: see 'Encrypting disks' in the manual's \
         tls.md",
        names.join(", ")
    ));
    anyhow::ensure!(terminal.goes_on()?, "nothing was changed");
    Ok(())
}
