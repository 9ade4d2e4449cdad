//! Tells both clusters about the replication, so that their `status` covers it and the target keeps what is replaced.

use super::{
    names::scope_name,
    options::{AT_TARGET, ReplicateOptions},
};
use crate::transfer::context::Context;
use anyhow::Context as _;
use microtome_proto::{
    ClusterId, Code, Timestamp,
    limits::{LIFE_S_MAX, NAME_LEN_MAX},
    site::{RoundResult, SiteLink, SiteReport, SiteScope, SiteSettings},
    standby::WHOLE_CLUSTER,
};
use std::{cell::RefCell, time::Duration};
use tokio::time::Instant;

/// The default of `--max-delay` allows for a nightly run.
const MAX_DELAY_S: u64 = 26 * 3_600;
const FOLLOW_MAX_DELAY_S: u64 = 3_600;
/// Short, because a cluster asks for retries throughout its upgrade.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// A report is a write at both clusters, so one that says nothing new waits for this long at most.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);

/// What the clusters are told about a round.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Verdict {
    pub(super) result: RoundResult,
    pub(super) finding: Option<String>,
    pub(super) accepted_restore: Option<Timestamp>,
}

impl Verdict {
    pub(super) fn incomplete(finding: Option<String>) -> Self {
        Self { result: RoundResult::Incomplete, finding, accepted_restore: None }
    }
}

fn peer(cluster: &str, scope: &SiteScope) -> String {
    let mut peer = match scope {
        SiteScope::Space(name) if name == WHOLE_CLUSTER => cluster.to_owned(),
        _ => format!("{cluster} {}", scope_name(scope)),
    };
    while peer.len() > NAME_LEN_MAX {
        peer.pop();
    }
    peer
}

/// It names the target by its URL, which is known even while the target is down.
pub(super) fn source_link(options: &ReplicateOptions, to: &[String]) -> SiteLink {
    let url = to.iter().min().map_or("", |url| url.trim_end_matches('/'));
    SiteLink { scope: options.from.clone(), is_target: false, peer: peer(url, &options.to) }
}

pub(super) struct SiteReports<'a> {
    source: &'a Context,
    target: &'a Context,
    at_source: SiteSettings,
    at_target: SiteSettings,
    last: RefCell<Option<(Instant, Verdict)>>,
}

impl<'a> SiteReports<'a> {
    pub(super) fn new(
        source: &'a Context,
        target: &'a Context,
        options: &ReplicateOptions,
        source_id: &ClusterId,
    ) -> Self {
        let default = if options.follow { FOLLOW_MAX_DELAY_S } else { MAX_DELAY_S };
        let max_delay_s = options.max_delay.map_or(default, |max| max.as_secs().clamp(1, LIFE_S_MAX));
        let settings = |link| SiteSettings { link, keep_s: options.keep_s, max_delay_s };
        let at_source = settings(source_link(options, &target.servers));
        let at_target = settings(SiteLink {
            scope: options.to.clone(),
            is_target: true,
            peer: peer(source_id.as_str(), &options.from),
        });
        Self { source, target, at_source, at_target, last: RefCell::default() }
    }

    /// Returns the source's last restore that the target has accepted.
    pub(super) async fn register(&self, is_first: bool) -> anyhow::Result<Option<Timestamp>> {
        if let Err(error) = self.source.client.with_deadline(REPORT_TIMEOUT).register_site(&self.at_source).await
            && is_first
        {
            self.source.note(&format!("'microtome status' at the source will not cover this replication: {error}"));
        }
        match self.target.client.with_deadline(REPORT_TIMEOUT).register_site(&self.at_target).await {
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Forbidden)) => {
                if is_first {
                    self.source.note(&format!("--keep has no effect, because --to-token lacks the rights: {error}"));
                }
                Ok(None)
            }
            site => Ok(site.context(AT_TARGET)?.accepted_restore),
        }
    }

    /// `behind` is the age of the state that the target has whole.
    pub(super) async fn report(&self, verdict: &Verdict, behind: Duration) {
        let interval = REPORT_INTERVAL.min(Duration::from_secs(self.at_source.max_delay_s) / 4);
        if self.last.borrow().as_ref().is_some_and(|(at, last)| last == verdict && at.elapsed() < interval) {
            return;
        }
        self.last.replace(Some((Instant::now(), verdict.clone())));
        tokio::join!(
            report(self.source, self.at_source.link.clone(), verdict, behind),
            report(self.target, self.at_target.link.clone(), verdict, behind),
        );
    }
}

/// A cluster that gets no reports raises an alert itself, so a failure is not an error.
pub(super) async fn report(to: &Context, link: SiteLink, verdict: &Verdict, took: Duration) {
    let took_s = took.as_secs().try_into().unwrap_or(u32::MAX);
    let report = SiteReport {
        link,
        result: verdict.result,
        took_s,
        accepted_restore: verdict.accepted_restore,
        finding: verdict.finding.clone(),
    };
    let client = to.client.with_deadline(REPORT_TIMEOUT).with_refused_max(Duration::ZERO);
    if let Err(error) = client.report_site(&report).await {
        tracing::debug!(%error, "cannot report the round");
    }
}
