//! The `cluster.toml` in the data folder of `serve`. It is an ordinary configuration, which its user may extend.

use crate::{
    config::{ConfigFlags, ConfigLayers},
    terminal::note,
};
use anyhow::{Context as _, bail, ensure};
use microtome_proto::{pipeline::DATABASES, space::PUBLIC};
use std::{
    env, fs,
    io::{self, Write as _},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, ToSocketAddrs as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};
use toml_edit::{DocumentMut, Item, Table, value};
use unicode_normalization::UnicodeNormalization as _;

const FIRST_TEXT: &str = "\
# 'microtome serve' keeps the addresses, data folders and sources here. You may add any other setting.

[cluster]
population = 1
keep_deleted = \"14d\"
heartbeat_ms = 250
relay = true

[[coordinators]]
id = 1

[node]
";
const DEFAULT_LISTEN: &str = "127.0.0.1:7400";
/// As between the default ports.
const NODE_PORT_DISTANCE: u16 = 100;
/// It also marks a data folder as one of `serve`.
pub(super) const LOCK: &str = "serve.lock";

pub(super) struct Settings {
    pub(super) data: PathBuf,
    pub(super) folder: Option<PathBuf>,
    document: DocumentMut,
    _lock: fs::File,
}

impl Settings {
    pub(super) fn open(data: Option<PathBuf>, folder: Option<&Path>) -> anyhow::Result<Self> {
        let is_default = data.is_none();
        let data = resolved(&data.map_or_else(default_data, Ok)?)?;
        let folder = folder.map(resolved).transpose()?;
        let file = data.join("cluster.toml");
        if let Some(folder) = &folder {
            // The default is hidden, so scans of a home folder leave it out.
            ensure!(
                !folder.starts_with(&data) && (is_default || !data.starts_with(folder)),
                "the data folder {} and the slides in {} overlap, but nothing may be written among the slides: give --data another folder",
                data.display(),
                folder.display()
            );
        }
        ensure!(
            data.join(LOCK).exists() || !file.exists(),
            "{} is not from 'microtome serve': give --data a new folder",
            file.display()
        );
        let cannot_use = || format!("cannot use the data folder {}", data.display());
        fs::create_dir_all(&data).with_context(cannot_use)?;
        let lock = fs::File::create(data.join(LOCK)).with_context(cannot_use)?;
        ensure!(
            lock.try_lock().is_ok(),
            "another 'microtome serve' uses {}: stop it, or give --data and --listen other values",
            data.display()
        );
        let mut text = FIRST_TEXT.to_owned();
        if file.exists() {
            // This explains mistakes best, and shows that the tables below are tables.
            ConfigLayers::load(Some(&file))?;
            text = microtome_proto::text::decode(fs::read(&file)?)?;
        }
        let mut document: DocumentMut = text.parse()?;
        ensure!(
            document.get("coordinators").and_then(|all| all.get(0)).is_some(),
            "{} lacks its [[coordinators]]",
            file.display()
        );
        // The data folder may have moved.
        document["coordinators"][0]["data_dir"] = value(unicode(&data.join("coordinator"))?);
        if !document["node"]["data_dir"].or_insert(value("")).is_array() {
            document["node"]["data_dir"] = value(unicode(&data.join("node"))?);
        }
        Ok(Self { data, folder, document, _lock: lock })
    }

    pub(super) fn file(&self) -> PathBuf {
        self.data.join("cluster.toml")
    }

    pub(super) fn text(&self) -> String {
        self.document.to_string()
    }

