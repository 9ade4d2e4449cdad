//! Collects the notes, ties and conflicts of a round, and sends them in few requests.

use super::{options::AT_TARGET, replication::Replication, status::Status};
use crate::{Client, ClientError};
use anyhow::Context as _;
use microtome_proto::{
    Code,
    copies::{COPIED_ITEMS_MAX, CopiedItem, CopiedWork},
    limits::CONTROL_BODY_LEN_MAX,
    site::SiteScope,
};
use serde_json::json;
use std::time::Duration;

/// Leaves room for the rest of the request.
const ITEMS_LEN_MAX: usize = CONTROL_BODY_LEN_MAX - 1_000;
/// A cluster asks for retries throughout its upgrade.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Outbox {
    pub(super) for_target: Vec<CopiedItem>,
    pub(super) for_source: Vec<CopiedItem>,
    pub(super) status: Status,
}

/// Whether a cluster takes copied work with this token.
pub(super) async fn takes_work(client: &Client, scope: &SiteScope) -> Result<bool, ClientError> {
    match client.with_deadline(PROBE_TIMEOUT).copy_work(&CopiedWork { scope: scope.clone(), items: Vec::new() }).await {
        Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Forbidden | Code::Unauthorized)) => Ok(false),
        taken => taken.map(|()| true),
    }
}

pub(super) async fn send_work(client: &Client, scope: &SiteScope, items: Vec<CopiedItem>) -> Result<(), ClientError> {
    let mut work = CopiedWork { scope: scope.clone(), items: Vec::new() };
    let mut request_len = 0;
    for item in items {
        let len = json!(item).to_string().len() + 1;
        if work.items.len() == COPIED_ITEMS_MAX || request_len + len > ITEMS_LEN_MAX {
            client.copy_work(&work).await?;
            work.items.clear();
            request_len = 0;
        }
        request_len += len;
        work.items.push(item);
    }
    if work.items.is_empty() { Ok(()) } else { client.copy_work(&work).await }
}

/// A source gets ties only if it is a second site itself, so that its files follow once the direction has changed again.
pub(super) async fn send_outbox(
    replication: &Replication<'_>,
    outbox: &mut Outbox,
    source_has_copies: bool,
) -> anyhow::Result<()> {
    let for_target = std::mem::take(&mut outbox.for_target);
    let for_source = std::mem::take(&mut outbox.for_source);
    if !replication.target_takes_work.get() {
        return Ok(());
    }
    send_work(&replication.target.client, &replication.options.to, for_target).await.context(AT_TARGET)?;
    if source_has_copies
        && !for_source.is_empty()
        && takes_work(&replication.source.client, &replication.options.from).await?
    {
        send_work(&replication.source.client, &replication.options.from, for_source).await?;
    }
    Ok(())
}

pub(super) fn list_conflict(replication: &Replication<'_>, text: String, outbox: &mut Outbox) {
    outbox.status.conflicts += 1;
    replication.note_once(format!("conflict at the target: {text}"));
    outbox.for_target.push(CopiedItem::Conflict(text));
}
