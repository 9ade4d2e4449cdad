//! Tests fetching, caching and rotation of provider keys.

use super::{
    mock_identity_provider::{Forge, Kind},
    mock_provider::{MockProvider, ProviderBehaviour},
    *,
};
use axum::http::StatusCode;
use microtome_proto::token::{KeysAt, Policy, Provider};
use serde_json::json;
use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

const ISSUER: &str = "https://login.lab.example";
const HOUR: Duration = Duration::from_secs(3600);

fn auth(fake: &MockProvider, intervals: RefreshIntervals) -> Auth {
    Auth::with_intervals(&settings(KeysAt::Url(fake.url.clone())), intervals).unwrap()
}

fn settings(keys: KeysAt) -> Settings {
    let policy = Policy {
        issuer: ISSUER.to_owned(),
        audiences: vec!["microtome".to_owned()],
        administrators: vec!["ada".to_owned()],
        ..Policy::default()
    };
    Settings { providers: vec![Provider { policy, keys }], ..Settings::of_secret(SECRET) }
}

/// No periodic refresh. Every unknown key triggers a fetch.
fn eager() -> RefreshIntervals {
    RefreshIntervals { refresh: HOUR, retry: Duration::ZERO, timeout: Duration::from_secs(10), files: HOUR }
}

/// As in production, fetches for unknown keys are rate-limited.
fn rate_limited() -> RefreshIntervals {
    RefreshIntervals { retry: HOUR, ..eager() }
}

fn token_of(forge: &Forge, kind: Kind) -> String {
    let (iat, aud) = (now_s(), "microtome");
    forge.sign(kind, &json!({ "iss": ISSUER, "aud": aud, "sub": "ada", "iat": iat, "exp": iat + 300 }))
}

#[tokio::test]
async fn a_providers_keys_are_fetched_when_the_first_token_comes() {
    let fake = MockProvider::start(ProviderBehaviour::ServesKeys(Forge::shared().jwks())).await;
    let auth = auth(&fake, rate_limited());
    for kind in Kind::ALL {
        assert_eq!(code(&auth, &token_of(Forge::shared(), kind)).await, None, "{kind:?}");
    }
    assert_eq!(fake.requests(), 1);
}

