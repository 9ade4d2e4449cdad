//! Hands out and takes pages of records.

use crate::{
    control::account_maintenance::sync_revoked,
    core::{
        changes::{
            set_aside,
            standby::{pages::RecordPage, receive},
        },
        data::{
            commands::{
                accounts::AccountCommand,
                command::Command,
                standby::{CopyTerms, StandbyCommand},
            },
            encoding::stored_records::StateError,
            records::{cluster::Meta, mirror_pages::Position},
            state::reader::TableReader as _,
        },
        storage::cluster::role::role,
    },
    http::{App, Shared, access::RequestActor, leader_forwarding::verified_peer, validate},
};
use axum::{
    body::Body,
    extract::State,
    http::request::Parts,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    Scheme,
    extract::{Query, read_long_body},
};
use microtome_proto::{
    Code, Problem, Timestamp,
    standby::{PageOptions, RECORD_PAGE_LEN_MAX, TakenPage},
};
use serde::Deserialize;
use std::{
    net::IpAddr,
    time::{Duration, Instant},
};

const KEEP_S_DEFAULT: u64 = 30 * 86_400;
const SET_ASIDE_STEP: usize = 500;
/// After this time a request ends, and the next one goes on.
const SET_ASIDE_FOR: Duration = Duration::from_secs(2);

#[derive(Deserialize)]
pub(super) struct PositionQuery {
    position: Option<String>,
}

pub(super) async fn read(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Query(query): Query<PositionQuery>,
    request: Parts,
) -> Result<Response, Problem> {
    require_encryption(&app, &request).await?;
    app.group.linearize().await?;
    let from: Position = serde_json::from_str(&query.position.unwrap_or_default()).unwrap_or_default();
    let page =
        app.read_with_journal(move |view, journal| RecordPage::read(view, journal, &from, Timestamp::now())).await?;
    if page.begins_anew() {
        let entry = AccountCommand::Audit { act: "export_records".to_owned(), object: String::new() };
        app.group.propose_by(by, Command::Account(entry)).await?.into_result()?;
    }
    Ok(serde_json::to_vec(&page).map_err(|error| Problem::new(Code::Internal, error.to_string()))?.into_response())
}

pub(super) async fn take(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Query(options): Query<PageOptions>,
    request: Parts,
    body: Body,
) -> Result<axum::Json<TakenPage>, Problem> {
    require_encryption(&app, &request).await?;
    let terms = copy_terms(&app, options)?;
    let body = read_long_body(body, RECORD_PAGE_LEN_MAX).await?;
    let Some(role) = app.read(|snapshot| role(snapshot.view)).await? else {
        return Err(Problem::new(Code::Conflict, "this cluster is no standby"));
    };
    let page: RecordPage = serde_json::from_slice(&body)
        .map_err(|error| validate::bad_request(format!("this version cannot read the page of records: {error}")))?;
    let meta = app.read_state(|view| view.get_record::<Meta>(&()))?.unwrap_or_default();
    if let Some(reason) = receive::refusal(&meta, &role, &page.header, options.accept_restore == Some(true)) {
        return Err(Problem::new(Code::Conflict, reason));
    }
    let is_dry_run = options.dry_run == Some(true);
    let mut taken = TakenPage {
        position: serde_json::json!(page.from).to_string(),
        is_last: false,
        compared: 0,
        changed: 0,
        new_files: Vec::new(),
    };
    if !is_dry_run && !set_own_files_aside(&app, terms.keep_s).await? {
        return Ok(axum::Json(taken));
    }
    taken.compared = page.entries.len() as u64;
    let is_full_comparison = page.all_after.is_some();
    let differences = app.scan(move |snapshot| receive::differences(snapshot.view, page, terms)).await?;

    taken.position = serde_json::json!(differences.to).to_string();
    taken.is_last = differences.to.is_complete();
    taken.changed = differences.entries.len() as u64;
    let is_idle = differences.from == differences.to && differences.from == role.next_position(&meta);
    if is_dry_run || is_idle {
        return Ok(axum::Json(taken));
    }
    let files = if is_full_comparison { Vec::new() } else { receive::files_in(&differences.entries) };
    app.group.propose_by(by, Command::Standby(StandbyCommand::Take(Box::new(differences)))).await?.into_result()?;
    sync_revoked(&app.group, &app.auth);
    taken.new_files = app.read_local(|snapshot| {
        let statuses = snapshot.statuses()?;
        files
            .iter()
            .filter_map(|id| snapshot.missing_file(&statuses, id).transpose())
            .collect::<Result<_, StateError>>()
    })?;
    Ok(axum::Json(taken))
}

async fn require_encryption(app: &App, request: &Parts) -> Result<(), Problem> {
    let peer = verified_peer(app, request).await;
    let is_local = peer.parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback());
    if is_local || Scheme::of(&request.extensions) == Scheme::Https {
        return Ok(());
    }
    Err(Problem::new(
        Code::EncryptionNeeded,
        "the records hold password hashes, and travel only over TLS: use https://",
    ))
}

/// A file gets this cluster's usual number of replicas, or the first site's if that is higher and there are enough nodes.
fn copy_terms(app: &App, options: PageOptions) -> Result<CopyTerms, Problem> {
    validate::lifetime("keep_s", options.keep_s)?;
    options.population.map_or(Ok(()), validate::population)?;
    let nodes = app.read_local(|snapshot| snapshot.overview())?.nodes;
    Ok(CopyTerms {
        keep_s: options.keep_s.unwrap_or(KEEP_S_DEFAULT),
        population_min: options.population.unwrap_or(app.config.population),
        population_max: options.population.unwrap_or(nodes as u32),
    })
}

/// Returns whether none is left.
async fn set_own_files_aside(app: &App, keep_s: u64) -> Result<bool, Problem> {
    let start = Instant::now();
    while app.read_state(set_aside::is_due)? {
        if start.elapsed() > SET_ASIDE_FOR {
            return Ok(false);
        }
        app.group
            .propose(Command::Standby(StandbyCommand::SetAside { records: SET_ASIDE_STEP, keep_s }))
            .await?
            .into_result()?;
    }
    Ok(true)
}
