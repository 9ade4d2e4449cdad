//! Encrypted archives and backups, with age's own tool as the other side.

use super::{download, error_of, put_archived, reconfigure, start_with_folder, wait_for_evidence, wait_until};
use crate::support::{
    harness::{Cluster, noise},
    slides,
};
use microtome_proto::{
    MaterialId,
    evidence::EvidenceState::{Failed, Good},
};
use std::{fs, path::Path, process::Command};
use test_requirements::skip;

/// Writes a key file and returns its public key, or `None` if age is not installed.
pub(super) fn new_key(path: &Path) -> Option<String> {
    let made = Command::new("age-keygen").output().inspect_err(|_| skip("age")).ok()?;
    let text = String::from_utf8(made.stdout).unwrap();
    fs::write(path, &text).unwrap();
    Some(text.split_whitespace().find(|word| word.starts_with("age1")).unwrap().to_owned())
}

fn age(mode: &str, key: &Path, file: &Path) -> Vec<u8> {
    let output = Command::new("age").args([mode, "--identity"]).args([key, file]).output().unwrap();
    assert!(output.status.success(), "{file:?}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_is_encrypted_with_its_earlier_contents_and_age_opens_it() {
    let parent = tempfile::tempdir().unwrap();
    let (key, folder) = (parent.path().join("key"), parent.path().join("first"));
    let Some(_) = new_key(&key) else { return };
    let mut cluster = start_with_folder(parent.path(), "# more").await;
    let (_, slide) = slides::generate(cluster.dir.path(), 300, 200);
    let earlier = put_archived(&cluster, "Ada Lovelace.svs", &slide).await;
    reconfigure(&mut cluster, "# more", &format!("encryption_key_file = {key:?}")).await;
    let objects = || fs::read_dir(folder.join(earlier.as_str())).unwrap().map(|entry| entry.unwrap().path());
    wait_until("nothing is plain", || objects().all(|path| path.extension().is_some_and(|end| end == "age"))).await;
    let decrypted = |id: &MaterialId, name| age("--decrypt", &key, &folder.join(format!("{id}/{name}.age")));
    assert!(String::from_utf8(decrypted(&earlier, "manifest.json")).unwrap().contains("Lovelace"));
    let thumbnail = cluster.get(&format!("{}/v1/materials/{earlier}/previews/thumbnail", cluster.nodes[0].url)).await;
    assert!(thumbnail == decrypted(&earlier, "thumbnail.jpg"));
    // No chunk, one full chunk, and two parts.
    for bytes in [0, 64 << 10, (8 << 20) + 1].map(|len| noise(len, 1)) {
        let id = put_archived(&cluster, "a", &bytes).await;
        assert!(decrypted(&id, "file") == bytes && download(&cluster, &id) == bytes, "{} bytes", bytes.len());
    }

    let old_key = fs::read_to_string(&key).unwrap();
    new_key(&key);
    wait_for_evidence(&cluster, "archive", Failed, "a key that 'encryption_key_file' lacks").await;
    fs::write(&key, fs::read_to_string(&key).unwrap() + &old_key).unwrap();
    wait_for_evidence(&cluster, "archive", Good, "").await;
    assert!(download(&cluster, &earlier) == slide);
}

#[tokio::test(flavor = "multi_thread")]
async fn age_opens_an_encrypted_backup_and_restore_opens_one_that_age_has_encrypted() {
    let cluster = Cluster::start(1, 0).await;
    let path = |name| cluster.dir.path().join(name);
    let [Some(one), Some(two), Some(_)] = ["one", "two", "wrong"].map(|name| new_key(&path(name))) else { return };
    cluster.command_json(&["cluster", "backup", "ours", "--encrypt-to", &one, "--encrypt-to", &two]);
    fs::write(path("piped"), cluster.command(&["cluster", "backup", "-", "--encrypt-to", &two]).stdout).unwrap();
    cluster.command_json(&["cluster", "backup", "--check", "piped", "--key-file", "two"]);
    assert!(error_of(&cluster, &["cluster", "backup", "--check", "piped"]).contains("--key-file"));
    assert!(error_of(&cluster, &["cluster", "backup", "--check", "piped", "--key-file", "wrong"]).contains("no key"));
    wait_for_evidence(&cluster, "backup", Good, "").await;

    fs::write(path("plain"), age("--decrypt", &path("two"), &path("ours"))).unwrap();
    let theirs = age("--encrypt", &path("one"), &path("plain"));
    let restore = ["cluster", "restore", "theirs", "--key-file", "one", "--data-dir", "restored"];
    fs::write(path("theirs"), &theirs[..theirs.len() - 1]).unwrap();
    assert!(error_of(&cluster, &restore).contains("truncated"));
    fs::write(path("theirs"), &theirs).unwrap();
    assert_eq!(cluster.command_json(&restore)["done"], "has the cluster state of the backup");
}
