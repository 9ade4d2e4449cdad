//! Accepts the connections of DICOM senders, and decides on their requests for an association.

use super::{
    association::{Association, VERIFICATION},
    commitment,
    connection::{APPLICATION_CONTEXT, Connection, HANDSHAKE_TIMEOUT, Received},
    inbox::Inbox,
};
use anyhow::{Context as _, bail};
use dicom_ul::pdu::{
    AbortRQSource, AssociationAC, AssociationRJ, AssociationRJResult,
    AssociationRJServiceProviderPresentationReason as Overload, AssociationRJServiceUserReason as Reason,
    AssociationRJSource, Pdu, PresentationContextProposed, PresentationContextResult,
    PresentationContextResultReason as Verdict, RequestorRoles, UserVariableItem,
};
use microtome_incoming_http::{OwnerOnly, Tls, tls::AcceptedStream};
use microtome_slide::dicom::{self, EXPLICIT_SYNTAX, IMPLICIT_SYNTAX, SLIDE_CLASS};
use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::Semaphore,
    time::timeout,
};

const ASSOCIATIONS_MAX: usize = 64;
/// Connections that wait for their rejection. Strangers get only these, so they cannot keep senders out.
const REJECTIONS_MAX: usize = 16;

/// Runs until the node stops.
pub(crate) async fn listen(listener: TcpListener, inbox: Arc<Inbox>, tls: Tls, owner_only: Option<OwnerOnly>) {
    let [admitted, rejected] = [ASSOCIATIONS_MAX, REJECTIONS_MAX].map(|count| Arc::new(Semaphore::new(count)));
    let stop = &inbox.store.stop;
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        let Ok((stream, peer)) = accepted else {
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let address = peer.ip().to_canonical();
        if let Some(owner_only) = &owner_only
            && let Err(problem) = owner_only.check_connection(&stream)
        {
            tracing::warn!(%address, reason = problem.detail, "a DICOM connection is refused");
            continue;
        }
        let is_known = inbox.config.senders.iter().any(|sender| sender.from.contains(address));
        let permit = is_known.then(|| Arc::clone(&admitted).try_acquire_owned().ok()).flatten();
        let served = Box::pin(serve(stream, address, permit.is_some(), Arc::clone(&inbox), tls.clone()));
        let Some(permit) = permit.or_else(|| Arc::clone(&rejected).try_acquire_owned().ok()) else { continue };
        inbox.store.tasks.spawn(stop.clone().run_until_cancelled_owned(async move {
            if let Err(error) = served.await {
                tracing::warn!(%address, error = format!("{error:#}"), "a DICOM association has failed");
            }
            drop(permit);
        }));
    }
}

