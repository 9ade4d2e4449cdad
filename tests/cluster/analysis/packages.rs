//! User-supplied pipeline packages.

use super::{has_podman, has_program, has_sandbox, install, log, submit, wait_for_end, write_pipeline};
use crate::support::{harness::Cluster, slides};
use microtome_proto::run::{CreateRun, Run, RunState};
use serde_json::{Value, json};
use std::{fs, io::Write as _, process::Command};

/// The bytes of an output.
async fn output(cluster: &Cluster, run: &Run, name: &str) -> Vec<u8> {
    let output = run.outputs.iter().find(|output| output.name == name).unwrap_or_else(|| panic!("no {name}: {run:?}"));
    cluster.get(&format!("{}/v1/materials/{}/file", cluster.coordinators[0].url, output.material)).await
}

/// The `pipelines new` template gives the same result split across three nodes as on one. Parameters are validated
/// before the run starts, and versions coexist.
#[tokio::test(flavor = "multi_thread")]
async fn the_pipeline_template_works_unchanged() {
    if !has_sandbox() {
        return;
    }
    let cluster = Cluster::start(1, 3).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 5000, 4000);
    let slide = cluster.put("drawn.svs", &bytes, 3).await;
    cluster.wait_until_idle().await;
    let run = |arguments: &[&str]| {
        let output = cluster.command(arguments);
        let text = [String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap()];
        (output.status.code(), text.concat())
    };
    assert_eq!(run(&["pipelines", "new", "measure"]).0, Some(0));
    let (code, text) = run(&["pipelines", "install", "measure"]);
    assert_eq!(code, Some(0), "{text}");
    assert!(text.contains("measure@0.1.0"), "{text}");
    let (code, text) = run(&["run", "measure", slide.id.as_str(), "--follow"]);
    assert_eq!(code, Some(0), "{text}");
    assert!(text.contains("tissue_fraction"), "{text}");

    let request = CreateRun::of("measure@0.1.0", vec![slide.id.clone()]);
    let split = wait_for_end(&cluster, &submit(&cluster, &request).await.id).await;
    let unsplit = wait_for_end(&cluster, &submit(&cluster, &CreateRun { parts: Some(1), ..request }).await.id).await;
    assert_eq!((split.state, unsplit.state), (RunState::Done, RunState::Done), "{split:?} {unsplit:?}");
    assert_eq!((split.parts.len(), unsplit.parts.len()), (3, 0));
    assert_eq!(split.result, unsplit.result);
    assert_eq!(output(&cluster, &split, "rows").await, output(&cluster, &unsplit, "rows").await);

    let (code, text) = run(&["run", "measure", slide.id.as_str(), "--param", "background=white"]);
    assert_eq!(code, Some(4), "{text}");
    assert!(text.contains("background"), "{text}");

    let manifest = cluster.dir.path().join("measure/pipeline.toml");
    let newer = fs::read_to_string(&manifest).unwrap().replace("version = \"0.1.0\"", "version = \"0.10.0\"");
    fs::write(&manifest, newer).unwrap();
    assert_eq!(run(&["pipelines", "install", "measure"]).0, Some(0));
    let newest = cluster.client.pipeline("measure").await.unwrap();
    assert_eq!(newest.version, "0.10.0");
    assert_eq!(run(&["pipelines", "rm", "measure@0.10.0"]).0, Some(0));
    assert_eq!(cluster.client.pipeline("measure").await.unwrap().version, "0.1.0");
}

