//! Reasons for rejecting a token. The messages go to logs and callers, so they never contain any part of the token.

use super::{LEEWAY_S, TOKEN_LEN_MAX};
use crate::{Code, Problem};

/// Why a token was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// It is too long to be parsed.
    #[error("the token is longer than {TOKEN_LEN_MAX} bytes")]
    TooLong,
    /// It is not a well-formed JSON Web Token.
    #[error("the token is malformed: {0}")]
    Malformed(&'static str),
    /// Its algorithm is unsupported, for example `none`.
    #[error("the token's algorithm is not supported: use HS256, EdDSA, RS256 or ES256")]
    Algorithm,
    /// Its issuer is not a configured provider, and the cluster did not sign it.
    #[error(
        "the token was signed by a key that is not known here, and its issuer (iss) is not a configured identity \
         provider"
    )]
    UnknownIssuer,
    /// No key matches its issuer, key id and algorithm.
    #[error("the token was signed by a key that is not known here")]
    UnknownKey {
        /// Index of the issuing provider, or `None` for the cluster.
        provider: Option<usize>,
    },
    /// The provider's keys have not been fetched since this server started.
    #[error("the keys of the token's issuer have not been fetched yet")]
    KeysNotThere {
        /// Index of the provider.
        provider: usize,
    },
    /// The signature does not match.
    #[error("the token's signature is wrong")]
    Signature,
    /// It has expired.
    #[error("the token expired {} ago", crate::wording::period(*.0))]
    Expired(u64),
    /// A ticket has expired. Separate from `Expired`, so that viewers do not mistake it for an expired login.
    #[error("the ticket expired {} ago", crate::wording::period(*.0))]
    TicketExpired(u64),
    /// It was revoked.
    #[error("the token was revoked")]
    Revoked,
    /// It is not valid yet, even allowing for clock skew.
    #[error("the token is valid only {0} s from now, and clocks may differ by {LEEWAY_S} s")]
    Early(u64),
    /// It has a different audience.
    #[error("the token is meant for another audience")]
    Audience,
    /// It comes from a provider and has no audience.
    #[error("the token names no audience (aud): have the identity provider add this cluster's to it")]
    NoAudience,
    /// It is valid, but grants no role.
    #[error("the token gives no rights here: {0}")]
    NoRights(&'static str),
}

impl TokenError {
    /// Returns the API error code.
    pub const fn code(&self) -> Code {
        match self {
            Self::Expired(_) => Code::TokenExpired,
            Self::TicketExpired(_) => Code::MaterialTokenExpired,
            Self::Revoked => Code::TokenRevoked,
            Self::NoRights(_) => Code::NoRights,
            Self::KeysNotThere { .. } => Code::NotReady,
            _ => Code::Unauthorized,
        }
    }
}

impl From<TokenError> for Problem {
    fn from(error: TokenError) -> Self {
        Self::new(error.code(), error.to_string())
    }
}
