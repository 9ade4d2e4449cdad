//! `review`: shows what waits after a restore, and ends that.

use crate::{
    commands::Context,
    terminal::{note, time},
};
use clap::Args;
use microtome_proto::{
    Timestamp,
    internal::timer::Timer,
    review::{EndReview, Review},
};
use std::time::{Duration, Instant};

/// Maximum number of items shown per section.
const SHOWN_MAX: usize = 20;
const REPORT_WAIT: Timer = Timer::from_secs(20).in_tests_of("commands", 2);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, Args)]
pub(crate) struct ReviewArgs {
    /// End the review: files expire again, and earlier links and key pairs work again. Service accounts need new tokens
    #[arg(long)]
    end: bool,
    /// With --end: revoke all links, key pairs, tokens and sessions from before the restore
    #[arg(long, requires = "end")]
    revoke: bool,
    /// End the review even if nodes have not reported, or hold files that the cluster does not know
    #[arg(long, requires = "end")]
    force: bool,
}

pub(crate) async fn run(context: &Context, ReviewArgs { end, revoke, force }: ReviewArgs) -> anyhow::Result<()> {
    let mut review = context.client.review().await?;
    // `recover` makes the nodes report again, and until then the review still lists the recovered files.
    if !force && lacks_reports(&review) {
        note(&format!("waiting up to {} seconds for the nodes to report", REPORT_WAIT.get().as_secs()));
        let start = Instant::now();
        while lacks_reports(&review) && start.elapsed() < REPORT_WAIT.get() {
            tokio::time::sleep(POLL_INTERVAL).await;
            review = context.client.review().await?;
        }
    }
    let lines = match review.state.restored_at.filter(|_| review.state.awaits_review) {
        None if revoke => anyhow::bail!("no review is waiting, so nothing was revoked: see 'microtome account grants'"),
        None => vec!["No review is waiting.".to_owned()],
        Some(_) if end => {
            note_losses_in_sources(&review);
            review =
                Review { state: context.client.end_review(&EndReview { force, revoke }).await?, sections: Vec::new() };
            let fate = if revoke {
                "Links, key pairs and tokens from before the restore are revoked."
            } else {
                "Earlier links and key pairs work again. A backup has no service tokens: see 'microtome users token'."
            };
            vec![format!("The review has ended. {fate}")]
        }
        Some(restored_at) => describe(&review, restored_at),
    };
    if context.terminal.json { context.terminal.document(&review) } else { context.terminal.lines(lines) }
}

/// No node describes a file without replicas, so no recovery finds its changes.
pub(super) fn note_losses_in_sources(review: &Review) {
    if let Some(section) = review.sections.iter().find(|section| section.topic == "sources") {
        note(&format!("{}: {}", section.summary, section.items.join(", ")));
    }
}

fn lacks_reports(review: &Review) -> bool {
    review.sections.iter().any(|section| section.topic == "nodes")
}

fn describe(review: &Review, restored_at: Timestamp) -> Vec<String> {
    let mut lines = vec![
        format!("The cluster was restored at {}. Nothing expires or is deleted automatically.", time(restored_at)),
        "Accounts, passwords and memberships are as old as the backup: repeat what was changed since.".to_owned(),
        "So are the settings of spaces, such as what they hide: set them again first, or links may give out originals."
            .to_owned(),
    ];
    for section in &review.sections {
        lines.extend([String::new(), format!("{}:", section.summary)]);
        lines.extend(section.items.iter().take(SHOWN_MAX).map(|item| format!("  {item}")));
        lines.extend((section.items.len() > SHOWN_MAX).then(|| "  and more: --json lists the first 1,000".to_owned()));
    }
    let next = "Then run 'microtome cluster review --end'. Add --revoke unless you know which links and tokens were revoked since.";
    lines.extend([String::new(), next.to_owned()]);
    lines
}
