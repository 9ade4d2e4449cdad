//! Servers on which an administrator runs shell commands.

use super::{debian_machine, loopback_machine};
use crate::{cluster::small_disk::SmallDisk, support::harness::noise};
use serde_json::Value;
use std::{
    fs,
    path::{Path, PathBuf},
    process::{Output, Stdio},
    thread,
};
use test_servers::{eventually_blocking, saw};

/// Servers named `slides-1`, `slides-2` and so on.
pub struct TestServers {
    pub servers: Vec<Server>,
    network: Option<debian_machine::Network>,
    dir: tempfile::TempDir,
}

pub struct Server {
    pub name: String,
    /// The administrator's home folder, in which commands run. It survives [`TestServers::replace`].
    pub home: PathBuf,
    machine: Machine,
    disk: Option<SmallDisk>,
}

enum Machine {
    Loopback(loopback_machine::Machine),
    Debian(debian_machine::Machine),
    Destroyed,
}

impl TestServers {
    /// Provides machines with the package in the home folder.
    pub fn new(count: usize) -> Self {
        let mut site =
            Self { servers: Vec::new(), network: debian_machine::Network::new(), dir: tempfile::tempdir().unwrap() };
        for nth in 0..count {
            let name = format!("slides-{}", nth + 1);
            let home = site.dir.path().join(&name).join("home");
            fs::create_dir_all(&home).unwrap();
            site.servers.push(Server { name, home, machine: Machine::Destroyed, disk: None });
            site.boot(nth);
        }
        site
    }

    /// Provides `count` machines with the package installed, and forms a cluster of the first `members`.
    pub fn with_cluster(count: usize, members: usize) -> Self {
        let site = Self::installed(count);
        site.form_cluster(members);
        site
    }

    pub fn installed(count: usize) -> Self {
        let site = Self::new(count);
        site.servers.iter().for_each(Server::install);
        site
    }

    pub fn form_cluster(&self, members: usize) {
        let first = self.servers[0].json("sudo microtome cluster setup --first");
        self.share_password(&self.servers[0].run(&format!("cat {}", first["password_file"])));
        for server in &self.servers[1..members] {
            server.run(&format!("sudo microtome cluster setup --join {}", first["join"]));
        }
        self.servers[0].log_in();
    }

    pub fn share_password(&self, password: &str) {
        self.servers.iter().for_each(|server| fs::write(server.home.join("password"), password).unwrap());
    }

    /// Kills a machine's processes and deletes its files.
    pub fn destroy(&mut self, nth: usize) {
        self.servers[nth].machine = Machine::Destroyed;
        fs::remove_dir_all(self.servers[nth].home.with_file_name("root")).unwrap();
    }

    /// Provides a new machine with the name and address of a destroyed one, and installs the package.
    pub fn replace(&mut self, nth: usize) {
        self.boot(nth);
        self.servers[nth].install();
    }

    fn boot(&mut self, nth: usize) {
        let server = &mut self.servers[nth];
        let root = server.home.with_file_name("root");
        server.machine = match &self.network {
            Some(network) => Machine::Debian(network.boot(nth, &server.name, &root, &server.home)),
            None => Machine::Loopback(loopback_machine::Machine::new(&server.name, root, &server.home)),
        };
    }
}

impl Drop for TestServers {
    fn drop(&mut self) {
        for server in self.servers.iter().filter(|server| !matches!(server.machine, Machine::Destroyed)) {
            let log = server.try_run("journalctl --unit 'microtome-*' --lines 50").stdout;
            let log = String::from_utf8_lossy(&log);
            if thread::panicking() {
                eprintln!("---- {} ----\n{log}", server.name);
            } else {
                assert!(!log.contains("panicked at"), "{} panicked:\n{log}", server.name);
            }
        }
    }
}

impl Server {
    pub fn try_run(&self, script: &str) -> Output {
        let mut shell = match &self.machine {
            Machine::Loopback(machine) => machine.shell(script),
            Machine::Debian(machine) => machine.shell(script),
            Machine::Destroyed => panic!("{} is destroyed", self.name),
        };
        saw(shell.stdin(Stdio::null()).output().unwrap())
    }

