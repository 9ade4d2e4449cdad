//! Tests request authentication.

#[path = "../../../../../proto/src/token/tests/mock_identity_provider.rs"]
mod mock_identity_provider;
mod mock_provider;
mod providers;

use super::*;
use axum::{
    http::{HeaderValue, header},
    response::Response,
};
use microtome_proto::token::{Right, TICKET_S, Ticket};

const SECRET: &str = "a secret of some length";

async fn authenticate(auth: &Auth, request: &str, token: Option<&str>) -> Result<Caller, Problem> {
    let (method, uri) = request.split_once(' ').unwrap();
    let bearer = token.map(|token| (header::AUTHORIZATION, format!("Bearer {token}").parse().unwrap()));
    let headers = HeaderMap::from_iter(bearer);
    let role = if uri.starts_with("/internal") { Role::Server } else { Role::Administrator };
    auth.check(role, &method.parse().unwrap(), &uri.parse().unwrap(), &headers).await
}

async fn code(auth: &Auth, token: &str) -> Option<Code> {
    authenticate(auth, "GET /v1/cluster", Some(token)).await.err().map(|problem| problem.code)
}

#[tokio::test]
async fn a_secret_makes_tokens_mandatory() {
    let auth = Auth::new(&Settings::of_secret(SECRET)).unwrap();
    let server = auth.server_token("node").unwrap();
    let rejected = async |request: &str, token: Option<&str>| {
        authenticate(&auth, request, token).await.err().map(|problem| problem.code)
    };
    assert_eq!(rejected("POST /internal/v1/uploads", Some(&server)).await, None);
    assert_eq!(rejected(&format!("GET /x?a=b&token={server}"), None).await, None);
    assert_eq!(rejected("GET /x", None).await, Some(Code::Unauthorized));
    assert_eq!(rejected("GET /x", Some("x.y.z")).await, Some(Code::Unauthorized));
    let claims = Claims::new("somebody", Role::Administrator, now_s(), 60);
    let person = Signer::from_secret(SECRET).unwrap().sign(&claims).unwrap();
    assert_eq!(rejected("GET /v1/cluster", Some(&person)).await, None);
    assert_eq!(rejected("POST /internal/v1/uploads", Some(&person)).await, Some(Code::Forbidden));
    // Internal routes need a server token regardless of their path.
    let uri = Uri::from_static("/other");
    let headers = HeaderMap::from_iter([(header::AUTHORIZATION, format!("Bearer {person}").parse().unwrap())]);
    assert!(auth.check(Role::Server, &Method::GET, &uri, &headers).await.is_err());
    let old = Signer::from_secret(SECRET).unwrap().sign(&Claims::new("old", Role::Administrator, 1_000, 60)).unwrap();
    assert_eq!(rejected("GET /v1/cluster", Some(&old)).await, Some(Code::TokenExpired));
}

#[tokio::test]
async fn a_ticket_passes_the_fast_path_once_verified() {
    let auth = Auth::new(&Settings::of_secret(SECRET)).unwrap();
    let caller =
        authenticate(&auth, "POST /v1/materials/m-1/tokens", auth.server_token("page").as_deref()).await.unwrap();
    let ticket = new_ticket(&"m-1".parse().unwrap(), [Right::Pixels], None).unwrap();
    let issued = auth.issue_ticket(&caller, &caller.grantor(), ticket.clone(), 300).unwrap();
    assert!((290_000..=300_000).contains(&issued.expires_at.millis_since(Timestamp::now())));
    let uri: Uri = format!("/tiles/m-1/0/0_0.jpg?token={}", issued.token).parse().unwrap();
    let nothing = HeaderMap::new();
    assert!(auth.fast_path_caller(&Method::GET, &uri, &nothing).is_none());
    let viewer = auth.check(Role::Administrator, &Method::GET, &uri, &nothing).await.unwrap();
    assert_eq!((viewer.name(), viewer.bearer().unwrap().role), ("page", Role::Ticket));
    assert!(auth.fast_path_caller(&Method::GET, &uri, &nothing).is_some());
    let other: Uri = format!("/tiles/m-2/0/0_0.jpg?token={}", issued.token).parse().unwrap();
    assert!(auth.fast_path_caller(&Method::GET, &other, &nothing).is_none());
    assert_eq!(
        auth.check(Role::Administrator, &Method::GET, &other, &nothing).await.unwrap_err().code,
        Code::Forbidden
    );
    let open = Auth::default().issue_ticket(&Caller::unrestricted(), &Grantor::default(), ticket, 300);
    assert_eq!(open.err().unwrap().code, Code::Conflict);
}

