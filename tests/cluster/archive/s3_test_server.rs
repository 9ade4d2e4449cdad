//! A real S3 server with one bucket.

use crate::support::harness::{eventually, loopback};
use std::{fs, process::Command};
use test_requirements::has_program;
use test_servers::Process;

pub const KEY_ID: &str = "GK0123456789abcdef01234567";
pub const SECRET_KEY: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
pub const BUCKET: &str = "slides";

pub struct Garage {
    /// `HOST:PORT` of the S3 API.
    pub address: String,
    /// Before the folder, so that it is dropped first.
    process: Option<Process>,
    folder: tempfile::TempDir,
}

impl Garage {
    /// Returns `None` if the program is not installed.
    pub async fn new() -> Option<Self> {
        if !has_program("garage") {
            return None;
        }
        let addresses: Vec<_> = loopback(2).into_iter().map(|spec| spec.address).collect();
        let (address, rpc, folder) = (addresses[0].clone(), &addresses[1], tempfile::tempdir().unwrap());
        let config = format!(
            "metadata_dir = 'meta'\ndata_dir = 'data'\ndb_engine = 'sqlite'\nreplication_factor = 1\ncompression_level = 'none'\n\
             rpc_bind_addr = '{rpc}'\nrpc_public_addr = '{rpc}'\nrpc_secret = '{SECRET_KEY}'\n\
             [s3_api]\ns3_region = 'garage'\napi_bind_addr = '{address}'\n"
        );
        fs::write(folder.path().join("garage.toml"), config).unwrap();
        let mut garage = Self { address, process: None, folder };
        garage.start().await;
        let node = garage.run("node id --quiet");
        garage.run(&format!("layout assign -z here -c 1G {}", &node[..16]));
        garage.run("layout apply --version 1");
        garage.run(&format!("bucket create {BUCKET}"));
        garage.run(&format!("key import --yes {KEY_ID} {SECRET_KEY}"));
        garage.run(&format!("bucket allow --read --write {BUCKET} --key {KEY_ID}"));
        Some(garage)
    }

    pub async fn start(&mut self) {
        let log = self.folder.path().join("garage.log");
        self.process = Some(Process::start(&mut self.command("server"), &log).unwrap());
        eventually("garage responds", || async {
            self.command("status").output().unwrap().status.success().then_some(())
        })
        .await;
    }

    pub fn kill(&mut self) {
        self.process = None;
    }

    pub fn run(&self, line: &str) -> String {
        let output = self.command(line).output().unwrap();
        assert!(output.status.success(), "garage {line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new("garage");
        command.args(["--config", "garage.toml"]).args(line.split(' ')).current_dir(self.folder.path());
        command
    }
}
