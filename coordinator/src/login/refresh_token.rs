//! Refresh tokens: a session id and 256 random bits. The format cannot be confused with an access token.

use microtome_proto::{SessionId, account::Confidential, limits::REFRESH_TOKEN_LEN_MAX};

/// A refresh token. The cluster state only stores its hash.
pub(crate) struct RefreshToken {
    pub(crate) session: SessionId,
    text: String,
}

impl RefreshToken {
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
        let (session, secret) = text.split_once('.')?;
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
