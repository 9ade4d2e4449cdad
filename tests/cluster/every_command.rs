//! Runs each command that the help lists, with `--json`. No test had run `teams accept`, and it could not be used at all.

use crate::support::{
    harness::{Cluster, loopback, token},
    slides,
};
use serde_json::{Deserializer, Value};
use std::{collections::BTreeMap, fs};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/every_command.txt");
const SECRET: &str = "a secret for every command";
/// These start or change this machine's servers. The tests in `installed`, of the page and of disks run them.
const TESTED_ELSEWHERE: [&str; 6] =
    ["cluster setup", "coordinators serve", "demo", "nodes replace-disk", "nodes serve", "serve"];

/// Returns the commands under `parent` that have none under them.
fn listed_commands(cluster: &Cluster, parent: &[&str]) -> Vec<String> {
    let help = String::from_utf8(cluster.command(&[parent, &["-h"]].concat()).stdout).unwrap();
    let Some((_, list)) = help.split_once("Commands:\n") else { return vec![parent.join(" ")] };
    let names = list.lines().map_while(|line| line.strip_prefix("  ")?.split(' ').next());
    let names = names.filter(|name| !["", "help"].contains(name));
    names.flat_map(|name| listed_commands(cluster, &[parent, &[name]].concat())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_command_works_and_prints_json() {
    let (specs, archive) = (loopback(3), tempfile::tempdir().unwrap());
    let source = tempfile::tempdir().unwrap();
    let settings = format!(
        "secret = {SECRET:?}\n[accounts]\nregistration = 'open'\n\
         [alerts]\ndisk_percent = 100\n[archives.cold]\nlocation = {:?}\n[sources.root]\nlocation = {:?}\n",
        archive.path(),
        source.path()
    );
    let cluster = Cluster::start_with(&specs[..1], &specs[1..], &settings, Some(token(SECRET))).await;
    let (second_site, folder) = (Cluster::start(1, 1).await, cluster.dir.path());
    fs::create_dir(folder.join("scanner")).unwrap();
    fs::write(folder.join("scanner/a.svs"), slides::generate(folder, 500, 300).1).unwrap();
    fs::write(folder.join("sheet.csv"), "file,grade\na,2\n").unwrap();
    fs::write(folder.join("password"), "correct horse battery").unwrap();
    let point = r#"{"type": "Feature", "properties": {}, "geometry": {"type": "Point", "coordinates": [1, 2]}}"#;
    fs::write(folder.join("point.geojson"), point).unwrap();

    let mut values = BTreeMap::from([
        ("$site", second_site.coordinators[0].url.clone()),
        ("$source", source.path().display().to_string()),
    ]);
    let (script, mut untested) = (fs::read_to_string(SCRIPT).unwrap(), listed_commands(&cluster, &[]));
    for line in script.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (command, expected) = line.split_once(" => ").unwrap_or((line, ""));
        let (command, token) = command.strip_prefix("user: ").map_or((command, Some(token(SECRET))), |it| (it, None));
        untested.retain(|name| !format!("{command} ").starts_with(&format!("{name} ")));
        let words = command.split(' ').map(|word| values.get(word).map_or(word, String::as_str));
        let token = token.map(|token| ("MICROTOME_TOKEN", token));
        let output = cluster.program(&["--json"]).args(words).envs(token).output().unwrap();
        let parse = |bytes| Deserializer::from_slice(bytes).into_iter().collect::<Result<Vec<Value>, _>>();
        let (Ok(results), Ok(notes)) = (parse(&output.stdout), parse(&output.stderr)) else {
            panic!("{line}: {output:?}")
        };
        if let Some(text) = expected.strip_prefix("fails: ") {
            assert!(!output.status.success() && notes.last().unwrap().to_string().contains(text), "{line}: {output:?}");
            continue;
        }
        assert!(output.status.success() && results.is_empty() == (expected == "nothing"), "{line}: {output:?}");
        if let Some((pointer, name)) = expected.split_once(' ') {
            let found =
                results[0].pointer(pointer).and_then(Value::as_str).unwrap_or_else(|| panic!("{line}: {output:?}"));
            assert_eq!(values.entry(name).or_insert_with(|| found.to_owned()), found, "{line}");
        }
    }
    untested.sort();
    assert_eq!(untested, TESTED_ELSEWHERE);
}
