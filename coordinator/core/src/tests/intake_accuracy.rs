//! Counts how many generated slides the leader files, and how many of them wrongly. `INTAKE_SLIDES` sets their number.

use super::{
    accounts,
    numbering_schemes::{SCHEMES, Scanner, Slide, example},
    support::{create, lab, owned, under},
    test_cluster::TestCluster,
};
use crate::{
    command::Command,
    intake::{commands::IntakeCommand, plan::next_step},
    outcome::Outcome,
};
use microtome_proto::{
    intake::{NEEDS_A_CASE, ScanReport},
    material::Content,
};
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde_json::{from_value, json};

struct Laboratory {
    world: TestCluster,
    node: microtome_proto::NodeId,
}

impl Laboratory {
    fn new(scheme: &str) -> Self {
        let mut world = TestCluster::new();
        let node = world.node("first", None);
        world.accept(accounts::create_user("root", true));
        let leader = accounts::user(&mut world, "leader");
        let team = accounts::team(&mut world, &leader);
        let example = example(scheme);
        let examples = json!([{ "text": example.text, "accession": example.number }]);
        let rule = from_value(json!({ "examples": examples, "from_members": false, "spaces": ["lab"], "notify": [] }))
            .unwrap();
        crate::intake::numbers::check_new_examples(&rule, &Default::default()).unwrap();
        world.accept(Command::Intake(IntakeCommand::SetRule { team, rule }));
        Self { world, node }
    }

    /// Returns the number of the case that the slide is filed in.
    fn take_in(&mut self, slide: &Slide) -> Option<String> {
        let Command::CreateMaterial(mut new) = owned(&lab(), under("lab", &slide.name, None, create(1, 1, &self.node)))
        else {
            panic!()
        };
        new.spec.name.clone_from(&slide.name);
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
        let contents = vec![(material.clone(), Content::Slide { barcode: slide.barcode.clone() })];
        self.world.accept(Command::RecordContents { contents, shows_tissue: Vec::new(), dicom: Vec::new() });
        let step = next_step(&self.world.view, &material, Some(ScanReport::default())).unwrap().unwrap();
        if matches!(&step, Command::Intake(IntakeCommand::File(filing)) if filing.accession == NEEDS_A_CASE) {
            return None;
        }
        self.world.accept(step);
        Some(crate::intake::views::case_of(&self.world.view, &self.world.material(&material)).unwrap().unwrap().name)
    }
}

#[test]
#[expect(clippy::print_stdout, reason = "the manual has these figures")]
fn no_slide_lands_in_a_wrong_case_and_nearly_all_well_formed_ones_are_filed() {
    let count = std::env::var("INTAKE_SLIDES").map_or(2_800, |count| count.parse().unwrap());
    let mut scanner = Scanner(TestRng::from_seed(RngAlgorithm::ChaCha, &[1; 32]));
    let mut wrong = Vec::new();
    let mut asked = Vec::new();
    let mut well_formed = 0;
    for (first, scheme) in SCHEMES.iter().enumerate() {
        let mut laboratory = Laboratory::new(scheme);
        for _ in (first..count).step_by(SCHEMES.len()) {
            let slide = scanner.slide(scheme);
            well_formed += usize::from(slide.is_well_formed);
            match laboratory.take_in(&slide) {
                Some(case) if !slide.case.as_ref().is_some_and(|own| own.eq_ignore_ascii_case(&case)) => {
                    wrong.push(format!("{scheme}: {slide:?} is in {case}"));
                }
                None if slide.is_well_formed => asked.push(format!("{scheme}: {slide:?}")),
                _ => {}
            }
        }
    }
    println!(
        "{count} slides: {} in a wrong case; {} of {well_formed} well-formed ones filed",
        wrong.len(),
        well_formed - asked.len()
    );
    assert!(wrong.is_empty() && asked.len() * 50 <= well_formed, "{}", [wrong, asked].concat().join("\n"));
}
