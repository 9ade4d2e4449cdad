//! What a cluster of 0.9.0 keeps, and the upgrade.

use super::*;
use crate::{data::records::materials::state::FileState, tests::support::delete};
use microtome_proto::protocol::ONE_TRASH;

fn lab_of_0_9() -> Lab {
    Lab::in_cluster(TestCluster::at_protocol(ONE_TRASH - 1))
}

fn hide(id: &MaterialId) -> Command {
    Command::TrashMaterial { material: id.clone() }
}

#[test]
fn old_entries_keep_their_meaning() {
    let mut lab = lab_of_0_9();
    let [twice, linked] = ["1", "2"].map(|key| lab.upload(in_space("study", key)));
    let expired = lab.upload(StorageOptions { expires_at: Some(lab.world.at()), ..in_space("study", "3") });
    lab.add_link(ShareTarget::Material(linked.clone()));
    for command in [hide(&twice), delete(&twice), delete(&linked)] {
        lab.world.accept(command);
    }
    lab.undo(&lab.newest_deletion());
    for id in [&twice, &expired] {
        assert!(!lab.is_live(id) && !lab.is_kept(id), "{id}");
    }
    assert!(lab.is_live(&linked) && lab.working_links() == 0);
}

#[test]
fn the_files_of_the_24_hour_trash_move_over() {
    let mut lab = lab_of_0_9();
    let slide = lab.upload(in_space("study", "1.svs"));
    let result = lab.result(&slide, None);
    lab.add_link(ShareTarget::Material(slide.clone()));
    lab.world.accept(hide(&slide));
    assert!(matches!(lab.world.material(&result).state, FileState::Hidden(_)));
    lab.world.accept(Command::RaiseProtocol { protocol: ONE_TRASH });
    lab.wait(13 * DAY_MS);
    assert!(lab.is_kept(&slide) && lab.is_kept(&result));
    assert_eq!(lab.undo(&lab.newest_deletion()).done, 1);
    assert_eq!(lab.under_key("1.svs"), Some(slide));
    assert!(lab.is_live(&result) && lab.working_links() == 1);
}

#[test]
fn a_stored_date_or_its_absence_becomes_the_files_own() {
    let mut lab = lab_of_0_9();
    let undated = lab.upload(in_space("study", "1"));
    let expires_at = Some(lab.world.at().plus_millis(10 * DAY_MS));
    let dated = lab.upload(StorageOptions { expires_at, ..in_space("study", "2") });
    lab.world.accept(Command::RaiseProtocol { protocol: ONE_TRASH });
    lab.set_period("expires_in_s", Some(1));
    lab.wait(9 * DAY_MS);
    assert!(lab.is_live(&undated) && lab.is_live(&dated));
    lab.wait(2 * DAY_MS);
    assert!(lab.is_live(&undated) && lab.is_kept(&dated));
}
