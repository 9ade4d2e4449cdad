//! Storage commitment (PS3.4, annex J): tells a sender which instances it may delete.
//!
//! An instance is committed once it is in a slide that is stored, by the same rule as for any upload.

use super::{
    config::DicomSender,
    connection::{APPLICATION_CONTEXT, Connection, HANDSHAKE_TIMEOUT, Received, number},
    inbox::{Destination, Inbox},
    instance_names::is_among,
    instance_writer::Refusal,
    publish::POLL_INTERVAL,
    stored_slides::stored_slides,
};
use crate::spawn_helpers::blocking;
use anyhow::{bail, ensure};
use dicom_ul::pdu::{
    AssociationRQ, Pdu, PresentationContextProposed, PresentationContextResultReason, RequestorRoles, UserVariableItem,
};
use microtome_incoming_http::{
    Tls,
    dicom::{Dataset, attributes as tag, is_uid},
};
use microtome_slide::dicom::{IMPLICIT_SYNTAX, SLIDE_CLASS};
use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    net::TcpStream,
    sync::{Semaphore, SemaphorePermit},
    time::{sleep, timeout},
};
use tokio_rustls::TlsConnector;

pub(super) const CLASS: &str = "1.2.840.10008.1.20.1";
const WELL_KNOWN_INSTANCE: &str = "1.2.840.10008.1.20.1.1";
const N_EVENT_REPORT: u16 = 0x0100;
const PROCESSING_FAILURE: u16 = 0x0110;
const NO_SUCH_INSTANCE: u16 = 0x0112;
const INVALID_ARGUMENT: u16 = 0x0115;
const CLASS_CONFLICT: u16 = 0x0119;
const NO_SUCH_ACTION: u16 = 0x0123;
const RESOURCE_LIMITATION: u16 = 0x0213;
/// Enough to store and clone 25 GB on busy disks.
const DECISION_TIMEOUT: Duration = Duration::from_secs(1800);
const PAUSE_MAX: Duration = Duration::from_secs(10);
const REPORT_PAUSES_S: [u64; 5] = [1, 10, 60, 600, 0];

static PENDING: Semaphore = Semaphore::const_new(1000);

pub(super) struct Commitment {
    inbox: Arc<Inbox>,
    sender: DicomSender,
    transaction: String,
    /// SOP class and instance UIDs.
    instances: Vec<[String; 2]>,
    _pending: SemaphorePermit<'static>,
}

pub(super) struct Report(Dataset);

impl Commitment {
    pub(super) fn new(
        inbox: &Arc<Inbox>,
        sender: &DicomSender,
        command: &Dataset,
        request: &Dataset,
    ) -> Result<Self, Refusal> {
        if number(command, tag::ActionTypeID) != 1 {
            return Err(Refusal(NO_SUCH_ACTION, "the action type must be 1".into()));
        }
        if command.text(tag::RequestedSOPInstanceUID) != WELL_KNOWN_INSTANCE {
            return Err(Refusal(NO_SUCH_INSTANCE, format!("the SOP instance must be {WELL_KNOWN_INSTANCE}")));
        }
        let items =
            request.values(tag::ReferencedSOPSequence).iter().filter_map(|item| item.as_object().cloned().map(Dataset));
        let instances: Vec<_> = items
            .map(|item| [tag::ReferencedSOPClassUID, tag::ReferencedSOPInstanceUID].map(|uid| item.text(uid)))
            .collect();
        let transaction = request.text(tag::TransactionUID);
        if instances.is_empty() || !instances.iter().flatten().chain([&transaction]).all(|uid| is_uid(uid)) {
            return Err(Refusal(INVALID_ARGUMENT, "a transaction and instances with valid UIDs are needed".into()));
        }
        let pending = PENDING
            .try_acquire()
            .map_err(|_| Refusal(RESOURCE_LIMITATION, "too many commitments are pending".into()))?;
        Ok(Self { inbox: Arc::clone(inbox), sender: sender.clone(), transaction, instances, _pending: pending })
    }

    pub(super) async fn decide(&self) -> Report {
        let (start, mut slides, mut committed, mut failed) = (Instant::now(), HashMap::new(), Vec::new(), Vec::new());
        for [class, uid] in &self.instances {
            let (inbox, space, wanted) = (Arc::clone(&self.inbox), self.sender.space.clone(), uid.clone());
            let failure = match blocking(move || Ok(inbox.receipt(&space, &wanted))).await.ok().flatten() {
                Some(_) if class != SLIDE_CLASS => Some(CLASS_CONFLICT),
                None if class != SLIDE_CLASS => Some(Refusal::CLASS_NOT_SUPPORTED),
                None => Some(NO_SUCH_INSTANCE),
                Some(receipt) => {
                    let to = &receipt.destination;
                    if !slides.contains_key(&to.key_prefix) {
                        slides.insert(to.key_prefix.clone(), self.wait_for_slide(to, start).await);
                    }
                    slides[&to.key_prefix].as_ref().map_or(Some(PROCESSING_FAILURE), |files| {
                        (!is_among(&receipt.file, files)).then_some(NO_SUCH_INSTANCE)
                    })
                }
            };
            let item =
                Dataset::default().with(tag::ReferencedSOPClassUID, class).with(tag::ReferencedSOPInstanceUID, uid);
            match failure {
                Some(reason) => failed.push(item.with(tag::FailureReason, reason)),
                None => committed.push(item),
            }
        }
        Report(
            Dataset::default()
                .with(tag::TransactionUID, &self.transaction)
                .with_any(tag::ReferencedSOPSequence, committed)
                .with_any(tag::FailedSOPSequence, failed),
        )
    }

