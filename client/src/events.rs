//! The stream of a cluster's changes.

use crate::{ByteStream, Client, ClientError, generated_requests};
use microtome_proto::event::Event;
use reqwest::header::{HeaderName, HeaderValue};

/// Maximum size of an event, in bytes.
const EVENT_LEN_MAX: usize = 16 << 20;

/// The stream of `GET /v1/events`. Servers close it after a few minutes.
#[derive(Debug)]
pub struct Events {
    stream: ByteStream,
    /// Received bytes that do not form a complete event yet.
    buffer: Vec<u8>,
    last_id: Option<String>,
}

impl Client {
    /// `GET /v1/events`: subscribes to the changes that the caller is allowed to see.
    ///
    /// With the [`last_id`](Events::last_id) of an earlier stream, it goes on after that, or begins with [`Event::Missed`].
    ///
    /// # Errors
    /// Error codes include `forbidden`.
    pub async fn events(&self, last_id: Option<&str>) -> Result<Events, ClientError> {
        let mut call = generated_requests::listen();
        if let Some(id) = last_id {
            let id = HeaderValue::from_str(id).unwrap_or(HeaderValue::from_static("invalid"));
            call = call.header(HeaderName::from_static("last-event-id"), id);
        }
        Ok(Events { stream: self.stream(call).await?, buffer: Vec::new(), last_id: last_id.map(str::to_owned) })
    }
}

impl Events {
    /// Returns the id from which another stream can go on. There is none while the cluster is being upgraded.
    pub fn last_id(&self) -> Option<&str> {
        self.last_id.as_deref()
    }

    /// Returns the next event, or `None` if the server closed the stream.
    ///
    /// # Errors
    /// [`ClientError::Unreachable`] if the connection is lost.
    pub async fn next(&mut self) -> Result<Option<Event>, ClientError> {
        loop {
            while let Some(end) = self.buffer.windows(2).position(|pair| pair == b"\n\n") {
                let block: Vec<u8> = self.buffer.drain(..end + 2).collect();
                let block = String::from_utf8_lossy(&block);
                if let Some(id) = block.lines().find_map(|line| line.strip_prefix("id:")) {
                    self.last_id = Some(id.trim().to_owned());
                }
                // Skip unknown events from newer servers.
                if let Some(event) = parse(&block) {
                    return Ok(Some(event));
                }
            }
            if self.buffer.len() > EVENT_LEN_MAX {
                return Err(ClientError::protocol(self.stream.server(), "an event that exceeds the size limit"));
            }
            match self.stream.chunk().await? {
                Some(chunk) => self.buffer.extend_from_slice(&chunk),
                None => return Ok(None),
            }
        }
    }
}

/// Parses one server-sent event. Lines that start with a colon are keep-alives.
fn parse(block: &str) -> Option<Event> {
    let (mut name, mut data) = ("", String::new());
    for line in block.lines() {
        if let Some(rest) = line.strip_prefix("event:") {
            name = rest.trim();
        } else if let Some(rest) = line.strip_prefix("data:") {
            data.push_str(rest.strip_prefix(' ').unwrap_or(rest));
        }
    }
    if name == "missed" {
        return Some(Event::Missed);
    }
    let data = serde_json::from_str::<serde_json::Value>(&data).ok()?;
    serde_json::from_value(serde_json::json!({ "event": name, "data": data })).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_events_are_parsed_and_others_skipped() {
        let gone = parse("event: material_deleted\ndata: \"m-7\"\n\n").unwrap();
        assert!(matches!(gone, Event::MaterialDeleted(id) if id.as_str() == "m-7"));
        assert!(matches!(parse("event: missed\ndata: {}\n\n"), Some(Event::Missed)));
        assert!(parse(": alive\n\n").is_none() && parse("event: comet\ndata: {}\n\n").is_none());
    }
}
