//! The actions for which no entries mean "nobody". A search for another one is an error, unless the log has it.

/// Separated by blanks.
const ACTIONS: &str = "
    accept_invitation add_coordinator add_note admit_node analyse_material annotate_material announce_slides
    answer_scan archive_material assign_case attach_source back_up_cluster begin_maintenance
    begin_multipart_upload cancel_batch cancel_run chain_older_entries change_password complete_material
    confirm_groups copy_work cordon_node create_admission_key create_batch create_case create_folder
    create_material create_run create_schedule create_share create_team create_token create_user delete_case
    delete_folder delete_former_key delete_invitation delete_material delete_note delete_schedule delete_space
    delete_team delete_unknown_materials delete_user describe_columns describe_space detach_source
    dismiss_conflict download_material drain_node end_admission_key end_maintenance end_multipart_upload
    end_review end_session erase_case erase_material expect_slides expire_material export_records fail_run
    file_material finish_run fire_schedule forget_site give_secret hold_case hold_material hold_space
    install_pipeline invite join_slides login lose_disk mark_case mirror_records move_material overwrite_material
    pause_run provider_login publish_result read_annotations read_attributes read_case read_notes read_records
    read_results read_table rebalance recover_description recover_materials refresh_session refuse_login
    register_node register_site reject_upload release_case release_disk release_material release_space
    remove_coordinator remove_member remove_node remove_pipeline rename_key repeat_upload request_archiving
    request_scan reset_password restore_case restore_material resume_run revoke_share revoke_token scan_source
    send_message set_attributes set_bandwidth set_case_priority set_case_state set_intake_rule set_keep_deleted
    set_member stand_by stop_rebalance store_audit_file sync_user take_over trash_material unarchive_material
    uncordon_node update_case update_material update_schedule update_team update_user upload_part use_disk
    view_associated_image view_label view_macro view_material view_metadata view_thumbnail";

pub fn is_action(name: &str) -> bool {
    ACTIONS.split_whitespace().any(|action| action.eq_ignore_ascii_case(name.trim()))
}

/// Returns the actions that have the first word of a name, or else its next one.
pub(super) fn actions_like(name: &str) -> Vec<&'static str> {
    let name = name.to_lowercase();
    for word in name.split(|letter: char| !letter.is_alphanumeric()).filter(|word| word.len() >= 3) {
        let has_word = |action: &&str| action.split('_').any(|own| own.starts_with(word));
        let similar: Vec<_> = ACTIONS.split_whitespace().filter(has_word).collect();
        if !similar.is_empty() {
            return similar;
        }
    }
    Vec::new()
}
