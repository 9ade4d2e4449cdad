//! The requests that a token covers by itself. Nodes have no cluster state, so they serve these and leave all others to
//! a coordinator's decision. `/internal` requires the role `server`, which a provider's token never has.

use super::{Bearer, Right, Role, Ticket};
use crate::{Code, MaterialId, Problem};
use http::Method;

/// Classifies a path for authorisation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PathKind<'a> {
    /// The API between servers.
    Internal,
    /// `/v1/uploads` and `/v1/materials`, which create uploads.
    UploadCreation,
    /// `/v1/uploads/{id}`.
    Upload(&'a str),
    /// One material's pixels, metadata or file.
    Material(&'a str),
    /// The list of one material's results.
    Analyses(&'a str),
    /// A run, or the list of its outputs.
    Run,
    /// A space's files and settings.
    Space,
    /// The nodes that an upload could go to.
    Candidates,
    Other,
}

/// Whether a request may be allowed without a token, depending on the space's visibility.
pub fn may_be_anonymous(method: &Method, path: &str) -> bool {
    let reads = matches!(*method, Method::GET | Method::HEAD);
    reads && matches!(PathKind::of(path), PathKind::Material(_) | PathKind::Space)
}

/// Returns the id of the material that a request reads, if any.
pub fn material_read<'a>(method: &Method, path: &'a str) -> Option<&'a str> {
    match PathKind::of(path) {
        PathKind::Material(id) if matches!(*method, Method::GET | Method::HEAD) => Some(id),
        _ => None,
    }
}

/// Returns the rights of which a ticket needs one for a path of its material.
fn rights_for(path: &str) -> &'static [Right] {
    let Some(rest) = path.strip_prefix("/v1/materials/") else { return &[Right::Pixels] };
    match rest.split('/').nth(1).unwrap_or_default() {
        "icc" | "shapes" => &[Right::Pixels],
        // Nodes leave out of the description what takes `label`.
        "slide" => &[Right::Pixels, Right::Label],
        // In some formats, even the thumbnail shows the label.
        "associated" | "previews" | "annotations" => &[Right::Label],
        // A download needs the record's name, size and hash.
        "" => &[Right::Label, Right::Original],
        _ => &[Right::Original],
    }
}

/// Whether a request tolerates clock skew of up to [`SERVER_LEEWAY_S`](super::SERVER_LEEWAY_S). Only registration and
/// heartbeats do, because a node learns the time from them.
pub fn admits_wrong_clocks(method: &Method, path: &str) -> bool {
    let Some(node) = path.strip_prefix("/internal/v1/nodes").filter(|_| *method == Method::POST) else { return false };
    let beats = node.strip_prefix('/').and_then(|rest| rest.strip_suffix("/heartbeat"));
    node.is_empty() || beats.is_some_and(|id| !id.contains('/'))
}

/// Why a role does not permit a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Denied {
    /// The path is internal.
    #[error("only servers of the cluster may call this")]
    ServersOnly,
    /// The ticket is for another material.
    #[error("the ticket is for another material")]
    OtherMaterial,
    /// The ticket only reads a material.
    #[error("the ticket only allows reading one material")]
    ReadsOnly,
    /// The ticket only writes an upload.
    #[error("the ticket only allows writing one upload")]
    WritesOnly,
    /// The ticket's scope is too narrow.
    #[error("the ticket's scope does not include '{0}': ask for one that does")]
    OutsideScope(Right),
    /// Only cluster administrators are allowed.
    #[error("only administrators of the cluster may do this")]
    AdministratorsOnly,
    /// The token only uploads.
    #[error("the token only allows uploads")]
    UploadsOnly,
    /// The token only reads metrics.
    #[error("the token only allows reading /metrics")]
    MetricsOnly,
}

/// A request that its bearer's role does not forbid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Allowed {
    /// Allowed without a look at the cluster state.
    Always,
    /// Depends on the permissions in the cluster state, so a coordinator has to decide.
    DependsOnState,
}

impl From<Denied> for Problem {
    fn from(denied: Denied) -> Self {
        Self::new(Code::Forbidden, denied.to_string())
    }
}

