//! Tests that need a real Debian with systemd. `cargo xtask debian` runs them.

use super::{
    debian_machine,
    manual_commands::Page,
    setup::assert_serves_tile,
    test_servers::{Server, TestServers, until},
};
use crate::support::slides;
use std::{
    fs,
    time::{Duration, Instant},
};

const SERVICES: &str = "microtome-coordinator microtome-node";

fn write_slide(server: &Server) {
    fs::write(server.home.join("slide.svs"), slides::generate(&server.home, 4_000, 3_000).1).unwrap();
}

fn wait_for_tile(server: &Server) {
    until("the servers are back", || server.try_run("microtome nodes ls | grep ' up '").status.success());
    assert_serves_tile(server);
}

/// Runs the pipeline `probe` on a file of 1000 bytes.
fn output_of_probe(server: &Server) -> String {
    let input = server.json("head -c 1000 /dev/zero > upload; microtome put upload");
    server.run(&format!("timeout 60 microtome run probe {} --follow", input["id"]));
    let output = &server.json("microtome runs ls")[0]["outputs"][0]["material"];
    server.run(&format!("microtome get {output} -o -"))
}

#[test]
#[ignore = "needs 'cargo xtask debian'"]
fn the_package_is_installed_upgraded_and_removed_without_losing_data() {
    let (site, page) = (TestServers::new(1), Page::read("install.md"));
    let server = &site.servers[0];
    write_slide(server);
    let start = Instant::now();
    assert!(page.run(0, server).contains("microtome cluster setup"));
    site.form_cluster(1);
    server.run("microtome put slide.svs");
    assert_serves_tile(server);
    eprintln!("one server, from installing the package to the first tile: {:.1?}", start.elapsed());
    assert!(start.elapsed() < Duration::from_secs(120));

    let processes = format!("systemctl show --value --property MainPID {SERVICES}");
    let before = server.run(&processes);
    server.download_upgrade();
    server.install();
    assert!(server.run("dpkg-query --show microtome").trim().ends_with("-2"));
    assert!(server.run(&processes).split_whitespace().all(|pid| pid != "0" && !before.lines().any(|old| old == pid)));
    wait_for_tile(server);

    page.run(7, server);
    server.fail(&format!("systemctl is-active {SERVICES} microtome-backup.timer || command -v microtome"));
    server.install();
    server.run("systemctl is-active microtome-backup.timer");
    wait_for_tile(server);

    assert!(server.run("apt purge --yes microtome").contains("Keeping /var/lib/microtome"));
    assert_eq!(server.run("find /etc/systemd /usr -name '*microtome*'"), "");
    server.install();
    server.run("sudo microtome cluster setup");
    wait_for_tile(server);
}

#[test]
#[ignore = "needs 'cargo xtask debian'"]
fn the_archive_provides_the_same_services() {
    let (site, page) = (TestServers::new(1), Page::read("install.md"));
    let server = &site.servers[0];
    debian_machine::download(&server.home, ".tar.gz");
    page.run(8, server);
    site.form_cluster(1);
    write_slide(server);
    server.run("microtome put slide.svs; systemctl start microtome-backup; ls /var/backups/microtome/*day.backup");
    assert_serves_tile(server);
}

#[test]
#[ignore = "needs 'cargo xtask debian'"]
fn the_services_are_confined_and_pipelines_run_in_their_sandbox() {
    let site = TestServers::with_cluster(1, 1);
    let server = &site.servers[0];
    let node = server.run("systemctl show --value --property MainPID microtome-node");
    let status = server.run(&format!("cat /proc/{}/status", node.trim()));
    assert!(status.contains("NoNewPrivs:\t1") && status.contains("CapBnd:\t0000000000000000"), "{status}");
    let as_node = format!(
        "nsenter --mount --target {} setpriv --reuid microtome-node --regid microtome --clear-groups",
        node.trim()
    );
    assert!(server.fail(&format!("{as_node} cat /etc/microtome/secrets/cluster")).contains("Permission denied"));
    assert_eq!(server.run(&format!("stat -c %U /proc/{}", node.trim())), "microtome-node\n");
    assert!(server.fail(&format!("{as_node} ls /var/lib/microtome/coordinator")).contains("Permission denied"));
    assert_eq!(
        server.run(&format!(
            "{as_node} grep -rls $(cat /etc/microtome/secrets/cluster) /run/credentials /etc /var/lib/microtome || true"
        )),
        ""
    );
    server.run(&format!("install -d -o microtome-node /mnt/archive; {as_node} touch /mnt/archive/file"));

    let program =
        "id -un; hostname; cat /inputs/upload | wc -c; ls /etc/microtome /run/credentials 2>&1 | grep -c 'No such'";
    let manifest = format!(
        "name = 'probe'\nversion = '1.0.0'\ndescription = ''\nkind = 'process'\n\
         command = ['sh', '-c', \"({program}) > /outputs/seen\"]\n"
    );
    fs::create_dir(server.home.join("probe")).unwrap();
    fs::write(server.home.join("probe/pipeline.toml"), manifest).unwrap();
    server.run("microtome pipelines install probe");
    assert_eq!(output_of_probe(server), "nobody\npipeline\n1000\n2\n");
    // The node warns about each restriction that it cannot enforce, such as Landlock.
    let log = server.run("journalctl --unit microtome-node");
    assert!(!log.lines().any(|line| line.contains("WARN") && line.contains("program")), "{log}");
}

