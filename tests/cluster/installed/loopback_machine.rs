//! A server as a folder and a pair of ports. The scripts in `stand_ins` replace `sudo`, `systemctl` and `apt`.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};
use test_servers::free_port;

pub struct Machine {
    name: String,
    root: PathBuf,
    home: PathBuf,
    ports: Vec<String>,
}

impl Machine {
    /// A machine with the same home folder as an earlier one has the same ports.
    pub fn new(name: &str, root: PathBuf, home: &Path) -> Self {
        fs::create_dir_all(root.join("run")).unwrap();
        fs::create_dir_all(root.join("etc/microtome")).unwrap();
        let file = home.join("ports");
        if !file.exists() {
            fs::write(&file, format!("{} {}", free_port(), free_port())).unwrap();
        }
        let ports = fs::read_to_string(file).unwrap().split(' ').map(str::to_owned).collect();
        Self { name: name.to_owned(), root, home: home.to_owned(), ports }
    }

    pub fn address(&self) -> String {
        format!("{}:{}", self.host(), self.ports[0])
    }

    /// Each has its own, because the cluster takes servers with one host for one machine. `slides-1` is 127.0.0.2.
    fn host(&self) -> String {
        let number: u8 = self.name.rsplit('-').next().unwrap().parse().unwrap();
        format!("127.0.0.{}", number + 1)
    }

    pub fn shell(&self, script: &str) -> Command {
        let root = self.root.display();
        let script = [" /etc/microtome", "\"/etc/microtome", " /var/", " / "]
            .iter()
            .fold(script.to_owned(), |script, path| {
                script.replace(path, &format!("{}{root}{}", &path[..1], &path[1..]))
            })
            .replace(" -g microtome", "");
        let stand_ins = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/installed/stand_ins");
        let program = Path::new(env!("CARGO_BIN_EXE_microtome")).parent().unwrap().display();
        let mut shell = Command::new("sh");
        shell.args(["-ec", &script]).current_dir(&self.home).env_clear();
        shell.env("PATH", format!("{stand_ins}:{program}:{}", env::var("PATH").unwrap())).env("HOME", &self.home);
        shell.env("ROOT", &self.root).env("NAME", &self.name).env("ADDRESS", self.host());
        shell.env("PORT", &self.ports[0]).env("NODE_PORT", &self.ports[1]);
        shell.env("MICROTOME_CONFIG", self.root.join("etc/microtome/cluster.toml"));
        shell.env("MICROTOME_SERVER", self.address());
        shell
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        let kill = r#"for unit in coordinator node; do
            if systemctl is-active $unit; then kill -KILL "$(cat "$ROOT/run/$unit.pid")" || true; systemctl stop $unit; fi
        done"#;
        let _ = self.shell(kill).output();
    }
}
