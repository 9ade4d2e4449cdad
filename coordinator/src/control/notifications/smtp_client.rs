//! SMTP client (RFC 5321) for the configured mail server.

use super::{email_templates::Email, sender::DeliveryError};
use crate::config::{NotificationSettings, Smtp};
use lettre::{
    AsyncSmtpTransport, AsyncTransport as _, Message, Tokio1Executor,
    message::{Mailbox, header::ContentType},
    transport::smtp::{
        self, AsyncSmtpTransportBuilder,
        client::{Tls, TlsParameters},
        extension::ClientId,
    },
};
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct SmtpClient {
    transport: AsyncSmtpTransport<Tokio1Executor>,
    from: Mailbox,
    host: String,
}

impl SmtpClient {
    /// Returns `None` if no mail server is configured.
    ///
    /// # Errors
    /// Fails if the configuration is invalid.
    pub(super) fn new(settings: &NotificationSettings) -> Result<Option<Self>, String> {
        let Some(smtp) = &settings.smtp else { return Ok(None) };
        let from: Mailbox = smtp.from.parse().map_err(|error| format!("smtp_from: {error}"))?;
        let host = hello_name(smtp, &from);
        let transport = transport(smtp.url.as_str()).map_err(|error| format!("smtp: {error}"))?;
        let transport = transport.hello_name(ClientId::Domain(host.clone())).timeout(Some(CONNECT_TIMEOUT)).build();
        Ok(Some(Self { transport, from, host }))
    }

    pub(super) async fn log_in(&self) -> Result<(), DeliveryError> {
        self.transport.test_connection().await.map(drop).map_err(|error| classify(&error))
    }

    /// Sends an e-mail. `id` must be the same on every retry, so that mail clients can hide duplicates.
    pub(super) async fn send(&self, id: &str, to: &str, email: &Email) -> Result<(), DeliveryError> {
        let permanent = |error: String| DeliveryError::permanent(error);
        let to: Mailbox = to.parse().map_err(|error| permanent(format!("{to}: {error}")))?;
        let mail = Message::builder()
            .message_id(Some(format!("<{id}@{}>", self.host)))
            .date_now()
            .from(self.from.clone())
            .to(to)
            .subject(&email.subject)
            .header(ContentType::TEXT_PLAIN);
        let mail = mail.body(email.text.clone()).map_err(|error| permanent(error.to_string()))?;
        self.transport.send(mail).await.map(drop).map_err(|error| classify(&error))
    }
}

/// Classifies a 4yz or 5yz reply. 53z concerns authentication or TLS rather than one e-mail, so it counts as transient:
/// pending e-mails go out once the operator fixes the configuration.
fn classify(error: &smtp::Error) -> DeliveryError {
    let text = error.to_string();
    if error.is_permanent() && !text.contains("(53") {
        DeliveryError::permanent(text)
    } else if error.is_transient() {
        DeliveryError::deferred(text)
    } else {
        DeliveryError::transient(text)
    }
}

/// Returns the configured `EHLO` name, or else the host name. Mail servers require a domain, so an unqualified host
/// name gets the sender's.
fn hello_name(smtp: &Smtp, from: &Mailbox) -> String {
    let name = smtp.hello.clone().unwrap_or_else(|| rustix::system::uname().nodename().to_string_lossy().into_owned());
    if name.contains('.') || smtp.hello.is_some() { name } else { format!("{name}.{}", from.email.domain()) }
}

/// Requires STARTTLS, unless the URL says otherwise, or leads to loopback and has no password.
fn transport(url: &str) -> Result<AsyncSmtpTransportBuilder, Box<dyn std::error::Error>> {
    let (from_url, mut url) =
        (AsyncSmtpTransport::<Tokio1Executor>::from_url, reqwest::Url::parse(&with_encoded_login(url))?);
    match url.query_pairs().find(|(name, _)| name == "tls").map(|(_, choice)| choice == "none") {
        Some(true) => url.set_query(None),
        None if url.scheme() == "smtp" => {
            let (host, has_password) =
                (url.host_str().unwrap_or_default().trim_matches(['[', ']']), url.password().is_some());
            // Relays often sign their own certificate. Unverified encryption is still better than none (RFC 7435).
            let tls = TlsParameters::builder(host.to_owned()).dangerous_accept_invalid_certs(!has_password).build()?;
            let is_local = microtome_proto::tls::is_loopback(url.host_str().unwrap_or_default());
            return Ok(from_url(url.as_str())?.tls(if has_password || !is_local {
                Tls::Required(tls)
            } else {
                Tls::Opportunistic(tls)
            }));
        }
        _ => {}
    }
    Ok(from_url(url.as_str())?)
}

