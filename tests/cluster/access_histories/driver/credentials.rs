//! Obtains tokens, tickets, links and key pairs.

use super::{Driver, Outcome, PASSWORD, SECRET, space_name};
use crate::cluster::access_histories::{
    http::{Secret, until_available},
    model::Verdict,
    world::*,
};
use microtome_proto::token::{Claims, Role, Signer, now_s};
use reqwest::Method;
use serde_json::{Value, json};

impl Driver {
    pub(super) async fn add_person(&mut self, person: usize) {
        if person <= SERVICE {
            let user = json!({
                "name": PEOPLE[person],
                "password": (person != SERVICE).then_some(PASSWORD),
                "service": person == SERVICE,
                "administrator": person == ADMINISTRATOR,
            });
            self.users.push(self.operate(Method::POST, "/v1/users", user).await.text("/id"));
        }
        self.log_in(person).await.unwrap_or_else(|answer| panic!("{}", answer.summary()));
    }

    pub(super) async fn log_in(&mut self, person: usize) -> Outcome {
        let secret = match person {
            ANONYMOUS => Secret::None,
            VISITOR | SCANNER => {
                let role = if person == VISITOR { Role::Member } else { Role::Uploader };
                let mut claims = Claims::new(PEOPLE[person], role, now_s(), self.unique_lifetime_s(86_400));
                claims.space = Some(space_name(TOKEN_SPACE));
                Secret::Token(Signer::from_secret(SECRET).unwrap().sign(&claims).unwrap())
            }
            SERVICE => {
                let (path, body) = (
                    format!("/v1/users/{}/tokens", self.users[person]),
                    json!({"label": "test", "expires_in_s": 86_400}),
                );
                Secret::Token(self.operate(Method::POST, &path, body).await.text("/access_token"))
            }
            _ => {
                let login = json!({"name": PEOPLE[person], "password": PASSWORD});
                Secret::Token(self.call(&Secret::None, Method::POST, "/v1/login", login).await?.text("/access_token"))
            }
        };
        self.secrets.push(secret);
        Ok(())
    }

    /// Two tokens with the same claims would be one credential.
    fn unique_lifetime_s(&self, at_most: u64) -> u64 {
        at_most - self.secrets.len() as u64
    }

    pub(super) async fn grant(&mut self, world: &World, person: usize, parent: &Secret, scope: Scope) -> Outcome {
        let space = |space| Target::Place(Place::Space(space));
        let secret = match scope {
            Scope::Person => unreachable!("people log in"),
            Scope::UploadTicket(_) => unreachable!("an upload's address has it"),
            Scope::Ticket(file, right) => self.ticket(parent, file, json!({"scope": [right], "user": "guest"})).await?,
            // For a mere reader, this is the default.
            Scope::OwnTicket(file)
                if world.may_grant(person, Scope::Ticket(file, Right::Pixels)) == Verdict::Refuse =>
            {
                self.ticket(parent, file, json!({})).await?
            }
            Scope::OwnTicket(file) => self.ticket(parent, file, json!({"scope": ["pixels", "label"]})).await?,
            Scope::Redirect(file) => self.redirect_token(parent, file).await?,
            Scope::Link(target, hide, annotations) => {
                self.share(parent, Some(target), link_terms(hide, annotations)).await?
            }
            Scope::Consultation(case, hide, may_do_all) => self.consult(parent, case, hide, may_do_all).await?,
            Scope::ReadKey(own, hide) => {
                self.share(parent, own.map(space), json!({"s3": "read", "hide": hide})).await?
            }
            Scope::WriteKey(own) => self.share(parent, Some(space(own)), json!({"s3": "write"})).await?,
        };
        self.secrets.push(secret);
        Ok(())
    }

    async fn consult(&self, parent: &Secret, case: usize, hide: Hide, may_do_all: bool) -> Outcome<Secret> {
        let body = json!({"expires_in_s": 3600, "hide": hide, "downloads": may_do_all, "annotates": may_do_all});
        let created =
            self.call(parent, Method::POST, &format!("/v1/cases/{}/consultations", self.cases[case]), body).await?;
        let link = json!({"link": created.text("/path").trim_start_matches("/consult#")});
        let unlocked = self.call(&Secret::None, Method::POST, "/v1/consultation/unlock", link).await?;
        Ok(Secret::Link { id: created.text("/id"), token: unlocked.text("/key") })
    }

    async fn ticket(&self, parent: &Secret, file: usize, mut body: Value) -> Outcome<Secret> {
        let path = format!("/v1/materials/{}/tokens", self.files[file]);
        body["expires_in_s"] = json!(900);
        Ok(Secret::Token(self.call(parent, Method::POST, &path, body).await?.text("/token")))
    }

    async fn redirect_token(&self, parent: &Secret, file: usize) -> Outcome<Secret> {
        let request = self.http.request(Method::GET, &format!("/v1/materials/{}/file", self.files[file]), parent);
        let request = request.header("microtome-addresses", "direct").build().unwrap();
        let answer = until_available(|| self.http.send_once(&request)).await;
        answer.ticket().ok_or_else(|| Box::new(answer))
    }

    async fn share(&self, parent: &Secret, target: Option<Target>, mut body: Value) -> Outcome<Secret> {
        body["target"] = match target {
            Some(Target::Place(Place::Space(space))) => json!({"space": space_name(space)}),
            Some(Target::Place(Place::Case(case))) => json!({"case": self.cases[case]}),
            Some(Target::Place(Place::Own(_))) => unreachable!("own files are shared one by one"),
            Some(Target::File(file)) => json!({"material": self.files[file]}),
            None => json!("all_spaces"),
        };
        body["expires_in_s"] = json!(3600);
        let is_key_pair = body.get("s3").is_some();
        let share = self.call(parent, Method::POST, "/v1/shares", body).await?;
        let id = share.text("/id");
        if is_key_pair {
            return Ok(Secret::KeyPair { id, key: share.text("/secret_key") });
        }
        Ok(Secret::Link { id, token: share.text("/path").split('/').nth(2).unwrap().to_owned() })
    }
}

/// Only what differs from the defaults.
fn link_terms(hide: Hide, annotations: bool) -> Value {
    let mut terms = json!({});
    if hide != Hide::Identifiers {
        terms["hide"] = json!(hide);
    }
    if annotations {
        terms["annotations"] = json!(true);
    }
    terms
}
