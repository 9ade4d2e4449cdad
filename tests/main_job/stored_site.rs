//! Starts today's servers on the folders of `serve` and of its standby that a released version has stored.

use crate::{
    stored_answers::assert_kept,
    support::{
        clocks::Clocks,
        harness::{Cluster, ServerSpec, configuration, eventually},
    },
};
use microtome_proto::{Timestamp, token::now_s};
use serde_json::{Value, json};
use std::{
    fs,
    path::PathBuf,
    process::{Command, Output},
};
use tempfile::TempDir;
use test_servers::{Process, Seen as _, free_port, saw};

/// Unpacks an archive of the folder `stored`.
pub fn unpack(archive: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    assert!(Command::new("tar").args(["-xzf", archive, "-C"]).arg(dir.path()).status().unwrap().success());
    dir
}

/// A variable for the coordinator. Its stored nodes have new addresses, and it accepts those once the old ones are down.
pub fn quick_change_of_addresses() -> (String, String) {
    ("MICROTOME_CLUSTER_DOWN_AFTER_MS".to_owned(), "4000".to_owned())
}

pub struct Site {
    dir: TempDir,
    /// The time of the last stop, ids, links, and the API's answers by site and path.
    made: Value,
    secret: String,
    address: String,
    clocks: Clocks,
    /// How far the servers' clock is ahead of the machine's.
    ahead_s: i64,
    /// Among other things, it gives a process the time of `clocks`.
    environment: Vec<(String, String)>,
    token: String,
    servers: Vec<Process>,
}

impl Site {
    /// Links and the trash last only for a while, so the servers go back to the minutes after the data was stored.
    pub fn of(version: &str) -> Self {
        let dir = unpack(&format!("{}/tests/main_job/stored/{version}.tar.gz", env!("CARGO_MANIFEST_DIR")));
        let made = serde_json::from_slice(&fs::read(dir.path().join("made.json")).unwrap()).unwrap();
        let mut specs = [ServerSpec::default()];
        let clocks = Clocks::new(&mut specs).expect("a C compiler for Linux with glibc");
        let [ServerSpec { mut environment, .. }] = specs;
        environment.push(quick_change_of_addresses());
        let mut site = Self {
            dir,
            made,
            secret: format!("stored by version {version}"),
            address: format!("127.0.0.1:{}", free_port()),
            clocks,
            ahead_s: 0,
            environment,
            token: String::new(),
            servers: Vec::new(),
        };
        site.set_clock(3);
        site
    }

    /// For servers that start afterwards.
    pub fn set_clock(&mut self, minutes_after_stop: i64) {
        self.ahead_s = self.made["at"].as_i64().unwrap() + minutes_after_stop * 60 - now_s() as i64;
        self.clocks.set(0, self.ahead_s);
    }

    /// The servers' time.
    pub fn now(&self) -> Timestamp {
        Timestamp::from_millis(Timestamp::now().as_millis() + self.ahead_s * 1000)
    }

    /// `state` is `stopped` or `killed`.
    pub async fn serve(mut self, state: &str) -> Self {
        let line =
            format!("serve --data {state}/serve --listen {} slides --moved-from {}", self.address, self.made("slides"));
        self.start("serve", self.command(&line));
        self.log_in().await
    }

    pub async fn serve_from_backup(mut self) -> Self {
        fs::remove_dir_all(self.path("stopped/serve/coordinator")).unwrap();
        // A restore suspends earlier logins, so it must lie before the servers' start.
        self.set_clock(1);
        self.run(
            "cluster restore cluster.backup --config stopped/serve/cluster.toml --data-dir stopped/serve/coordinator",
        );
        self.set_clock(3);
        let site = self.serve("stopped").await;
        site.run_eventually("cluster review --end").await;
        site
    }

    /// `settings` go under `[cluster]`.
    pub async fn stand_by(mut self, state: &str, settings: &str) -> Self {
        let config = configuration(&[self.url("")], "").replace("[cluster]\n", &format!("[cluster]\n{settings}\n"));
        fs::write(self.path("standby.toml"), config).unwrap();
        let flags = format!("serve --config standby.toml --data-dir {state}/standby");
        let coordinator = self.command(&format!("coordinators {flags}-coordinator --id 1"));
        let mut node = self.command(&format!("nodes {flags}-node --listen 127.0.0.1:{}", free_port()));
        node.env_remove("MICROTOME_AUTH_SECRET");
        self.start("coordinator", coordinator);
        self.start("node", node);
        self.log_in().await
    }

