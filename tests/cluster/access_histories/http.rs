//! Plain HTTP requests with a token or an S3 signature, independent of the client crate's version.

pub use crate::support::aws_signature::encoded;
use crate::support::{
    aws_signature::signed,
    harness::{TEST_TIMEOUT, eventually},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use reqwest::{Method, Request, RequestBuilder, header::HeaderMap, redirect::Policy};
use serde_json::Value;
use std::time::Instant;
use test_servers::{Seen as _, saw};

#[derive(Clone)]
pub enum Secret {
    None,
    Token(String),
    Link { id: String, token: String },
    KeyPair { id: String, key: String },
}

impl Secret {
    pub fn token(&self) -> Option<&str> {
        match self {
            Self::Token(token) | Self::Link { token, .. } => Some(token),
            Self::None | Self::KeyPair { .. } => None,
        }
    }

    pub fn share_id(&self) -> Option<&str> {
        match self {
            Self::Link { id, .. } | Self::KeyPair { id, .. } => Some(id),
            Self::None | Self::Token(_) => None,
        }
    }
}

#[derive(Debug)]
pub struct Answer {
    /// The method and the URL.
    pub request: String,
    pub status: u16,
    pub headers: HeaderMap,
    pub body: String,
    /// All headers and bodies, also those of redirects.
    pub everything: String,
}

impl Answer {
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }

    /// The string at a JSON pointer.
    pub fn text(&self, pointer: &str) -> String {
        let text = self.json().pointer(pointer).and_then(Value::as_str).map(str::to_owned);
        text.unwrap_or_else(|| panic!("no {pointer} in {}", self.summary()))
    }

    /// The parts of the body between two texts.
    pub fn between(&self, start: &str, end: &str) -> Vec<String> {
        self.body.split(start).skip(1).filter_map(|rest| Some(rest.split_once(end)?.0.to_owned())).collect()
    }

    pub fn location(&self) -> Option<&str> {
        self.headers.get("location")?.to_str().ok()
    }

    /// The ticket in the address that the answer leads to.
    pub fn ticket(&self) -> Option<Secret> {
        let token = self.location()?.split(['?', '&']).find_map(|it| it.strip_prefix("token="))?;
        Some(Secret::Token(token.to_owned()))
    }

    pub fn summary(&self) -> String {
        let body: String = self.body.chars().filter(|it| it.is_ascii() && !it.is_control()).take(300).collect();
        format!("{} -> {} {body}", self.request, self.status)
    }
}

pub struct Http {
    client: reqwest::Client,
    pub coordinator: String,
    pub node: String,
}

impl Http {
    pub fn new(coordinator: String, node: String) -> Self {
        let client = reqwest::Client::builder().no_proxy().tls_certs_only([]).redirect(Policy::none());
        Self { client: client.read_timeout(TEST_TIMEOUT).build().unwrap(), coordinator, node }
    }

    /// A path without a server goes to the coordinator.
    pub fn request(&self, method: Method, url: &str, secret: &Secret) -> RequestBuilder {
        let server = if url.starts_with('/') { &self.coordinator } else { "" };
        let builder = self.client.request(method, format!("{server}{url}")).header("tus-resumable", "1.0.0");
        match secret {
            Secret::None => builder,
            Secret::Token(token) | Secret::Link { token, .. } if url.starts_with("/swift/") => {
                builder.header("x-auth-token", token)
            }
            Secret::Token(token) | Secret::Link { token, .. } => builder.bearer_auth(token),
            Secret::KeyPair { id, key } => {
                RequestBuilder::from_parts(self.client.clone(), signed(builder.build().unwrap(), id, key))
            }
        }
    }

    /// Retries after 503, because on a busy machine the node can seem unreachable for a moment.
    pub async fn send(&self, builder: RequestBuilder) -> Answer {
        until_available(|| self.follow_redirects(builder.try_clone().unwrap())).await
    }

    /// Keeps the headers, and stays within the cluster.
    pub async fn follow_redirects(&self, builder: RequestBuilder) -> Answer {
        let mut request = builder.build().unwrap();
        let mut answer = self.send_once(&request).await;
        for _ in 0..5 {
            let Some(location) = answer.location().filter(|_| (300..400).contains(&answer.status)) else { break };
            *request.url_mut() = request.url().join(location).unwrap();
            let next = self.send_once(&request).await;
            answer = Answer { request: answer.request, everything: answer.everything + &next.everything, ..next };
        }
        answer
    }

    pub async fn send_once(&self, request: &Request) -> Answer {
        let line = format!("{} {}", request.method(), request.url());
        let server = request.url().origin().ascii_serialization();
        assert!(server == self.coordinator || server == self.node, "{line} leaves the cluster");
        // A pooled connection may have been closed.
        let response =
            eventually(&line, || async { self.client.execute(request.try_clone().unwrap()).await.seen() }).await;
        let (status, headers) = (response.status().as_u16(), response.headers().clone());
        let body = String::from_utf8_lossy(&response.bytes().await.unwrap()).into_owned();
        let mut everything = body.clone();
        for (name, value) in &headers {
            let value = String::from_utf8_lossy(value.as_bytes());
            everything.extend(["\n", &value]);
            if name == "upload-metadata" {
                let decoded = value.split([' ', ',']).filter_map(|word| STANDARD.decode(word).ok());
                everything.extend(decoded.filter_map(|bytes| String::from_utf8(bytes).ok()));
            }
        }
        Answer { request: line, status, headers, body, everything }
    }
}

/// Repeats a request while it gets 503, for at most half a minute.
pub async fn until_available<F: Future<Output = Answer>>(send: impl Fn() -> F) -> Answer {
    let start = Instant::now();
    eventually("an answer", || async {
        Some(saw(send().await)).filter(|it| it.status != 503 || start.elapsed().as_secs() >= 30)
    })
    .await
}