    /// Addresses stay as they are, unless another is asked for.
    pub(super) fn listen_on(&mut self, asked: Option<&str>) -> anyhow::Result<()> {
        let last = self.document["coordinators"][0].get("listen").and_then(Item::as_str);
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

    /// Returns the folder's space.
    pub(super) fn add_folder(&mut self, moved_from: Option<&Path>) -> anyhow::Result<Option<String>> {
        let Some(folder) = &self.folder else { return Ok(None) };
        let roots = ConfigLayers::from_text("cluster.toml", self.text())?.source_roots()?;
        let served = || roots.iter().filter(|root| root.space.is_some());
        if let Some(old) = moved_from
            && let Some(current) = served().find(|root| folder.starts_with(&root.location))
        {
            let old = resolved(old)?;
            if let Some(former) = served().find(|root| Path::new(&root.location) == old)
                && let Some(space) = &former.space
                && old != *folder
            {
                bail!(
                    "{0} is served already, so --moved-from cannot move '{space}' there. Start without it, and run: microtome spaces attach '{space}' '{0}'",
                    folder.display()
                );
            }
            // The command that made the move may be repeated.
            note(&format!("--moved-from changes nothing, because {} is served already", current.location));
        }
        // A known folder that is missing is an alert, and no reason not to start.
        if let Some(root) = served().find(|root| Path::new(&root.location) == folder) {
            return Ok(root.space.clone());
        }
        fs::read_dir(folder).with_context(|| format!("cannot read the folder {}", folder.display()))?;
        if let Some(root) = served().find(|root| folder.starts_with(&root.location)) {
            note(&format!("{} is a part of {}, which is served already", folder.display(), root.location));
            return Ok(root.space.clone());
        }
        let mark = self.mark_of(folder);
        let marked = mark.as_ref().and_then(|mark| fs::read_to_string(mark).ok());
        let gone = || served().filter(|root| root.location.starts_with('/') && !Path::new(&root.location).exists());
        let mut former = gone().find(|root| Some(&root.name) == marked.as_ref());
        if let Some(old) = moved_from {
            let old = resolved(old)?;
            former = served().find(|root| Path::new(&root.location) == old);
            ensure!(
                former.is_some(),
                "{} was never served: give --moved-from one of the folders listed in {}",
                old.display(),
                self.file().display()
            );
        }
        if let Some(root) = former {
            note(&format!("{} has moved to {}", root.location, folder.display()));
            self.document["sources"][&root.name]["location"] = value(unicode(folder)?);
            mark.map(|mark| fs::write(mark, &root.name)).transpose()?;
            return Ok(root.space.clone());
        }
        // A wrong guess would give these files to the members and links of the other's space.
        if let Some(root) = gone().find(|root| Path::new(&root.location).file_name() == folder.file_name()) {
            bail!(
                "a folder of this name was served at {0}, which is gone. If this is the same, add --moved-from '{0}'. If not, give --data another folder",
                root.location
            );
        }
        let name: String = folder
            .file_name()
            .map_or("slides".into(), |name| name.to_string_lossy().replace(char::is_control, "_"))
            .nfc()
            .collect();
        let is_taken = |name: &String| {
            [PUBLIC, DATABASES].contains(&name.as_str())
                || roots.iter().any(|root| root.name == *name || root.space.as_ref() == Some(name))
        };
        let mut space = name.clone();
        for number in 2.. {
            if !is_taken(&space) {
                break;
            }
            space = format!("{name}-{number}");
        }
        let mut all = Table::new();
        all.set_implicit(true);
        let section = Table::from_iter([("location", unicode(folder)?), ("space", &space)]);
        self.document.entry("sources").or_insert(all.into())[&space] = section.into();
        mark.map(|mark| fs::write(mark, &space)).transpose()?;
        Ok(Some(space))
    }

    /// The file with the name of a folder's source. It is found again after a renaming. An inode alone may be reused.
    fn mark_of(&self, folder: &Path) -> Option<PathBuf> {
        let metadata = fs::metadata(folder).ok()?;
        let born = metadata.created().ok()?.duration_since(UNIX_EPOCH).ok().filter(|born| !born.is_zero())?;
        Some(self.data.join(format!(".folder-{}-{}", metadata.ino(), born.as_nanos())))
    }

    pub(super) fn save(&self) -> anyhow::Result<()> {
        let write = || {
            let mut new = tempfile::NamedTempFile::new_in(&self.data)?;
            new.write_all(self.text().as_bytes())?;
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
fn resolved(path: &Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    match (path.canonicalize(), path.parent(), path.file_name()) {
        (Err(_), Some(parent), Some(name)) => Ok(resolved(parent)?.join(name)),
        (result, ..) => result,
    }
}

fn unicode(path: &Path) -> anyhow::Result<&str> {
    path.to_str().with_context(|| format!("{} is not Unicode: rename it", path.display()))
}
