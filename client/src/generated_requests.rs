//! The requests of the public API. Generated from the OpenAPI description by `cargo xtask generate`. Do not edit.

use crate::{ClientError, transport::{Call, segment}};
use reqwest::Method;
use serde::Serialize;
use std::fmt::Display;

/// Returns a tile of the file's native grid.
pub(crate) fn get_tile(id: impl Display, level: impl Display, column: impl Display, row: impl Display) -> Call { Call::new(Method::GET, format!("/tiles/{id}/{level}/{column}_{row}.jpg", id = segment(id), level = segment(level), column = segment(column), row = segment(row))) }

/// Lists the keys and join tokens that still admit servers.
pub(crate) fn list_admission_keys() -> Call { Call::new(Method::GET, "/v1/admission-keys") }

/// Creates a key that admits nodes.
pub(crate) fn create_admission_key(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/admission-keys").json(body) }

/// Ends a key or join token.
pub(crate) fn end_admission_key(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/admission-keys/{id}", id = segment(id))) }

/// Lists the problems that need an administrator.
pub(crate) fn list_alerts() -> Call { Call::new(Method::GET, "/v1/alerts") }

/// Sends test messages, and tries the identity providers.
pub(crate) fn test_services() -> Call { Call::new(Method::POST, "/v1/alerts/test") }

/// Finds the caller's uploads that must be sent again.
pub(crate) fn find_lost_uploads(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/arrivals/lost").json(body) }

/// Changes the metadata of files.
pub(crate) fn set_attributes(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/attributes").json(body) }

/// Attaches the rows of a sheet to the selected files.
pub(crate) fn attach_sheet() -> Call { Call::new(Method::POST, "/v1/attributes/import") }

/// Undoes the last sheet in the places of the selected files.
pub(crate) fn undo_sheet(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/attributes/undo").json(body) }

/// Lists the audit log, newest first.
pub(crate) fn list_audit() -> Call { Call::new(Method::GET, "/v1/audit") }

/// Returns all matching entries as one file.
pub(crate) fn export_audit(format: impl Display) -> Call { Call::new(Method::GET, format!("/v1/audit/exports/{format}", format = segment(format))) }

/// Returns the newest hash of the audit log.
pub(crate) fn get_audit_head() -> Call { Call::new(Method::GET, "/v1/audit/head") }

/// Lists the caller's batches, a page at a time.
pub(crate) fn list_batches() -> Call { Call::new(Method::GET, "/v1/batches") }

/// Submits a batch.
pub(crate) fn create_batch(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/batches").json(body) }

/// Shows a batch and its failures.
pub(crate) fn show_batch(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/batches/{id}", id = segment(id))) }

/// Cancels a batch and its runs.
pub(crate) fn cancel_batch(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/batches/{id}/cancel", id = segment(id))) }

/// Repeats the failed and cancelled runs of a batch.
pub(crate) fn retry_batch(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/batches/{id}/retry", id = segment(id))) }

/// Lists a batch's runs, a page at a time.
pub(crate) fn list_batch_runs(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/batches/{id}/runs", id = segment(id))) }

/// Lists the cases of the caller's teams, a page at a time.
pub(crate) fn list_cases() -> Call { Call::new(Method::GET, "/v1/cases") }

/// Creates a case.
pub(crate) fn create_case(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/cases").json(body) }

/// Deletes a case with all its materials.
pub(crate) fn delete_case(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/cases/{id}", id = segment(id))) }

/// Shows a case.
pub(crate) fn show_case(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/cases/{id}", id = segment(id))) }

/// Changes a case.
pub(crate) fn update_case(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, format!("/v1/cases/{id}", id = segment(id))).json(body) }

/// Shows which announced slides are missing.
pub(crate) fn show_announcement(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/cases/{id}/announcement", id = segment(id))) }

/// Sets a case's assignee or priority.
pub(crate) fn assign_case(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, format!("/v1/cases/{id}/assignment", id = segment(id))).json(body) }

/// Creates a consultation on a case.
pub(crate) fn create_consultation(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/cases/{id}/consultations", id = segment(id))).json(body) }

/// Lists the materials of a case.
pub(crate) fn list_materials_of_case(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/cases/{id}/materials", id = segment(id))) }

/// Finds files that name another case.
pub(crate) fn find_mismatches(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/cases/{id}/mismatches", id = segment(id))).json(body) }

/// Lists the notes on a case.
pub(crate) fn list_case_notes(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/cases/{id}/notes", id = segment(id))) }

/// Adds a note to a case.
pub(crate) fn add_case_note(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/cases/{id}/notes", id = segment(id))).json(body) }

/// Sets a case's state, or marks it as read.
pub(crate) fn set_case_status(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, format!("/v1/cases/{id}/status", id = segment(id))).json(body) }

/// Shows the cluster and its repair status.
pub(crate) fn show_cluster() -> Call { Call::new(Method::GET, "/v1/cluster") }

/// Returns a backup of the cluster state.
pub(crate) fn back_up_cluster() -> Call { Call::new(Method::GET, "/v1/cluster/backup") }

/// Reports whether a backup can be read.
pub(crate) fn report_backup_check(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/cluster/backup/check").json(body) }

/// Shows the limits on background transfers.
pub(crate) fn show_bandwidth() -> Call { Call::new(Method::GET, "/v1/cluster/bandwidth") }

/// Replaces the limits on background transfers.
pub(crate) fn set_bandwidth(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PUT, "/v1/cluster/bandwidth").json(body) }

/// Shows the losses that materials survive.
pub(crate) fn show_placement() -> Call { Call::new(Method::GET, "/v1/cluster/placement") }

/// Explains where a material lies.
pub(crate) fn explain_placement(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/cluster/placement/{id}", id = segment(id))) }

/// Changes the population of stored materials.
pub(crate) fn set_population(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/cluster/population").json(body) }

/// Cancels rebalancing.
pub(crate) fn leave_as_it_is() -> Call { Call::new(Method::DELETE, "/v1/cluster/rebalance") }

/// Moves replicas until nodes are equally full.
pub(crate) fn rebalance() -> Call { Call::new(Method::POST, "/v1/cluster/rebalance") }

/// Corrects how attributes are read in the places of the selected files.
pub(crate) fn correct_columns(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/columns").json(body) }

/// Lists what two sites have changed in different ways.
pub(crate) fn list_conflicts() -> Call { Call::new(Method::GET, "/v1/conflicts") }

/// Takes a conflict off the list.
pub(crate) fn dismiss_conflict(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/conflicts/{id}", id = segment(id))) }

/// Adds a running coordinator that has an empty data folder.
pub(crate) fn add_coordinator(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/coordinators").json(body) }

/// Removes a coordinator from the cluster.
pub(crate) fn remove_coordinator(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/coordinators/{id}", id = segment(id))) }

/// Finds the copies of another site's file.
pub(crate) fn find_copies() -> Call { Call::new(Method::GET, "/v1/copies") }

/// Lists what has changed in a space or team.
pub(crate) fn list_scope_changes() -> Call { Call::new(Method::GET, "/v1/copies/changes") }

/// Stores notes, annotations and runs from another site.
pub(crate) fn copy_work(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/copies/work").json(body) }

/// Lists the deletions that the caller may undo, newest first.
pub(crate) fn list_deletions() -> Call { Call::new(Method::GET, "/v1/deletions") }

/// Deletes many materials.
pub(crate) fn delete_materials(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/deletions").json(body) }

/// Takes many materials out of the trash.
pub(crate) fn restore_materials(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/deletions/undo").json(body) }

/// Lists the files of a deletion.
pub(crate) fn list_deletion_materials(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/deletions/{id}/materials", id = segment(id))) }

/// Makes a deletion final.
pub(crate) fn purge_deletion(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/deletions/{id}/purge", id = segment(id))) }

/// Brings back what a deletion has taken.
pub(crate) fn undo_deletion(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/deletions/{id}/undo", id = segment(id))) }

/// Erases cases and files, and says what remains.
pub(crate) fn erase(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/erasures").json(body) }

/// Streams changes.
pub(crate) fn listen() -> Call { Call::new(Method::GET, "/v1/events") }

/// Lists grants, the newest first.
pub(crate) fn list_grants() -> Call { Call::new(Method::GET, "/v1/grants") }

/// Ends a grant.
pub(crate) fn end_grant(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/grants/{id}", id = segment(id))) }

/// Lists the held cases and spaces.
pub(crate) fn list_holds() -> Call { Call::new(Method::GET, "/v1/holds") }

/// Holds or releases a case or a space.
pub(crate) fn change_hold(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/holds").json(body) }

/// Lists the materials with a hold of their own.
pub(crate) fn list_held_materials() -> Call { Call::new(Method::GET, "/v1/holds/materials") }

/// Lists the invitations to teams that the caller administers.
pub(crate) fn list_invitations() -> Call { Call::new(Method::GET, "/v1/invitations") }

/// Invites a person to a team.
pub(crate) fn create_invitation(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/invitations").json(body) }

/// Joins the team that the caller is invited to.
pub(crate) fn accept_invitation(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/invitations/accept").json(body) }

/// Revokes an invitation.
pub(crate) fn delete_invitation(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/invitations/{id}", id = segment(id))) }

/// Tells what a link would leave out.
pub(crate) fn preview_link(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/link/preview").json(body) }

/// Exchanges a name and password for tokens.
pub(crate) fn login(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/login").json(body) }

/// Sends a link to set a new password.
pub(crate) fn forgotten_password(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/login/forgotten").json(body) }

/// Shows how people log in.
pub(crate) fn show_login_options() -> Call { Call::new(Method::GET, "/v1/login/options") }

/// Exchanges the provider's code for tokens.
pub(crate) fn finish_provider_login(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/login/provider").json(body) }

/// Starts a login for a program.
pub(crate) fn start_device_login() -> Call { Call::new(Method::POST, "/v1/login/provider/device") }

/// Exchanges a refresh token for new tokens.
pub(crate) fn refresh_login(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/login/refresh").json(body) }

/// Sets a new password using a reset token.
pub(crate) fn reset_password(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/login/reset").json(body) }

/// Ends the current session.
pub(crate) fn logout() -> Call { Call::new(Method::POST, "/v1/logout") }

/// Lists materials, a page at a time.
pub(crate) fn list_materials() -> Call { Call::new(Method::GET, "/v1/materials") }

/// Creates a material for upload.
pub(crate) fn create_material(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/materials").json(body) }

/// Deletes a material.
pub(crate) fn delete_material(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/materials/{id}", id = segment(id))) }

/// Shows a material and its replicas.
pub(crate) fn show_material(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/materials/{id}", id = segment(id))) }

/// Changes a material's name, replica count or expiry.
pub(crate) fn update_material(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, format!("/v1/materials/{id}", id = segment(id))).json(body) }

/// Lists annotations, or their changes since a version.
pub(crate) fn list_annotations(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/materials/{id}/annotations", id = segment(id))) }

/// Creates, replaces and deletes annotations.
pub(crate) fn change_annotations(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/materials/{id}/annotations", id = segment(id))).json(body) }

/// Exports the annotations as GeoJSON.
pub(crate) fn export_annotations(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/materials/{id}/annotations/export", id = segment(id))) }

/// Imports a file of annotations.
pub(crate) fn import_annotations(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/materials/{id}/annotations/import", id = segment(id))) }

/// Starts to archive a material now.
pub(crate) fn archive_material(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/materials/{id}/archive", id = segment(id))) }

/// Moves a material to another case.
pub(crate) fn move_material(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PUT, format!("/v1/materials/{id}/case", id = segment(id))).json(body) }

/// Lists the DICOM instances of a slide of any format.
pub(crate) fn list_dicom_instances(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/materials/{id}/dicom", id = segment(id))) }

/// Downloads an instance as a DICOM file.
pub(crate) fn get_dicom_instance(id: impl Display, uid: impl Display) -> Call { Call::new(Method::GET, format!("/v1/materials/{id}/dicom/{uid}", id = segment(id), uid = segment(uid))) }

/// Downloads the original file or a range of it.
pub(crate) fn get_file(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/materials/{id}/file", id = segment(id))) }

/// Lists the files of a slide that has several.
pub(crate) fn list_slide_files(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/materials/{id}/files", id = segment(id))) }

/// Moves a copy like its original.
pub(crate) fn follow_original(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/materials/{id}/follow", id = segment(id))).json(body) }

/// Protects a material against deletion, or releases it.
pub(crate) fn hold_material(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, format!("/v1/materials/{id}/hold", id = segment(id))).json(body) }

/// Lets the bytes of such a file be sent again.
pub(crate) fn refill_material(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/materials/{id}/refill", id = segment(id))) }

/// Takes a material out of the trash.
pub(crate) fn restore_material(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/materials/{id}/restore", id = segment(id))) }

/// Counts the results that would go with a material.
pub(crate) fn count_results(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/materials/{id}/results", id = segment(id))) }

/// Describes the slide in a material.
pub(crate) fn get_slide(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/materials/{id}/slide", id = segment(id))) }

/// Makes a ticket that reads one material.
pub(crate) fn create_material_token(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/materials/{id}/tokens", id = segment(id))).json(body) }

/// Moves a material to the trash.
pub(crate) fn trash_material(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/materials/{id}/trash", id = segment(id))) }

/// Starts to restore an archived material.
pub(crate) fn unarchive_material(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/materials/{id}/unarchive", id = segment(id))) }

/// Shows the caller and their permissions.
pub(crate) fn show_me() -> Call { Call::new(Method::GET, "/v1/me") }

/// Changes the caller's display name or e-mail address.
pub(crate) fn update_me(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, "/v1/me").json(body) }

/// Changes the caller's password.
pub(crate) fn change_password(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PUT, "/v1/me/password").json(body) }

/// Lists nodes with their reports, a page at a time.
pub(crate) fn list_nodes() -> Call { Call::new(Method::GET, "/v1/nodes") }

/// Lists candidate nodes for an upload, best first.
pub(crate) fn list_candidates() -> Call { Call::new(Method::GET, "/v1/nodes/candidates") }

/// Shows a node.
pub(crate) fn show_node(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/nodes/{id}", id = segment(id))) }

/// Stops placing new work on a node.
pub(crate) fn cordon_node(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/nodes/{id}/cordon", id = segment(id))) }

/// Moves all data off a node.
pub(crate) fn drain_node(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/nodes/{id}/drain", id = segment(id))) }

/// Ends a node's maintenance.
pub(crate) fn end_maintenance(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/nodes/{id}/maintenance", id = segment(id))) }

/// Starts a node's maintenance.
pub(crate) fn begin_maintenance(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/nodes/{id}/maintenance", id = segment(id))).json(body) }

/// Permanently removes a node from the cluster.
pub(crate) fn remove_node(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/nodes/{id}/remove", id = segment(id))) }

/// Resumes placing work on a node and cancels any drain.
pub(crate) fn uncordon_node(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/nodes/{id}/uncordon", id = segment(id))) }

/// Finds people by a part of their name.
pub(crate) fn find_people() -> Call { Call::new(Method::GET, "/v1/people") }

/// Checks an installation before its upload.
pub(crate) fn check_pipeline(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/pipeline-checks").json(body) }

/// Lists pipelines, including those being installed.
pub(crate) fn list_pipelines() -> Call { Call::new(Method::GET, "/v1/pipelines") }

/// Installs a package.
pub(crate) fn install_pipeline(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/pipelines").json(body) }

/// Removes an installed pipeline.
pub(crate) fn remove_pipeline(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/pipelines/{id}", id = segment(id))) }

/// Shows a pipeline.
pub(crate) fn show_pipeline(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/pipelines/{id}", id = segment(id))) }

/// Lists files that the cluster does not know, a page at a time.
pub(crate) fn list_unknown() -> Call { Call::new(Method::GET, "/v1/recovery") }

/// Recovers a page of unknown files, or deletes selected ones.
pub(crate) fn recover(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/recovery").json(body) }

/// Lists the copies in an archive that the cluster does not know.
pub(crate) fn list_unknown_in_archive(name: impl Display) -> Call { Call::new(Method::GET, format!("/v1/recovery/archives/{name}", name = segment(name))) }

/// Recovers materials from an archive.
pub(crate) fn recover_from_archive(name: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/recovery/archives/{name}", name = segment(name))).json(body) }

/// Shows what waits after a restore.
pub(crate) fn show_review() -> Call { Call::new(Method::GET, "/v1/recovery/review") }

/// Ends the review after a restore.
pub(crate) fn end_review(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/recovery/review/end").json(body) }

/// Shows whether the cluster was restored.
pub(crate) fn show_restore_state() -> Call { Call::new(Method::GET, "/v1/recovery/state") }

/// Shows the registration settings.
pub(crate) fn show_registration() -> Call { Call::new(Method::GET, "/v1/register") }

/// Creates the caller's own account.
pub(crate) fn register(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/register").json(body) }

/// Sends a link to register with an e-mail address.
pub(crate) fn register_by_mail(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/register/mail").json(body) }

/// Lists runs, a page at a time.
pub(crate) fn list_runs() -> Call { Call::new(Method::GET, "/v1/runs") }

/// Submits a run.
pub(crate) fn create_run(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/runs").json(body) }

/// Shows a run.
pub(crate) fn show_run(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/runs/{id}", id = segment(id))) }

/// Cancels a run.
pub(crate) fn cancel_run(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/runs/{id}/cancel", id = segment(id))) }

/// Returns a run's log.
pub(crate) fn get_log(id: impl Display, stream: impl Display) -> Call { Call::new(Method::GET, format!("/v1/runs/{id}/logs/{stream}", id = segment(id), stream = segment(stream))) }

/// Pauses a run.
pub(crate) fn pause_run(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/runs/{id}/pause", id = segment(id))) }

/// Shows what a run computed from.
pub(crate) fn show_provenance(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/runs/{id}/provenance", id = segment(id))) }

/// Resumes a paused run.
pub(crate) fn resume_run(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/runs/{id}/resume", id = segment(id))) }

/// Lists the caller's schedules.
pub(crate) fn list_schedules() -> Call { Call::new(Method::GET, "/v1/schedules") }

/// Creates a schedule.
pub(crate) fn create_schedule(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/schedules").json(body) }

/// Deletes a schedule.
pub(crate) fn delete_schedule(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/schedules/{id}", id = segment(id))) }

/// Enables or disables a schedule.
pub(crate) fn update_schedule(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, format!("/v1/schedules/{id}", id = segment(id))).json(body) }

/// Starts a schedule's batch now.
pub(crate) fn run_schedule(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/schedules/{id}/run", id = segment(id))) }

/// Searches cases, the latest activity first.
pub(crate) fn search_cases() -> Call { Call::new(Method::GET, "/v1/search/cases") }

/// Searches materials.
pub(crate) fn search_materials() -> Call { Call::new(Method::GET, "/v1/search/materials") }

/// Lists the selected files with their columns, a page at a time.
pub(crate) fn list_selection() -> Call { Call::new(Method::GET, "/v1/selection") }

/// Lists shares, the newest first.
pub(crate) fn list_shares() -> Call { Call::new(Method::GET, "/v1/shares") }

/// Creates a share.
pub(crate) fn create_share(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/shares").json(body) }

/// Revokes a share.
pub(crate) fn revoke_share(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/shares/{id}", id = segment(id))) }

/// Lists replications.
pub(crate) fn list_sites() -> Call { Call::new(Method::GET, "/v1/sites") }

/// Records the result of a round.
pub(crate) fn report_site(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, "/v1/sites").json(body) }

/// Registers a replication, or changes its settings.
pub(crate) fn register_site(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PUT, "/v1/sites").json(body) }

/// Forgets a replication that was given up.
pub(crate) fn forget_site(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/sites/{id}", id = segment(id))) }

/// Lists all sources.
pub(crate) fn list_sources() -> Call { Call::new(Method::GET, "/v1/sources") }

/// Shows a source and its last scan.
pub(crate) fn show_source(space: impl Display) -> Call { Call::new(Method::GET, format!("/v1/sources/{space}", space = segment(space))) }

/// Attaches a source, or changes it.
pub(crate) fn attach_source(space: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PUT, format!("/v1/sources/{space}", space = segment(space))).json(body) }

/// Answers findings, and requests a scan.
pub(crate) fn answer_findings(space: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/sources/{space}/answers", space = segment(space))).json(body) }

/// Stops reading a source.
pub(crate) fn detach_source(space: impl Display) -> Call { Call::new(Method::POST, format!("/v1/sources/{space}/detach", space = segment(space))) }

/// Lists what scans have left out or doubt.
pub(crate) fn list_findings(space: impl Display) -> Call { Call::new(Method::GET, format!("/v1/sources/{space}/findings", space = segment(space))) }

/// Requests a scan.
pub(crate) fn scan_source(space: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/sources/{space}/scans", space = segment(space))).json(body) }

/// Lists the spaces that the caller has access to, by name.
pub(crate) fn list_spaces() -> Call { Call::new(Method::GET, "/v1/spaces") }

/// Deletes an empty space.
pub(crate) fn delete_space(space: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/spaces/{space}", space = segment(space))) }

/// Shows a space.
pub(crate) fn show_space(space: impl Display) -> Call { Call::new(Method::GET, format!("/v1/spaces/{space}", space = segment(space))) }

/// Changes a space.
pub(crate) fn update_space(space: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, format!("/v1/spaces/{space}", space = segment(space))).json(body) }

/// Creates a space or replaces its settings.
pub(crate) fn describe_space(space: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PUT, format!("/v1/spaces/{space}", space = segment(space))).json(body) }

/// Lists what has arrived in a space.
pub(crate) fn list_arrivals(space: impl Display) -> Call { Call::new(Method::GET, format!("/v1/spaces/{space}/arrivals", space = segment(space))) }

/// Notifies people that files have arrived.
pub(crate) fn tell_arrival(space: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/spaces/{space}/arrivals", space = segment(space))).json(body) }

/// Lists the files of a space by their keys.
pub(crate) fn list_files_of_space(space: impl Display) -> Call { Call::new(Method::GET, format!("/v1/spaces/{space}/files", space = segment(space))) }

/// Gives a file another key.
pub(crate) fn rename_file(space: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/spaces/{space}/renames", space = segment(space))).json(body) }

/// Shows how this cluster relates to another.
pub(crate) fn show_standby() -> Call { Call::new(Method::GET, "/v1/standby") }

/// Makes this cluster a standby.
pub(crate) fn stand_by(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PUT, "/v1/standby").json(body) }

/// Lists the files whose bytes cannot be read.
pub(crate) fn list_missing_files() -> Call { Call::new(Method::GET, "/v1/standby/missing") }

/// Reads the records that another cluster lacks.
pub(crate) fn read_records() -> Call { Call::new(Method::GET, "/v1/standby/records") }

/// Mirrors or merges a page of another cluster's records.
pub(crate) fn take_records() -> Call { Call::new(Method::POST, "/v1/standby/records") }

/// Puts a standby in charge.
pub(crate) fn take_over(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/standby/take-over").json(body) }

/// Joins files with their attributes and results.
pub(crate) fn get_table() -> Call { Call::new(Method::GET, "/v1/table") }

/// Lists the caller's teams, a page at a time.
pub(crate) fn list_teams() -> Call { Call::new(Method::GET, "/v1/teams") }

/// Creates a team.
pub(crate) fn create_team(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/teams").json(body) }

/// Deletes a team that has no cases.
pub(crate) fn delete_team(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/teams/{id}", id = segment(id))) }

/// Shows a team and its members.
pub(crate) fn show_team(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/teams/{id}", id = segment(id))) }

/// Changes a team's name.
pub(crate) fn update_team(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, format!("/v1/teams/{id}", id = segment(id))).json(body) }

/// Shows a team's intake rule.
pub(crate) fn show_intake_rule(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/teams/{id}/intake", id = segment(id))) }

/// Replaces a team's intake rule.
pub(crate) fn set_intake_rule(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PUT, format!("/v1/teams/{id}/intake", id = segment(id))).json(body) }

/// Says which slides a case will have.
pub(crate) fn announce_slides(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/teams/{id}/intake/announcements", id = segment(id))).json(body) }

/// Treats a slide as if it had just arrived.
pub(crate) fn apply_intake_rule(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/teams/{id}/intake/arrivals", id = segment(id))).json(body) }

/// Puts a slide into the case of a number.
pub(crate) fn file_slide(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/teams/{id}/intake/filings", id = segment(id))).json(body) }

/// Shows what a rule would do.
pub(crate) fn preview_intake_rule(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/teams/{id}/intake/preview", id = segment(id))).json(body) }

/// Removes a member from a team.
pub(crate) fn remove_member(id: impl Display, user: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/teams/{id}/members/{user}", id = segment(id), user = segment(user))) }

/// Adds a member or changes their role.
pub(crate) fn set_member(id: impl Display, user: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PUT, format!("/v1/teams/{id}/members/{user}", id = segment(id), user = segment(user))).json(body) }

/// Revokes a token.
pub(crate) fn revoke_token(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/tokens/revoke").json(body) }

/// Says how far back the trash reaches.
pub(crate) fn get_trash() -> Call { Call::new(Method::GET, "/v1/trash") }

/// Moves an upload away from a node that stays away.
pub(crate) fn move_upload(id: impl Display) -> Call { Call::new(Method::POST, format!("/v1/uploads/{id}/move", id = segment(id))) }

/// Lists users, a page at a time.
pub(crate) fn list_users() -> Call { Call::new(Method::GET, "/v1/users") }

/// Creates a user, or a service account.
pub(crate) fn create_user(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/users").json(body) }

/// Deletes a user.
pub(crate) fn delete_user(id: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/users/{id}", id = segment(id))) }

/// Changes or disables a user.
pub(crate) fn update_user(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::PATCH, format!("/v1/users/{id}", id = segment(id))).json(body) }

/// Lists what depends on a user.
pub(crate) fn list_leftovers(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/users/{id}/leftovers", id = segment(id))) }

/// Lists the logins and tokens of a user.
pub(crate) fn list_sessions(id: impl Display) -> Call { Call::new(Method::GET, format!("/v1/users/{id}/sessions", id = segment(id))) }

/// Ends a login, or a service account's token.
pub(crate) fn end_session(id: impl Display, session: impl Display) -> Call { Call::new(Method::DELETE, format!("/v1/users/{id}/sessions/{session}", id = segment(id), session = segment(session))) }

/// Creates a token for a service account.
pub(crate) fn create_user_token(id: impl Display, body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, format!("/v1/users/{id}/tokens", id = segment(id))).json(body) }

/// Shows the secret that signs the webhooks to an address.
pub(crate) fn show_webhook_secret(body: &impl Serialize) -> Result<Call, ClientError> { Call::new(Method::POST, "/v1/webhook-secrets").json(body) }
