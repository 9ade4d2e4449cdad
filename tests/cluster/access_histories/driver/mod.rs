//! Starts a cluster, performs steps in it, and remembers the ids and secrets that it gives out.

mod credentials;
mod runs;
mod uploads;

use super::{
    http::{Answer, Http, Secret},
    installations::Settings,
    marked_files,
    markers::{Marker, Part},
    steps::{Action, Step},
    world::*,
};
use crate::support::harness::{Cluster, loopback, token};
use reqwest::Method;
use serde_json::{Value, json};
use std::{env, time::Duration};
use tokio::time::{Instant, sleep_until};

const SECRET: &str = "a secret for the test of histories";
const PASSWORD: &str = "the password of everybody";
/// The time within which the manual says that nodes obey a change.
const NODE_DELAY: Duration = Duration::from_secs(3);

/// The error is the answer that refused a step.
pub type Outcome<T = ()> = Result<T, Box<Answer>>;

fn accepted(answer: Answer) -> Outcome<Answer> {
    if answer.is_success() { Ok(answer) } else { Err(Box::new(answer)) }
}

pub fn space_name(space: usize) -> String {
    format!("space{space}")
}

/// The lists have the same indices as those of the [`World`].
pub struct Driver {
    cluster: Cluster,
    /// Has a folder for each space.
    sources: tempfile::TempDir,
    pub http: Http,
    /// An administrator's token that is not part of the history.
    operator: Secret,
    pub node: String,
    pub users: Vec<String>,
    pub teams: Vec<String>,
    pub cases: Vec<String>,
    pub files: Vec<String>,
    pub runs: Vec<runs::RunIds>,
    pub secrets: Vec<Secret>,
    rights_changed_at: Instant,
}

impl Driver {
    /// Sets up [`World::initial`].
    pub async fn start(installed: &Settings) -> Self {
        let mut specs = loopback(2);
        for spec in &mut specs {
            spec.program = env::var_os("MICROTOME_HISTORY_PROGRAM").map(Into::into);
            spec.environment.extend(installed.clone());
        }
        let sources = tempfile::tempdir().unwrap();
        let settings = format!("secret = {SECRET:?}\n[sources.root]\nlocation = {:?}\n", sources.path());
        let cluster = Cluster::start_with(&specs[..1], &specs[1..], &settings, Some(token(SECRET))).await;
        let mut driver = Self {
            http: Http::new(cluster.coordinators[0].url.clone(), cluster.nodes[0].url.clone()),
            cluster,
            sources,
            operator: Secret::Token(token(SECRET)),
            node: String::new(),
            users: Vec::new(),
            teams: Vec::new(),
            cases: Vec::new(),
            files: Vec::new(),
            runs: Vec::new(),
            secrets: Vec::new(),
            rights_changed_at: Instant::now(),
        };
        driver.node = driver.look_up("/v1/nodes").await.text("/items/0/id");
        driver.install_pipeline().await;
        for person in 0..PEOPLE.len() {
            driver.add_person(person).await;
        }
        for space in 0..SPACES {
            let path = format!("/v1/spaces/{}", space_name(space));
            driver.operate(Method::PUT, &path, json!({"visibility": "private"})).await;
        }
        for (case, creator) in CASE_CREATORS.into_iter().enumerate() {
            driver.add_case(case, creator).await.unwrap_or_else(|answer| panic!("{}", answer.summary()));
        }
        driver
    }

    /// The administrator founds the team, so that no step removes its last administrator.
    async fn add_case(&mut self, case: usize, creator: usize) -> Outcome {
        let (founder, name) = (&self.secrets[ADMINISTRATOR], format!("team{case}"));
        let team = self.call(founder, Method::POST, "/v1/teams", json!({"name": name})).await?.text("/id");
        let member = format!("/v1/teams/{team}/members/{}", self.users[creator]);
        self.call(founder, Method::PUT, &member, json!({"role": "member"})).await?;
        let body = json!({"team": team, "name": Marker(Part::CaseName, case).to_string()});
        self.cases.push(self.call(&self.secrets[creator], Method::POST, "/v1/cases", body).await?.text("/id"));
        self.teams.push(team);
        Ok(())
    }

    async fn call(&self, secret: &Secret, method: Method, path: &str, body: Value) -> Outcome<Answer> {
        let request = self.http.request(method, path, secret);
        accepted(self.http.send(if body.is_null() { request } else { request.json(&body) }).await)
    }

    async fn delete_as_one_of_many(&mut self, secret: &Secret, file: usize) -> Outcome {
        let answer = self
            .call(secret, Method::POST, "/v1/deletions?for_good=true", json!({"materials": [self.files[file]]}))
            .await?;
        let status = answer.json()[0]["problem"]["status"].as_u64().unwrap_or(200);
        accepted(Answer { status: status as u16, ..answer })?;
        self.rights_changed_at = Instant::now();
        Ok(())
    }

