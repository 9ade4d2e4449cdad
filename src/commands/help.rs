//! `microtome help`: the commands on one screen, with an example of each.

use super::Cli;
use clap::CommandFactory as _;

/// The title of each group, and its examples. The first word of an example is the command.
const GROUPS: &[(&str, &[&str])] = &[
    (
        "Daily commands",
        &[
            "demo",
            "serve /mnt/slides",
            "login ada",
            "put slide.svs",
            "get m-0123 -o slide.svs",
            "ls --space lab",
            "find S26-1202 HE",
            "rm m-0123",
            "watch /mnt/scanner --run tissue",
            "run nuclei m-0123 --follow",
            "status",
        ],
    ),
    (
        "microtome NOUN VERB",
        &[
            "materials show m-0123",
            "slides show slide.svs",
            "cases add Pathology S26-1202",
            "spaces set lab --quota 500GiB",
            "shares add lab --for 30d",
            "pipelines ls",
            "runs logs r-1",
            "batches ls",
            "schedules run nightly",
            "account passwd",
            "users add ada",
            "teams add-member Pathology ada",
            "nodes drain node-2 --wait",
            "coordinators ls",
            "cluster audit",
        ],
    ),
];

/// Returns the text. The summaries are those of `--help`.
pub(crate) fn overview() -> String {
    let cli = Cli::command();
    let mut lines = vec!["Usage: microtome [OPTIONS] <COMMAND>".to_owned()];
    for (title, examples) in GROUPS {
        lines.push(format!("\n{title}:"));
        for example in *examples {
            let name = example.split(' ').next().unwrap_or_default();
            // A build without the servers has no demo.
            let Some(summary) = cli.find_subcommand(name).and_then(|command| command.get_about()) else { continue };
            lines.push(format!("  {name:14}{:53}{example}", summary.to_string()));
        }
    }
    lines.push(
        "\n'microtome help COMMAND' shows its verbs or options, and 'microtome --help' the global options.".to_owned(),
    );
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_command_has_a_valid_example() {
        let mut with_example = BTreeSet::new();
        for example in GROUPS.iter().flat_map(|(_, examples)| *examples) {
            let parsed = Cli::command().try_get_matches_from(["microtome"].into_iter().chain(example.split(' ')));
            with_example.insert(parsed.expect(example).subcommand_name().unwrap().to_owned());
        }
        assert!(with_example.len() <= 26 && overview().lines().all(|line| line.len() <= 100), "it fits a screen");
        let cli = Cli::command();
        let visible = cli.get_subcommands().filter(|command| !command.is_hide_set());
        assert_eq!(with_example, visible.map(|command| command.get_name().to_owned()).collect());
    }
}
