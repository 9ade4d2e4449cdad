//! The protocol version of each command. There is no default, so a new command does not compile without one.
//!
//! A new step or field within one of these commands needs an arm of its own, above the others.

use super::Command;
use crate::data::commands::{
    deletions::DeletionCommand, pipelines::PipelineCommand, retention::RetentionCommand, s3::S3Command,
    shares::ShareCommand, spaces::SpaceCommand,
};
use microtome_proto::protocol::{FULLER_LINKS, HEARD_CHANGES, KEPT_DEMANDS, OLDEST_SUPPORTED, ONE_TRASH, TWO_COPIES};

impl Command {
    /// Returns the protocol version that all coordinators must support before this command is proposed. Otherwise their
    /// states could diverge.
    pub fn protocol(&self) -> u32 {
        match self {
            Self::Once { command, .. } => command.protocol(),
            Self::Together { commands } => commands.iter().map(Self::protocol).fold(OLDEST_SUPPORTED, u32::max),
            Self::Pipeline(PipelineCommand::Schedule { definition, .. }) if definition.batch.whole_names => ONE_TRASH,
            Self::Deletion(DeletionCommand::EndConcatenation { .. }) => TWO_COPIES,
            Self::S3(S3Command::BeginMultipart { record, .. }) if !record.nodes.is_empty() => TWO_COPIES,
            Self::Retention(RetentionCommand::FollowPlace { .. } | RetentionCommand::IndexPeriods { .. }) => ONE_TRASH,
            Self::Deletion(
                DeletionCommand::TakeKeysBack { .. }
                | DeletionCommand::DropStandIns { .. }
                | DeletionCommand::EndCutUpload { .. },
            ) => ONE_TRASH,
            Self::SecondCopy(_) => TWO_COPIES,
            Self::CreateMaterial(upload) if upload.awaits_second_copy => TWO_COPIES,
            Self::ConcatenateParts(whole) if whole.awaits_second_copy => TWO_COPIES,
            Self::Space(SpaceCommand::Configure { patch, .. }) if patch.acknowledges_first_copy.is_some() => TWO_COPIES,
            Self::CreateMaterial(upload) if upload.is_single_request => ONE_TRASH,
            Self::CreateMaterial(upload) if !upload.demands.is_empty() => KEPT_DEMANDS,
            Self::RecordDisk { .. } => ONE_TRASH,
            Self::Space(SpaceCommand::Webhook { .. }) => HEARD_CHANGES,
            Self::Share(ShareCommand::Create { record, .. }) if record.annotations || !record.pictures.is_empty() => {
                FULLER_LINKS
            }
            Self::FoundCluster { .. }
            | Self::RaiseProtocol { .. }
            | Self::IndexScopes { .. }
            | Self::RegisterNode(_)
            | Self::ScheduleNode { .. }
            | Self::MaintainNode { .. }
            | Self::EndMaintenance { .. }
            | Self::RemoveNode { .. }
            | Self::SetBandwidth { .. }
            | Self::Rebalance { .. }
            | Self::ReconcileInventory { .. }
            | Self::CreateMaterial(_)
            | Self::ConcatenateParts(_)
            | Self::ReleaseParts { .. }
            | Self::MoveUpload { .. }
            | Self::UpdateMaterial { .. }
            | Self::DeleteMaterial { .. }
            | Self::Deletion(_)
            | Self::MoveToCase { .. }
            | Self::TrashMaterial { .. }
            | Self::RestoreMaterial { .. }
            | Self::RecordContents { .. }
            | Self::SetCaseStatus { .. }
            | Self::Annotate(_)
            | Self::PurgeAnnotations { .. }
            | Self::AddReplica { .. }
            | Self::MoveReplica { .. }
            | Self::ReplicaVerified { .. }
            | Self::ReplicaDamaged { .. }
            | Self::DropReplica { .. }
            | Self::ReplicaGone { .. }
            | Self::Account(_)
            | Self::CreateRun(_)
            | Self::AssignRun { .. }
            | Self::RequeueRun { .. }
            | Self::RunStarted { .. }
            | Self::RunDone { .. }
            | Self::RunFailed { .. }
            | Self::CancelRun { .. }
            | Self::Space(_)
            | Self::Retention(_)
            | Self::Pipeline(_)
            | Self::SetHold { .. }
            | Self::Hold(_)
            | Self::RecordAccesses { .. }
            | Self::Audit(_)
            | Self::RecordBackupCheck { .. }
            | Self::Archive(_)
            | Self::Intake(_)
            | Self::ProviderLogin(_)
            | Self::Arrival(_)
            | Self::Worklist(_)
            | Self::Alert(_)
            | Self::Admission(_)
            | Self::Standby(_)
            | Self::Site(_)
            | Self::RequireVersion { .. }
            | Self::SetAttributes(_)
            | Self::DescribeColumns(_)
            | Self::UndoSheet { .. }
            | Self::Source { .. }
            | Self::S3(_)
            | Self::Share(_)
            | Self::Recovery(_) => OLDEST_SUPPORTED,
        }
    }
}
