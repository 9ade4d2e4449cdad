//! Metrics, and the files in packaging/monitoring. Tests that need Prometheus are skipped with a message without it.

use crate::support::harness::{Cluster, eventually, loopback, noise, token};
use microtome_client::Source;
use microtome_proto::material::CreateMaterial;
use serde_json::Value;
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};
use test_requirements::has_program;
use test_servers::{Process, saw};

const SECRET: &str = "a secret for tests of metrics";

fn shipped(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging/monitoring").join(name)
}

fn output_of(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.command(&[arguments, &["--config", "cluster.toml"]].concat());
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Starts two nodes with one material on both and one unfinished upload. Returns a metrics token.
async fn start() -> (Cluster, String) {
    let specs = loopback(3);
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let new = CreateMaterial { name: "a".to_owned(), size: 1000, ..CreateMaterial::default() };
    let stored = cluster.client.create_material(&new).await.unwrap();
    let source: Arc<dyn Source> = Arc::new(bytes::Bytes::from(noise(1000, 1)));
    cluster.client.upload(&stored, source, &|_| {}).await.unwrap();
    cluster.wait_until_idle().await;
    cluster.client.create_material(&new).await.unwrap();
    let token = output_of(&cluster, &["cluster", "token", "--role", "metrics"]);
    (cluster, token)
}

async fn scrape(cluster: &Cluster, server: &str, token: &str) -> String {
    let response = cluster.http.get(format!("{server}/metrics")).bearer_auth(token).send().await.unwrap();
    assert_eq!(response.status(), 200, "{server}");
    response.text().await.unwrap()
}

async fn wait_for_samples(cluster: &Cluster, server: &str, token: &str, samples: &[&str]) {
    eventually(&format!("{samples:?}"), || async {
        let text = saw(scrape(cluster, server, token).await);
        samples.iter().all(|sample| text.contains(&format!("\nmicrotome_{sample}\n"))).then_some(())
    })
    .await;
}

fn metric_names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    words.filter(|word| word.starts_with("microtome_")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_report_every_metric_that_the_dashboard_and_the_rules_use() {
    let (mut cluster, token) = start().await;
    let (leader, node) = (cluster.coordinators[0].url.clone(), cluster.nodes[0].url.clone());
    let healthy =
        [r#"replicas{state="verified"} 2"#, r#"replicas{state="receiving"} 1"#, "under_replicated_materials 0"];
    wait_for_samples(&cluster, &leader, &token, &healthy).await;
    wait_for_samples(&cluster, &node, &token, &["stored_bytes 1000", "stored_replicas 1", "run_slots 2"]).await;

    let text = scrape(&cluster, &leader, &token).await + &scrape(&cluster, &node, &token).await;
    let samples: Vec<_> = text.lines().filter(|line| !line.starts_with('#')).collect();
    let served: BTreeSet<_> = samples.iter().flat_map(|line| metric_names(line)).collect();
    for file in ["dashboard.json", "rules.yml"] {
        let text = fs::read_to_string(shipped(file)).unwrap();
        let used = metric_names(&text);
        assert!(used.len() > 15 && used.is_subset(&served), "{file}: {:?}", used.difference(&served));
    }
    let page = include_str!("../../docs/reference/metrics.md");
    for name in served {
        let suffixes = ["_bucket", "_sum", "_count"];
        let name = suffixes.iter().find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name);
        let name = name.trim_start_matches("microtome_");
        assert!(page.contains(&format!("`{name}`")) || page.contains(&format!("`{name}{{")), "document {name}");
    }

    cluster.nodes[0].kill();
    let id = text.split(r#"microtome_node_up{node=""#).find(|rest| rest.lines().next().unwrap().contains("node-1"));
    let down = format!(r#"node_up{{node="{}",name="node-1"}} 0"#, id.unwrap().split('"').next().unwrap());
    let degraded =
        [&down, r#"replicas{state="verified"} 1"#, r#"replicas{state="offline"} 1"#, "single_replica_materials 1"];
    wait_for_samples(&cluster, &leader, &token, &degraded).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_metrics_token_reads_nothing_else_and_can_be_revoked() {
    let (cluster, metrics_token) = start().await;
    let id = cluster.client.materials(&Default::default()).await.unwrap().items.remove(0).id;
    let (file, tile, upload) =
        (format!("/v1/materials/{id}/file"), format!("/tiles/{id}/0/0_0.jpg"), format!("/v1/uploads/{id}"));
    let reads = ["/v1/materials", "/v1/cluster", "/v1/me", "/v1/events", &file, &tile, &upload];
    let status = async |request: reqwest::RequestBuilder| request.send().await.unwrap().status().as_u16();
    let servers = [&cluster.coordinators[0].url, &cluster.nodes[0].url];
    for server in servers {
        let reads = reads.iter().map(|path| cluster.http.get(format!("{server}{path}")));
        let writes =
            [cluster.http.post(format!("{server}/v1/uploads")), cluster.http.delete(format!("{server}{upload}"))];
        for request in reads.chain(writes) {
            let description = format!("{request:?}");
            assert_eq!(status(request.bearer_auth(&metrics_token)).await, 403, "{description}");
        }
        assert_eq!(status(cluster.http.get(format!("{server}/metrics"))).await, 401);
        scrape(&cluster, server, &metrics_token).await;
    }
    let swift = cluster.http.get(format!("{}/swift/v1", servers[0])).header("x-auth-token", &metrics_token);
    assert_eq!(status(swift).await, 403);
    assert_eq!(cluster.command(&["cluster", "token", "--role", "metrics", "--space", "lab"]).status.code(), Some(2));

    assert!(
        cluster.command(&["cluster", "token", "revoke", &metrics_token, "--token", &token(SECRET)]).status.success()
    );
    for server in servers {
        let request = || cluster.http.get(format!("{server}/metrics")).bearer_auth(&metrics_token);
        eventually("the token is rejected", || async { (saw(status(request()).await) == 403).then_some(()) }).await;
    }
}

fn promtool(arguments: &[&str], file: &Path) {
    let output = Command::new("promtool").args(arguments).arg(file).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&text));
}

#[test]
fn every_alert_rule_passes_its_promtool_test() {
    let [rules, tests] = ["rules.yml", "rules_test.yml"].map(|name| fs::read_to_string(shipped(name)).unwrap());
    for alert in rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        assert!(tests.contains(alert), "test {alert}");
        assert!(include_str!("../../docs/reference/metrics.md").contains(alert), "document {alert}");
    }
    if has_program("promtool") {
        promtool(&["check", "rules"], &shipped("rules.yml"));
        promtool(&["test", "rules"], &shipped("rules_test.yml"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn prometheus_scrapes_with_the_example_and_has_data_for_every_panel() {
    if !has_program("prometheus") || !has_program("promtool") {
        return;
    }
    let (cluster, token) = start().await;
    let folder = cluster.dir.path();
    fs::write(folder.join("token"), token + "\n").unwrap();
    fs::write(folder.join("ca.pem"), output_of(&cluster, &["cluster", "ca"])).unwrap();
    fs::copy(shipped("rules.yml"), folder.join("rules.yml")).unwrap();
    let example = fs::read_to_string(shipped("prometheus.yml")).unwrap().replace("15s", "1s");
    let servers = cluster.coordinators.iter().chain(&cluster.nodes);
    let targets: Vec<_> = servers.map(|server| server.url.trim_start_matches("http://")).collect();
    let (settings, _example_hosts) = example.split_once("- targets:").unwrap();
    fs::write(folder.join("prometheus.yml"), format!("{settings}- targets: {targets:?}\n")).unwrap();
    promtool(&["check", "config"], &folder.join("prometheus.yml"));

    let address = loopback(1).remove(0).address;
    let mut command = Command::new("prometheus");
    command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--web.listen-address", &address]);
    let _prometheus = Process::start(command.current_dir(folder), &folder.join("prometheus.log")).unwrap();
    let api = async |path: &str, query: &str| {
        let request = cluster.http.get(format!("http://{address}/api/v1/{path}")).query(&[("query", query)]);
        request.send().await.ok()?.json::<Value>().await.ok()
    };
    let wait_for_data = async |query: &str| {
        eventually(query, || async {
            let response = saw(api("query", query).await?);
            assert_eq!(response["status"], "success", "{query}: {response}");
            response["data"]["result"].get(0).map(drop)
        })
        .await;
    };
    wait_for_data("sum(up) == 3").await;
    let dashboard: Value = serde_json::from_slice(&fs::read(shipped("dashboard.json")).unwrap()).unwrap();
    let panels = dashboard["panels"].as_array().unwrap();
    for panel in panels.iter().filter(|panel| panel["type"] != "row") {
        for target in panel["targets"].as_array().unwrap() {
            let query = target["expr"].as_str().unwrap();
            wait_for_data(&query.replace("$job", "microtome").replace("$__rate_interval", "1m")).await;
        }
    }
    eventually("all rules are evaluated without an error", || async {
        let response = saw(api("rules", "").await?);
        let groups = response["data"]["groups"].as_array()?;
        let mut rules = groups.iter().flat_map(|group| group["rules"].as_array().unwrap());
        (!groups.is_empty() && rules.all(|rule| rule["health"] == "ok")).then_some(())
    })
    .await;
}