/// The error names the cause, and nothing is left on the node.
#[tokio::test(flavor = "multi_thread")]
async fn harmful_packages_are_refused() {
    let cluster = Cluster::start(1, 1).await;
    let folder = cluster.dir.path();
    let tar = |name: &str, entries: &[(&str, &[u8])]| {
        let mut archive = Vec::new();
        for (path, bytes) in entries {
            let mut header = [0_u8; 512];
            header[..path.len()].copy_from_slice(path.as_bytes());
            header[100..107].copy_from_slice(b"0000644");
            header[124..135].copy_from_slice(format!("{:011o}", bytes.len()).as_bytes());
            header[156] = b'0';
            header[257..265].copy_from_slice(b"ustar\x0000");
            header[148..156].copy_from_slice(b"        ");
            let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
            header[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
            archive.extend(header);
            archive.extend(*bytes);
            archive.resize(archive.len().next_multiple_of(512), 0);
        }
        archive.resize(archive.len() + 1024, 0);
        fs::write(folder.join(name), zstd_frame(&archive)).unwrap();
    };
    let manifest = b"name = \"bad\"\nversion = \"1.0.0\"\ndescription = \"\"\nkind = \"process\"\ncommand = [\"sh\"]\n";
    let of_wasm = String::from_utf8_lossy(manifest).replace("\"process\"", "\"magic\"");
    tar("outside.tar.zst", &[("pipeline.toml", manifest), ("../../../evil.sh", b"echo evil")]);
    tar("bomb.tar.zst", &[("pipeline.toml", manifest), ("zeros", &vec![0; 1 << 30])]);
    tar("nothing.tar.zst", &[("readme.txt", b"no pipeline here")]);
    tar("kind.tar.zst", &[("pipeline.toml", of_wasm.as_bytes())]);
    fs::File::create(folder.join("noise.zip")).unwrap().write_all(&crate::support::harness::noise(5000, 1)).unwrap();
    for (package, expected) in [
        ("outside.tar.zst", "evil.sh"),
        ("bomb.tar.zst", "bomb"),
        ("nothing.tar.zst", "pipeline.toml"),
        ("kind.tar.zst", "magic"),
        ("noise.zip", "zip"),
    ] {
        let output = cluster.command(&["pipelines", "install", package]);
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!output.status.success(), "{package}: {text}");
        assert!(text.contains(expected), "{package}: {text}");
    }
    let left: Vec<Value> = serde_json::from_value(cluster.command_json(&["pipelines", "ls"])).unwrap();
    assert!(
        left.iter().all(|pipeline| pipeline["builtin"] == json!(true) || pipeline["version"] != "1.0.0"),
        "{left:?}"
    );
    let unpacked = fs::read_dir(cluster.nodes[0].data_dir.join("packages/unpacked")).unwrap().count();
    assert_eq!(unpacked, 0, "something is left of them on the node");
}

/// A pipeline in use cannot be removed, and a removed pipeline cannot be run.
#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_with_active_runs_cannot_be_removed() {
    if !has_sandbox() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    let notes = cluster.put("notes.txt", b"some notes", 1).await;
    let name = install(&cluster, "slow", "sleep 600", "");
    let request = CreateRun::of(&name, vec![notes.id.clone()]);
    let run = submit(&cluster, &request).await;
    let rejected = cluster.client.remove_pipeline(&name).await.unwrap_err();
    assert_eq!(rejected.code(), Some(microtome_proto::Code::Conflict), "{rejected}");
    cluster.client.cancel_run(&run.id).await.unwrap();
    assert_eq!(wait_for_end(&cluster, &run.id).await.state, RunState::Canceled);
    cluster.client.remove_pipeline(&name).await.unwrap();
    assert!(cluster.client.create_run(&request).await.is_err());
    // A version comes back only with the same contents.
    write_pipeline(&cluster.dir.path().join("slow"), "slow", "echo quick", "");
    let refused = cluster.command(&["pipelines", "install", "slow"]);
    assert!(String::from_utf8_lossy(&refused.stderr).contains("change 'version'"), "{refused:?}");
    assert_eq!(install(&cluster, "slow", "sleep 600", ""), name);
}