impl Bearer {
    /// Checks a request against the bearer's role. `path` is not percent-decoded, so an escaped material id never
    /// matches.
    ///
    /// # Errors
    /// Returns the reason for the denial.
    pub fn may(&self, method: &Method, path: &str) -> Result<Allowed, Denied> {
        let reads = matches!(*method, Method::GET | Method::HEAD);
        match (self.role, PathKind::of(path)) {
            (Role::Server, _) => Ok(Allowed::Always),
            (_, PathKind::Internal) => Err(Denied::ServersOnly),
            (Role::Administrator, _) => Ok(Allowed::Always),
            // The node that has the upload checks its owner.
            (Role::User | Role::Member, PathKind::Upload(_)) => Ok(Allowed::Always),
            (Role::User | Role::Member, _) => Ok(Allowed::DependsOnState),
            (Role::Uploader, PathKind::UploadCreation) if *method == Method::POST => Ok(Allowed::Always),
            // The node checks the owner. POST may carry a method override.
            (Role::Uploader, PathKind::Upload(_))
                if matches!(*method, Method::HEAD | Method::PATCH | Method::DELETE | Method::POST) =>
            {
                Ok(Allowed::Always)
            }
            // The cluster state decides whether it may upload to this space.
            (Role::Uploader, PathKind::Space) if *method == Method::PUT => Ok(Allowed::DependsOnState),
            (Role::Uploader, PathKind::Candidates) if reads => Ok(Allowed::Always),
            (Role::Uploader, _) => Err(Denied::UploadsOnly),
            (Role::Ticket, kind) => self.ticket.as_ref().ok_or(Denied::OtherMaterial)?.may(method, path, kind),
            (Role::Metrics, _) if reads && path == "/metrics" => Ok(Allowed::Always),
            (Role::Metrics, _) => Err(Denied::MetricsOnly),
        }
    }
}

impl Ticket {
    fn may(&self, method: &Method, path: &str, kind: PathKind<'_>) -> Result<Allowed, Denied> {
        let own = self.material.as_str();
        if self.gives(Right::Upload) {
            // POST may carry a method override.
            let writes = matches!(*method, Method::HEAD | Method::PATCH | Method::DELETE | Method::POST);
            let is_own = kind == PathKind::Upload(own);
            return if writes && is_own { Ok(Allowed::Always) } else { Err(Denied::WritesOnly) };
        }
        if !matches!(*method, Method::GET | Method::HEAD) {
            return Err(Denied::ReadsOnly);
        }
        match kind {
            PathKind::Material(id) if id == own => match rights_for(path) {
                rights if rights.iter().any(|right| self.gives(*right)) => Ok(Allowed::Always),
                rights => Err(Denied::OutsideScope(rights[0])),
            },
            PathKind::Analyses(id) if id == own && self.gives(Right::Results) => Ok(Allowed::DependsOnState),
            PathKind::Analyses(id) if id == own => Err(Denied::OutsideScope(Right::Results)),
            // Only the cluster state says what is a result. An escaped id could be the ticket's own.
            PathKind::Material(id) if self.gives(Right::Results) && self.is_other_material(id) => {
                let is_nameless =
                    rights_for(path).contains(&Right::Pixels) || path == format!("/v1/materials/{id}/file");
                if !is_nameless && !self.gives_name() {
                    return Err(Denied::OutsideScope(Right::Label));
                }
                Ok(Allowed::DependsOnState)
            }
            PathKind::Run if self.gives(Right::Results) => Ok(Allowed::DependsOnState),
            PathKind::Run => Err(Denied::OutsideScope(Right::Results)),
            PathKind::Material(_) | PathKind::Analyses(_) => Err(Denied::OtherMaterial),
            _ => Err(Denied::ReadsOnly),
        }
    }

    fn is_other_material(&self, id: &str) -> bool {
        id.parse::<MaterialId>().is_ok_and(|id| id != self.material)
    }
}

impl<'a> PathKind<'a> {
    fn of(path: &'a str) -> Self {
        let mut parts = path.strip_prefix('/').unwrap_or_default().split('/');
        let mut next = || parts.next().unwrap_or_default();
        match (next(), next()) {
            ("internal", _) => Self::Internal,
            ("tiles" | "regions", id) => Self::material(id),
            ("dzi", name) => Self::material(name.strip_suffix(".dzi").or(name.strip_suffix("_files")).unwrap_or("")),
            ("iiif", _) => Self::material(next()),
            ("v1", "uploads") => match next() {
                "" => Self::UploadCreation,
                id => Self::Upload(id),
            },
            ("files", "") | ("dicomweb", _) => Self::UploadCreation,
            ("v1", "materials") => match (next(), next()) {
                ("", _) => Self::UploadCreation,
                (
                    id,
                    "" | "file" | "files" | "files.zip" | "dicom" | "slide" | "icc" | "associated" | "annotations"
                    | "previews" | "shapes",
                ) => Self::material(id),
                (id, "analyses") => Self::Analyses(id),
                _ => Self::Other,
            },
            ("v1", "runs") if !next().is_empty() && matches!(next(), "" | "outputs") => Self::Run,
            ("v1", "spaces") if !next().is_empty() => Self::Space,
            ("v1", "nodes") if next() == "candidates" => Self::Candidates,
            _ => Self::Other,
        }
    }

