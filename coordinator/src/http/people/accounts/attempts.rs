//! Verifies passwords, and blocks the names and addresses from which too many wrong ones come.

use super::login::wrong_login;
use crate::{
    core::data::{
        records::{
            accounts::{StoredPasswordHash, UsersByName},
            background::{Failure, Job, JobKind, Severity},
        },
        state::reader::TableReader as _,
    },
    http::App,
    login::BlockedAddress,
};
use microtome_proto::{Code, Problem, ShareId, Timestamp, account::Confidential, wording};

impl App {
    /// Verifies a password, at the same cost if there is no hash. Returns whether it should be rehashed.
    ///
    /// # Errors
    /// `wrong_login`, or `too_many_requests` after too many failures.
    pub(crate) async fn verify_password(
        &self,
        name: &str,
        address: &str,
        password: &Confidential,
        hash: Option<&StoredPasswordHash>,
    ) -> Result<bool, Problem> {
        self.require_unblocked(Some(name), address)?;
        let verdict = self.passwords.check(&password.0, hash).await?;
        if !verdict.is_correct {
            self.count_failure(Some(name), address)?;
            tracing::warn!(target: "audit", name, address, "a login was refused");
            self.count_refusal(name, address)?;
            return Err(wrong_login());
        }
        // Guesses that were sent at once have all passed the first check. Those beyond the limit must learn nothing.
        self.require_unblocked(Some(name), address)?;
        self.attempts.lock().forgive(name);
        Ok(verdict.is_outdated)
    }

    pub(super) fn require_unblocked(&self, name: Option<&str>, address: &str) -> Result<(), Problem> {
        let checked = self.attempts.lock().check(name, address, self.control.now_ms());
        checked.or_else(|wait_s| self.refuse_blocked(name, address, wait_s))
    }

    /// Counts a wrong password or invitation. Fails if the name or address was blocked already.
    pub(super) fn count_failure(&self, name: Option<&str>, address: &str) -> Result<(), Problem> {
        let now_ms = self.control.now_ms();
        let counted = self.attempts.lock().count(name, address, now_ms);
        let blocked = self.attempts.lock().blocked(address, now_ms);
        if let Some(blocked) = blocked {
            self.report(&blocked);
        }
        counted.or_else(|wait_s| self.refuse_blocked(name, address, wait_s))
    }

    fn refuse_blocked(&self, name: Option<&str>, address: &str, wait_s: u32) -> Result<(), Problem> {
        tracing::warn!(target: "audit", name, address, wait_s, "a login was refused: too many wrong passwords");
        self.count_refusal(name.unwrap_or_default(), address)?;
        let what = match name {
            Some(_) => "passwords for this name or from this address",
            None => "passwords or invitations from this address",
        };
        let detail = format!("too many wrong {what}: try again in {}", wording::period(wait_s.into()));
        Err(Problem { retry_after_s: Some(wait_s), ..Problem::new(Code::TooManyRequests, detail) })
    }

    /// Has `status` name the address until its block ends.
    fn report(&self, BlockedAddress { network, limit, is_shared, wait_s }: &BlockedAddress) {
        let until = Timestamp::now().plus_millis(u64::from(*wait_s) * 1_000);
        let advice = if *is_shared {
            "It is named as shared, so somebody there is probably guessing"
        } else {
            "If many people share it, add it to 'shared_addresses' under [accounts]"
        };
        let reason = format!(
            "The address {network} is blocked until {until}, after {limit} wrong passwords or invitations. {advice}"
        );
        let job = Job::new(JobKind::Upkeep, format!("logins from {network}"), format!("Logging in from {network}"));
        self.control.jobs.note(&job, Err(Failure { retry_at: Some(until), ..Failure::new(Severity::Hint, reason) }));
    }

    /// `name` is a user's, or a consultation's id.
    fn count_refusal(&self, name: &str, address: &str) -> Result<(), Problem> {
        let account = match self.read_state(|view| view.get_record::<UsersByName>(&name.to_lowercase()))? {
            Some(user) => user.to_string(),
            None => name.parse::<ShareId>().map(|share| share.to_string()).unwrap_or_default(),
        };
        self.reads.count_refusal(account, address);
        Ok(())
    }
}
