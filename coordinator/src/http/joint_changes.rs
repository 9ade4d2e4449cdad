//! Lets one request change all that it names or nothing, and only the version that its sender has seen.

use crate::{
    core::data::{
        commands::{command::Command, edited::Edited},
        records::actor::Actor,
    },
    http::{App, validate::bad_request},
};
use axum::{
    extract::FromRequestParts,
    http::{HeaderMap, HeaderValue, header, request::Parts},
};
use microtome_proto::Problem;

/// Number of versions in one `If-Match`.
const VERSIONS_MAX: usize = 16;

/// A record with its version in `ETag`.
pub(crate) type Versioned<T> = (HeaderMap, axum::Json<T>);

/// Extractor for the versions in `If-Match`. `None` if any version will do.
#[derive(Default)]
pub(crate) struct Seen(Option<Vec<String>>);

impl<S: Sync> FromRequestParts<S> for Seen {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let Some(value) = parts.headers.get(header::IF_MATCH) else { return Ok(Self(None)) };
        let text = String::from_utf8_lossy(value.as_bytes());
        if text.trim() == "*" {
            return Ok(Self(None));
        }
        // A proxy that compresses a response makes its tag weak.
        let versions: Vec<_> =
            text.split(',').map(|tag| tag.trim().trim_start_matches("W/").trim_matches('"').to_owned()).collect();
        if versions.len() > VERSIONS_MAX {
            return Err(bad_request(format!("If-Match has more than {VERSIONS_MAX} tags")));
        }
        Ok(Self(Some(versions)))
    }
}

impl App {
    /// Returns the `ETag` of a record. Call this before reading the record, so that a change in between is a clash.
    pub(crate) fn version_header(&self, of: &Edited) -> Result<HeaderMap, Problem> {
        let version = self.read_state(|view| of.version(view))?;
        let tag = HeaderValue::from_str(&format!("\"{version}\""));
        Ok(tag.into_iter().map(|tag| (header::ETAG, tag)).collect())
    }

    /// Like [`Self::propose_together`], unless somebody has changed the record since the sender has seen it.
    pub(crate) async fn propose_edit(
        &self,
        by: Option<Actor>,
        of: Edited,
        Seen(seen): Seen,
        mut commands: Vec<Command>,
    ) -> Result<(), Problem> {
        if let Some(seen) = seen {
            commands.insert(0, Command::RequireVersion { of, seen });
        }
        self.propose_together(by, commands).await
    }

    pub(crate) async fn propose_together(&self, by: Option<Actor>, mut commands: Vec<Command>) -> Result<(), Problem> {
        let command = if commands.len() > 1 { Some(Command::Together { commands }) } else { commands.pop() };
        if let Some(command) = command {
            self.group.propose_by(by, command).await?.into_result()?;
        }
        Ok(())
    }
}
