//! Maps users of identity providers to accounts.
//!
//! The account id is derived from issuer and subject, so nodes know the owner of an upload without the cluster state.

use crate::{
    UserId,
    limits::{NAME_LEN_MAX, USER_NAME_CHARS_MAX},
};
use serde_json::{Map, Value};

/// Longest subject that can have an account, in bytes (OpenID Connect Core, 2).
const SUBJECT_LEN_MAX: usize = 255;

/// A user of an identity provider who has an account in this cluster.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Person {
    /// The account.
    pub user: UserId,
    /// The provider's issuer as configured, without a trailing slash.
    pub issuer: String,
    /// The provider's name for the person (`sub`), which never changes.
    pub subject: String,
    /// The user name that the token suggests.
    pub name: String,
    /// Display name.
    pub display_name: Option<String>,
    /// The e-mail address, unless the provider says that it was not verified.
    pub email: Option<String>,
}

impl Person {
    /// Extracts the person from an issuer's claims. Returns `None` without a valid subject.
    pub fn from_claims(issuer: &str, claims: &Map<String, Value>) -> Option<Self> {
        let text = |claim: &str| claims.get(claim).and_then(Value::as_str).unwrap_or_default();
        let subject = text("sub").to_owned();
        if !(1..=SUBJECT_LEN_MAX).contains(&subject.len()) {
            return None;
        }
        let issuer = issuer.strip_suffix('/').unwrap_or(issuer).to_owned();
        let is_verified = !matches!(claims.get("email_verified"), Some(Value::Bool(false)));
        let email = Some(text("email")).filter(|email| is_verified && crate::account::is_email(email));
        let names = ["preferred_username", "name", "email", "upn", "unique_name"]
            .map(|claim| sanitise(text(claim), USER_NAME_CHARS_MAX));
        let name = names.into_iter().find(|name| !name.is_empty());
        Some(Self {
            user: user_of(&issuer, &subject)?,
            name: name.unwrap_or_else(|| sanitise(&subject, USER_NAME_CHARS_MAX)),
            // A character has up to four bytes.
            display_name: Some(sanitise(text("name"), NAME_LEN_MAX / 4)).filter(|name| !name.is_empty()),
            email: email.map(str::to_owned),
            issuer,
            subject,
        })
    }
}

/// Derives the id from 128 bits of a hash, so it cannot be chosen. Local users have short decimal ids.
fn user_of(issuer: &str, subject: &str) -> Option<UserId> {
    let mut hasher = blake3::Hasher::new_derive_key("microtome 2026 account of an identity provider's user");
    hasher.update(&(issuer.len() as u64).to_le_bytes()).update(issuer.as_bytes()).update(subject.as_bytes());
    format!("u-{}", &hasher.finalize().to_hex()[..32]).parse().ok()
}

/// Removes control characters and surrounding whitespace, and truncates.
fn sanitise(text: &str, chars_max: usize) -> String {
    let text: String = text.trim().chars().filter(|char| !char.is_control()).take(chars_max).collect();
    text.trim().to_owned()
}
