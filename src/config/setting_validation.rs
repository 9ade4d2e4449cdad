//! Validation of individual settings, beyond their syntax.

use super::{ConfigError, Setting, coordinator::CoordinatorEntry};
use crate::user_input::values::ConfigDuration;
use microtome_node::{CheckConfig, Config as NodeConfig};
use microtome_proto::{
    CoordinatorId,
    limits::{COORDINATORS_MAX, LABELS_MAX, NAME_LEN_MAX, POPULATION_MAX},
    tls::is_loopback,
};
use std::{collections::BTreeMap, path::Path, time::Duration};

/// Shortest time between heartbeats, in milliseconds.
const HEARTBEAT_MS_MIN: u64 = 50;
/// Upper limit of the heartbeat, unreachable and down times: one day, in milliseconds.
const TIMING_MS_MAX: u64 = 86_400_000;
/// Maximum timeout of an upload check.
const CHECK_TIMEOUT_MAX: Duration = Duration::from_secs(86_400);
/// Maximum number of concurrent checks per node.
const CHECK_CONCURRENCY_MAX: usize = 64;
/// Maximum number of concurrent runs per node.
const RUNS_MAX: usize = 1024;

pub(super) fn listen(listen: Setting<String>) -> Result<String, ConfigError> {
    let port = listen.value.rsplit_once(':').filter(|(host, _)| !host.is_empty());
    if port.is_none_or(|(_, port)| port.parse::<u16>().is_err()) {
        let message =
            format!("'{}' is not a valid listen address: expected HOST:PORT, such as 127.0.0.1:7400", listen.value);
        return Err(listen.invalid(message));
    }
    Ok(listen.value)
}

pub(super) fn url(url: &Setting<String>) -> Result<String, ConfigError> {
    microtome_client::check_address(&url.value).map_err(|error| url.invalid(error))
}

/// Returns a coordinator's URL. It must match the coordinator list, because all other servers use that.
pub(super) fn own_url(
    configured: Option<&Setting<String>>,
    id: CoordinatorId,
    listed: Option<&str>,
) -> Result<Option<String>, ConfigError> {
    let Some(configured) = configured else { return Ok(listed.map(str::to_owned)) };
    let address = url(configured)?;
    match listed {
        Some(listed) if listed != address => Err(configured.invalid(format!(
            "coordinator {id} is listed with the url {listed}, which all other servers use: leave {address} out, or \
             change 'coordinators' on every server"
        ))),
        _ => Ok(Some(address)),
    }
}

/// Detects a node with a loopback address and a remote coordinator, which would direct clients to an unreachable
/// address. Returns both addresses.
pub(crate) fn unreachable_loopback(node: &NodeConfig) -> Option<(&str, &str)> {
    let address = node.url.as_ref().unwrap_or(&node.listen);
    let remote = node.coordinators.iter().find(|coordinator| !is_loopback(coordinator))?;
    is_loopback(address).then_some((address, remote))
}

/// The host and port in a URL, to listen on.
pub(super) fn authority(url: &str) -> Option<String> {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split('/').next()?;
    authority.rsplit_once(':').map(|_| authority.to_owned())
}

pub(super) fn name(name: Setting<String>) -> Result<String, ConfigError> {
    if name.value.is_empty() || name.value.len() > NAME_LEN_MAX || name.value.chars().any(char::is_control) {
        return Err(
            name.invalid(format!("a name must be 1 to {NAME_LEN_MAX} bytes long and contain no control characters"))
        );
    }
    Ok(name.value)
}

pub(super) fn population(population: &Setting<u32>) -> Result<u32, ConfigError> {
    if !(1..=POPULATION_MAX).contains(&population.value) {
        return Err(
            population.invalid(format!("population = {} is not between 1 and {POPULATION_MAX}", population.value))
        );
    }
    Ok(population.value)
}

pub(super) fn at_least_one(key: &str, number: &Setting<usize>) -> Result<usize, ConfigError> {
    match number.value {
        0 => Err(number.invalid(format!("{key} = 0 would prevent lost replicas from being replaced: use at least 1"))),
        number => Ok(number),
    }
}

pub(super) fn runs_max(runs: &Setting<usize>) -> Result<usize, ConfigError> {
    if runs.value > RUNS_MAX {
        return Err(runs.invalid(format!("runs_max = {} is more than {RUNS_MAX}", runs.value)));
    }
    Ok(runs.value)
}

/// Requires an absolute path, so that the program does not depend on `PATH`.
pub(super) fn check_program(program: Setting<Vec<String>>) -> Result<Vec<String>, ConfigError> {
    match program.value.first() {
        Some(path) if Path::new(path).is_absolute() => Ok(program.value),
        Some(name) => Err(program.invalid(format!("'{name}' is not an absolute path, such as /usr/bin/…"))),
        None => Err(program.invalid("the list is empty: specify a program and its arguments, or remove the setting")),
    }
}

