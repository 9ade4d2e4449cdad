//! Runs a conda environment's activation scripts before the program. They set variables such as `JAVA_HOME`.

use microtome_proto::pipeline::ENVIRONMENT;
use std::path::Path;

const SCRIPTS: &str = "etc/conda/activate.d";

/// Returns the command that activates the layer in the folder `layer`, and then starts `command`.
pub(super) fn activated(command: &[String], layer: Option<&Path>) -> Vec<String> {
    if !layer.is_some_and(|layer| layer.join(SCRIPTS).is_dir()) {
        return command.to_vec();
    }
    // The function hides the program's arguments from the scripts, some of which change them.
    let script = format!(
        r#"activate() {{ for script in {ENVIRONMENT}/{SCRIPTS}/*.sh; do [ -f "$script" ] && . "$script"; done; }}
           activate >&2; exec -- "$@""#
    );
    ["bash", "-c", &script, "activate"].map(str::to_owned).into_iter().chain(command.iter().cloned()).collect()
}
