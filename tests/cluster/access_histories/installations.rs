//! The settings with which each way of installing starts, taken from the installers themselves.

use crate::cluster::installed::test_servers::TestServers;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    process::Command,
};
use test_servers::{Process, free_port};

/// Values by the names of their environment variables.
pub type Settings = BTreeMap<String, String>;

/// Names, addresses, folders, secrets and timing. The test's cluster has its own, and none decides who may read.
const OF_THE_SITE: [&str; 8] = [
    "MICROTOME_CLUSTER_NAME",
    "MICROTOME_CLUSTER_POPULATION",
    "MICROTOME_CLUSTER_HEARTBEAT_MS",
    "MICROTOME_COORDINATORS",
    "MICROTOME_COORDINATOR_ID",
    "MICROTOME_COORDINATOR_INITIALISED",
    "MICROTOME_SERVE_ADDRESS",
    "MICROTOME_TLS_NAMES",
];
const ENDINGS_OF_THE_SITE: [&str; 4] = ["_URL", "_LISTEN", "_DATA_DIR", "_FILE"];

/// Ways that come to the same settings count once. The first is the empty configuration of an installation by hand.
pub fn distinct_settings() -> Vec<Settings> {
    let ways = [
        Settings::new(),
        from_toml(&written_by_setup()),
        from_toml(&written_by_serve()),
        from_toml(include_str!("../../../packaging/kubernetes/cluster.toml")),
        from_compose(include_str!("../../../packaging/container/compose.yaml")),
    ];
    let mut distinct = BTreeSet::new();
    for mut settings in ways {
        settings.retain(|name, _| !is_of_the_site(name));
        distinct.insert(settings);
    }
    distinct.into_iter().collect()
}

fn is_of_the_site(name: &str) -> bool {
    OF_THE_SITE.contains(&name) || ENDINGS_OF_THE_SITE.iter().any(|ending| name.ends_with(ending))
}

fn written_by_setup() -> String {
    let site = TestServers::installed(1);
    site.servers[0].run("sudo microtome cluster setup --first");
    site.servers[0].run("cat /etc/microtome/cluster.toml")
}

fn written_by_serve() -> String {
    let data = tempfile::tempdir().unwrap();
    let mut serve = Command::new(env!("CARGO_BIN_EXE_microtome"));
    serve.args(["serve", "--colleagues", "--no-browser", "--json", &format!("--listen=127.0.0.1:{}", free_port())]);
    serve.arg("--data").arg(data.path()).env("HOME", data.path());
    let log = tempfile::NamedTempFile::new().unwrap();
    let server = Process::start(&mut serve, log.path()).unwrap();
    server.wait_for_log("{\"").unwrap();
    server.stop();
    fs::read_to_string(data.path().join("cluster.toml")).unwrap()
}

fn from_toml(text: &str) -> Settings {
    let mut settings = Settings::new();
    for (section, content) in text.parse::<toml::Table>().unwrap() {
        let name = format!("MICROTOME_{}", section.to_uppercase());
        let Some(table) = content.as_table() else {
            settings.insert(name, content.to_string());
            continue;
        };
        for (key, value) in table {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            settings.insert(format!("{name}_{}", key.to_uppercase()), text);
        }
    }
    settings
}

/// Variables without a value are only passed on from the user's own file.
fn from_compose(text: &str) -> Settings {
    let variables = text.lines().filter_map(|line| line.trim().split_once(": "));
    let ours = variables.filter(|(name, _)| name.starts_with("MICROTOME_"));
    ours.map(|(name, value)| (name.to_owned(), value.trim_matches('"').to_owned())).collect()
}
