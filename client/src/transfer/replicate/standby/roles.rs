//! Checks that one cluster may be mirrored to another, and makes that one its standby.

use super::records::Pipe;
use crate::transfer::{
    context::Context,
    failure::{Refused, WrongUsage},
    replicate::{
        options::{AT_TARGET, ReplicateOptions},
        status::counted,
    },
};
use anyhow::Context as _;
use microtome_proto::{
    standby::{OwnContents, PageOptions, StandBy, StandbyState},
    tls::is_loopback,
};
use reqwest::Url;

/// The two clusters, and what they said of themselves at the start.
pub(super) struct Pair<'a> {
    pub(super) source: &'a Context,
    pub(super) target: &'a Context,
    pub(super) at_source: StandbyState,
    pub(super) at_target: StandbyState,
}

impl<'a> Pair<'a> {
    pub(super) async fn connect(source: &'a Context, target: &'a Context) -> anyhow::Result<Self> {
        for server in source.client.servers().iter().chain(&target.client.servers()) {
            if !is_confidential(&source.client.address(server)?) {
                return Err(
                    Refused(format!("password hashes travel only over TLS: write {server} with https://")).into()
                );
            }
        }
        let at_source = source.client.standby_state().await?;
        let at_target = target.client.standby_state().await.context(AT_TARGET)?;
        if at_source.cluster == at_target.cluster {
            let message =
                "the source and the target are one cluster, or were restored from one: check --server and --to";
            return Err(WrongUsage(message.to_owned()).into());
        }
        if at_source.is_protected && !at_target.is_protected {
            return Err(Refused(
                "the target has no authentication, so anybody there could read everything: give it a secret".to_owned(),
            )
            .into());
        }
        Ok(Self { source, target, at_source, at_target })
    }

    pub(super) fn source_stands_by(&self) -> bool {
        self.at_source.stands_by_for.as_ref() == Some(&self.at_target.cluster)
    }

    pub(super) fn target_stands_by(&self) -> bool {
        self.at_target.stands_by_for.as_ref() == Some(&self.at_source.cluster)
    }

    /// If the source has taken over from the target, it first gets the changes that the target never sent.
    pub(super) async fn prepare(&self, options: &ReplicateOptions) -> anyhow::Result<()> {
        let source = self.at_source.cluster.clone();
        if let Some(first) = &self.at_source.stands_by_for {
            return Err(Refused(format!("the source is itself a standby of {first}: replicate from that one, or run 'microtome cluster take-over' at the source")).into());
        }
        if self.at_target.took_over_from.as_ref() == Some(&source) {
            return Err(Refused("the target has taken over from the source, so nobody should work at the source. Run the command in the other direction, which keeps the changes of both".to_owned()).into());
        }
        let merges = self.at_source.took_over_from.as_ref() == Some(&self.at_target.cluster);
        if !self.target_stands_by() {
            let contents = if merges { OwnContents::Merged } else { OwnContents::Empty };
            self.target.client.stand_by(&StandBy { source, contents }).await.context(AT_TARGET)?;
            self.source.note("the target is a standby now, and refuses changes");
        }
        if merges {
            let options = PageOptions { keep_s: Some(options.keep_s), ..PageOptions::default() };
            let merged = Pipe::backwards(self.source, self.target, options)
                .pass()
                .await
                .context("cannot merge the target's last changes")?
                .changed;
            if merged > 0 {
                let records = counted(merged, "record", "records").1;
                self.source
                    .note(&format!("merged {merged} {records} that the target had changed before it became a standby"));
            }
        }
        Ok(())
    }
}

fn is_confidential(url: &Url) -> bool {
    url.scheme() == "https" || is_loopback(url.as_str())
}
