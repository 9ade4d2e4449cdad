//! Pipelines and tasks of users who are not administrators.

use super::{SECRET, call_api, get, new_user, put, start_with_auth_at};
use crate::{
    cluster::analysis::{has_sandbox, write_pipeline},
    support::harness::{loopback, token},
};
use serde_json::{Value, json};
use std::fs;

#[tokio::test(flavor = "multi_thread")]
async fn writers_install_pipelines_within_the_limits_of_their_space() {
    if !has_sandbox() {
        return;
    }
    let specs = loopback(2);
    let cluster =
        start_with_auth_at(&specs[..1], &specs[1..], "[programs.grants.own]\nnetwork = ['localhost:1']").await;
    let (folder, admin) = (cluster.dir.path(), token(SECRET));
    let (writer, reader, stranger) =
        (new_user(&cluster, "ada").await, new_user(&cluster, "bob").await, new_user(&cluster, "eve").await);
    let expect = |token: &str, line: &str, expected: &str| {
        let output =
            cluster.program(&line.split(' ').collect::<Vec<_>>()).env("MICROTOME_TOKEN", token).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains(expected), "{line}: {text}");
        text
    };
    for (token, role) in [(&writer, "writer"), (&reader, "reader")] {
        let id = call_api(&cluster, token, "GET /v1/me", Value::Null).await;
        let id = id.get("user").unwrap_or(&id)["id"].as_str().unwrap().to_owned();
        expect(&admin, &format!("spaces set lab --member user:{id}={role}"), role);
    }
    let write = |rest: &str| {
        write_pipeline(
            &folder.join("own"),
            "own",
            "echo '{\"ran\": 1}' > /outputs/result.json",
            &format!("inputs = {{ min = 0 }}\n{rest}"),
        );
    };
    let install = "pipelines install own --space lab";
    write("tes_images = ['shell']");
    expect(&writer, "pipelines install own", "only administrators");
    expect(&writer, install, "may not have pipelines");
    expect(&writer, "spaces set lab --pipelines default", "manager");
    expect(&admin, "spaces set lab --pipelines memory_mb=1000", "memory_mb=1000");
    expect(&writer, install, "'memory_mb' is 2048, but the space 'lab' allows 1000");
    expect(&admin, "spaces set lab --pipelines default", "memory_mb=4096");
    expect(&reader, install, "may not install");
    assert!(
        cluster.client.materials(&Default::default()).await.unwrap().items.is_empty(),
        "refusals come before the upload"
    );

    expect(&writer, install, "lab/own@1.0.0");
    expect(&reader, "run lab/own --follow", "ran");
    expect(&reader, "run own", "there is no pipeline");
    expect(&reader, "pipelines rm lab/own", "only administrators");
    assert!(!expect(&stranger, "pipelines ls", "tissue").contains("own"));
    for line in ["run lab/own", "run p-1", "pipelines show p-1", "pipelines rm p-1"] {
        expect(&stranger, line, "there is no pipeline");
    }

    // Nobody can make another user's file a package, or use a task to read or write beyond their rights.
    let server = &cluster.coordinators[0].url;
    let post = async |token: &str, path: &str, body: Value| {
        cluster.send(&cluster.http.post(format!("{server}{path}")).bearer_auth(token).json(&body)).await.status()
    };
    fs::write(folder.join("file"), "secret").unwrap();
    expect(&admin, "put file --space databases --path genome/file --population 1", "m-");
    let foreign = put(&cluster, &admin, json!({ "name": "other.zip", "size": 2, "space": "lab" }), b"PK").await;
    assert_eq!(post(&writer, "/v1/pipelines", json!({ "package": foreign, "space": "lab" })).await, 403);
    let task = |list: &str, url: &str| json!({ "executors": [{ "image": "lab/shell", "command": ["true"] }], list: [{ "url": url, "path": "/a/b" }] });
    let tasks = "/ga4gh/tes/v1/tasks";
    assert_eq!(post(&writer, tasks, task("inputs", "s3://databases/genome/file")).await, 403);
    assert_eq!(post(&reader, tasks, task("outputs", "s3://lab/x")).await, 403);
    assert_eq!(post(&stranger, tasks, task("outputs", "s3://lab/x")).await, 400);
    expect(&writer, "put file --space lab --path file --population 1", "m-");
    let created = call_api(&cluster, &writer, &format!("POST {tasks}"), task("inputs", "s3://lab/file")).await;
    let url = format!("{server}{tasks}/{}?view=FULL", created["id"].as_str().unwrap());
    assert_eq!(
        [get(&cluster, &url, &writer).await.0, get(&cluster, &url, &reader).await.0, get(&cluster, &url, "").await.0],
        [200, 404, 401]
    );
    assert_eq!(call_api(&cluster, &reader, &format!("GET {tasks}"), Value::Null).await["tasks"], json!([]));

    // The grants of an administrator's pipeline of the same name, and databases, are out of reach.
    write("network = ['localhost:1']");
    expect(&writer, &format!("{install} --bump"), "lab/own@1.0.1");
    expect(&writer, "run lab/own --follow", "[programs.grants.\"lab/own\"]");
    expect(&writer, "pipelines rm lab/own", "");
    write_pipeline(&folder.join("reads"), "reads", "", "inputs = { min = 0 }\ndatabases = ['genome']");
    expect(&writer, "pipelines install reads --space lab", "lab/reads@1.0.0");
    expect(&writer, "run lab/reads", "may not read the space 'databases'");
    expect(&writer, "pipelines show lab/own", "lab/own@1.0.0");
    expect(&admin, "spaces set lab --pipelines none", "lab");
    expect(&reader, "run lab/own", "may not have pipelines");
}
