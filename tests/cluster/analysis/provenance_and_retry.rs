//! A batch from its first failures to its table, its files and the record of what it read.

use super::{has_sandbox, install, printed, write_pipeline};
use crate::support::harness::Cluster;
use serde_json::{Value, json};
use std::fs;

/// Fails for an input with `long` in it, unless the database allows that.
const SCRIPT: &str = r#"
if grep -q long /inputs/*.txt && ! grep -q yes /databases/rules/long; then exit 1; fi
cat /inputs/*.txt > /outputs/copy.txt
echo "{\"bytes\": $(wc -c < /outputs/copy.txt), \"more\": {\"note\": \"=1+1\", \"below\": -1}}" > /outputs/result.json
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_is_retried_tabulated_downloaded_and_keeps_its_provenance() {
    if !has_sandbox() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    let folder = cluster.dir.path();
    let text = |arguments: &[&str]| printed(&cluster, arguments);
    let hash = |bytes: &[u8]| blake3::hash(bytes).to_hex().to_string();
    write_pipeline(&folder.join("copy"), "copy", SCRIPT, "databases = [\"rules\"]");
    fs::write(folder.join("copy/form.json"), r#"{"properties": {"a": {"default": 1}, "b": {"default": 2}}}"#).unwrap();
    text(&["pipelines", "pack", "copy", "-o", "copy.zip"]);
    assert_eq!(text(&["pipelines", "install", "copy.zip"]).lines().filter(|line| *line == "copy@1.0.0").count(), 1);
    fs::write(folder.join("long"), "no").unwrap();
    cluster.command_json(&["put", "long", "--space", "databases", "--path", "rules/long"]);
    let short = cluster.put("a.txt", b"short", 1).await.id;
    let long = cluster.put("b.txt", b"very long", 1).await.id;

    let first = text(&["run", "copy", "--each", short.as_str(), long.as_str(), "--param", "b=5", "--follow"]);
    assert!(first.contains("1 of 2 failed"), "{first}");
    let second = text(&["batches", "retry", "batch-1", "--follow"]);
    assert!(second.contains("1 of 2 failed"), "{second}");
    let rows = cluster.command_json(&["batches", "table", "batch-1", "batch-2"]);
    assert_eq!(rows[0]["batch-1.run"], rows[0]["batch-2.run"], "a result is reused");
    assert_ne!(rows[1]["batch-1.run"], rows[1]["batch-2.run"], "a failure is repeated");
    let run = rows[0]["batch-1.run"].as_str().unwrap();
    let table = text(&["batches", "table", "batch-2"]);
    let expected = [
        r#""input","name","run","state","reason","result.bytes","#.to_owned(),
        format!(r#""{short}","a.txt","{run}","done",,5,"#),
        format!(r#""{long}","b.txt","#),
        "microtome: not every row has a result: state has 1 done, 1 error".to_owned(),
        "microtome: texts such as + that have an apostrophe".to_owned(),
    ];
    assert!(
        table.lines().count() == 5 && table.lines().zip(expected).all(|(line, start)| line.starts_with(&start)),
        "{table}"
    );
    assert!(table.contains(r#""'=1+1""#) && table.contains(",-1"), "{table}");

    fs::write(folder.join("long"), "yes").unwrap();
    cluster.command_json(&["put", "long", "--space", "databases", "--path", "rules/long"]);
    assert_eq!(cluster.command_json(&["batches", "retry", "batch-2", "--follow"])["runs"]["done"], 2);
    assert!(text(&["batches", "retry", "batch-3"]).contains("no failed or cancelled run"));
    let files = cluster.command_json(&["batches", "get", "batch-3", "results"]);
    let read = |file: &Value| fs::read(folder.join(file["path"].as_str().unwrap())).unwrap();
    let contents: Vec<_> = files.as_array().unwrap().iter().map(read).collect();
    assert!(contents.contains(&b"short".to_vec()) && contents.contains(&b"very long".to_vec()), "{files}");
    assert!(text(&["batches", "get", "batch-3", "results"]).contains("not empty"));

    text(&["runs", "get", run, "crate"]);
    let json_file = |path: &str| serde_json::from_slice::<Value>(&fs::read(folder.join(path)).unwrap()).unwrap();
    let metadata = json_file("crate/ro-crate-metadata.json");
    let entity = |to: &Value| metadata["@graph"].as_array().unwrap().iter().find(|of| of["@id"] == to["@id"]).unwrap();
    let action = entity(&entity(&json!({ "@id": "./" }))["mentions"][0]);
    assert_eq!(entity(&action["instrument"])["version"], "1.0.0");
    assert_eq!(entity(&action["object"][0])["identifier"], format!("blake3:{}", hash(b"short")));
    assert_eq!(entity(&action["object"][3])["value"], "5");
    assert_eq!(entity(&action["result"][0])["@id"], "a.copy.txt");

    text(&["run", "copy", short.as_str(), "--to", "copies", "--path", "copy", "--follow"]);
    text(&["spaces", "export", "copies", "exported"]);
    assert_eq!(json_file("exported/copy.info")["provenance"]["inputs"][0]["blake3"], hash(b"short"));

    cluster.client.remove_pipeline("copy").await.unwrap();
    cluster.delete_for_good(&short).await;
    cluster.wait_until_idle().await;
    cluster.client.material(&short).await.unwrap_err();
    let provenance = &cluster.command_json(&["runs", "show", run])["provenance"];
    assert_eq!(provenance["package"]["blake3"], hash(&fs::read(folder.join("copy.zip")).unwrap()));
    assert_eq!(provenance["microtome_version"], env!("CARGO_PKG_VERSION"));
    assert_eq!(provenance["parameters"], json!({ "a": 1, "b": 5 }));
    assert_eq!(provenance["inputs"], json!([{ "material": short, "name": "a.txt", "blake3": hash(b"short") }]));
    let database = &provenance["databases"][0];
    assert_eq!((&database["name"], &database["blake3"]), (&json!("rules/long"), &json!(hash(b"no"))));
    assert!(text(&["runs", "show", run]).contains(&hash(b"short")));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_over_pairs_gives_each_run_its_two_files_in_order() {
    if !has_sandbox() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    let script = r#"
        both=$(sed -n 's/.*"path": "\(.*\)".*/\1/p' /inputs/run.json | xargs cat)
        [ "$both" != c1c2 ] && echo "{\"both\": \"$both\"}" > /outputs/result.json"#;
    install(&cluster, "align", script, "inputs = { min = 2, max = 2 }");
    for (key, text) in [
        ("a_R2.fq", "a2"),
        ("a_R1.fq", "a1"),
        ("b_R1.FQ", "b1"),
        ("b_r2.fq", "b2"),
        ("c_R1.fq", "c1"),
        ("c_R2.fq", "c2"),
        ("d_R1.fq", "d1"),
    ] {
        fs::write(cluster.dir.path().join(key), text).unwrap();
        cluster.command_json(&["put", key, "--space", "reads", "--path", "run/", "--population", "1"]);
    }
    let text = printed(
        &cluster,
        &["run", "align", "--space", "reads", "--prefix", "run/", "--pair", "*_R1.fq", "*_R2.fq", "--follow"],
    );
    assert!(text.contains("1 of 3 failed") && text.contains("left out (1): run/d_R1.fq"), "{text}");
    assert!(printed(&cluster, &["batches", "retry", "batch-1", "--follow"]).contains("1 of 3 failed"));
    let rows = cluster.command_json(&["batches", "table", "batch-1", "batch-2"]);
    assert_eq!([&rows[0]["batch-2.result.both"], &rows[1]["batch-2.result.both"]], ["a1a2", "b1b2"]);
    assert!(rows[0]["batch-1.run"] == rows[0]["batch-2.run"] && rows[2]["batch-1.run"] != rows[2]["batch-2.run"]);
}
