//! One slip loses nothing and opens nothing.

mod expiry;
mod histories;
mod holds;
mod patients;
mod rules;
mod trash;
mod two_trashes;
mod webhooks;

use crate::{
    answers::deletions::{self, Portion},
    data::{
        commands::{
            command::Command,
            deletions::{DeletionCommand, Way},
            holds::HoldCommand,
            outcome::Outcome,
            runs::NewRun,
            shares::ShareCommand,
            spaces::SpaceCommand,
            worklist::WorklistCommand,
        },
        records::{
            materials::Materials,
            runs::RunOptions,
            shares::Shares,
            space_files::FilesByKey,
            spaces::CaseOrSpace,
            worklist::{NoteContent, Notes, Topic},
        },
        state::reader::TableReader as _,
    },
    laboratory::shares::validity::ValidShare,
    people::{
        access::{Action, Resource, Subject},
        owners::owner_of,
    },
    tests::{
        invariants,
        people::accounts::{case, create_user, team, user},
        support::{TestCluster, create, create_output, create_run, owned},
    },
};
use microtome_proto::{
    CaseId, DeletionId, MaterialId, NodeId, ShareId, TeamId, UserId,
    deletion::{Deletion, DeletionStep},
    material::StorageOptions,
    page::PageQuery,
    redaction::Redaction,
    run::{Destination, Output, Tails},
    share::ShareTarget,
};
use serde_json::{Value, json};

const DAY_MS: u64 = 86_400_000;

/// Ada leads a team with one case. She and Bob write in the space `study`, and Eve belongs nowhere.
struct Lab {
    world: TestCluster,
    node: NodeId,
    ada: UserId,
    bob: UserId,
    eve: UserId,
    team: TeamId,
    case: CaseId,
}

impl Lab {
    /// Its trash keeps files for 14 days.
    fn new() -> Self {
        Self::in_cluster(TestCluster::new())
    }

    fn in_cluster(mut world: TestCluster) -> Self {
        let node = world.node("one", None);
        world.accept(create_user("admin", true));
        let [ada, bob, eve] = ["ada", "bob", "eve"].map(|name| user(&mut world, name));
        let team = team(&mut world, &ada);
        let case = case(&mut world, &team);
        let members = json!({ "members": { format!("user:{ada}"): "writer", format!("user:{bob}"): "writer" } });
        let mut lab = Self { world, node, ada, bob, eve, team, case };
        lab.world.accept(configure("study", members));
        lab.world.limits.keep_deleted_s = 14 * DAY_MS / 1_000;
        lab.wait(0);
        lab
    }

    /// Lets time pass, and the leader finish its work.
    fn wait(&mut self, ms: u64) {
        self.world.now_ms += ms;
        self.world.beat(&self.node);
        self.world.run_for(4, &[&self.node]);
        invariants::check(&self.world.view);
    }

    fn store(&mut self, mut command: Command, terms: StorageOptions) -> MaterialId {
        self.world.now_ms += 1;
        if let Command::CreateMaterial(new) = &mut command {
            new.spec.terms = terms;
        }
        let Outcome::Material { material, generation, .. } = self.world.accept(command) else { panic!() };
        self.world.verify(&material, &self.node, generation);
        material
    }

    fn upload(&mut self, terms: StorageOptions) -> MaterialId {
        self.store(owned(&owner_of(&self.ada), create(5, 1, &self.node)), terms)
    }

    fn upload_to_case(&mut self) -> MaterialId {
        self.upload(in_case(&self.case))
    }

    /// Analyses a file. With a pattern and the key that it gives, the result is published in `study`.
    fn result(&mut self, input: &MaterialId, to: Option<(&str, &str)>) -> MaterialId {
        let Command::CreateRun(new) = create_run(None, vec![input.clone()]) else { panic!() };
        let destination = to.map(|(pattern, _)| Destination { space: "study".to_owned(), key: pattern.to_owned() });
        let options = RunOptions { to: destination, ..RunOptions::default() };
        let Outcome::Run { run } = self.world.accept(Command::CreateRun(NewRun { options, ..new })) else { panic!() };
        let attempt = self.world.assign_run(&run, &self.node);
        let terms = match to {
            Some((_, key)) => in_space("study", key),
            None => StorageOptions { key: None, ..self.world.material(input).spec.terms },
        };
        let material = self.store(create_output(&run, attempt, &self.node), terms);
        let outputs = vec![Output { name: "mask.png".to_owned(), material: material.clone() }];
        let logs = Tails::default();
        self.world.accept(Command::RunDone { run, attempt, outputs, result: json!({}), bytes_moved: 0, logs });
        material
    }

