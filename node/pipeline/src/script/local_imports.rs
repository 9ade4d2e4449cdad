//! Finds imports of files beside a script. They are not packed, so every run would fail, or use another module.

use std::{fs, path::Path};

/// Returns the number of the first line that always imports such a file, and the file's name. An indented import may
/// be optional, and is left to the run.
pub(super) fn first(script: &str, own_name: &str, folder: &Path) -> Option<(usize, String)> {
    let mut is_in_text = false;
    for (index, line) in script.lines().enumerate() {
        let modules = if is_in_text { Vec::new() } else { imported_by(line) };
        is_in_text ^= (line.matches("\"\"\"").count() + line.matches("'''").count()) % 2 == 1;
        for module in modules {
            let file = format!("{module}.py");
            if file != own_name && folder.join(&file).is_file() {
                return Some((index + 1, file));
            }
            if fs::exists(folder.join(module).join("__init__.py")).unwrap_or(false) {
                return Some((index + 1, format!("{module}/")));
            }
        }
    }
    None
}

/// The top-level modules that a line imports.
fn imported_by(line: &str) -> Vec<&str> {
    let statement = line.split(['#', ';']).next().unwrap_or_default();
    let names = match statement.split_once(' ') {
        Some(("import", names)) => names.split(',').collect(),
        Some(("from", rest)) if rest.contains(" import") => vec![rest],
        _ => Vec::new(),
    };
    let modules = names.into_iter().filter_map(|name| name.trim().split([' ', '.']).next());
    modules.filter(|module| !module.is_empty()).collect()
}
