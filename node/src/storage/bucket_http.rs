//! Gives object_store our client for outside the cluster. Its own has other rules for proxies and redirects.

use async_trait::async_trait;
use microtome_outgoing_http::{clients, proxies, redirects::Redirects, root_cause};
use object_store::{
    ClientOptions,
    client::{HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService},
};
use reqwest::Url;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Debug)]
pub(super) struct BucketConnector;

impl HttpConnector for BucketConnector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        // Parts are sent faster on a connection each than with HTTP/2.
        let builder = clients::outside().http1_only().connect_timeout(CONNECT_TIMEOUT).timeout(REQUEST_TIMEOUT);
        match builder.build() {
            Ok(client) => Ok(HttpClient::new(BucketHttp(client))),
            Err(error) => Err(object_store::Error::Generic { store: "S3", source: error.into() }),
        }
    }
}

#[derive(Debug)]
struct BucketHttp(reqwest::Client);

#[async_trait]
impl HttpService for BucketHttp {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let mut redirects = Redirects::new(Url::parse(&request.uri().to_string()).map_err(permanent)?);
        let method = request.method().clone();
        loop {
            let response = self.send(request.clone(), redirects.url()).await?;
            let advanced = redirects.advance(&method, request.headers_mut(), response.status(), response.headers());
            if !advanced.map_err(permanent)? {
                return Ok(response);
            }
            *request.uri_mut() = redirects.url().as_str().parse().map_err(permanent)?;
        }
    }
}

impl BucketHttp {
    /// The kind of an error decides whether the library repeats the request.
    async fn send(&self, request: HttpRequest, url: &Url) -> Result<HttpResponse, HttpError> {
        let response = self.0.call(request).await.map_err(|error| {
            let text = format!("error sending request: {}{}", root_cause(&error), proxies::note(url));
            HttpError::new_boxed(error.kind(), text.into())
        })?;
        match proxies::own_answer(url, response.status(), response.headers()) {
            Some(answer) => Err(HttpError::new_boxed(HttpErrorKind::Request, answer.into())),
            None => Ok(response),
        }
    }
}

fn permanent(error: impl std::error::Error + Send + Sync + 'static) -> HttpError {
    HttpError::new(HttpErrorKind::Unknown, error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Router, http::HeaderMap, response::Redirect};
    use object_store::client::HttpRequestBody;
    use tokio::net::TcpListener;

    async fn serve(router: Router) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, router).await });
        url
    }

    #[tokio::test]
    async fn a_read_follows_a_redirect_without_credentials_and_a_write_does_not() {
        let foreign = serve(Router::new().fallback(async |headers: HeaderMap| format!("{headers:?}"))).await;
        let bucket = serve(Router::new().fallback(move || std::future::ready(Redirect::temporary(&foreign)))).await;
        let http = BucketHttp(clients::outside().tls_certs_only([]).build().unwrap());
        let request = |method: &str| {
            let builder = http::Request::builder().method(method).uri(&bucket).header("range", "bytes=3-");
            let signed = builder.header("authorization", "secret").header("x-amz-security-token", "secret");
            signed.body(HttpRequestBody::empty()).unwrap()
        };

        let arrived = http.call(request("GET")).await.unwrap().into_body().bytes().await.unwrap();
        let arrived = String::from_utf8_lossy(&arrived);
        assert!(arrived.contains("bytes=3-") && !arrived.contains("secret"), "{arrived}");
        let error = http.call(request("PUT")).await.unwrap_err();
        assert!(error.to_string().contains("PUT request with a redirect"), "{error}");
    }
}
