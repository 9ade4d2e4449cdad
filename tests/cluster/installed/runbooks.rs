//! Causes each event of docs/reference/events, and runs all commands of its page.

use super::{
    manual_commands::Page,
    test_servers::{Server, TestServers, until},
};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd};
use std::fs;

const LEN: usize = 100_000;

#[test]
fn a_disk_is_full() {
    let (mut site, page) = (TestServers::installed(3), Page::read("events/disk-full.md"));
    // The reserve takes 64 MiB.
    if !site.servers.iter_mut().all(|server| server.mount_small_disk(78 << 20)) {
        return;
    }
    site.form_cluster(2);
    let [first, _, new] = &site.servers[..] else { panic!() };
    let files: Vec<_> = (0..4).map(|seed| first.put(seed, 3 << 20)).collect();
    let refusal = first.fail("head -c 4M /dev/zero > large; microtome put large --json");
    assert!(refusal.contains("no_space"), "{refusal}");

    assert!(page.run(0, first).contains("slides-2"));
    page.set("m-0123456789", &files[0].id);
    page.run(1, first);
    // Until its next heartbeat a node looks fuller than the other, and would give up both replicas.
    until("both nodes report the freed space", || {
        let nodes = first.json("microtome nodes ls");
        nodes.as_array().unwrap().iter().all(|node| node["report"]["disk_free"].as_u64() > Some(66 << 20))
    });
    page.set_join(&page.run(2, first));
    page.run(3, new);
    page.run(4, first);
    until("the replicas are spread evenly", || {
        first.json("microtome nodes ls").as_array().unwrap().iter().all(|node| node["replicas"] == 2)
    });
    first.assert_healthy(3, 3, &[&files[1], &files[2], &files[3], &first.put(4, 4 << 20)]);
    page.assert_all_were_run();
}

#[test]
fn a_server_is_dead() {
    let (mut site, page) = (TestServers::with_cluster(3, 3), Page::read("events/server-dead.md"));
    let file = site.servers[0].put(1, LEN);
    site.servers[1].run("systemctl stop microtome-node microtome-coordinator");
    until("the node is missed", || {
        let printed = page.run(0, &site.servers[0]);
        let is_missed = |line: &str| line.contains(" unreachable ") || line.contains(" down ");
        printed.lines().any(|line| line.contains("n-2") && is_missed(line))
    });
    page.run(1, &site.servers[1]);
    site.servers[0].assert_healthy(3, 3, &[&file]);

    page.set("4821", site.servers[1].coordinator_id());
    site.destroy(1);
    site.replace(1);
    let [first, second, third] = &site.servers[..] else { panic!() };
    page.set_join(&first.run("sudo microtome cluster setup --invite"));
    assert!(second.fail(&page.commands(3)).contains("'microtome coordinators rm"), "it must be removed first");
    page.set_join(&page.run(2, first));
    page.run(3, second);
    first.assert_healthy(3, 3, &[&file]);

    // The first server lists no other coordinator, so it could create a second cluster.
    first.run("systemctl stop microtome-coordinator; rm -r /var/lib/microtome/coordinator/*");
    for command in ["microtome coordinators serve --config /etc/microtome/cluster.toml", "sudo microtome cluster setup"]
    {
        assert!(first.fail(command).contains("this data folder is empty"));
    }
    third.log_in();
    page.set_join(&third.run("microtome coordinators rm 1; sudo microtome cluster setup --invite"));
    page.run(4, first);
    first.assert_healthy(3, 3, &[&file]);
    page.assert_all_were_run();
}

#[test]
fn the_majority_is_lost() {
    let (mut site, page) = (TestServers::with_cluster(3, 3), Page::read("events/majority-lost.md"));
    site.servers[2].log_in();
    let file = site.servers[2].put(1, LEN);
    until("all coordinators have the whole log", || {
        let cluster = site.servers[2].json("microtome cluster show");
        cluster["coordinators"].as_array().unwrap().iter().all(|one| one["leader"] == true || one["lag"] == 0)
    });
    // The node learns of the last coordinator from the response to a heartbeat. A further heartbeat shows that it has.
    let last_heartbeat = || site.servers[2].json("microtome nodes ls")[1]["seen_at"].as_str().map(str::to_owned);
    for _ in 0..2 {
        let before = last_heartbeat();
        until("a heartbeat of the second node", || last_heartbeat() != before);
    }
    site.destroy(0);
    let [_, second, survivor] = &site.servers[..] else { panic!() };
    second.run("systemctl stop microtome-coordinator");
    let is_ready = format!("curl -fsS http://{}/readyz", survivor.address());
    until("the survivor has no leader", || !survivor.try_run(&is_ready).status.success());

    let replacing = Page::read("events/server-dead.md");
    page.run(0, survivor);
    page.run(1, survivor);
    until("the nodes have reported their files", || survivor.try_run(&page.commands(2)).status.success());
    replacing.set_join(&survivor.run("sudo microtome cluster setup --invite"));
    replacing.run(4, second);
    survivor.assert_healthy(2, 2, &[&file, &survivor.put(2, LEN)]);
    page.assert_all_were_run();
}