    fn add_note(&mut self, topic: Topic) {
        let by = self.ada.to_string();
        let content = NoteContent { text: "Recut".to_owned(), signature: by.clone(), by, annotation: None, to: None };
        self.world.accept(Command::Worklist(WorklistCommand::AddNote { topic, content }));
    }

    fn add_link(&mut self, target: ShareTarget) {
        let record = json!({
            "token_hash": "", "seed": "seed", "hide": Redaction::Nothing, "target": target, "owner": owner_of(&self.ada),
            "created_by": self.ada, "created_at": self.world.at(), "expires_at": self.world.at().plus_millis(30 * DAY_MS),
        });
        let record = serde_json::from_value(record).unwrap();
        let share = ShareId::from_random(self.world.view.len() as u64);
        self.world.accept(Command::Share(ShareCommand::Create { share, record }));
    }

    fn working_links(&self) -> usize {
        let links = self.world.view.scan_records::<Shares>(&[], None).map(Result::unwrap);
        links
            .filter(|(id, link)| {
                ValidShare::check(&self.world.view, id, link.clone(), self.world.at()).unwrap().is_ok()
            })
            .count()
    }

    fn set_period(&mut self, name: &str, days: Option<u64>) {
        let patch = serde_json::from_value(json!({ name: days.map(|days| days * DAY_MS / 1_000) })).unwrap();
        self.world.accept(Command::Space(SpaceCommand::Configure { space: "study".to_owned(), patch, replace: false }));
    }

    fn notes(&self, topic: &Topic) -> Vec<u64> {
        self.world.view.scan_keys::<Notes>(&topic.prefix(), None).map(|key| key.unwrap().1).collect()
    }

    fn is_live(&self, id: &MaterialId) -> bool {
        self.world.view.get_record::<Materials>(id).unwrap().is_some_and(|file| !file.is_deleted())
    }

    fn is_kept(&self, id: &MaterialId) -> bool {
        self.world.view.get_record::<Materials>(id).unwrap().is_some_and(|file| file.removal().is_some())
    }

    fn under_key(&self, key: &str) -> Option<MaterialId> {
        self.world.view.get_record::<FilesByKey>(&("study".to_owned(), key.to_owned())).unwrap()
    }

    fn reads(&self, user: &UserId, id: &MaterialId) -> bool {
        let Some(file) = self.world.view.get_record::<Materials>(id).unwrap() else { return false };
        self.world.may(&self.world.as_user(user), Action::Read, Resource::Material(id, &file))
    }

    fn deletions(&self, caller: &Subject) -> Vec<Deletion> {
        deletions::list(&self.world.view, caller, "", None, &PageQuery::default()).unwrap().items
    }

    fn newest_deletion(&self) -> DeletionId {
        self.deletions(&Subject::administrator()).remove(0).id
    }

    fn undo(&mut self, id: &DeletionId) -> DeletionStep {
        let portion = deletions::portion(
            &self.world.view,
            &Subject::administrator(),
            self.world.at(),
            id,
            PageQuery::default(),
            false,
        );
        let Portion { case, materials, .. } = portion.unwrap();
        let undo = Command::Deletion(DeletionCommand::Undo { case, materials });
        let Outcome::Step(step) = self.world.accept(undo) else { panic!() };
        self.wait(0);
        step
    }
}

fn in_space(space: &str, key: &str) -> StorageOptions {
    StorageOptions { space: Some(space.to_owned()), key: Some(key.to_owned()), ..StorageOptions::default() }
}

fn in_case(case: &CaseId) -> StorageOptions {
    StorageOptions { case: Some(case.clone()), ..StorageOptions::default() }
}

fn configure(space: &str, settings: Value) -> Command {
    let patch = serde_json::from_value(settings).unwrap();
    Command::Space(SpaceCommand::Configure { space: space.to_owned(), patch, replace: true })
}

fn remove_space(space: &str) -> Command {
    Command::Space(SpaceCommand::Delete { space: space.to_owned() })
}

fn delete_file(id: &MaterialId, way: Way) -> Command {
    Command::Deletion(DeletionCommand::DeleteFile { material: id.clone(), way })
}

fn delete_case(case: &CaseId) -> Command {
    Command::Deletion(DeletionCommand::DeleteCase { case: case.clone(), way: Way::Recent })
}

fn move_to(id: &MaterialId, case: Option<&CaseId>) -> Command {
    Command::MoveToCase { material: id.clone(), case: case.cloned() }
}

pub(crate) fn change_hold(place: &CaseOrSpace, change: Value) -> Command {
    Command::Hold(HoldCommand::Change { place: place.clone(), change: serde_json::from_value(change).unwrap() })
}
