//! Machines that boot a fresh Debian with systemd-nspawn, on a network that reaches nothing else.
//!
//! `MICROTOME_TEST_DEBIAN` names the folder in which `cargo xtask debian` has prepared `root` and `packages`.

use super::test_servers::until;
use crate::support::harness::signal;
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

const MACHINES_MAX: usize = 4;

/// Runs in a mount namespace. Each machine gets its own control group, and its changes go to an overlay.
const BOOT: &str = r#"
    ip netns add $ID
    ip -n $NETWORK link add $NAME type veth peer name eth0 netns $ID
    ip -n $NETWORK link set $NAME master switch up
    ip -n $ID address add $IP/24 dev eth0
    ip -n $ID link set eth0 up
    ip -n $ID link set lo up
    exec unshare --mount sh -ec '
        [ ! -d /sys/fs/cgroup/unified ] || mount --bind /sys/fs/cgroup/unified /sys/fs/cgroup
        mkdir /sys/fs/cgroup/$ID
        echo $$ > /sys/fs/cgroup/$ID/cgroup.procs
        mkdir changes work merged
        mount -t overlay overlay -o lowerdir=$BASE,upperdir=changes,workdir=work merged
        echo $NAME > merged/etc/hostname
        echo "$HOSTS" > merged/etc/hosts
        : > merged/etc/resolv.conf
        : > merged/etc/machine-id
        exec systemd-nspawn --directory merged --boot --machine $NAME --register=no --keep-unit --console=read-only \
            --network-namespace-path /run/netns/$ID --bind $HOME_FOLDER:/root --link-journal=no --resolv-conf=off \
            --system-call-filter "@keyring landlock_create_ruleset landlock_add_rule landlock_restrict_self"'
"#;

fn prepared() -> Option<PathBuf> {
    env::var_os("MICROTOME_TEST_DEBIAN").map(PathBuf::from)
}

/// Puts the package whose name contains `part` into the home folder, in place of any other.
pub fn download(home: &Path, part: &str) {
    let packages = prepared().unwrap().join("packages");
    host(&format!("cd {}; rm -f *.deb; cp {}/*{part}* .", home.display(), packages.display()));
}

fn host(script: &str) {
    let output = Command::new("sh").args(["-ec", script]).output().unwrap();
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
}

/// A network namespace with a bridge.
pub struct Network(String);

impl Network {
    /// Returns `None` unless `cargo xtask debian` runs the tests.
    pub fn new() -> Option<Self> {
        prepared()?;
        let name = format!("microtome-{:08x}", rand::random::<u32>());
        host(&format!("ip netns add {name}; ip -n {name} link add switch up type bridge"));
        Some(Self(name))
    }

    pub fn boot(&self, nth: usize, name: &str, root: &Path, home: &Path) -> Machine {
        fs::create_dir(root).unwrap();
        download(home, "-1_");
        let hosts: Vec<_> = (1..=MACHINES_MAX).map(|number| format!("192.0.2.{number} slides-{number}")).collect();
        let id = format!("{}-{name}", self.0);
        let mut boot = Command::new("sh");
        boot.args(["-ec", BOOT]).current_dir(root).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        boot.envs([("ID", &*id), ("NETWORK", &self.0), ("NAME", name), ("IP", &format!("192.0.2.{}", nth + 1))]);
        boot.env("HOSTS", format!("127.0.0.1 localhost\n{}", hosts.join("\n")));
        boot.env("BASE", prepared().unwrap().join("root")).env("HOME_FOLDER", home);
        let mut machine =
            Machine { nspawn: boot.spawn().unwrap(), id, link: format!("-n {} link delete {name}", self.0) };
        until("the machine has booted", || {
            assert!(machine.nspawn.try_wait().unwrap().is_none(), "systemd-nspawn has failed");
            machine.init().is_some()
                && machine.shell("systemctl is-active graphical.target").output().unwrap().status.success()
        });
        // systemd-nspawn covers parts of /proc. Uncover them, or no pipeline sandbox could start, whatever the units say.
        assert!(machine.shell("mount -t proc proc /proc").status().unwrap().success());
        machine
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        host(&format!("ip netns delete {}", self.0));
    }
}

pub struct Machine {
    nspawn: Child,
    /// Name of its network namespace and its control group.
    id: String,
    /// Arguments of `ip` that unplug it.
    link: String,
}

impl Machine {
    /// The process id of the machine's systemd.
    fn init(&self) -> Option<u32> {
        let children = fs::read_to_string(format!("/proc/{0}/task/{0}/children", self.nspawn.id())).ok()?;
        let is_systemd =
            |pid: &&str| fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name == "systemd\n");
        children.split_whitespace().find(is_systemd)?.parse().ok()
    }

    pub fn shell(&self, script: &str) -> Command {
        let mut shell = Command::new("nsenter");
        shell.args(["--all", "--target", &self.init().unwrap().to_string(), "sh", "-ec"]);
        // apt would ask for confirmation.
        shell.arg(format!("cd\n{}", script.replace("apt remove", "apt remove --yes"))).env_clear().env("HOME", "/root");
        shell.env("PATH", "/usr/local/bin:/usr/sbin:/usr/bin");
        shell
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        signal(self.init().unwrap_or_else(|| self.nspawn.id()), "KILL");
        let _ = self.nspawn.wait();
        let Self { id, link, .. } = self;
        let groups = format!("/sys/fs/cgroup/{id} /sys/fs/cgroup/unified/{id}");
        host(&format!("ip {link}; ip netns delete {id}; find {groups} -depth -type d -delete || true"));
    }
}