#[tokio::test]
async fn forged_key_ids_do_not_flood_the_provider() {
    let fake = MockProvider::start(ProviderBehaviour::ServesKeys(Forge::shared().jwks())).await;
    let auth = auth(&fake, rate_limited());
    assert_eq!(code(&auth, &token_of(Forge::shared(), Kind::EdDsa)).await, None);
    for _ in 0..50 {
        assert_eq!(code(&auth, &token_of(Forge::other(), Kind::EdDsa)).await, Some(Code::Unauthorized));
    }
    assert_eq!(fake.requests(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_requests_share_one_fetch() {
    let fake = MockProvider::start(ProviderBehaviour::ServesKeys(Forge::shared().jwks())).await;
    let auth = auth(&fake, rate_limited());
    let token = token_of(Forge::shared(), Kind::EdDsa);
    let tasks = (0..20).map(|_| {
        let (auth, token) = (auth.clone(), token.clone());
        tokio::spawn(async move { code(&auth, &token).await })
    });
    for task in tasks.collect::<Vec<_>>() {
        assert_eq!(task.await.unwrap(), None);
    }
    assert_eq!(fake.requests(), 1);
}

#[tokio::test]
async fn a_provider_rotates_its_keys_without_a_gap() {
    let (old, new) = (Forge::shared(), Forge::other());
    let fake = MockProvider::start(ProviderBehaviour::ServesKeys(old.jwks())).await;
    let auth = auth(&fake, eager());
    let (before, after) = (token_of(old, Kind::Es256), token_of(new, Kind::Es256));
    assert_eq!(code(&auth, &before).await, None);
    let both = [old.jwk(Kind::Es256), new.jwk(Kind::Es256)];
    fake.set_behaviour(ProviderBehaviour::ServesKeys(json!({ "keys": both })));
    // The first token with the new key is accepted, and old tokens still work.
    assert_eq!(code(&auth, &after).await, None);
    assert_eq!(code(&auth, &before).await, None);
    fake.set_behaviour(ProviderBehaviour::ServesKeys(new.jwks()));
    let stop = CancellationToken::new();
    let following = tokio::spawn(auth.clone().refresh_keys(stop.clone()));
    // Tokens of a removed key leave the cache.
    while code(&auth, &before).await.is_none() {
        tokio::task::yield_now().await;
    }
    assert_eq!(code(&auth, &before).await, Some(Code::Unauthorized));
    assert_eq!(code(&auth, &after).await, None);
    stop.cancel();
    following.await.unwrap();
}

#[tokio::test]
async fn the_last_keys_stay_while_their_provider_misbehaves() {
    let fake = MockProvider::start(ProviderBehaviour::ServesKeys(Forge::shared().jwks())).await;
    let auth = auth(&fake, RefreshIntervals { timeout: Duration::from_millis(300), ..eager() });
    let known = token_of(Forge::shared(), Kind::Rs256);
    assert_eq!(code(&auth, &known).await, None);
    let unknown = token_of(Forge::other(), Kind::Rs256);
    for behaviour in [
        ProviderBehaviour::Hangs,
        ProviderBehaviour::SendsTooMuch,
        ProviderBehaviour::Redirects,
        ProviderBehaviour::Responds(StatusCode::INTERNAL_SERVER_ERROR, "down"),
        ProviderBehaviour::Responds(StatusCode::OK, "<html>sign in</html>"),
        ProviderBehaviour::Responds(StatusCode::OK, ""),
        ProviderBehaviour::Responds(StatusCode::NO_CONTENT, ""),
    ] {
        fake.set_behaviour(behaviour);
        let (begin, requests) = (Instant::now(), fake.requests());
        assert_eq!(code(&auth, &unknown).await, Some(Code::Unauthorized));
        assert_eq!(fake.requests(), requests + 1);
        assert!(begin.elapsed() < Duration::from_secs(5));
        assert_eq!(code(&auth, &known).await, None);
    }
    fake.stop.cancel();
    assert_eq!(code(&auth, &unknown).await, Some(Code::Unauthorized));
    assert_eq!(code(&auth, &known).await, None);
}

#[tokio::test]
async fn an_unavailable_provider_gives_not_ready_until_it_recovers() {
    let fake = MockProvider::start(ProviderBehaviour::Responds(StatusCode::BAD_GATEWAY, "")).await;
    let auth = auth(&fake, eager());
    let token = token_of(Forge::shared(), Kind::Es256);
    assert_eq!(code(&auth, &token).await, Some(Code::NotReady));
    // The cluster's own tokens are not affected.
    assert_eq!(code(&auth, &auth.server_token("node").unwrap()).await, None);
    fake.set_behaviour(ProviderBehaviour::ServesKeys(Forge::shared().jwks()));
    assert_eq!(code(&auth, &token).await, None);
}

#[tokio::test]
async fn files_with_keys_are_read_again_when_they_change() {
    let folder = tempfile::tempdir().unwrap();
    let (providers, own) = (folder.path().join("provider.json"), folder.path().join("own.json"));
    let write = |path: &Path, forge: &Forge| fs::write(path, forge.jwks().to_string()).unwrap();
    write(&providers, Forge::shared());
    write(&own, Forge::shared());
    let settings = Settings { verifying_keys: Some(own.clone()), ..settings(KeysAt::File(providers.clone())) };
    let intervals = RefreshIntervals { files: Duration::from_millis(10), ..rate_limited() };
    let auth = Auth::with_intervals(&settings, intervals).unwrap();
    let claims = json!({ "sub": "node", "role": "server", "iat": now_s(), "exp": now_s() + 300 });
    let tokens = |forge: &Forge| [token_of(forge, Kind::EdDsa), forge.sign(Kind::EdDsa, &claims)];
    for token in tokens(Forge::shared()) {
        assert_eq!(code(&auth, &token).await, None);
    }
    let following = tokio::spawn(auth.clone().refresh_keys(CancellationToken::new()));
    write(&providers, Forge::other());
    write(&own, Forge::other());
    for (old, new) in tokens(Forge::shared()).into_iter().zip(tokens(Forge::other())) {
        while code(&auth, &new).await.is_some() || code(&auth, &old).await.is_none() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
    // Broken files leave the keys unchanged.
    fs::write(&own, "{").unwrap();
    fs::remove_file(&providers).unwrap();
    while auth.0.as_ref().unwrap().keys.failing() < 2 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    for token in tokens(Forge::other()) {
        assert_eq!(code(&auth, &token).await, None);
    }
    following.abort();
    assert!(Auth::new(&settings).is_err());
}
