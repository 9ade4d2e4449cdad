//! Keys as `age-keygen` writes them.

use super::invalid;
use aws_lc_rs::agreement::{PrivateKey, X25519};
use bech32::{Bech32, primitives::decode::CheckedHrpstring};
use microtome_proto::text;
use std::{
    fs::File,
    io::{self, Read as _},
    path::Path,
    str::FromStr,
};

const KEY_FILE_LEN_MAX: u64 = 64 << 10;

/// A public key, `age1…`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recipient(pub(super) [u8; 32]);

impl FromStr for Recipient {
    type Err = io::Error;

    fn from_str(text: &str) -> io::Result<Self> {
        decode(text.trim(), "age")
            .map(Self)
            .ok_or_else(|| invalid("expected a public key as 'age-keygen -y KEY_FILE' prints it: age1…"))
    }
}

impl Recipient {
    pub(super) fn of(key: &PrivateKey) -> io::Result<Self> {
        key.compute_public_key().map_err(io::Error::other)?.as_ref().try_into().map(Self).map_err(io::Error::other)
    }
}

/// The keys of a key file. The first encrypts, and all decrypt.
pub struct SecretKeys {
    pub(super) keys: Vec<PrivateKey>,
    pub(crate) recipient: Recipient,
    tag_key: [u8; 32],
}

impl SecretKeys {
    /// Reads a key file. Blocks.
    ///
    /// # Errors
    /// If it is unreadable, or has anything but keys and comments. The error quotes none of it.
    pub fn read(path: &Path) -> io::Result<Self> {
        let read = || {
            let mut bytes = Vec::new();
            File::open(path)?.take(KEY_FILE_LEN_MAX + 1).read_to_end(&mut bytes)?;
            let text = (bytes.len() as u64 <= KEY_FILE_LEN_MAX).then(|| text::decode(bytes).ok()).flatten();
            text.as_deref()
                .and_then(Self::parse)
                .ok_or_else(|| invalid("expected lines AGE-SECRET-KEY-1… as 'age-keygen' writes them, at most 64 KiB"))
        };
        read().map_err(|error| io::Error::other(format!("cannot read the key file {}: {error}", path.display())))
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        let secrets: Vec<_> = lines.map(|line| decode(line, "age-secret-key-")).collect::<Option<_>>()?;
        let keys: Vec<_> =
            secrets.iter().map(|secret| PrivateKey::from_private_key(&X25519, secret).ok()).collect::<Option<_>>()?;
        let tag_key = blake3::derive_key("microtome archive upload", secrets.first()?);
        Some(Self { recipient: Recipient::of(keys.first()?).ok()?, keys, tag_key })
    }

    /// Returns a hash that only the holder of the first key can compute.
    pub(crate) fn tag(&self, bytes: &[u8]) -> blake3::Hash {
        blake3::keyed_hash(&self.tag_key, bytes)
    }
}

fn decode(text: &str, prefix: &str) -> Option<[u8; 32]> {
    let checked = CheckedHrpstring::new::<Bech32>(text).ok().filter(|key| key.hrp().to_lowercase() == prefix)?;
    checked.byte_iter().collect::<Vec<_>>().try_into().ok()
}
