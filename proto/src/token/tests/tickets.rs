//! What each scope gives, when a ticket ends, and what older servers make of one.

use super::*;
use crate::Timestamp;
use Right::{Label, Original, Pixels, Results, Upload};
use http::Method;
use jsonwebtoken::dangerous::insecure_decode_claims;

fn ticket(scope: &[Right], user: Option<&str>) -> Ticket {
    let scope = scope.iter().copied().collect();
    Ticket { id: "t-1".to_owned(), material: "m-1".parse().unwrap(), scope, user: user.map(str::to_owned) }
}

fn claims_of(ticket: &Ticket) -> Claims {
    Claims { ticket: Some(ticket.clone()), ..Claims::new("backend", Role::Ticket, NOW, 2) }
}

fn check(ticket: &Ticket, now_s: u64) -> Result<Bearer, TokenError> {
    let signer = Signer::from_secret(SECRET).unwrap();
    KeyRing::new(vec![signer.key()], []).check(&signer.sign(&claims_of(ticket)).unwrap(), now_s)
}

/// Returns the rights that allow a request, each by itself.
fn rights_that_give(request: &str) -> Vec<Right> {
    let (method, path) = request.split_once(' ').unwrap();
    let method: Method = method.parse().unwrap();
    let gives = |right: &Right| check(&ticket(&[*right], None), NOW).unwrap().may(&method, path).is_ok();
    [Upload, Pixels, Label, Original, Results].into_iter().filter(gives).collect()
}

#[test]
fn each_right_gives_its_own_paths() {
    let rows: [(&[Right], &[&str]); 8] = [
        (&[Pixels], &["/tiles/m-1/0/0_0.jpg", "/dzi/m-1.dzi", "/iiif/3/m-1/info.json", "/regions/m-1", "~/icc"]),
        (&[Pixels, Label], &["~/slide"]),
        (&[Label], &["~/associated/label", "~/associated/thumbnail", "~/previews/overview", "~/annotations/export"]),
        (&[Label, Original], &["~", "~/"]),
        (&[Original], &["~/file", "~/file/", "~/files", "~/files/a/Index.dat", "~/files.zip", "~/dicom/1.2.3"]),
        (&[Results], &["~/analyses", "/v1/runs/run-1", "/v1/runs/run-1/outputs", "/v1/materials/m-2/file"]),
        (&[], &["~/%66ile", "/v1/materials/m%2D1/file", "/v1/materials/m-2/analyses", "~/notes", "~/intake"]),
        (&[], &["/v1/runs", "/v1/runs/run-1/provenance", "/v1/uploads/m-1", "/v1/spaces/lab/files/a"]),
    ];
    for (expected, paths) in rows {
        for path in paths.iter().map(|path| path.replace('~', "/v1/materials/m-1")) {
            assert_eq!(rights_that_give(&format!("GET {path}")), expected, "{path}");
            assert_eq!(rights_that_give(&format!("PUT {path}")), [], "{path}");
        }
    }
    for method in ["HEAD", "PATCH", "POST", "DELETE"] {
        assert_eq!(rights_that_give(&format!("{method} /v1/uploads/m-1")), [Upload]);
        assert_eq!(rights_that_give(&format!("{method} /v1/uploads/m-2")), []);
        assert_eq!(rights_that_give(&format!("{method} /v1/uploads")), []);
    }
}

#[test]
fn only_a_coordinator_knows_what_is_a_result() {
    let bearer = check(&ticket(&[Results], None), NOW).unwrap();
    assert_eq!(bearer.may(&Method::GET, "/tiles/m-2/0/0_0.jpg"), Ok(Allowed::DependsOnState));
}

#[test]
fn the_names_of_results_take_a_right_that_gives_the_name_of_their_input() {
    for path in ["/v1/materials/m-2", "/v1/materials/m-2/files.zip"] {
        let allows = |scope: &[Right]| check(&ticket(scope, None), NOW).unwrap().may(&Method::GET, path).is_ok();
        assert!(!allows(&[Pixels, Results]), "{path}");
        assert!(allows(&[Label, Results]) && allows(&[Original, Results]), "{path}");
    }
}

