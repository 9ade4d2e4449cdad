//! Encrypts and decrypts the chunks of a file, as a stream or by ranges.

use super::invalid;
use aws_lc_rs::aead::{Aad, LessSafeKey, Nonce};
use std::{
    io::{self, Read, Write},
    ops::Range,
};

const CHUNK_LEN: u64 = 64 << 10;
const TAG_LEN: u64 = 16;
const SEALED_CHUNK_LEN: u64 = CHUNK_LEN + TAG_LEN;

/// The header and key of one file. It must never encrypt other contents.
pub struct FileCipher {
    pub(super) header: Vec<u8>,
    pub(super) key: LessSafeKey,
}

impl FileCipher {
    pub(crate) fn header(&self) -> &[u8] {
        &self.header
    }

    /// Writes the whole file for `len` bytes of contents.
    ///
    /// # Errors
    /// Those of the reader and the writer.
    pub fn encrypt(&self, from: impl Read, len: u64, mut to: impl Write) -> io::Result<()> {
        to.write_all(&self.header)?;
        self.encrypt_chunks(from, &(0..len), len, to)
    }

    /// Writes the contents of a whole file of `sealed_len` bytes.
    ///
    /// # Errors
    /// `InvalidData` if the file is damaged or truncated.
    pub fn decrypt(&self, mut from: impl Read, sealed_len: u64, to: impl Write) -> io::Result<()> {
        let (len, mut header) = (self.plain_len(sealed_len)?, vec![0; self.header.len()]);
        from.read_exact(&mut header)?;
        if header != self.header {
            return Err(invalid("its age header is damaged"));
        }
        self.decrypt_range(from, &(0..len), len, to)
    }

    pub(crate) fn sealed_len(&self, len: u64) -> u64 {
        self.header.len() as u64 + len + chunks(&(0..len)).end * TAG_LEN
    }

    pub(crate) fn plain_len(&self, sealed_len: u64) -> io::Result<u64> {
        let payload = sealed_len.saturating_sub(self.header.len() as u64);
        let len = payload.saturating_sub(payload.div_ceil(SEALED_CHUNK_LEN) * TAG_LEN);
        if self.sealed_len(len) == sealed_len { Ok(len) } else { Err(invalid("it is truncated")) }
    }

    /// Returns the bytes of the file that are needed to decrypt a range of contents of `len` bytes.
    pub(crate) fn sealed_range(&self, plain: &Range<u64>, len: u64) -> Range<u64> {
        let offset = |chunk| self.header.len() as u64 + chunk * SEALED_CHUNK_LEN;
        offset(chunks(plain).start)..self.sealed_len(len).min(offset(chunks(plain).end))
    }

    /// Returns the contents that are needed to make a range of the file.
    pub(crate) fn plain_range(&self, sealed: &Range<u64>, len: u64) -> Range<u64> {
        let [start, end] = [sealed.start, sealed.end].map(|at| at.saturating_sub(self.header.len() as u64));
        start / SEALED_CHUNK_LEN * CHUNK_LEN..len.min(end.div_ceil(SEALED_CHUNK_LEN).max(1) * CHUNK_LEN)
    }

    /// Makes a range of the file from the bytes of [`Self::plain_range`].
    pub(crate) fn encrypt_range(&self, from: &[u8], sealed: &Range<u64>, len: u64) -> io::Result<Vec<u8>> {
        let plain = self.plain_range(sealed, len);
        let (mut bytes, start) = if plain.start == 0 {
            (self.header.clone(), 0)
        } else {
            (Vec::new(), self.sealed_range(&plain, len).start)
        };
        self.encrypt_chunks(from, &plain, len, &mut bytes)?;
        bytes.truncate((sealed.end - start) as usize);
        bytes.drain(..(sealed.start - start) as usize);
        Ok(bytes)
    }

    fn encrypt_chunks(&self, mut from: impl Read, plain: &Range<u64>, len: u64, mut to: impl Write) -> io::Result<()> {
        let mut chunk = Vec::new();
        for index in chunks(plain) {
            chunk.resize(CHUNK_LEN.min(len - index * CHUNK_LEN) as usize, 0);
            from.read_exact(&mut chunk)?;
            self.key.seal_in_place_append_tag(nonce(index, len), Aad::empty(), &mut chunk).map_err(io::Error::other)?;
            to.write_all(&chunk)?;
        }
        Ok(())
    }

