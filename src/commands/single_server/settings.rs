//! The `cluster.toml` in the data folder of `serve`. It is an ordinary configuration, which its user may extend.

use crate::config::{ConfigFlags, ConfigLayers};
use anyhow::{Context as _, bail, ensure};
use std::{
    env, fs,
    io::{self, Write as _},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, ToSocketAddrs as _},
    path::{Path, PathBuf},
};
use toml_edit::{DocumentMut, Item, value};

/// Marks the configuration as one of `serve`, also in a backup.
const MARK: &str = "# 'microtome serve' keeps";
const FIRST_TEXT: &str = "\
# 'microtome serve' keeps the addresses, data folders and sources here. You may add any other setting.

[cluster]
heartbeat_ms = 250
relay = true

[[coordinators]]
id = 1

[node]
";
pub(super) const DEFAULT_LISTEN: &str = "127.0.0.1:7400";
/// As between the default ports.
const NODE_PORT_DISTANCE: u16 = 100;
const LOCK: &str = "serve.lock";

pub(super) struct Settings {
    pub(super) data: PathBuf,
    pub(super) folder: Option<PathBuf>,
    pub(super) document: DocumentMut,
}

/// Whether a configuration was written by `serve`.
pub(crate) fn is_of_serve(text: &str) -> bool {
    text.lines().any(|line| line.starts_with(MARK))
}

/// Returns the configuration of this user's `serve`, if it is in the usual place.
pub(crate) fn usual_configuration() -> Option<PathBuf> {
    let file = default_data().ok()?.join("cluster.toml");
    if file.exists() { Some(file) } else { None }
}

/// Whether a data folder is that of `serve`.
pub(super) fn is_data_folder(data: &Path) -> bool {
    data.join(LOCK).exists() || fs::read_to_string(data.join("cluster.toml")).is_ok_and(|text| is_of_serve(&text))
}

impl Settings {
    /// Creates the data folder. The settings are those of a first start until they are [read](Self::read).
    pub(super) fn locate(data: Option<PathBuf>, folder: Option<&Path>) -> anyhow::Result<Self> {
        let is_default = data.is_none();
        let data = resolved(&data.map_or_else(default_data, Ok)?)?;
        if let Some(bucket) = folder.filter(|folder| folder.starts_with("s3:")) {
            bail!(
                "a bucket needs its address and keys in {}: add the lines below, then stop the server and start it without the bucket. See \
                 sources.md in the manual\n\n[sources.bucket]\nlocation = \"{}\"\nspace = \"bucket\"\n\
                 region = \"us-east-1\"\n# Unless it is at Amazon:\nendpoint = \"https://…\"\n# Unless it is public:\ncredentials_file = \"…/.aws/credentials\"",
                data.join("cluster.toml").display(),
                bucket.display()
            );
        }
        let folder = folder.map(resolved).transpose()?;
        if let Some(folder) = &folder {
            // The default is hidden, so scans of a home folder leave it out.
            ensure!(
                !folder.starts_with(&data) && (is_default || !data.starts_with(folder)),
                "the data folder {} and the slides in {} overlap, but nothing may be written among the slides: give --data another folder",
                data.display(),
                folder.display()
            );
        }
        let settings = Self { data, folder, document: FIRST_TEXT.parse()? };
        ensure!(
            is_data_folder(&settings.data) || !settings.file().exists(),
            "{} is not from 'microtome serve': give --data a new folder",
            settings.file().display()
        );
        fs::create_dir_all(&settings.data).with_context(|| settings.cannot_use())?;
        Ok(settings)
    }

    fn cannot_use(&self) -> String {
        format!("cannot use the data folder {}", self.data.display())
    }

    /// Returns nothing if another `serve` uses the data folder.
    pub(super) fn lock(&self) -> anyhow::Result<Option<fs::File>> {
        let lock = fs::File::create(self.data.join(LOCK)).with_context(|| self.cannot_use())?;
        Ok(lock.try_lock().is_ok().then_some(lock))
    }

    pub(super) fn read(&mut self) -> anyhow::Result<()> {
        let file = self.file();
        if !file.exists() {
            return self.adopt(FIRST_TEXT);
        }
        // This explains mistakes best, and shows that the tables below are tables.
        ConfigLayers::load(Some(&file))?;
        self.adopt(&microtome_proto::text::decode(fs::read(&file)?)?)
    }

