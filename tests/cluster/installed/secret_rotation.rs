//! Rotating the secret once locked out clients at step 2, and the holders of long-lived tokens at step 3.

use super::{
    manual_commands::Page,
    test_servers::{Server, TestServers, until},
};
use serde_json::Value;
use std::fs;

/// Waits until the evidence about the secret has this text, and returns its summary.
fn wait_for_status(server: &Server, text: &str) -> String {
    let mut summary = String::new();
    until(text, || {
        let status: Value =
            serde_json::from_slice(&server.try_run("microtome status --json").stdout).unwrap_or_default();
        let secret = status["evidence"].as_array().into_iter().flatten().filter(|item| item["topic"] == "secret");
        summary = secret.filter_map(|item| item["summary"].as_str()).collect();
        summary.contains(text)
    });
    summary
}

#[test]
fn clients_work_after_each_restart_of_a_rotation() {
    let (site, page) = (TestServers::with_cluster(3, 3), Page::read("events/secret.md"));
    let first = &site.servers[0];
    let (file, url) = (first.put(1, 1_000), format!("https://{}", first.address()));
    first.run("cp /etc/microtome/cluster-ca.pem ca.pem; cp ca.pem old-ca.pem; microtome users add scanner --service");
    page.run(4, first);
    first.run("microtome spaces set lab; microtome put upload --space lab --path a --wait");
    first.run("microtome shares add lab --hide nothing > link; microtome shares add-key lab > s3-key");
    let curl = "curl -fsSL --retry 20 --retry-delay 1";
    let post = |path: &str, body: Value| format!("{curl} --cacert ca.pem --json '{body}' {url}{path}");
    let login = serde_json::json!({ "name": "admin", "password": first.run("cat password").trim() });
    let login: Value = serde_json::from_str(&first.run(&post("/v1/login", login))).unwrap();
    let use_tokens = |server: &Server| {
        let url = format!("https://{}", server.address());
        // The scanner is another computer, which remembers for itself where TLS has worked.
        let scanner = "XDG_CONFIG_HOME=$PWD/scanner microtome";
        first.run(&format!("{scanner} account show --server {url} --ca ca.pem --token $(cat scanner-token)"));
        first.run(&format!("{curl} --cacert ca.pem --oauth2-bearer $(cat metrics-token) {url}/metrics"));
    };
    let run_step = |block| {
        for server in &site.servers {
            page.run(block, server);
            site.servers.iter().for_each(use_tokens);
            if server.name == first.name {
                wait_for_status(first, "differ from the leader's");
            }
        }
    };

    page.run(0, first);
    for server in &site.servers[1..] {
        fs::copy(first.home.join("new-secret"), server.home.join("new-secret")).unwrap();
    }
    run_step(1);
    wait_for_status(first, "trust only the old CA");
    page.run(2, first);

    run_step(3);
    let session = first.json("microtome users sessions scanner")[0]["id"].as_str().unwrap().to_owned();
    let summary = wait_for_status(first, &format!("service accounts: scanner {session}."));
    assert!(summary.contains("scanner at") && summary.contains("metrics at"), "{summary}");
    first.run("cp metrics-token old-token");
    page.run(4, first);
    page.set("SESSION", session);
    page.run(5, first);
    wait_for_status(first, "service accounts: none");
    // Instead of waiting 15 minutes for the access token's renewal.
    first.log_in();

    first.run("cp new-ca.pem ca.pem");
    run_step(6);
    wait_for_status(first, "the same secret, and no other");
    first.assert_healthy(3, 3, &[&file]);
    first.run(&post("/v1/login/refresh", serde_json::json!({ "refresh_token": login["refresh_token"] })));
    first.run(&format!("{curl} $(cat link)a | cmp - upload"));
    let signed = "--aws-sigv4 aws:amz:any:s3 -u $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY";
    let header = "-H x-amz-content-sha256:UNSIGNED-PAYLOAD";
    first.run(&format!(". ./s3-key; {curl} {signed} {header} $AWS_ENDPOINT_URL/lab/a | cmp - upload"));
    assert!(
        first.fail(&format!("{curl} --cacert ca.pem --oauth2-bearer $(cat old-token) {url}/metrics")).contains("401")
    );
    assert!(first.fail(&format!("{curl} --cacert old-ca.pem {url}/healthz")).contains("certificate"));
    page.assert_all_were_run();
}