/// Otherwise a reader could extend their access for ever by asking again with each new token.
#[tokio::test]
async fn a_redirect_neither_widens_nor_prolongs_a_ticket() {
    let auth = Auth::new(&Settings::of_secret(SECRET)).unwrap();
    let ticket = new_ticket(&"m-1".parse().unwrap(), [Right::Pixels], Some("ben".to_owned())).unwrap();
    for (left_s, expected_s) in [(3600, TICKET_S), (100, 100)] {
        let now = now_s();
        let claims = Claims { ticket: Some(ticket.clone()), ..Claims::new("ada", Role::Ticket, now, left_s) };
        let given = redirected(&auth, &claims).await;
        assert!((now + expected_s..now + expected_s + 5).contains(&given.validity.until_s), "{left_s}");
        assert_eq!(Ticket { id: ticket.id.clone(), ..given.ticket.clone().unwrap() }, ticket);
    }
}

/// A ticket has no leeway of its own.
#[tokio::test]
async fn a_token_within_its_leeway_gets_through_a_redirect() {
    let auth = Auth::new(&Settings::of_secret(SECRET)).unwrap();
    let claims = Claims::new("ada", Role::Administrator, now_s() - 60, 55);
    assert_eq!(redirected(&auth, &claims).await.validity.until_s, claims.exp + LEEWAY_S);
}

/// Returns the bearer of the ticket with which a caller is redirected.
async fn redirected(auth: &Auth, claims: &Claims) -> Arc<Bearer> {
    let token = Signer::from_secret(SECRET).unwrap().sign(claims).unwrap();
    let caller = authenticate(auth, "GET /dzi/m-1.dzi", Some(&token)).await.unwrap();
    let mut response = Response::default();
    response.headers_mut().insert(header::LOCATION, HeaderValue::from_static("http://node/dzi/m-1.dzi"));
    auth.add_redirect_token(&caller, &"m-1".parse().unwrap(), &mut response).unwrap();
    let (_, given) = response.headers()[header::LOCATION].to_str().unwrap().split_once("?token=").unwrap();
    auth.bearer(given).await.unwrap()
}

/// Otherwise a leaked server token would grant full access for a day.
#[tokio::test]
async fn a_server_with_a_wrong_clock_can_only_register_and_send_heartbeats() {
    let auth = Auth::new(&Settings::of_secret(SECRET)).unwrap();
    let an_hour_off = |now_s| Signer::from_secret(SECRET).unwrap().sign(&Claims::new("node", Role::Server, now_s, 300));
    for token in [an_hour_off(now_s() - 3600).unwrap(), an_hour_off(now_s() + 3600).unwrap()] {
        for request in ["POST /internal/v1/nodes", "POST /internal/v1/nodes/n-1/heartbeat"] {
            assert!(authenticate(&auth, request, Some(&token)).await.is_ok(), "{request}");
        }
        for request in [
            "POST /internal/v1/nodes/n-1/inventory",
            "POST /internal/v1/nodes/n-1/runs/heartbeat",
            "POST /internal/v1/raft/append",
            "GET /internal/v1/nodes",
            "DELETE /v1/materials/m-1",
            "GET /v1/materials/m-1/file",
        ] {
            assert!(authenticate(&auth, request, Some(&token)).await.is_err(), "{request}");
        }
        assert!(auth.bearer(&token).await.is_err());
    }
}

