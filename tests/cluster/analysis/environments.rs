//! Pipelines with environments, from the templates.

use super::{has_program, has_sandbox, printed, write_pipeline};
use crate::{
    cluster::{has_python, python},
    support::{
        harness::{Cluster, blake3},
        slides,
    },
};
use microtome_slide::synthetic::{self, Options};
use serde_json::{Value, json};
use std::{fs, path::PathBuf, process::Command};
use test_requirements::quick_or_long;

/// Creates a pipeline from a template and installs it. Returns what the installation has printed.
fn install_template(cluster: &Cluster, template: &str, first_lines_of_manifest: &str) -> String {
    assert!(cluster.command(&["pipelines", "new", template, "--template", template]).status.success());
    let manifest = cluster.dir.path().join(template).join("pipeline.toml");
    fs::write(&manifest, format!("{first_lines_of_manifest}\n{}", fs::read_to_string(&manifest).unwrap())).unwrap();
    let text = printed(cluster, &["pipelines", "install", template]);
    assert!(text.starts_with(&format!("{template}@0.1.0")), "{text}");
    text
}

/// Returns ResNet-18, trained on ImageNet, as an ONNX file. It is made once.
fn resnet18() -> PathBuf {
    let python = python::venv(&["huggingface_hub==2.8.0", "onnx==1.24.0", "safetensors==0.8.0"]).unwrap();
    let model = python.with_file_name("resnet18.onnx");
    if !model.exists() {
        let made = Command::new(python).args(["-c", include_str!("resnet18_as_onnx.py")]).arg(&model).output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    }
    model
}

