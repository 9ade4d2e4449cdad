//! The DICOM receiver's settings: allowed senders and their spaces.

use microtome_proto::proxy::TrustedProxies;
use std::{net::IpAddr, time::Duration};

/// `[dicom]`. Without senders, nothing is received.
#[derive(Debug, Clone, Default)]
pub struct DicomConfig {
    /// `HOST:PORT` for C-STORE. STOW-RS uses the node's usual port.
    pub listen: Option<String>,
    /// The title that senders call.
    pub ae_title: String,
    /// The time without a new instance after which a series becomes a slide.
    pub settled: Duration,
    /// The allowed senders.
    pub senders: Vec<DicomSender>,
}

/// A scanner or archive that may send slides.
#[derive(Debug, Clone)]
pub struct DicomSender {
    /// Its calling title.
    pub ae_title: String,
    /// The networks that it connects from.
    pub from: TrustedProxies,
    /// The space for its slides.
    pub space: String,
    /// Whether its connections must be encrypted, in both directions.
    pub tls: bool,
    /// `HOST:PORT` for reports of storage commitment. Without it, they go to the association that has asked.
    pub report_to: Option<String>,
}

impl DicomConfig {
    pub(crate) fn sender(&self, title: &str, address: IpAddr, is_encrypted: bool) -> Result<&DicomSender, String> {
        match self
            .senders
            .iter()
            .find(|sender| sender.ae_title.eq_ignore_ascii_case(title) && sender.from.contains(address))
        {
            Some(sender) if sender.tls && !is_encrypted => {
                Err(format!("{} must use TLS. If it cannot, set tls = false in its [[dicom.senders]]", sender.ae_title))
            }
            Some(sender) => Ok(sender),
            None => Err(format!("{title:?} at {address} is not among [[dicom.senders]]")),
        }
    }
}
