//! `microtome cluster setup`, as docs/reference/install.md describes it.

use super::{manual_commands::Page, test_servers::TestServers};
use crate::support::slides;
use std::{fs, thread, time::Instant};

/// Fetches a tile of the only material through the coordinator.
pub fn assert_serves_tile(server: &super::test_servers::Server) {
    let id = server.json("microtome ls")[0]["id"].as_str().unwrap().to_owned();
    let token = "$(sudo microtome cluster token --config /etc/microtome/cluster.toml)";
    let url = format!("https://{}/tiles/{id}/0/0_0.jpg", server.address());
    server.run(&format!("curl -fsSL --cacert /etc/microtome/cluster-ca.pem -o tile \"{url}?token={token}\""));
    assert!(fs::read(server.home.join("tile")).unwrap().starts_with(&[0xff, 0xd8]), "a JPEG");
}

#[test]
fn three_servers_take_five_commands() {
    let (site, page) = (TestServers::new(3), Page::read("../guide/servers.md"));
    let reference = Page::read("install.md");
    assert_eq!(page.blocks("sh"), reference.blocks("sh")[..4]);
    let first = &site.servers[0];
    fs::write(first.home.join("slide.svs"), slides::generate(&first.home, 700, 500).1).unwrap();
    let start = Instant::now();
    site.servers.iter().for_each(|server| drop(page.run(0, server)));

    let printed = first.run_in_terminal(&page.commands(1), "\ny\n");
    assert!(printed.contains("Encryption must come before setup"), "{printed}");
    assert!(printed.contains("if this is the first server"), "{printed}");
    site.share_password(printed.split_once("admin, password ").unwrap().1.lines().next().unwrap().trim());
    page.set_join(&printed);
    site.servers[1..].iter().for_each(|server| drop(page.run(2, server)));
    page.run(3, first);
    assert_serves_tile(first);
    eprintln!("three servers, from installing the package to the first tile: {:.1?}", start.elapsed());

    assert_eq!([1, 2, 2, 3].map(|nth| page.commands(nth).lines().count()).iter().sum::<usize>(), 5);
    first.assert_healthy(3, 3, &[]);
    assert!(reference.run(5, first).contains("gave the cluster's secret to a server"));
    for server in &site.servers {
        let modes = server.run("stat -c %a /etc/microtome/secrets/cluster /etc/microtome/cluster.toml");
        assert_eq!(modes, "600\n640\n");
    }
}

/// As with Ansible.
#[test]
fn servers_join_at_the_same_time_and_repeating_setup_changes_nothing() {
    let (site, page) = (TestServers::installed(4), Page::read("install.md"));
    let [first, second, third, fourth] = &site.servers[..] else { panic!() };
    assert!(first.fail("sudo microtome cluster setup").contains("pass --first"));
    let created: serde_json::Value = serde_json::from_str(&page.run(4, first)).unwrap();
    let join = format!("echo {} | sudo microtome cluster setup --join -", created["join"]);
    thread::scope(|scope| {
        for server in [second, third] {
            scope.spawn(|| assert_eq!(server.json(&join)["changed"], true));
        }
    });
    assert!(fourth.json(&join)["coordinator"].is_null(), "three coordinators are enough");
    let secret = first.run("cat /etc/microtome/secrets/cluster");
    fourth.fail(&format!("grep -r {} /etc/microtome /var/lib/microtome", secret.trim()));
    assert!(fourth.fail("sudo microtome cluster setup --invite").contains("on a server with a coordinator"));
    fourth.run("microtome cluster check /etc/microtome/cluster.toml");

    for server in &site.servers {
        let before = server.run("cat /etc/microtome/cluster.toml");
        assert_eq!(server.json(&join)["changed"], false);
        assert_eq!(server.run("cat /etc/microtome/cluster.toml"), before);
    }
    assert_eq!(first.json("sudo microtome cluster setup --first")["changed"], false);
    assert!(first.fail("microtome cluster setup --address elsewhere").contains("set up with another address"));
    site.share_password(&first.run(&format!("cat {}", created["password_file"])));
    first.log_in();
    first.assert_healthy(3, 4, &[]);
}
