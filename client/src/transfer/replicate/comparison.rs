//! Lists both sides, and turns the listings into a plan.

use super::{
    AT_TARGET, Replication,
    cases::{ListedCase, list_team},
    copy::if_found,
    holds_and_annotations::is_held,
    plan::{MissingFile, Plan, plan},
};
use crate::{
    ClientError,
    transfer::{
        Context,
        failure::NotFound,
        space_file_listing::{SpaceContents, list_space},
    },
};
use anyhow::Context as _;
use microtome_proto::{Code, site::SiteScope};
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Listing {
    pub(super) contents: SpaceContents,
    /// Empty for a space.
    pub(super) cases: Vec<ListedCase>,
}

pub(super) struct Listings {
    pub(super) source: Listing,
    pub(super) target: Listing,
}

async fn list_scope(context: &Context, scope: SiteScope) -> Result<Option<Listing>, ClientError> {
    match scope {
        SiteScope::Team(team) => list_team(context, &team).await.map(Some),
        SiteScope::Space(name) => Ok(list_space(context, &name).await?.map(|mut contents| {
            // A hold keeps an overwritten file, so it counts as a file without a key.
            contents.files.extend(contents.overwritten.drain(..).filter(is_held));
            Listing { contents, cases: Vec::new() }
        })),
    }
}

impl Replication<'_> {
    /// Without `must_exist`, a source space that does not exist is empty.
    pub(super) async fn list(&self, must_exist: bool) -> anyhow::Result<Listings> {
        let (source, target) = tokio::join!(
            list_scope(self.source, self.options.from.clone()),
            list_scope(self.target, self.options.to.clone())
        );
        let (source, target) = (source?, target.context(AT_TARGET)?.unwrap_or_default());
        // An implicit space disappears with its last file.
        let has_copies = target.contents.files.iter().any(|copy| self.marker.original_of(copy).is_some());
        if must_exist && source.is_none() && !has_copies {
            return Err(NotFound(format!("there is no space '{}': 'microtome spaces ls' lists them", self.name)).into());
        }
        Ok(Listings { source: source.unwrap_or_default(), target })
    }

    /// The files in the plan name the cases of the target.
    pub(super) async fn compare(&self, mut listings: Listings) -> anyhow::Result<Plan> {
        let mut files = std::mem::take(&mut listings.source.contents.files);
        let cases = self.case_counterparts(&listings);
        for file in &mut files {
            file.terms.case = file.terms.case.as_ref().and_then(|id| cases.get(id)).map(|copy| copy.case.id.clone());
        }
        let mut plan = plan(&self.marker, files, &listings.target.contents, self.options.overwrite);
        self.leave_out_private_results(&mut plan).await?;
        self.respect_later_decisions(&mut plan).await?;
        self.find_moved_files(&mut plan).await?;
        self.leave_out_filed_copies(&mut plan).await.context(AT_TARGET)?;
        Ok(plan)
    }

    /// A copy is an ordinary file, which the whole target space reads. So a result stays behind if an input does.
    async fn leave_out_private_results(&self, plan: &mut Plan) -> anyhow::Result<()> {
        let mut private = BTreeSet::new();
        // Inputs are older than their results, and so come first.
        for MissingFile { file, .. } in &plan.missing {
            let Some(origin) = file.origin.as_ref().filter(|_| file.terms.key.is_none()) else { continue };
            let is_private = match self.source.client.run(&origin.run).await {
                // It is readable without a login.
                Err(error) if error.code() == Some(Code::Unauthorized) => false,
                run => if_found(run)?.is_none_or(|run| {
                    // A result is stored with its first input, even if that has been deleted.
                    run.inputs.iter().any(|id| private.contains(id))
                        || run.inputs.iter().skip(1).any(|id| !plan.files.contains(id))
                }),
            };
            if is_private {
                private.insert(file.id.clone());
                plan.files.remove(&file.id);
                plan.bytes -= file.size;
            }
        }
        plan.missing.retain(|missing| !private.contains(&missing.file.id));
        if !private.is_empty() && !self.options.follow {
            self.source
                .note(&format!("results left out, because they have inputs outside the space: {}", private.len()));
        }
        Ok(())
    }
}
