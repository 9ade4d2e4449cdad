//! Composes a server's `cluster.toml`. Comments and the settings that all servers share are kept.

use super::answers::Host;
use anyhow::Context as _;
use microtome_client::transfer::failure::Refused;
use microtome_proto::{CoordinatorId, text};
use std::{
    collections::BTreeMap,
    fmt, fs,
    net::SocketAddr,
    path::{Path, PathBuf},
};
use toml_edit::{Array, ArrayOfTables, DocumentMut, Item, Table, TableLike, value};

const FIRST: &str = "\
# Created by 'microtome cluster setup'. All settings are described in cluster.toml in Microtome's documentation folder.
# After a change, run 'microtome cluster check' on this file and restart the services.

[cluster]
name = \"microtome\"
# Number of replicas per material.
population = 2
";

/// Sections and keys that a new server does not inherit.
const PER_MACHINE: [(&str, &[&str]); 2] = [
    ("auth", &["secret", "first_password_file"]),
    ("node", &["public_url", "name", "zone", "labels", "require_mount", "coordinators", "admission_key_file"]),
];

pub(super) struct Configuration(DocumentMut);

impl Configuration {
    pub(super) fn first() -> anyhow::Result<Self> {
        Ok(Self(FIRST.parse()?))
    }

    pub(super) fn read(path: &Path) -> anyhow::Result<Self> {
        let parse = || anyhow::Ok(text::decode(fs::read(path)?)?.parse()?);
        parse().map(Self).with_context(|| format!("cannot read {}", path.display()))
    }

    /// Starts from the configuration of another server.
    pub(super) fn inherit(text: &str, cluster_name: &str) -> anyhow::Result<Self> {
        let mut own = Self(text.parse().context("the cluster's configuration is not valid TOML")?);
        for (section, keys) in PER_MACHINE {
            for key in keys {
                own.0.get_mut(section).and_then(Item::as_table_like_mut).and_then(|section| section.remove(key));
            }
        }
        own.0.remove("serve");
        // The other server may have its name from the environment.
        own.set("cluster", "name", value(cluster_name));
        Ok(own)
    }

    /// Returns the folders that this machine lacks. Its node would raise an alert for each.
    pub(super) fn remove_unreached_sources(&mut self) -> Vec<String> {
        let mut removed = Vec::new();
        let Some(sources) = self.0.get_mut("sources").and_then(Item::as_table_mut) else { return removed };
        sources.retain(|_, source| {
            let location = source.get("location").and_then(Item::as_str).unwrap_or_default();
            let is_missing = location.starts_with('/') && !Path::new(location).exists();
            if is_missing {
                removed.push(location.to_owned());
            }
            !is_missing
        });
        removed
    }

    pub(super) fn set_secret_file(&mut self, path: &Path) {
        self.set("auth", "secret_file", value(&*path.to_string_lossy()));
    }

    pub(super) fn set_admission_key_file(&mut self, path: &Path) {
        self.set("node", "admission_key_file", value(&*path.to_string_lossy()));
    }

    /// Removes all that can sign, and returns the files that were named.
    pub(super) fn remove_secrets(&mut self) -> Vec<PathBuf> {
        let Some(auth) = self.0.get_mut("auth").and_then(Item::as_table_like_mut) else { return Vec::new() };
        auth.remove("secret");
        auth.remove("previous_secret");
        let files = ["secret_file", "previous_secret_file", "signing_key_file"].map(|key| auth.remove(key));
        files.iter().filter_map(|file| Some(file.as_ref()?.as_str()?.into())).collect()
    }

    /// Whether the file itself has a secret, where a node would read it.
    pub(super) fn contains_secret(&self) -> bool {
        self.0.get("auth").is_some_and(|auth| auth.get("secret").or(auth.get("previous_secret")).is_some())
    }

    /// Whether a section that nodes read names this file.
    pub(super) fn node_needs(&self, file: &Path) -> bool {
        let mut own = self.0.clone();
        own.retain(|section, _| ["node", "archives", "sources", "traces"].contains(&section));
        let text = own.to_string();
        let mut settings = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        settings.any(|line| line.split(['"', '\'']).any(|quoted| Path::new(quoted) == file))
    }

    pub(super) fn set_initialised(&mut self) {
        self.set("coordinator", "initialised", value(true));
    }

    pub(super) fn set_node(&mut self, host: &Host, port: u16, folders: &[PathBuf]) {
        for (key, item) in address_settings(host, port) {
            self.set("node", key, item);
        }
        self.set_data_folders(folders);
    }

