//! The protocol version of each command. There is no default, so a new command does not compile without one.

use crate::{
    accounts::commands::AccountCommand,
    alerts::commands::AlertCommand,
    archive::commands::ArchiveCommand,
    arrivals::commands::ArrivalCommand,
    audit::commands::AuditCommand,
    command::Command,
    intake::commands::IntakeCommand,
    materials::spec::MaterialSpec,
    pipelines::commands::{NewBatch, PipelineCommand, ScheduledAction},
    recovery::commands::RecoveryCommand,
    retention::commands::RetentionCommand,
    runs::records::RunOptions,
    s3::commands::S3Command,
    second_sites::commands::SiteCommand,
    shares::commands::ShareCommand,
    spaces::commands::SpaceCommand,
    state::tables::is_default,
};
use microtome_proto::{
    batch::CreateBatch,
    pipeline::has_new_keys,
    protocol::{ARRIVALS, FIRST, GRANTS, RECOVERY, UNDO},
};

impl Command {
    /// Returns the protocol version that all coordinators must support before this command is proposed. Otherwise their
    /// states could diverge. Commands that version 0.6.0 knows can always be proposed.
    pub fn protocol(&self) -> u32 {
        let is_new_spec = |spec: &MaterialSpec| !spec.terms.metadata.is_empty() || spec.notify.is_some();
        let recovery_if = |is_new| if is_new { RECOVERY } else { FIRST };
        match self {
            Self::Once { command, .. } => command.protocol().max(GRANTS),
            Self::Together { commands } => commands.iter().map(Self::protocol).fold(ARRIVALS, u32::max),
            Self::Deletion(_)
            | Self::Hold(_)
            | Self::DescribeColumns(_)
            | Self::UndoSheet { .. }
            | Self::Audit(AuditCommand::RecordReads { .. })
            | Self::RequireVersion { .. }
            | Self::Arrival(ArrivalCommand::Restate { .. })
            | Self::Space(SpaceCommand::SkipTrash { .. }) => UNDO,
            Self::Share(ShareCommand::Create { record, .. })
                if record.consultation.as_ref().is_some_and(|terms| terms.comments) =>
            {
                UNDO
            }
            Self::Source { step, .. } if step.needs_findings() => UNDO,
            Self::SetAttributes(table) if table.sheet.is_some() => UNDO,
            Self::Account(AccountCommand::CreateCase(new)) if new.identity.is_some() => ARRIVALS,
            Self::CreateMaterial(new) if !is_default(&new.spec.lineage) => ARRIVALS,
            Self::ConcatenateParts(new) if !is_default(&new.spec.lineage) => ARRIVALS,
            Self::Pipeline(PipelineCommand::Fire { handled, .. }) if !is_default(handled) => ARRIVALS,
            Self::S3(S3Command::MarkFolder { existed: Some(_), .. }) | Self::Arrival(_) | Self::Admission(_) => {
                ARRIVALS
            }
            Self::Intake(IntakeCommand::Announce { .. }) | Self::Recovery(RecoveryCommand::DescribeCases { .. }) => {
                ARRIVALS
            }
            Self::Share(ShareCommand::Create { record, .. })
                if record.attributes || record.consultation.as_ref().is_some_and(|terms| terms.question.is_some()) =>
            {
                ARRIVALS
            }
            Self::Intake(IntakeCommand::SetRule { rule, .. }) if !is_default(&rule.added) => ARRIVALS,
            Self::Pipeline(PipelineCommand::Schedule { definition, .. })
                if definition.cron.contains('=') || definition.batch.added.filter.is_some() =>
            {
                ARRIVALS
            }
            Self::Pipeline(
                PipelineCommand::Batch { batch, .. }
                | PipelineCommand::Fire { action: ScheduledAction::Batch { batch }, .. },
            ) if batch.backlog.is_some() => ARRIVALS,
            Self::Standby(_)
            | Self::Source { .. }
            | Self::SetAttributes(_)
            | Self::Pipeline(PipelineCommand::ContinueBatch(_))
            | Self::Alert(AlertCommand::RecordJob { .. })
            | Self::Site(
                SiteCommand::CopyWork { .. }
                | SiteCommand::DismissConflict { .. }
                | SiteCommand::Report { finding: Some(_), .. },
            ) => ARRIVALS,
            Self::Site(_)
            | Self::SetBandwidth { .. }
            | Self::Audit(_)
            | Self::Worklist(_)
            | Self::Intake(_)
            | Self::ProviderLogin(_)
            | Self::Alert(AlertCommand::RecordSecret { .. } | AlertCommand::RecordActivity { .. })
            | Self::RecordBackupCheck { .. } => GRANTS,
            Self::Pipeline(PipelineCommand::Batch { batch, .. }) if !batch.run_parameters.is_empty() => GRANTS,
            Self::Share(ShareCommand::Create { record, .. }) if record.is_guest_link => GRANTS,
            Self::RecordContents { shows_tissue, .. } if !shows_tissue.is_empty() => GRANTS,
            Self::Recovery(command) if command.needs_versions() => GRANTS,
            Self::Archive(command) if command.needs_grants_protocol() => GRANTS,
            Self::RecordAccesses { accesses } if accesses.iter().any(|access| access.part.is_some()) => GRANTS,

            Self::IndexScopes { .. }
            | Self::MaintainNode { .. }
            | Self::EndMaintenance { .. }
            | Self::MoveToCase { .. }
            | Self::TrashMaterial { .. }
            | Self::RestoreMaterial { .. }
            | Self::RecordContents { .. }
            | Self::SetCaseStatus { .. }
            | Self::Annotate(_)
            | Self::PurgeAnnotations { .. }
            | Self::Recovery(_)
            | Self::SetHold { .. }
            | Self::RecordAccesses { .. }
            | Self::Archive(_)
            | Self::Alert(_)
            | Self::Share(_)
            | Self::S3(_)
            | Self::Account(AccountCommand::Lifecycle(_))
            | Self::Retention(
                RetentionCommand::Check { .. } | RetentionCommand::RejectUpload { reason: Some(_), .. },
            ) => RECOVERY,
            Self::CreateMaterial(new) => {
                recovery_if(new.id.is_some() || new.s3_checksums.is_some() || is_new_spec(&new.spec))
            }
            Self::ConcatenateParts(new) => recovery_if(new.id.is_some() || is_new_spec(&new.spec)),
            Self::CreateRun(new) => recovery_if(new.options.needs_recovery_protocol() || new.inputs.is_empty()),
            Self::RunDone { result, .. } => recovery_if(has_new_keys(result)),
            Self::Pipeline(command) => recovery_if(command.needs_recovery_protocol()),
            Self::Space(SpaceCommand::Configure { patch, .. }) => recovery_if(
                patch.former_addresses.is_some()
                    || patch.hide.is_some()
                    || !patch.hide_from.is_empty()
                    || patch.pipelines.is_some(),
            ),

            Self::FoundCluster { .. }
            | Self::RaiseProtocol { .. }
            | Self::RegisterNode(_)
            | Self::ScheduleNode { .. }
            | Self::RemoveNode { .. }
            | Self::Rebalance { .. }
            | Self::ReconcileInventory { .. }
            | Self::ReleaseParts { .. }
            | Self::MoveUpload { .. }
            | Self::UpdateMaterial { .. }
            | Self::DeleteMaterial { .. }
            | Self::AddReplica { .. }
            | Self::MoveReplica { .. }
            | Self::ReplicaVerified { .. }
            | Self::ReplicaDamaged { .. }
            | Self::DropReplica { .. }
            | Self::ReplicaGone { .. }
            | Self::AssignRun { .. }
            | Self::RequeueRun { .. }
            | Self::RunStarted { .. }
            | Self::RunFailed { .. }
            | Self::CancelRun { .. }
            | Self::Account(
                AccountCommand::FirstUser { .. }
                | AccountCommand::CreateUser { .. }
                | AccountCommand::UpdateUser { .. }
                | AccountCommand::ChangePassword { .. }
                | AccountCommand::DeleteUser { .. }
                | AccountCommand::StartSession { .. }
                | AccountCommand::StartTokenSession { .. }
                | AccountCommand::RefreshSession { .. }
                | AccountCommand::EndSession { .. }
                | AccountCommand::RevokeToken { .. }
                | AccountCommand::PruneExpired
                | AccountCommand::Audit { .. }
                | AccountCommand::CreateTeam { .. }
                | AccountCommand::UpdateTeam { .. }
                | AccountCommand::DeleteTeam { .. }
                | AccountCommand::SetMember { .. }
                | AccountCommand::RemoveMember { .. }
                | AccountCommand::CreateCase(_)
                | AccountCommand::UpdateCase(_)
                | AccountCommand::DeleteCase { .. },
            )
            | Self::Space(SpaceCommand::Delete { .. } | SpaceCommand::RemoveFile { .. })
            | Self::Retention(
                RetentionCommand::Expire { .. }
                | RetentionCommand::RecordReads { .. }
                | RetentionCommand::Set { .. }
                | RetentionCommand::RejectUpload { .. },
            ) => FIRST,
        }
    }
}

