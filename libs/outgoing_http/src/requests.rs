//! Sends requests with a client for [outside](crate::clients::outside) the cluster.

use crate::{
    diagnosis::root_cause,
    proxies,
    redirects::{RedirectError, Redirects},
};
use reqwest::{Client, Request, Response};

/// Why a request has no usable response. It shows no path or query, which may hold a secret.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// The server has not answered. It names the proxy, if there is one.
    #[error("{0}")]
    NoResponse(String),
    /// Repeating the request does not help.
    #[error(transparent)]
    Redirect(#[from] RedirectError),
}

/// Sends a request, and follows no redirect.
///
/// # Errors
/// Fails if the server does not answer.
pub async fn send(client: &Client, request: Request) -> Result<Response, RequestError> {
    let url = request.url().clone();
    let response = Box::pin(client.execute(request)).await.map_err(|error| {
        RequestError::NoResponse(format!("{}{}", root_cause(&error.without_url()), proxies::note(&url)))
    })?;
    match proxies::own_answer(&url, response.status(), response.headers()) {
        Some(answer) => Err(RequestError::NoResponse(answer)),
        None => Ok(response),
    }
}

/// Sends a request, and follows its redirects. Its credentials stay within its origin.
///
/// # Errors
/// Fails if a server does not answer, or a redirect cannot be followed.
pub async fn follow(client: &Client, mut request: Request) -> Result<Response, RequestError> {
    let mut redirects = Redirects::new(request.url().clone());
    loop {
        // A streamed body cannot be sent again.
        let Some(mut next) = request.try_clone() else { return send(client, request).await };
        let method = request.method().clone();
        let response = send(client, request).await?;
        if !redirects.advance(&method, next.headers_mut(), response.status(), response.headers())? {
            return Ok(response);
        }
        next.url_mut().clone_from(redirects.url());
        request = next;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{clients::outside, mock_server::MockServer};
    use reqwest::{RequestBuilder, StatusCode};

    fn client() -> Client {
        outside().tls_certs_only([]).build().unwrap()
    }

    async fn followed(request: RequestBuilder) -> Result<Response, RequestError> {
        follow(&client(), request.build().unwrap()).await
    }

    fn redirecting(status: u16, target: &str) -> MockServer {
        let head = format!("{status} Moved\r\nlocation: {target}");
        MockServer::start(move |_| head.clone())
    }

    /// Redirects to itself, from any other path to `/final`.
    fn moved_within(status: u16) -> MockServer {
        MockServer::start(move |request| {
            if request.contains(" /final ") {
                return "200 OK".to_owned();
            }
            format!("{status} Moved\r\nlocation: /final")
        })
    }

    #[tokio::test]
    async fn another_origin_gets_the_range_but_no_credential_of_any_kind() {
        for status in [301, 302, 303, 307, 308] {
            let foreign = MockServer::start(|_| "200 OK".to_owned());
            let own = redirecting(status, &foreign.url);
            let mut request = client().get(format!("{}/a?signature=secret", own.url.replace("//", "//ada:secret@")));
            for name in ["x-auth-token", "x-auth-key", "x-amz-security-token", "cookie", "not-invented-yet"] {
                request = request.header(name, "secret");
            }
            assert_eq!(followed(request.header("range", "bytes=3-")).await.unwrap().status(), StatusCode::OK);

            assert!(own.requests()[0].contains("authorization: Basic"));
            let [arrived] = foreign.requests().try_into().unwrap();
            assert!(arrived.contains("range: bytes=3-"), "{arrived}");
            assert!(!arrived.contains("secret") && !arrived.contains("authorization"), "{arrived}");
        }
    }

    #[tokio::test]
    async fn a_token_does_not_return_when_the_other_origin_redirects_to_itself() {
        let cdn = moved_within(302);
        let hub = redirecting(302, &cdn.url);
        let response = followed(client().get(&hub.url).bearer_auth("secret")).await.unwrap();
        assert_eq!(response.url().as_str(), format!("{}/final", cdn.url));
        assert_eq!(cdn.requests().len(), 2);
        assert!(!cdn.requests().concat().contains("secret"), "{:?}", cdn.requests());
    }

    #[tokio::test]
    async fn a_redirect_within_the_origin_keeps_the_token_and_the_body() {
        let server = moved_within(307);
        followed(client().post(&server.url).bearer_auth("secret").body("password")).await.unwrap();
        let [_, last] = server.requests().try_into().unwrap();
        assert!(last.starts_with("POST /final ") && last.contains("Bearer secret") && last.ends_with("password"));
    }

    #[tokio::test]
    async fn a_body_goes_to_no_other_origin_and_a_write_does_not_become_a_read() {
        let foreign = MockServer::start(|_| "200 OK".to_owned());
        let same = moved_within(303);
        for server in [&redirecting(307, &foreign.url), &redirecting(302, &foreign.url), &same] {
            let error = followed(client().post(&server.url).body("password")).await.unwrap_err();
            assert!(error.to_string().contains("POST request with a redirect to http://127.0.0.1:"), "{error}");
            assert_eq!(server.requests().len(), 1);
        }
        assert!(foreign.requests().is_empty());
    }

    #[tokio::test]
    async fn a_refusal_after_a_redirect_says_that_the_credentials_stayed_behind() {
        let foreign = MockServer::start(|_| "401 Unauthorized".to_owned());
        let own = redirecting(307, &format!("{}/a?signature=secret", foreign.url));
        let error = followed(client().get(&own.url).header("x-auth-key", "secret")).await.unwrap_err().to_string();
        assert!(error.starts_with(&format!("{} redirects to {}, which answers 401", own.url, foreign.url)), "{error}");
        assert_eq!(followed(client().get(&own.url)).await.unwrap().status(), StatusCode::UNAUTHORIZED);
    }

    #[tokio::test]
    async fn endless_redirects_end() {
        let server = redirecting(302, "/again");
        let error = followed(client().get(&server.url)).await.unwrap_err();
        assert!(error.to_string().ends_with("after 10 redirects"), "{error}");
    }
}
