//! Reads the comment block in which a Python script names its requirements.
//!
//! The format is that of PEP 723: <https://packaging.python.org/specifications/inline-script-metadata/>.

use serde::Deserialize;

const START: &str = "# /// script";
const END: &str = "# ///";

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct InlineMetadata {
    pub(super) dependencies: Option<Vec<String>>,
    pub(super) requires_python: Option<String>,
    pub(super) tool: Tools,
}

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub(super) struct Tools {
    pub(super) microtome: Needs,
    pub(super) uv: toml::Table,
}

/// What a script asks for, with the keys of `pipeline.toml`.
#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Needs {
    pub(super) time_s: Option<u64>,
    pub(super) cpu_s: Option<u64>,
    pub(super) memory_mb: Option<u64>,
    pub(super) disk_mb: Option<u64>,
    pub(super) processes: Option<u32>,
    pub(super) cpus: Option<u32>,
    pub(super) gpus: Option<u32>,
}

/// The metadata of a script, and the lines that look like the start of some but have no effect.
#[derive(Debug, Default)]
pub(super) struct Reading {
    pub(super) metadata: InlineMetadata,
    pub(super) warnings: Vec<String>,
}

pub(super) fn read(script: &str) -> Result<Reading, String> {
    let lines: Vec<&str> = script.lines().collect();
    let mut reading = Reading::default();
    let mut first_block = None;
    let mut next = 0;
    while let Some(line) = lines.get(next) {
        // From here on, also the number of `line` as an editor counts it.
        next += 1;
        if !starts_a_block(line) {
            if line.split_whitespace().collect::<String>() == "#///script" {
                reading.warnings.push(format!("line {next} is ignored: write exactly '{START}', without other spaces"));
            }
            continue;
        }
        let comments: Vec<&str> = lines[next..].iter().map_while(|line| content_of(line)).collect();
        // The last such line ends the block, because an earlier one may be part of a text.
        let end = comments.iter().rposition(|content| *content == "///");
        if *line == START {
            let Some(end) = end else {
                reading.warnings.push(format!(
                    "the block in line {next} is ignored: it must end with exactly '{END}', and each line before must begin with '# '"
                ));
                next += comments.len();
                continue;
            };
            if let Some(first) = first_block {
                return Err(format!("lines {first} and {next} both begin a block '{START}': join the two"));
            }
            first_block = Some(next);
            reading.metadata = parse(&comments[..end].join("\n"), next)?;
        }
        next += end.map_or(0, |end| end + 1);
    }
    Ok(reading)
}

fn starts_a_block(line: &str) -> bool {
    let Some(kind) = line.strip_prefix("# /// ") else { return false };
    !kind.is_empty() && kind.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

fn content_of(line: &str) -> Option<&str> {
    if line == "#" { Some("") } else { line.strip_prefix("# ") }
}

fn parse(content: &str, start_line: usize) -> Result<InlineMetadata, String> {
    toml::from_str(content).map_err(|error: toml::de::Error| {
        let offset = error.span().map_or(0, |span| span.start);
        let line = start_line + 1 + content.get(..offset).unwrap_or_default().matches('\n').count();
        format!("its block '{START}' is invalid in line {line}: {}", error.message())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: &str = "# /// script\n# requires-python = '>=3.11'\n#\n# dependencies = [\n#   'numpy',\n# ]\n# ///\n";

    #[test]
    fn a_block_is_found_anywhere_and_with_any_line_ends() {
        for script in [
            BLOCK.to_owned(),
            BLOCK.trim_end().to_owned(),
            BLOCK.replace('\n', "\r\n"),
            format!("#!/usr/bin/env python\nimport sys\n{BLOCK}# A comment.\nprint()"),
            format!("# /// other\n# x\n# ///\n\n{BLOCK}"),
        ] {
            let reading = read(&script).unwrap();
            assert_eq!(reading.metadata.dependencies.unwrap(), ["numpy"], "{script}");
            assert_eq!(reading.metadata.requires_python.unwrap(), ">=3.11");
            assert!(reading.warnings.is_empty());
        }
    }

    #[test]
    fn the_last_closing_line_ends_a_block() {
        let script = "# /// script\n# tool.x.text = '''\n# ///\n# '''\n# dependencies = ['a']\n# ///\n";
        assert_eq!(read(script).unwrap().metadata.dependencies.unwrap(), ["a"]);
    }

    #[test]
    fn an_unclosed_or_misspelt_block_is_ignored_with_a_warning() {
        for script in [
            BLOCK.replace("# ///\n", ""),
            BLOCK.replace("#\n", "\n"),
            BLOCK.replace("# ]", "#]"),
            BLOCK.replace("# /// script", "#/// script"),
            BLOCK.replace("# /// script", "# /// script "),
        ] {
            let reading = read(&script).unwrap();
            assert_eq!(reading.metadata, InlineMetadata::default(), "{script}");
            assert!(reading.warnings[0].contains("line 1 is ignored"), "{script}");
        }
    }

    #[test]
    fn errors_name_the_line() {
        assert!(read(&format!("{BLOCK}\n{BLOCK}")).unwrap_err().contains("lines 1 and 9"));
        assert!(read(&BLOCK.replace("dependencies", "dependences")).unwrap_err().contains("line 4"));
        assert!(read("# /// script\n# tool.microtome.memory = 1\n# ///").unwrap_err().contains("memory_mb"));
    }
}
