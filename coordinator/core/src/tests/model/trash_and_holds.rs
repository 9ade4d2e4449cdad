//! Generates commands for the trash, and for the holds and periods of places.

use super::Model;
use crate::{
    data::{
        commands::{
            accounts::{AccountCommand, CaseChanges},
            command::Command,
            deletions::{DeletionCommand, Way},
            retention::RetentionCommand,
            spaces::SpaceCommand,
        },
        records::{
            deletions::{KeptCases, KeptIds},
            spaces::CaseOrSpace,
        },
        state::reader::TableReader as _,
    },
    safekeeping::retention::plan::due_at,
    tests::changes::slips::change_hold,
};
use microtome_proto::MaterialId;
use serde_json::json;

impl Model {
    pub(super) fn trash_or_hold(&self, kind: u8, material: MaterialId, b: u8, c: u8) -> Command {
        let kept = self.view.scan_keys::<KeptIds>(&[], None).map(Result::unwrap);
        let materials: Vec<_> = kept.skip(usize::from(b % 2)).take(3).collect();
        let case = self.view.scan_keys::<KeptCases>(&[], None).next().map(Result::unwrap);
        let place = match self.cases.get(usize::from(b % 4)) {
            Some(case) => CaseOrSpace::Case(case.clone()),
            None => CaseOrSpace::Space(format!("space {}", b % 2)),
        };
        Command::Deletion(match kind % 16 {
            0 if c.is_multiple_of(2) => return change_hold(&place, json!({ "legal_hold": "Claim" })),
            0 | 1 => return change_hold(&place, json!({ "release": "Claim" })),
            2 => DeletionCommand::SetPeriod { keep_s: [None, Some(0), Some(1), Some(1)][usize::from(c % 4)] },
            3 | 4 => return set_periods(place, c),
            12 => return Command::TrashMaterial { material },
            13 if c.is_multiple_of(2) => DeletionCommand::TakeKeysBack { materials: self.materials.clone() },
            13 => return Command::RestoreMaterial { material },
            14 if c.is_multiple_of(2) => return Command::Retention(RetentionCommand::FollowPlace { material }),
            14 => return Command::Retention(RetentionCommand::IndexPeriods { records: 1 + usize::from(c % 8) }),
            15 => {
                let due = due_at(&self.view, self.at()).unwrap().into_iter().map(|(end, id)| (id, end)).collect();
                return Command::Retention(RetentionCommand::Expire { due });
            }
            5 | 6 => DeletionCommand::Undo { case, materials },
            7 if c.is_multiple_of(2) => DeletionCommand::Purge { case, materials },
            7 => DeletionCommand::GiveWay { materials },
            8 => DeletionCommand::DeleteFile { material, way: Way::ForGood },
            9 if c.is_multiple_of(2) => {
                let case = case.or_else(|| self.cases.get(usize::from(b % 8)).cloned());
                DeletionCommand::Erase { cases: Vec::from_iter(case), materials: vec![material] }
            }
            _ => DeletionCommand::DeleteFile { material, way: Way::Apart },
        })
    }
}

fn set_periods(place: CaseOrSpace, c: u8) -> Command {
    let period_s = u64::from(c % 3);
    let idle_s = u64::from(c.is_multiple_of(5));
    match place {
        CaseOrSpace::Case(case) => Command::Account(AccountCommand::UpdateCase(CaseChanges {
            case,
            name: None,
            description: None,
            expires_in_s: Some(period_s),
            idle_expires_in_s: Some(idle_s),
        })),
        CaseOrSpace::Space(space) => {
            let [period_s, idle_s] = [period_s, idle_s].map(|seconds| (seconds > 0).then_some(seconds));
            let patch =
                serde_json::from_value(json!({ "expires_in_s": period_s, "idle_expires_in_s": idle_s })).unwrap();
            Command::Space(SpaceCommand::Configure { space, patch, replace: true })
        }
    }
}