/// People paste passwords as they are, although these characters would end the host's part of a URL.
fn with_encoded_login(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else { return url.to_owned() };
    let Some((login, server)) = rest.rsplit_once('@') else { return url.to_owned() };
    format!("{scheme}://{}@{server}", login.replace('#', "%23").replace('/', "%2F").replace('?', "%3F"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::token::Secret;
    use std::{
        collections::VecDeque,
        sync::{Arc, Mutex},
    };
    use tokio::{
        io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
        net::TcpListener,
    };

    /// Starts a slow mail server that replies to each `RCPT` with the next of `replies` and records all input.
    async fn server(replies: &[&str]) -> (String, Arc<Mutex<Vec<String>>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, received) = (listener.local_addr().unwrap(), Arc::<Mutex<Vec<String>>>::default());
        let log = Arc::clone(&received);
        let mut replies: VecDeque<String> = replies.iter().map(|reply| format!("{reply}\r\n")).collect();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (read, mut write) = stream.into_split();
                let mut lines = BufReader::new(read).lines();
                let mut in_data = false;
                write.write_all(b"220 mail.example\r\n").await.unwrap();
                while let Ok(Some(line)) = lines.next_line().await {
                    log.lock().unwrap().push(line.clone());
                    if in_data && line != "." {
                        continue;
                    }
                    let reply = match line.split([' ', ':']).next().unwrap_or_default() {
                        "EHLO" => "250-mail.example\r\n250 8BITMIME\r\n".to_owned(),
                        "RCPT" => replies.pop_front().unwrap_or_else(|| "250 fine\r\n".to_owned()),
                        "DATA" => "354 go on\r\n".to_owned(),
                        _ => "250 fine\r\n".to_owned(),
                    };
                    in_data = reply.starts_with("354");
                    tokio::time::sleep(Duration::from_millis(20)).await;
                    if write.write_all(reply.as_bytes()).await.is_err() {
                        break;
                    }
                }
            }
        });
        (address.to_string(), received)
    }

    fn mail(address: &str, hello: Option<&str>) -> SmtpClient {
        let smtp = Smtp {
            url: Secret::new(format!("smtp://{address}")),
            from: "Microtome <microtome@lab.example>".to_owned(),
            hello: hello.map(str::to_owned),
        };
        SmtpClient::new(&NotificationSettings { smtp: Some(smtp), ..NotificationSettings::default() }).unwrap().unwrap()
    }

    fn email() -> Email {
        Email { link: None, subject: "tissue: done".to_owned(), text: "All of it.".to_owned() }
    }

    #[tokio::test]
    async fn an_e_mail_has_a_date_an_id_and_a_sender_with_a_name() {
        let (address, received) = server(&[]).await;
        mail(&address, Some("node-1.lab.example")).send("c-1.7", "ada@lab.example", &email()).await.unwrap();
        let received = received.lock().unwrap();
        assert_eq!(received[0], "EHLO node-1.lab.example");
        assert!(received.iter().any(|line| line == "Message-ID: <c-1.7@node-1.lab.example>"), "{received:?}");
        assert!(received.iter().any(|line| line.starts_with("Date: ")), "{received:?}");
        let own = mail(&address, None).host;
        assert!(own.contains('.') && !own.contains('['), "{own}");
    }

    #[tokio::test]
    async fn a_mail_server_without_tls_gets_nothing_unless_the_url_says_so() {
        for (query, is_sent) in [("", false), ("?tls=none", true)] {
            let (address, received) = server(&[]).await;
            // This leads to the server, but does not count as loopback.
            let address = address.replace("127.0.0.1", "0.0.0.0");
            let sent = mail(&format!("{address}{query}"), None).send("c-1.7", "ada@lab.example", &email()).await;
            assert_eq!(sent.is_ok(), is_sent, "{query}");
            assert_eq!(received.lock().unwrap().iter().any(|line| line.contains("ada@")), is_sent);
        }
    }

    #[tokio::test]
    async fn greylisting_is_transient_and_rejection_is_permanent() {
        let replies =
            ["451 4.7.1 Greylisted, try again later", "250 fine", "550 5.1.1 No such user", "535 5.7.8 log in"];
        let (address, _) = server(&replies).await;
        let mail = mail(&address, None);
        let email = email();
        let send = || mail.send("c-1.7", "ada@lab.example", &email);
        assert!(
            matches!(send().await, Err(DeliveryError { failure, is_permanent: false }) if failure.reason.contains("Greylisted"))
        );
        send().await.unwrap();
        assert!(
            matches!(send().await, Err(DeliveryError { failure, is_permanent: true }) if failure.reason.contains("No such user"))
        );
        assert!(matches!(send().await, Err(DeliveryError { is_permanent: false, .. })), "the operator can fix this");
    }
}
