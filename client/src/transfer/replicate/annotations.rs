//! Copies the annotations of a file. Of two changes the later one wins, and the other stays in the history.

use super::{
    agreement::Agreement,
    options::AT_TARGET,
    outbox::{Outbox, send_work},
    replication::Replication,
};
use crate::{Client, ClientError, transfer::annotation_requests::split_into_requests};
use anyhow::Context as _;
use microtome_proto::{
    Code, MaterialId,
    annotation::{AnnotationChange, AnnotationQuery, AnnotationVersion},
    copies::{CopiedItem, ListedFile},
};
use serde_json::json;
use std::collections::BTreeMap;

/// The earlier versions of each annotation of a file. `None` for a token that only reads.
struct History(Option<BTreeMap<String, Vec<AnnotationVersion>>>);

impl History {
    async fn of(client: &Client, file: &MaterialId) -> Result<Self, ClientError> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        let mut query = AnnotationQuery { since: None, history: Some(true) };
        loop {
            let page = match client.annotations(file, query).await {
                Err(error) if error.code() == Some(Code::Forbidden) => return Ok(Self(None)),
                page => page?,
            };
            for version in page.items {
                all.entry(version.id.clone()).or_default().push(version);
            }
            if !page.more {
                return Ok(Self(Some(all)));
            }
            query.since = Some(page.version);
        }
    }

    fn has(&self, version: &AnnotationVersion) -> Option<bool> {
        let earlier = self.0.as_ref()?.get(&version.id);
        Some(earlier.into_iter().flatten().any(|earlier| earlier.feature == version.feature))
    }
}

pub(super) async fn copy_annotations(
    replication: &Replication<'_>,
    [source, target]: [&ListedFile; 2],
    agreement: &mut Agreement<'_>,
    outbox: &mut Outbox,
) -> anyhow::Result<()> {
    if agreement.terms.only_adds && source_lacks_annotations(replication, [source, target]).await? {
        agreement.withhold("the source lacks some of its annotations", outbox);
    }
    let versions = json!({ source.file.id.as_str(): source.annotations, target.file.id.as_str(): target.annotations });
    if source.annotations == Some(0) || (source.annotations.is_some() && agreement.has("annotations", &versions)) {
        return Ok(());
    }
    let wanted = match replication.source.client.all_annotations(&source.file.id).await {
        // The file has been deleted, or is read without a login.
        Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone | Code::Unauthorized)) => {
            return Ok(());
        }
        wanted => wanted?,
    };
    if wanted.is_empty() {
        return Ok(());
    }
    let copy = &target.file.id;
    let present = replication.target.client.all_annotations(copy).await.context(AT_TARGET)?;
    let mut due: Vec<_> = wanted.into_values().collect();
    due.retain(|new| present.get(&new.id).and_then(|old| old.feature.as_ref()) != new.feature.as_ref());
    if due.is_empty() {
        agreement.agree("annotations", &versions);
    }
    if due.iter().any(|new| present.contains_key(&new.id)) {
        let at_source = History::of(&replication.source.client, &source.file.id).await?;
        let at_target = History::of(&replication.target.client, copy).await.context(AT_TARGET)?;
        due.retain(|new| {
            present.get(&new.id).is_none_or(|old| replaces([new, old], [&at_source, &at_target], agreement, outbox))
        });
    }
    outbox.status.changes.annotated += usize::from(!due.is_empty());
    if agreement.terms.is_dry_run {
        return Ok(());
    }
    due.sort_by_key(|new| new.version);
    let mut items = Vec::new();
    let mut without_authors = Vec::new();
    for AnnotationVersion { id, feature, author, at, created_by, .. } in due {
        let change = AnnotationChange { replaces: present.get(&id).map(|old| old.version), id, feature };
        if replication.target_takes_work.get() && target.annotations.is_some() {
            items.push(CopiedItem::Annotation { on: copy.clone(), change, author, created_by, at });
        } else {
            without_authors.push(change);
        }
    }
    for request in split_into_requests(without_authors)? {
        replication.target.client.change_annotations(copy, &request).await.context(AT_TARGET)?;
    }
    send_work(&replication.target.client, &replication.options.to, items).await.context(AT_TARGET)
}

async fn source_lacks_annotations(
    replication: &Replication<'_>,
    [source, target]: [&ListedFile; 2],
) -> anyhow::Result<bool> {
    if source.annotations.is_none() || target.annotations.unwrap_or(0) == 0 {
        return Ok(false);
    }
    let known = replication.source.client.all_annotations(&source.file.id).await?;
    let present = replication.target.client.all_annotations(&target.file.id).await.context(AT_TARGET)?;
    Ok(present.values().any(|copy| copy.feature.is_some() && !known.contains_key(&copy.id)))
}

fn replaces(
    [new, old]: [&AnnotationVersion; 2],
    [at_source, at_target]: [&History; 2],
    agreement: &mut Agreement<'_>,
    outbox: &mut Outbox,
) -> bool {
    // A copy that an earlier version has made bears the time of copying, so only the history shows that it is outdated.
    let is_outdated = at_source.has(old) == Some(true) && at_target.has(new) != Some(true);
    let is_later = old.at < new.at || is_outdated;
    let is_changed_at_both = at_source.has(old) == Some(false) && at_target.has(new) == Some(false);
    if is_changed_at_both
        && Some(new.at) > agreement.terms.source_restored_at
        && Some(old.at) > agreement.terms.target_restored_at
    {
        let kept = if is_later { new } else { old };
        agreement.conflict(&format!("both sites changed the annotation {}. The later version, by {}, stands. The other stays in its own site's history", new.id, kept.author), outbox);
    }
    if !is_later {
        agreement.leave(&mut outbox.status.changed_at_target, "annotations were changed later at the target");
    } else if agreement.terms.only_adds {
        agreement.withhold("its annotations differ", outbox);
    }
    is_later && !agreement.terms.only_adds
}
