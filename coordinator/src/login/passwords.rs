//! Argon2id password hashing on blocking threads, with limited concurrency.
//!
//! Unknown and disabled users are checked against a dummy hash, so the response time reveals nothing.

use crate::core::data::records::accounts::StoredPasswordHash;
use argon2::{
    Algorithm, Argon2, Params, PasswordHash, PasswordHasher as _, PasswordVerifier as _, Version,
    password_hash::SaltString,
};
use microtome_proto::{Code, Problem, limits::LOGINS_WAITING_MAX};
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use tokio::sync::Semaphore;

/// Memory in KiB, passes and lanes: the OWASP minimum. If they change, each password is rehashed at the next login.
const PARAMETERS: (u32, u32, u32) = (19 * 1024, 2, 1);
/// Number of concurrent hashes. Each uses 19 MiB.
const CONCURRENCY: usize = 2;
/// Used when there is no real hash. No password for it is known.
const DUMMY_HASH: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

/// Hashes passwords and checks them.
pub(crate) struct Passwords {
    computing: Arc<Semaphore>,
    waiting: Arc<Semaphore>,
    /// Number of hashes computed.
    computed: Arc<AtomicU64>,
}

/// Result of verifying a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PasswordCheck {
    pub(crate) is_correct: bool,
    /// Whether the hash uses outdated parameters.
    pub(crate) is_outdated: bool,
}

impl Passwords {
    pub(crate) fn new() -> Self {
        Self {
            computing: Arc::new(Semaphore::new(CONCURRENCY)),
            waiting: Arc::new(Semaphore::new(LOGINS_WAITING_MAX)),
            computed: Arc::default(),
        }
    }

    /// Hashes a password into the PHC string format.
    pub(crate) async fn hash(&self, password: &str) -> Result<StoredPasswordHash, Problem> {
        let password = password.to_owned();
        let hash = move || {
            let salt = SaltString::encode_b64(&rand::random::<[u8; 16]>());
            let hashed =
                salt.and_then(|salt| argon2()?.hash_password(password.as_bytes(), &salt).map(|it| it.to_string()));
            hashed
                .map(StoredPasswordHash)
                .map_err(|error| Problem::new(Code::Internal, format!("a password cannot be hashed: {error}")))
        };
        self.compute(hash).await?
    }

    /// Verifies a password. Takes equally long if there is no hash.
    pub(crate) async fn check(
        &self,
        password: &str,
        hash: Option<&StoredPasswordHash>,
    ) -> Result<PasswordCheck, Problem> {
        let has_hash = hash.is_some();
        let (password, hash) = (password.to_owned(), hash.map_or_else(|| DUMMY_HASH.to_owned(), |hash| hash.0.clone()));
        let check = move || {
            let Ok(hash) = PasswordHash::new(&hash) else {
                return PasswordCheck { is_correct: false, is_outdated: false };
            };
            // Uses the parameters stored in the hash.
            let is_correct = Argon2::default().verify_password(password.as_bytes(), &hash).is_ok();
            PasswordCheck { is_correct: is_correct && has_hash, is_outdated: is_outdated(&hash) }
        };
        self.compute(check).await
    }

    /// Returns the number of hashes computed.
    pub(crate) fn computed(&self) -> u64 {
        self.computed.load(Ordering::Relaxed)
    }

    async fn compute<T: Send + 'static>(&self, compute: impl FnOnce() -> T + Send + 'static) -> Result<T, Problem> {
        let busy = || {
            let detail = format!("the server is busy with {LOGINS_WAITING_MAX} other logins: try again in a moment");
            Problem::new(Code::TooManyRequests, detail)
        };
        let queue_slot = Arc::clone(&self.waiting).try_acquire_owned().map_err(|_| busy())?;
        let permit = Arc::clone(&self.computing).acquire_owned().await.map_err(|_| busy())?;
        drop(queue_slot);
        self.computed.fetch_add(1, Ordering::Relaxed);
        // The task keeps running if the caller is cancelled, so it must hold the permit.
        let computed = tokio::task::spawn_blocking(move || {
            let computed = compute();
            drop(permit);
            computed
        });
        computed.await.map_err(|error| Problem::new(Code::Internal, error.to_string()))
    }
}

/// Returns a digest of a password hash. Commands carry it to detect a password change since verification.
pub(crate) fn password_digest(hash: &StoredPasswordHash) -> StoredPasswordHash {
    StoredPasswordHash(blake3::hash(hash.0.as_bytes()).to_hex().to_string())
}

fn argon2() -> Result<Argon2<'static>, argon2::password_hash::Error> {
    let (memory, passes, lanes) = PARAMETERS;
    let parameters = Params::new(memory, passes, lanes, None)?;
    Ok(Argon2::new(Algorithm::Argon2id, Version::V0x13, parameters))
}

fn is_outdated(hash: &PasswordHash<'_>) -> bool {
    let present = (hash.algorithm.as_str() == "argon2id" && hash.version == Some(19))
        .then(|| Params::try_from(hash).ok())
        .flatten()
        .map(|parameters| (parameters.m_cost(), parameters.t_cost(), parameters.p_cost()));
    present != Some(PARAMETERS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn passwords_are_verified_and_outdated_hashes_detected() {
        let passwords = Passwords::new();
        let hash = passwords.hash("correct horse").await.unwrap();
        assert!(hash.0.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{}", hash.0);
        assert_ne!(hash, passwords.hash("correct horse").await.unwrap(), "salted");
        let right = PasswordCheck { is_correct: true, is_outdated: false };
        assert_eq!(passwords.check("correct horse", Some(&hash)).await.unwrap(), right);
        assert!(!passwords.check("correct horsf", Some(&hash)).await.unwrap().is_correct);
        let weak = Argon2::new(Algorithm::Argon2id, Version::V0x13, Params::new(8, 1, 1, None).unwrap());
        let salt = SaltString::encode_b64(&[7; 16]).unwrap();
        let old = StoredPasswordHash(weak.hash_password(b"correct horse", &salt).unwrap().to_string());
        assert_eq!(
            passwords.check("correct horse", Some(&old)).await.unwrap(),
            PasswordCheck { is_correct: true, is_outdated: true }
        );
        assert_eq!(format!("{hash:?}"), "…");
    }

    #[tokio::test]
    async fn an_unknown_user_costs_the_same_and_never_matches() {
        let passwords = Passwords::new();
        let before = passwords.computed();
        assert!(!passwords.check("", None).await.unwrap().is_correct);
        assert_eq!(passwords.computed(), before + 1);
        assert!(!is_outdated(&PasswordHash::new(DUMMY_HASH).unwrap()), "the same cost as a real hash");
    }

    #[tokio::test]
    async fn the_queue_is_limited() {
        let passwords = Arc::new(Passwords::new());
        let held = Arc::clone(&passwords.computing).acquire_many_owned(2).await.unwrap();
        let wait = |passwords: Arc<Passwords>| tokio::spawn(async move { passwords.check("x", None).await });
        let waiting: Vec<_> = (0..LOGINS_WAITING_MAX).map(|_| wait(Arc::clone(&passwords))).collect();
        while passwords.waiting.available_permits() > 0 {
            tokio::task::yield_now().await;
        }
        assert_eq!(passwords.check("x", None).await.unwrap_err().code, Code::TooManyRequests);
        for one in &waiting {
            one.abort();
        }
        drop(held);
    }
}
