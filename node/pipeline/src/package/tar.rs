//! Reads tar archives.
//!
//! Headers are parsed here because the `tar` crate's iterator reads names of any length into memory.

use super::{PackageError, limits::LimitedReader, staging::Staging};
use std::{
    io::{self, Read},
    str,
};
use tar::{EntryType, Header};

const BLOCK: u64 = 512;
/// Maximum length of a name, link target or extended header, in bytes.
const HEADER_LEN_MAX: u64 = 64 << 10;
/// Maximum bytes of headers and padding per entry.
const ENTRY_OVERHEAD: u64 = 2 * BLOCK + HEADER_LEN_MAX;
/// Maximum padding after the end of the archive.
const TRAILING_PADDING: u64 = 1 << 20;

/// Values from extended headers, which apply to the next entry.
#[derive(Default)]
struct ExtendedHeader {
    name: Option<Vec<u8>>,
    target: Option<Vec<u8>>,
    size: Option<u64>,
}

/// Unpacks all of `archive`.
pub(super) fn read(archive: impl Read, staging: &mut Staging<'_>) -> Result<(), PackageError> {
    let limits = staging.limits();
    let left =
        limits.entries.saturating_mul(ENTRY_OVERHEAD).saturating_add(limits.bytes).saturating_add(TRAILING_PADDING);
    let mut archive = LimitedReader { inner: archive, left };
    let damaged = |error: io::Error| PackageError::Invalid(format!("{error}: the package is damaged or truncated"));
    let mut extended = ExtendedHeader::default();
    while let Some(header) = next_header(&mut archive).map_err(damaged)? {
        // Headers can be a decompression bomb too.
        staging.check(left - archive.left)?;
        let kind = header.entry_type();
        let name = extended.name.clone().unwrap_or_else(|| header.path_bytes().into_owned());
        let refuse = |reason: String| PackageError::entry(&String::from_utf8_lossy(&name), reason);
        let mut size = header.entry_size().map_err(|error| refuse(error.to_string()))?;
        let is_extension = matches!(
            kind,
            EntryType::GNULongName | EntryType::GNULongLink | EntryType::XHeader | EntryType::XGlobalHeader
        );
        if is_extension {
            if size > HEADER_LEN_MAX {
                return Err(refuse("its extended header is too long".to_owned()));
            }
            let mut text = Vec::new();
            (&mut archive).take(size).read_to_end(&mut text).map_err(damaged)?;
            match kind {
                EntryType::GNULongName => extended.name = Some(until_zero(text)),
                EntryType::GNULongLink => extended.target = Some(until_zero(text)),
                EntryType::XHeader => extended.parse_pax(&text).map_err(refuse)?,
                _ => {}
            }
            skip(&mut archive, size.next_multiple_of(BLOCK) - size).map_err(damaged)?;
            continue;
        }
        let ExtendedHeader { target, size: extended_size, .. } = std::mem::take(&mut extended);
        size = extended_size.unwrap_or(size);
        let target = target.or_else(|| header.link_name_bytes().map(|name| name.into_owned())).unwrap_or_default();
        let mode = header.mode().map_err(|error| refuse(error.to_string()))?;
        let mut bytes = (&mut archive).take(size);
        match kind {
            EntryType::Regular | EntryType::Continuous if name.ends_with(b"/") => staging.folder(&name)?,
            EntryType::Regular | EntryType::Continuous => {
                staging.file(&name, mode, &mut bytes)?;
            }
            EntryType::Directory => staging.folder(&name)?,
            EntryType::Symlink => staging.symlink(&name, &target)?,
            EntryType::Link => staging.hard_link(&name, &target)?,
            EntryType::GNUSparse => return Err(refuse("sparse files are not supported".to_owned())),
            _ => return Err(refuse("it is neither a file nor a folder nor a link".to_owned())),
        }
        // Skip the padding and the contents of ignored entries.
        let rest = bytes.limit().saturating_add(size.wrapping_neg() % BLOCK);
        skip(&mut archive, rest).map_err(damaged)?;
    }
    // Read to the end so that the decompressor verifies its checksum.
    io::copy(&mut archive.take(TRAILING_PADDING), &mut io::sink()).map(drop).map_err(damaged)
}

/// Reads the next header. Returns `None` at the block of zeros that ends the archive.
fn next_header(archive: &mut impl Read) -> io::Result<Option<Header>> {
    let mut header = Header::new_old();
    archive.read_exact(header.as_mut_bytes())?;
    let bytes = header.as_bytes();
    if bytes.iter().all(|byte| *byte == 0) {
        return Ok(None);
    }
    // The checksum field itself counts as eight spaces.
    let sum = bytes.iter().enumerate().map(|(at, byte)| if (148..156).contains(&at) { 32 } else { u32::from(*byte) });
    if header.cksum()? == sum.sum::<u32>() {
        Ok(Some(header))
    } else {
        Err(io::Error::other("header checksum mismatch"))
    }
}

fn skip(archive: &mut impl Read, len: u64) -> io::Result<()> {
    match io::copy(&mut archive.take(len), &mut io::sink())? {
        read if read == len => Ok(()),
        _ => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

fn until_zero(mut text: Vec<u8>) -> Vec<u8> {
    text.truncate(text.iter().position(|byte| *byte == 0).unwrap_or(text.len()));
    text
}

impl ExtendedHeader {
    /// Parses newline-terminated `LENGTH KEY=VALUE` records (POSIX pax interchange format).
    fn parse_pax(&mut self, mut records: &[u8]) -> Result<(), String> {
        while !records.is_empty() {
            let (key, value, rest) = record(records).ok_or("its extended header is damaged")?;
            match key {
                b"path" => self.name = Some(value.to_owned()),
                b"linkpath" => self.target = Some(value.to_owned()),
                b"size" => {
                    let size = str::from_utf8(value).ok().and_then(|size| size.parse().ok());
                    self.size = Some(size.ok_or("its size is not a number")?);
                }
                key if key.starts_with(b"GNU.sparse.") => return Err("sparse files are not supported".to_owned()),
                _ => {}
            }
            records = rest;
        }
        Ok(())
    }
}

/// Returns the first record's key and value, and the remaining bytes.
fn record(records: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let digits = records.iter().position(|byte| *byte == b' ')?;
    let len: usize = str::from_utf8(records.get(..digits)?).ok()?.parse().ok()?;
    let (record, rest) = records.split_at_checked(len)?;
    let record = record.get(digits + 1..)?.strip_suffix(b"\n")?;
    let equals = record.iter().position(|byte| *byte == b'=')?;
    Some((record.get(..equals)?, record.get(equals + 1..)?, rest))
}
