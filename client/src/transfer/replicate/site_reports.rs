//! Tells both clusters about the replication, so that their `status` covers it and the target keeps what is replaced.

use super::{AT_TARGET, ReplicateOptions, Replication, scope_name};
use crate::transfer::Context;
use anyhow::Context as _;
use microtome_proto::{
    Code, Timestamp,
    limits::{LIFE_S_MAX, NAME_LEN_MAX},
    site::{RoundResult, SiteLink, SiteReport, SiteScope, SiteSettings},
};
use std::time::Duration;

/// The default of `--max-delay` allows for a nightly run.
const MAX_DELAY_S: u64 = 26 * 3_600;
const FOLLOW_MAX_DELAY_S: u64 = 3_600;
/// Short, because a cluster asks for retries throughout its upgrade.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

fn peer(cluster: &str, scope: &SiteScope) -> String {
    let mut peer = format!("{cluster} {}", scope_name(scope));
    while peer.len() > NAME_LEN_MAX {
        peer.pop();
    }
    peer
}

impl ReplicateOptions {
    /// It names the target by its URL, which is known even while the target is down.
    pub(super) fn source_link(&self, to: &[String]) -> SiteLink {
        let url = to.iter().min().map_or("", |url| url.trim_end_matches('/'));
        SiteLink { scope: self.from.clone(), is_target: false, peer: peer(url, &self.to) }
    }
}

impl Replication<'_> {
    pub(super) fn target_link(&self) -> SiteLink {
        let peer = peer(self.source_id.as_str(), &self.options.from);
        SiteLink { scope: self.options.to.clone(), is_target: true, peer }
    }

    /// Returns the source's last restore that the target has accepted.
    pub(super) async fn register(&self, is_first: bool) -> anyhow::Result<Option<Timestamp>> {
        let default = if self.options.follow { FOLLOW_MAX_DELAY_S } else { MAX_DELAY_S };
        let max_delay_s = self.options.max_delay.map_or(default, |max| max.as_secs().clamp(1, LIFE_S_MAX));
        let settings = |link| SiteSettings { link, keep_s: self.options.keep_s, max_delay_s };
        if let Err(error) = self
            .source
            .client
            .with_deadline(REPORT_TIMEOUT)
            .register_site(&settings(self.options.source_link(&self.target.servers)))
            .await
            && is_first
        {
            self.source.note(&format!("'microtome status' at the source will not cover this replication: {error}"));
        }
        match self.target.client.with_deadline(REPORT_TIMEOUT).register_site(&settings(self.target_link())).await {
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Upgrading | Code::Forbidden)) => {
                if is_first {
                    self.source.note(&format!(
                        "--keep has no effect, because the target is older or the token too weak: {error}"
                    ));
                }
                Ok(None)
            }
            site => Ok(site.context(AT_TARGET)?.accepted_restore),
        }
    }
}

/// A cluster that gets no reports raises an alert itself, so a failure is not an error.
pub(super) async fn report(
    to: &Context,
    link: SiteLink,
    result: RoundResult,
    took: Duration,
    accepted_restore: Option<Timestamp>,
) {
    let report = SiteReport { link, result, took_s: took.as_secs().try_into().unwrap_or(u32::MAX), accepted_restore };
    if let Err(error) =
        to.client.with_deadline(REPORT_TIMEOUT).with_refused_max(Duration::ZERO).report_site(&report).await
    {
        tracing::debug!(%error, "cannot report the round");
    }
}