/// Only coordinators know which spaces allow anonymous access.
#[tokio::test]
async fn anonymous_requests_are_limited_to_reads_on_coordinators() {
    let closed = Auth::new(&Settings::of_secret(SECRET)).unwrap();
    let coordinator = closed.clone().with_cluster_state();
    let caller = authenticate(&coordinator, "GET /v1/materials/m-1/file", None).await.unwrap();
    assert!(caller.needs_permission_check() && caller.bearer().is_none() && caller.owner().is_none());
    for request in ["DELETE /v1/materials/m-1", "GET /v1/materials", "GET /metrics", "POST /internal/v1/uploads"] {
        assert_eq!(authenticate(&coordinator, request, None).await.unwrap_err().code, Code::Unauthorized, "{request}");
    }
    let wrong = authenticate(&coordinator, "GET /v1/materials/m-1/file", Some("x.y.z")).await.unwrap_err();
    assert_eq!(wrong.code, Code::Unauthorized, "an invalid token is not treated as anonymous");
    assert_eq!(authenticate(&closed, "GET /v1/materials/m-1/file", None).await.unwrap_err().code, Code::Unauthorized);
    let uri = Uri::from_static("/v1/materials/m-1/file");
    assert!(coordinator.fast_path_caller(&Method::GET, &uri, &HeaderMap::new()).is_none());
}

#[test]
fn a_servers_token_is_used_more_than_once() {
    let auth = Auth::new(&Settings::of_secret(SECRET)).unwrap();
    let first = auth.server_token("node").unwrap();
    assert_eq!(auth.server_token("node").unwrap(), first);
    assert_ne!(auth.server_token("coordinator").unwrap(), first);
    assert!(Auth::default().server_token("node").is_none());
}

#[test]
fn an_open_server_stays_on_loopback() {
    let open = Auth::default();
    assert!(open.check_address("127.0.0.1".parse().unwrap()).is_ok());
    assert!(open.check_address("0.0.0.0".parse().unwrap()).is_err());
    let closed = Auth::new(&Settings::of_secret(SECRET)).unwrap();
    assert!(closed.check_address("0.0.0.0".parse().unwrap()).is_ok());
}

#[tokio::test]
async fn a_revoked_token_is_rejected_even_if_it_was_cached() {
    let auth = Auth::new(&Settings::of_secret(SECRET)).unwrap();
    let signer = Signer::from_secret(SECRET).unwrap();
    let token = |name: &str| signer.sign(&Claims::new(name, Role::Administrator, now_s(), 60)).unwrap();
    let (revoked, other) = (token("ada"), token("bob"));
    let check = async |token: &str| {
        let uri = Uri::try_from(format!("/v1/cluster?token={token}")).unwrap();
        let checked = auth.check(Role::Administrator, &Method::GET, &uri, &HeaderMap::new()).await;
        (
            checked.map(|_| ()).map_err(|problem| problem.code),
            auth.fast_path_caller(&Method::GET, &uri, &HeaderMap::new()).is_some(),
        )
    };
    assert_eq!(check(&revoked).await, (Ok(()), true));
    auth.revoke(1, vec![token_hash(&revoked)]);
    assert_eq!(auth.revoked_version(), 1);
    for _ in 0..2 {
        assert_eq!(check(&revoked).await, (Err(Code::TokenRevoked), false));
        assert_eq!(check(&other).await, (Ok(()), true));
    }
    // Revoking a session revokes its tokens.
    let mut claims = Claims::new("u-7", Role::User, now_s(), 60);
    claims.session = Some("s-1".parse().unwrap());
    let user = signer.sign(&claims).unwrap();
    assert_eq!(check(&user).await.0, Ok(()));
    auth.revoke(2, vec![token_hash(&revoked), "s-1".to_owned()]);
    for _ in 0..2 {
        assert_eq!(check(&user).await, (Err(Code::TokenRevoked), false));
        assert_eq!(check(&other).await, (Ok(()), true));
    }
    // The same claims under another signature are the same token.
    let (signed, _) = revoked.rsplit_once('.').unwrap();
    assert_eq!(check(&format!("{signed}.AAAA")).await.0, Err(Code::TokenRevoked));
    // An older version is ignored.
    auth.revoke(0, Vec::new());
    assert_eq!(check(&revoked).await.0, Err(Code::TokenRevoked));
    auth.revoke(3, Vec::new());
    assert_eq!(check(&revoked).await, (Ok(()), true));
}
