//! `[traces]`: export of traces to an OpenTelemetry collector.

use super::{ConfigError, ConfigLayers, file::ConfigValue};
use microtome_coordinator::TraceSettings;
use serde::Deserialize;

const SAMPLE_PERCENT: u32 = 10;

/// `[traces]`: used by all servers.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct TracesSection {
    url: ConfigValue<String>,
    sample_percent: ConfigValue<u32>,
}

impl ConfigLayers {
    /// Resolves `[traces]`. Returns `None` if no collector is configured.
    pub(super) fn traces(&self) -> Result<Option<TraceSettings>, ConfigError> {
        let section = &self.file.traces;
        let percent = self.get_or(&section.sample_percent, None, "TRACES_SAMPLE_PERCENT", SAMPLE_PERCENT)?;
        if percent.value > 100 {
            return Err(percent.invalid(format!("sample_percent is {}: it must be 0 to 100", percent.value)));
        }
        let url = self.get(&section.url, None, "TRACES_URL")?.filter(|url| !url.value.is_empty());
        url.map(|url| TraceSettings::new(&url.value, percent.value).map_err(|error| url.invalid(error))).transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traces_need_a_valid_url_and_percentage() {
        let traces = |text: &str| ConfigLayers::of(&format!("[traces]\n{text}"), &[]).unwrap().traces();
        assert_eq!(traces(""), Ok(None));
        assert_eq!(traces("url = 'http://otel:4318'"), Ok(TraceSettings::new("http://otel:4318", 10).ok()));
        let error = |text| traces(text).unwrap_err().to_string();
        assert!(error("url = 'otel:4318'").starts_with("cluster.toml, line 2: 'otel:4318' is not a valid URL"));
        assert_eq!(error("sample_percent = 101"), "cluster.toml, line 2: sample_percent is 101: it must be 0 to 100");
    }
}