    /// Returns the node's folders as they are written.
    pub(super) fn data_folders(&self) -> Vec<PathBuf> {
        let Some(setting) = self.0.get("node").and_then(|node| node.get("data_dir")) else { return Vec::new() };
        let several = setting.as_array().into_iter().flatten().filter_map(|folder| folder.as_str());
        several.chain(setting.as_str()).map(PathBuf::from).collect()
    }

    pub(super) fn set_data_folders(&mut self, folders: &[PathBuf]) {
        let item = match folders {
            [only] => value(&*only.to_string_lossy()),
            several => value(several.iter().map(|folder| folder.to_string_lossy().into_owned()).collect::<Array>()),
        };
        // Inserting would drop the comments above the key.
        match self.0.get_mut("node").and_then(Item::as_table_like_mut).and_then(|node| node.get_mut("data_dir")) {
            Some(setting) => *setting = item,
            None => self.set("node", "data_dir", item),
        }
    }

    /// Lists the cluster's coordinators, and this machine's own one with its id, host, port and data folder.
    pub(super) fn set_coordinators(
        &mut self,
        others: &BTreeMap<CoordinatorId, String>,
        own: Option<(CoordinatorId, &Host, u16, &Path)>,
    ) -> anyhow::Result<()> {
        let listed = self.0.get("coordinators").and_then(Item::as_array_of_tables).cloned().unwrap_or_default();
        let entry = |id: CoordinatorId| {
            let mut entry = Table::from_iter([("id", value(id.cast_signed()))]);
            let before = listed.iter().find(|one| one.get("id").and_then(Item::as_integer) == Some(id.cast_signed()));
            entry.extend(before.and_then(|before| before.get("public_url")).map(|url| ("public_url", url.clone())));
            entry
        };
        let mut all = ArrayOfTables::new();
        for (&id, url) in others {
            let mut other = entry(id);
            other.insert("url", value(url));
            all.push(other);
        }
        self.0.remove("coordinator");
        if let Some((id, host, port, data_dir)) = own {
            let url = host.url(port);
            if let Some((old, _)) = others.iter().find(|(_, other)| **other == url) {
                return Err(Refused(format!(
                    "the cluster still has coordinator {old} at {url}: if it is lost, run 'microtome coordinators \
                     rm {old}' on another server first"
                ))
                .into());
            }
            let mut own = entry(id);
            own.extend(address_settings(host, port));
            own.insert("data_dir", value(&*data_dir.to_string_lossy()));
            all.push(own);
            self.set("coordinator", "id", value(id.cast_signed()));
        }
        self.0.remove("coordinators");
        self.0.insert("coordinators", Item::ArrayOfTables(all));
        Ok(())
    }

    fn set(&mut self, section: &str, key: &str, item: Item) {
        let section = self.0.entry(section).or_insert_with(toml_edit::table).as_table_like_mut();
        section.and_then(|section| TableLike::insert(section, key, item));
    }
}

fn address_settings(host: &Host, port: u16) -> [(&'static str, Item); 2] {
    [("url", value(host.url(port))), ("listen", value(SocketAddr::new(host.listen_address(), port).to_string()))]
}

impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_server_inherits_shared_settings_and_comments_but_not_those_of_the_other_machine() {
        let other = "[cluster]\n# Ours\npopulation = 3\n[auth]\nsecret = 'LEFT OUT'\n[coordinator]\nid = 1\n\
                     [node]\nname = 'one'\nzone = 'cellar'\nruns_max = 8\nurl = 'http://one:7500'\n\
                     [[coordinators]]\nid = 1\nurl = 'http://one:7400'\npublic_url = 'https://slides'\ndata_dir = '/a'\n\
                     [[coordinators]]\nid = 2\nurl = 'http://removed:7400'\n";
        let mut own = Configuration::inherit(other, "lab").unwrap();
        let host = "192.0.2.2".parse().unwrap();
        own.set_node(&host, 7500, &["/srv/it's/node".into()]);
        own.set_coordinators(&[(1, "http://one:7400".to_owned())].into(), None).unwrap();
        let expected = toml::toml! {
            [cluster]
            population = 3
            name = "lab"
            [auth]
            [node]
            runs_max = 8
            url = "http://192.0.2.2:7500"
            listen = "0.0.0.0:7500"
            data_dir = "/srv/it's/node"
            [[coordinators]]
            id = 1
            url = "http://one:7400"
            public_url = "https://slides"
        };
        assert_eq!(own.to_string().parse::<toml::Table>().unwrap(), expected);
        assert!(own.to_string().contains("# Ours\npopulation"), "{own}");
    }
}
