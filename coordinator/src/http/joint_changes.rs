//! Lets one request change all that it names, or nothing.

use crate::{
    core::{
        command::{Actor, Command},
        compat::since,
    },
    http::App,
};
use microtome_proto::Problem;

impl App {
    pub(crate) async fn propose_together(&self, by: Option<Actor>, mut commands: Vec<Command>) -> Result<(), Problem> {
        // Until an upgrade has ended, the request works as it does in the older version.
        if commands.len() > 1 && self.group.protocol() >= since::JOINT_COMMANDS {
            commands = vec![Command::Together { commands }];
        }
        for command in commands {
            self.group.propose_by(by.clone(), command).await?.into_result()?;
        }
        Ok(())
    }
}
