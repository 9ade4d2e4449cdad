//! The list of all tables. A table that is missing here, shares its tag or gives an empty reason does not compile.

use crate::data::encoding::{
    participation::Participation,
    stored_records::{InCatalog, Table},
};

/// What `table!` says about a table.
#[derive(Debug, Clone, Copy)]
pub struct DeclaredTable {
    pub name: &'static str,
    pub tag: u8,
    pub is_index: bool,
    pub participation: Participation,
}

macro_rules! catalog {
    ($($($module:ident)::+ { $($name:ident),+ })+) => {
        $(pub(crate) use crate::data::records::$($module::)+{$($name),+};)+
        $($(impl InCatalog for $name {})+)+

        pub const TABLES: &[DeclaredTable] = &[$($(DeclaredTable {
            name: stringify!($name),
            tag: $name::TAG,
            is_index: $name::IS_INDEX,
            participation: $name::PARTICIPATION,
        },)+)+];
    };
}

catalog! {
    accounts { Users, UsersByName, Sessions, SessionsOfUser, SessionsByExpiry, Teams, TeamsOfUser, Revoked,
        UsersByOwner, UsersByEmail, Invitations }
    admission { NodeCredentials, SeenKeyPairs, AdmissionKeys }
    alerts { ActiveAlerts, DiskHistory, CurrentSecret, Activity }
    annotations { Annotations, AnnotationHistory, AnnotationsById, AnnotationTotals, AnnotationsToDelete }
    archives { ArchiveHealth, DamagedCopies, ArchiveTasks }
    arrivals { Departures, FormerIds, UnsettledUploads, SlideParts, InheritedAliases, InheritedIdentities }
    attributes { PlaceColumns, EarlierValues }
    audit { Audit, AuditChain, AuditFiles, AuditNames, Submitters, UnfinishedFolders }
    background { JobRecords }
    batches { BacklogPages, BatchesWithBacklog, Batches, RunsByBatch, RunsByDedupKey }
    cases { CasesByNumber, Cases, CasesOfTeam, DeletedCases, MaterialsByCase, CaseReaders }
    cluster { Meta, Founding }
    deletions { KeptOnNode, KeptBytes, Deletions, KeptCases, KeptCasesByEnd, KeptFiles, KeptIds, KeptTotals, KeptInPlace
        }
    holds { PlaceHolds, SpreadingHolds, ClaimedFiles }
    intake { IntakeRules, PendingIntake, Announcements, AnnouncedBarcodes, AwaitedKeys }
    listing { InScope }
    materials { Materials, MaterialsByAge, PendingConcatenations, PendingInspections, MaterialsBySeries }
    materials::replicas { ReplicasByNode, IncomingReplicas, ReplicasToDelete, DamagedReplicas, NotFullyReplicated,
        NodeTotals }
    nodes { Nodes, Instances }
    notifications { Notifications }
    pipelines { Pipelines, RemovedVersions }
    recovery { CasesToDescribe, ChangedSinceBackup, OutdatedDescriptions }
    requests { Requests, RecentRequests }
    retention { ExpiringWithPlace, EndsWithPlace, ChangedPeriods, MaterialsByExpiry }
    runs { DeletedInputs, Runs, RunProvenances, WaitingRuns, SuspendedRuns, RunsOnNode }
    s3 { MultipartUploads, MultipartParts, FolderMarkers }
    schedules { OwedArrivals, Schedules, DueSchedules, TriggeredSchedules }
    second_copies { AwaitedCopies, SingleCopies }
    second_sites { Conflicts, Sites, Ties }
    shares { Shares }
    sources { Sources, SourceFiles, SourceChecks, TotalsOfSources, SourceSamples, ScanNotes, SourceQuestions }
    space_files { SpaceTotals, OwnerTotals, MaterialsBySpace, FilesByKey, MaterialsByHash }
    spaces { Spaces, FormerAddresses }
    standby { SiteRole, CommonRecords }
    tombstones { DeletedMaterials, DeletedByAge }
    webhooks { SpaceWebhooks, WebhookQueues, SpaceMessages }
    worklist { Notes, Notices, SlideReaders }
}

const _: () = {
    let mut is_taken = [false; 256];
    let mut rest = TABLES;
    while let [table, others @ ..] = rest {
        assert!(!is_taken[table.tag as usize], "two tables have the same tag");
        assert!(table.participation.is_explained(), "a table gives an empty reason");
        is_taken[table.tag as usize] = true;
        rest = others;
    }
};

#[cfg(test)]
mod tests {
    use super::TABLES;
    use crate::laboratory::search::index::SOURCE_TABLES;

    #[test]
    fn search_follows_the_tables_that_say_so() {
        for table in TABLES.iter().filter(|table| !table.is_index) {
            assert_eq!(SOURCE_TABLES.contains(&table.tag), !table.participation.search.is_no(), "{}", table.name);
        }
    }
}
