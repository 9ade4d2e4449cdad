//! Forms a cluster of [`Server`]s, and queries it.

use microtome_client::{Client, Source};
use microtome_proto::{
    Code, MaterialId,
    deletion::DeleteOptions,
    material::{CreateMaterial, Material, MaterialState, ReplicaState},
    node::Node,
    page::PageQuery,
    token::{Claims, Role, Signer, now_s},
};
use serde_json::Value;
use std::{
    fmt::Write as _,
    fs, io,
    net::TcpListener,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    sync::Mutex,
    time::Duration,
};
use test_requirements::skip;
use test_servers::{Seen as _, listen_on_free_port, saw};

pub use test_servers::{Server, TIMEOUT as TEST_TIMEOUT, eventually, signal};

/// The binary under test.
pub const PROGRAM: &str = env!("CARGO_BIN_EXE_microtome");

/// Where and how a server runs.
#[derive(Default)]
pub struct ServerSpec {
    /// `HOST:PORT` to listen on.
    pub address: String,
    /// Socket already bound to `address`, so that no other process takes the port.
    pub listener: Mutex<Option<TcpListener>>,
    /// `HOST:PORT` advertised to other servers, if different.
    pub through: Option<String>,
    /// Overrides the data folder.
    pub data_dir: Option<PathBuf>,
    /// The folders of a node's further disks.
    pub more_disks: Vec<PathBuf>,
    /// Wrapper command, such as `ip netns exec`.
    pub prefix: Vec<String>,
    pub environment: Vec<(String, String)>,
    /// Overrides the binary, to run another version.
    pub program: Option<PathBuf>,
}

impl ServerSpec {
    /// Prepares the server of a cluster whose configuration is `cluster.toml` in `folder`.
    fn server(&self, folder: &Path, name: &str, arguments: &[&str]) -> Server {
        let program = self.program.as_deref().unwrap_or(Path::new(PROGRAM));
        let mut command = wrapped(&self.prefix, program);
        command.args(arguments).arg("--config").arg(folder.join("cluster.toml"));
        let mut server = Server::new(command, folder, name, &self.address);
        if let Some(data_dir) = &self.data_dir {
            server.data_dir.clone_from(data_dir);
        }
        server.more_disks.clone_from(&self.more_disks);
        server.environment.clone_from(&self.environment);
        let listener = self.listener.lock().unwrap().take();
        // Other versions do not accept an inherited socket.
        if self.program.is_none() {
            server.listener = listener;
        }
        server
    }

    fn advertised_url(&self) -> String {
        format!("http://{}", self.through.as_ref().unwrap_or(&self.address))
    }
}

/// Returns a command that runs `program` through a wrapper, which may be empty.
pub fn wrapped(prefix: &[String], program: &Path) -> Command {
    let Some((wrapper, arguments)) = prefix.split_first() else { return Command::new(program) };
    let mut command = Command::new(wrapper);
    command.args(arguments).arg(program);
    command
}

/// A cluster of real processes.
pub struct Cluster {
    pub coordinators: Vec<Server>,
    pub nodes: Vec<Server>,
    pub client: Client,
    pub http: reqwest::Client,
    pub dir: tempfile::TempDir,
    /// The administrator's.
    token: Option<String>,
}

impl Cluster {
    /// Starts `coordinators` and `nodes` with quick timings and waits until all nodes are up.
    pub async fn start(coordinators: usize, nodes: usize) -> Self {
        let specs = loopback(coordinators + nodes);
        Self::start_at(&specs[..coordinators], &specs[coordinators..], None).await
    }

    /// Starts the servers from specs. Non-loopback addresses require a secret.
    pub async fn start_at(coordinators: &[ServerSpec], nodes: &[ServerSpec], secret: Option<&str>) -> Self {
        let auth = secret.map(|secret| format!("secret = \"{secret}\"\n")).unwrap_or_default();
        Self::start_with(coordinators, nodes, &auth, secret.map(token)).await
    }

