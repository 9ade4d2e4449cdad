//! What the webhook of a space hears, and what its queue gives up.

use super::*;
use crate::{
    data::{
        commands::{
            spaces::{Fate, WebhookStep},
            standby::StandbyCommand,
        },
        records::{
            audit::Audit,
            webhooks::{QueueRecord, SpaceMessages, WebhookQueues},
        },
    },
    tests::support::hash,
};
use microtome_proto::{
    ClusterId, Code,
    limits::SPACE_MESSAGES_MAX,
    material::Content,
    protocol::HEARD_CHANGES,
    standby::{OwnContents, StandBy},
    webhook::FileEvent::{self, Removed, Stored, Unreadable},
};

const URL: &str = "https://app.example/hook?key=sesame";

fn webhook(space: &str, step: WebhookStep) -> Command {
    Command::Space(SpaceCommand::Webhook { space: space.to_owned(), step })
}

fn set(space: &str, url: Option<&str>) -> Command {
    webhook(space, WebhookStep::Set { url: url.map(str::to_owned) })
}

impl Lab {
    fn with_webhook() -> Self {
        let mut lab = Self::new();
        lab.world.accept(set("study", Some(URL)));
        lab
    }

    fn inspect(&mut self, id: &MaterialId, content: Content) {
        let contents = vec![(id.clone(), content)];
        self.world.accept(Command::RecordContents { contents, shows_tissue: Vec::new(), dicom: Vec::new() });
    }

    fn inspected(&mut self, space: &str, key: &str) -> MaterialId {
        let id = self.upload(in_space(space, key));
        self.inspect(&id, Content::Other);
        id
    }

    /// Ends all waiting messages, and returns them.
    fn end_messages(&mut self, fate: Fate) -> Vec<(FileEvent, MaterialId)> {
        let waiting: Vec<_> = self.world.view.scan_records::<SpaceMessages>(&[], None).map(Result::unwrap).collect();
        for ((space, message), _) in &waiting {
            self.world.accept(webhook(space, WebhookStep::Tried { message: *message, fate }));
        }
        waiting.into_iter().map(|(_, message)| (message.event, message.material)).collect()
    }

    fn hears(&mut self) -> Vec<(FileEvent, MaterialId)> {
        self.end_messages(Fate::Done)
    }

    fn queue(&self) -> Option<QueueRecord> {
        self.world.view.get_record::<WebhookQueues>(&"study".to_owned()).unwrap()
    }

    fn lost(&self) -> u64 {
        self.queue().and_then(|queue| queue.losses).map_or(0, |losses| losses.count)
    }
}

#[test]
fn a_file_is_announced_once_it_is_known_whether_it_can_be_shown() {
    let mut lab = Lab::with_webhook();
    let slide = lab.upload(in_space("study", "a.svs"));
    let broken = lab.upload(in_space("study", "b.svs"));
    assert_eq!(lab.hears(), []);
    lab.inspect(&slide, Content::Slide { barcode: None });
    lab.inspect(&broken, Content::Unreadable { reason: "cut off".to_owned(), detail: String::new() });
    assert_eq!(lab.hears(), [(Stored, slide.clone()), (Unreadable, broken)]);

    lab.result(&slide, None);
    lab.inspected("other", "a.svs");
    assert_eq!(lab.hears(), [], "results and the files of other spaces are no news");
    assert_eq!(lab.queue(), None);
}

#[test]
fn every_way_out_is_heard_once_and_so_is_the_way_back() {
    let ways: [fn(&mut Lab, &MaterialId); 6] = [
        |lab, id| drop(lab.world.accept(delete_file(id, Way::Recent))),
        |lab, id| drop(lab.world.accept(delete_file(id, Way::ForGood))),
        |lab, id| drop(lab.world.accept(move_to(id, Some(&lab.case)))),
        |lab, _| drop(lab.upload(in_space("study", "a.svs"))),
        |lab, _| lab.set_period("expires_in_s", Some(1)),
        |lab, id| {
            let erase = DeletionCommand::Erase { cases: Vec::new(), materials: vec![id.clone()] };
            lab.world.accept(Command::Deletion(erase));
        },
    ];
    for (nth, way) in ways.into_iter().enumerate() {
        let mut lab = Lab::with_webhook();
        let id = lab.inspected("study", "a.svs");
        lab.hears();
        way(&mut lab, &id);
        lab.wait(2 * DAY_MS);
        lab.wait(20 * DAY_MS);
        assert_eq!(lab.hears(), [(Removed, id)], "way {nth}");
    }

    let mut lab = Lab::with_webhook();
    let id = lab.inspected("study", "a.svs");
    lab.world.accept(delete_file(&id, Way::Recent));
    lab.undo(&lab.newest_deletion());
    assert_eq!(lab.hears(), [Stored, Removed, Stored].map(|event| (event, id.clone())));
}

