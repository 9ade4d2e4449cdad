//! Tells a person that a command creates a space, because a misspelt name would do so too.

use crate::{commands::Context, terminal::note};
use microtome_client::fetch_all_pages;
use microtome_proto::{Code, space::PUBLIC, text::find_nearest};

/// Says so if naming this space will create it, and asks if another has nearly that name.
pub(crate) async fn announce(context: &Context, name: Option<&str>) -> anyhow::Result<()> {
    let Some(name) = name else { return Ok(()) };
    if name == PUBLIC || !is_unknown(context, name).await {
        return Ok(());
    }
    // The command itself says why it is refused.
    let Ok(me) = context.client.me().await else { return Ok(()) };
    let may_create = me.administrator || me.space.as_deref() == Some(name);
    match similar(context, name).await? {
        Some(other) if may_create => {
            note(&format!("this creates the new space '{name}', although there is a space '{other}'"));
            anyhow::ensure!(context.terminal.goes_on()?, "nothing was changed");
        }
        Some(other) => note(&format!("no space '{name}' is known to you, but there is '{other}'")),
        None if may_create => note(&format!("this creates the new space '{name}'")),
        None => {}
    }
    Ok(())
}

async fn is_unknown(context: &Context, name: &str) -> bool {
    context.client.space(name).await.is_err_and(|error| error.code() == Some(Code::NotFound))
}

/// Returns the caller's space whose name is most like this one, if it is near enough.
pub(crate) async fn similar(context: &Context, name: &str) -> anyhow::Result<Option<String>> {
    let spaces = fetch_all_pages(async |query| context.client.spaces(&query).await).await?;
    Ok(find_nearest(name, spaces.iter().map(|space| space.name.as_str())).map(str::to_owned))
}