/// Slides, of which 2 are damaged, go through ResNet-18 and come out as a table and an RO-Crate.
#[tokio::test(flavor = "multi_thread")]
async fn a_study_can_be_repeated_from_its_record() {
    if !has_sandbox() || !has_program("micromamba") || !has_python() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    let folder = cluster.dir.path();
    fs::create_dir(folder.join("slides")).unwrap();
    let total = quick_or_long(5, 20);
    let sound = total - 2;
    for seed in 0..total {
        let path = folder.join(format!("slides/S26-{seed:02} HE.svs"));
        synthetic::write(&path, &Options { width: 1800, height: 1400, seed }, &mut |_| {}).unwrap();
        if seed >= sound {
            fs::File::options().write(true).open(&path).unwrap().set_len(180 + (seed - sound) * 10).unwrap();
        }
    }
    assert!(cluster.command(&["put", "slides", "--space", "study", "--population", "1"]).status.success());
    let model = resnet18().to_string_lossy().into_owned();
    cluster.command_json(&["put", &model, "--space", "databases", "--path", "resnet/model.onnx", "--population", "1"]);
    assert!(install_template(&cluster, "onnx", "databases = ['resnet']").contains("installing requirements.txt"));
    let text = printed(&cluster, &["run", "onnx", "--space", "study", "--param", "tissue=0.1", "--follow"]);
    assert!(text.contains(&format!("2 of {total} failed")), "{text}");
    assert!(printed(&cluster, &["batches", "retry", "batch-1", "--follow"]).contains(&format!("2 of {total} failed")));

    let rows = cluster.command_json(&["batches", "table", "batch-2"]);
    assert!(
        rows.as_array().unwrap()[..sound as usize].iter().all(|row| row["result.tiles"].as_u64() > Some(0)),
        "{rows}"
    );
    printed(&cluster, &["batches", "table", "batch-2", "--parquet", "study.parquet"]);
    printed(&cluster, &["batches", "get", "batch-2", "crate"]);
    let mut check =
        Command::new(python::venv(&["fastparquet==2026.11.0", "roc-validator==0.13.0", "rocrate==0.16.0"]).unwrap());
    let checked =
        check.args(["-c", include_str!("study_results.py"), &rows.to_string()]).current_dir(folder).output().unwrap();
    assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stderr));

    // An edit makes a new version with the same layer. A local virtual environment is left out.
    assert!(
        Command::new("python3")
            .args(["-m", "venv", "--without-pip", "onnx/.venv"])
            .current_dir(folder)
            .status()
            .unwrap()
            .success()
    );
    let program = folder.join("onnx/main.py");
    fs::write(&program, fs::read_to_string(&program).unwrap().replace("\"tiles\": len(classes)", "\"edited\": True"))
        .unwrap();
    let text = printed(&cluster, &["pipelines", "install", "onnx", "--bump"]);
    assert!(text.starts_with("onnx@0.1.1") && !text.contains("requirements.txt"), "{text}");
    let record = &cluster.command_json(&["runs", "show", rows[0]["run"].as_str().unwrap()]);
    let (provenance, input) = (&record["provenance"], record["provenance"]["inputs"][0]["material"].as_str().unwrap());
    assert_eq!(provenance["databases"][0]["blake3"], blake3(&fs::read(model).unwrap()), "{provenance}");
    let classes = record["run"]["result"]["classes"].as_object().unwrap();
    assert!(classes.keys().all(|name| name.starts_with("class ")), "the placeholder has run: {classes:?}");
    assert_eq!(provenance["parameters"], json!({ "tissue": 0.1 }));

    let parameters =
        provenance["parameters"].as_object().unwrap().iter().map(|(name, value)| format!("--param={name}={value}"));
    let parameters: Vec<_> = parameters.collect();
    let again =
        cluster.command_json(&["run", provenance["pipeline"].as_str().unwrap(), input, &parameters[0], "--follow"]);
    let material = async |output: &Value| {
        cluster.client.material(&output["material"].as_str().unwrap().parse().unwrap()).await.unwrap()
    };
    for (index, name) in ["S26-00 HE.overlay.png", "S26-00 HE.tiles.geojson"].into_iter().enumerate() {
        let (first, second) =
            (material(&record["run"]["outputs"][index]).await, material(&again["outputs"][index]).await);
        assert_eq!((&*first.name, first.blake3), (name, second.blake3));
    }

    // The layer stays until its last pipeline is removed.
    cluster.client.remove_pipeline("onnx@0.1.0").await.unwrap();
    let edited = cluster.command_json(&["run", "onnx", input, "--follow"]);
    assert_eq!(edited["result"]["edited"], true);
    assert_eq!(
        cluster.command_json(&["runs", "show", edited["id"].as_str().unwrap()])["provenance"]["layer"],
        provenance["layer"]
    );
    let layer = provenance["layer"]["material"].as_str().unwrap().parse().unwrap();
    assert!(cluster.client.delete_material(&layer).await.is_err());
    cluster.client.remove_pipeline("onnx").await.unwrap();
    cluster.wait_until_gone(&layer).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn conda_packages_are_activated() {
    if !has_sandbox() || !has_program("micromamba") {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    let folder = cluster.dir.path().join("xml");
    let script = r#"echo "{\"catalog\": \"$XML_CATALOG_FILES\"}" > /outputs/result.json"#;
    write_pipeline(&folder, "xml", script, "environment = 'environment.yml'\n[inputs]\nmin = 0");
    fs::write(folder.join("environment.yml"), "channels: [conda-forge]\ndependencies: [libxml2=2.13]").unwrap();
    cluster.command_json(&["pipelines", "install", "xml"]);
    let run = cluster.command_json(&["run", "xml", "--follow"]);
    assert!(run["result"]["catalog"].as_str().unwrap().starts_with("file:///environment/etc/xml/catalog"), "{run}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads more than a gigabyte"]
async fn the_templates_for_snakemake_and_r_work_unchanged() {
    let cluster = Cluster::start(1, 1).await;
    let table = cluster.put("counts.csv", "\u{feff}name;area\na;1,5\nb;2,5\n".as_bytes(), 1).await.id;
    let slide = cluster.put("a slide.svs", &slides::generate(cluster.dir.path(), 700, 500).1, 1).await.id;
    install_template(&cluster, "r", "");
    assert_eq!(
        cluster.command_json(&["run", "r", table.as_str(), "--follow"])["result"],
        json!({ "rows": 2, "mean": { "area": 2 } })
    );
    install_template(&cluster, "snakemake", "");
    let run = cluster.command_json(&["run", "snakemake", table.as_str(), slide.as_str(), "--follow"]);
    let url = format!(
        "{}/v1/materials/{}/file",
        cluster.coordinators[0].url,
        run["outputs"][0]["material"].as_str().unwrap()
    );
    let checksums = String::from_utf8(cluster.get(&url).await).unwrap();
    assert!(checksums.lines().count() == 2 && checksums.ends_with("  /inputs/a slide.svs\n"), "{checksums}");
}