#[test]
fn a_ticket_ends_when_it_says() {
    let ticket = ticket(&[Pixels], None);
    assert!(check(&ticket, NOW + 1).is_ok());
    assert_eq!(check(&ticket, NOW + 2), Err(TokenError::TicketExpired(0)));
}

/// They read `material` from a token, and from the bearer with which a coordinator confirms one.
#[test]
fn older_servers_find_a_material_only_in_a_ticket_for_the_whole_file() {
    for (ticket, material) in [
        (ticket(&Right::WHOLE_FILE, None), json!("m-1")),
        (ticket(&[Pixels, Label, Original, Results], None), json!("m-1")),
        (ticket(&Right::WHOLE_FILE, Some("ada")), Value::Null),
        (ticket(&[Pixels, Label, Results], None), Value::Null),
        (ticket(&[Upload], None), Value::Null),
    ] {
        let bearer = check(&ticket, NOW).unwrap();
        assert_eq!(bearer.ticket.as_ref(), Some(&ticket));
        assert_eq!(json!(claims_of(&ticket))["material"], material);
        assert_eq!(json!(bearer)["material"], material);
        assert_eq!(serde_json::from_value::<Bearer>(json!(bearer)).unwrap(), bearer);
    }
}

fn maker(ends_at_ms: i64) -> Grantor {
    let token = Some(blake3::hash(b"a token").to_string());
    let parent = Parent { token, ends_at: Some(Timestamp::from_millis(ends_at_ms)), ..Parent::default() };
    Grantor { parent, ..Grantor::default() }
}

#[test]
fn a_ticket_gives_back_its_maker_in_a_spelling_that_its_readers_know() {
    let signer = Signer::from_secret(SECRET).unwrap();
    for by in [maker(NOW.cast_signed() * 1000), maker(1_234), Grantor::default()] {
        let narrow = signer.sign_grant(&claims_of(&ticket(&[Pixels], Some("ada"))), &by).unwrap();
        assert_eq!(Grantor::of_verified(&narrow).as_ref(), Some(&by));
        let whole = signer.sign_grant(&claims_of(&ticket(&Right::WHOLE_FILE, None)), &by).unwrap();
        assert_eq!(Grantor::of_verified(&whole).as_ref(), Some(&by));
        // Older servers would miss the maker's end and revocation in the short spelling.
        assert_eq!(insecure_decode_claims::<Value>(&whole).unwrap()["by"], json!(by));
    }
}

/// The time of a tile grows with the length of its address.
#[test]
fn a_ticket_for_pixels_is_no_longer_than_the_token_that_it_replaces() {
    const LEN_IN_0_9_0: usize = 462;
    let material = "m-01mb9t9srr8sm08refpzrb2b4r".parse().unwrap();
    let ticket = Ticket { id: "t-Zk3vQ0m9cXr1".to_owned(), material, ..ticket(&[Pixels], Some("ada")) };
    let claims = Claims { sub: "administrator".to_owned(), ..claims_of(&ticket) };
    let signer = Signer::derived_from(SECRET).unwrap();
    let token = signer.sign_grant(&claims, &maker(NOW.cast_signed() * 1000)).unwrap();
    assert!(token.len() <= LEN_IN_0_9_0, "{}", token.len());
    assert_eq!(KeyRing::new(vec![signer.key()], []).check(&token, NOW).unwrap().ticket, Some(ticket));
}

#[test]
fn another_programs_own_claims_leave_its_ticket_as_it_is() {
    for claims in [
        json!({ "material": "m-1", "scope": "openid", "user": "ada", "jti": 7 }),
        json!({ "material": "m-1", "file": "a.svs" }),
    ] {
        let read = Ticket::of_claims(claims.as_object().unwrap());
        assert_eq!(read, Ok(Ticket::for_whole_file("m-1".parse().unwrap())));
    }
}

#[test]
fn a_bearer_from_an_older_coordinator_is_understood() {
    let validity = json!({ "from_s": 0, "until_s": 1 });
    let read = |role: &str, material: Value| {
        let bearer = json!({ "name": "", "role": role, "material": material, "validity": validity });
        serde_json::from_value::<Bearer>(bearer).unwrap().ticket
    };
    assert_eq!(read("viewer", json!("m-1")), Some(Ticket::for_whole_file("m-1".parse().unwrap())));
    assert_eq!(read("administrator", Value::Null), None);
}
