//! A mock identity provider.

use super::mock_identity_provider::Forge;
use axum::{
    Router,
    body::Body,
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
    routing::get,
};
use serde_json::Value;
use std::sync::{
    Arc, Mutex,
    atomic::{AtomicUsize, Ordering},
};
use tokio_util::sync::CancellationToken;

/// How the provider responds to a request for its keys.
#[derive(Clone)]
pub(super) enum ProviderBehaviour {
    ServesKeys(Value),
    Responds(StatusCode, &'static str),
    Redirects,
    SendsTooMuch,
    Hangs,
}

pub(super) struct MockProvider {
    pub(super) url: String,
    behaviour: Arc<Mutex<ProviderBehaviour>>,
    requests: Arc<AtomicUsize>,
    pub(super) stop: CancellationToken,
}

impl MockProvider {
    pub(super) async fn start(behaviour: ProviderBehaviour) -> Self {
        let (behaviour, requests, stop) =
            (Arc::new(Mutex::new(behaviour)), Arc::<AtomicUsize>::default(), CancellationToken::new());
        let (current, count) = (Arc::clone(&behaviour), Arc::clone(&requests));
        let keys = move || {
            count.fetch_add(1, Ordering::SeqCst);
            let behaviour = current.lock().unwrap().clone();
            async move { behaviour.respond().await }
        };
        let listener = crate::listen("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/keys", listener.local_addr().unwrap());
        let router = Router::new().route("/keys", get(keys)).route("/good", get(good));
        tokio::spawn(crate::serve(listener, None, crate::Proxies::default(), None, None, router, stop.clone()));
        Self { url, behaviour, requests, stop }
    }

    pub(super) fn set_behaviour(&self, behaviour: ProviderBehaviour) {
        *self.behaviour.lock().unwrap() = behaviour;
    }

    pub(super) fn requests(&self) -> usize {
        self.requests.load(Ordering::SeqCst)
    }
}

async fn good() -> Response {
    axum::Json(Forge::shared().jwks()).into_response()
}

impl ProviderBehaviour {
    async fn respond(self) -> Response {
        match self {
            Self::ServesKeys(keys) => axum::Json(keys).into_response(),
            Self::Responds(status, text) => (status, text).into_response(),
            Self::Redirects => (StatusCode::FOUND, [(header::LOCATION, "/good")]).into_response(),
            Self::SendsTooMuch => Body::from(vec![b' '; 10 << 20]).into_response(),
            Self::Hangs => std::future::pending().await,
        }
    }
}