/// Builds a Pirus-style `.tar.xz` package: a container image, the parameter schema, an icon and documents. The image
/// uses this machine's binaries.
const BUILD_PIRUS_PACKAGE: &str = r#"
set -e
mkdir -p demo/docs root/bin root/pipeline/run root/pipeline/inputs root/pipeline/outputs root/pipeline/db root/pipeline/logs
for program in sh cat sed tr curl; do
    cp -L "$(command -v $program)" root/bin/
    for library in $(ldd "$(command -v $program)" | grep -o '/[^ ]*'); do
        mkdir -p "root$(dirname $library)"
        cp -L $library "root$library"
    done
done
cat > root/pipeline/run/run.sh <<'END'
#!/bin/sh
value() { tr -d '\n' < /pipeline/inputs/config.json | sed "s/.*\"$1\": \"\{0,1\}\([^\",}]*\).*/\1/"; }
url=$(value notify_url)
told=$(curl -s -w '%{http_code}' -X POST -d '{"progress" : {"min":"0", "max":"4", "value":"1", "label" : "1 / 4"}}' "$url")
told="$told $(curl -s -w '%{http_code}' "$NOTIFY_URL?progress=0.5&label=half+of+it")"
echo "$told $(value duration) $(cat "/pipeline/inputs/$(value file1)")" > "/pipeline/outputs/$(value outfilename)"
echo "a line of a tool's own log" > /pipeline/logs/tool.log
echo done
END
chmod +x root/pipeline/run/run.sh
cat > demo/pipeline.toml <<'END'
name = "pirus-demo"
version = "1.0.0"
description = "Made for Pirus"
api = "1.0.0"
kind = "container"
image = "image.tar"
command = ["/pipeline/run/run.sh"]
documents = ["README.md", "docs/page.html"]
[paths]
inputs = "/pipeline/inputs"
outputs = "/pipeline/outputs"
logs = "/pipeline/logs"
databases = "/pipeline/db"
END
cat > demo/form.json <<'END'
{
    "$schema": "http://json-schema.org/draft-03/schema#",
    "type": "object",
    "properties": {
        "file1": { "type": "string", "enum": "__PIRUS_INPUT_FILES__", "required": true },
        "duration": { "type": "integer", "required": true, "default": 100 },
        "outfilename": { "type": "string", "default": "result.txt" }
    }
}
END
echo '<svg xmlns="http://www.w3.org/2000/svg"><script>alert(1)</script></svg>' > demo/icon.svg
echo '# How it works' > demo/README.md
echo '<script>alert(1)</script>' > demo/docs/page.html
tar --owner=0 --group=0 -C root -cf root.tar .
podman --root "$PWD/s" --runroot "$PWD/r" import --quiet root.tar localhost/demo > /dev/null
podman --root "$PWD/s" --runroot "$PWD/r" save --quiet --format oci-archive --output demo/image.tar localhost/demo
podman --root "$PWD/s" --runroot "$PWD/r" rmi --all --force > /dev/null
tar -cJf demo.tar.xz demo
"#;

