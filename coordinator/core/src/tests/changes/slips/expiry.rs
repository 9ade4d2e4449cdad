//! Short-lived files, and the periods of places.

use super::*;
use crate::{data::commands::retention::RetentionCommand, tests::support::delete};
use microtome_proto::{Timestamp, deletion::DeletionKind};

impl Lab {
    fn shown_end(&self, id: &MaterialId) -> Option<Timestamp> {
        self.world.snapshot().material(id).unwrap().unwrap().terms.expires_at
    }

    fn in_days(&self, days: u64) -> Option<Timestamp> {
        Some(self.world.at().plus_millis(days * DAY_MS))
    }
}

#[test]
fn an_own_expiry_begins_when_the_upload_is_complete_and_anew_after_an_undo() {
    let mut lab = Lab::new();
    let mut upload = create(5, 1, &lab.node);
    let Command::CreateMaterial(new) = &mut upload else { panic!() };
    new.spec.terms.expires_at = Some(lab.world.at().plus_millis(2_000));
    let Outcome::Material { material, generation, .. } = lab.world.accept(upload) else { panic!() };
    lab.wait(0);
    lab.world.verify(&material, &lab.node.clone(), generation);
    assert_eq!(lab.shown_end(&material), Some(lab.world.at().plus_millis(2_000)));
    for _ in 0..2 {
        lab.wait(DAY_MS);
        assert!(lab.is_kept(&material));
        lab.world.accept(Command::RestoreMaterial { material: material.clone() });
        assert_eq!(lab.shown_end(&material), Some(lab.world.at().plus_millis(2_000)));
    }
}

#[test]
fn an_expired_file_waits_in_the_trash_with_its_results_for_the_whole_period() {
    let mut lab = Lab::new();
    lab.set_period("expires_in_s", Some(1));
    let slide = lab.upload(in_space("study", "1"));
    let result = lab.result(&slide, None);
    assert_eq!(lab.world.material(&slide).spec.terms.expires_at, None);
    lab.wait(DAY_MS);
    lab.wait(13 * DAY_MS);
    let [deletion] = lab.deletions(&lab.world.as_user(&lab.ada)).try_into().unwrap();
    assert_eq!((deletion.kind, deletion.files, deletion.is_own), (DeletionKind::Expired, 1, false));
    lab.undo(&deletion.id);
    assert!(lab.is_live(&slide) && lab.is_live(&result));
    lab.wait(DAY_MS);
    assert!(lab.is_kept(&slide));
    lab.wait(14 * DAY_MS);
    assert!(!lab.is_kept(&slide) && !lab.is_kept(&result));
}

#[test]
fn a_period_counts_from_the_latest_of_arrival_change_and_undo() {
    let mut lab = Lab::new();
    let file = lab.upload(in_space("study", "1"));
    lab.wait(100 * DAY_MS);
    lab.set_period("expires_in_s", Some(30));
    let end = lab.in_days(30);
    lab.wait(DAY_MS);
    lab.set_period("expires_in_s", Some(30));
    lab.set_period("idle_expires_in_s", Some(400));
    assert_eq!(lab.shown_end(&file), end);
    let later = lab.upload(in_space("study", "2"));
    assert_eq!(lab.shown_end(&later), lab.in_days(30));
    lab.wait(DAY_MS);
    lab.world.accept(delete(&later));
    lab.world.accept(Command::RestoreMaterial { material: later.clone() });
    assert_eq!(lab.shown_end(&later), lab.in_days(30));
    lab.wait(28 * DAY_MS);
    assert!(lab.is_kept(&file) && lab.is_live(&later));
}

#[test]
fn a_file_follows_the_place_that_it_is_in_unless_it_has_its_own_expiry() {
    let mut lab = Lab::new();
    lab.set_period("expires_in_s", Some(1));
    let [moved, spared, never] = ["1", "2", "3"].map(|key| lab.upload(in_space("study", key)));
    let own = lab.upload(StorageOptions { expires_at: lab.in_days(5), ..in_space("study", "4") });
    lab.world.accept(move_to(&moved, Some(&lab.case)));
    let material = never.clone();
    lab.world.accept(Command::Retention(RetentionCommand::Set {
        material,
        name: None,
        population: None,
        expires_at: Some(None),
        idle_s: None,
    }));
    let end = lab.shown_end(&spared).unwrap();
    lab.set_period("expires_in_s", None);
    // The index has not caught up with the change, and must not decide.
    lab.world.now_ms += 2 * DAY_MS;
    lab.world.accept(Command::Retention(RetentionCommand::Expire { due: vec![(spared.clone(), end)] }));
    assert!(lab.is_live(&spared));
    lab.set_period("expires_in_s", Some(1));
    lab.wait(2 * DAY_MS);
    assert_eq!([&moved, &spared, &never, &own].map(|id| lab.is_live(id)), [true, false, true, true]);
    lab.world.accept(Command::Retention(RetentionCommand::FollowPlace { material: never.clone() }));
    assert_eq!(lab.shown_end(&never), lab.in_days(1));
    lab.wait(2 * DAY_MS);
    assert_eq!([&moved, &never, &own].map(|id| lab.is_live(id)), [true, false, false]);
}

#[test]
fn reads_keep_a_file_from_the_idle_period_of_its_place() {
    let mut lab = Lab::new();
    let [read, unread] = ["1", "2"].map(|key| lab.upload(in_space("study", key)));
    lab.wait(100 * DAY_MS);
    lab.set_period("idle_expires_in_s", Some(3));
    lab.wait(2 * DAY_MS);
    assert!(lab.is_live(&unread));
    lab.world.accept(Command::Retention(RetentionCommand::RecordReads { reads: vec![(read.clone(), lab.world.at())] }));
    lab.wait(2 * DAY_MS);
    assert!(lab.is_live(&read) && lab.is_kept(&unread));
}

#[test]
fn a_file_that_expired_under_a_hold_goes_to_the_trash_when_that_ends() {
    let mut lab = Lab::new();
    lab.set_period("expires_in_s", Some(1));
    let file = lab.upload(in_space("study", "1"));
    let place = CaseOrSpace::Space("study".to_owned());
    lab.world.accept(change_hold(&place, json!({ "legal_hold": "Claim" })));
    lab.wait(100 * DAY_MS);
    assert!(lab.is_live(&file));
    lab.world.accept(change_hold(&place, json!({ "release": "Claim" })));
    lab.wait(0);
    lab.wait(13 * DAY_MS);
    assert!(lab.is_kept(&file));
}