#[test]
fn a_backup_is_restored() {
    let (site, page) = (TestServers::with_cluster(2, 2), Page::read("events/restore.md"));
    let [first, second] = &site.servers[..] else { panic!() };
    let before = first.put(1, LEN);
    second.run("systemctl start microtome-backup");
    let name = second.run("basename /var/backups/microtome/*.backup");
    page.set("Monday.backup", name.trim());
    let after = first.put(2, LEN);

    assert!(page.run(0, second).contains("materials"));
    site.servers.iter().for_each(|server| drop(page.run(1, server)));
    page.set_join(&page.run(2, second));
    page.run(3, first);
    until("the nodes have reported their files", || {
        String::from_utf8_lossy(&second.try_run(&page.commands(4)).stdout).contains(&after.id)
    });
    page.run(5, second);
    second.assert_healthy(2, 2, &[&before, &after]);
    page.assert_all_were_run();
}

#[test]
fn servers_are_upgraded_one_at_a_time() {
    let (site, page) = (TestServers::with_cluster(3, 3), Page::read("events/upgrade.md"));
    let first = &site.servers[0];
    let file = first.put(1, LEN);
    page.run(0, first);
    for server in &site.servers {
        server.log_in();
        server.download_upgrade();
        page.run(1, server);
        assert!(server.run("journalctl --unit 'microtome-*'").contains("stopping"), "the services have restarted");
    }
    assert!(!page.run(2, first).contains("disabled"));
    first.assert_healthy(3, 3, &[&file]);
    page.assert_all_were_run();
}

/// Puts a certificate that lasts until `year` into the home folder.
/// On loopback, the `sharer` uses the same files.
fn issue(issuer: &CertifiedIssuer<'_, KeyPair>, server: &Server, sharer: &Server, year: i32) {
    let hosts = [server, sharer].map(|server| server.address().split(':').next().unwrap().to_owned());
    let mut certificate = CertificateParams::new(hosts).unwrap();
    certificate.not_after = date_time_ymd(year, 1, 1);
    let key = KeyPair::generate().unwrap();
    fs::write(server.home.join("server.pem"), certificate.signed_by(&key, issuer).unwrap().pem()).unwrap();
    fs::write(server.home.join("server-key.pem"), key.serialize_pem()).unwrap();
    fs::write(server.home.join("ca.pem"), issuer.pem()).unwrap();
}

#[test]
fn certificates_are_installed_and_renewed() {
    let (site, page) = (TestServers::with_cluster(3, 2), Page::read("events/certificate.md"));
    let [first, second, new] = &site.servers[..] else { panic!() };
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, "Hospital");
    let issuer = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
    site.servers.iter().for_each(|server| issue(&issuer, server, new, 2100));
    for server in [first, second] {
        page.run(0, server);
    }
    for settings in page.blocks("toml") {
        for server in [first, second] {
            server.run(&format!("cat >> /etc/microtome/cluster.toml <<'END'\n{settings}END"));
            page.run(1, server);
        }
    }

    let join = first.run("sudo microtome cluster setup --invite");
    // On loopback, the new server inherits the paths of the first one's files.
    first.run("rm /etc/microtome/server-key.pem");
    assert!(new.fail(&join).contains("Copy the files that it names"));
    assert_eq!(new.run("ls /etc/microtome/secrets"), "");
    page.run(0, first);
    page.run(0, new);
    new.run(&join);

    page.set("slides-1:7400", first.address());
    assert!(page.run(2, first).contains("2100 GMT"));
    issue(&issuer, first, new, 2101);
    page.run(0, first);
    until("the new certificate is in use", || page.run(2, first).contains("2101 GMT"));
    first.assert_healthy(3, 3, &[&first.put(1, LEN)]);
    page.assert_all_were_run();
}

#[test]
fn servers_move_to_other_hardware() {
    let (mut site, page) = (TestServers::with_cluster(3, 2), Page::read("events/new-hardware.md"));
    let [first, old, new] = &site.servers[..] else { panic!() };
    let file = first.put(1, LEN);
    page.set_join(&page.run(0, first));
    page.run(1, new);
    page.set("4821", old.coordinator_id());
    page.run(2, new);
    page.run(3, old);
    new.assert_healthy(2, 2, &[&file]);

    // With two servers, the page says to do so.
    page.set("8h --wait", "8h --force");
    page.run(4, first);
    site.destroy(0);
    site.replace(0);
    page.run(5, &site.servers[0]);
    site.servers[0].assert_healthy(2, 2, &[&file]);
    page.assert_all_were_run();
}
