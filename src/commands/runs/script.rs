//! `run score.py`: tells a script from a pipeline's name, and checks the command before anything is installed.

use super::RunArgs;
use crate::commands::{Context, pipelines};
use anyhow::bail;
use std::path::Path;

/// Returns the pipeline that the command means. A script is installed first.
pub(super) async fn pipeline_of(context: &Context, options: &RunArgs) -> anyhow::Result<String> {
    let path = Path::new(&options.pipeline);
    if !is_script(&options.pipeline)? {
        if options.script_space.is_some() {
            bail!("--script-space is for a script such as score.py, but '{}' names a pipeline", options.pipeline);
        }
        return Ok(options.pipeline.clone());
    }
    check_flags(options)?;
    let mut space = options.script_space.clone().or(options.space.clone());
    if space.is_none()
        && let Some(first) = options.ids.first()
    {
        space = context.client.material(first).await?.terms.space;
    }
    Box::pin(pipelines::install_script(context, path, space)).await
}

/// A pipeline's name has a dot only in its version or its space.
fn is_script(word: &str) -> anyhow::Result<bool> {
    let path = Path::new(word);
    let Some(extension) = path.extension() else { return Ok(false) };
    let has_version = word.contains('@');
    if extension.eq_ignore_ascii_case("py") {
        return Ok(path.is_file() || !has_version);
    }
    if path.is_file() && !has_version {
        bail!(
            "{word} cannot be run, because only Python scripts that end in .py can. Make a pipeline of any other \
             program with 'microtome pipelines new', and install a package with 'microtome pipelines install'"
        );
    }
    Ok(false)
}

fn check_flags(options: &RunArgs) -> anyhow::Result<()> {
    let is_selection = options.space.is_some() || options.filter.is_some();
    if !is_selection && options.ids.is_empty() {
        bail!("{} has no slides to run on: add --space NAME, or the id of a slide", options.pipeline);
    }
    if options.ids.len() > 1 && !options.each {
        bail!("a script takes one slide: add --each to run it on each of these");
    }
    for (flag, is_given) in [
        ("--param", !options.how.parameters.is_empty()),
        ("--class", options.class.is_some()),
        ("--together", options.together),
        ("--pair", !options.pair.is_empty()),
    ] {
        if is_given {
            bail!(
                "{flag} does not work with a script, which gets only the path of one slide. Leave it out, or make a \
                 pipeline with 'microtome pipelines new'"
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::is_script;

    #[test]
    fn no_name_of_a_pipeline_is_taken_for_a_script() {
        for name in ["tissue", "study/score", "a.py/score", "score@1.0.0", "score@1.0.0-a.py", "p-1"] {
            assert!(!is_script(name).unwrap(), "{name}");
        }
        for name in ["score.py", "../My Score.PY"] {
            assert!(is_script(name).unwrap(), "{name}");
        }
        assert!(is_script("Cargo.toml").unwrap_err().to_string().contains("only Python scripts"));
    }
}