#[test]
#[ignore = "needs 'cargo xtask debian'"]
fn container_pipelines_run_once_the_unit_allows_it() {
    let (site, page) = (TestServers::with_cluster(1, 1), Page::read("install.md"));
    let server = &site.servers[0];
    page.run(6, server);
    server.run(
        r#"mkdir probe
        tar -chf root.tar /bin/sh $(ldd /bin/sh | grep -o '/[^ ]*')
        podman --root /var/tmp/images --storage-driver vfs import root.tar localhost/probe
        podman --root /var/tmp/images --storage-driver vfs save --format oci-archive --output probe/image.tar localhost/probe
        printf '%s\n' "name = 'probe'" "version = '1.0.0'" "description = ''" "kind = 'container'" "image = 'image.tar'" \
            "command = ['/bin/sh', '-c', 'echo /inputs/* > /outputs/seen']" > probe/pipeline.toml
        microtome pipelines install probe"#,
    );
    assert_eq!(output_of_probe(server), "/inputs/run.json /inputs/upload\n");
}

#[test]
#[ignore = "needs 'cargo xtask debian'"]
fn the_services_wait_for_the_disk_of_their_data_folder() {
    let site = TestServers::installed(1);
    let server = &site.servers[0];
    assert!(server.fail("microtome cluster setup --first --data-dir /home/data").contains("cannot write below /home"));
    server.run(
        "mkdir -p /disk /srv/slides; echo '/disk /srv/slides none bind,noauto' > /etc/fstab
         systemctl daemon-reload; systemctl start srv-slides.mount
         umask 077; microtome cluster setup --first --data-dir '/srv/slides/100% data' --port 7401
         systemctl start microtome-backup
         systemctl stop srv-slides.mount",
    );
    server.fail(&format!("systemctl is-active {SERVICES}"));
    server.run(&format!(
        "systemctl start {SERVICES}; test -e '/srv/slides/100% data/node/node.json'; microtome cluster setup"
    ));
}

#[test]
#[ignore = "needs 'cargo xtask debian'"]
fn a_user_without_privileges_follows_the_tutorial() {
    let site = TestServers::installed(1);
    let server = &site.servers[0];
    let mut steps = Page::read("tutorial.md").blocks("sh");
    // This stands for the first terminal.
    steps[0] = format!(
        "{} > printed 2>&1 &\ntrap \"kill $!\" EXIT\nuntil grep -qs Ctrl-C printed; do kill -0 $! || {{ cat printed; exit 1; }}; sleep 1; done\n",
        steps[0].trim()
    );
    fs::write(server.home.join("steps"), steps.concat()).unwrap();
    let printed = server.run(r#"useradd --create-home reader; su --login reader --command "set -e; $(cat steps)""#);
    assert!(printed.contains("the same file"), "{printed}");
    assert!(printed.lines().any(|line| line.contains("node-") && line.contains("down")), "{printed}");
}

#[test]
#[ignore = "needs 'cargo xtask debian'"]
fn a_user_without_privileges_serves_a_folder() {
    const STEPS: &str = r#"
        microtome serve /mnt/slides --no-browser > printed 2>&1 &
        trap "kill $!" EXIT
        timeout 60 sh -c 'until microtome ls --space slides | grep slide.svs; do sleep 1; done' > listed
        slide=$(grep -om1 'm-[a-z0-9]*' listed)
        curl -fsSL "http://127.0.0.1:7400/dzi/${slide}_files/12/0_0.jpg" -o tile.jpg
        od -An -tx1 -N3 tile.jpg
        curl -fsSL -H 'Accept: text/html' http://127.0.0.1:7400/
    "#;
    let site = TestServers::installed(1);
    let server = &site.servers[0];
    write_slide(server);
    server.run("install -D --mode 644 slide.svs /mnt/slides/slide.svs");
    fs::write(server.home.join("steps"), STEPS).unwrap();
    let printed = server.run(r#"useradd --create-home reader; su --login reader --command "set -e; $(cat steps)""#);
    assert!(printed.contains("ff d8 ff"), "the tile is no JPEG: {printed}");
    assert!(printed.contains("<script"), "the package has no web page: {printed}");
}

#[test]
#[ignore = "needs 'cargo xtask debian'"]
fn a_node_that_shared_its_user_gives_up_the_secret_and_keeps_the_key_of_its_archive() {
    let site = TestServers::with_cluster(1, 1);
    let server = &site.servers[0];
    write_slide(server);
    // As version 0.7.0 has set it up.
    server.run(r#"systemctl stop microtome-node; cd /etc/microtome
        sed -i /^admission_key_file/d cluster.toml; rm admission-key systemd-node.conf
        echo password > secrets/archive
        printf '%s\n' '[archives.cold]' 'location = "s3://cold"' 'endpoint = "http://127.0.0.1:9000"' 'access_key_id = "a"' \
            'secret_key_file = "/etc/microtome/secrets/archive"' >> cluster.toml
        microtome cluster setup; cd; microtome put slide.svs"#);
    let says = |text: &str| until(text, || server.run("microtome status || true").contains(text));
    says("still hold the cluster's secret");
    server.run("sudo microtome cluster setup --take-secret");
    says("have had the cluster's present secret");
    assert_eq!(server.run("ls /run/credentials/microtome-node.service"), "secrets_archive\n");
    assert_eq!(server.run("find /var/lib/microtome/node ! -user microtome-node"), "");
    wait_for_tile(server);
}
