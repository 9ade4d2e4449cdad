//! `microtome help`: all commands, grouped by task, with an example of each.

use super::Cli;
use clap::CommandFactory as _;

/// The title of each group, and its examples. The first word of an example is the command.
const GROUPS: &[(&str, &[&str])] = &[
    ("Get started", &["demo --slide slide.svs", "slide region slide.svs 0 0 0 512 512 -o corner.png"]),
    ("Install", &["setup", "completions bash", "man /usr/local/share/man/man1"]),
    (
        "Store and retrieve files",
        &[
            "put slide.svs",
            "ls --space lab",
            "show m-0123456789",
            "get m-0123456789 -o slide.svs",
            "find S26-1202 HE",
            "rename m-0123456789 B1-HE.svs",
            "trash m-0123456789",
            "untrash m-0123456789",
            "rm m-0123456789",
            "watch /mnt/scanner --run tissue",
            "import s3://slides --space lab",
            "export lab /srv/lab",
            "replicate lab --to https://annex:7400 --follow",
            "sites",
            "spaces set lab --quota 500GiB",
        ],
    ),
    (
        "Share with other programs",
        &[
            "share lab --for 30d",
            "share lab --hide identifiers",
            "s3-key lab --write",
            "shares",
            "unshare share-0123456789abc",
            "grants",
        ],
    ),
    (
        "Archive and retain",
        &["archive m-0123456789", "unarchive m-0123456789", "hold --case case-1 --until 10y", "release m-0123456789"],
    ),
    (
        "Analyse",
        &[
            "run nuclei m-0123456789 --follow",
            "runs",
            "logs r-1",
            "pause r-1",
            "resume r-1",
            "cancel r-1",
            "pipeline new count-cells",
            "batches ls",
            "schedules ls",
        ],
    ),
    (
        "Log in and work in teams",
        &[
            "login ada",
            "logout",
            "register --email ada@lab.example",
            "whoami",
            "passwd",
            "teams add Pathology",
            "cases add t-1 Biopsy-12",
            "mv m-0123456789 --case case-1",
            "annotations import m-0123456789 tumour.geojson",
        ],
    ),
    ("Manage access", &["users add ada", "token --space lab --expires-in 1h", "audit --user ada --from 30d", "ca"]),
    (
        "Run servers",
        &[
            "coordinator --config cluster.toml",
            "node --config cluster.toml",
            "check cluster.toml",
            "status",
            "cluster",
            "nodes",
        ],
    ),
    (
        "Add, maintain and remove servers",
        &[
            "maintenance node-2 --for 2h",
            "cordon node-2",
            "uncordon node-2",
            "drain node-2 --wait",
            "remove node-2 --dry-run",
            "rebalance --dry-run",
            "placement m-0123456789",
            "population 3 --space lab --dry-run",
            "coordinators add 4 http://coordinator-4:7400",
        ],
    ),
    (
        "Back up and recover",
        &["backup cluster.backup", "restore cluster.backup --dry-run", "recover --dry-run", "review"],
    ),
];

/// Returns the text. The summaries are those of `--help`.
pub(crate) fn commands_by_task() -> String {
    let cli = Cli::command();
    let mut lines = vec!["Usage: microtome [OPTIONS] <COMMAND>".to_owned()];
    for (title, examples) in GROUPS {
        lines.push(format!("\n{title}:"));
        for example in *examples {
            let name = example.split(' ').next().unwrap_or_default();
            let summary =
                cli.find_subcommand(name).and_then(|command| command.get_about()).cloned().unwrap_or_default();
            lines.push(format!("  {name:14}{summary}\n{:18}microtome {example}", ""));
        }
    }
    lines.push(
        "\n'microtome help COMMAND' shows the options of a command, and 'microtome --help' the global ones.".to_owned(),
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
        let cli = Cli::command();
        let visible = cli.get_subcommands().filter(|command| !command.is_hide_set());
        assert_eq!(with_example, visible.map(|command| command.get_name().to_owned()).collect());
    }
}
