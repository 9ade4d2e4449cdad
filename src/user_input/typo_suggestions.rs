//! Suggests corrections for unknown keys and environment variables.

use super::variable_names::VARIABLES;
use microtome_proto::text::find_nearest;
use std::env;

/// Variables that the command line itself reads.
const CLI_VARIABLES: [&str; 7] = ["SERVER", "TOKEN", "CA", "CONFIG", "LOG", "TO_TOKEN", "TO_CA"];
/// Variables that servers set for their child programs, which may in turn run this binary.
const PROGRAM_VARIABLES: [&str; 12] =
    ["FILE", "ID", "NAME", "SIZE", "MEDIA_TYPE", "BLAKE3", "SPACE", "CASE", "RUN", "API", "ROOT", "NOTIFY"];

/// An unrecognised `MICROTOME_` variable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnknownVariable {
    pub(crate) name: String,
    pub(crate) nearest: Option<String>,
}

impl UnknownVariable {
    /// Returns `None` if the variable is known or belongs to another program.
    pub(crate) fn of(name: &str) -> Option<Self> {
        let short = name.strip_prefix("MICROTOME_")?;
        let mut known = VARIABLES.iter().chain(&CLI_VARIABLES).copied();
        if known.clone().chain(PROGRAM_VARIABLES).any(|known| known == short) || is_orchestrator_variable(short) {
            return None;
        }
        // Edit distance does not catch a missing or extra suffix.
        let nearest = find_nearest(short, known.clone())
            .or_else(|| known.find(|known| known.len() >= 4 && (known.starts_with(short) || short.starts_with(known))));
        Some(Self { name: name.to_owned(), nearest: nearest.map(|nearest| format!("MICROTOME_{nearest}")) })
    }

    pub(crate) fn describe(&self) -> String {
        let nearest = self.nearest.as_ref().map(|nearest| format!(": did you mean {nearest}?")).unwrap_or_default();
        format!("the variable {} has no effect{nearest}", self.name)
    }
}

/// Whether Kubernetes or Docker links generated this variable, for a service with a name like `microtome-node`.
fn is_orchestrator_variable(name: &str) -> bool {
    let parts: Vec<_> = name.split('_').collect();
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_port = |window: &[&str]| window[0] == "PORT" && is_number(window[1]) && matches!(window[2], "TCP" | "UDP");
    name == "PORT"
        || name.ends_with("_PORT")
        || name.contains("SERVICE_HOST")
        || name.contains("SERVICE_PORT")
        || parts.windows(3).any(is_port)
}

/// Returns misspelt variables of the command-line client. Servers report misspelt server settings.
pub(crate) fn find_misspelt_variables() -> Vec<UnknownVariable> {
    let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let is_cli_variable = |unknown: &UnknownVariable| {
        let nearest = unknown.nearest.as_deref().and_then(|name| name.strip_prefix("MICROTOME_"));
        nearest.is_some_and(|nearest| CLI_VARIABLES.contains(&nearest))
    };
    names.filter_map(|name| UnknownVariable::of(&name)).filter(is_cli_variable).collect()
}

/// Rewrites serde's "unknown field" error, which lists the valid keys, and adds a suggestion.
pub(crate) fn describe_unknown_key(message: &str) -> Option<String> {
    let mut quoted = message.strip_prefix("unknown field ")?.split('`').skip(1).step_by(2);
    let (key, known): (_, Vec<_>) = (quoted.next()?, quoted.collect());
    let section = || {
        let suffix = format!("_{}", key.to_uppercase());
        let section = VARIABLES.iter().find_map(|name| name.strip_suffix(suffix.as_str()))?;
        Some(if section == "COORDINATOR" {
            "[[coordinators]]".to_owned()
        } else {
            format!("[{}]", section.to_lowercase())
        })
    };
    let hint = match (find_nearest(key, known.iter().copied()), section()) {
        (Some(nearest), _) => format!(": did you mean '{nearest}'?"),
        (None, Some(section)) => format!(": it belongs under {section}."),
        (None, None) => ".".to_owned(),
    };
    let known: Vec<_> = known.iter().map(|key| format!("'{key}'")).collect();
    Some(format!("unknown key '{key}'{hint} Valid keys: {}", known.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_variable_gets_a_suggestion() {
        let nearest = |name: &str| UnknownVariable::of(name).map(|unknown| unknown.nearest.unwrap_or_default());
        assert_eq!(nearest("MICROTOME_SEVER").unwrap(), "MICROTOME_SERVER");
        assert_eq!(nearest("MICROTOME_NODE_RESERV").unwrap(), "MICROTOME_NODE_RESERVE");
        assert_eq!(nearest("MICROTOME_COORDINATORS_LISTEN").unwrap(), "MICROTOME_COORDINATOR_LISTEN");
        assert_eq!(nearest("MICROTOME_IMAGE").unwrap(), "");
        let others = ["SERVICE_HOST", "SERVICE_PORT_HTTP", "PORT", "NODE_PORT_7500_TCP_ADDR", "NODE_SERVICE_HOST"];
        for name in others.into_iter().chain(["SERVER", "NODE_ZONE", "BLAKE3", "RUN"]) {
            assert_eq!(nearest(&format!("MICROTOME_{name}")), None, "{name}");
        }
        assert_eq!(nearest("PATH"), None);
    }

    #[test]
    fn an_unknown_key_gets_a_suggested_name_or_section() {
        let describe = |key: &str| {
            describe_unknown_key(&format!("unknown field `{key}`, expected one of `name`, `population`")).unwrap()
        };
        assert_eq!(
            describe("popluation"),
            "unknown key 'popluation': did you mean 'population'? Valid keys: 'name', 'population'"
        );
        assert!(describe("reserve").contains("it belongs under [node]"));
        assert!(describe("nonsense").starts_with("unknown key 'nonsense'. Valid keys"));
        assert_eq!(describe_unknown_key("invalid type"), None);
    }
}
