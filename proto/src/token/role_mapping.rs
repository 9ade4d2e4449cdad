//! Maps the claims of a token to a role.

use super::{Bearer, Person, Role, Ticket, TokenError, Validity};
use crate::{UserId, account::is_email, limits::NAME_LEN_MAX};
use serde_json::{Map, Value};
use std::sync::Arc;

/// Error message for a token whose provider omitted the groups.
const GROUPS_LEFT_OUT: &str = "its groups are left out because there are too many: have the identity provider send application \
                               roles, or only the groups that are assigned to this application";

/// Both spellings of the claim with which goup names a space.
const GOUP_CLAIMS: [&str; 2] = ["goup_path", "goup-path"];

/// Requirements and role mapping for a provider's tokens. They never get the role `server`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policy {
    /// The `iss` of its tokens. A trailing slash is ignored.
    pub issuer: String,
    /// `aud` must contain one of these.
    pub audiences: Vec<String>,
    /// Subjects (`sub`) that are administrators.
    pub administrators: Vec<String>,
    /// The claim that holds a role or a list of roles. Dots select nested objects, as in `realm_access.roles`.
    pub role_claim: Option<String>,
    /// The role of administrators.
    pub administrator_role: Option<String>,
    /// The role of members, who have an account and can read their space as well as upload to it.
    pub member_role: Option<String>,
    /// Whether all of the provider's users are members.
    pub all_are_members: bool,
    /// Another claim that names the space.
    pub space_claim: Option<String>,
}

impl Policy {
    /// Maps a provider token's claims to a bearer.
    pub(super) fn bearer(&self, claims: &Map<String, Value>, validity: Validity) -> Result<Bearer, TokenError> {
        let fits = |audience: &Value| audience.as_str().is_some_and(|one| self.audiences.iter().any(|own| own == one));
        let audience_matches = match claims.get("aud") {
            None | Some(Value::Null) => return Err(TokenError::NoAudience),
            Some(Value::Array(all)) => all.iter().any(fits),
            Some(one) => fits(one),
        };
        if !audience_matches {
            return Err(TokenError::Audience);
        }
        let name = name(claims);
        let space = space(claims, self.space_claim.as_deref())?;
        let person = Person::from_claims(&self.issuer, claims);
        let is_member = self.all_are_members || self.has_role(&self.member_role, claims);
        let role = match &space {
            _ if self.administrators.contains(&name) && !name.is_empty() => Role::Administrator,
            _ if self.has_role(&self.administrator_role, claims) => Role::Administrator,
            Some(_) if is_member => Role::Member,
            Some(_) => Role::Uploader,
            None if is_member && person.is_some() => Role::Member,
            None if is_member => {
                return Err(TokenError::NoRights("a member needs the claim 'sub': have the provider send it"));
            }
            None if self.lacks_groups(claims) => return Err(TokenError::NoRights(GROUPS_LEFT_OUT)),
            None => {
                return Err(TokenError::NoRights(
                    "it names no space (goup_path, space), no member and no administrator",
                ));
            }
        };
        // Uploaders have no account.
        let person = person.filter(|_| role != Role::Uploader).map(Arc::new);
        let email = email(role, claims);
        let has_goup_claim = has_goup_claim(claims);
        Ok(Bearer { name, role, ticket: None, space, has_goup_claim, session: None, person, email, validity })
    }

    /// Whether the provider replaced an oversized role claim with a reference (OpenID Connect Core, 5.6.2). Such
    /// references are not followed.
    fn lacks_groups(&self, claims: &Map<String, Value>) -> bool {
        let Some(claim) = &self.role_claim else { return false };
        let is_elsewhere = claims.get("_claim_names").and_then(|names| names.get(claim)).is_some();
        let has_groups = claims.get("hasgroups").is_some_and(|has| *has == true || has == "true");
        !claims.contains_key(claim) && (is_elsewhere || (has_groups && claim == "groups"))
    }

    /// Whether the claims give a role.
    fn has_role(&self, role: &Option<String>, claims: &Map<String, Value>) -> bool {
        let (Some(claim), Some(role)) = (&self.role_claim, role) else { return false };
        match find_claim(claims, claim) {
            Some(Value::Array(all)) => all.iter().any(|one| one == role),
            Some(one) => one == role,
            None => false,
        }
    }
}