    /// Takes a configuration whose data folder may have been elsewhere.
    pub(super) fn adopt(&mut self, text: &str) -> anyhow::Result<()> {
        self.document = text.parse()?;
        let own_id = self.document.get("coordinators").and_then(|all| all.get(0)?.get("id")).cloned();
        let own_id = own_id.with_context(|| format!("{} lacks its [[coordinators]]", self.file().display()))?;
        if self.document["coordinators"].get(1).is_some() && self.document.get("coordinator").is_none() {
            self.set("coordinator", "id", own_id);
        }
        self.document["coordinators"][0]["data_dir"] = value(unicode(&self.data.join("coordinator"))?);
        if !self.document["node"]["data_dir"].or_insert(value("")).is_array() {
            self.document["node"]["data_dir"] = value(unicode(&self.data.join("node"))?);
        }
        if let Some(named) = self.get("auth", "secret_file").map(PathBuf::from)
            && !named.exists()
        {
            let moved = if named.ends_with("secrets/cluster") { Path::new("secrets/cluster") } else { &named };
            let beside = self.data.join(moved);
            if beside.exists() {
                self.set("auth", "secret_file", value(unicode(&beside)?));
            }
        }
        Ok(())
    }

    pub(super) fn get(&self, section: &str, key: &str) -> Option<&str> {
        self.document.get(section)?.get(key)?.as_str()
    }

    pub(super) fn set(&mut self, section: &str, key: &str, item: Item) {
        self.document.entry(section).or_insert_with(toml_edit::table)[key] = item;
    }

    pub(super) fn file(&self) -> PathBuf {
        self.data.join("cluster.toml")
    }

    pub(super) fn layers(&self) -> anyhow::Result<ConfigLayers> {
        Ok(ConfigLayers::from_text(&self.file().display().to_string(), self.document.to_string())?)
    }

    /// Where the coordinator listens.
    pub(super) fn listen(&self) -> Option<&str> {
        self.document["coordinators"][0].get("listen").and_then(Item::as_str)
    }

    /// Addresses stay as they are, unless another is asked for.
    pub(super) fn listen_on(&mut self, asked: Option<&str>) -> anyhow::Result<()> {
        let last = self.listen();
        let listen = asked.or(last).unwrap_or(DEFAULT_LISTEN);
        let first = listen.to_socket_addrs().ok().and_then(Iterator::min);
        let address = first
            .with_context(|| format!("'{listen}' is not an address: give --listen one such as {DEFAULT_LISTEN}"))?;
        let taken = TcpListener::bind(address)
            .with_context(|| format!("cannot listen on {listen}: give --listen another address"))?;
        if last == Some(listen) {
            return Ok(());
        }
        let own_host = listen.rsplit_once(':').map_or(listen, |(host, _)| host).to_owned();
        // No client can be sent to "all interfaces", so the node stays behind the relay.
        let host = match address.ip() {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) => "127.0.0.1",
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => "[::1]",
            _ => &own_host,
        };
        if address.ip().is_unspecified() {
            self.document["cluster"]["relay"] = value(true);
        }
        let port = taken.local_addr()?.port();
        let bind = |port| TcpListener::bind(SocketAddr::new(address.ip(), port))?.local_addr();
        let node_port = bind(port.checked_add(NODE_PORT_DISTANCE).unwrap_or(0)).or_else(|_| bind(0))?.port();
        let set = |server: &mut Item, port: u16| {
            server["listen"] = value(format!("{host}:{port}"));
            server["url"] = value(format!("http://{host}:{port}"));
        };
        set(&mut self.document["coordinators"][0], port);
        set(&mut self.document["node"], node_port);
        self.document["coordinators"][0]["listen"] = value(format!("{own_host}:{port}"));
        Ok(())
    }

    /// Returns where the coordinator and the node listen, as flags, which overrule variables.
    pub(super) fn listen_flags(&self) -> [ConfigFlags; 2] {
        [&self.document["coordinators"][0], &self.document["node"]].map(|server| ConfigFlags {
            listen: server.get("listen").and_then(Item::as_str).map(str::to_owned),
            ..ConfigFlags::default()
        })
    }

    pub(super) fn save(&self) -> anyhow::Result<()> {
        let write = || {
            let mut new = tempfile::NamedTempFile::new_in(&self.data)?;
            new.write_all(self.document.to_string().as_bytes())?;
            new.as_file().sync_all()?;
            new.persist(self.file())?;
            fs::File::open(&self.data)?.sync_all()
        };
        write().with_context(|| format!("cannot write {}", self.file().display()))
    }
}

fn default_data() -> anyhow::Result<PathBuf> {
    let named = env::var_os("XDG_DATA_HOME").map(PathBuf::from).filter(|folder| folder.is_absolute());
    let shared = named.or_else(|| Some(env::home_dir()?.join(".local/share")));
    Ok(shared.context("you have no home folder: give --data a folder")?.join("microtome/server"))
}

/// Makes a path absolute and free of links, as far as it exists.
pub(super) fn resolved(path: &Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    match (path.canonicalize(), path.parent(), path.file_name()) {
        (Err(_), Some(parent), Some(name)) => Ok(resolved(parent)?.join(name)),
        (result, ..) => result,
    }
}

pub(super) fn unicode(path: &Path) -> anyhow::Result<&str> {
    path.to_str().with_context(|| format!("{} is not Unicode: rename it", path.display()))
}
