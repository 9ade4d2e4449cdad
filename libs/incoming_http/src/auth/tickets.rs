//! Signs tickets, and puts them into redirects.
//!
//! Nodes have no cluster state, and clients drop their `Authorization` header on a redirect. A redirect to a node
//! therefore carries a ticket for the material.

use super::{Auth, Caller, guest_tokens, request_token::in_query, time_of};
use axum::{
    http::{HeaderMap, HeaderValue, Method, Uri, header},
    response::Response,
};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use microtome_proto::{
    Code, MaterialId, Problem,
    token::{Claims, Grantor, InvalidKey, IssuedTicket, LEEWAY_S, Right, Role, TICKET_S, Ticket, material_read, now_s},
};

/// Returns a ticket with an id of its own, ready to be signed.
///
/// # Errors
/// `bad_request` if `user` is no name.
pub fn new_ticket(
    material: &MaterialId,
    scope: impl IntoIterator<Item = Right>,
    user: Option<String>,
) -> Result<Ticket, Problem> {
    user.as_deref().map(Ticket::check_user).transpose()?;
    Ok(Ticket { id: new_id(), material: material.clone(), scope: scope.into_iter().collect(), user })
}

fn new_id() -> String {
    format!("t-{}", BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 9]>()))
}

impl Auth {
    /// Signs a ticket in the caller's name, with the rights of `by`. It lasts `seconds`, or until the parent of `by` ends.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked.
    pub fn issue_ticket(
        &self,
        caller: &Caller,
        by: &Grantor,
        ticket: Ticket,
        seconds: u64,
    ) -> Result<IssuedTicket, Problem> {
        let mut claims = claims(caller, by, &ticket, seconds);
        claims.exp = claims.exp.min(parent_end_s(by));
        let token = self.state()?.signer()?.sign_grant(&claims, by).map_err(|error| unsigned(&error))?;
        Ok(IssuedTicket::new(token, ticket, time_of(claims.exp)))
    }

    /// Returns the material for which a redirect needs a ticket, if any. HTTP clients drop `Authorization` when the host
    /// or port changes. A ticket in the query is kept, so that the URL stays stable.
    pub fn material_needing_token(
        &self,
        caller: &Caller,
        method: &Method,
        uri: &Uri,
        headers: &HeaderMap,
    ) -> Option<MaterialId> {
        let survives_redirect = !caller.needs_permission_check()
            && !headers.contains_key(header::AUTHORIZATION)
            && in_query(uri).is_some_and(Ticket::is_claimed_by);
        if !self.is_on() || survives_redirect || caller.pass().is_some() {
            return None;
        }
        material_read(method, uri.path())?.parse().ok()
    }

    /// Returns the ticket for a redirect, which only a server that signs can make. That of a ticket's holder has the same
    /// file, scope and user.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked.
    pub fn redirect_token(&self, caller: &Caller, material: &MaterialId) -> Result<String, Problem> {
        if let Some(token) = caller.reusable_ticket() {
            return Ok(token.to_owned());
        }
        let by = Grantor { even_in_trash: caller.ticket().is_none(), ..caller.grantor() };
        let ticket = caller.ticket().cloned().unwrap_or_else(|| Ticket::for_whole_file(material.clone()));
        // Other tokens are accepted a little beyond their end, and must then get through a redirect too.
        let leeway_s = if caller.ticket().is_some() { 0 } else { LEEWAY_S };
        let mut claims = claims(caller, &by, &ticket, TICKET_S);
        claims.exp = claims.exp.min(parent_end_s(&by).saturating_add(leeway_s));
        let state = self.state()?;
        let signer = state.signer()?;
        let sign = || {
            let ticket = Some(Ticket { id: new_id(), ..ticket });
            signer.sign_grant(&Claims { ticket, ..claims.clone() }, &by)
        };
        state.recent.get_or_sign(&claims, &by, sign).map_err(|error| unsigned(&error))
    }

    /// Adds a ticket to a redirect. A node gets none, because it would outlast the node's removal.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked.
    pub fn add_redirect_token(
        &self,
        caller: &Caller,
        material: &MaterialId,
        response: &mut Response,
    ) -> Result<(), Problem> {
        if caller.pass().is_some() {
            return Ok(());
        }
        set_redirect_token(&self.redirect_token(caller, material)?, response)
    }
}

fn claims(caller: &Caller, by: &Grantor, ticket: &Ticket, seconds: u64) -> Claims {
    let subject = match &by.parent.share {
        Some(link) => guest_tokens::subject(caller.name(), link),
        None => caller.name().to_owned(),
    };
    Claims { ticket: Some(ticket.clone()), ..Claims::new(&subject, Role::Ticket, now_s(), seconds) }
}

fn parent_end_s(by: &Grantor) -> u64 {
    by.parent.ends_at.map_or(u64::MAX, |at| at.as_millis().unsigned_abs() / 1000)
}

fn unsigned(error: &InvalidKey) -> Problem {
    Problem::new(Code::Internal, error.to_string())
}

/// Puts a token into the `Location` of a redirect. It replaces any token in the query, which would take precedence.
///
/// # Errors
/// `bad_request` if the result is no header.
pub fn set_redirect_token(token: &str, response: &mut Response) -> Result<(), Problem> {
    let Some(location) = response.headers().get(header::LOCATION).and_then(|value| value.to_str().ok()) else {
        return Ok(());
    };
    let (path, query) = location.split_once('?').unwrap_or((location, ""));
    let others = query.split('&').filter(|pair| !pair.is_empty() && !pair.starts_with("token="));
    let own = format!("token={token}");
    let query = others.chain([own.as_str()]).collect::<Vec<_>>().join("&");
    let location = HeaderValue::try_from(format!("{path}?{query}"));
    let location = location.map_err(|_| Problem::new(Code::BadRequest, "the path cannot be used in a redirect"))?;
    response.headers_mut().insert(header::LOCATION, location);
    Ok(())
}
