//! Keeps a replicated space from showing at the target what it hides at the source.

use crate::{commands::Context, terminal::note};
use anyhow::{Context as _, bail};
use microtome_client::{Client, ClientError, transfer::replicate::AT_TARGET};
use microtome_proto::{
    Code,
    space::{PatchSpace, SpaceSettings},
};
use std::time::Duration;
use tokio::time::sleep;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct PolicyRefused(String);

/// The two ends of a replication.
pub(super) struct Spaces<'a> {
    pub(super) source: &'a Context,
    pub(super) from: &'a str,
    pub(super) target: &'a Context,
    pub(super) to: &'a str,
}

impl Spaces<'_> {
    /// Has the target hide at least as much as the source. Fails if its token may not set that.
    async fn carry_policy(&self) -> anyhow::Result<()> {
        let Self { from, to, .. } = *self;
        let hide = settings(&self.source.client, from).await?.hide;
        if hide.is_nothing() || hide <= settings(&self.target.client, to).await.context(AT_TARGET)?.hide {
            return Ok(());
        }
        let patch = PatchSpace { hide: Some(hide), ..PatchSpace::default() };
        let mut changed = self.target.client.patch_space(to, &patch).await;
        if changed.as_ref().is_err_and(|error| error.code() == Some(Code::NotFound)) {
            changed = self.target.client.put_space(to, &patch).await;
        }
        match changed {
            Ok(_) => note(&format!("'{to}' at the target now hides the {hide}, as '{from}' does")),
            Err(error) if matches!(error.code(), Some(Code::Forbidden | Code::NotFound)) => {
                bail!(PolicyRefused(format!(
                    "'{from}' hides the {hide} of its slides, and the target would show them: have a manager there run \
                 'microtome spaces set {to} --hide {hide}', or give --without-policy"
                )))
            }
            Err(error) => return Err(error).context(AT_TARGET),
        }
        Ok(())
    }

    /// Members differ between clusters, so their own policies cannot travel.
    async fn note_policies_of_members(&self) -> anyhow::Result<()> {
        let count = settings(&self.source.client, self.from).await?.hide_from.len();
        if count > 0 && settings(&self.target.client, self.to).await.context(AT_TARGET)?.hide_from.is_empty() {
            note(&format!(
                "'{}' hides more from some members ({count}). That is not copied: set it in the space's settings at the target",
                self.from
            ));
        }
        Ok(())
    }

    /// Returns when a later change of the policy is refused.
    async fn follow_policy(&self) -> anyhow::Error {
        loop {
            sleep(CHECK_INTERVAL).await;
            if let Err(error) = self.carry_policy().await
                && error.is::<PolicyRefused>()
            {
                return error;
            }
        }
    }
}

/// Runs a replication that ends if the policy cannot travel.
pub(super) async fn with_policy(
    spaces: &Spaces<'_>,
    replication: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    // The replication has better words for a cluster that cannot be used.
    if let Err(error) = spaces.carry_policy().await
        && error.is::<PolicyRefused>()
    {
        return Err(error);
    }
    let _ = spaces.note_policies_of_members().await;
    tokio::select! {
        outcome = replication => outcome,
        refusal = spaces.follow_policy() => Err(refusal),
    }
}

async fn settings(client: &Client, space: &str) -> Result<SpaceSettings, ClientError> {
    match client.space(space).await {
        Err(error) if error.code() == Some(Code::NotFound) => Ok(SpaceSettings::default()),
        found => Ok(found?.description),
    }
}
