//! The packets and messages of an association (PS3.8, 9.3 and PS3.7, 6.3).
//!
//! `dicom_ul` encodes the packets. Data packets are taken apart here, so that an instance streams through one buffer.

use crate::dicom_json;
use anyhow::{Context as _, bail, ensure};
use dicom_ul::pdu::{PDataValue, PDataValueType, Pdu, UserVariableItem, read_pdu, write_pdu};
use microtome_incoming_http::dicom::{
    Dataset, IMPLEMENTATION_CLASS,
    attributes::{self as tag, Attribute},
};
use std::{io, time::Duration};
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};

pub(super) const APPLICATION_CONTEXT: &str = "1.2.840.10008.3.1.1.1";
pub(super) const RESPONSE: u16 = 0x8000;
pub(super) const NO_DATA_SET: u16 = 0x0101;
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(20);
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(300);
const DATA_PACKET: u8 = 4;
const PACKET_LEN_MAX: u32 = 1 << 20;
/// Of a command or a request for commitment, in which 10,000 instances fit.
const MESSAGE_LEN_MAX: usize = 2 << 20;
const FRAGMENT_HEADER_LEN: u32 = 6;

pub(super) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

pub(super) struct Connection {
    stream: BufReader<Box<dyn Stream>>,
    /// Bytes of the current data packet after the current fragment.
    packet_left: u32,
    fragment_left: usize,
    /// Bytes of the buffer that the caller has been given.
    lent: usize,
    /// The presentation context of the current fragment.
    context: u8,
    is_last: bool,
    /// The longest packet that the peer takes.
    sent_len_max: u32,
}

pub(super) enum Received {
    /// With its presentation context.
    Command(u8, Dataset),
    Control(Pdu),
}

impl Connection {
    pub(super) fn new(stream: Box<dyn Stream>) -> Self {
        Self {
            stream: BufReader::with_capacity(256 << 10, stream),
            packet_left: 0,
            fragment_left: 0,
            lent: 0,
            context: 0,
            is_last: false,
            sent_len_max: PACKET_LEN_MAX,
        }
    }

    pub(super) fn own_variables() -> Vec<UserVariableItem> {
        vec![
            UserVariableItem::MaxLength(PACKET_LEN_MAX),
            UserVariableItem::ImplementationClassUID(IMPLEMENTATION_CLASS.to_owned()),
        ]
    }

    pub(super) fn obey(&mut self, variables: &[UserVariableItem]) {
        for variable in variables {
            if let UserVariableItem::MaxLength(len @ 1..) = variable {
                self.sent_len_max = (*len).max(64);
            }
        }
    }

    /// Waits between messages, and may be cancelled. Returns false if the peer has hung up.
    pub(super) async fn has_more(&mut self) -> bool {
        self.stream.fill_buf().await.is_ok_and(|bytes| !bytes.is_empty())
    }

    pub(super) async fn receive(&mut self) -> anyhow::Result<Received> {
        if let Some(packet) = self.begin_packet().await? {
            return Ok(Received::Control(packet));
        }
        let command = dicom_json::parse(&self.whole(true).await?, true).context("a command is malformed")?;
        Ok(Received::Command(self.context, command))
    }

    /// Returns the next packet, unless it has data.
    async fn begin_packet(&mut self) -> anyhow::Result<Option<Pdu>> {
        if self.packet_left > 0 {
            return Ok(None);
        }
        let header @ [kind, _, len @ ..] = self.header().await?;
        let len = u32::from_be_bytes(len);
        if kind == DATA_PACKET && len > 0 {
            self.packet_left = len;
            return Ok(None);
        }
        ensure!(len <= PACKET_LEN_MAX, "the peer does not speak DICOM, or uses TLS while this node has no certificate");
        let mut packet = [&header[..], &vec![0; len as usize]].concat();
        in_time(self.stream.read_exact(&mut packet[header.len()..])).await?;
        Ok(Some(read_pdu(&packet[..], PACKET_LEN_MAX, false)?.context("a packet is cut short")?))
    }

    async fn header(&mut self) -> anyhow::Result<[u8; 6]> {
        let mut header = [0; 6];
        in_time(self.stream.read_exact(&mut header)).await.map(|_| header)
    }

    /// Returns the next bytes of a command or data set, or `None` at its end.
    pub(super) async fn chunk(&mut self, is_command: bool) -> anyhow::Result<Option<&[u8]>> {
        self.stream.consume(std::mem::take(&mut self.lent));
        while self.fragment_left == 0 {
            if std::mem::take(&mut self.is_last) {
                return Ok(None);
            }
            if self.begin_packet().await?.is_some() {
                bail!("the peer has ended the association within a message");
            }
            let [len @ .., context, flags] = self.header().await?;
            let len = u32::from_be_bytes(len).saturating_add(4);
            ensure!((FRAGMENT_HEADER_LEN..=self.packet_left).contains(&len), "a fragment does not fit its packet");
            ensure!(
                (flags & 1 != 0) == is_command && (is_command || context == self.context),
                "messages are interleaved"
            );
            self.packet_left -= len;
            (self.fragment_left, self.context, self.is_last) =
                ((len - FRAGMENT_HEADER_LEN) as usize, context, flags & 2 != 0);
        }
        let bytes = in_time(self.stream.fill_buf()).await?;
        ensure!(!bytes.is_empty(), "the peer has hung up within a message");
        self.lent = bytes.len().min(self.fragment_left);
        self.fragment_left -= self.lent;
        Ok(Some(&bytes[..self.lent]))
    }

    pub(super) async fn whole(&mut self, is_command: bool) -> anyhow::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        while let Some(chunk) = self.chunk(is_command).await? {
            bytes.extend_from_slice(chunk);
            ensure!(bytes.len() <= MESSAGE_LEN_MAX, "a message has more than {MESSAGE_LEN_MAX} bytes");
        }
        Ok(bytes)
    }

    pub(super) async fn send(&mut self, packet: Pdu) -> anyhow::Result<()> {
        let mut bytes = Vec::new();
        write_pdu(&mut bytes, &packet)?;
        in_time(self.stream.write_all(&bytes)).await?;
        in_time(self.stream.flush()).await
    }

    pub(super) async fn send_message(&mut self, context: u8, command: Dataset, data: &[u8]) -> anyhow::Result<()> {
        let command = command.with(tag::CommandDataSetType, if data.is_empty() { NO_DATA_SET } else { 1 });
        let command = command.encode_group(tag::CommandGroupLength, true);
        for (value_type, bytes) in [(PDataValueType::Command, &command[..]), (PDataValueType::Data, data)] {
            let mut fragments = bytes.chunks((self.sent_len_max - FRAGMENT_HEADER_LEN) as usize & !1);
            while let Some(fragment) = fragments.next() {
                let value = PDataValue {
                    presentation_context_id: context,
                    value_type: value_type.clone(),
                    is_last: fragments.len() == 0,
                    data: fragment.to_vec(),
                };
                self.send(Pdu::PData { data: vec![value] }).await?;
            }
        }
        Ok(())
    }

    /// Lets the peer read the last packet.
    pub(super) async fn close(mut self) {
        let _ = tokio::time::timeout(HANDSHAKE_TIMEOUT, self.stream.shutdown()).await;
    }
}

pub(super) fn number(command: &Dataset, attribute: Attribute) -> u16 {
    command.text(attribute).parse().unwrap_or(0)
}

async fn in_time<T>(step: impl Future<Output = io::Result<T>>) -> anyhow::Result<T> {
    Ok(tokio::time::timeout(IDLE_TIMEOUT, step).await.context("the peer has fallen silent")??)
}
