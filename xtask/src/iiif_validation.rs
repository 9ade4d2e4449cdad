//! Runs the public IIIF Image API validators against a coordinator and a node on loopback, with the validators' test
//! image stored as a slide.

use crate::{
    Outcome,
    local_cluster::{TempFolder, put, start_server, succeed},
    python, root,
    skips::skip,
};
use std::{fs, process::Command};

/// The validator behind iiif.io. Pillow also generates the test image.
const VALIDATOR: &[&str] = &["iiif-validator==1.0.5", "Pillow==11.3.0"];
/// Its successor, which also checks caching and preflight requests. Both use the same module name, so they need
/// separate environments.
const VALIDATOR_NG: &[&str] = &["iiif-validator-ng==0.1.0", "pyvips[binary]==3.0.0"];
/// Expected number of level 2 checks per API version, to notice checks that go missing.
const CHECKS: [(&str, u32); 2] = [("3.0", 33), ("2.0", 30)];
/// The validators ask in the name of this website, which a server without logins would refuse.
const NODE_SETTINGS: &str = "[cluster]\nallowed_origins = ['http://iiif.io']\n";

/// Runs both validators. Skipped if Python is missing.
pub fn check() -> Outcome {
    if !python::is_available() {
        return skip("IIIF validators", python::NEED);
    }
    eprintln!("\n== IIIF validators");
    let (validator, ng) = (python::venv(VALIDATOR)?, python::venv(VALIDATOR_NG)?);
    if succeed(Command::new(&validator).args(["-c", "import magic"]), "importing").is_err() {
        return skip("IIIF validators", "libmagic");
    }
    let folder = TempFolder::new("iiif")?;
    let image = folder.path().join("validator-picture.svs");
    let script = |name: &str| root().join("xtask/src").join(name);
    succeed(Command::new(&validator).arg(script("iiif_test_slide.py")).arg(&image), "generating the image")?;
    let coordinator = start_server(folder.path(), "coordinator", &["coordinator"])?;
    fs::write(folder.path().join("node.toml"), NODE_SETTINGS).map_err(|error| error.to_string())?;
    let node =
        start_server(folder.path(), "node", &["node", "--config", "node.toml", "--coordinator", &coordinator.url])?;
    let id = put(&coordinator.url, folder.path(), &image, None)?;
    let host = node.url.trim_start_matches("http://");
    for (version, checks) in CHECKS {
        let prefix = format!("iiif/{}", &version[..1]);
        let tool = validator.with_file_name("iiif-validate.py");
        let mut command = Command::new(&validator);
        command
            .arg(tool)
            .args(["-s", host, "-p", &prefix, "-i", &id, "--level", "2"])
            .arg(format!("--version={version}"));
        let output = succeed(&mut command, &format!("iiif-validator, version {version}"))?;
        let expected = format!("Done ({checks} tests, 0 failures)");
        if !output.contains(&expected) {
            return Err(format!("iiif-validator, version {version}: '{expected}' is not in its output:\n{output}"));
        }
        let mut command = Command::new(&ng);
        command.arg(script("run_iiif_validator_ng.py")).args([&format!("{}/{prefix}", node.url), &id, version]);
        let output_ng = succeed(&mut command, &format!("iiif-validator-ng, version {version}"))?;
        eprintln!("version {version}: iiif-validator {checks} of {checks}; iiif-validator-ng {}", output_ng.trim());
    }
    Ok(())
}
