//! A batch from its first failures to its table, its files and the record of what it read.

use super::{has_sandbox, write_pipeline};
use crate::support::harness::{Cluster, eventually};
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
    let text = |arguments: &[&str]| {
        let output = cluster.command(arguments);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let hash = |bytes: &[u8]| blake3::hash(bytes).to_hex().to_string();
    write_pipeline(&folder.join("copy"), "copy", SCRIPT, "databases = [\"rules\"]");
    fs::write(folder.join("copy/form.json"), r#"{"properties": {"a": {"default": 1}, "b": {"default": 2}}}"#).unwrap();
    text(&["pipeline", "pack", "copy", "-o", "copy.zip"]);
    assert_eq!(text(&["pipeline", "install", "copy.zip"]).lines().filter(|line| *line == "copy@1.0.0").count(), 1);
    fs::write(folder.join("long"), "no").unwrap();
    cluster.command_json(&["put", "long", "--space", "databases", "--key", "rules/long"]);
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
    ];
    assert!(
        table.lines().count() == 3 && table.lines().zip(expected).all(|(line, start)| line.starts_with(&start)),
        "{table}"
    );
    assert!(table.contains(r#""'=1+1""#) && table.contains(",-1"), "{table}");

    fs::write(folder.join("long"), "yes").unwrap();
    cluster.command_json(&["put", "long", "--space", "databases", "--key", "rules/long"]);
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
    assert_eq!(entity(&action["result"][0])["@id"], "a%20copy.txt");

    text(&["run", "copy", short.as_str(), "--to", "copies", "--key", "copy", "--follow"]);
    text(&["export", "copies", "exported"]);
    assert_eq!(json_file("exported/copy.info")["provenance"]["inputs"][0]["blake3"], hash(b"short"));

    cluster.client.remove_pipeline("copy").await.unwrap();
    cluster.client.delete_material(&short).await.unwrap();
    eventually("the input is gone", || async { cluster.client.material(&short).await.err() }).await;
    let provenance = &cluster.command_json(&["runs", "show", run])["provenance"];
    assert_eq!(provenance["package"]["blake3"], hash(&fs::read(folder.join("copy.zip")).unwrap()));
    assert_eq!(provenance["microtome_version"], env!("CARGO_PKG_VERSION"));
    assert_eq!(provenance["parameters"], json!({ "a": 1, "b": 5 }));
    assert_eq!(provenance["inputs"], json!([{ "material": short, "name": "a.txt", "blake3": hash(b"short") }]));
    let database = &provenance["databases"][0];
    assert_eq!((&database["name"], &database["blake3"]), (&json!("rules/long"), &json!(hash(b"no"))));
    assert!(text(&["runs", "show", run]).contains(&hash(b"short")));
}