    fn start(&mut self, name: &str, mut command: Command) {
        let log = self.path(&format!("today-{name}.log"));
        self.servers.push(Process::start(&mut command, &log).unwrap());
    }

    async fn log_in(mut self) -> Self {
        let login = json!({ "name": "senior", "password": "a long password" });
        self.token = eventually("the stored user logs in", || async {
            let response = Cluster::fresh_http().post(self.url("/v1/login")).json(&login).send().await.seen()?;
            Some(response.json::<Value>().await.seen()?["access_token"].as_str()?.to_owned())
        })
        .await;
        self
    }

    /// Compares the API's answers with those that the released version gave at `site`, which is `served` or `standby`.
    pub async fn assert_answers(&self, site: &str) {
        eventually("the node is up", || async {
            saw(self.get("/v1/nodes/candidates").await)["items"].as_array()?.first().map(drop)
        })
        .await;
        let answers = self.made[site].as_object().unwrap();
        // The upgrade moves the files of the 24-hour trash over, into a deletion that is nobody's.
        let mut moved_over = Vec::new();
        if site == "served" && answers.values().any(|before| before["trashed_until"].is_string()) {
            let files = eventually("the trash has moved over", || async {
                let deletions = saw(self.get("/v1/deletions").await);
                let own = deletions["items"].as_array()?.iter().find(|deletion| deletion["by"] == "")?;
                Some(self.get(&format!("/v1/deletions/{}/materials", own["id"].as_str()?)).await)
            });
            moved_over.clone_from(files.await["items"].as_array().unwrap());
        }
        for (path, before) in answers {
            let mut before = before.clone();
            let mut now = self.get(path).await;
            if let Some(file) = moved_over.iter().find(|file| file["id"] == before["id"]) {
                assert!(file["trashed_until"].as_str() > before["trashed_until"].as_str(), "{file}");
                before["trashed_until"] = file["trashed_until"].clone();
                now = file.clone();
            }
            for file in
                moved_over.iter().filter(|file| *path == format!("/v1/spaces/{}", file["space"].as_str().unwrap()))
            {
                before["materials"] = (before["materials"].as_u64().unwrap() - 1).into();
                before["bytes"] = (before["bytes"].as_u64().unwrap() - file["size"].as_u64().unwrap()).into();
            }
            if path == "/v1/deletions" {
                now["items"].as_array_mut().unwrap().retain(|deletion| deletion["by"] != "");
            }
            // A test's own download is a use.
            if let Some(fields) = before.as_object_mut() {
                fields.remove("used_at");
            }
            assert_kept(&before, &now, path);
        }
    }

    /// Downloads the material whose id `made` has under this name.
    pub async fn assert_file(&self, material: &str, original: &str) {
        let content = self.run_eventually(&format!("get {} -o -", self.made(material))).await.stdout;
        assert_eq!(content, fs::read(self.path(original)).unwrap(), "{original}");
    }

    /// Returns the answer or the problem document.
    pub async fn get(&self, path: &str) -> Value {
        let request = Cluster::fresh_http().get(self.url(path)).bearer_auth(&self.token);
        request.send().await.unwrap().json().await.unwrap()
    }

    /// A text of `made`, such as `held` or `link/path`.
    pub fn made(&self, name: &str) -> &str {
        self.made.pointer(&format!("/{name}")).and_then(Value::as_str).expect(name)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_microtome"));
        command.args(line.split(' ')).current_dir(&self.dir).env("HOME", self.dir.path());
        command.envs(self.environment.clone()).envs([
            ("MICROTOME_AUTH_SECRET", self.secret.as_str()),
            ("MICROTOME_LOG", "error"),
            ("MICROTOME_NODE_NAME", "node-1"),
            ("MICROTOME_NODE_RESERVE", "16 MiB"),
            ("MICROTOME_SERVER", &self.url("")),
            ("MICROTOME_TOKEN", &self.token),
        ]);
        command
    }

    /// Returns what the command has printed.
    pub fn run(&self, line: &str) -> String {
        let output = self.command(line).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    async fn run_eventually(&self, line: &str) -> Output {
        eventually(line, || async {
            let output = saw(self.command(line).output().unwrap());
            output.status.success().then_some(output)
        })
        .await
    }

    pub fn refusal(&self, line: &str) -> String {
        let output = self.command(line).output().unwrap();
        assert!(!output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stderr).unwrap()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        // They end before their folder goes.
        for server in self.servers.drain(..) {
            if std::thread::panicking() {
                eprintln!("{}", server.log());
            }
        }
    }
}
