//! Reverse proxies: forwarded headers, and the examples of docs/reference/proxies.md run with the real programs.

use crate::support::{
    harness::{Cluster, TEST_TIMEOUT, client, eventually, loopback, noise, token},
    slides,
};
use microtome_proto::page::PageQuery;
use rcgen::{CertificateParams, KeyPair};
use reqwest::{Certificate, Client, ClientBuilder, Method, redirect::Policy};
use serde_json::{Value, json};
use std::{
    fs,
    io::Read as _,
    net::IpAddr,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};
use test_requirements::has_program;
use test_servers::{Process, Seen as _, saw};

const SECRET: &str = "a secret for tests of proxies";
const PASSWORD: &str = "correct horse battery";
/// Address of the trusted proxy. `STRANGER` is a client that connects directly.
const PROXY: &str = "127.0.0.1";
const STRANGER: &str = "127.0.0.9";

/// A coordinator and a node that trust the proxy, with public addresses. A node without one is relayed.
async fn behind_a_proxy(public: &[&str]) -> Cluster {
    let mut specs = loopback(2);
    let names = ["MICROTOME_COORDINATOR_PUBLIC_URL", "MICROTOME_NODE_PUBLIC_URL"];
    for ((spec, name), url) in specs.iter_mut().zip(names).zip(public) {
        spec.environment.push(("MICROTOME_CLUSTER_TRUSTED_PROXIES".to_owned(), format!("{PROXY}/32, fd00::/64")));
        spec.environment.push((name.to_owned(), (*url).to_owned()));
    }
    specs[0].environment.push(("MICROTOME_CLUSTER_RELAY".to_owned(), (public.len() == 1).to_string()));
    let folder = tempfile::tempdir().unwrap();
    let password = folder.path().join("password");
    fs::write(&password, PASSWORD).unwrap();
    let auth = format!("secret = \"{SECRET}\"\nfirst_password_file = \"{}\"\n", password.display());
    // Nothing listens on the public URLs, so the harness client is only used for lists.
    let cluster = Cluster::start_with(&specs[..1], &specs[1..], &auth, Some(token(SECRET))).await;
    eventually("the first user", || async {
        let users = cluster.client.users(&PageQuery::default()).await.seen()?;
        (!users.items.is_empty()).then_some(())
    })
    .await;
    cluster
}

/// The coordinator's folder is lost, and its state comes back from a backup.
async fn restore_coordinator(cluster: &mut Cluster) {
    let folder = cluster.coordinators[0].data_dir.clone();
    let target = ["--config", "cluster.toml", "--id", "1", "--data-dir", folder.to_str().unwrap()];
    for arguments in
        [&["cluster", "backup", "state.backup"][..], &[&["cluster", "restore", "state.backup"][..], &target].concat()]
    {
        if arguments[1] == "restore" {
            cluster.coordinators[0].kill();
            fs::remove_dir_all(&folder).unwrap();
        }
        let output = cluster.program(arguments).env("MICROTOME_TOKEN", token(SECRET)).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    }
    // Earlier tokens are suspended.
    cluster.client = client(vec![cluster.coordinators[0].url.clone()], Some(SECRET));
    cluster.coordinators[0].start();
    cluster.wait_for_nodes(1).await;
}

/// A client with this source address.
fn client_from(address: &str) -> ClientBuilder {
    Client::builder()
        .no_proxy()
        .tls_certs_only([])
        .timeout(TEST_TIMEOUT)
        .local_address(address.parse::<IpAddr>().unwrap())
}

