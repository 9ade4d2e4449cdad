//! SMTP client (RFC 5321) for the configured mail server.

use super::compose::Letter;
use crate::config::{Messages as Settings, Smtp};
use lettre::{
    AsyncSmtpTransport, AsyncTransport as _, Message, Tokio1Executor,
    message::{Mailbox, header::ContentType},
    transport::smtp::{self, extension::ClientId},
};
use std::time::Duration;

const CONNECTED_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// A retry may succeed: greylisting, no response, or an authentication failure.
    Later(String),
    /// The server rejected this e-mail permanently.
    Refused(String),
}

pub(super) struct Mail {
    transport: AsyncSmtpTransport<Tokio1Executor>,
    from: Mailbox,
    host: String,
}

impl Mail {
    /// Returns `None` if no mail server is configured.
    ///
    /// # Errors
    /// Fails if the configuration is invalid.
    pub(super) fn new(settings: &Settings) -> Result<Option<Self>, String> {
        let Some(smtp) = &settings.smtp else { return Ok(None) };
        let from: Mailbox = smtp.from.parse().map_err(|error| format!("smtp_from: {error}"))?;
        let host = own_name(smtp, &from);
        let transport = AsyncSmtpTransport::<Tokio1Executor>::from_url(smtp.url.as_str());
        let transport = transport.map_err(|error| format!("smtp: {error}"))?;
        let transport = transport.hello_name(ClientId::Domain(host.clone())).timeout(Some(CONNECTED_WITHIN)).build();
        Ok(Some(Self { transport, from, host }))
    }

    /// Sends an e-mail. `id` must be the same on every retry, so that mail clients can hide duplicates.
    pub(super) async fn send(&self, id: &str, to: &str, letter: &Letter) -> Result<(), Failure> {
        let refused = |error: String| Failure::Refused(error);
        let to: Mailbox = to.parse().map_err(|error| refused(format!("{to}: {error}")))?;
        let mail = Message::builder()
            .message_id(Some(format!("<{id}@{}>", self.host)))
            .date_now()
            .from(self.from.clone())
            .to(to)
            .subject(&letter.subject)
            .header(ContentType::TEXT_PLAIN);
        let mail = mail.body(letter.text.clone()).map_err(|error| refused(error.to_string()))?;
        self.transport.send(mail).await.map(drop).map_err(|error| failure(&error))
    }
}

/// Classifies a 4yz or 5yz reply. 53z concerns authentication or TLS rather than one e-mail, so it counts as transient:
/// pending e-mails go out once the operator fixes the configuration.
fn failure(error: &smtp::Error) -> Failure {
    let text = error.to_string();
    match error.is_permanent() && !text.contains("(53") {
        true => Failure::Refused(text),
        false => Failure::Later(text),
    }
}

/// Returns the configured `EHLO` name, or else the host name. Mail servers require a domain, so an unqualified host
/// name gets the sender's.
fn own_name(smtp: &Smtp, from: &Mailbox) -> String {
    let name = smtp.hello.clone().unwrap_or_else(|| rustix::system::uname().nodename().to_string_lossy().into_owned());
    match name.contains('.') || smtp.hello.is_some() {
        true => name,
        false => format!("{name}.{}", from.email.domain()),
    }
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
    async fn server(answers: &[&str]) -> (String, Arc<Mutex<Vec<String>>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, said) = (listener.local_addr().unwrap(), Arc::<Mutex<Vec<String>>>::default());
        let kept = Arc::clone(&said);
        let mut answers: VecDeque<String> = answers.iter().map(|answer| format!("{answer}\r\n")).collect();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (read, mut write) = stream.into_split();
                let mut lines = BufReader::new(read).lines();
                let mut is_letter = false;
                write.write_all(b"220 mail.example\r\n").await.unwrap();
                while let Ok(Some(line)) = lines.next_line().await {
                    kept.lock().unwrap().push(line.clone());
                    if is_letter && line != "." {
                        continue;
                    }
                    let answer = match line.split([' ', ':']).next().unwrap_or_default() {
                        "EHLO" => "250-mail.example\r\n250 8BITMIME\r\n".to_owned(),
                        "RCPT" => answers.pop_front().unwrap_or_else(|| "250 fine\r\n".to_owned()),
                        "DATA" => "354 go on\r\n".to_owned(),
                        _ => "250 fine\r\n".to_owned(),
                    };
                    is_letter = answer.starts_with("354");
                    tokio::time::sleep(Duration::from_millis(20)).await;
                    if write.write_all(answer.as_bytes()).await.is_err() {
                        break;
                    }
                }
            }
        });
        (address.to_string(), said)
    }

    fn mail(address: &str, hello: Option<&str>) -> Mail {
        let smtp = Smtp {
            url: Secret::new(format!("smtp://{address}")),
            from: "Microtome <microtome@lab.example>".to_owned(),
            hello: hello.map(str::to_owned),
        };
        Mail::new(&Settings { smtp: Some(smtp), ..Settings::default() }).unwrap().unwrap()
    }

    fn letter() -> Letter {
        Letter { subject: "tissue: done".to_owned(), text: "All of it.".to_owned() }
    }

    #[tokio::test]
    async fn an_e_mail_has_a_date_an_id_and_a_sender_with_a_name() {
        let (address, said) = server(&[]).await;
        mail(&address, Some("node-1.lab.example")).send("c-1.7", "ada@lab.example", &letter()).await.unwrap();
        let said = said.lock().unwrap();
        assert_eq!(said[0], "EHLO node-1.lab.example");
        assert!(said.iter().any(|line| line == "Message-ID: <c-1.7@node-1.lab.example>"), "{said:?}");
        assert!(said.iter().any(|line| line.starts_with("Date: ")), "{said:?}");
        let own = mail(&address, None).host;
        assert!(own.contains('.') && !own.contains('['), "{own}");
    }

    #[tokio::test]
    async fn greylisting_is_transient_and_rejection_is_permanent() {
        let answers =
            ["451 4.7.1 Greylisted, try again later", "250 fine", "550 5.1.1 No such user", "535 5.7.8 log in"];
        let (address, _) = server(&answers).await;
        let mail = mail(&address, None);
        let letter = letter();
        let send = || mail.send("c-1.7", "ada@lab.example", &letter);
        assert!(matches!(send().await, Err(Failure::Later(why)) if why.contains("Greylisted")));
        send().await.unwrap();
        assert!(matches!(send().await, Err(Failure::Refused(why)) if why.contains("No such user")));
        assert!(matches!(send().await, Err(Failure::Later(_))), "the operator can fix this");
    }
}