/// Looks up a claim by its exact name, or else as a dotted path.
pub fn find_claim<'a>(claims: &'a Map<String, Value>, path: &str) -> Option<&'a Value> {
    if let Some(value) = claims.get(path) {
        return Some(value);
    }
    let mut parts = path.split('.');
    let first = claims.get(parts.next()?)?;
    parts.try_fold(first, |value, part| value.get(part))
}

/// Maps the claims of a token signed by the cluster to a bearer.
pub(super) fn cluster_bearer(
    claims: &Map<String, Value>,
    space_claim: Option<&str>,
    validity: Validity,
) -> Result<Bearer, TokenError> {
    // A token with an audience was signed for another purpose (RFC 7519, 4.1.3).
    if claims.contains_key("aud") {
        return Err(TokenError::Audience);
    }
    let space = space(claims, space_claim)?;
    let role = match (claims.get("role"), &space) {
        (Some(role), _) => {
            serde_json::from_value(role.clone()).map_err(|_| TokenError::NoRights("its role is unknown"))?
        }
        (None, Some(_)) => Role::Uploader,
        (None, None) => return Err(TokenError::NoRights("it names neither a role nor a space (goup_path, space)")),
    };
    if matches!(role, Role::Uploader | Role::Member) && space.is_none() {
        return Err(TokenError::NoRights("an uploader's or a member's token must name a space (goup_path, space)"));
    }
    let session = match (role, claims.get("sid").and_then(Value::as_str)) {
        (Role::User, Some(id)) => Some(id.parse().map_err(|_| TokenError::NoRights("its session id is invalid"))?),
        (Role::User, None) => return Err(TokenError::NoRights("a user's token must name a session")),
        _ => None,
    };
    let name = name(claims);
    // The subject is used as a user id later.
    if role == Role::User && name.parse::<UserId>().is_err() {
        return Err(TokenError::NoRights("a user's token must name a user"));
    }
    let ticket = if role == Role::Ticket { Some(Ticket::of_claims(claims)?) } else { None };
    let email = email(role, claims);
    let has_goup_claim = has_goup_claim(claims);
    Ok(Bearer { name, role, ticket, space, has_goup_claim, session, person: None, email, validity })
}

/// Returns an uploader's e-mail address, unless the provider marks it as unverified.
fn email(role: Role, claims: &Map<String, Value>) -> Option<String> {
    let is_confirmed = !matches!(claims.get("email_verified"), Some(Value::Bool(false)));
    let email = claims.get("email").and_then(Value::as_str).filter(|email| is_confirmed && is_email(email));
    email.filter(|_| role == Role::Uploader).map(str::to_owned)
}

fn name(claims: &Map<String, Value>) -> String {
    claims.get("sub").and_then(Value::as_str).unwrap_or_default().to_owned()
}

fn has_goup_claim(claims: &Map<String, Value>) -> bool {
    GOUP_CLAIMS.into_iter().any(|claim| claims.get(claim).is_some_and(Value::is_string))
}

/// Returns the space from any of the space claims.
fn space(claims: &Map<String, Value>, other: Option<&str>) -> Result<Option<String>, TokenError> {
    let mut space: Option<&String> = None;
    let known = ["space"].into_iter().chain(GOUP_CLAIMS).map(|claim| claims.get(claim));
    for value in known.chain([other.and_then(|claim| find_claim(claims, claim))]).flatten() {
        match value {
            Value::Null => {}
            Value::String(name) if !is_name(name) => {
                return Err(TokenError::NoRights("its space is not a name of 1 to 255 bytes"));
            }
            Value::String(name) if space.is_some_and(|known| known != name) => {
                return Err(TokenError::NoRights("its claims (space, goup_path) name different spaces"));
            }
            Value::String(name) => space = Some(name),
            _ => return Err(TokenError::NoRights("its space is not a name of 1 to 255 bytes")),
        }
    }
    Ok(space.cloned())
}

/// Whether a space may have this name.
pub(super) fn is_name(name: &str) -> bool {
    !name.is_empty() && name.len() <= NAME_LEN_MAX && !name.chars().any(char::is_control)
}