    /// Starts the servers with the given `[auth]` section and administrator token.
    pub async fn start_with(
        coordinators: &[ServerSpec],
        nodes: &[ServerSpec],
        auth: &str,
        token: Option<String>,
    ) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let advertised: Vec<_> = coordinators.iter().map(ServerSpec::advertised_url).collect();
        fs::write(dir.path().join("cluster.toml"), configuration(&advertised, auth)).unwrap();
        let coordinator = |(index, spec): (usize, &ServerSpec)| {
            let id = (index + 1).to_string();
            spec.server(dir.path(), &format!("coordinator-{id}"), &["coordinator", "--id", &id])
        };
        let node = |(index, spec): (usize, &ServerSpec)| {
            let name = format!("node-{}", index + 1);
            // A node knows one coordinator only and learns the others.
            let known = &advertised[index % advertised.len()];
            let own = spec.advertised_url();
            spec.server(dir.path(), &name, &["node", "--name", &name, "--coordinator", known, "--url", &own])
        };
        let urls = coordinators.iter().map(|spec| format!("http://{}", spec.address)).collect();
        let mut cluster = Self {
            coordinators: coordinators.iter().enumerate().map(coordinator).collect(),
            nodes: nodes.iter().enumerate().map(node).collect(),
            client: Client::new(urls, token.clone()).with_deadline(TEST_TIMEOUT),
            http: Self::fresh_http(),
            dir,
            token,
        };
        cluster.coordinators.iter_mut().chain(&mut cluster.nodes).for_each(Server::start);
        cluster.wait_for_nodes(nodes.len()).await;
        cluster
    }

    /// A client without pooled connections.
    pub fn fresh_http() -> reqwest::Client {
        reqwest::Client::builder().no_proxy().tls_certs_only([]).timeout(TEST_TIMEOUT).build().unwrap()
    }

    /// Waits until all running nodes respond and `count` nodes are up and accept uploads.
    pub async fn wait_for_nodes(&self, count: usize) {
        for node in self.nodes.iter().filter(|node| node.runs()) {
            // A restarted node may still be listed as up from before the restart.
            let health = format!("{}/healthz", node.url);
            eventually(&format!("{} responds", node.name), || async {
                node.assert_running();
                // A request on a pooled connection to the killed process may never get a response.
                Self::fresh_http().get(&health).timeout(Duration::from_secs(5)).send().await.seen()
            })
            .await;
        }
        let up = |nodes: &[Node]| {
            nodes.iter().filter(|node| node.availability == microtome_proto::node::Availability::Up).count()
        };
        eventually(&format!("{count} nodes up"), || async {
            let nodes = self.client.nodes(&PageQuery::default()).await.seen()?;
            let ready = self.client.candidates(1).await.seen()?.items.len();
            (up(&nodes.items) == count && ready == count).then_some(())
        })
        .await;
    }

    /// Waits until the background work is done, as far as it can go on. It does not wait for a loss to be noticed.
    pub async fn wait_until_idle(&self) {
        test_servers::wait_until_idle(|| async {
            let mut metrics = String::new();
            for coordinator in self.coordinators.iter().filter(|coordinator| coordinator.runs()) {
                metrics.extend(self.metrics(coordinator).await);
            }
            metrics
        })
        .await;
    }

    /// Returns a material once nothing is pending.
    pub async fn material_when_idle(&self, id: &MaterialId) -> Material {
        self.wait_until_idle().await;
        self.client.material(id).await.unwrap()
    }

    async fn metrics(&self, server: &Server) -> Option<String> {
        // A frozen server never responds.
        let mut request = self.http.get(format!("{}/metrics", server.url)).timeout(Duration::from_secs(5));
        if let Some(token) = &self.token {
            request = request.bearer_auth(token);
        }
        let response = request.send().await.and_then(reqwest::Response::error_for_status);
        response.map_err(saw).ok()?.text().await.ok()
    }

    /// Uploads a new material by tus.
    pub async fn put(&self, name: &str, bytes: &[u8], population: u32) -> Material {
        let request = CreateMaterial {
            name: name.to_owned(),
            size: bytes.len() as u64,
            media_type: None,
            blake3: None,
            population: Some(population),
            ..CreateMaterial::default()
        };
        let material = self.client.create_material(&request).await.unwrap();
        // An empty material is complete on creation.
        if !bytes.is_empty() {
            let response = self.patch(material.upload_url.as_ref().unwrap(), 0, bytes.to_vec()).await;
            assert_eq!(response.status(), 204, "{}", response.text().await.unwrap());
        }
        self.wait_until_arrived(&material.id).await
    }

    /// Waits until the coordinators know about the first replica.
    pub async fn wait_until_arrived(&self, id: &MaterialId) -> Material {
        eventually(&format!("{id} arrived"), || async {
            let material = self.client.material(id).await.seen()?;
            material.blake3.is_some().then_some(material)
        })
        .await
    }

    /// One tus PATCH.
    pub async fn patch(&self, url: &str, offset: u64, bytes: Vec<u8>) -> reqwest::Response {
        self.http
            .patch(url)
            .header("Tus-Resumable", "1.0.0")
            .header("Upload-Offset", offset)
            .header("Content-Type", "application/offset+octet-stream")
            .body(bytes)
            .send()
            .await
            .unwrap()
    }

    /// Waits until the material is `ready` with exactly `population` replicas, all verified. For repairs and trimming,
    /// which begin only after a timer: until then, nothing is pending.
    pub async fn wait_until_replicated(&self, id: &MaterialId) -> Material {
        eventually(&format!("{id} is fully replicated"), || async {
            let material = self.client.material(id).await.seen()?;
            let settled = material.replicas.len() == material.population as usize
                && material.replicas.iter().all(|replica| replica.state == ReplicaState::Verified);
            (material.state == MaterialState::Ready && settled).then_some(material)
        })
        .await
    }

    /// Deletes a material, bypassing the trash.
    pub async fn delete_for_good(&self, id: &MaterialId) {
        self.client.delete_material_with(id, &for_good()).await.unwrap();
    }

    /// Waits until the record of a material that was deleted for good is removed, after all nodes have confirmed that.
    pub async fn wait_until_gone(&self, id: &MaterialId) {
        eventually(&format!("{id} gone"), || async {
            saw(self.client.material(id).await).is_err_and(|error| error.code() == Some(Code::NotFound)).then_some(())
        })
        .await;
        assert!(!self.nodes.iter().any(|node| Self::holds(node, id)));
    }

    /// GET that retries on 503.
    pub async fn get_response(&self, url: &str) -> reqwest::Response {
        self.send(&self.http.get(url)).await
    }

    /// Sends a request, retrying on 503.
    pub async fn send(&self, request: &reqwest::RequestBuilder) -> reqwest::Response {
        eventually("a response other than 503", || async {
            let response = saw(request.try_clone().unwrap().send().await.unwrap());
            (response.status() != 503).then_some(response)
        })
        .await
    }

    /// GET that must return 200.
    pub async fn get(&self, url: &str) -> Vec<u8> {
        let response = self.get_response(url).await;
        let status = response.status();
        let bytes = response.bytes().await.unwrap();
        assert_eq!(status, 200, "{url}: {}", String::from_utf8_lossy(&bytes));
        bytes.to_vec()
    }

    /// GET that must be rejected. Returns the status and the problem document.
    pub async fn get_problem(&self, url: &str) -> (u16, Value) {
        let response = self.get_response(url).await;
        let status = response.status().as_u16();
        let kind = response.headers()["content-type"].to_str().unwrap().to_owned();
        let body = response.text().await.unwrap();
        assert_eq!(kind, "application/problem+json", "{url}: {status} {body}");
        (status, serde_json::from_str(&body).unwrap())
    }

    /// The running node at `url`.
    pub fn node_at(&mut self, url: &str) -> &mut Server {
        self.nodes.iter_mut().find(|node| node.url == url).expect("one of our nodes")
    }

    /// Runs the program's command line against this cluster.
    pub fn command(&self, arguments: &[&str]) -> Output {
        saw(self.program(arguments).output().unwrap())
    }

    /// Builds the command without running it.
    pub fn program(&self, arguments: &[&str]) -> Command {
        let servers: Vec<_> = self.coordinators.iter().map(|server| server.url.as_str()).collect();
        let mut program = Command::new(PROGRAM);
        program
            .args(arguments)
            .env("MICROTOME_SERVER", servers.join(","))
            .env("HOME", self.dir.path())
            .env_remove("XDG_STATE_HOME")
            .env_remove("XDG_CONFIG_HOME")
            .current_dir(self.dir.path())
            .stdin(Stdio::null());
        program
    }

    /// Runs a command with `--json`, asserts success and parses the output.
    pub fn command_json(&self, arguments: &[&str]) -> Value {
        let output = self.command(&[arguments, &["--json"]].concat());
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success(), "{arguments:?}: {err}");
        serde_json::from_str(&out).unwrap_or_else(|error| panic!("{arguments:?}: {error}: {out}"))
    }

    /// Whether the node has the material on disk.
    pub fn holds(node: &Server, id: &MaterialId) -> bool {
        node.data_dir.join("materials").join(id.as_str()).exists()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let failed = std::thread::panicking();
        if failed {
            self.dir.disable_cleanup(true);
            eprintln!("logs, state and files are kept in {}", self.dir.path().display());
        }
        for server in self.coordinators.iter_mut().chain(&mut self.nodes) {
            server.kill();
            let log = server.log();
            if failed {
                let lines: Vec<_> = log.lines().collect();
                let tail = lines[lines.len().saturating_sub(40)..].join("\n");
                eprintln!("---- {} ----\n{tail}", server.name);
            } else {
                // A server panic fails the test even if all assertions passed.
                assert!(!log.contains("panicked at"), "{} panicked:\n{log}", server.name);
            }
        }
    }
}

