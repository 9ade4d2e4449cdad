//! A day's commands, with the names and paths that differ between systems.
//!
//! `cargo xtask release-check clients` sets `TESTED_CLIENT` to each build without the servers. An `.exe` runs in Wine.

use crate::support::{
    harness::{Cluster, loopback, token},
    slides,
};
use serde_json::{Deserializer, Value};
use std::{collections::BTreeSet, env, fs, process::Command};

const SECRET: &str = "a secret for every system";

#[tokio::test(flavor = "multi_thread")]
async fn a_client_logs_in_uploads_watches_runs_and_downloads() {
    let client = env::var("TESTED_CLIENT").unwrap_or_else(|_| env!("CARGO_BIN_EXE_microtome").to_owned());
    let (specs, is_windows) = (loopback(2), client.ends_with(".exe"));
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let folder = cluster.dir.path();
    let raw = |arguments: &[&str]| {
        let mut command = Command::new(if is_windows { "wine" } else { &client });
        command.args(is_windows.then_some(&client)).args(arguments).args(["--server", &cluster.coordinators[0].url]);
        command.env("HOME", folder).env_remove("XDG_CONFIG_HOME").env_remove("XDG_STATE_HOME").env("LC_ALL", "C.UTF-8");
        let output = command.current_dir(folder).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    };
    let run = |line: &str| -> Vec<Value> {
        Deserializer::from_slice(&raw(&Vec::from_iter(line.split(' ').chain(["--json"]))))
            .into_iter()
            .map(Result::unwrap)
            .collect()
    };
    let local = |line: &str| run(&line.replace('/', if is_windows { "\\" } else { "/" }));

    fs::write(folder.join("password"), "correct horse battery\r\n").unwrap();
    run(&format!("users add ada --administrator --password-file password --token {}", token(SECRET)));
    run("login ada --password-file password");

    let slide = slides::generate(folder, 500, 300).1;
    fs::create_dir_all(folder.join("scans/März")).unwrap();
    fs::write(folder.join("scans/März/[1].svs"), &slide).unwrap();
    // The top folder of a drive has the slides that were deleted from it.
    fs::create_dir_all(folder.join("scans/$Recycle.Bin")).unwrap();
    fs::write(folder.join("scans/$Recycle.Bin/$R1.svs"), &slide).unwrap();
    assert_eq!(local("put scans/. --space lab")[0]["stored"], 1);
    assert_eq!(local("put scans/. --space lab")[0]["already_there"], 1);
    assert_eq!(run("ls --space lab")[0][0]["key"], "März/[1].svs");
    assert!(raw(&["get", "--space", "lab", "März/[1].svs", "-o", "-"]) == slide);
    let stored = local(if is_windows { "put scans/März/[1]*.SVS" } else { "put scans/März/[1].svs" });
    assert_eq!(run(&format!("run tissue {} --follow", stored[0]["id"].as_str().unwrap()))[0]["state"], "done");

    // Files of the same size and date are different files, and a renamed one is the same.
    for name in ["a", "b"] {
        let path = folder.join("scans").join(name);
        fs::write(&path, name).unwrap();
        fs::File::open(path).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    }
    assert_eq!(run("watch scans --once --settled 0s").len(), 3);
    fs::rename(folder.join("scans/a"), folder.join("scans/c")).unwrap();
    assert_eq!(run("watch scans --once --settled 0s").len(), 0);

    let keys = ["A.txt", "a.txt", r"..\escaped", "C:drive", "nul.txt", "dot.", "dot"];
    for key in keys {
        fs::write(folder.join("content"), key).unwrap();
        run(&format!("put content --space odd --path {key}"));
    }
    assert_eq!(run("spaces export odd out")[0]["copied"], keys.len());
    let files = fs::read_dir(folder.join("out")).unwrap().map(|entry| entry.unwrap().path());
    let contents =
        files.filter(|path| path.extension() != Some("info".as_ref())).map(|path| fs::read_to_string(path).unwrap());
    assert_eq!(contents.collect::<BTreeSet<_>>(), keys.map(str::to_owned).into());
    assert_eq!(run("spaces export odd out --delete")[0]["unchanged"], keys.len());
}
