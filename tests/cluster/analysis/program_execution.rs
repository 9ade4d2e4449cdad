//! Pipeline programs on the nodes: environment, permissions and exit reasons.

use super::{has_sandbox, install, log, submit, wait_for_end, wait_for_run};
use crate::support::harness::{Cluster, eventually, loopback, noise};
use microtome_proto::run::{CreateRun, LogStream, RunState};
use serde_json::{Value, json};
use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpListener,
    os::unix::fs::PermissionsExt as _,
    thread,
};
use test_servers::saw;

/// A script whose behaviour is selected by the parameter `act`.
const ACTS: &str = r#"
act=$(tr -d '\n ' < /inputs/run.json | sed 's/.*"act":"\([a-z]*\)".*/\1/')
case $act in
    fine) cp /inputs/notes.txt /outputs/copy.txt; printf '{"bytes": 10}' > /outputs/result.json ;;
    code) echo "the reagent is missing" >&2; exit 3 ;;
    hang) while :; do :; done ;;
    hog) dd if=/dev/zero bs=400M count=1 | sleep 60 ;;
    fill) head -c 200000000 /dev/zero > /outputs/copy.txt; sleep 60 ;;
    talk) head -c 300000000 /dev/zero | tr '\0' a; echo; echo the end ;;
    steal) cat /etc/shadow "$HOME"/.microtome/* ; touch /inputs/mine /pipeline/mine; ls /outputs/../../materials; exit 0 ;;
    link) ln -s /etc/passwd /outputs/copy.txt ;;
    *) echo "what is '$act'?"; exit 9 ;;
esac
"#;

/// Each failure has a reason that the pipeline's author can act on.
#[tokio::test(flavor = "multi_thread")]
async fn misbehaving_programs_are_contained_and_fail_with_a_reason() {
    if !has_sandbox() {
        return;
    }
    let cluster = Cluster::start(1, 2).await;
    let notes = cluster.put("notes.txt", b"some notes", 2).await;
    let rest = "[[outputs]]\nname = \"copy\"\nfile = \"copy.txt\"\n\
                [resources]\ntime_s = 60\ncpu_s = 3\nmemory_mb = 128\nprocesses = 16\ndisk_mb = 50\n";
    let name = install(&cluster, "acts", ACTS, rest);
    let mut runs = Vec::new();
    for (action, expected_text) in [
        ("fine", ""),
        ("code", "code 3"),
        ("hang", "CPU time"),
        ("hog", "memory"),
        ("fill", "wrote more than"),
        ("talk", "copy.txt"),
        ("steal", "copy.txt"),
        ("link", "copy"),
    ] {
        let wanted = CreateRun { parameters: json!({"act": action}), ..CreateRun::of(&name, vec![notes.id.clone()]) };
        runs.push((action, expected_text, submit(&cluster, &wanted).await.id));
    }
    for (action, expected_text, id) in &runs {
        let run = wait_for_end(&cluster, id).await;
        let reason = run.reason.clone().unwrap_or_default();
        let wanted = if *action == "fine" { RunState::Done } else { RunState::Error };
        assert_eq!(run.state, wanted, "{action}: {run:?}");
        assert!(reason.contains(expected_text), "{action}: {reason}");
        assert!(!run.logs.stdout.contains("root:"), "{action}: {:?}", run.logs);
        match *action {
            "fine" => {
                assert_eq!(run.result, Some(json!({"bytes": 10})));
                let copy = &run.outputs[0].material;
                let url = format!("{}/v1/materials/{copy}/file", cluster.coordinators[0].url);
                assert_eq!(cluster.get(&url).await, b"some notes");
            }
            "code" => assert!(run.logs.stderr.contains("reagent"), "{:?}", run.logs),
            "talk" => {
                let log = log(&cluster, id, false).await;
                assert!(log.len() < 8 << 20 && log.ends_with("the end\n"), "{} bytes", log.len());
            }
            _ => {}
        }
    }
}

/// Counts to 60 and logs each number.
const COUNTS: &str =
    "for i in $(seq 1 60); do echo $i; sleep 0.1; done; printf '{\"counted\": 60}' > /outputs/result.json";

/// A run stays paused across a leader change and resumes where it stopped.
#[tokio::test(flavor = "multi_thread")]
async fn a_paused_run_outlives_the_leader() {
    if !has_sandbox() {
        return;
    }
    let mut cluster = Cluster::start(3, 1).await;
    let notes = cluster.put("notes.txt", b"some notes", 1).await;
    let name = install(&cluster, "counts", COUNTS, "");
    let run = submit(&cluster, &CreateRun::of(&name, vec![notes.id])).await;
    eventually("it counts", || async { saw(log(&cluster, &run.id, false).await).contains("3\n").then_some(()) }).await;
    cluster.client.pause_run(&run.id).await.unwrap();
    wait_for_run(&cluster, &run.id, |run| run.state == RunState::Paused).await;
    let again = cluster.client.pause_run(&run.id).await;
    assert!(again.is_ok() || again.is_err_and(|error| error.code() == Some(microtome_proto::Code::Conflict)));
    let before = eventually("the log stops growing", || async {
        let before = saw(log(&cluster, &run.id, false).await);
        tokio::time::sleep(std::time::Duration::from_millis(500)).await;
        (log(&cluster, &run.id, false).await == before).then_some(before)
    })
    .await;
    let leader = usize::try_from(cluster.client.cluster().await.unwrap().leader).unwrap() - 1;
    cluster.coordinators[leader].kill();
    wait_for_run(&cluster, &run.id, |run| run.state == RunState::Paused).await;
    assert_eq!(log(&cluster, &run.id, false).await, before);
    cluster.client.resume_run(&run.id).await.unwrap();
    let all = log(&cluster, &run.id, true).await;
    let counted: Vec<u32> = all.lines().map(|line| line.parse().unwrap()).collect();
    assert_eq!(counted, (1..=60).collect::<Vec<_>>());
    let done = wait_for_end(&cluster, &run.id).await;
    assert_eq!((done.state, done.attempts, done.result), (RunState::Done, 1, Some(json!({"counted": 60}))));
    let late = cluster.client.pause_run(&run.id).await.unwrap_err();
    assert_eq!(late.code(), Some(microtome_proto::Code::Conflict), "{late}");
}

/// The run's node is killed. Another node with the input retries, and the output is published once.
#[tokio::test(flavor = "multi_thread")]
async fn a_program_outlives_its_node() {
    if !has_sandbox() {
        return;
    }
    let mut cluster = Cluster::start(1, 2).await;
    let data = cluster.put("data.bin", &noise(100_000, 1), 2).await;
    cluster.wait_until_idle().await;
    let script = "echo begun; sleep 3; cp /inputs/data.bin /outputs/made.bin";
    let name = install(&cluster, "copies", script, "[[outputs]]\nname = \"made\"\nfile = \"made.bin\"\n");
    let run = submit(&cluster, &CreateRun::of(&name, vec![data.id.clone()])).await;
    let running = wait_for_run(&cluster, &run.id, |run| run.state == RunState::Running).await;
    let url = cluster.client.node(running.node.as_ref().unwrap()).await.unwrap().url;
    cluster.node_at(&url).kill();
    let done = wait_for_end(&cluster, &run.id).await;
    assert_eq!((done.state, done.attempts, done.outputs.len()), (RunState::Done, 2, 1), "{:?}", done.reason);
    assert_ne!(done.node, running.node);
    cluster.node_at(&url).start();
    cluster.wait_for_nodes(2).await;
    let logs = cluster.client.run_log(&run.id, LogStream::Stdout, 0, false).await;
    assert!(logs.is_ok(), "the log of the successful attempt");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_cluster_gives_programs_their_inputs() {
    if !has_sandbox() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    a_run_may_have_no_input(&cluster).await;
    metadata_reach_the_program(&cluster).await;
    a_program_gets_the_same_regions_as_other_clients(&cluster).await;
}

/// Covers pipelines that take no inputs and pipelines with optional inputs.
async fn a_run_may_have_no_input(cluster: &Cluster) {
    let script = "ls /inputs; echo made > /outputs/made.txt";
    for (name, inputs) in [("fetches", "[inputs]\nmin = 0\nmax = 0\n"), ("may-fetch", "[inputs]\nmin = 0\n")] {
        let name = install(cluster, name, script, inputs);
        let run = wait_for_end(cluster, &submit(cluster, &CreateRun::of(&name, Vec::new())).await.id).await;
        assert_eq!((run.state, run.outputs.len()), (RunState::Done, 1), "{run:?}");
        assert_eq!(log(cluster, &run.id, false).await, "run.json\n");
        let output = cluster.client.material(&run.outputs[0].material).await.unwrap();
        assert_eq!(output.name, "made.txt");
    }
}

/// Input metadata is passed in `run.json`.
async fn metadata_reach_the_program(cluster: &Cluster) {
    fs::write(cluster.dir.path().join("notes.txt"), "some notes").unwrap();
    let stored = cluster.command_json(&["put", "notes.txt", "--attribute", "batch=1903", "--attribute", "stain=H&E"]);
    let name = install(cluster, "tells", "cat /inputs/run.json", "");
    let input = stored["id"].as_str().unwrap().parse().unwrap();
    let run = wait_for_end(cluster, &submit(cluster, &CreateRun::of(&name, vec![input])).await.id).await;
    assert_eq!(run.state, RunState::Done, "{run:?}");
    let description: Value = serde_json::from_str(&log(cluster, &run.id, false).await).unwrap();
    assert_eq!(description["inputs"][0]["metadata"], json!({"batch": "1903", "stain": "H&E"}), "{description}");
}

/// Starts a server that echoes each request. Returns its port.
fn echo_server() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for connection in listener.incoming() {
            let (mut connection, mut request) = (connection.unwrap(), [0; 4096]);
            let len = connection.read(&mut request).unwrap();
            let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {len}\r\nConnection: close\r\n\r\n");
            connection.write_all(&[head.as_bytes(), &request[..len]].concat()).unwrap();
        }
    });
    port
}

/// A pipeline granted one host and one secret reaches only that host, and the secret appears only in its environment. A
/// run whose pipeline lacks a grant fails at once and names it.
#[tokio::test(flavor = "multi_thread")]
async fn programs_have_the_hosts_and_secrets_that_were_granted() {
    if !has_sandbox() || !super::has_program("/usr/bin/curl") {
        return;
    }
    let (granted, other) = (echo_server(), echo_server());
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("api-key");
    fs::write(&key, "hunter22-of-the-api\n").unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    let grants = format!(
        "[programs.grants.fetch]\nnetwork = [\"localhost:{granted}\"]\nsecrets = {{ API_KEY = \"{}\" }}\n",
        key.display()
    );
    let specs = loopback(2);
    let cluster = Cluster::start_with(&specs[..1], &specs[1..], &grants, None).await;
    let notes = cluster.put("notes.txt", b"some notes", 1).await;
    let script = format!(
        "curl -s -H \"X-Key: $API_KEY\" http://localhost:{granted}/data > /outputs/fetched.txt; echo \"the key is $API_KEY\"; \
         curl -s -w '%{{http_code}}' http://localhost:{other}/; echo"
    );
    let manifest = |hosts: &str| format!("network = [{hosts}]\nsecrets = [\"API_KEY\"]\n");
    let name = install(&cluster, "fetch", &script, &manifest(&format!("\"localhost:{granted}\"")));
    let run = wait_for_end(&cluster, &submit(&cluster, &CreateRun::of(&name, vec![notes.id.clone()])).await.id).await;
    assert_eq!(run.state, RunState::Done, "{run:?}");
    let fetched = format!("{}/v1/materials/{}/file", cluster.coordinators[0].url, run.outputs[0].material);
    let fetched = String::from_utf8(cluster.get(&fetched).await).unwrap();
    assert!(fetched.starts_with("GET /data HTTP/1.1") && fetched.contains("hunter22-of-the-api"), "{fetched}");
    let stdout = log(&cluster, &run.id, false).await;
    assert!(stdout.starts_with("the key is ***\n") && stdout.ends_with("403\n"), "{stdout}");
    let hosts = &run.logs.stderr;
    assert!(hosts.contains(&format!("network: localhost:{granted}\nnetwork: localhost:{other} is refused")), "{hosts}");
    let visible =
        serde_json::to_string(&run).unwrap() + &cluster.command_json(&["pipelines", "show", "fetch"]).to_string();
    assert!(!visible.contains("hunter22") && !visible.contains("api-key"), "{visible}");
    for server in cluster.coordinators.iter().chain(&cluster.nodes) {
        assert!(!server.log().contains("hunter22"), "{}", server.name);
    }

    let name = install(&cluster, "greedy", "echo never", &manifest("\"api.example.org:443\""));
    let run = wait_for_end(&cluster, &submit(&cluster, &CreateRun::of(&name, vec![notes.id])).await.id).await;
    let reason = run.reason.unwrap_or_default();
    assert_eq!((run.state, run.attempts), (RunState::Error, 1), "{reason}");
    for expected_text in ["[programs.grants.greedy]", "\"api.example.org:443\"", "API_KEY"] {
        assert!(reason.contains(expected_text), "{reason}");
    }
}

async fn a_program_gets_the_same_regions_as_other_clients(cluster: &Cluster) {
    if !super::has_program("curl") {
        return;
    }
    let slide = cluster.put("a.svs", &crate::support::slides::generate(cluster.dir.path(), 700, 500).1, 1).await.id;
    let path = format!("/regions/{slide}?at=0,0;300,200&mpp=1&w=8&h=8&format=npy&z=0");
    let get = "curl -s -H \"Authorization: Bearer $MICROTOME_TOKEN\" --unix-socket $MICROTOME_API";
    let script =
        format!("{get} 'http://node{path}' > /outputs/pixels; {get} 'http://node{}'", path.replace("z=0", "z=3"));
    let name = install(cluster, "regions", &script, "");
    let run = wait_for_end(cluster, &submit(cluster, &CreateRun::of(&name, vec![slide])).await.id).await;
    let server = &cluster.coordinators[0].url;
    let written = cluster.get(&format!("{server}/v1/materials/{}/file", run.outputs[0].material)).await;
    assert_eq!(written, cluster.get(&format!("{server}{path}")).await);
    assert!(run.logs.stdout.contains("plane"), "a plane that the slide lacks is refused: {run:?}");
}