/// Waits for a running leader, and returns its index.
pub async fn leader(cluster: &Cluster) -> usize {
    eventually("a leader", || async {
        let info = cluster.client.cluster().await.seen()?;
        let index = usize::try_from(info.leader).seen()? - 1;
        cluster.coordinators[index].runs().then_some(index)
    })
    .await
}

/// A client with the long test timeout.
pub fn client(coordinators: Vec<String>, secret: Option<&str>) -> Client {
    Client::new(coordinators, secret.map(token)).with_deadline(TEST_TIMEOUT)
}

/// An administrator token that outlasts any test.
pub fn token(secret: &str) -> String {
    let claims = Claims::new("story", Role::Administrator, now_s(), 86_400);
    Signer::from_secret(secret).unwrap().sign(&claims).unwrap()
}

/// Returns a configuration that detects failures quickly but tolerates short stalls of a busy machine.
pub fn configuration(coordinators: &[String], auth: &str) -> String {
    let mut text = String::from(
        "[cluster]\nname = \"test\"\npopulation = 2\nheartbeat_ms = 200\nunreachable_after_ms = 2000\n\
         down_after_ms = 6000\n[node]\nreserve = \"16 MiB\"\n",
    );
    for (i, url) in coordinators.iter().enumerate() {
        let _ = write!(text, "[[coordinators]]\nid = {}\nurl = \"{url}\"\n", i + 1);
    }
    let _ = write!(text, "[auth]\n{auth}");
    text
}

