//! Answers the commands of an accepted association (PS3.7, 9.3 and 10.3).

use super::{
    commitment::{self, Commitment, Report},
    config::DicomSender,
    connection::{Connection, IDLE_TIMEOUT, NO_DATA_SET, RESPONSE, Received, number},
    inbox::Inbox,
    instance_writer::{InstanceWriter, Refusal},
};
use crate::dicom_json;
use anyhow::{Context as _, bail};
use dicom_ul::pdu::Pdu;
use microtome_incoming_http::{
    Tls,
    dicom::{Dataset, attributes as tag, file_header},
};
use microtome_slide::dicom::{IMPLICIT_SYNTAX, SLIDE_CLASS};
use std::{collections::BTreeMap, sync::Arc};
use tokio::task::JoinSet;

pub(super) const VERIFICATION: &str = "1.2.840.10008.1.1";
const C_STORE: u16 = 0x0001;
const C_ECHO: u16 = 0x0030;
const N_ACTION: u16 = 0x0130;
const UNRECOGNISED_OPERATION: u16 = 0x0211;

pub(super) struct Association {
    pub(super) inbox: Arc<Inbox>,
    pub(super) tls: Tls,
    pub(super) sender: DicomSender,
    /// The SOP class and transfer syntax of each presentation context.
    pub(super) contexts: BTreeMap<u8, (String, String)>,
}

/// The reports that are due on this association, with their presentation contexts.
type Reports = JoinSet<(u8, Report)>;

impl Association {
    pub(super) async fn serve(&self, connection: &mut Connection) -> anyhow::Result<()> {
        let (mut reports, mut awaits_response) = (Reports::new(), false);
        loop {
            let is_idle = reports.is_empty() || awaits_response;
            tokio::select! {
                has_more = connection.has_more() => if !has_more { break },
                Some(decided) = reports.join_next(), if !is_idle => {
                    let (context, report) = decided?;
                    report.send(connection, context, self.contexts[&context].1 == IMPLICIT_SYNTAX).await?;
                    awaits_response = true;
                    continue;
                }
                () = tokio::time::sleep(IDLE_TIMEOUT), if is_idle => bail!("the peer has fallen silent"),
            }
            match connection.receive().await? {
                Received::Command(context, command) => {
                    awaits_response &= number(&command, tag::CommandField) & RESPONSE == 0;
                    self.answer(connection, context, &command, &mut reports).await?;
                }
                Received::Control(Pdu::ReleaseRQ) => {
                    connection.send(Pdu::ReleaseRP).await?;
                    break;
                }
                Received::Control(Pdu::AbortRQ { .. }) => break,
                Received::Control(_) => bail!("the peer has sent an unexpected packet"),
            }
        }
        if !reports.is_empty() {
            let sender = &self.sender.ae_title;
            self.inbox
                .record_fault(sender, format!("{sender} did not wait for its storage commitment: set its 'report_to'"));
        }
        Ok(())
    }

    async fn answer(
        &self,
        connection: &mut Connection,
        context: u8,
        command: &Dataset,
        reports: &mut Reports,
    ) -> anyhow::Result<()> {
        let (negotiated, syntax) =
            self.contexts.get(&context).context("the peer uses a presentation context that was not accepted")?;
        let (field, has_data) =
            (number(command, tag::CommandField), number(command, tag::CommandDataSetType) != NO_DATA_SET);
        let named = if field == N_ACTION {
            [tag::RequestedSOPClassUID, tag::RequestedSOPInstanceUID]
        } else {
            [tag::AffectedSOPClassUID, tag::AffectedSOPInstanceUID]
        };
        let [class, instance] = named.map(|uid| format!("{:.66}", command.text(uid)));
        let outcome = match (field, negotiated.as_str(), has_data) {
            (C_ECHO, _, false) => Ok(None),
            (C_STORE, SLIDE_CLASS, true) => {
                let mut writer = InstanceWriter::new(&self.inbox, &self.sender);
                writer.write(&file_header(&class, &instance, syntax)).await;
                while let Some(bytes) = connection.chunk(false).await? {
                    writer.write(bytes).await;
                }
                writer.finish(None).await.1.map(|()| None)
            }
            (N_ACTION, commitment::CLASS, true) => {
                let request =
                    dicom_json::parse(&connection.whole(false).await?, syntax == IMPLICIT_SYNTAX).unwrap_or_default();
                Commitment::new(&self.inbox, &self.sender, command, &request).map(Some)
            }
            _ => {
                while has_data && connection.chunk(false).await?.is_some() {}
                if field & RESPONSE != 0 {
                    return Ok(());
                }
                Err(Refusal(UNRECOGNISED_OPERATION, "only C-ECHO, C-STORE and storage commitment are supported".into()))
            }
        };
        let mut response = Dataset::default()
            .with(tag::CommandField, field | RESPONSE)
            .with(tag::MessageIDBeingRespondedTo, number(command, tag::MessageID))
            .with(tag::AffectedSOPClassUID, class)
            .with(tag::Status, 0);
        if !instance.is_empty() {
            response = response.with(tag::AffectedSOPInstanceUID, instance);
        }
        if let Err(Refusal(status, why)) = &outcome {
            response = response
                .with(tag::Status, status)
                .with(tag::ErrorComment, why.replace(|letter: char| !letter.is_ascii(), "?"));
        }
        connection.send_message(context, response, &[]).await?;
        match (outcome, self.sender.report_to.clone()) {
            (Ok(Some(commitment)), Some(address)) => {
                let store = &self.inbox.store;
                store.tasks.spawn(
                    store
                        .stop
                        .clone()
                        .run_until_cancelled_owned(Box::pin(commitment.report_to(address, self.tls.clone()))),
                );
            }
            (Ok(Some(commitment)), None) => drop(reports.spawn(async move { (context, commitment.decide().await) })),
            _ => {}
        }
        Ok(())
    }
}