impl ArchiveCommand {
    fn needs_grants_protocol(&self) -> bool {
        !matches!(self, Self::Start { .. } | Self::Verified { .. } | Self::Restore { .. } | Self::Deleted { .. })
    }
}

impl PipelineCommand {
    fn needs_recovery_protocol(&self) -> bool {
        match self {
            Self::Install { options, .. } => *options != Default::default(),
            Self::Batch { batch, .. } => batch.needs_recovery_protocol(),
            Self::Schedule { definition, .. } => {
                let CreateBatch { together, notify_failures_only, to, .. } = &definition.batch.base;
                definition.on_arrival
                    || definition.after.is_some()
                    || *together
                    || *notify_failures_only
                    || to.is_some()
            }
            Self::Fire { action: ScheduledAction::Batch { batch }, .. } => batch.needs_recovery_protocol(),
            Self::Fire { triggers, .. } => *triggers > 0,
            Self::ContinueBatch(_) | Self::Notify { .. } => true,
            Self::Uninstall { .. }
            | Self::Pause { .. }
            | Self::Resume { .. }
            | Self::Finalizing { .. }
            | Self::Split { .. }
            | Self::CancelBatch { .. }
            | Self::SetSchedule { .. }
            | Self::Unschedule { .. }
            | Self::NotificationSent { .. }
            | Self::NotificationFailed { .. } => false,
        }
    }
}

impl NewBatch {
    fn needs_recovery_protocol(&self) -> bool {
        self.together
            || self.retry_failed
            || self.notify_failures_only
            || self.group_size.is_some()
            || self.options.needs_recovery_protocol()
    }
}

impl RunOptions {
    fn needs_recovery_protocol(&self) -> bool {
        self.to.is_some() || self.task.is_some() || !self.large_databases.is_empty()
    }
}
