//! Invitation tokens: an invitation id and 256 random bits. The cluster state only stores their hash.

use crate::core::data::commands::registration_and_removal::InvitationPass;
use microtome_proto::{InvitationId, account::Confidential};

/// A new token with its id and hash.
pub(crate) struct InvitationToken {
    pub(crate) text: Confidential,
    pub(crate) pass: InvitationPass,
}

impl InvitationToken {
    pub(crate) fn generate(mut random: impl FnMut() -> u128) -> Self {
        let id = InvitationId::from_random(random() as u64);
        let bits = [random(), random()];
        let text = format!("{id}.{:032x}{:032x}", bits[0], bits[1]);
        let pass = InvitationPass { invitation: id, token: hash(&text) };
        Self { text: Confidential(text), pass }
    }

    /// Returns a token's invitation id and hash, or `None` if it is malformed.
    pub(crate) fn parse(text: &str) -> Option<InvitationPass> {
        let (id, secret) = text.split_once('.')?;
        let is_secret = secret.len() == 64 && secret.bytes().all(|byte| byte.is_ascii_hexdigit());
        Some(InvitationPass { invitation: id.parse().ok().filter(|_| is_secret)?, token: hash(text) })
    }
}

fn hash(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_round_trips_and_differs_from_its_hash() {
        let generated = InvitationToken::generate(rand::random);
        assert_eq!(InvitationToken::parse(&generated.text.0), Some(generated.pass.clone()));
        assert!(!generated.text.0.contains(&generated.pass.token));
        for other in ["", "i-1", "i-1.", &generated.text.0[1..], "eyJh.eyJz.c2ln"] {
            assert_eq!(InvitationToken::parse(other), None, "{other}");
        }
    }
}