/// Returns specs for `count` servers on loopback.
pub fn loopback(count: usize) -> Vec<ServerSpec> {
    let spec = |listener: TcpListener| ServerSpec {
        address: listener.local_addr().unwrap().to_string(),
        listener: Mutex::new(Some(listener)),
        ..ServerSpec::default()
    };
    (0..count).map(|_| spec(listen_on_free_port())).collect()
}

/// [`loopback`], with the short form of the product's timers of this subject.
pub fn with_short_timers(subject: &str, count: usize) -> Vec<ServerSpec> {
    let mut specs = loopback(count);
    for spec in &mut specs {
        spec.environment.push(("TEST_SHORT_TIMERS".to_owned(), subject.to_owned()));
    }
    specs
}

/// [`loopback`], for tests of what happens once a file is gone for good.
pub fn without_trash(count: usize) -> Vec<ServerSpec> {
    let mut specs = loopback(count);
    for spec in &mut specs {
        spec.environment.push(("MICROTOME_CLUSTER_KEEP_DELETED".to_owned(), "0s".to_owned()));
    }
    specs
}

/// The options of a deletion that bypasses the trash.
pub fn for_good() -> DeleteOptions {
    let mut options = DeleteOptions::default();
    options.for_good = Some(true);
    options
}

/// Returns the material of an upload's address.
pub fn upload_id(address: &str) -> MaterialId {
    without_ticket(address).rsplit('/').next().unwrap().parse().unwrap()
}

pub fn without_ticket(address: &str) -> &str {
    address.split('?').next().unwrap()
}

/// BLAKE3 in hexadecimal.
pub fn blake3(bytes: &[u8]) -> String {
    blake3::hash(bytes).to_hex().to_string()
}

/// Deterministic pseudorandom bytes.
pub fn noise(len: usize, seed: u64) -> Vec<u8> {
    let mut bytes = vec![0; len];
    let mut hasher = blake3::Hasher::new();
    hasher.update(&seed.to_le_bytes());
    hasher.finalize_xof().fill(&mut bytes);
    bytes
}

/// An in-memory upload source.
pub struct Bytes(pub Vec<u8>);

impl Source for Bytes {
    fn name(&self) -> String {
        "noise".to_owned()
    }

    fn size(&self) -> u64 {
        self.0.len() as u64
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let rest = &self.0[(offset as usize).min(self.0.len())..];
        let len = rest.len().min(buf.len());
        buf[..len].copy_from_slice(&rest[..len]);
        Ok(len)
    }
}

/// Returns the folder of real slides if it has the files that the tests need.
pub fn real_slides() -> Option<PathBuf> {
    let beside = Path::new(env!("CARGO_MANIFEST_DIR")).join("../shared/data");
    let folder = std::env::var_os("MICROTOME_TEST_DATA").map_or(beside, PathBuf::from);
    let needed = ["CMU-1-Small-Region.svs", "truth/CMU-1-Small-Region.svs.json"];
    if needed.iter().all(|file| folder.join(file).is_file()) {
        return Some(folder);
    }
    skip("real slides in MICROTOME_TEST_DATA");
    None
}
