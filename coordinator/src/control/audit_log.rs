//! The leader's work on the audit log: stores its oldest entries as materials, and reads them back.

use super::{
    Control, NewMaterial,
    leader_timer::LeaderTimer,
    node_calls::{no_response, send},
    unreadable,
};
use crate::core::{
    changes::{
        audit::files::{is_file_due, next_file},
        old_data::audit_entries::{lacks_older_entries, older_entries},
    },
    data::{
        commands::{audit::AuditCommand, command::Command},
        encoding::stored_records::StateError,
        records::{
            audit::{AuditFile, EntrySpan, UnfinishedFolders},
            background::{Failure, Job, JobKind},
            materials::{Materials, spec::MaterialSpec},
            nodes::Nodes,
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::placement::node_preference::NodePreference,
};
use microtome_outgoing_http::retry_delay;
use microtome_proto::{Code, MaterialId, Problem, audit::ChainedEntry, material::StorageOptions, node::Lifecycle, tus};
use reqwest::{Method, header};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// For the transfer of a file, and again for its replicas.
const FILE_TIMEOUT: Duration = Duration::from_secs(20);
/// A failed attempt can add entries itself, so the pause after it grows to this.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(60);

pub(crate) async fn run(control: Arc<Control>, entries_max: u64, population: u32, stop: CancellationToken) {
    let complete = async {
        let mut timer = LeaderTimer::every(POLL_INTERVAL, &control, Job::upkeep("Completing the audit log"));
        while timer.tick(&stop).await {
            timer.check(control.add_due_entries().await);
        }
    };
    let shorten = async {
        let mut timer = LeaderTimer::every(
            POLL_INTERVAL,
            &control,
            Job::new(JobKind::AuditLog, "", "Moving the oldest entries of the audit log to a file"),
        );
        let mut failures = 0;
        while timer.tick_in_charge(&stop).await {
            if let Err(problem) = control.store_due_file(entries_max, population).await {
                timer.fail(Failure::fault(problem.detail));
                failures += 1;
                sleep(retry_delay(POLL_INTERVAL, RETRY_PAUSE_MAX, failures)).await;
            } else {
                failures = 0;
            }
        }
    };
    stop.run_until_cancelled(Box::pin(async { tokio::join!(complete, shorten) })).await;
}

impl Control {
    fn read_audit<T>(&self, read: impl FnOnce(&dyn StateReader) -> Result<T, StateError>) -> Result<T, Problem> {
        self.group.read(read).map_err(|error| unreadable(&error))
    }

    async fn propose_audit(&self, command: AuditCommand) -> Result<(), Problem> {
        self.group.propose(Command::Audit(command)).await?.into_result().map(drop)
    }

    async fn add_due_entries(self: &Arc<Self>) -> Result<(), Problem> {
        if self.read_audit(lacks_older_entries)? {
            let older = self.scan(|snapshot| older_entries(snapshot.view)).await.map_err(|error| unreadable(&error))?;
            self.propose_audit(AuditCommand::ChainOlderEntries { older }).await?;
        }
        while self.read_audit(|view| view.scan_keys::<UnfinishedFolders>(&[], None).next().transpose())?.is_some() {
            self.propose_audit(AuditCommand::ContinueFolder).await?;
        }
        Ok(())
    }

    async fn store_due_file(self: &Arc<Self>, entries_max: u64, population: u32) -> Result<(), Problem> {
        if !self.read_audit(|view| is_file_due(view, entries_max))? {
            return Ok(());
        }
        // The former leader may have stored a file that is not applied here yet.
        self.group.linearize().await?;
        let next = self.scan(move |snapshot| next_file(snapshot.view, entries_max)).await;
        let Some((span, text)) = next.map_err(|error| unreadable(&error))? else { return Ok(()) };
        let blake3 = blake3::hash(text.as_bytes()).to_hex().to_string();
        let material = Box::pin(self.create(new_file(span, &blake3, text.len() as u64, population))).await?.id;
        if let Some(assigned) = self.assigned(&material)? {
            let request = self.group.peers().call(Method::PATCH, &format!("{}/v1/uploads/{material}", assigned.url));
            let request = request.header(tus::RESUMABLE, tus::VERSION).header(tus::OFFSET, 0);
            let request = request.header(header::CONTENT_TYPE, tus::PATCH_TYPE).timeout(FILE_TIMEOUT);
            if let Err(problem) = send(request.body(text)).await {
                // An upload stays with its node, so only a new one can avoid a node that fails.
                self.group.propose(Command::DeleteMaterial { material }).await?;
                return Err(problem);
            }
        }
        let deadline = Instant::now() + FILE_TIMEOUT;
        while !self.read_audit(|view| has_its_replicas(view, &material))? {
            if Instant::now() > deadline {
                return Err(Problem::new(Code::NotReady, format!("{material} does not have all its replicas")));
            }
            sleep(POLL_INTERVAL / 5).await;
        }
        self.propose_audit(AuditCommand::MoveToFile { file: AuditFile { material, blake3, span } }).await
    }

    /// Returns a file's entries, newest first.
    pub(crate) async fn read_audit_file(&self, file: &AuditFile) -> Result<Vec<ChainedEntry>, Problem> {
        let AuditFile { material, blake3, span: EntrySpan { first, last, .. } } = file;
        let located = self.with_snapshot(|snapshot| snapshot.locate(material)).map_err(|error| unreadable(&error))?;
        let mut reason = "no running node has it".to_owned();
        for node in located.into_iter().flat_map(|located| located.holders) {
            let request = self.group.peers().call(Method::GET, &format!("{node}/v1/materials/{material}/file"));
            match async { send(request.timeout(FILE_TIMEOUT)).await?.bytes().await.map_err(no_response) }.await {
                Ok(bytes) if blake3::hash(&bytes).to_hex().as_str() == blake3 => {
                    let entries = serde_json::Deserializer::from_slice(&bytes).into_iter().collect::<Result<_, _>>();
                    return entries.map_err(|error| Problem::new(Code::Internal, format!("{material}: {error}")));
                }
                Ok(_) => reason = format!("it was changed on {node}"),
                Err(problem) => reason = problem.detail,
            }
        }
        let detail = format!(
            "the entries {first} to {last} of the audit log are in {material}, which cannot be read ({reason}): start \
             its nodes, restore it if it is archived, or ask only for later entries"
        );
        Err(Problem::new(Code::Unavailable, detail))
    }
}

/// Without an owner, a space or a case, only administrators can read the material.
fn new_file(span: EntrySpan, blake3: &str, size: u64, population: u32) -> NewMaterial {
    let name = format!("audit-{}-{}.jsonl", span.first, span.last);
    let (media_type, terms) = ("application/x-ndjson".to_owned(), StorageOptions::default());
    NewMaterial {
        by: None,
        request: Some(format!("audit-file-{blake3}")),
        spec: MaterialSpec {
            lineage: Default::default(),
            name,
            media_type,
            population,
            owner: None,
            terms,
            notify: None,
        },
        expected_blake3: Some(blake3.to_owned()),
        size,
        size_deferred: false,
        is_single_request: true,
        origin: None,
        part_from: None,
        preference: NodePreference::default(),
        metadata: None,
        s3_checksums: None,
    }
}

/// Whether a material has its population, or a replica on every node of a smaller cluster.
fn has_its_replicas(view: &dyn StateReader, id: &MaterialId) -> Result<bool, StateError> {
    let Some(material) = view.get_record::<Materials>(id)? else { return Ok(false) };
    let mut members = 0;
    for node in view.scan_records::<Nodes>(&[], None) {
        members += usize::from(node?.1.lifecycle == Lifecycle::Member);
    }
    Ok(material.verified().count() >= members.min(material.spec.population as usize))
}
