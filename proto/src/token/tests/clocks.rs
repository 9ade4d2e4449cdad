//! Servers whose clocks differ.

use super::*;

#[test]
fn only_server_tokens_tolerate_hours_of_clock_skew() {
    let signer = Signer::from_secret(SECRET).unwrap();
    let ring = KeyRing::new(vec![Key::from_secret(SECRET).unwrap()], []);
    let accepts =
        |role, issued_at| ring.check(&signer.sign(&Claims::new("x", role, issued_at, 300)).unwrap(), NOW).is_ok();
    for wrong in [NOW - 7_200, NOW - 420, NOW + 120, NOW + 7_200] {
        assert!(accepts(Role::Server, wrong), "{wrong}");
        assert!(!accepts(Role::Administrator, wrong), "{wrong}");
    }
    assert!(!accepts(Role::Server, NOW - SERVER_LEEWAY_S - 300));
}
