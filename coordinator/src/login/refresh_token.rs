//! Refresh tokens: a session id and 256 random bits. The format cannot be confused with an access token.

use microtome_proto::{SessionId, Timestamp, account::Confidential, limits::REFRESH_TOKEN_LEN_MAX};

/// A refresh token. The cluster state only stores its hash.
pub(crate) struct RefreshToken {
    pub(crate) session: SessionId,
    text: String,
}

/// What a session has from the identity provider. It is a part of the refresh token, under its hash, so that the cluster
/// state and its backups hold no token of the provider.
#[derive(Clone)]
pub(crate) struct Confirmation {
    pub(crate) until: Timestamp,
    /// Empty if the provider gives none. It is of no use without the client's secret.
    pub(crate) refresh_token: String,
}

impl RefreshToken {
    pub(crate) fn with(mut self, confirmation: Option<Confirmation>) -> Self {
        if let Some(Confirmation { until, refresh_token }) = confirmation {
            self.text = format!("{}.{}.{refresh_token}", self.text, until.as_millis());
        }
        self
    }

    pub(crate) fn confirmation(&self) -> Option<Confirmation> {
        let (until, token) = self.text.splitn(3, '.').nth(2)?.split_once('.')?;
        Some(Confirmation { until: Timestamp::from_millis(until.parse().ok()?), refresh_token: token.to_owned() })
    }

    /// Generates the next token for a session.
    pub(crate) fn generate(session: &SessionId) -> Self {
        let bits = rand::random::<[u128; 2]>();
        Self { session: session.clone(), text: format!("{session}.{:032x}{:032x}", bits[0], bits[1]) }
    }

    /// Returns `None` if the text is malformed.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if text.len() > REFRESH_TOKEN_LEN_MAX {
            return None;
        }
        let mut pieces = text.split('.');
        let (session, secret) = (pieces.next()?, pieces.next()?);
        let is_secret = secret.len() == 64 && secret.bytes().all(|byte| byte.is_ascii_hexdigit());
        Some(Self { session: session.parse().ok().filter(|_| is_secret)?, text: text.to_owned() })
    }

    pub(crate) fn hash(&self) -> String {
        blake3::hash(self.text.as_bytes()).to_hex().to_string()
    }

    /// Returns the token for sending to the client.
    pub(crate) fn into_text(self) -> Confidential {
        Confidential(self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_well_formed_tokens_are_parsed() {
        let generated = RefreshToken::generate(&SessionId::from_random(7));
        let (hash, text) = (generated.hash(), generated.into_text().0);
        let read = RefreshToken::parse(&text).unwrap();
        assert_eq!((read.hash(), read.session), (hash, SessionId::from_random(7)));
        assert!(text.len() <= REFRESH_TOKEN_LEN_MAX);
        for other in
            ["", ".", "s-1.", "eyJh.eyJz.c2ln", &format!("x-1.{}", "0".repeat(64)), &text[1..], &format!("{text}0")]
        {
            assert!(RefreshToken::parse(other).is_none(), "{other}");
        }
    }
}