    /// Returns the files that are safe, or `None` if time has run out.
    async fn wait_for_slide(&self, to: &Destination, start: Instant) -> Option<HashSet<String>> {
        loop {
            match Box::pin(self.safe_files(to)).await {
                Ok(files) => return Some(files),
                Err(error) if start.elapsed() > DECISION_TIMEOUT => {
                    tracing::warn!(series = to.series, %error, "cannot commit a DICOM series");
                    return None;
                }
                Err(_) => sleep((start.elapsed() / 8).clamp(POLL_INTERVAL, PAUSE_MAX)).await,
            }
        }
    }

    async fn safe_files(&self, to: &Destination) -> anyhow::Result<HashSet<String>> {
        if let Some(series) = self.inbox.waiting.lock().get_mut(&self.inbox.folder_of(to)) {
            // The request says that the sender has finished.
            if series.fault.is_none() {
                series.due_at = series.changed_at;
            }
            bail!("it is not a slide yet");
        }
        let client = &self.inbox.store.client;
        let mut safe = HashSet::new();
        // For a lost slide, the sender should send again, and not wait.
        for slide in stored_slides(&self.inbox.store, to).await?.into_iter().filter(|slide| slide.arrived.is_present) {
            let id = &slide.arrived.material;
            ensure!(client.until_stored(id).await?.stored_copies().is_some(), "{id} waits for its second copy");
            safe.extend(slide.files);
        }
        Ok(safe)
    }

    /// Sends the report on a new association.
    pub(super) async fn report_to(self, address: String, tls: Tls) {
        let (report, sender) = (self.decide().await, &self.sender.ae_title);
        for pause_s in REPORT_PAUSES_S {
            let Err(error) = self.call(&address, &tls, &report).await else { return self.inbox.clear_fault(sender) };
            self.inbox
                .record_fault(sender, format!("A storage commitment does not reach {sender} at {address}: {error:#}"));
            sleep(Duration::from_secs(pause_s)).await;
        }
    }

    async fn call(&self, address: &str, tls: &Tls, report: &Report) -> anyhow::Result<()> {
        let stream = timeout(HANDSHAKE_TIMEOUT, TcpStream::connect(address)).await??;
        let mut connection = if self.sender.tls {
            let host = address.rsplit_once(':').unwrap_or_default().0.trim_matches(['[', ']']).to_owned();
            let encrypted =
                TlsConnector::from(Arc::new(tls.client_config(microtome_incoming_http::tls::Peer::Server)?))
                    .connect(host.try_into()?, stream);
            Connection::new(Box::new(timeout(HANDSHAKE_TIMEOUT, encrypted).await??))
        } else {
            Connection::new(Box::new(stream))
        };
        let role =
            UserVariableItem::ScuScpRoleSelectionSubItem(CLASS.to_owned(), RequestorRoles { scu: false, scp: true });
        let request = AssociationRQ {
            protocol_version: 1,
            calling_ae_title: self.inbox.config.ae_title.clone(),
            called_ae_title: self.sender.ae_title.clone(),
            application_context_name: APPLICATION_CONTEXT.to_owned(),
            presentation_contexts: vec![PresentationContextProposed {
                id: 1,
                abstract_syntax: CLASS.to_owned(),
                transfer_syntaxes: vec![IMPLICIT_SYNTAX.to_owned()],
            }],
            user_variables: [Connection::own_variables(), vec![role]].concat(),
        };
        connection.send(Pdu::AssociationRQ(request)).await?;
        let Received::Control(Pdu::AssociationAC(accepted)) = connection.receive().await? else {
            bail!("it rejects the association")
        };
        ensure!(
            accepted
                .presentation_contexts
                .iter()
                .any(|context| context.reason == PresentationContextResultReason::Acceptance),
            "it takes no reports"
        );
        connection.obey(&accepted.user_variables);
        report.send(&mut connection, 1, true).await?;
        let Received::Command(_, response) = connection.receive().await? else {
            bail!("it does not respond to the report")
        };
        let status = number(&response, tag::Status);
        ensure!(status == 0, "it refuses the report with the status {status:04X}");
        // The report has arrived, however the association ends.
        if connection.send(Pdu::ReleaseRQ).await.is_ok() {
            let _ = connection.receive().await;
        }
        Ok(())
    }
}

impl Report {
    pub(super) async fn send(&self, connection: &mut Connection, context: u8, is_implicit: bool) -> anyhow::Result<()> {
        let command = Dataset::default()
            .with(tag::CommandField, N_EVENT_REPORT)
            .with(tag::MessageID, 1)
            .with(tag::AffectedSOPClassUID, CLASS)
            .with(tag::AffectedSOPInstanceUID, WELL_KNOWN_INSTANCE)
            .with(tag::EventTypeID, if self.0.values(tag::FailedSOPSequence).is_empty() { 1 } else { 2 });
        connection.send_message(context, command, &self.0.encode(is_implicit)).await
    }
}