/// A Pirus package installs and runs, its icon and documents are served, and its parameters are validated.
#[tokio::test(flavor = "multi_thread")]
async fn a_package_made_for_pirus_runs() {
    if !has_podman() || !["curl", "xz"].into_iter().all(has_program) {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    let built = Command::new("sh").args(["-c", BUILD_PIRUS_PACKAGE]).current_dir(cluster.dir.path()).output().unwrap();
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
    let installed = cluster.command_json(&["pipelines", "install", "demo.tar.xz"]);
    let manifest = &installed["manifest"];
    assert_eq!((&manifest["api"], &manifest["icon"]), (&json!("1.0.0"), &json!("icon.svg")));
    assert_eq!(manifest["documents"], json!(["README.md", "docs/page.html"]));

    let url = format!("{}/v1/pipelines/pirus-demo", cluster.coordinators[0].url);
    for (path, media_type, expected) in [
        ("README.md", "text/markdown; charset=utf-8", "# How it works"),
        ("icon.svg", "image/svg+xml", "<svg"),
        ("docs/page.html", "text/html; charset=utf-8", "<script>"),
    ] {
        let response = cluster.get_response(&format!("{url}/documents/{path}")).await;
        let header = |name: &str| response.headers()[name].to_str().unwrap().to_owned();
        assert_eq!((response.status().as_u16(), &*header("content-type")), (200, media_type));
        let policy = header("content-security-policy");
        assert!(policy.contains("default-src 'none'") && policy.ends_with("sandbox"), "{policy}");
        assert!(response.text().await.unwrap().starts_with(expected));
    }
    for path in ["pipeline.toml", "..%2f..%2fidentity.json", "image.tar"] {
        assert_eq!(cluster.get_problem(&format!("{url}/documents/{path}")).await.0, 404, "{path}");
    }

    let slide = cluster.put("a slide.txt", b"what the slide says", 1).await;
    let mut request = CreateRun::of("pirus-demo", vec![slide.id.clone()]);
    request.parameters = json!({ "file1": slide.id });
    let rejection = cluster.client.create_run(&request).await.unwrap_err().to_string();
    assert!(rejection.contains("duration"), "{rejection}");
    request.parameters["duration"] = json!(7);
    let run = wait_for_end(&cluster, &submit(&cluster, &request).await.id).await;
    assert_eq!(run.state, RunState::Done, "{run:?}");
    assert_eq!(
        String::from_utf8(output(&cluster, &run, "result.txt").await).unwrap(),
        "204 204 7 what the slide says\n"
    );
    assert_eq!(log(&cluster, &run.id, false).await, "done\n==> tool.log <==\na line of a tool's own log\n");
}

/// Wraps bytes in a Zstandard frame (RFC 8878) that compresses only blocks of zeros. An unoptimised encoder would take a
/// minute for a gigabyte.
fn zstd_frame(bytes: &[u8]) -> Vec<u8> {
    let zeros = vec![0; 128 << 10];
    let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0, 0x38];
    let mut blocks = bytes.chunks(zeros.len());
    while let Some(block) = blocks.next() {
        let is_run = block == zeros;
        let header = block.len() << 3 | usize::from(is_run) << 1 | usize::from(blocks.len() == 0);
        frame.extend(&header.to_le_bytes()[..3]);
        frame.extend(if is_run { &block[..1] } else { block });
    }
    frame
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_gets_the_files_of_a_slide_archive() {
    if !has_sandbox() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    crate::cluster::slides_of_several_files::write_mirax(cluster.dir.path());
    let slide = cluster.command_json(&["put", "a.mrxs", "--space", "lab", "--path", "scans/"]);
    let zip = cluster
        .get(&format!("{}/v1/materials/{}/file", cluster.coordinators[0].url, slide["id"].as_str().unwrap()))
        .await;
    let ordinary = cluster.put("own.zip", &zip, 1).await;
    let script = "grep '\"path\"' /inputs/run.json; find /inputs -type f";
    install(&cluster, "list", script, "");
    install(&cluster, "tree", script, "input_folder = true");
    let printed = async |arguments: &[&str]| {
        assert!(cluster.command(&[&["run", "--follow"], arguments].concat()).status.success());
        log(&cluster, &cluster.client.runs(&Default::default()).await.unwrap().items[0].id, true).await
    };
    let unpacked = printed(&["list", slide["id"].as_str().unwrap()]).await;
    assert!(
        unpacked.contains(r#""path": "/inputs/a-mrxs/a.mrxs""#) && unpacked.contains("/inputs/a-mrxs/a/Index.dat"),
        "{unpacked}"
    );
    let unchanged = printed(&["list", ordinary.id.as_str()]).await;
    assert!(unchanged.contains(r#""path": "/inputs/own.zip""#), "as in version 0.6.0: {unchanged}");
    let in_folder = printed(&["tree", "--space", "lab", "--prefix", "scans/", "--together"]).await;
    assert!(in_folder.contains("/inputs/folder/a-mrxs/a/Index.dat"), "{in_folder}");
}