/// Creates an upload with proxy headers. Returns its `Location` and the material.
async fn created(client: &Client, base: &str, headers: &[(&str, &str)]) -> (String, Value) {
    let build = |method, path: &str| {
        let request = client.request(method, format!("{base}{path}")).bearer_auth(token(SECRET));
        headers.iter().fold(request, |request, (name, value)| request.header(*name, *value))
    };
    let response = build(Method::POST, "/v1/uploads").header("Tus-Resumable", "1.0.0").header("Upload-Length", 9);
    let response = response.send().await.unwrap();
    assert_eq!(response.status(), 201, "{}", response.text().await.unwrap());
    let location = response.headers()["location"].to_str().unwrap().to_owned();
    let location = crate::support::harness::without_ticket(&location).to_owned();
    let id = location.rsplit('/').next().unwrap();
    let material = build(Method::GET, &format!("/v1/materials/{id}")).send().await.unwrap();
    (location, material.json().await.unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn forwarded_headers_are_accepted_only_from_trusted_proxies() {
    let cluster = behind_a_proxy(&["https://slides.example", "https://node.example:7501"]).await;
    let (base, node) = (&cluster.coordinators[0].url, "https://node.example:7501");
    let headers =
        [("X-Forwarded-For", "192.0.2.7"), ("X-Forwarded-Proto", "https"), ("X-Forwarded-Host", "other.example:8443")];
    let client = |address| client_from(address).redirect(Policy::none()).build().unwrap();
    let (proxy, stranger) = (client(PROXY), client(STRANGER));
    let (location, material) = created(&proxy, base, &headers).await;
    assert!(location.starts_with(&format!("{node}/v1/uploads/")), "{location}");
    assert_eq!(material["upload_url"].as_str(), Some(location.as_str()));
    assert_eq!(material["replicas"][0]["url"], node);

    let cluster_info = async |client: &Client, base: &str| -> Value {
        let request = client.get(format!("{base}/v1/cluster")).bearer_auth(token(SECRET));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        request.send().await.unwrap().json().await.unwrap()
    };
    // The responding server is listed under the URL that the client used.
    assert_eq!(cluster_info(&proxy, base).await["coordinators"][0]["url"], "https://other.example:8443");
    assert_eq!(cluster_info(&stranger, base).await["coordinators"][0]["url"], "https://slides.example");

    // Nodes redirect to the coordinator's public URL.
    let page = proxy.get(format!("{}/docs", cluster.nodes[0].url)).send().await.unwrap();
    assert_eq!(page.headers()["location"], "https://slides.example/docs");

    // The audit log has the forwarded address for the proxy and the socket address for a direct client.
    let login = async |client: &Client, name: &str, password: &str, through: &str| {
        let request = client.post(format!("{base}/v1/login")).header("X-Forwarded-For", through);
        request.json(&json!({ "name": name, "password": password })).send().await.unwrap().status().as_u16()
    };
    assert_eq!(login(&proxy, "admin", PASSWORD, "203.0.113.1, 192.0.2.7").await, 200);
    assert_eq!(login(&stranger, "admin", PASSWORD, "192.0.2.8").await, 200);
    let audit_log = proxy.get(format!("{base}/v1/audit")).bearer_auth(token(SECRET)).send().await.unwrap();
    let audit_log = audit_log.text().await.unwrap();
    assert!(audit_log.contains("\"192.0.2.7\"") && audit_log.contains(&format!("\"{STRANGER}\"")), "{audit_log}");
    assert!(!audit_log.contains("203.0.113.1") && !audit_log.contains("192.0.2.8"), "{audit_log}");
}

/// Wrong passwords are counted for each client's address, not for the proxy's.
#[tokio::test(flavor = "multi_thread")]
async fn login_lockout_behind_a_proxy_is_per_client() {
    let cluster = behind_a_proxy(&["https://slides.example", "https://node.example"]).await;
    let client = client_from(PROXY).build().unwrap();
    let login = async |name: &str, password: &str, from: &str| {
        let request = client.post(format!("{}/v1/login", cluster.coordinators[0].url)).header("X-Forwarded-For", from);
        request.json(&json!({ "name": name, "password": password })).send().await.unwrap().status().as_u16()
    };
    let mut guessed = 0;
    while login(&format!("nobody-{guessed}"), "a wrong password", "192.0.2.7").await == 401 {
        guessed += 1;
        assert!(guessed <= 100, "the client was never locked out");
    }
    assert_eq!(login("admin", PASSWORD, "192.0.2.7").await, 429);
    assert_eq!(login("admin", PASSWORD, "192.0.2.8").await, 200);
}

/// Returns the `nth` code block of this language in docs/reference/proxies.md.
fn example(language: &str, nth: usize) -> String {
    let page = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/proxies.md")).unwrap();
    let blocks: Vec<&str> = page.split(&format!("```{language}\n")).skip(1).collect();
    blocks[nth].split("\n```").next().unwrap().to_owned() + "\n"
}

/// Starts a program with the page's examples, in which addresses and files are replaced by `changes`.
fn start(folder: &Path, examples: &[(&str, String)], changes: &[(&str, String)], args: &[&str]) -> Process {
    for (name, text) in examples {
        let changed = changes.iter().fold(text.clone(), |text, (old, new)| text.replace(old, new));
        fs::write(folder.join(name), changed).unwrap();
    }
    let mut command = Command::new(args[0]);
    command.args(&args[1..]).current_dir(folder);
    command.envs(["HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"].map(|name| (name, folder)));
    Process::start(&mut command, &folder.join("proxy.log")).unwrap()
}

/// Tests a restored cluster behind a real proxy: login, tus and PUT uploads, tiles, events and a run.
async fn check_proxy(start_proxy: impl FnOnce(&Path, &[(&str, String)]) -> Process) {
    // Dropping the socket frees the port for the proxy.
    let address = loopback(1).remove(0).address;
    let front = format!("https://{address}");
    let mut cluster = behind_a_proxy(&[&front]).await;
    restore_coordinator(&mut cluster).await;
    let folder = cluster.dir.path();
    let key = KeyPair::generate().unwrap();
    let certificate = CertificateParams::new(vec![PROXY.to_owned()]).unwrap().self_signed(&key).unwrap();
    fs::write(folder.join("slides.pem"), certificate.pem()).unwrap();
    fs::write(folder.join("slides.key"), key.serialize_pem()).unwrap();
    let upstream = |url: &str| url.trim_start_matches("http://").to_owned();
    let proxy = start_proxy(
        folder,
        &[
            ("/etc/ssl/", format!("{}/", folder.display())),
            ("/var/log/nginx/", format!("{}/", folder.display())),
            ("/etc/traefik/", format!("{}/", folder.display())),
            ("10.0.0.11:7400", upstream(&cluster.coordinators[0].url)),
            ("slides.lab.example", front.clone()),
            ("listen 443", format!("listen {address}")),
            (":443\"", format!("{address}\"")),
        ],
    );
    let log = folder.join("proxy.log");
    let authority = Certificate::from_pem(certificate.pem().as_bytes()).unwrap();
    let client = client_from("127.0.0.2").tls_certs_only([authority]).redirect(Policy::none()).build().unwrap();
    eventually("the proxy responds", || async {
        let response = client.get(format!("{front}/healthz")).send().await;
        response.seen().filter(|response| response.status() == 200)
    })
    .await;

    let login = client.post(format!("{front}/v1/login")).json(&json!({ "name": "admin", "password": PASSWORD }));
    let login: Value = login.send().await.unwrap().json().await.unwrap();
    let user = login["access_token"].as_str().unwrap();
    // An identity provider's token can be this long.
    let long = "x".repeat(32_000);
    let me = client.get(format!("{front}/v1/me")).bearer_auth(user).header("X-Long", &long).send().await.unwrap();
    assert_eq!(me.status(), 200, "{}", fs::read_to_string(&log).unwrap());

    let mut events = client.get(format!("{front}/v1/events")).bearer_auth(user).send().await.unwrap();
    assert_eq!(events.status(), 200);
    let create = client.post(format!("{front}/v1/uploads")).bearer_auth(user).header("Tus-Resumable", "1.0.0");
    let (_, mut slide) = slides::generate(folder, 700, 500);
    // Pad the file beyond 1 MB. The slide reader ignores trailing bytes.
    slide.extend(noise(3 << 20, 1));
    let created = create.header("Upload-Length", slide.len()).send().await.unwrap();
    let upload = created.headers()["location"].to_str().unwrap().to_owned();
    assert!(upload.starts_with(&format!("{front}/v1/uploads/")), "{upload}");
    let started = Instant::now();
    let event = tokio::time::timeout(Duration::from_secs(60), async {
        let mut all = String::new();
        while !all.contains("material") {
            all += &String::from_utf8_lossy(&events.chunk().await.unwrap().unwrap());
        }
    });
    event.await.unwrap_or_else(|_| panic!("no event within {:?}", started.elapsed()));

    let patch = client.patch(&upload).bearer_auth(user).header("Tus-Resumable", "1.0.0").header("Upload-Offset", 0);
    let patch = patch.header("Content-Type", "application/offset+octet-stream").body(slide.clone());
    let sent = patch.send().await.unwrap();
    assert_eq!(sent.status(), 204, "{}", sent.text().await.unwrap());
    let id = crate::support::harness::upload_id(&upload);
    let tile = eventually("a tile", || async {
        let tile = saw(client.get(format!("{front}/tiles/{id}/0/0_0.jpg")).bearer_auth(user).send().await.unwrap());
        (tile.status() == 200).then_some(tile)
    });
    assert_eq!(tile.await.headers()["content-type"], "image/jpeg");

    let run = client.post(format!("{front}/v1/runs")).bearer_auth(user);
    let run = run.json(&json!({ "pipeline": "tissue", "inputs": [id] })).send().await.unwrap();
    let run: Value = run.json().await.unwrap();
    let run = format!("{front}/v1/runs/{}", run["id"].as_str().unwrap());
    let found = eventually("the tissue", || async {
        let run: Value = saw(client.get(&run).bearer_auth(user).send().await.unwrap().json().await.unwrap());
        assert_ne!(run["state"], "error", "{run}");
        (run["state"] == "done").then_some(run)
    });
    assert!(found.await["result"]["fraction"].as_f64().is_some_and(|fraction| fraction > 0.0));

    let file = format!("{front}/v1/spaces/lab/files/a/50%25%20of%20it.bin");
    let put = client.put(&file).bearer_auth(user).body(slide.clone()).send().await.unwrap();
    assert_eq!(put.status(), 201, "{}", put.text().await.unwrap());
    let read = client.get(&file).bearer_auth(user).send().await.unwrap();
    assert_eq!(read.bytes().await.unwrap(), slide);
    for base in [&front, &format!("{front}/relay")] {
        let internal = client.get(format!("{base}/internal/v1/materials/{id}")).bearer_auth(token(SECRET));
        assert_eq!(internal.send().await.unwrap().status(), 404, "{base}");
    }
    let audit_log =
        client.get(format!("{front}/v1/audit")).bearer_auth(user).send().await.unwrap().text().await.unwrap();
    assert!(audit_log.contains("\"127.0.0.2\""), "{audit_log}");
    drop(proxy);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_for_nginx_works() {
    if !has_program("nginx") {
        return;
    }
    check_proxy(|folder, changes| {
        let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        let temporary = temporary.map(|kind| format!("{kind}_temp_path {}/{kind};\n", folder.display())).concat();
        let config = example("nginx", 0).replace("http {", &format!("http {{\naccess_log off;\n{temporary}"));
        let own = format!("daemon off; master_process off; pid {}/nginx.pid;", folder.display());
        let args = ["nginx", "-e", "stderr", "-p", ".", "-c", "nginx.conf", "-g", &own];
        start(folder, &[("nginx.conf", config)], changes, &args)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_for_caddy_works() {
    if !has_program("caddy") {
        return;
    }
    check_proxy(|folder, changes| {
        let config = format!("{{\n\tadmin off\n\tauto_https disable_redirects\n}}\n{}", example("caddyfile", 0));
        start(folder, &[("Caddyfile", config)], changes, &["caddy", "run", "--config", "Caddyfile"])
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_for_traefik_works() {
    if !has_program("traefik") {
        return;
    }
    check_proxy(|folder, changes| {
        let examples = [("traefik.yml", example("yaml", 0)), ("microtome.yml", example("yaml", 1))];
        start(folder, &examples, changes, &["traefik", "--configFile=traefik.yml"])
    })
    .await;
}

/// nginx limits request bodies to 1 MB by default.
#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_rejection_names_the_proxy_and_its_setting() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            tokio::task::spawn_blocking(move || {
                let mut stream = stream.into_std().unwrap();
                stream.set_nonblocking(false).unwrap();
                let _ = stream.read(&mut [0; 64 << 10]);
                let page = "<html><h1>413 Request Entity Too Large</h1></html>";
                let head = "HTTP/1.1 413 Request Entity Too Large\r\nServer: nginx/1.22.1\r\nConnection: close\r\n";
                let response = format!("{head}Content-Type: text/html\r\nContent-Length: {}\r\n\r\n{page}", page.len());
                let _ = std::io::Write::write_all(&mut stream, response.as_bytes());
            });
        }
    });
    let client = microtome_client::Client::new(vec![format!("http://{address}")], None);
    let error = client.cluster().await.unwrap_err().to_string();
    for part in ["nginx/1.22.1", "413", "client_max_body_size"] {
        assert!(error.contains(part), "{error}");
    }
    assert!(!error.contains("version"), "{error}");
}
