//! The [age](https://age-encryption.org/v1) file format with X25519 keys, for archives and backups.
//!
//! A file is a header, and chunks of 64 KiB that are each encrypted and authenticated on their own. An upload that
//! resumes has to encrypt from the middle of a file, which the `age` crate does not offer. The cryptography is AWS-LC's.

mod header;
mod keys;
mod payload;

pub use header::{HEADER_LEN_MAX, MAGIC, RECIPIENTS_MAX};
pub use keys::{Recipient, SecretKeys};
pub use payload::FileCipher;

use std::io;

fn invalid(message: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}