    const fn material(id: &'a str) -> Self {
        if id.is_empty() { Self::Other } else { Self::Material(id) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::token::Validity;

    fn bearer(role: Role) -> Bearer {
        let ticket = (role == Role::Ticket).then(|| Ticket::for_whole_file("m-1".parse().unwrap()));
        let space = (role == Role::Uploader).then(|| "lab".to_owned());
        let validity = Validity { from_s: 0, until_s: u64::MAX };
        Bearer {
            name: String::new(),
            role,
            ticket,
            space,
            has_goup_claim: false,
            session: None,
            person: None,
            email: None,
            validity,
        }
    }

    fn may(role: Role, request: &str) -> Result<(), Denied> {
        let (method, path) = request.split_once(' ').unwrap();
        let allowed = bearer(role).may(&method.parse().unwrap(), path)?;
        assert_eq!(allowed, Allowed::Always, "{request}");
        Ok(())
    }

    const PIXELS: [&str; 15] = [
        "GET /tiles/m-1/0/0_0.jpg",
        "HEAD /tiles/m-1/tiles.json",
        "GET /dzi/m-1.dzi",
        "GET /dzi/m-1_files/8/0_0.jpeg",
        "GET /iiif/3/m-1",
        "GET /iiif/2/m-1/info.json",
        "GET /iiif/3/m-1/full/max/0/default.jpg",
        "GET /regions/m-1",
        "GET /v1/materials/m-1",
        "GET /v1/materials/m-1/file",
        "HEAD /v1/materials/m-1/file",
        "GET /v1/materials/m-1/slide",
        "GET /v1/materials/m-1/icc",
        "GET /v1/materials/m-1/shapes/window",
        "GET /v1/materials/m-1/associated/label",
    ];

    #[test]
    fn a_ticket_without_a_scope_reads_all_of_its_material_and_nothing_else() {
        for request in PIXELS {
            assert_eq!(may(Role::Ticket, request), Ok(()), "{request}");
            let other = request.replace("m-1", "m-12");
            assert_eq!(may(Role::Ticket, &other), Err(Denied::OtherMaterial), "{other}");
            let (_, path) = request.split_once(' ').unwrap();
            for method in ["POST", "PUT", "PATCH", "DELETE"] {
                assert_eq!(may(Role::Ticket, &format!("{method} {path}")), Err(Denied::ReadsOnly), "{method} {path}");
            }
        }
        for request in [
            "GET /v1/materials",
            "GET /v1/materials/",
            "POST /v1/materials/m-1/tokens",
            "GET /v1/materials/m-1/tokens",
            "HEAD /v1/uploads/m-1",
            "PATCH /v1/uploads/m-1",
            "GET /v1/cluster",
            "GET /v1/nodes",
            "GET /metrics",
            "GET /dzi/m-1",
            "GET /dzi/.dzi",
            "GET /tiles//m-1/0/0_0.jpg",
            "GET //tiles/m-1/0/0_0.jpg",
            "GET /tiles",
            "GET ",
        ] {
            assert!(may(Role::Ticket, request).is_err(), "{request}");
        }
        // Percent-encoded ids do not match, although the router would decode them.
        assert_eq!(may(Role::Ticket, "GET /tiles/m%2D1/0/0_0.jpg"), Err(Denied::OtherMaterial));
    }

    #[test]
    fn an_uploader_can_upload_but_not_read() {
        for request in [
            "POST /v1/uploads",
            "POST /v1/materials",
            "PATCH /v1/uploads/m-1",
            "HEAD /v1/uploads/m-1",
            "POST /v1/uploads/m-1",
            "DELETE /v1/uploads/m-1",
        ] {
            assert_eq!(may(Role::Uploader, request), Ok(()), "{request}");
        }
        assert_eq!(may(Role::Uploader, "GET /v1/uploads/m-1"), Err(Denied::UploadsOnly));
        for request in PIXELS {
            assert_eq!(may(Role::Uploader, request), Err(Denied::UploadsOnly), "{request}");
        }
        assert_eq!(may(Role::Uploader, "GET /v1/nodes/candidates"), Ok(()));
        for request in ["GET /v1/materials", "DELETE /v1/materials/m-1", "POST /v1/runs", "GET /v1/nodes"] {
            assert_eq!(may(Role::Uploader, request), Err(Denied::UploadsOnly), "{request}");
        }
    }

    #[test]
    fn a_metrics_token_reads_metrics_and_nothing_else() {
        assert_eq!(may(Role::Metrics, "GET /metrics"), Ok(()));
        let others =
            ["POST /metrics", "GET /metrics/x", "GET /v1/cluster", "GET /v1/spaces/metrics", "POST /v1/uploads"];
        for request in PIXELS.into_iter().chain(others) {
            assert_eq!(may(Role::Metrics, request), Err(Denied::MetricsOnly), "{request}");
        }
        assert_eq!(may(Role::Metrics, "POST /internal/v1/uploads"), Err(Denied::ServersOnly));
    }

    #[test]
    fn an_uploader_can_only_put_keys() {
        let may = |request: &str| {
            let (method, path) = request.split_once(' ').unwrap();
            bearer(Role::Uploader).may(&method.parse().unwrap(), path)
        };
        assert_eq!(may("PUT /v1/spaces/lab/files/a/b.pdf"), Ok(Allowed::DependsOnState));
        for request in [
            "GET /v1/spaces/lab/files/a/b.pdf",
            "HEAD /v1/spaces/lab/files/a/b.pdf",
            "DELETE /v1/spaces/lab/files/a/b.pdf",
            "GET /v1/spaces/lab/files",
            "GET /v1/spaces",
            "PUT /v1/spaces",
            "PATCH /v1/spaces/lab",
        ] {
            assert_eq!(may(request), Err(Denied::UploadsOnly), "{request}");
        }
    }

    #[test]
    fn only_reads_of_materials_and_spaces_may_be_anonymous() {
        let may = |request: &str| {
            let (method, path) = request.split_once(' ').unwrap();
            may_be_anonymous(&method.parse().unwrap(), path)
        };
        for request in PIXELS.into_iter().chain(["GET /v1/spaces/lab/files", "HEAD /v1/spaces/lab/files/a/b.pdf"]) {
            assert!(may(request), "{request}");
        }
        for request in [
            "GET /metrics",
            "GET /v1/materials",
            "GET /v1/spaces",
            "GET /v1/spaces/",
            "GET /v1/cluster",
            "HEAD /v1/uploads/m-1",
            "PUT /v1/spaces/lab/files/a",
            "DELETE /v1/materials/m-1",
            "GET /internal/v1/materials/m-1",
        ] {
            assert!(!may(request), "{request}");
        }
    }

    #[test]
    fn permissions_of_users_and_members_depend_on_the_cluster_state() {
        for role in [Role::User, Role::Member] {
            let may = |request: &str| {
                let (method, path) = request.split_once(' ').unwrap();
                bearer(role).may(&method.parse().unwrap(), path)
            };
            for request in
                PIXELS.into_iter().chain(["DELETE /v1/materials/m-1", "POST /v1/materials", "GET /v1/cluster"])
            {
                assert_eq!(may(request), Ok(Allowed::DependsOnState), "{request}");
            }
            assert_eq!(may("PATCH /v1/uploads/m-1"), Ok(Allowed::Always));
            assert_eq!(may("GET /internal/v1/materials/m-1"), Err(Denied::ServersOnly));
        }
    }

    #[test]
    fn only_servers_may_call_the_internal_api() {
        let internal = "POST /internal/v1/uploads";
        assert_eq!(may(Role::Server, internal), Ok(()));
        for role in [Role::Administrator, Role::Uploader, Role::Ticket] {
            assert_eq!(may(role, internal), Err(Denied::ServersOnly), "{role:?}");
        }
        for request in ["DELETE /v1/materials/m-1", "POST /v1/materials/m-1/tokens", "GET /metrics"] {
            assert_eq!(may(Role::Administrator, request), Ok(()), "{request}");
            assert_eq!(may(Role::Server, request), Ok(()), "{request}");
        }
    }
}
