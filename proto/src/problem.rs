//! API errors: RFC 9457 `application/problem+json` with a stable `code`, a description and a remedy.

use axum_core::{
    body::Body,
    response::{IntoResponse, Response},
};
use http::{HeaderValue, StatusCode, header};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

macro_rules! codes {
    ($($(#[doc = $cause:literal])+ $name:ident = $text:literal, $status:literal, $title:literal, $way_out:literal;)*) => {
        /// All error codes that a caller can receive. Their strings never change.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
        pub enum Code {
            $($(#[doc = $cause])+ #[serde(rename = $text)] $name,)*
        }

        impl Code {
            /// All codes.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The stable text.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$name => $text),* }
            }

            /// The HTTP status that goes with it.
            pub const fn status(self) -> u16 {
                match self { $(Self::$name => $status),* }
            }

            /// A short title.
            pub const fn title(self) -> &'static str {
                match self { $(Self::$name => $title),* }
            }

            /// When it happens.
            pub const fn cause(self) -> &'static str {
                match self { $(Self::$name => concat!($($cause),+).trim_ascii()),* }
            }

            /// The recommended action.
            pub const fn way_out(self) -> &'static str {
                match self { $(Self::$name => $way_out),* }
            }
        }
    };
}

codes! {
    /// The request's path, query, header or body is malformed.
    BadRequest = "bad_request", 400, "The request is invalid",
        "Correct this and try again.";
    /// The token is missing or invalid.
    Unauthorized = "unauthorized", 401, "A valid token is needed",
        "Get a token with 'microtome login' or 'microtome cluster token', and send it as 'Authorization: Bearer …' or '?token=…'.";
    /// The token is past its expiry time.
    TokenExpired = "token_expired", 401, "The token has expired",
        "Get a new one from 'microtome login', POST /v1/login/refresh, 'microtome cluster token' or your identity provider.";
    /// The password is wrong, or the user is unknown or disabled. The response does not reveal which.
    WrongLogin = "wrong_login", 401, "Name or password is wrong",
        "Check both. If they are correct, ask an administrator whether the account exists and is enabled.";
    /// A ticket is past its expiry time.
    MaterialTokenExpired = "material_token_expired", 403, "The ticket has expired",
        "Get a new one with POST /v1/materials/{id}/tokens. If that is rejected, you no longer have access to the \
         material.";
    /// The token is valid, but lacks the required permission.
    Forbidden = "forbidden", 403, "The token does not allow this",
        "Ask an administrator for the right, or use a login or token that has it.";
    /// The token was revoked, or its session has ended.
    TokenRevoked = "token_revoked", 403, "The token has been revoked",
        "Log in again. If that fails, ask an administrator.";
    /// An internal request arrived unencrypted, and this server requires TLS.
    EncryptionNeeded = "encryption_needed", 403, "Requests between servers require TLS",
        "Set the same secret and the same 'between_servers' under [tls] on every server. During an upgrade, use \
         'off' and then 'prefer'.";
    /// Data was sent to an upload that is concatenated from parts.
    FinalUpload = "final_upload", 403, "A concatenated upload accepts no data",
        "Send the data to its parts before concatenating them.";
    /// The token is valid, but its claims give it no role in this cluster.
    NoRights = "no_rights", 403, "The token gives no rights here",
        "Use a token that names a space ('goup_path' or 'space') to upload to, or configure administrators under \
         [auth] in cluster.toml.";
    /// The resource does not exist.
    NotFound = "not_found", 404, "Not found",
        "Check the name, id or URL.";
    /// The requested tile, level or associated image does not exist in the slide.
    OutsideSlide = "outside_slide", 404, "The slide has no such tile, level or image",
        "See /v1/materials/{id}/slide for its levels, tile grids and associated images.";
    /// The slide carries no ICC profile.
    NoIccProfile = "no_icc_profile", 404, "The slide has no ICC profile",
        "Use the pixels without conversion. Viewers assume sRGB.";
    /// The path exists, but does not support this method.
    MethodNotAllowed = "method_not_allowed", 405, "This method is not allowed here",
        "Use one of the methods in the Allow header.";
    /// The request body did not arrive in time.
    TooSlow = "too_slow", 408, "The request timed out",
        "Retry over a connection that is fast enough for this time limit.";
    /// The request conflicts with the state of the resource.
    Conflict = "conflict", 409, "The current state does not allow this",
        "Check the current state before trying again.";
    /// The material is under a legal hold, or must be kept until a date.
    OnHold = "on_hold", 409, "The material is protected against deletion",
        "Ask an administrator to release it with 'microtome materials release'.";
    /// The offset of a PATCH differs from the upload's offset.
    OffsetMismatch = "offset_mismatch", 409, "The upload is at a different offset",
        "Get the offset with HEAD and resume from there.";
    /// A report or an order has an outdated generation.
    StaleGeneration = "stale_generation", 409, "A newer assignment exists",
        "Abandon the work. The next heartbeat response contains the current orders.";
    /// The node belongs to another cluster, or its identity is taken.
    WrongCluster = "wrong_cluster", 409, "The cluster does not accept a node with this data folder",
        "The files in that folder are kept. Start it with the coordinators of its own cluster, or with another folder (--data-dir). If the coordinators have lost the state of that cluster, restore it with 'microtome cluster restore'.";
    /// The coordinators could not reach a node at its advertised URL.
    WrongAddress = "wrong_address", 409, "The node is not reachable at its advertised URL",
        "Correct 'url' under [node] (--url), or the port forwarding, firewall or DNS name. The node retries \
         automatically.";
    /// The protocol versions of two servers are too far apart.
    VersionGap = "version_gap", 409, "The server's version is incompatible with the cluster's",
        "Upgrade the older server, as events/upgrade.md in the manual says.";
    /// The resource was deleted permanently.
    Gone = "gone", 410, "The resource no longer exists",
        "Create it again.";
    /// The client uses a different tus version.
    TusVersion = "tus_version", 412, "This tus version is not supported",
        "Send 'Tus-Resumable: 1.0.0'.";
    /// The resource does not match the request's precondition.
    PreconditionFailed = "precondition_failed", 412, "The precondition failed",
        "Fetch the current ETag and retry with it in 'If-Match', or retry without a condition.";
    /// The body or the declared size exceeds a limit.
    TooLarge = "too_large", 413, "The size exceeds the limit",
        "Stay within the limit.";
    /// The body does not have the expected media type.
    UnsupportedMediaType = "unsupported_media_type", 415, "The body has the wrong media type",
        "Send the expected Content-Type.";
    /// The requested range is outside the file.
    RangeNotSatisfiable = "range_not_satisfiable", 416, "The range is outside the file",
        "Request a range within the length given in Content-Range.";
    /// The material is not a readable slide.
    NotASlide = "not_a_slide", 422, "The file cannot be read as a slide",
        "The original is kept and can be downloaded. Convert it to a tiled TIFF or SVS and upload that.";
    /// The material is a slide in a format that is not supported yet.
    UnsupportedSlide = "unsupported_slide", 422, "This slide format is not supported",
        "The original is kept and can be downloaded. Convert it to a tiled TIFF with JPEG, deflate, LZW or no \
         compression.";
    /// The slide file contains invalid data in the requested area.
    DamagedSlide = "damaged_slide", 422, "This part of the slide is damaged",
        "Other parts may be intact. Scan or export the slide again.";
    /// The slide's ICC profile is damaged or is not an RGB profile.
    BadIccProfile = "bad_icc_profile", 422, "The slide's ICC profile cannot be used",
        "Omit 'icc=srgb' to get the pixels without conversion.";
    /// The uploaded data does not match the declared hash.
    HashMismatch = "hash_mismatch", 422, "The data does not have the expected hash",
        "Check the file at its source and upload it again.";
    /// The upload is complete, but the operator's upload check rejected the file.
    RefusedByCheck = "refused_by_check", 422, "The file was rejected by this cluster's upload check",
        "Correct the file or ask the operator. The file was not kept, and the same data would \
         be rejected again.";
    /// The parameters or inputs of a run do not fit its pipeline.
    BadRun = "bad_run", 422, "The run does not fit its pipeline",
        "Correct the run. 'microtome pipelines show' says what a pipeline takes.";
    /// Another writer holds the upload.
    Locked = "locked", 423, "Another request is writing to this upload",
        "Wait for it to finish, get the offset with HEAD and resume from there.";
    /// The request body does not match its checksum.
    ChecksumMismatch = "checksum_mismatch", 460, "The data does not match its checksum",
        "The data was discarded. Send it again from the same offset.";
    /// The request's URL and headers exceed the size limit.
    HeadTooLarge = "head_too_large", 431, "The request's URL and headers are too large",
        "Send a shorter URL, or fewer headers.";
    /// The server has reached a load or rate limit.
    TooManyRequests = "too_many_requests", 429, "Too many requests",
        "Retry after the time given in Retry-After.";
    /// An internal error occurred. The server's log has details.
    Internal = "internal", 500, "The server failed",
        "Retry. If it fails again, check the server's log.";
    /// The request is valid, but uses an unsupported feature.
    NotImplemented = "not_implemented", 501, "This is not supported",
        "Use the alternative that the message names.";
    /// No coordinator is currently the leader.
    NoLeader = "no_leader", 503, "The cluster has no leader",
        "Retry in a moment. If this persists, check the coordinators and the network: more than half must run and reach each other.";
    /// The upload's connection stopped sending data. The status is not 408, which tus clients treat as fatal.
    UploadIdle = "upload_idle", 503, "The upload has stalled",
        "The data received so far is kept. Get the offset with HEAD and resume from there.";
    /// Some coordinators do not support this request yet.
    Upgrading = "upgrading", 503, "The cluster is being upgraded",
        "Upgrade the older coordinators, or remove those that do not come back ('microtome coordinators ls').";
    /// None of the nodes that hold the material is reachable.
    Unavailable = "unavailable", 503, "No node that holds the material is reachable",
        "'microtome materials show ID' lists its nodes, and 'microtome status' says what is wrong with them. If its copies are lost or damaged, send the file again.";
    /// The material was archived. The request has started to restore it.
    Restoring = "restoring", 503, "The material is being restored from its archive",
        "Retry later. 'microtome materials unarchive ID' waits and shows the progress.";
    /// A node cannot read from or write to an archive.
    ArchiveUnavailable = "archive_unavailable", 503, "The archive is not available",
        "Retry later. 'microtome status' shows administrators the cause.";
    /// The upload is complete, but the operator's upload check could not be run.
    NotChecked = "not_checked", 503, "The file could not be checked yet",
        "There is no need to upload again: the check is retried automatically. Poll the material's state, or contact \
         the operator.";
    /// The server is stopping or has not finished starting.
    NotReady = "not_ready", 503, "The server is not ready",
        "Retry in a moment, or use another server.";
    /// No node has enough free space for the material.
    NoSpace = "no_space", 507, "No node has enough free space",
        "Delete materials, add a node, or lower the population. But first see 'microtome status': a failed disk counts as full.";
    /// The space's total or per-owner quota would be exceeded.
    QuotaExceeded = "quota_exceeded", 507, "The space's quota is exceeded",
        "Delete files in the space, or ask its administrator for a larger quota ('microtome spaces set').";
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// An API error.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Problem {
    /// A URI of the problem's kind, relative to the server.
    #[serde(rename = "type")]
    pub kind: String,
    /// A short title; the same for each problem of the code.
    pub title: String,
    /// The HTTP status.
    pub status: u16,
    /// The stable code.
    pub code: Code,
    /// The event, the affected item and the cause.
    pub detail: String,
    /// The recommended action.
    pub way_out: String,
    /// Seconds to wait before retrying.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_after_s: Option<u32>,
}

