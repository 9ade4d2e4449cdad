//! Puts the questions of HTTP requests to [`decide`]. A route's guard asks about the resource in its path, and its
//! handler about those in the body.

use super::{App, leader_forwarding, validate::bad_request};
use crate::{
    control::unreadable,
    core::{
        data::{
            encoding::stored_records::{StateError, Table},
            records::{actor::Actor, batches::Batches, materials::Materials, runs::Runs},
            state::reader::{StateReader, TableReader as _},
        },
        people::access::{Action, Resource, Subject, decide},
    },
};
use axum::{
    RequestPartsExt as _,
    extract::{FromRequestParts, RawPathParams, Request, State},
    http::{HeaderValue, StatusCode, request::Parts},
    middleware::Next,
    response::Response,
};
use microtome_incoming_http::auth::Caller;
use microtome_proto::{Code, MaterialId, Problem, Timestamp, internal::ASKED_BY, token::Role};
use std::{fmt::Display, str::FromStr, sync::Arc};

/// The action that a route does, and the kind of resource that its path names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Requires {
    /// Anyone may call it, without a token.
    Nothing,
    Cluster(Action),
    Space(Action),
    Team(Action),
    Case(Action),
    Material(Action),
    Run(Action),
    Batch(Action),
    Schedule(Action),
    User(Action),
}

/// Middleware that lets an allowed request through, with its [`Subject`] as an extension. Redirects to nodes get a
/// ticket for the material.
pub(crate) async fn guard(
    State((app, required)): State<(Arc<App>, Requires)>,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let (mut parts, body) = request.into_parts();
    let caller = Caller::of(&parts.extensions)?.clone();
    let (subject, material) = Box::pin(app.admit(&mut parts, &caller, required)).await?;
    parts.extensions.insert(subject);
    let needs_token = caller.needs_permission_check()
        || app.auth.material_needing_token(&caller, &parts.method, &parts.uri, &parts.headers).is_some();
    let mut response = next.run(Request::from_parts(parts, body)).await;
    if let Some(id) = material.filter(|_| needs_token && response.status() == StatusCode::TEMPORARY_REDIRECT) {
        app.auth.add_redirect_token(&caller, &id, &mut response)?;
    }
    Ok(response)
}

