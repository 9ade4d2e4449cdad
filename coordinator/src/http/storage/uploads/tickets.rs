//! The ticket in the address of a new upload. It is signed for each answer to a creation, and stored nowhere.

use crate::{
    core::{
        data::{
            encoding::stored_records::StateError,
            records::{
                accounts::Revoked,
                materials::{Materials, replicas::IncomingReplicas},
                place::Place,
            },
            state::reader::{StateReader, TableReader as _},
        },
        people::access::{Action, Resource, Subject},
    },
    http::{App, access::forbidden},
};
use axum::http::HeaderMap;
use microtome_incoming_http::auth::{Caller, new_ticket, time_of};
use microtome_proto::{
    Code, MaterialId, Problem,
    internal::{SINGLE_REQUEST, relay::DIRECT},
    limits::REVOKED_MAX,
    material::{Owner, StorageOptions},
    protocol::TICKETS,
    proxy,
    token::{Bearer, Grantor, Right, Role, Ticket, now_s},
};

/// A ticket writes only while its upload lasts. This end in its claims is beyond that of any upload.
const UPLOAD_TICKET_S: u64 = 365 * 86_400;
/// The ticket of a complete upload is revoked only while the list has fewer entries. A backend that revoked each one
/// would otherwise fill the list for a year, and nobody could revoke a token that matters.
const REVOKED_FOR_COMPLETE_MAX: usize = REVOKED_MAX / 4;

/// Whether the creator of an upload will use its address as it is. A server does not, nor does a client that finds its
/// own way to the node: they send their own token.
pub(crate) fn uses_address(caller: &Caller, headers: &HeaderMap) -> bool {
    let is_server = caller.pass().is_some() || caller.bearer().is_some_and(|bearer| bearer.role == Role::Server);
    let finds_own_way = headers.get(proxy::ADDRESSES).is_some_and(|value| value == DIRECT);
    !is_server && !finds_own_way && !headers.contains_key(SINGLE_REQUEST)
}

impl App {
    /// Requires that the subject may create an upload for an application's user.
    pub(crate) fn require_upload_for(
        &self,
        subject: &Subject,
        user: &str,
        terms: &StorageOptions,
    ) -> Result<(), Problem> {
        Ticket::check_user(user)?;
        let place = Place { case: terms.case.clone(), space: terms.space.clone(), owner: subject.owner() };
        let is_service = self.account_record(subject)?.is_some_and(|account| account.service);
        if !is_service && !self.may(subject, Action::Share, Resource::FilesIn(&place))? {
            return Err(forbidden(
                "only a service account, or whoever may share the file, creates an upload for somebody else: leave out \
                 'user'",
            ));
        }
        if self.group.protocol() < TICKETS {
            let detail = "servers of the previous version know no tickets for uploads: finish the upgrade, or leave \
                          out 'user'";
            return Err(Problem::new(Code::Upgrading, detail));
        }
        Ok(())
    }

    /// Adds a new ticket to the address of an upload that the caller has created.
    pub(crate) fn with_upload_ticket(
        &self,
        address: String,
        caller: &Caller,
        id: &MaterialId,
        user: Option<String>,
    ) -> Result<String, Problem> {
        if !self.auth.is_on() || self.group.protocol() < TICKETS {
            return Ok(address);
        }
        let maker = self.maker_of_upload_ticket(caller, user.is_some())?;
        let ticket = new_ticket(id, [Right::Upload], user)?;
        let issued = self.auth.issue_ticket(caller, &maker, ticket, UPLOAD_TICKET_S)?;
        Ok(format!("{address}?token={}", issued.token))
    }

    /// The ticket outlasts the expiry of the caller's token. One for the caller themselves ends with their session.
    fn maker_of_upload_ticket(&self, caller: &Caller, is_for_other: bool) -> Result<Grantor, Problem> {
        let mut maker = self.grantor_for_others(caller, &self.subject(caller)?)?;
        if !is_for_other {
            maker.parent = caller.credential();
        }
        maker.parent.ends_at = match maker.parent.account {
            Some(_) => None,
            // Without any end, the grant would get the rights of an account that has the same name.
            None => Some(time_of(now_s() + UPLOAD_TICKET_S)),
        };
        Ok(maker)
    }

    /// Returns until when a revoked token must stay on the list, if tickets for uploads change the `usual_s`.
    ///
    /// # Errors
    /// `too_many_requests` if the list has no room for the ticket of a complete upload.
    pub(crate) fn revocation_end_s(&self, revoked: &Bearer, usual_s: u64) -> Result<u64, Problem> {
        if let Some(ticket) = revoked.ticket.as_ref().filter(|ticket| ticket.gives(Right::Upload)) {
            let record = self.read_state(|view| view.get_record::<Materials>(&ticket.material))?;
            let is_unfinished = record.is_some_and(|record| record.uploaded_to().is_some());
            if !is_unfinished && !self.read_state(has_room_for_complete_uploads)? {
                let detail = "too many tokens are revoked already. Leave this ticket as it is: its upload has ended, so \
                              it tells only the file's size";
                return Err(Problem::new(Code::TooManyRequests, detail));
            }
            return Ok(usual_s);
        }
        if self.may_have_upload_tickets(revoked)? {
            return Ok(usual_s.max(now_s() + UPLOAD_TICKET_S));
        }
        Ok(usual_s)
    }

    /// Whether a token's owner has an unfinished upload, which that token may have created.
    pub(crate) fn may_have_upload_tickets(&self, maker: &Bearer) -> Result<bool, Problem> {
        let may_upload = !matches!(maker.role, Role::Ticket | Role::Metrics);
        Ok(may_upload && self.read_state(|view| has_unfinished_upload(view, maker.owner().as_ref()))?)
    }
}

fn has_room_for_complete_uploads(view: &dyn StateReader) -> Result<bool, StateError> {
    Ok(view.scan_keys::<Revoked>(&[], None).nth(REVOKED_FOR_COMPLETE_MAX - 1).transpose()?.is_none())
}

fn has_unfinished_upload(view: &dyn StateReader, owner: Option<&Owner>) -> Result<bool, StateError> {
    for entry in view.scan_records::<IncomingReplicas>(&[], None) {
        let ((_, id), incoming) = entry?;
        if !incoming.copying && view.get_record::<Materials>(&id)?.is_some_and(|file| file.spec.owner.as_ref() == owner)
        {
            return Ok(true);
        }
    }
    Ok(false)
}
