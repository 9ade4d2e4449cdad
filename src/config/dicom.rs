//! `[dicom]`: the scanners and archives that may send slides to nodes.

use super::{ConfigError, ConfigLayers, Setting, file::ConfigValue, setting_validation};
use crate::user_input::values::ConfigDuration;
use microtome_node::{DicomConfig, DicomSender};
use microtome_proto::{proxy::TrustedProxies, tls::is_loopback};
use serde::Deserialize;
use std::{net::IpAddr, time::Duration};
use toml::Spanned;

const SETTLED: Duration = Duration::from_secs(10);

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct DicomSection {
    listen: ConfigValue<String>,
    ae_title: ConfigValue<String>,
    settled: ConfigValue<ConfigDuration>,
    senders: Vec<SenderSection>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct SenderSection {
    ae_title: Spanned<String>,
    from: Spanned<Vec<String>>,
    space: Spanned<String>,
    tls: Option<bool>,
    report_to: ConfigValue<String>,
}

impl SenderSection {
    fn is_on_loopback(&self) -> bool {
        let is_local = |network: &String| {
            let address = network.split('/').next().unwrap_or_default();
            address.trim().parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
        };
        self.from.get_ref().iter().all(is_local) && self.report_to.iter().all(|address| is_loopback(address.get_ref()))
    }
}

impl ConfigLayers {
    pub(super) fn dicom(&self) -> Result<DicomConfig, ConfigError> {
        let section = &self.file.dicom;
        let listen = self.get(&section.listen, None, "DICOM_LISTEN")?.filter(|listen| !listen.value.is_empty());
        if let Some(listen) = listen.as_ref().filter(|_| section.senders.is_empty()) {
            return Err(listen.invalid("nobody may send DICOM: add a [[dicom.senders]] for each scanner"));
        }
        Ok(DicomConfig {
            listen: listen.map(setting_validation::listen).transpose()?,
            ae_title: ae_title(&self.get_or(&section.ae_title, None, "DICOM_AE_TITLE", "MICROTOME".to_owned())?)?,
            settled: self.get_or(&section.settled, None, "DICOM_SETTLED", ConfigDuration(SETTLED))?.value.0,
            senders: section.senders.iter().map(|sender| self.dicom_sender(sender)).collect::<Result<_, _>>()?,
        })
    }

    pub(super) fn dicom_spaces(&self) -> std::collections::BTreeSet<String> {
        self.file.dicom.senders.iter().map(|sender| sender.space.get_ref().clone()).collect()
    }

    fn dicom_sender(&self, section: &SenderSection) -> Result<DicomSender, ConfigError> {
        let setting =
            |text: &Spanned<String>| Setting { value: text.get_ref().clone(), origin: Some(self.file.origin(text)) };
        let from = match TrustedProxies::parse(section.from.get_ref().iter().map(String::as_str)) {
            Ok(from) if from.is_empty() => Err("'from' needs the sender's address, such as [\"10.0.4.21\"]".to_owned()),
            from => from,
        };
        Ok(DicomSender {
            ae_title: ae_title(&setting(&section.ae_title))?,
            from: from.map_err(|why| ConfigError::at(self.file.origin(&section.from).0, why))?,
            space: setting_validation::name(setting(&section.space))?,
            tls: section.tls.unwrap_or(!section.is_on_loopback()),
            report_to: section.report_to.as_ref().map(setting).map(setting_validation::listen).transpose()?,
        })
    }
}

fn ae_title(setting: &Setting<String>) -> Result<String, ConfigError> {
    let title = setting.value.trim();
    if (1..=16).contains(&title.len()) && title.bytes().all(|byte| matches!(byte, b' '..=b'~') && byte != b'\\') {
        Ok(title.to_owned())
    } else {
        Err(setting.invalid(format!("{title:?} is not an AE title: use 1 to 16 ASCII characters, without a backslash")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_on_another_machine_needs_tls_unless_that_is_turned_off() {
        for (settings, needs_tls) in [
            ("from = ['10.0.4.21']", true),
            ("from = ['127.0.0.1', '10.0.4.0/24']", true),
            ("from = ['127.0.0.1']\nreport_to = 'pacs:104'", true),
            ("from = ['10.0.4.21']\ntls = false", false),
            ("from = ['127.0.0.0/8', '::1']", false),
        ] {
            let text = format!("[[dicom.senders]]\nae_title = 'A'\nspace = 'scans'\n{settings}");
            let config = ConfigLayers::of(&text, &[]).unwrap().dicom().unwrap();
            assert_eq!(config.senders[0].tls, needs_tls, "{settings}");
        }
    }
}