    /// Writes a range of the contents, from the bytes of [`Self::sealed_range`].
    pub(crate) fn decrypt_range(
        &self,
        mut from: impl Read,
        plain: &Range<u64>,
        len: u64,
        mut to: impl Write,
    ) -> io::Result<()> {
        let mut chunk = Vec::new();
        for index in chunks(plain) {
            let start = index * CHUNK_LEN;
            chunk.resize((CHUNK_LEN.min(len - start) + TAG_LEN) as usize, 0);
            from.read_exact(&mut chunk)?;
            let opened = self.key.open_in_place(nonce(index, len), Aad::empty(), &mut chunk);
            let opened = opened.map_err(|_| invalid(&format!("it is damaged or truncated after {start} bytes")))?;
            to.write_all(
                &opened[plain.start.saturating_sub(start) as usize..CHUNK_LEN.min(plain.end - start) as usize],
            )?;
        }
        Ok(())
    }
}

/// An empty file has one chunk.
fn chunks(plain: &Range<u64>) -> Range<u64> {
    plain.start / CHUNK_LEN..plain.end.div_ceil(CHUNK_LEN).max(1)
}

/// The chunk's number, and whether it is the last.
fn nonce(index: u64, len: u64) -> Nonce {
    let mut nonce = [0; 12];
    nonce[3..11].copy_from_slice(&index.to_be_bytes());
    nonce[11] = u8::from((index + 1) * CHUNK_LEN >= len);
    Nonce::assume_unique_for_key(nonce)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::archive::age::{Recipient, SecretKeys};

    fn keys(byte: u8) -> SecretKeys {
        let prefix = bech32::Hrp::parse("age-secret-key-").unwrap();
        let key = bech32::encode_upper::<bech32::Bech32>(prefix, &[byte; 32]).unwrap();
        SecretKeys::parse(&format!("# a comment\r\n\r\n{key}\r\n")).unwrap()
    }

    fn encrypted(plain: &[u8]) -> (FileCipher, Vec<u8>) {
        let (cipher, mut sealed) = (FileCipher::create(&[keys(1).recipient, keys(2).recipient]).unwrap(), Vec::new());
        cipher.encrypt(plain, plain.len() as u64, &mut sealed).unwrap();
        (cipher, sealed)
    }

    fn slice<'a>(bytes: &'a [u8], range: &Range<u64>) -> &'a [u8] {
        &bytes[range.start as usize..range.end as usize]
    }

    #[test]
    fn ranges_agree_with_the_whole_file() {
        let pieces = |len: u64| (0..len).step_by(30_000).map(move |at| at..len.min(at + 70_000));
        for len in [0, 1, CHUNK_LEN - 1, CHUNK_LEN, CHUNK_LEN + 1, 3 * CHUNK_LEN] {
            let plain: Vec<_> = (0..len).map(|at| (at % 251) as u8).collect();
            let (cipher, sealed) = encrypted(&plain);
            let end = sealed.len() as u64;
            assert_eq!(cipher.plain_len(end).unwrap(), len);
            for range in pieces(end).chain([0..1, end - 1..end]) {
                let made = cipher.encrypt_range(slice(&plain, &cipher.plain_range(&range, len)), &range, len);
                assert!(made.unwrap() == slice(&sealed, &range), "{range:?} of {len}");
            }
            for range in pieces(len) {
                let mut read = Vec::new();
                cipher
                    .decrypt_range(slice(&sealed, &cipher.sealed_range(&range, len)), &range, len, &mut read)
                    .unwrap();
                assert!(read == slice(&plain, &range), "{range:?} of {len}");
            }
        }
    }

    #[test]
    fn every_changed_or_missing_byte_and_a_wrong_key_are_noticed() {
        let opens = |sealed: &[u8], key| {
            FileCipher::open(sealed, &keys(key))
                .and_then(|cipher| cipher.decrypt(sealed, sealed.len() as u64, io::sink()))
                .is_ok()
        };
        let (_, sealed) = encrypted(b"a name");
        assert_eq!([1, 2, 3].map(|key| opens(&sealed, key)), [true, true, false]);
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert!(!opens(&changed, 2) && !opens(&sealed[..at], 2), "{at}");
        }
        let (_, sealed) = encrypted(&vec![0; 2 * CHUNK_LEN as usize]);
        assert!(!opens(&sealed[..sealed.len() - SEALED_CHUNK_LEN as usize], 1));
        assert!(FileCipher::create(&[Recipient([0; 32])]).is_err());
    }
}
