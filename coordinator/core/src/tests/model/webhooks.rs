//! Random histories in which recipients keep their own lists of two spaces, only by what their webhooks hear.

use super::{Model, Step};
use crate::{
    data::{
        commands::{
            command::Command,
            spaces::{Fate, SpaceCommand, WebhookStep},
        },
        records::{
            materials::{Materials, PendingInspections},
            space_files::MaterialsBySpace,
            spaces::Spaces,
            webhooks::{SpaceMessages, SpaceWebhooks, WebhookQueues},
        },
        state::reader::TableReader as _,
    },
    storage::spaces::webhooks::announcing::is_outdated,
    tests::support::{create, histories, under, verified},
};
use microtome_proto::{
    MaterialId,
    material::Content,
    space::PatchSpace,
    webhook::{FileEvent, FileMessage},
};
use proptest::prelude::*;
use std::collections::BTreeMap;

type Lists = BTreeMap<(String, MaterialId), FileEvent>;

impl Model {
    /// Returns what gives both spaces a webhook, also after one was removed.
    pub(super) fn missing_webhooks(&self) -> Vec<Command> {
        let mut commands = Vec::new();
        for space in ["space 0", "space 1"].map(str::to_owned) {
            if self.view.get_record::<Spaces>(&space).unwrap().is_none() {
                let patch = PatchSpace::default();
                commands.push(Command::Space(SpaceCommand::Configure { space: space.clone(), patch, replace: true }));
            }
            if self.view.get_record::<SpaceWebhooks>(&space).unwrap().is_none() {
                let step = WebhookStep::Set { url: Some("https://app.example/hook".to_owned()) };
                commands.push(Command::Space(SpaceCommand::Webhook { space, step }));
            }
        }
        commands
    }

    /// Few of the random uploads get this far.
    fn store_in_space(&mut self, step: Step) {
        let known = self.materials.len();
        let upload = create(1, 1, &self.nodes[0]);
        self.step(under(&format!("space {}", step / 8 % 2), &format!("a/{}", step / 16 % 5), None, upload));
        if let Some(id) = self.materials.get(known).cloned() {
            let replica = self.record(&id).unwrap().replicas.remove(0);
            self.step(verified(&id, &replica.node, replica.generation, 1));
        }
    }

    fn inspect(&mut self, step: Step) {
        let content = match step / 8 % 3 {
            0 => Content::Unreadable { reason: "cut off".to_owned(), detail: String::new() },
            _ => Content::Other,
        };
        let pending = self.view.scan_keys::<PendingInspections>(&[], None);
        let contents = pending.map(|id| (id.unwrap(), content.clone())).collect();
        self.step(Command::RecordContents { contents, shows_tissue: Vec::new(), dicom: Vec::new() });
    }

    fn deliver(&mut self, heard: &mut Lists, count: usize) {
        let waiting: Vec<_> = self.view.scan_records::<SpaceMessages>(&[], None).map(Result::unwrap).collect();
        let queues = self.view.scan_records::<WebhookQueues>(&[], None);
        assert_eq!(queues.map(|entry| entry.unwrap().1.waiting).sum::<u64>(), waiting.len() as u64);
        for ((space, number), record) in waiting.into_iter().take(count) {
            let file = (space.clone(), record.material.clone());
            let message =
                FileMessage { event: record.event, space: space.clone(), material: record.material, former_id: None };
            if message.event == FileEvent::Removed {
                heard.remove(&file);
            } else if !is_outdated(&self.view, &message).unwrap() {
                assert!(self.listed_files().contains_key(&file), "{message:?} is about a file that is not there");
                heard.insert(file, message.event);
            }
            let step = WebhookStep::Tried { message: number, fate: Fate::Done };
            self.step(Command::Space(SpaceCommand::Webhook { space, step }));
        }
    }

    fn listed_files(&self) -> Lists {
        let mut lists = Lists::new();
        for ((space, _), id) in self.view.scan_records::<MaterialsBySpace>(&[], None).map(Result::unwrap) {
            let file = self.view.get_record::<Materials>(&id).unwrap().unwrap();
            if space.starts_with("space ") && !file.is_deleted() && file.origin.is_none() {
                match file.content {
                    Some(Content::Unreadable { .. }) => lists.insert((space, id), FileEvent::Unreadable),
                    Some(_) => lists.insert((space, id), FileEvent::Stored),
                    None => None,
                };
            }
        }
        lists
    }
}

proptest! {
    #![proptest_config(histories(5, 16))]

    #[test]
    fn a_recipient_knows_the_files_of_its_space_after_any_history(
        steps in proptest::collection::vec(any::<Step>(), 300),
    ) {
        let mut model = Model::new();
        let mut heard = Lists::new();
        for step in steps {
            for command in model.missing_webhooks() {
                model.step(command);
            }
            match step % 16 {
                0 | 1 => model.store_in_space(step / 2),
                2 => model.inspect(step / 2),
                3 => model.deliver(&mut heard, 2),
                4 => {
                    model.deliver(&mut heard, usize::MAX);
                    assert_eq!(heard, model.listed_files());
                }
                _ => model.step(model.command(step.rotate_left(16))),
            }
        }
        model.deliver(&mut heard, usize::MAX);
        assert_eq!(heard, model.listed_files());
        assert_eq!(model.view.scan_keys::<WebhookQueues>(&[], None).count(), 0);
    }
}
