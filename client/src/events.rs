//! The stream of a cluster's changes.

use crate::{ByteStream, Client, ClientError, generated_requests};
use microtome_proto::event::Event;

/// Maximum size of an event, in bytes.
const EVENT_LEN_MAX: usize = 16 << 20;

/// The stream of `GET /v1/events`. Servers close it after a few minutes.
#[derive(Debug)]
pub struct Events {
    stream: ByteStream,
    /// Received bytes that do not form a complete event yet.
    buffer: Vec<u8>,
}

impl Client {
    /// `GET /v1/events`: subscribes to the changes that the caller is allowed to see.
    ///
    /// # Errors
    /// Error codes include `forbidden`.
    pub async fn events(&self) -> Result<Events, ClientError> {
        Ok(Events { stream: self.stream(generated_requests::listen()).await?, buffer: Vec::new() })
    }
}

impl Events {
    /// Returns the next event, or `None` if the server closed the stream.
    ///
    /// # Errors
    /// [`ClientError::Unreachable`] if the connection is lost.
    pub async fn next(&mut self) -> Result<Option<Event>, ClientError> {
        loop {
            while let Some(end) = self.buffer.windows(2).position(|pair| pair == b"\n\n") {
                let block: Vec<u8> = self.buffer.drain(..end + 2).collect();
                // Skip unknown events from newer servers.
                if let Some(event) = parse(&String::from_utf8_lossy(&block)) {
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