async fn serve(stream: TcpStream, address: IpAddr, has_room: bool, inbox: Arc<Inbox>, tls: Tls) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    // Monitors open a connection only to see that the port is there.
    if timeout(HANDSHAKE_TIMEOUT, stream.peek(&mut [0])).await?.unwrap_or(0) == 0 {
        return Ok(());
    }
    let (mut connection, is_encrypted) = match tls.acceptor() {
        None => (Connection::new(Box::new(stream)), false),
        Some(acceptor) => {
            match timeout(HANDSHAKE_TIMEOUT, acceptor.open(stream)).await?.context("the TLS handshake")? {
                AcceptedStream::Plain(stream) => (Connection::new(Box::new(stream)), false),
                AcceptedStream::Encrypted(stream) => (Connection::new(stream), true),
            }
        }
    };
    let Received::Control(Pdu::AssociationRQ(request)) = timeout(HANDSHAKE_TIMEOUT, connection.receive()).await??
    else {
        connection.send(Pdu::AbortRQ { source: AbortRQSource::ServiceUser }).await?;
        bail!("the peer has not asked for an association")
    };
    let [calling, called, application] =
        [&request.calling_ae_title, &request.called_ae_title, &request.application_context_name]
            .map(|text| dicom::text(text.as_bytes()));
    let permanent = |reason| AssociationRJ {
        result: AssociationRJResult::Permanent,
        source: AssociationRJSource::ServiceUser(reason),
    };
    let (rejection, why) = match inbox.config.sender(&calling, address, is_encrypted).cloned() {
        Err(why) => (permanent(Reason::CallingAETitleNotRecognized), why),
        Ok(_) if !called.eq_ignore_ascii_case(&inbox.config.ae_title) => (
            permanent(Reason::CalledAETitleNotRecognized),
            format!("{calling} calls {called:?}, but this node is {}", inbox.config.ae_title),
        ),
        Ok(_) if application != APPLICATION_CONTEXT => (
            permanent(Reason::ApplicationContextNameNotSupported),
            format!("{calling} names an unknown application context"),
        ),
        Ok(_) if !has_room => {
            let source = AssociationRJSource::ServiceProviderPresentation(Overload::LocalLimitExceeded);
            (
                AssociationRJ { result: AssociationRJResult::Transient, source },
                format!("{ASSOCIATIONS_MAX} associations are open"),
            )
        }
        Ok(sender) => {
            let mut contexts = BTreeMap::new();
            let accepted = AssociationAC {
                protocol_version: 1,
                calling_ae_title: calling,
                called_ae_title: called,
                application_context_name: application,
                presentation_contexts: request
                    .presentation_contexts
                    .iter()
                    .map(|proposed| negotiate(proposed, &mut contexts))
                    .collect(),
                user_variables: Connection::own_variables()
                    .into_iter()
                    .chain(request.user_variables.iter().filter_map(accepted_role))
                    .collect(),
            };
            connection.obey(&request.user_variables);
            connection.send(Pdu::AssociationAC(accepted)).await?;
            let served = Association { inbox, tls, sender, contexts }.serve(&mut connection).await;
            if served.is_err() {
                let _hung_up = connection.send(Pdu::AbortRQ { source: AbortRQSource::ServiceUser }).await;
            }
            connection.close().await;
            return served;
        }
    };
    connection.send(Pdu::AssociationRJ(rejection)).await?;
    connection.close().await;
    bail!(why)
}

/// Takes the first syntax that can be read, because senders list the one of their file first.
fn negotiate(
    proposed: &PresentationContextProposed,
    accepted: &mut BTreeMap<u8, (String, String)>,
) -> PresentationContextResult {
    let class = dicom::text(proposed.abstract_syntax.as_bytes());
    let is_read = |syntax: &String| match class.as_str() {
        SLIDE_CLASS => dicom::transfer_syntaxes().any(|(uid, _)| uid == syntax),
        _ => syntax == IMPLICIT_SYNTAX || syntax == EXPLICIT_SYNTAX,
    };
    let syntax = proposed.transfer_syntaxes.iter().map(|syntax| dicom::text(syntax.as_bytes())).find(is_read);
    let reason = match &syntax {
        _ if ![SLIDE_CLASS, VERIFICATION, commitment::CLASS].contains(&class.as_str()) => {
            Verdict::AbstractSyntaxNotSupported
        }
        None => Verdict::TransferSyntaxesNotSupported,
        Some(syntax) => {
            accepted.insert(proposed.id, (class, syntax.clone()));
            Verdict::Acceptance
        }
    };
    PresentationContextResult {
        id: proposed.id,
        reason,
        transfer_syntax: syntax.unwrap_or_else(|| IMPLICIT_SYNTAX.to_owned()),
    }
}

/// A sender may be the user of a service, and never its provider (PS3.7, D.3.3.4).
fn accepted_role(proposed: &UserVariableItem) -> Option<UserVariableItem> {
    let UserVariableItem::ScuScpRoleSelectionSubItem(class, RequestorRoles { scu: true, .. }) = proposed else {
        return None;
    };
    Some(UserVariableItem::ScuScpRoleSelectionSubItem(class.clone(), RequestorRoles { scu: true, scp: false }))
}
