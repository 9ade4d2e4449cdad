//! A ticket passes on one right to one file. `docs/reference/tickets.md` has the rules.

use super::{Role, TICKET_S_MAX, TokenError, role_mapping::is_name};
use crate::{Code, MaterialId, Problem, Timestamp, limits::NAME_LEN_MAX, material::deserialize_present};
use jsonwebtoken::dangerous::insecure_decode_claims;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer, de::Error as _};
use serde_json::{Map, Value};
use std::{collections::BTreeSet, fmt, str::FromStr};

/// What a ticket can give.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "TicketRight")]
pub enum Right {
    /// Writing the file's upload. Only the creation of an upload makes such a ticket.
    #[schemars(skip)]
    Upload,
    /// The tissue, as tiles and regions.
    Pixels,
    /// The label, the overview photograph and the properties, and the file's name, metadata and annotations.
    Label,
    /// The file's own bytes, with all that is in them.
    Original,
    /// The results of runs whose one input is this file.
    Results,
}

impl Right {
    /// All of the file itself.
    pub const WHOLE_FILE: [Self; 3] = [Self::Pixels, Self::Label, Self::Original];

    /// What a ticket gives if its maker names no scope. An application's user gets nothing that names the patient.
    pub fn default_scope(is_for_user: bool) -> Vec<Self> {
        if is_for_user { vec![Self::Pixels] } else { Self::WHOLE_FILE.into() }
    }

    const fn as_str(self) -> &'static str {
        match self {
            Self::Upload => "upload",
            Self::Pixels => "pixels",
            Self::Label => "label",
            Self::Original => "original",
            Self::Results => "results",
        }
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Right {
    type Err = &'static str;

    /// Parses the rights that can be asked for.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut reading = Self::WHOLE_FILE.into_iter().chain([Self::Results]);
        reading.find(|right| right.as_str() == text).ok_or("expected pixels, label, original or results")
    }
}

/// What a ticket passes on, and to whom. Each field is a claim of the token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    /// Tells it from all others. One that another program has signed may lack it.
    #[serde(default, rename = "jti")]
    pub id: String,
    /// The file.
    #[serde(rename = "file")]
    pub material: MaterialId,
    /// What it gives.
    pub scope: BTreeSet<Right>,
    /// The name of the application's user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

impl Ticket {
    /// A ticket for all of a file, without an id.
    pub fn for_whole_file(material: MaterialId) -> Self {
        Self { id: String::new(), material, scope: Right::WHOLE_FILE.into(), user: None }
    }

    /// Whether a token says that it is a ticket. It is not verified, so this must give no rights.
    pub fn is_claimed_by(token: &str) -> bool {
        let Ok(claims) = insecure_decode_claims::<Map<String, Value>>(token) else { return false };
        let role = claims.get("role").and_then(|role| Role::deserialize(role).ok());
        role == Some(Role::Ticket) && Self::of_claims(&claims).is_ok()
    }

    /// Whether its scope has a right.
    pub fn gives(&self, right: Right) -> bool {
        self.scope.contains(&right)
    }

    /// Whether it gives the file's name, after which the file's results are named too.
    pub fn gives_name(&self) -> bool {
        self.gives(Right::Label) || self.gives(Right::Original)
    }

    /// Whether servers before protocol 11 may honour it. They give all of the file, and record no user.
    pub fn suits_older_servers(&self) -> bool {
        self.user.is_none() && Right::WHOLE_FILE.into_iter().all(|right| self.gives(right))
    }

    /// Checks the name of an application's user.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn check_user(user: &str) -> Result<(), Problem> {
        if is_name(user) {
            return Ok(());
        }
        let detail = format!("'user' must have 1 to {NAME_LEN_MAX} bytes, and no control characters");
        Err(Problem::new(Code::BadRequest, detail))
    }

    pub(super) fn of_claims(claims: &Map<String, Value>) -> Result<Self, TokenError> {
        // Either name alone may be a claim of another program that signs tickets for whole files.
        if claims.contains_key("file") && claims.contains_key("scope") {
            return Self::deserialize(claims).map_err(|_| TokenError::NoRights("its ticket is invalid"));
        }
        let text = |name: &str| claims.get(name).and_then(Value::as_str);
        let material = text("material").ok_or(TokenError::NoRights("a ticket must name a material"))?;
        let material = material.parse().map_err(|_| TokenError::NoRights("its material id is invalid"))?;
        Ok(Self { id: text("jti").unwrap_or_default().to_owned(), ..Self::for_whole_file(material) })
    }
}

/// A ticket among the fields of a token or bearer. Servers before protocol 11 read only `material`, and refuse a ticket
/// without it. They so cannot take a narrow ticket, which says `file` instead, for a wide one.
///
/// A ticket is part of every tile's address, so one for just the whole file has nothing but `material` and its id.
pub(super) mod as_claims {
    use super::*;

    #[derive(Serialize)]
    #[serde(untagged)]
    enum Claims<'a> {
        NoTicket {},
        WholeFile {
            material: &'a MaterialId,
            jti: &'a str,
        },
        WholeFileAndMore {
            material: &'a MaterialId,
            #[serde(flatten)]
            ticket: &'a Ticket,
        },
        Narrow(&'a Ticket),
    }

    pub(in crate::token) fn serialize<S: Serializer>(ticket: &Option<Ticket>, to: S) -> Result<S::Ok, S::Error> {
        let claims = match ticket {
            None => Claims::NoTicket {},
            Some(ticket) if !ticket.suits_older_servers() => Claims::Narrow(ticket),
            Some(ticket) if ticket.scope.len() == Right::WHOLE_FILE.len() => {
                Claims::WholeFile { material: &ticket.material, jti: &ticket.id }
            }
            Some(ticket) => Claims::WholeFileAndMore { material: &ticket.material, ticket },
        };
        claims.serialize(to)
    }

    pub(in crate::token) fn deserialize<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<Ticket>, D::Error> {
        let claims = Map::deserialize(from)?;
        if ["file", "material"].into_iter().all(|name| claims.get(name).is_none_or(Value::is_null)) {
            return Ok(None);
        }
        Ticket::of_claims(&claims).map(Some).map_err(D::Error::custom)
    }
}

/// `POST /v1/materials/{id}/tokens`: a ticket that reads this material.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateToken {
    /// What it gives. Defaults to `pixels`. A request that has neither this field nor `user` gets `label` too, and for
    /// those who may make tickets for others also `original`.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1))]
    pub scope: Option<Option<Vec<Right>>>,
    /// The application's user whom it is for. The audit log shows this name beside the maker's. Only for service
    /// accounts, and for those who may share the material.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX))]
    pub user: Option<Option<String>>,
    /// Lifetime in seconds, 1 to 900. Defaults to 300.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = TICKET_S_MAX))]
    pub expires_in_s: Option<u64>,
}

/// A new ticket.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Ticket")]
pub struct IssuedTicket {
    /// The ticket, to be sent like any token.
    pub token: String,
    /// Tells it from all others. It is no secret.
    pub id: String,
    /// What it gives.
    pub scope: Vec<Right>,
    /// The application's user whom it is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// When it ends.
    pub expires_at: Timestamp,
}

impl IssuedTicket {
    /// Describes a ticket that was signed as `token`.
    pub fn new(token: String, ticket: Ticket, expires_at: Timestamp) -> Self {
        Self { token, id: ticket.id, scope: Vec::from_iter(ticket.scope), user: ticket.user, expires_at }
    }
}
