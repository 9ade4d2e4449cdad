//! The list of all tables. A table that is missing here, shares its tag or gives an empty reason does not compile.

use super::{participation::Participation, reader::Table};

#[diagnostic::on_unimplemented(message = "add `{Self}` to the list in state/catalog.rs")]
pub trait InCatalog {}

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
        $(pub(crate) use crate::$($module::)+{$($name),+};)+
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
    accounts::case_numbers { CasesByNumber }
    accounts::records { Users, UsersByName, Sessions, SessionsOfUser, SessionsByExpiry, Teams, TeamsOfUser, Cases,
        CasesOfTeam, DeletedCases, MaterialsByCase, Revoked, UsersByOwner, UsersByEmail, Invitations, CaseReaders }
    admission::records { NodeCredentials, SeenKeyPairs, AdmissionKeys }
    alerts::activity { Activity }
    background::records { JobRecords }
    alerts::records { ActiveAlerts, DiskHistory, CurrentSecret }
    annotations::records { Annotations, AnnotationHistory, AnnotationsById, AnnotationTotals, AnnotationsToDelete }
    archive::health { ArchiveHealth, DamagedCopies }
    archive::tasks { ArchiveTasks }
    arrivals::records { Departures, FormerIds, UnsettledUploads, SlideParts, InheritedAliases, InheritedIdentities }
    attributes::records { PlaceColumns, EarlierValues }
    audit::records { Audit, AuditChain, AuditFiles, AuditNames, Submitters, UnfinishedFolders }
    batches::backlog { BacklogPages, BatchesWithBacklog }
    batches::records { Batches, RunsByBatch, RunsByDedupKey }
    cluster::create_or_restore { Founding }
    cluster::records { Meta }
    deletions::giving_way { KeptOnNode, KeptBytes }
    deletions::records { Deletions, KeptCases, KeptCasesByEnd, KeptFiles, KeptIds,
        KeptTotals, KeptInPlace }
    holds::records { PlaceHolds, SpreadingHolds, ClaimedFiles }
    idempotency { Requests, RecentRequests }
    intake::records { IntakeRules, PendingIntake, Announcements, AnnouncedBarcodes, AwaitedKeys }
    listing::records { InScope }
    materials::records { Materials, MaterialsByAge, PendingConcatenations, PendingInspections, MaterialsBySeries }
    materials::tombstones { DeletedMaterials, DeletedByAge }
    nodes::records { Nodes, Instances, NodeTotals }
    notifications { Notifications }
    pipelines::records { Pipelines, RemovedVersions }
    recovery::described_cases { CasesToDescribe }
    recovery::descriptions { OutdatedDescriptions }
    recovery::records { ChangedSinceBackup }
    replicas::records { ReplicasByNode, IncomingReplicas, ReplicasToDelete, DamagedReplicas, NotFullyReplicated }
    results::sources { DeletedInputs }
    retention::records { MaterialsByExpiry }
    retention::place_periods { ExpiringWithPlace, EndsWithPlace, ChangedPeriods }
    runs::records { Runs, RunProvenances, WaitingRuns, SuspendedRuns, RunsOnNode }
    s3::records { MultipartUploads, MultipartParts, FolderMarkers }
    schedules::owed { OwedArrivals }
    schedules::records { Schedules, DueSchedules, TriggeredSchedules }
    second_copies::records { AwaitedCopies, SingleCopies }
    second_sites::conflicts { Conflicts }
    second_sites::records { Sites, Ties }
    shares::records { Shares }
    sources::records { Sources, SourceFiles, SourceChecks, TotalsOfSources, SourceSamples, ScanNotes, SourceQuestions }
    spaces::records { Spaces, FormerAddresses, SpaceTotals, OwnerTotals, MaterialsBySpace, FilesByKey, MaterialsByHash
        }
    spaces::webhooks::records { SpaceWebhooks, WebhookQueues, SpaceMessages }
    standby::records { SiteRole, CommonRecords }
    worklist::records { Notes, Notices, SlideReaders }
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
    use crate::search::index::SOURCE_TABLES;

    #[test]
    fn search_follows_the_tables_that_say_so() {
        for table in TABLES.iter().filter(|table| !table.is_index) {
            assert_eq!(SOURCE_TABLES.contains(&table.tag), !table.participation.search.is_no(), "{}", table.name);
        }
    }
}
