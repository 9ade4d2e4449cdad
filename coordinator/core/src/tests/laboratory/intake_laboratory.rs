//! A team with an intake rule, whose slides are taken in as the leader does it.

use crate::{
    data::commands::{command::Command, intake::IntakeCommand, outcome::Outcome},
    laboratory::intake::{case_files::case_of, numbers, plan::next_step},
    tests::{
        people::accounts,
        support::{create, lab, owned, under},
        test_cluster::TestCluster,
    },
};
use microtome_proto::{
    MaterialId, NodeId, TeamId,
    intake::{NEEDS_A_CASE, ScanReport},
    material::Content,
};
use serde_json::{Value, from_value, json};

pub(super) struct Laboratory {
    pub(super) world: TestCluster,
    pub(super) team: TeamId,
    node: NodeId,
}

impl Laboratory {
    pub(super) fn new(example: &Value) -> Self {
        let mut world = TestCluster::new();
        let node = world.node("first", None);
        world.accept(accounts::create_user("root", true));
        let leader = accounts::user(&mut world, "leader");
        let team = accounts::team(&mut world, &leader);
        let rule = from_value(json!({ "examples": [example], "from_members": false, "spaces": ["lab"], "notify": [] }))
            .unwrap();
        numbers::check_new_examples(&rule, &Default::default()).unwrap();
        world.accept(Command::Intake(IntakeCommand::SetRule { team: team.clone(), rule }));
        Self { world, team, node }
    }

    /// Returns the slide, unless it needs a person to name its case.
    pub(super) fn take_in(&mut self, name: &str, barcode: Option<&str>) -> Option<MaterialId> {
        let Command::CreateMaterial(mut new) = owned(&lab(), under("lab", name, None, create(1, 1, &self.node))) else {
            panic!()
        };
        name.clone_into(&mut new.spec.name);
        new.spec.terms.key = None;
        let Outcome::Material { material, generation, .. } = self.world.accept(Command::CreateMaterial(new)) else {
            panic!()
        };
        self.world.accept(Command::ReplicaVerified {
            material: material.clone(),
            node: self.node.clone(),
            generation,
            size: 1,
            blake3: material.to_string(),
        });
        let contents = vec![(material.clone(), Content::Slide { barcode: barcode.map(str::to_owned) })];
        self.world.accept(Command::RecordContents { contents, shows_tissue: Vec::new(), dicom: Vec::new() });
        let step = next_step(&self.world.view, &material, Some(ScanReport::default())).unwrap().unwrap();
        if matches!(&step, Command::Intake(IntakeCommand::File(filing)) if filing.accession == NEEDS_A_CASE) {
            return None;
        }
        self.world.accept(step);
        Some(material)
    }

    pub(super) fn case_of(&self, slide: &MaterialId) -> String {
        case_of(&self.world.view, &self.world.material(slide)).unwrap().unwrap().name
    }
}
