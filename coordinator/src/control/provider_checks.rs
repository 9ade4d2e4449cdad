//! Tries the identity provider of `[login]` regularly, so that its failure is known before the morning's logins.

use super::{Control, job_log::JobLog, leader_timer::LeaderTimer};
use crate::{
    Config, LoginProvider,
    core::data::records::background::{Failure, Job, JobKind, Severity},
    login::openid_connect::ProviderClient,
};
use microtome_proto::internal::timer::Timer;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const CHECK_INTERVAL: Timer = Timer::from_secs(15).in_tests_of("provider", 1);
/// Trying the secret leaves a refused request in the provider's log.
const SECRET_INTERVAL: Timer = Timer::from_secs(45).in_tests_of("provider", 3);

pub(crate) fn keys_job(issuer: &str) -> Job {
    Job::new(JobKind::IdentityProvider, issuer, format!("Fetching the keys of the identity provider {issuer}"))
}

pub(crate) fn provider_job(login: &LoginProvider) -> Job {
    Job::new(JobKind::IdentityProvider, "[login]", format!("The identity provider {}", login.issuer))
}

/// A provider can refuse one way and accept the other.
pub(crate) fn logins_job(is_device: bool) -> Job {
    let way = if is_device { "from the terminal" } else { "in the page" };
    Job::new(JobKind::IdentityProvider, format!("logins {way}"), format!("Logging in {way}"))
}

pub(crate) fn groups_job() -> Job {
    Job::new(JobKind::IdentityProvider, "groups", "Admitting people by their groups")
}

pub(crate) fn renewals_job() -> Job {
    Job::new(JobKind::IdentityProvider, "renewals", "Following the groups of people who are logged in")
}

pub(crate) fn jobs(config: &Config) -> Vec<Job> {
    let mut jobs: Vec<_> = config.auth.providers.iter().map(|provider| keys_job(&provider.policy.issuer)).collect();
    if let Some(login) = &config.accounts.login {
        jobs.extend([provider_job(login), logins_job(false), logins_job(true), groups_job(), renewals_job()]);
    }
    jobs
}

/// Returns the job that fails for as long as `[login]` does not say who may enter.
pub(super) fn note_missing_group(log: &JobLog, config: &Config) -> Option<Job> {
    if config.accounts.login.as_ref()?.says_who_may_enter() {
        return None;
    }
    let job = Job::new(JobKind::IdentityProvider, "member_group", "Admitting new people through the identity provider");
    let reason = "[login] does not say who may enter. Set 'member_group' to the group of those who may, or \
                  'everybody_may_enter = true' for all users of the provider";
    log.note(&job, Err(Failure::fault(reason)));
    Some(job)
}

pub(super) async fn run(control: &Control, config: &Config, stop: &CancellationToken) {
    let Some(login) = &config.accounts.login else { return };
    let mut timer = LeaderTimer::every(POLL_INTERVAL, control, Job::upkeep("Watching the identity provider"));
    let job = provider_job(login);
    let mut next_check = Instant::now();
    let mut next_secret = next_check;
    let mut seen_failures = [None, None];
    while timer.tick(stop).await {
        let logins = [false, true].map(logins_job);
        let failures = logins.each_ref().map(|job| control.jobs.failure(job).map(|failure| failure.severity));
        let has_news = std::mem::replace(&mut seen_failures, failures) != failures;
        let now = Instant::now();
        if now < next_check && !has_news {
            continue;
        }
        let was_failing = control.jobs.failure(&job).is_some();
        let tries_secret = was_failing || has_news || now >= next_secret;
        next_check = now + CHECK_INTERVAL.get();
        if tries_secret {
            next_secret = now + SECRET_INTERVAL.get();
        }
        let is_failing = control.jobs.note(&job, Box::pin(check(login, tries_secret)).await).failure().is_some();
        // That explains the failed logins, and unlike them it ends without anybody's help.
        for job in logins
            .iter()
            .filter(|job| control.jobs.failure(job).is_some_and(|failure| failure.severity == Severity::Fault))
        {
            if is_failing || was_failing {
                control.jobs.forget(job);
            }
        }
    }
}

pub(crate) async fn check(login: &LoginProvider, tries_secret: bool) -> Result<(), Failure> {
    let checked = async {
        let provider = ProviderClient::discover(login, false).await?;
        provider.keys().await?;
        if tries_secret { provider.try_secret().await } else { Ok(()) }
    };
    checked.await.map_err(Failure::fault)
}