#[test]
fn a_repeated_upload_is_announced_as_the_file_that_it_repeats() {
    let mut lab = Lab::with_webhook();
    let original = lab.inspected("study", "a.svs");
    lab.hears();
    let mut upload = owned(&owner_of(&lab.ada), create(5, 1, &lab.node));
    if let Command::CreateMaterial(new) = &mut upload {
        new.spec.terms = in_space("study", "a.svs");
    }
    let Outcome::Material { material, generation, .. } = lab.world.accept(upload) else { panic!() };
    let node = lab.node.clone();
    let blake3 = hash(&original);
    lab.world.accept(Command::ReplicaVerified { material: material.clone(), node, generation, size: 5, blake3 });

    let (_, message) = lab.world.view.scan_records::<SpaceMessages>(&[], None).next().unwrap().unwrap();
    assert_eq!(message.former_id, Some(material));
    assert_eq!(lab.hears(), [(Stored, original)]);
}

#[test]
fn a_full_queue_counts_what_it_drops_and_takes_no_room_from_another_space() {
    let mut lab = Lab::with_webhook();
    lab.world.accept(configure("other", json!({})));
    lab.world.accept(set("other", Some(URL)));
    let full = QueueRecord { url: URL.to_owned(), waiting: SPACE_MESSAGES_MAX, losses: None };
    lab.world.put::<WebhookQueues>(&"study".to_owned(), &full);
    lab.inspected("study", "a.svs");
    lab.inspected("study", "b.svs");
    let other = lab.inspected("other", "a.svs");
    assert_eq!(lab.hears(), [(Stored, other)]);
    assert_eq!(lab.lost(), 2);
}

#[test]
fn losses_outlast_later_deliveries_until_they_are_forgotten() {
    let mut lab = Lab::with_webhook();
    lab.inspected("study", "a.svs");
    lab.end_messages(Fate::GivenUp);
    lab.inspected("study", "b.svs");
    lab.hears();
    assert_eq!(lab.lost(), 1);
    lab.world.accept(webhook("study", WebhookStep::ForgetLosses));
    assert_eq!(lab.queue(), None);
}

#[test]
fn a_cluster_that_becomes_a_standby_gives_up_what_waits() {
    let mut lab = Lab::with_webhook();
    lab.inspected("study", "a.svs");
    let stand_by = StandBy { source: ClusterId::from_random(99), contents: OwnContents::Replaced };
    lab.world.accept(Command::Standby(StandbyCommand::StandBy(stand_by)));
    lab.world.accept(Command::Standby(StandbyCommand::SetAside { records: usize::MAX, keep_s: 60 }));
    assert_eq!(lab.hears(), []);
    assert_eq!(lab.lost(), 1);
}

#[test]
fn waiting_messages_follow_a_new_address_outlast_their_space_and_end_with_their_webhook() {
    let mut lab = Lab::with_webhook();
    let id = lab.inspected("study", "a.svs");
    lab.world.accept(set("study", None));
    assert_eq!(lab.hears(), []);
    let late = WebhookStep::Tried { message: 1, fate: Fate::Done };
    assert_eq!(lab.world.rejected(webhook("study", late)), Code::NotFound);

    lab.world.accept(set("study", Some(URL)));
    lab.world.accept(delete_file(&id, Way::ForGood));
    lab.world.accept(set("study", Some("https://app.example/new")));
    lab.world.accept(remove_space("study"));
    assert_eq!(lab.queue().unwrap().url, "https://app.example/new");
    assert_eq!(lab.hears(), [(Removed, id)]);

    lab.world.accept(configure("study", json!({})));
    lab.inspected("study", "a.svs");
    assert_eq!(lab.hears(), [], "a new space has no webhook");
}

#[test]
fn only_administrators_see_the_host_and_nobody_the_rest() {
    let lab = Lab::with_webhook();
    let origin = |caller: &Subject| lab.world.snapshot().space(caller, "study").unwrap().unwrap().webhook_origin;
    assert_eq!(origin(&Subject::administrator()).as_deref(), Some("https://app.example"));
    assert_eq!(origin(&lab.world.as_user(&lab.ada)), None);
    let log = format!("{:?}", lab.world.view.scan_records::<Audit>(&[], None).collect::<Vec<_>>());
    assert!(log.contains("https://app.example") && !log.contains("sesame"), "{log}");
    assert_eq!(set("study", None).protocol(), HEARD_CHANGES);
}
