//! Spaces as buckets.

use super::{Bucket, S3Result};
use crate::{
    core::{
        data::{
            commands::{command::Command, spaces::SpaceCommand},
            records::actor::Actor,
        },
        laboratory::shares::validity::ValidShare,
        people::access::Action,
    },
    http::{App, joint_changes::Seen},
};
use microtome_proto::{
    Code,
    internal::{S3Bucket, S3Refusal},
    limits::PAGE_ITEMS_MAX,
    page::PageQuery,
    share::{ShareTarget, bucket_name},
    space::PatchSpace,
};

impl<'a> Bucket<'a> {
    /// A space that the key pair does not cover looks like one that does not exist.
    pub(super) fn open(app: &'a App, share: &ValidShare, name: &str, by: Option<Actor>) -> S3Result<Self> {
        let space = match &share.record.target {
            ShareTarget::Space(space) if bucket_name(space) == name => space.clone(),
            _ => name.to_owned(),
        };
        let exists = app.read_local(|snapshot| snapshot.space(&share.subject(), &space))?.is_some();
        let share = app.read_state(|view| share.in_space(view, &space))?.filter(|_| exists);
        Ok(Self { app, share: share.ok_or(S3Refusal::NoSuchBucket)?, space, by })
    }

    pub(super) async fn delete_space(self) -> S3Result<()> {
        self.app.require_in(&self.share.subject(), Action::Administer, &self.space)?;
        let command = Command::Space(SpaceCommand::Delete { space: self.space });
        match self.app.group.propose_by(self.by, command).await?.into_result() {
            // Until an upgrade has ended, a space that was never configured exists only while it has files.
            Err(problem) if matches!(problem.code, Code::Conflict | Code::NotFound) => {
                Err(S3Refusal::BucketNotEmpty.into())
            }
            outcome => Ok(outcome.map(drop)?),
        }
    }
}

pub(super) async fn list(app: &App, share: ValidShare) -> S3Result<Vec<S3Bucket>> {
    let created_at = share.record.created_at;
    if let ShareTarget::Space(space) = &share.record.target {
        return Ok(vec![S3Bucket { name: bucket_name(space), created_at }]);
    }
    let (mut buckets, mut query) = (Vec::new(), PageQuery { limit: Some(PAGE_ITEMS_MAX), cursor: None });
    loop {
        let page = app.read_local(|snapshot| snapshot.spaces_for(&share.subject(), &query))?;
        for space in page.items {
            if app.read_state(|view| share.in_space(view, &space.name))?.is_some() {
                buckets.push(S3Bucket { name: space.name.clone(), created_at: space.created_at.unwrap_or(created_at) });
            }
        }
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(buckets);
        }
        tokio::task::yield_now().await;
    }
}

pub(super) async fn create(app: &App, share: &ValidShare, name: &str, by: Option<Actor>) -> S3Result<()> {
    app.require_in(&share.subject(), Action::Administer, name)?;
    Ok(app.configure_space(name.to_owned(), PatchSpace::default(), true, Seen::default(), by).await.map(drop)?)
}
