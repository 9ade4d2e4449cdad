//! The list of the program's components, and their licences. Node.js writes them, because it has to ask the page's
//! bundler anyway.

use super::VERSION;
use crate::{Outcome, packages, root, step};
use std::{path::Path, process::Command};

pub(super) const LIST: &str = "components.cdx.json";
pub(super) const LICENCES: &str = "components-licences.txt";

/// Describes this checkout's program, with the default features and for this platform.
pub(super) fn write(folder: &Path) -> Outcome {
    if !root().join("web/node_modules/vite").exists() {
        packages()?;
    }
    let mut node = Command::new("node");
    node.args(["xtask/src/package/components/write.mjs", VERSION, env!("CARGO_PKG_LICENSE")]).current_dir(root());
    step("list of components", node.args([folder.join(LIST), folder.join(LICENCES)]))
}
