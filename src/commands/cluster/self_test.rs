//! `cluster test`: tries the mail server, the webhooks and the identity providers.

use crate::{
    commands::Context,
    terminal::{note, state},
};
use clap::Args;
use comfy_table::Cell;
use microtome_client::transfer::failure::{FailureKind, ItemsFailed};
use microtome_proto::evidence::EvidenceState;

#[derive(Debug, Args)]
pub(crate) struct TestArgs {
    /// First forget the earlier failures of recipients and logins, such as an address that a user has mistyped,
    /// and the messages that the webhooks of spaces have lost
    #[arg(long)]
    forget: bool,
}

pub(super) async fn run(context: &Context, options: &TestArgs) -> anyhow::Result<()> {
    let results = context.client.test_services(options.forget).await?;
    if context.terminal.json {
        context.terminal.document(&results)?;
    } else if results.is_empty() {
        note("nothing was tried: set recipients under [alerts] in cluster.toml");
    } else {
        context.terminal.table(
            &["STATE", "RESULT"],
            results.iter().map(|item| vec![state(&item.state), Cell::new(&item.summary)]).collect(),
            &[],
        )?;
    }
    let failed =
        results.iter().filter(|item| matches!(item.state, EvidenceState::Failed | EvidenceState::Unknown)).count();
    if failed > 0 {
        return Err(ItemsFailed {
            text: format!("tests that have not succeeded: {failed}"),
            kind: FailureKind::Failed,
        }
        .into());
    }
    Ok(())
}