    /// A request of the operator, which must succeed.
    pub async fn operate(&self, method: Method, path: &str, body: Value) -> Answer {
        self.call(&self.operator, method, path, body).await.unwrap_or_else(|answer| panic!("{}", answer.summary()))
    }

    pub async fn look_up(&self, path: &str) -> Answer {
        self.operate(Method::GET, path, Value::Null).await
    }

    /// A fixed time, because it is the promise under test.
    pub async fn wait_until_nodes_obey(&self) {
        sleep_until(self.rights_changed_at + NODE_DELAY).await;
    }

    pub async fn perform(&mut self, world: &World, step: &Step) -> Outcome {
        let secret = &self.secrets[step.credential].clone();
        let person = world.credentials[step.credential].person;
        let material = |file: usize, rest: &str| format!("/v1/materials/{}{rest}", self.files[file]);
        let settings = |space, body| (Method::PATCH, format!("/v1/spaces/{}", space_name(space)), body);
        let account = |user: usize| format!("/v1/users/{}", self.users[user]);
        let share = |share: usize| self.secrets[share].share_id().unwrap();
        let member = |member| match member {
            Member::User(user) => format!("user:{}", self.users[user]),
            Member::Team(team) => format!("team:{}", self.teams[team]),
        };
        let (method, path, body) = match step.action {
            Action::Upload(kind, place, protocol) => return self.upload(person, secret, kind, place, protocol).await,
            Action::FinishUpload(file) => return self.finish_upload(secret, file, world.files[file].kind).await,
            Action::Submit { ref inputs, to, how } => return self.submit(world, secret, inputs, to, how).await,
            Action::Execute(run) => return self.execute(run, world.runs[run].how).await,
            Action::LogIn(person) => return self.log_in(person).await,
            Action::Grant(scope) => return self.grant(world, person, secret, scope).await,
            Action::Annotate(file) => {
                let feature = json!({
                    "type": "Feature",
                    "geometry": {"type": "Point", "coordinates": [1, 1]},
                    "properties": {"name": Marker(Part::Annotation, file).to_string()},
                });
                if file % 2 == 0 {
                    (Method::POST, material(file, "/annotations/import"), feature)
                } else {
                    (
                        Method::POST,
                        material(file, "/annotations"),
                        json!({"changes": [{"id": "a", "feature": feature}]}),
                    )
                }
            }
            Action::Rename(file) => {
                let name = format!("new-{}", marked_files::name(file, world.files[file].kind));
                (Method::PATCH, material(file, ""), json!({"name": name}))
            }
            Action::Move(file, to) => {
                let case = if let Place::Case(case) = to { Some(&self.cases[case]) } else { None };
                (Method::PUT, material(file, "/case"), json!({"case": case}))
            }
            Action::Trash(file) => (Method::POST, material(file, "/trash"), Value::Null),
            Action::Restore(file) => (Method::POST, material(file, "/restore"), Value::Null),
            Action::Delete(file) if file % 2 == 1 => return self.delete_as_one_of_many(secret, file).await,
            Action::Delete(file) => (Method::DELETE, material(file, "?for_good=true"), Value::Null),
            Action::Hold(file, held) => {
                (Method::PATCH, material(file, "/hold"), json!({"legal_hold": held.then_some("A claim")}))
            }
            Action::SetSpaceRole(space, who, role) => settings(space, json!({"members": {member(who): role}})),
            Action::SetVisibility(space, visibility) => settings(space, json!({"visibility": visibility})),
            Action::SetPolicy(space, hide) => settings(space, json!({"hide": hide})),
            Action::HideFrom(space, who, hide) => settings(space, json!({"hide_from": {member(who): hide}})),
            Action::SetTeamRole { team, user, role } => {
                let path = format!("/v1/teams/{}/members/{}", self.teams[team], self.users[user]);
                match role {
                    Some(role) => (Method::PUT, path, json!({"role": role})),
                    None => (Method::DELETE, path, Value::Null),
                }
            }
            Action::LogOut => (Method::POST, "/v1/logout".to_owned(), Value::Null),
            Action::RevokeToken(token) => {
                (Method::POST, "/v1/tokens/revoke".to_owned(), json!({"token": self.secrets[token].token()}))
            }
            Action::Unshare(it) => (Method::DELETE, format!("/v1/shares/{}", share(it)), Value::Null),
            Action::EndGrant(it) => (Method::DELETE, format!("/v1/grants/{}", share(it)), Value::Null),
            Action::Disable(user) => (Method::PATCH, account(user), json!({"disabled": true})),
            Action::Enable(user) => (Method::PATCH, account(user), json!({"disabled": false})),
            Action::ReplacePassword(user) => (Method::PATCH, account(user), json!({"password": PASSWORD})),
            Action::RemoveAccount(user) => (Method::DELETE, account(user), Value::Null),
        };
        self.call(secret, method, &path, body).await?;
        self.rights_changed_at = Instant::now();
        Ok(())
    }
}
