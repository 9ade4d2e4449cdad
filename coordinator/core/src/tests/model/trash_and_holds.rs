//! Generates commands for the trash, and for holds on places.

use super::Model;
use crate::{
    command::Command,
    deletions::{
        commands::{DeletionCommand, Way},
        records::{KeptCases, KeptIds},
    },
    spaces::records::CaseOrSpace,
    state::reader::TableReader as _,
    tests::slips::change_hold,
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
        Command::Deletion(match kind % 12 {
            0 if c.is_multiple_of(2) => return change_hold(&place, json!({ "legal_hold": "Claim" })),
            0 | 1 => return change_hold(&place, json!({ "release": "Claim" })),
            2..=4 => DeletionCommand::SetPeriod { keep_s: (!c.is_multiple_of(8)).then_some(1) },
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
