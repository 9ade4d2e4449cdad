//! Copies the holds and annotations of files that both sides have. Neither undoes what people have done at the target.

use super::{AT_TARGET, Replication, status::Status};
use crate::{ClientError, transfer::split_into_requests};
use anyhow::Context as _;
use futures_util::{StreamExt as _, stream};
use microtome_proto::{
    Code, MaterialId, Timestamp,
    annotation::{AnnotationChange, AnnotationQuery, AnnotationVersion},
    hold::PatchHold,
    material::Material,
};
use std::collections::BTreeMap;
use tokio::time::Instant;

/// Comparing annotations takes a request for each file, so `--follow` then pauses for this multiple of its duration.
const PAUSE_PER_COMPARISON: u32 = 10;

/// A file of the source, and the equal file at the target.
#[derive(Debug)]
pub(super) struct FilePair {
    original: MaterialId,
    copy: MaterialId,
    /// The earlier copy whose place this one has just taken.
    pub(super) completed: Option<MaterialId>,
    /// It only adds protection: the target cannot tell its own holds from copied ones.
    pub(super) missing_hold: Option<PatchHold>,
    pub(super) is_held_only_at_target: bool,
}

impl FilePair {
    pub(super) fn new(original: &Material, copy: &Material) -> Self {
        let covered = copy.hold.keep_until.unwrap_or_default().max(Timestamp::now());
        let patch = PatchHold {
            keep_until: original.hold.keep_until.filter(|until| *until > covered).map(Some),
            legal_hold: original.hold.legal_hold.clone().filter(|_| copy.hold.legal_hold.is_none()).map(Some),
        };
        Self {
            original: original.id.clone(),
            copy: copy.id.clone(),
            completed: None,
            missing_hold: (patch != PatchHold::default()).then_some(patch),
            is_held_only_at_target: is_held(copy) && !is_held(original),
        }
    }
}

pub(super) fn is_held(file: &Material) -> bool {
    file.hold.legal_hold.is_some() || file.hold.keep_until > Some(Timestamp::now())
}

impl Replication<'_> {
    pub(super) async fn copy_holds(&self, pairs: &[FilePair], status: &mut Status) -> anyhow::Result<()> {
        for FilePair { original, copy, missing_hold, is_held_only_at_target, .. } in pairs {
            if *is_held_only_at_target && !self.options.follow {
                self.source.note(&format!("{copy} is held at the target, but its original {original} is not"));
            }
            let Some(patch) = missing_hold else { continue };
            match self.target.client.patch_hold(copy, patch).await {
                Err(error) if error.code() == Some(Code::Forbidden) => {
                    self.source.note("holds are not copied: --to-token must be an administrator's for that");
                    break;
                }
                held => drop(held.with_context(|| format!("cannot hold {copy} {AT_TARGET}"))?),
            }
            status.changes.held += 1;
            status.holds_missing -= 1;
        }
        Ok(())
    }

    pub(super) async fn copy_annotations(
        &self,
        pairs: &[FilePair],
        only_adds: bool,
        status: &mut Status,
    ) -> anyhow::Result<()> {
        let start = Instant::now();
        if self.options.follow && !only_adds && start < self.annotations_due.get() {
            return Ok(());
        }
        let results = stream::iter(pairs).map(async |pair| (&pair.original, self.annotate(pair, only_adds).await));
        let (mut results, mut outcomes) =
            (results.buffer_unordered(self.options.jobs.max(1).into()), self.source.outcome_counter());
        while !outcomes.is_cluster_unreachable()
            && let Some((id, result)) = results.next().await
        {
            let result = result.map(|(made, withheld)| {
                status.changes.annotated += usize::from(made > 0);
                status.withheld += withheld;
            });
            outcomes.count(id.as_str(), result.with_context(|| format!("cannot copy the annotations of {id}")))?;
        }
        outcomes.finish(pairs.len(), "compared for annotations")?;
        self.annotations_due.set(Instant::now() + start.elapsed() * PAUSE_PER_COMPARISON);
        Ok(())
    }

    /// Returns the numbers of changes made and withheld.
    async fn annotate(
        &self,
        FilePair { original, copy, .. }: &FilePair,
        only_adds: bool,
    ) -> anyhow::Result<(usize, usize)> {
        let wanted = match self.source.client.all_annotations(original).await {
            // The file has been deleted, or is read without a login.
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone | Code::Unauthorized)) => {
                BTreeMap::new()
            }
            wanted => wanted?,
        };
        if wanted.is_empty() {
            return Ok((0, 0));
        }
        let present = self.target.client.all_annotations(copy).await.context(AT_TARGET)?;
        let mut differing: Vec<_> = wanted.into_values().map(|new| (present.get(&new.id), new)).collect();
        differing.retain(|(old, new)| old.and_then(|old| old.feature.as_ref()) != new.feature.as_ref());
        differing.sort_by_key(|(_, new)| new.version);
        // The later change wins. A copy bears the time of copying, so the source's history shows whether it is outdated.
        if differing.iter().any(|(old, new)| old.is_some_and(|old| old.at >= new.at)) {
            let history = self.replaced_versions(original).await?;
            let is_outdated = |old: &AnnotationVersion| {
                history.get(&old.id).is_some_and(|all| all.iter().any(|it| it.feature == old.feature))
            };
            differing.retain(|(old, new)| old.is_none_or(|old| old.at < new.at || is_outdated(old)));
        }
        let total = differing.len();
        differing.retain(|(old, _)| !only_adds || old.is_none());
        let made = differing.len();
        if made < total {
            self.source.note(&format!("not changed: annotations of {copy}"));
        }
        let changes = differing.into_iter().map(|(old, new)| AnnotationChange {
            id: new.id,
            replaces: old.map(|old| old.version),
            feature: new.feature,
        });
        for request in split_into_requests(changes.collect())? {
            self.target.client.change_annotations(copy, &request).await.context(AT_TARGET)?;
        }
        Ok((made, total - made))
    }

    /// Returns the earlier versions of each annotation of the source's file. A token that only reads gets none.
    async fn replaced_versions(
        &self,
        file: &MaterialId,
    ) -> Result<BTreeMap<String, Vec<AnnotationVersion>>, ClientError> {
        let (mut all, mut query) = (BTreeMap::<_, Vec<_>>::new(), AnnotationQuery { since: None, history: Some(true) });
        loop {
            let page = match self.source.client.annotations(file, query).await {
                Err(error) if error.code() == Some(Code::Forbidden) => return Ok(all),
                page => page?,
            };
            for version in page.items {
                all.entry(version.id.clone()).or_default().push(version);
            }
            if !page.more {
                return Ok(all);
            }
            query.since = Some(page.version);
        }
    }
}
