//! Restricts file access with Landlock. This backs up the namespaces, and is the only barrier without them.

use landlock::{
    ABI, Access, AccessFs, AccessNet, Ruleset, RulesetAttr as _, RulesetCreatedAttr as _, RulesetError, RulesetStatus,
    Scope, path_beneath_rules,
};
use std::path::PathBuf;

/// The tested ABI (Linux 6.12). Older kernels enforce a subset.
const TESTED_ABI: ABI = ABI::V6;

/// Restricts this thread and its descendants. Returns a warning if enforcement is incomplete. TCP is allowed only with
/// a private loopback.
pub(super) fn restrict(read: &[PathBuf], write: &[PathBuf], has_loopback: bool) -> Option<String> {
    match apply_ruleset(read, write, has_loopback) {
        Ok(RulesetStatus::FullyEnforced) => None,
        Ok(RulesetStatus::PartiallyEnforced) => {
            Some("this system's Landlock is older than Linux 6.12 and enforces fewer restrictions".to_owned())
        }
        Ok(RulesetStatus::NotEnforced) => {
            Some("this system has no Landlock: only namespaces restrict a program's file access".to_owned())
        }
        Err(error) => Some(format!("Landlock cannot be used: {error}")),
    }
}

fn apply_ruleset(read: &[PathBuf], write: &[PathBuf], has_loopback: bool) -> Result<RulesetStatus, RulesetError> {
    let mut ruleset = Ruleset::default().handle_access(AccessFs::from_all(TESTED_ABI))?;
    if !has_loopback {
        ruleset = ruleset.handle_access(AccessNet::from_all(TESTED_ABI))?;
    }
    let ruleset = ruleset
        .scope(Scope::from_all(TESTED_ABI))?
        .create()?
        .add_rules(path_beneath_rules(read, AccessFs::from_read(TESTED_ABI)))?
        .add_rules(path_beneath_rules(write, AccessFs::from_all(TESTED_ABI)))?;
    ruleset.restrict_self().map(|status| status.ruleset)
}
