//! Presents files as an uncompressed ZIP64 archive without writing it (PKWARE's APPNOTE 6.3).
//!
//! Checksums follow the data, so a sequential reader causes only one pass over the files. The archive has no times or
//! owners, so the same files always give the same bytes.

use crate::ReadAt;
use flate2::Crc;
use std::{
    io,
    sync::{Arc, Mutex, OnceLock, PoisonError},
};

/// Version 4.5, flags for UTF-8 names and for checksums after the data, no compression, midnight of 1980-01-01.
const COMMON_FIELDS: [u8; 10] = [45, 0, 0x08, 0x08, 0, 0, 0, 0, 0x21, 0];
/// Says that a value is in the ZIP64 fields.
const SEE_ZIP64: [u8; 4] = [0xff; 4];
const UNIX_FILE_MODE: u32 = 0o100_644 << 16;
const DESCRIPTOR_LEN: u64 = 24;
const CHUNK_LEN: u64 = 1 << 20;

/// A ZIP archive whose bytes are produced from its files when they are read.
pub struct ZipOfFiles {
    members: Vec<Member>,
    directory_at: u64,
    directory: OnceLock<Vec<u8>>,
    len: u64,
    has_checksums: bool,
}

struct Member {
    path: String,
    file: Arc<dyn ReadAt>,
    header: Vec<u8>,
    header_at: u64,
    /// The checksum of the file's first bytes, and their number.
    checksum: Mutex<(Crc, u64)>,
    /// Stands in if checksums are not computed.
    known_checksum: u32,
}

impl ZipOfFiles {
    /// Takes the files with their paths in the archive, which must be shorter than 64 KiB.
    pub fn new(files: Vec<(String, Arc<dyn ReadAt>)>) -> Self {
        let (mut members, mut at) = (Vec::new(), 0);
        for (path, file) in files {
            let path_len = (path.len() as u16).to_le_bytes();
            let (before, after): (&[u8], &[u8]) = (&[0; 4], &[1, 0, 16, 0]);
            let header = [
                b"PK\x03\x04",
                &COMMON_FIELDS[..],
                before,
                &SEE_ZIP64,
                &SEE_ZIP64,
                &path_len,
                &[20, 0],
                path.as_bytes(),
                after,
                &[0; 16],
            ];
            let member = Member {
                header: header.concat(),
                path,
                file,
                header_at: at,
                checksum: Mutex::default(),
                known_checksum: 0,
            };
            at = member.descriptor_at() + DESCRIPTOR_LEN;
            members.push(member);
        }
        let mut zip = Self { members, directory_at: at, directory: OnceLock::new(), len: 0, has_checksums: false };
        zip.len = at + zip.directory().map_or(0, |directory| directory.len() as u64);
        Self { has_checksums: true, ..zip }
    }

    /// Sets all checksums to 0. That is enough to open the slide, and spares reading the files whole.
    #[must_use]
    pub fn without_checksums(self) -> Self {
        Self { has_checksums: false, directory: OnceLock::new(), ..self }
    }