    /// Runs commands that must succeed, and returns their standard output.
    pub fn run(&self, script: &str) -> String {
        let output = self.try_run(script);
        let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        assert!(output.status.success(), "on {}:\n{script}\n{out}{err}", self.name);
        out.into_owned()
    }

    /// Runs commands that must fail, and returns their standard error.
    pub fn fail(&self, script: &str) -> String {
        let output = self.try_run(script);
        assert!(!output.status.success(), "on {}:\n{script}\n{}", self.name, String::from_utf8_lossy(&output.stdout));
        String::from_utf8(output.stderr).unwrap()
    }

    /// Runs commands in a terminal, and types `input`.
    pub fn run_in_terminal(&self, script: &str, input: &str) -> String {
        fs::write(self.home.join("typed"), input).unwrap();
        self.run(&format!("script --quiet --return --command '{}' /dev/null < typed", script.trim()))
    }

    pub fn json(&self, command: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{command} --json"))).unwrap()
    }

    pub fn install(&self) {
        self.run("sudo apt install ./microtome_*.deb");
    }

    pub fn log_in(&self) {
        self.run("microtome login admin --password-file password");
    }

    /// Replaces the package in the home folder with a newer one.
    pub fn download_upgrade(&self) {
        if let Machine::Debian(_) = self.machine {
            debian_machine::download(&self.home, "-2_");
        }
    }

    /// `HOST:PORT` of the coordinator.
    pub fn address(&self) -> String {
        match &self.machine {
            Machine::Loopback(machine) => machine.address(),
            _ => format!("{}:7400", self.name),
        }
    }

    pub fn coordinator_id(&self) -> u64 {
        let configuration: toml::Table = self.run("cat /etc/microtome/cluster.toml").parse().unwrap();
        configuration["coordinator"]["id"].as_integer().unwrap().cast_unsigned()
    }

    /// Mounts a small disk for the node. Returns false without the permission to mount.
    pub fn mount_small_disk(&mut self, bytes: u64) -> bool {
        let folder = self.run("mkdir -p /var/lib/microtome/node; echo /var/lib/microtome/node");
        if let Machine::Debian(_) = self.machine {
            return self.try_run(&format!("mount -t tmpfs -o size={bytes} tmpfs {folder}")).status.success();
        }
        self.disk = SmallDisk::mount(Path::new(folder.trim()), bytes);
        self.disk.is_some()
    }

    /// Uploads a file whose contents follow from `seed`, and waits for all its replicas.
    pub fn put(&self, seed: u64, len: usize) -> StoredFile {
        let bytes = noise(len, seed);
        fs::write(self.home.join("upload"), &bytes).unwrap();
        StoredFile { id: self.json("microtome put upload --wait")["id"].as_str().unwrap().to_owned(), bytes }
    }

    /// Waits until exactly these numbers of coordinators and nodes exist and are up, and the files are complete.
    pub fn assert_healthy(&self, coordinators: usize, nodes: usize, files: &[&StoredFile]) {
        until(&format!("{coordinators} coordinators and {nodes} nodes are up"), || {
            let cluster = self.json("microtome cluster show");
            let all = cluster["coordinators"].as_array().unwrap();
            let are_up = all.len() == coordinators && all.iter().all(|one| one["live"] == true);
            are_up && cluster["nodes"] == nodes && cluster["nodes_up"] == nodes
        });
        for file in files {
            until("the file is replicated", || {
                self.json(&format!("microtome materials show {}", file.id))["state"] == "ready"
            });
            self.run(&format!("rm -f download; microtome get {} -o download", file.id));
            assert!(fs::read(self.home.join("download")).unwrap() == file.bytes, "{} differs", file.id);
        }
    }
}

pub struct StoredFile {
    pub id: String,
    bytes: Vec<u8>,
}

/// Polls until the condition holds. Panics on timeout.
pub fn until(what: &str, mut is_done: impl FnMut() -> bool) {
    eventually_blocking(what, || is_done().then_some(()));
}
