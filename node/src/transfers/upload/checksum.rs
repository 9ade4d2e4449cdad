//! The tus checksum extension. A request body that does not match its checksum is discarded.

use aws_lc_rs::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256};
use microtome_proto::{
    Code, Problem,
    tus::{Algorithm, Checksum},
};

/// The checksum that a request declares for its body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DeclaredChecksum {
    Absent,
    /// Sent in a header.
    InHeader(Checksum),
    /// Sent in a trailer, so the algorithm is unknown until the body ends.
    InTrailer,
}

/// Running digests of the body, for every algorithm that may be needed.
pub(super) struct BodyDigests {
    sha: Vec<(Algorithm, Context)>,
    blake3: Option<Box<blake3::Hasher>>,
}

impl BodyDigests {
    pub(super) fn new(declared: &DeclaredChecksum) -> Self {
        let is_needed = |algorithm| match declared {
            DeclaredChecksum::Absent => false,
            DeclaredChecksum::InHeader(checksum) => checksum.algorithm == algorithm,
            DeclaredChecksum::InTrailer => true,
        };
        let sha = [(Algorithm::Sha1, &SHA1_FOR_LEGACY_USE_ONLY), (Algorithm::Sha256, &SHA256)];
        let sha = sha.into_iter().filter(|(algorithm, _)| is_needed(*algorithm));
        Self {
            sha: sha.map(|(algorithm, implementation)| (algorithm, Context::new(implementation))).collect(),
            blake3: is_needed(Algorithm::Blake3).then(Box::default),
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.sha.iter_mut().for_each(|(_, context)| context.update(bytes));
        if let Some(hasher) = &mut self.blake3 {
            hasher.update(bytes);
        }
    }

    /// Verifies the body against the header or trailer.
    ///
    /// # Errors
    /// `checksum_mismatch`, or `bad_request` if a declared trailer is missing.
    pub(super) fn check(self, declared: &DeclaredChecksum, trailer: Option<Checksum>) -> Result<(), Problem> {
        let checksum = match declared {
            DeclaredChecksum::Absent => return Ok(()),
            DeclaredChecksum::InHeader(checksum) => checksum.clone(),
            DeclaredChecksum::InTrailer => trailer.ok_or_else(|| {
                Problem::new(Code::BadRequest, "the trailer 'Upload-Checksum' was declared but not sent")
            })?,
        };
        let algorithm = checksum.algorithm;
        let found = self.digest(algorithm);
        if found.as_ref() == Some(&checksum.digest) {
            return Ok(());
        }
        let (found, expected) = (hex::encode(found.unwrap_or_default()), hex::encode(&checksum.digest));
        let name = algorithm.name();
        Err(Problem::new(
            Code::ChecksumMismatch,
            format!("the {name} checksum of the body is {found}, but {expected} was expected"),
        ))
    }

    fn digest(self, algorithm: Algorithm) -> Option<Vec<u8>> {
        if algorithm == Algorithm::Blake3 {
            return self.blake3.map(|hasher| hasher.finalize().as_bytes().to_vec());
        }
        let context = self.sha.into_iter().find(|(of, _)| *of == algorithm)?.1;
        Some(context.finish().as_ref().to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Digests of "abc": FIPS 180-4's examples, and BLAKE3's own.
    fn of_abc() -> Vec<Checksum> {
        let texts = [
            "sha1 qZk+NkcGgWq6PiVxeFDCbJzQ2J0=",
            "sha256 ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0=",
            "blake3 ZDezrDhGUTP/tjt1JzqNtUjFWEZdedsD/TWcbNW9nYU=",
        ];
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    fn checked(declared: &DeclaredChecksum, trailer: Option<Checksum>, pieces: &[&[u8]]) -> Option<Code> {
        let mut digests = BodyDigests::new(declared);
        pieces.iter().for_each(|piece| digests.update(piece));
        digests.check(declared, trailer).err().map(|problem| problem.code)
    }

    #[test]
    fn every_algorithm_detects_a_mismatch_in_header_and_trailer() {
        for checksum in of_abc() {
            let declared = DeclaredChecksum::InHeader(checksum.clone());
            assert_eq!(checked(&declared, None, &[b"a", b"", b"bc"]), None);
            assert_eq!(checked(&declared, None, &[b"abd"]), Some(Code::ChecksumMismatch));
            assert_eq!(checked(&DeclaredChecksum::InTrailer, Some(checksum.clone()), &[b"ab", b"c"]), None);
            assert_eq!(checked(&DeclaredChecksum::InTrailer, Some(checksum), &[b"ab"]), Some(Code::ChecksumMismatch));
        }
        assert_eq!(checked(&DeclaredChecksum::InTrailer, None, &[b"abc"]), Some(Code::BadRequest));
        assert_eq!(checked(&DeclaredChecksum::Absent, None, &[b"abc"]), None);
    }
}
