//! Finds a verb that was typed without its noun, or under another one. clap itself compares only with its neighbours.

use super::Cli;
use clap::{
    Command, CommandFactory as _, Error,
    error::{ContextKind, ContextValue},
};

/// Has the error for an unknown command suggest all commands that have the word.
pub(crate) fn add_to(mut error: Error) -> Error {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else { return error };
    let commands = commands_with(word, &Cli::command(), "microtome");
    if !commands.is_empty() {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(commands));
    }
    error
}

fn commands_with(word: &str, parent: &Command, path: &str) -> Vec<String> {
    let mut found = Vec::new();
    for command in parent.get_subcommands().filter(|command| !command.is_hide_set()) {
        let name = command.get_name();
        let path = format!("{path} {name}");
        if name == word || name.split('-').any(|part| part == word) {
            found.push(path.clone());
        }
        found.extend(commands_with(word, command, &path));
    }
    found
}

#[cfg(all(test, servers))]
mod tests {
    use super::*;
    use clap::Parser as _;

    #[test]
    fn an_unknown_command_gets_a_suggestion() {
        for (line, suggestion) in [
            ("microtome backup nightly", "'microtome cluster backup'"),
            ("microtome --json drain node-1", "'microtome nodes drain'"),
            ("microtome help logout", "'microtome account logout'"),
            ("microtome token", "'microtome users token', 'microtome cluster token'"),
            ("microtome annotations export m-1", "'microtome slides export-annotations'"),
            ("microtome materials put a.svs", "'microtome put'"),
            ("microtome pipeline ls", "'pipelines'"),
            ("microtome cases list", "'ls'"),
        ] {
            let error = Cli::try_parse_from(line.split(' ')).expect_err(line);
            let text = add_to(error).to_string();
            assert!(text.contains(suggestion), "{line}: {text}");
        }
    }
}
