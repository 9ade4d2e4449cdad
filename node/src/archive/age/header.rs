//! The header, which has the file's random key, encrypted for each recipient.

use super::{FileCipher, Recipient, SecretKeys, invalid};
use aws_lc_rs::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce},
    agreement::{PrivateKey, UnparsedPublicKey, X25519, agree},
    error::Unspecified,
    hkdf::{HKDF_SHA256, Salt},
    hmac,
};
use base64::{Engine as _, engine::general_purpose::STANDARD_NO_PAD};
use std::io;

/// The first line of every file.
pub const MAGIC: &str = "age-encryption.org/v1\n";
/// Bytes at the start of a file in which its header must end.
pub const HEADER_LEN_MAX: u64 = 16 << 10;
/// Maximum recipients of a new file.
pub const RECIPIENTS_MAX: usize = 100;
const STANZA_START: &str = "-> X25519 ";
/// In Base64.
const MAC_LEN: usize = 43;
const NONCE_LEN: usize = 16;

impl FileCipher {
    /// Makes the header and key of a new file.
    ///
    /// # Errors
    /// If there are no or too many recipients, or one is not a usable key.
    pub fn create(recipients: &[Recipient]) -> io::Result<Self> {
        if !(1..=RECIPIENTS_MAX).contains(&recipients.len()) {
            return Err(invalid(&format!("a file is encrypted to between 1 and {RECIPIENTS_MAX} public keys")));
        }
        create(recipients).map_err(|_| invalid("a public key is not usable: make one with 'age-keygen'"))
    }

    /// Reads the header at the start of a file.
    ///
    /// # Errors
    /// `InvalidData` if it is damaged, and `PermissionDenied` if no key fits.
    pub fn open(start: &[u8], keys: &SecretKeys) -> io::Result<Self> {
        let damaged = || invalid("its age header is damaged");
        let signed_len = start.windows(5).position(|window| window == b"\n--- ").ok_or_else(damaged)? + 4;
        let header = start.get(..signed_len + 1 + MAC_LEN + 1 + NONCE_LEN).ok_or_else(damaged)?;
        let (text, nonce) = header.split_at(header.len() - NONCE_LEN);
        let text = str::from_utf8(text).ok().filter(|text| text.starts_with(MAGIC));
        let (signed, mac) = text.and_then(|text| text.strip_suffix('\n')).ok_or_else(damaged)?.split_at(signed_len);
        let file_key = signed.lines().zip(signed.lines().skip(1)).find_map(|(line, body)| {
            let share = line.strip_prefix(STANZA_START)?;
            keys.keys.iter().find_map(|key| unwrap_file_key(key, share, body))
        });
        let file_key = file_key
            .ok_or_else(|| io::Error::new(io::ErrorKind::PermissionDenied, "no key in the key file opens it"))?;
        let mac = STANDARD_NO_PAD.decode(&mac[1..]).map_err(|_| damaged())?;
        mac_key(&file_key).and_then(|key| hmac::verify(&key, signed.as_bytes(), &mac)).map_err(|_| damaged())?;
        Ok(Self { header: header.to_vec(), key: derive(&file_key, nonce, b"payload").map_err(|_| damaged())? })
    }
}

fn create(recipients: &[Recipient]) -> Result<FileCipher, Unspecified> {
    let (mut file_key, mut nonce) = ([0; 16], [0; NONCE_LEN]);
    aws_lc_rs::rand::fill(&mut file_key)?;
    aws_lc_rs::rand::fill(&mut nonce)?;
    let mut text = MAGIC.to_owned();
    for Recipient(recipient) in recipients {
        let ephemeral = PrivateKey::generate(&X25519)?;
        let (share, mut body) = (ephemeral.compute_public_key()?, file_key.to_vec());
        let key = wrapping_key(&ephemeral, recipient, [share.as_ref(), recipient])?;
        key.seal_in_place_append_tag(Nonce::assume_unique_for_key([0; 12]), Aad::empty(), &mut body)?;
        text += &format!("{STANZA_START}{}\n{}\n", STANDARD_NO_PAD.encode(share), STANDARD_NO_PAD.encode(body));
    }
    text += "---";
    let mac = STANDARD_NO_PAD.encode(hmac::sign(&mac_key(&file_key)?, text.as_bytes()));
    let header = [format!("{text} {mac}\n").as_bytes(), &nonce].concat();
    Ok(FileCipher { header, key: derive(&file_key, &nonce, b"payload")? })
}

fn unwrap_file_key(key: &PrivateKey, share: &str, body: &str) -> Option<[u8; 16]> {
    let decode = |text| <[u8; 32]>::try_from(STANDARD_NO_PAD.decode(text).ok()?).ok();
    let (share, mut body) = (decode(share)?, decode(body)?);
    let key = wrapping_key(key, &share, [&share, &Recipient::of(key).ok()?.0]).ok()?;
    key.open_in_place(Nonce::assume_unique_for_key([0; 12]), Aad::empty(), &mut body).ok()?.try_into().ok()
}

/// The library rejects a shared secret of zeros, as the format requires.
fn wrapping_key(own: &PrivateKey, other: &[u8], salt: [&[u8]; 2]) -> Result<LessSafeKey, Unspecified> {
    agree(own, UnparsedPublicKey::new(&X25519, other), Unspecified, |shared| {
        derive(shared, &salt.concat(), b"age-encryption.org/v1/X25519")
    })
}

fn derive(secret: &[u8], salt: &[u8], label: &[u8]) -> Result<LessSafeKey, Unspecified> {
    Ok(LessSafeKey::new(Salt::new(HKDF_SHA256, salt).extract(secret).expand(&[label], &CHACHA20_POLY1305)?.into()))
}

fn mac_key(file_key: &[u8]) -> Result<hmac::Key, Unspecified> {
    Ok(Salt::new(HKDF_SHA256, &[]).extract(file_key).expand(&[b"header"], hmac::HMAC_SHA256)?.into())
}
