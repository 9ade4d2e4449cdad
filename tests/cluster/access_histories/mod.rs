//! Random histories of several people, compared with a [model] of the manual's rules for access.
//!
//! The [generator] chooses [steps], and the [driver] performs them in a new cluster. Then the [probes] use every credential
//! on every reading route. The test fails if a step or request has another outcome than in the model, or if one of the
//! [markers] reaches a credential that must not see it.
//!
//! The cluster has only the settings of one of the [installations], and a request leaves out what the manual calls the
//! default. So a default that gives out more than the manual says fails the test too.
//!
//! | variable | effect |
//! |---|---|
//! | `MICROTOME_HISTORY_SEEDS=7,8` | the long form: these histories, with every route for every file on both servers |
//! | `MICROTOME_HISTORY_PROGRAM=FILE` | runs the servers from this program, such as an optimised build |

mod driver;
mod generator;
mod http;
mod installations;
mod marked_files;
mod markers;
mod model;
mod probes;
mod situations;
mod steps;
mod violations;
mod world;

use driver::Driver;
use futures_util::{StreamExt, stream};
use generator::Generator;
use installations::Settings;
use probes::{Form, Probe, events::EventStreams};
use std::{collections::BTreeSet, env, ops::Range};
use steps::{Action, Step};
use violations::{Violations, mismatch, variant};
use world::{Hide, PEOPLE, Place, Scope, Target, World};

/// Together they reach all [situations]. If they no longer do, the failure names others.
const SHORT_FORM_SEEDS: [u64; 2] = [371, 384];

#[tokio::test]
async fn every_credential_gets_what_the_model_allows_and_no_more() {
    if !super::analysis::has_sandbox() {
        return;
    }
    let (form, seeds) = match env::var("MICROTOME_HISTORY_SEEDS") {
        Ok(seeds) => (Form::Long, seeds.split(',').map(|seed| seed.trim().parse().unwrap()).collect()),
        Err(_) => (Form::Short, SHORT_FORM_SEEDS.to_vec()),
    };
    let installations = installations::distinct_settings();
    let installation = |seed: u64| seed as usize % installations.len();
    let tried: BTreeSet<_> = SHORT_FORM_SEEDS.map(installation).into();
    assert_eq!(tried.len(), installations.len(), "each of these needs a seed of its own: {installations:#?}");

    let check = |seed| Box::pin(History::check(seed, form, &installations[installation(seed)]));
    let histories = stream::iter(seeds).map(check);
    let histories: Vec<_> = histories.buffer_unordered(2).collect().await;

    // Each prints its violations when it is dropped.
    let failed: Vec<_> = histories.iter().filter(|it| !it.has_passed).map(|it| it.seed).collect();
    assert!(failed.is_empty(), "the histories with the seeds {failed:?} differ from the model");
    assert!(form == Form::Long || histories.iter().any(|it| it.reading_links > 0), "no reader is under a policy");
    let missing = situations::missing(histories.iter().map(|history| &history.world));
    assert!(
        form == Form::Long || missing.is_empty(),
        "not reached: {missing:?}; use the seeds {:?}",
        situations::find_seeds()
    );
}

struct History {
    seed: u64,
    world: World,
    /// One for each step.
    lines: Vec<String>,
    violations: Violations,
    reading_links: usize,
    has_passed: bool,
}

impl History {
    async fn check(seed: u64, form: Form, settings: &Settings) -> Self {
        let mut driver = Driver::start(settings).await;
        let world = World::initial();
        let mut history = Self {
            seed,
            world,
            lines: Vec::new(),
            violations: Violations::default(),
            reading_links: 0,
            has_passed: false,
        };
        let (mut generator, mut events) = (Generator::new(seed), EventStreams::default());
        while let Some(step) = generator.next_step(&history.world) {
            history.take(&mut driver, &step).await;
            events.follow(&driver, &history.world).await;
        }
        driver.wait_until_nodes_obey().await;
        let routes = probes::rest::reading_routes(&driver).await;
        for credential in 0..history.world.credentials.len() {
            Probe::new(&driver, &history.world, credential, &history.violations).ask_everything(&routes, form).await;
        }
        events.check(&driver, &history.world, &history.violations).await;
        for credential in history.add_reading_links(&mut driver).await {
            Probe::new(&driver, &history.world, credential, &history.violations).ask_everything(&routes, form).await;
        }
        history.has_passed = history.violations.report().is_empty();
        history
    }

    /// Returns the new credentials. The model knows them only as links that their readers could have made themselves.
    async fn add_reading_links(&mut self, driver: &mut Driver) -> Range<usize> {
        let earlier = self.world.credentials.len();
        for credential in 0..earlier {
            let links = Probe::new(driver, &self.world, credential, &self.violations).open_reading_links().await;
            for (space, secret) in links {
                let scope = Scope::Link(Target::Place(Place::Space(space)), Hide::Nothing, false);
                self.world.add_credential(self.world.credentials[credential].person, scope, Some(credential));
                driver.secrets.push(secret);
            }
        }
        self.reading_links = self.world.credentials.len() - earlier;
        earlier..self.world.credentials.len()
    }

    async fn take(&mut self, driver: &mut Driver, step: &Step) {
        let world = &mut self.world;
        let (number, person) = (self.lines.len(), PEOPLE[world.credentials[step.credential].person]);
        self.lines.push(format!("step {number}: {person} (credential {}) {:?}", step.credential, step.action));
        let line = &mut self.lines[number];

        let refusal = driver.perform(world, step).await.err();
        let status = refusal.as_ref().map_or(200, |answer| answer.status);
        let example = format!("{line}: {}", refusal.as_ref().map_or("done".to_owned(), |answer| answer.summary()));
        let mut fault = mismatch(world.verdict(step), refusal.is_none(), status);
        if let Some(answer) = &refusal {
            let is_failed_run = matches!(step.action, Action::Execute(_)) && answer.request.contains("/v1/runs/");
            if is_failed_run && !answer.body.starts_with("\"stopped:") {
                fault = fault.or(Some("unclear reason"));
            }
            Probe::new(driver, world, step.credential, &self.violations).check_refusal(step, answer);
        }
        if let Some(fault) = fault {
            self.violations.add(format!("{fault}: step {}", variant(&step.action)), example);
        }

        world.record(step, refusal.is_none());
        line.push_str(&match step.action {
            _ if refusal.is_some() => " -> refused".to_owned(),
            Action::Upload(..) | Action::Execute(_) => format!(" -> file {}", world.files.len() - 1),
            Action::Submit { .. } => format!(" -> run {}", world.runs.len() - 1),
            Action::Grant(_) | Action::LogIn(_) => format!(" -> credential {}", world.credentials.len() - 1),
            _ => String::new(),
        });
        if refusal.is_none() && matches!(step.action, Action::Grant(_)) {
            for credential in [step.credential, world.credentials.len() - 1] {
                probes::fill_node_caches(driver, world, credential).await;
            }
        }
    }
}

/// Also prints the steps that led to a panic.
impl Drop for History {
    fn drop(&mut self) {
        if !self.has_passed {
            eprintln!("---- seed {} ----\n{}\n\n{}", self.seed, self.lines.join("\n"), self.violations.report());
        }
    }
}