    /// Returns the checksum of each file. This is quick after the archive has been read.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn checksums(&self) -> io::Result<Vec<u32>> {
        self.members.iter().map(Member::finish_checksum).collect()
    }

    /// Takes the [`checksums`](Self::checksums) of the same files, so that any part can be read without the others.
    #[must_use]
    pub fn with_checksums(mut self, checksums: &[u32]) -> Self {
        self.members.iter_mut().zip(checksums).for_each(|(member, checksum)| member.known_checksum = *checksum);
        self.without_checksums()
    }

    /// Returns a member's checksum and its two equal sizes, as the descriptor has them.
    fn checksum_and_sizes(&self, member: &Member) -> io::Result<([u8; 4], Vec<u8>)> {
        let checksum = if self.has_checksums { member.finish_checksum()? } else { member.known_checksum };
        Ok((checksum.to_le_bytes(), member.file.len().to_le_bytes().repeat(2)))
    }

    /// Returns the central directory and the end records.
    fn directory(&self) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        for member in &self.members {
            let (checksum, sizes) = self.checksum_and_sizes(member)?;
            let path_len = (member.path.len() as u16).to_le_bytes();
            out.extend(
                [b"PK\x01\x02\x2d\x03", &COMMON_FIELDS[..], &checksum, &SEE_ZIP64, &SEE_ZIP64, &path_len].concat(),
            );
            // The length of the ZIP64 fields; no comment, disk number or text flag.
            out.extend([&[28, 0, 0, 0, 0, 0, 0, 0][..], &UNIX_FILE_MODE.to_le_bytes(), &SEE_ZIP64].concat());
            out.extend([member.path.as_bytes(), &[1, 0, 24, 0], &sizes, &member.header_at.to_le_bytes()].concat());
        }
        let (count, len) = (self.members.len() as u64, out.len() as u64);
        out.extend([&b"PK\x06\x06"[..], &44u64.to_le_bytes(), &[45, 3, 45, 0], &[0; 8]].concat());
        out.extend([count, count, len, self.directory_at].into_iter().flat_map(u64::to_le_bytes));
        out.extend(
            [&b"PK\x06\x07\0\0\0\0"[..], &(self.directory_at + len).to_le_bytes(), &1u32.to_le_bytes()].concat(),
        );
        out.extend([&b"PK\x05\x06\0\0\0\0"[..], &[0xff; 12], &[0; 2]].concat());
        Ok(out)
    }

    /// Reads up to the end of the header, file, descriptor or directory that `offset` is in. Returns the length.
    fn read_part(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut copy = |part: &[u8], part_at: u64| {
            let rest = &part[(offset - part_at) as usize..];
            let len = rest.len().min(buf.len());
            buf[..len].copy_from_slice(&rest[..len]);
            Ok(len)
        };
        if offset >= self.directory_at {
            let directory = match self.directory.get() {
                Some(directory) => directory,
                None => self.directory().map(|directory| self.directory.get_or_init(|| directory))?,
            };
            return copy(directory, self.directory_at);
        }
        let member = &self.members[self.members.partition_point(|member| member.header_at <= offset) - 1];
        if offset < member.data_at() {
            return copy(&member.header, member.header_at);
        }
        if offset >= member.descriptor_at() {
            let (checksum, sizes) = self.checksum_and_sizes(member)?;
            return copy(&[&b"PK\x07\x08"[..], &checksum, &sizes].concat(), member.descriptor_at());
        }
        let (at, len) = (offset - member.data_at(), (member.descriptor_at() - offset).min(buf.len() as u64) as usize);
        member.file.read_exact_at(&mut buf[..len], at)?;
        if self.has_checksums {
            member.add_to_checksum(&buf[..len], at);
        }
        Ok(len)
    }
}

impl Member {
    fn data_at(&self) -> u64 {
        self.header_at + self.header.len() as u64
    }

    fn descriptor_at(&self) -> u64 {
        self.data_at() + self.file.len()
    }

    fn add_to_checksum(&self, bytes: &[u8], at: u64) {
        let (checksum, done) = &mut *self.checksum.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(new) = done.checked_sub(at).and_then(|known| bytes.get(known as usize..)) {
            checksum.update(new);
            *done += new.len() as u64;
        }
    }

    /// Reads what the checksum lacks, which is the case after a resumed upload.
    fn finish_checksum(&self) -> io::Result<u32> {
        let (checksum, done) = &mut *self.checksum.lock().unwrap_or_else(PoisonError::into_inner);
        let mut chunk = Vec::new();
        while *done < self.file.len() {
            chunk.resize((self.file.len() - *done).min(CHUNK_LEN) as usize, 0);
            self.file.read_exact_at(&mut chunk, *done)?;
            checksum.update(&chunk);
            *done += chunk.len() as u64;
        }
        Ok(checksum.sum())
    }
}

impl ReadAt for ZipOfFiles {
    fn len(&self) -> u64 {
        self.len
    }

    fn read_exact_at(&self, mut buf: &mut [u8], mut offset: u64) -> io::Result<()> {
        if offset.checked_add(buf.len() as u64).is_none_or(|end| end > self.len) {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        while !buf.is_empty() {
            let len = self.read_part(buf, offset)?;
            (buf, offset) = (&mut buf[len..], offset + len as u64);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Cursor, Read as _};

    #[test]
    fn another_reader_finds_the_files_and_their_checksums_in_any_order_of_reads() {
        let files = [
            ("a.mrxs", b"preview".to_vec()),
            ("a/leer ä", Vec::new()),
            ("a/b", (0..=255).cycle().take(3000).collect()),
        ];
        let zip = || {
            ZipOfFiles::new(
                files.iter().map(|(path, bytes)| ((*path).to_owned(), Arc::new(bytes.clone()) as _)).collect(),
            )
        };
        let (mut forwards, mut backwards) = (vec![0; zip().len() as usize], vec![0; zip().len() as usize]);
        let (first, second) = (zip(), zip());
        for (index, chunk) in forwards.chunks_mut(7).enumerate() {
            first.read_exact_at(chunk, index as u64 * 7).unwrap();
        }
        for (index, chunk) in backwards.chunks_mut(100).enumerate().rev() {
            second.read_exact_at(chunk, index as u64 * 100).unwrap();
        }
        assert_eq!(forwards, backwards);
        assert!(first.read_exact_at(&mut [0; 2], first.len() - 1).is_err());
        let mut archive = zip::ZipArchive::new(Cursor::new(forwards)).unwrap();
        for (path, bytes) in &files {
            let mut read = Vec::new();
            archive.by_name(path).unwrap().read_to_end(&mut read).unwrap();
            assert_eq!(&read, bytes);
        }
    }
}
