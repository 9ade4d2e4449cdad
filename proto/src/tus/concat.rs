//! Parses `Upload-Concat`, which marks an upload as a part or as the concatenation of parts.

use crate::{
    MaterialId,
    limits::{CONCAT_PARTS_MAX, UPLOAD_CONCAT_LEN_MAX},
};
use std::{collections::BTreeSet, str::FromStr};

/// Header value for a part.
pub const PARTIAL: &str = "partial";
/// Prefix of the list of part URLs.
const FINAL: &str = "final;";
/// Path before the id in an upload URL.
const PATH: &str = "/v1/uploads";

/// Whether a header value describes a concatenation.
pub fn is_final(text: &str) -> bool {
    text.trim_start().starts_with(FINAL)
}

/// Returns a header value without the queries of its addresses, so that their tickets are neither stored nor repeated.
pub fn without_queries(text: &str) -> String {
    let addresses = text.split([' ', '\t']).map(|address| address.split_once('?').map_or(address, |(path, _)| path));
    addresses.collect::<Vec<_>>().join(" ")
}

/// A parsed `Upload-Concat` header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Concat {
    /// A part.
    Partial,
    /// A concatenation of 1 to [`CONCAT_PARTS_MAX`] distinct parts, in order.
    Final(Vec<MaterialId>),
}

/// The header is malformed or exceeds a limit.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidConcat {
    /// It is longer than [`UPLOAD_CONCAT_LEN_MAX`].
    #[error("Upload-Concat is longer than {most} bytes", most = UPLOAD_CONCAT_LEN_MAX)]
    TooLong,
    /// It is neither `partial` nor `final`.
    #[error("Upload-Concat is neither 'partial' nor 'final;' followed by the URLs of the parts")]
    Kind,
    /// No part is named.
    #[error("Upload-Concat is 'final;' and names no part")]
    Empty,
    /// It names more than [`CONCAT_PARTS_MAX`] parts.
    #[error("Upload-Concat names {0} parts: at most {most} are allowed", most = CONCAT_PARTS_MAX)]
    TooMany(usize),
    /// An entry is not an upload URL.
    #[error("'{0}' in Upload-Concat is not an upload URL: use the value of the 'Location' header")]
    Address(String),
    /// A part is named twice.
    #[error("Upload-Concat names {0} twice")]
    Twice(MaterialId),
}

impl FromStr for Concat {
    type Err = InvalidConcat;

    fn from_str(text: &str) -> Result<Self, InvalidConcat> {
        let text = text.trim();
        if text.len() > UPLOAD_CONCAT_LEN_MAX {
            return Err(InvalidConcat::TooLong);
        }
        if text == PARTIAL {
            return Ok(Self::Partial);
        }
        let addresses = text.strip_prefix(FINAL).ok_or(InvalidConcat::Kind)?;
        let parts = addresses.split_ascii_whitespace().map(part).collect::<Result<Vec<_>, _>>()?;
        if parts.is_empty() {
            return Err(InvalidConcat::Empty);
        }
        if parts.len() > CONCAT_PARTS_MAX {
            return Err(InvalidConcat::TooMany(parts.len()));
        }
        let mut seen = BTreeSet::new();
        match parts.iter().find(|part| !seen.insert(*part)) {
            Some(twice) => Err(InvalidConcat::Twice(twice.clone())),
            None => Ok(Self::Final(parts)),
        }
    }
}

/// Extracts the id from an absolute or relative upload URL. The host is ignored, because ids are cluster-wide.
fn part(address: &str) -> Result<MaterialId, InvalidConcat> {
    let path = address.split(['?', '#']).next().unwrap_or_default();
    let id = path.rsplit_once('/').filter(|(before, _)| before.ends_with(PATH)).and_then(|(_, id)| id.parse().ok());
    id.ok_or_else(|| InvalidConcat::Address(path.chars().filter(|char| !char.is_control()).take(100).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tickets_of_parts_are_neither_kept_nor_quoted() {
        let text = "final;http://a/v1/uploads/m-a?token=x.y.z  /v1/uploads/m-b\t/v1/uploads/m-c?token=x";
        assert_eq!(without_queries(text), "final;http://a/v1/uploads/m-a  /v1/uploads/m-b /v1/uploads/m-c");
        let refusal = "final;/other/m-a?token=x.y.z".parse::<Concat>();
        assert_eq!(refusal, Err(InvalidConcat::Address("/other/m-a".to_owned())));
    }

    #[test]
    fn parts_are_named_by_absolute_and_relative_addresses() {
        let ids = |names: &[&str]| Concat::Final(names.iter().map(|name| name.parse().unwrap()).collect());
        assert_eq!("partial".parse(), Ok(Concat::Partial));
        let text = "final;http://10.0.0.1:7500/v1/uploads/m-a /v1/uploads/m-b  https://lab/x/v1/uploads/m-c?token=t";
        assert_eq!(text.parse(), Ok(ids(&["m-a", "m-b", "m-c"])));
        assert_eq!("final; /v1/uploads/m-a".parse(), Ok(ids(&["m-a"])));
        assert!(is_final(text) && !is_final("partial"));
    }

    #[test]
    fn malformed_and_oversized_headers_are_rejected() {
        let read = |text: &str| text.parse::<Concat>().unwrap_err();
        for text in ["", "Partial", "final", "partial;x"] {
            assert_eq!(read(text), InvalidConcat::Kind, "{text}");
        }
        assert_eq!(read("final; "), InvalidConcat::Empty);
        for address in ["m-a", "/v1/uploads/", "/v1/uploads/n-1", "/v1/materials/m-a", "http://a/v1/uploads/m-A"] {
            assert_eq!(read(&format!("final;{address}")), InvalidConcat::Address(address.to_owned()));
        }
        assert!(matches!(read("final;/v1/uploads/m-a http://b/v1/uploads/m-a"), InvalidConcat::Twice(_)));
        let many: Vec<_> = (0..=CONCAT_PARTS_MAX).map(|nth| format!("/v1/uploads/m-{nth}")).collect();
        assert_eq!(read(&format!("final;{}", many.join(" "))), InvalidConcat::TooMany(CONCAT_PARTS_MAX + 1));
        assert!(format!("final;{}", many[1..].join(" ")).parse::<Concat>().is_ok());
        assert_eq!(read(&"x".repeat(UPLOAD_CONCAT_LEN_MAX + 1)), InvalidConcat::TooLong);
    }
}
