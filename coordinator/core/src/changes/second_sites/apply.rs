//! Registers, updates and forgets replications.

use super::copied_work;
use crate::{
    data::{
        commands::{
            apply_error::{ApplyResult, reject},
            outcome::Outcome,
            second_sites::SiteCommand,
        },
        records::second_sites::{Conflicts, Sites, scope_key},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    safekeeping::second_sites::lookup::all_sites,
    storage::cluster::role::{end_role, role},
};
use microtome_proto::{
    Code, Timestamp,
    site::{RoundResult, SITES_MAX, Site},
};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &SiteCommand) -> ApplyResult {
    let unknown = |id| reject(Code::NotFound, format!("there is no site {id}: 'microtome cluster sites' lists them"));
    match command {
        SiteCommand::Register { id, settings } => {
            let (key, settings) = ((scope_key(&settings.link.scope), id.clone()), settings.clone());
            let site = match txn.get_record::<Sites>(&key)? {
                Some(site) => Site { settings, ..site },
                None if all_sites(txn)?.len() >= SITES_MAX => {
                    let detail =
                        format!("there are {SITES_MAX} sites: remove some with 'microtome cluster sites --forget'");
                    return reject(Code::Conflict, detail);
                }
                None => Site {
                    id: id.clone(),
                    settings,
                    result: None,
                    complete_at: None,
                    accepted_restore: None,
                    finding: None,
                },
            };
            txn.put::<Sites>(&key, &site)?;
        }
        SiteCommand::Report { id, report, finding } => {
            let key = (scope_key(&report.link.scope), id.clone());
            let Some(mut site) = txn.get_record::<Sites>(&key)? else { return unknown(id) };
            site.result = Some(report.result);
            site.finding.clone_from(finding);
            site.accepted_restore = report.accepted_restore.or(site.accepted_restore);
            if report.result == RoundResult::Complete {
                site.complete_at = Some(at.minus_millis(u64::from(report.took_s) * 1_000));
            }
            txn.put::<Sites>(&key, &site)?;
        }
        SiteCommand::CopyWork { copier, work } => {
            for item in &work.items {
                copied_work::store(txn, at, copier, item)?;
            }
        }
        SiteCommand::DismissConflict { id } => txn.remove::<Conflicts>(id),
        SiteCommand::Forget { id } if role(txn)?.is_some_and(|role| !role.is_standby() && role.peer.as_str() == id) => {
            end_role(txn)?;
        }
        SiteCommand::Forget { id } => {
            let Some(site) = all_sites(txn)?.into_iter().find(|site| site.id == *id) else { return unknown(id) };
            txn.remove::<Sites>(&(scope_key(&site.settings.link.scope), site.id));
        }
    }
    Ok(Outcome::Done)
}