pub(super) fn check_refuse_on(statuses: Setting<Vec<u8>>) -> Result<Vec<u8>, ConfigError> {
    if statuses.value.contains(&0) {
        Err(statuses.invalid("exit status 0 always accepts the file: use statuses from 1 to 255"))
    } else {
        Ok(statuses.value)
    }
}

pub(super) fn check_url(url: Setting<String>) -> Result<String, ConfigError> {
    match CheckConfig::check_url(&url.value) {
        Ok(()) => Ok(url.value),
        Err(message) => Err(url.invalid(message)),
    }
}

pub(super) fn check_timeout(within: &Setting<ConfigDuration>) -> Result<Duration, ConfigError> {
    match within.value.0 {
        time if (Duration::from_secs(1)..=CHECK_TIMEOUT_MAX).contains(&time) => Ok(time),
        _ => Err(within.invalid("the check timeout must be between 1 second and 1 day")),
    }
}

pub(super) fn check_concurrency(at_once: &Setting<usize>) -> Result<usize, ConfigError> {
    match at_once.value {
        1..=CHECK_CONCURRENCY_MAX => Ok(at_once.value),
        other => Err(at_once.invalid(format!("at_once = {other} is not between 1 and {CHECK_CONCURRENCY_MAX}"))),
    }
}

pub(super) fn labels(labels: Setting<BTreeMap<String, String>>) -> Result<BTreeMap<String, String>, ConfigError> {
    let fits = |text: &String| text.len() <= NAME_LEN_MAX && !text.chars().any(char::is_control);
    if labels.value.len() > LABELS_MAX {
        return Err(labels.invalid(format!("a node can have at most {LABELS_MAX} labels, not {}", labels.value.len())));
    }
    if let Some((key, _)) = labels.value.iter().find(|(key, value)| key.is_empty() || !fits(key) || !fits(value)) {
        return Err(
            labels.invalid(format!("the label '{key}' is empty, longer than {NAME_LEN_MAX} bytes or not plain text"))
        );
    }
    Ok(labels.value)
}

/// Requires `heartbeat_ms < unreachable_after_ms < down_after_ms`.
pub(super) fn timing(
    heartbeat: &Setting<u64>,
    unreachable: &Setting<u64>,
    down: &Setting<u64>,
) -> Result<(), ConfigError> {
    if heartbeat.value < HEARTBEAT_MS_MIN {
        return Err(heartbeat.invalid(format!("heartbeat_ms = {} is less than {HEARTBEAT_MS_MIN}", heartbeat.value)));
    }
    if down.value > TIMING_MS_MAX {
        return Err(down.invalid(format!("down_after_ms = {} is more than a day", down.value)));
    }
    ensure_greater(("unreachable_after_ms", unreachable), ("heartbeat_ms", heartbeat))?;
    ensure_greater(("down_after_ms", down), ("unreachable_after_ms", unreachable))
}

/// Repair cannot start before a node is down. The default is raised to `down_after_ms` if necessary.
pub(super) fn repair_after(repair: &Setting<u64>, down: &Setting<u64>) -> Result<u64, ConfigError> {
    if repair.origin.is_some() && repair.value < down.value {
        let (repair_ms, down_ms) = (repair.value, down.value);
        return Err(
            repair.invalid(format!("repair_after_ms ({repair_ms}) must not be less than down_after_ms ({down_ms})"))
        );
    }
    Ok(repair.value.max(down.value))
}

fn ensure_greater(larger: (&str, &Setting<u64>), smaller: (&str, &Setting<u64>)) -> Result<(), ConfigError> {
    if larger.1.value > smaller.1.value {
        return Ok(());
    }
    // If only one of the two was set, report the error there.
    let setting = if larger.1.origin.is_some() { larger.1 } else { smaller.1 };
    let (larger, smaller) = ((larger.0, larger.1.value), (smaller.0, smaller.1.value));
    Err(setting.invalid(format!("{} ({}) must be more than {} ({})", larger.0, larger.1, smaller.0, smaller.1)))
}

pub(super) fn coordinators(all: Vec<CoordinatorEntry>) -> Result<BTreeMap<CoordinatorId, String>, ConfigError> {
    let mut checked: BTreeMap<CoordinatorId, String> = BTreeMap::new();
    for one in all {
        let (id, address) = (one.id.value, url(&one.url)?);
        if id == 0 {
            return Err(one.id.invalid("coordinators are numbered from 1"));
        }
        if checked.contains_key(&id) {
            return Err(one.id.invalid(format!("two coordinators have the id {id}")));
        }
        if checked.values().any(|other| *other == address) {
            return Err(one.url.invalid(format!("two coordinators have the url {address}")));
        }
        if checked.len() == COORDINATORS_MAX {
            return Err(one.id.invalid(format!(
                "at most {COORDINATORS_MAX} coordinators are supported: more would only slow down writes"
            )));
        }
        checked.insert(id, address);
    }
    Ok(checked)
}