impl App {
    /// Also returns the material that the path names.
    async fn admit(
        &self,
        parts: &mut Parts,
        caller: &Caller,
        required: Requires,
    ) -> Result<(Subject, Option<MaterialId>), Problem> {
        self.record_activity(caller).await?;
        match required {
            // An administrator must be able to look at a cluster that has lost its majority.
            Requires::Cluster(_) if !caller.needs_permission_check() => {}
            Requires::Cluster(_) | Requires::Material(_) | Requires::Space(_) => {
                self.group.linearize_by_lease().await?;
            }
            _ => self.group.linearize().await?,
        }
        let subject = self.subject(caller)?;
        let params =
            parts.extract::<RawPathParams>().await.map_err(|error| bad_request(format!("invalid path: {error}")))?;
        let named = |wanted: &str| params.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value);
        let deep_zoom = named("name").and_then(|name| name.strip_suffix(".dzi").or(name.strip_suffix("_files")));
        let (id, mut material) = (named("id").or(deep_zoom).unwrap_or_default(), None);
        let require = |action, resource: Resource<'_>| self.require(&subject, action, resource);
        if !matches!(required, Requires::Cluster(_) | Requires::Material(_) | Requires::Space(_)) {
            // A token with a narrow scope must not learn which ids exist.
            require(Action::See, Resource::Cluster)?;
        }
        match required {
            Requires::Nothing => {}
            Requires::Cluster(action) => require(action, Resource::Cluster)?,
            Requires::Space(action) => {
                self.require_in(&subject, action, &self.stored_space(caller, named("space").unwrap_or_default())?)?;
            }
            Requires::Team(action) => require(action, Resource::Team(&parse(id)?))?,
            Requires::Case(action) => require(action, Resource::Case(&parse(id)?))?,
            Requires::User(action) => require(action, Resource::User(&parse(id)?))?,
            Requires::Material(action) => match id.parse() {
                Ok(id) => self.require_on(&subject, action, material.insert(id))?,
                // Each protocol has its own answer to a malformed id.
                Err(_) => require(Action::See, Resource::Cluster)?,
            },
            Requires::Run(action) => drop(self.allowed::<Runs>("run", id, |run| require(action, Resource::Run(run)))?),
            Requires::Batch(action) => {
                drop(self.allowed::<Batches>("batch", id, |batch| require(action, Resource::Batch(batch)))?);
            }
            Requires::Schedule(action) => drop(self.allowed_schedule(&subject, action, id)?),
        }
        Ok((subject, material))
    }

    /// Fails with the reason unless [`decide`] allows the action.
    pub(crate) fn require(&self, subject: &Subject, action: Action, resource: Resource<'_>) -> Result<(), Problem> {
        Ok(self.read_state(|view| decide(view, subject, action, resource))?.map(drop)?)
    }

    pub(crate) fn may(&self, subject: &Subject, action: Action, resource: Resource<'_>) -> Result<bool, Problem> {
        self.read_state(|view| subject.may(view, action, resource))
    }

    pub(crate) fn require_in(&self, subject: &Subject, action: Action, space: &str) -> Result<(), Problem> {
        super::validate::space_name(space)?;
        self.require(subject, action, Resource::Space(space))
    }

    /// It is left to the caller to report a material that does not exist.
    pub(crate) fn require_on(&self, subject: &Subject, action: Action, id: &MaterialId) -> Result<(), Problem> {
        let mut record = self.read_state(|view| view.get_record::<Materials>(id))?;
        if matches!(action, Action::See | Action::Read) {
            record = record.map(|record| record.for_readers(Timestamp::now()));
        }
        self.require(
            subject,
            action,
            record.as_ref().map_or(Resource::MissingMaterial(id), |record| Resource::Material(id, record)),
        )
    }

    /// Returns a record if `require` succeeds. One that is hidden looks like one that is missing.
    pub(crate) fn allowed<T: Table<Key: FromStr<Err: Display>>>(
        &self,
        kind: &str,
        id: &str,
        require: impl FnOnce(&T::Record) -> Result<(), Problem>,
    ) -> Result<T::Record, Problem> {
        let (key, missing) = (parse(id)?, || Problem::new(Code::NotFound, format!("there is no {kind} {id}")));
        let record = self.read_state(|view| view.get_record::<T>(&key))?.ok_or_else(missing)?;
        require(&record).map_err(|problem| if problem.code == Code::NotFound { missing() } else { problem })?;
        Ok(record)
    }

    /// Reads this coordinator's copy of the cluster state.
    pub(crate) fn read_state<T>(
        &self,
        read: impl FnOnce(&dyn StateReader) -> Result<T, StateError>,
    ) -> Result<T, Problem> {
        self.group.read(read).map_err(|error| unreadable(&error))
    }
}

/// Extractor for the actor to record in the audit log. `None` if a server acts on its own behalf.
pub(crate) struct RequestActor(pub(super) Option<Actor>);

impl RequestActor {
    pub(crate) async fn of(app: &App, parts: &Parts) -> Result<Self, Problem> {
        let caller = Caller::of(&parts.extensions)?;
        let name = match caller.bearer().map(|bearer| bearer.role) {
            // A server may act on behalf of a user.
            Some(Role::Server) => match parts.headers.get(ASKED_BY).map(HeaderValue::to_str) {
                Some(Ok(name)) => name,
                _ => return Ok(Self(None)),
            },
            _ => caller.name(),
        };
        let address = leader_forwarding::verified_peer(app, parts).await;
        Ok(Self(Some(Actor { name: name.to_owned(), user: caller.user().map(str::to_owned), address })))
    }
}

impl FromRequestParts<Arc<App>> for RequestActor {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Problem> {
        Self::of(app, parts).await
    }
}

fn parse<Id: FromStr<Err: Display>>(id: &str) -> Result<Id, Problem> {
    id.parse().map_err(|error| bad_request(format!("invalid path: {error}")))
}

pub(crate) fn forbidden(detail: &str) -> Problem {
    Problem::new(Code::Forbidden, detail)
}