impl Problem {
    /// A problem: what happened, to what, and why.
    pub fn new(code: Code, detail: impl Into<String>) -> Self {
        Self {
            kind: format!("/docs/problems#{code}"),
            title: code.title().to_owned(),
            status: code.status(),
            code,
            detail: detail.into(),
            way_out: code.way_out().to_owned(),
            retry_after_s: matches!(code.status(), 423 | 429 | 503).then_some(1),
        }
    }

    /// Whether the same request may succeed later or on another server.
    pub fn is_retryable(&self) -> bool {
        matches!(self.status, 408 | 423 | 429 | 500 | 502 | 503 | 504)
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} ({})", self.title, self.detail, self.code)
    }
}

impl std::error::Error for Problem {}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let body = serde_json::to_vec(&self).unwrap_or_default();
        let mut response = Response::new(Body::from(body));
        *response.status_mut() = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/problem+json"));
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        // RFC 9110, 11.6.1 requires a challenge with every 401.
        if self.status == 401 {
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        if let Some(seconds) = self.retry_after_s {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_401_has_a_challenge() {
        for code in Code::ALL {
            let response = Problem::new(*code, "x").into_response();
            assert_eq!(response.headers().contains_key(header::WWW_AUTHENTICATE), code.status() == 401, "{code}");
        }
    }
    use std::collections::HashSet;

    #[test]
    fn every_code_is_unique_and_has_a_cause_and_a_remedy() {
        let texts: HashSet<_> = Code::ALL.iter().map(|code| code.as_str()).collect();
        assert_eq!(texts.len(), Code::ALL.len());
        for &code in Code::ALL {
            let json = serde_json::to_value(Problem::new(code, "x")).unwrap();
            assert_eq!(json["code"], code.as_str());
            assert!((400..600).contains(&code.status()), "{code}");
            assert!(!code.title().is_empty() && code.cause().ends_with('.') && code.way_out().ends_with('.'), "{code}");
        }
    }
}
