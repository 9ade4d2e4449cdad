//! Gives the page of a reader under a policy that reader's own link to the space. So redacted slides still have only
//! one way out.
//!
//! The token is derived from the link's id and the cluster's secret, so that all tabs of a login get the same link. The
//! seed is derived from the space and the policy, so that a slide keeps its name and address for a whole class and term.

use super::links::token_hash;
use crate::{
    control::upload_inspections,
    core::{
        data::{
            commands::{command::Command, shares::ShareCommand},
            records::{actor::Actor, materials::Materials, shares::ShareRecord},
            state::reader::TableReader as _,
        },
        laboratory::shares::{browsing, validity::ValidShare},
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::{RequestActor, Requires},
        openapi::route_declaration::Operation,
        safekeeping::audit::clinical_data::Gives,
        validate,
    },
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{auth::Caller, extract::Json};
use microtome_proto::{
    Code, MaterialId, Problem, ShareId, Timestamp, account::Confidential, redaction::Redaction, share::ShareTarget,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const CONTEXT: &str = "microtome 2027 reader's own link";
const LABEL: &str = "Reading in the browser";
/// Until then, the link of a login that has ended counts towards the limit of shares.
const LIFETIME_S: u64 = 86_400;

/// The body of `POST /v1/me/reading-link`. It names a space, a slide, or both.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct OpenReadingLink {
    /// The space. Defaults to that of the slide.
    #[serde(default)]
    space: Option<String>,
    /// A slide whose address the reader was sent.
    #[serde(default)]
    material: Option<MaterialId>,
}

/// A reader's own link to a space that hides something from them.
#[derive(Serialize, JsonSchema)]
struct ReadingLink {
    /// The space.
    space: String,
    /// The link's token, which follows `/t/` in its path.
    key: Confidential,
    /// What the link hides.
    hide: Redaction,
    /// The id under which the link has the slide that was named, if it has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    slide: Option<MaterialId>,
    /// Whether the reader may also send files to the space.
    may_upload: bool,
}

pub(super) fn route() -> Operation {
    Operation::post("/v1/me/reading-link", "openReadingLink", "Returns the caller's own link to a space with a policy")
        .handler(Requires::Cluster(Action::Delegate), Gives::Names, open)
        .text(
            "It is for readers from whom the space hides something. The link ends with the caller's login, or after a \
             day. Until then, each request returns the same one.",
        )
        .example(json!({ "space": "lab" }))
        .returns(200, "The link.")
        .errors(&[Code::NotFound, Code::Conflict, Code::Upgrading])
}

async fn open(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Json(mut asked): Json<OpenReadingLink>,
) -> Result<axum::Json<ReadingLink>, Problem> {
    app.use_original_ids(asked.material.as_mut_slice())?;
    let space = space_of(&app, &caller, &asked)?;
    let hide = app.read_state(|view| browsing::reader_policy(view, &subject, &space))?.ok_or_else(no_such_link)?;
    let (link, is_new) = find_or_prepare(&app, new_record(&app, &caller, &space, hide)?).await?;
    let slide = slide_in(&app, &link, asked.material)?;
    // A file that the link withholds must not tell its space.
    if slide.is_none() && asked.space.is_none() {
        return Err(no_such_link());
    }
    let key = Confidential(token_of(&app, &link.id)?);
    if is_new {
        store(&app, by, link).await?;
    }
    let may_upload = app.may(&subject, Action::Upload, Resource::Space(&space))?;
    Ok(axum::Json(ReadingLink { space, key, hide, slide, may_upload }))
}

/// One answer for all reasons, which would otherwise tell an outsider what exists.
fn no_such_link() -> Problem {
    Problem::new(Code::NotFound, "this is not a space or slide that you read under a policy")
}

fn space_of(app: &App, caller: &Caller, asked: &OpenReadingLink) -> Result<String, Problem> {
    if let Some(name) = &asked.space {
        validate::space_name(name)?;
        return app.stored_space(caller, name);
    }
    let Some(id) = &asked.material else { return Err(validate::bad_request("name a space or a material")) };
    let file = app.read_state(|view| view.get_record::<Materials>(id))?.ok_or_else(no_such_link)?;
    file.spec.terms.space.ok_or_else(no_such_link)
}

fn slide_in(app: &App, link: &ValidShare, material: Option<MaterialId>) -> Result<Option<MaterialId>, Problem> {
    let Some(material) = material else { return Ok(None) };
    let Some(found) = app.read_state(|view| link.shared(view, material))? else { return Ok(None) };
    app.read_state(|view| link.slide_id(view, &found))
}

fn new_record(app: &App, caller: &Caller, space: &str, hide: Redaction) -> Result<ShareRecord, Problem> {
    let mut record = app.new_share(caller, ShareTarget::Space(space.to_owned()), LIFETIME_S)?;
    record.is_guest_link = true;
    record.hide = hide;
    record.label = Some(LABEL.to_owned());
    record.seed = Confidential(derived(app, &json!(["seed", space, hide]))?);
    // Nobody has asked for this link, so it must not outlast the login, as other grants do.
    let credential = caller.credential();
    if credential.session.is_some() {
        record.parent.session = credential.session;
    } else if let Some(end) = credential.ends_at {
        record.expires_at = record.expires_at.min(end);
    }
    Ok(record)
}

/// Returns the login's link, and whether it has yet to be stored.
async fn find_or_prepare(app: &App, mut record: ShareRecord) -> Result<(ValidShare, bool), Problem> {
    let wanted = record.clone();
    let links = app.scan(move |snapshot| browsing::equal_links(snapshot.view, &wanted, Timestamp::now())).await?;
    if let Some(link) = links.into_iter().next() {
        return Ok((link, false));
    }
    let id = ShareId::from_random(rand::random());
    record.token_hash = token_hash(&token_of(app, &id)?);
    let link = app.read_state(|view| browsing::as_link(view, &id, record, Timestamp::now()))?;
    Ok((link.ok_or_else(no_such_link)?, true))
}

async fn store(app: &App, by: Option<Actor>, link: ValidShare) -> Result<(), Problem> {
    let command = ShareCommand::Create { share: link.id, record: Box::new(link.record) };
    app.group.propose_by(by, Command::Share(command)).await?.into_result()?;
    upload_inspections::catch_up(&app.control).await;
    Ok(())
}

fn token_of(app: &App, id: &ShareId) -> Result<String, Problem> {
    Ok(format!("{id}.{:.32}", derived(app, &json!(["token", id]))?))
}

fn derived(app: &App, input: &Value) -> Result<String, Problem> {
    let auth = &app.config.auth;
    let secret = auth.secret.as_ref().or(auth.signing_key.as_ref()).ok_or_else(no_such_link)?;
    let key = blake3::derive_key(CONTEXT, secret.as_str().as_bytes());
    Ok(blake3::keyed_hash(&key, input.to_string().as_bytes()).to_string())
}
