//! Tests of error messages and of the precedence of configuration sources.

use super::*;
use microtome_node::RequireMount;
use std::time::Duration;
use std::time::Instant;

fn error_message(text: &str, variables: &[(&str, &str)]) -> String {
    let layers = match ConfigLayers::of(text, variables) {
        Ok(layers) => layers,
        Err(error) => return error.to_string(),
    };
    let flags = ConfigFlags { id: Some(1), ..ConfigFlags::default() };
    match (layers.coordinator(&flags), layers.node(&ConfigFlags::default())) {
        (Err(error), _) | (_, Err(error)) => error.to_string(),
        _ => panic!("accepted: {text} {variables:?}"),
    }
}

#[test]
fn the_key_and_the_line_are_named() {
    let wrong = [
        ("[cluster]\nname = 'x'\nheartbeat = 5\n", "cluster.toml, line 3: unknown key 'heartbeat'"),
        ("[clustre]\n", "cluster.toml, line 1: unknown key 'clustre'"),
        ("\n[cluster]\npopulation = 'two'\n", "cluster.toml, line 3: population: invalid type"),
        ("[cluster]\ncopies_max = 0\n", "cluster.toml, line 2: copies_max = 0"),
        ("[cluster]\nallowed_origins = ['*']\n", "cluster.toml, line 2: '*' is not an origin"),
        ("[cluster]\ntrusted_proxies = ['proxy']\n", "cluster.toml, line 2: 'proxy' is neither an address nor"),
        ("[node]\npublic_url = 'https://a/v1'\n", "cluster.toml, line 2: 'https://a/v1' is not a valid public URL"),
        ("[cluster]\npopulation = 0\n", "cluster.toml, line 2: population = 0 is not between 1 and 16"),
        ("[cluster\n", "cluster.toml, line 1: "),
        ("[cluster]\ndown_after_ms = 3000\n", "cluster.toml, line 2: down_after_ms (3000) must be more than"),
        (
            "[cluster]\nheartbeat_ms = 4000\n",
            "cluster.toml, line 2: unreachable_after_ms (3000) must be more than heartbeat_ms",
        ),
        ("[cluster]\nheartbeat_ms = 1\n", "cluster.toml, line 2: heartbeat_ms = 1 is less than"),
        ("[auth]\n\n\nsecret = 'short'\n", "cluster.toml, line 4: the secret has 5 bytes"),
        ("[auth]\nsecret = 'long enough to be one'\nsecret_file = 'x'\n", "cluster.toml, line 3: 'secret' is set too"),
        ("[auth]\nsecret_file = '/nowhere/at/all'\n", "cluster.toml, line 2: cannot read /nowhere/at/all"),
        ("[auth]\nprevious_secret = 'short'\n", "cluster.toml, line 2: the secret has 5 bytes"),
        ("[auth]\nprevious_secret = 'long enough to be one'\n", "[auth]: servers have to sign"),
        ("[auth]\nsigning_key_file = '/nowhere/at/all'\n", "cluster.toml, line 2: cannot read /nowhere/at/all"),
        ("[auth]\nsigning_key_file = 'Cargo.toml'\n", "cluster.toml, line 2: Cargo.toml: not an Ed25519 key"),
        ("[auth]\nverifying_keys_file = 'Cargo.toml'\n", "cluster.toml, line 2: Cargo.toml: not a JWKS"),
        ("[[auth.providers]]\nissuer = 'https://x'\n", "cluster.toml, line 1: missing key 'audience'"),
        ("[[auth.providers]]\nissuer = 'https://x'\naudience = 7\n", "cluster.toml, line 3: audience: a string or"),
        (
            "[[auth.providers]]\nissuer = 'https://x'\naudience = 'x'\n",
            "cluster.toml, line 2: the provider has no keys",
        ),
        ("[tls]\ncertificate_file = 'Cargo.toml'\n", "cluster.toml, line 2: 'certificate_file' and 'key_file' belong"),
        ("[tls]\nca_file = 'Cargo.toml'\n", "cluster.toml, line 2: Cargo.toml has no 'BEGIN CERTIFICATE'"),
        ("[tls]\nca_file = '/nowhere/at/all'\n", "cluster.toml, line 2: cannot read /nowhere/at/all"),
        ("[tls]\nbetween_servers = 'yes'\n", "cluster.toml, line 2: 'yes' is not valid: use 'on', 'prefer' or 'off'"),
        ("[tls]\n\nbetween_servers = 'on'\n", "cluster.toml, line 3: TLS between servers"),
        ("[[coordinators]]\nid = 1\n", "cluster.toml, line 1: missing key 'url'"),
        (
            "[[coordinators]]\nid = 1\nurl = 'nonsense here'\n",
            "cluster.toml, line 3: 'nonsense here' is not a valid server address",
        ),
        (
            "[[coordinators]]\nid = 1\nurl = 'http://a:1'\n[[coordinators]]\nid = 1\nurl = 'http://b:1'\n",
            "cluster.toml, line 5: two coordinators have the id 1",
        ),
        ("[node]\nlisten = '7500'\n", "cluster.toml, line 2: '7500' is not a valid listen address"),
        ("[node]\nreserve = 'much'\n", "cluster.toml, line 2: reserve: 'much' is not a valid size"),
        ("[node]\nlabels = { '' = 'x' }\n", "cluster.toml, line 2: the label ''"),
        ("[node]\ncoordinators = []\n", "cluster.toml, line 2: at least one coordinator"),
        ("[programs]\nread = ['opt']\n", "cluster.toml, line 2: 'opt' is not an absolute path"),
        ("[node]\ndata_dir = '/opt/x'\n[programs]\nread = ['/opt']\n", "cluster.toml, line 4: programs that read /opt"),
        ("[programs.grants.x]\nnetwork = ['a.example']\n", "cluster.toml, line 2: 'a.example': it must be HOST:PORT"),
        ("[programs.grants.x]\nsecrets = { A = 'key' }\n", "cluster.toml, line 2: 'key' must be the absolute path"),
        ("[messages]\nsmtp = 'smtp://mail'\n", "cluster.toml, line 2: 'smtp_from' is missing"),
    ];
    for (text, expected) in wrong {
        let message = error_message(text, &[]);
        assert!(message.starts_with(expected), "{text}\n  {message}\n  {expected}");
        assert!(!message.contains('\n'), "{message}");
    }
}

#[test]
fn a_wrong_variable_is_named() {
    let wrong = [
        ("MICROTOME_CLUSTER_POPULATION", "many"),
        ("MICROTOME_CLUSTER_HEARTBEAT_MS", "-1"),
        ("MICROTOME_NODE_RESERVE", "much"),
        ("MICROTOME_NODE_LABELS", "rack"),
        ("MICROTOME_NODE_LISTEN", "here"),
        ("MICROTOME_AUTH_SECRET", "short"),
        ("MICROTOME_AUTH_PREVIOUS_SECRET", "short"),
        ("MICROTOME_AUTH_SIGNING_KEY_FILE", "/nowhere/at/all"),
        ("MICROTOME_AUTH_VERIFYING_KEYS_FILE", "/nowhere/at/all"),
        ("MICROTOME_TLS_CERTIFICATE_FILE", "/nowhere/at/all"),
        ("MICROTOME_TLS_CA_FILE", "/nowhere/at/all"),
        ("MICROTOME_TLS_BETWEEN_SERVERS", "yes"),
        ("MICROTOME_COORDINATORS", "http://a:1"),
        ("MICROTOME_COORDINATOR_URL", "nonsense here"),
    ];
    for (variable, value) in wrong {
        let message = error_message("", &[(variable, value)]);
        assert!(message.starts_with(variable), "{message}");
    }
}

#[test]
fn flags_override_variables_and_variables_override_the_file() {
    let text = "[node]\nlisten = '127.0.0.1:1'\ndata_dir = 'file'\nname = 'file'\nreserve = '1 KiB'\n";
    let variables = [("MICROTOME_NODE_NAME", "variable"), ("MICROTOME_NODE_DATA_DIR", "variable")];
    let layers = ConfigLayers::of(text, &variables).unwrap();
    let node = layers.node(&ConfigFlags { data_dir: Some("flag".to_owned()), ..ConfigFlags::default() }).unwrap();
    assert_eq!(node.listen, "127.0.0.1:1");
    assert_eq!(node.name.as_deref(), Some("variable"));
    assert_eq!(node.data_dir, Path::new("flag"));
    assert_eq!(node.reserve_bytes, Some(1024));
}

#[test]
fn an_empty_configuration_uses_the_defaults() {
    let layers = ConfigLayers::of("", &[]).unwrap();
    let coordinator = layers.coordinator(&ConfigFlags::default()).unwrap();
    assert_eq!((coordinator.id, coordinator.listen.as_str(), coordinator.population), (1, "127.0.0.1:7400", 2));
    assert_eq!((coordinator.heartbeat_ms, coordinator.down_after_ms), (1000, 10_000));
    assert_eq!(coordinator.data_dir, Path::new("microtome-data/coordinator-1"));
    assert!(coordinator.coordinators.is_empty() && !coordinator.auth.is_on());
    let node = layers.node(&ConfigFlags::default()).unwrap();
    assert_eq!((node.listen.as_str(), node.runs_max), ("127.0.0.1:7500", 2));
    assert_eq!((node.scrub_bytes_per_s, node.scrub_every.as_secs()), (32 << 20, 604_800));
    assert_eq!(node.uploads_expire_after.map(|after| after.as_secs()), Some(259_200));
    assert_eq!(node.coordinators, ["http://127.0.0.1:7400"]);
}

#[test]
fn the_example_configuration_is_valid() {
    let text = include_str!("../../cluster.toml");
    let layers = ConfigLayers::of(text, &[]).unwrap();
    for id in 1..=3 {
        let config = layers.coordinator(&ConfigFlags { id: Some(id), ..ConfigFlags::default() }).unwrap();
        assert_eq!(config.coordinators.len(), 3);
        assert_eq!(config.listen, format!("127.0.0.1:740{}", id - 1));
        assert_eq!(config.url.as_deref(), Some(format!("http://127.0.0.1:740{}", id - 1).as_str()));
    }
    let node = layers.node(&ConfigFlags::default()).unwrap();
    assert_eq!(node.coordinators.len(), 3);
    let which = layers.coordinator(&ConfigFlags::default()).unwrap_err().to_string();
    assert!(which.contains("1, 2, 3") && which.contains("--id"), "{which}");
    let none = layers.coordinator(&ConfigFlags { id: Some(7), ..ConfigFlags::default() }).unwrap_err().to_string();
    assert!(none.contains("no coordinator 7"), "{none}");
}

/// The example's commented-out settings must be valid when uncommented.
#[test]
fn the_commented_lines_of_the_example_are_right() {
    let text: String = include_str!("../../cluster.toml")
        .lines()
        .map(|line| line.strip_prefix("#: ").unwrap_or(line).to_owned() + "\n")
        // Skip settings that name files, because these would be read.
        .filter(|line| !line.contains("_file = ") || line.starts_with("secret_key_file"))
        .collect();
    let layers = ConfigLayers::of(&text, &[]).unwrap();
    layers.node(&ConfigFlags::default()).unwrap();
    layers.coordinator(&ConfigFlags { id: Some(1), ..ConfigFlags::default() }).unwrap();
}

/// An unknown key would stop the server.
#[test]
fn a_setting_without_effect_is_still_accepted() {
    let layers = ConfigLayers::of("[programs]\nbubblewrap_only = true\n", &[]).unwrap();
    assert!(layers.node(&ConfigFlags::default()).is_ok());
}

#[test]
fn coordinators_can_be_listed_without_a_file() {
    let layers =
        ConfigLayers::of("", &[("MICROTOME_COORDINATORS", "1=http://a:7400, 2=b:7400,3=http://c:7400")]).unwrap();
    let config = layers.coordinator(&ConfigFlags { id: Some(2), ..ConfigFlags::default() }).unwrap();
    assert_eq!(config.coordinators[&2], "https://b:7400");
    assert_eq!(config.listen, "b:7400");
    let flags = ConfigFlags { coordinators: vec!["7=http://x:1".to_owned()], ..ConfigFlags::default() };
    assert_eq!(layers.coordinator(&flags).unwrap().id, 7);
}

/// Other servers use the list, so a different URL would be announced but never used.
#[test]
fn a_listed_coordinator_has_no_other_url() {
    let text = "[[coordinators]]\nid = 1\nurl = 'http://a:7400'\n";
    let layers = ConfigLayers::of(text, &[]).unwrap();
    let with = |url: &str| layers.coordinator(&ConfigFlags { url: Some(url.to_owned()), ..ConfigFlags::default() });
    let message = with("http://b:7400").unwrap_err().to_string();
    let expected = "'http://b:7400' on the command line: coordinator 1 is listed with the url http://a:7400";
    assert!(message.starts_with(expected) && message.contains("leave"), "{message}");
    assert_eq!(with("http://a:7400/").unwrap().url.as_deref(), Some("http://a:7400"));
    let message = error_message(text, &[("MICROTOME_COORDINATOR_URL", "http://b:7400")]);
    assert!(message.starts_with("MICROTOME_COORDINATOR_URL: coordinator 1 is listed"), "{message}");

    let alone = ConfigLayers::of("", &[("MICROTOME_COORDINATOR_URL", "http://b:7400")]).unwrap();
    assert_eq!(alone.coordinator(&ConfigFlags::default()).unwrap().url.as_deref(), Some("http://b:7400"));
}

/// `listen` is under `[[coordinators]]`, but its variable is singular. The plural must not be ignored silently.
#[test]
fn unknown_variables_cause_warnings() {
    let known = ["MICROTOME_COORDINATORS", "MICROTOME_COORDINATOR_LISTEN", "MICROTOME_NODE_ZONE", "MICROTOME_SERVER"];
    let unknown = ["MICROTOME_CLUSTER_POPULACE", "MICROTOME_COORDINATORS_LISTEN", "MICROTOME_VERBOSE"];
    let all: Vec<_> = known.iter().chain(&unknown).map(|name| (*name, "x")).collect();
    let warnings = ConfigLayers::of("", &all).unwrap().warnings();
    assert_eq!(warnings.len(), unknown.len(), "{warnings:?}");
    assert!(warnings[1].ends_with("did you mean MICROTOME_COORDINATOR_LISTEN?"), "{warnings:?}");
}

#[test]
fn a_small_size_without_a_unit_causes_a_warning() {
    let warnings = |text: &str, variables: &[(&str, &str)]| {
        let layers = ConfigLayers::of(text, variables).unwrap();
        layers.node(&ConfigFlags::default()).unwrap();
        layers.warnings()
    };
    let warning = "cluster.toml, line 2: 10 is taken as 10 bytes: write a unit, \"10 GiB\" for example";
    assert_eq!(warnings("[node]\nreserve = 10\n", &[]), [warning]);
    assert_eq!(warnings("[node]\nreserve = '10'\n", &[]), [warning]);
    assert!(warnings("", &[("MICROTOME_NODE_RESERVE", "10")])[0].starts_with("MICROTOME_NODE_RESERVE: 10 is taken"));
    for clear in ["'10 GiB'", "10737418240", "0"] {
        assert!(warnings(&format!("[node]\nreserve = {clear}\n"), &[]).is_empty(), "{clear}");
    }
}

/// Covers byte-order marks, UTF-16 and characters pasted from web pages.
#[test]
fn files_are_read_as_editors_write_them() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("cluster.toml");
    let text = "[node]\r\nname = 'Süd'\r\n";
    let units = || "\u{feff}".encode_utf16().chain(text.encode_utf16());
    let little = units().flat_map(u16::to_le_bytes).collect();
    for bytes in
        [format!("\u{feff}{text}").into_bytes(), text.into(), little, units().flat_map(u16::to_be_bytes).collect()]
    {
        std::fs::write(&path, bytes).unwrap();
        let node = ConfigLayers::load(Some(&path)).unwrap().node(&ConfigFlags::default()).unwrap();
        assert_eq!(node.name.as_deref(), Some("Süd"));
    }
    let message = error_message("[node]\nname\u{a0}= 'x'\n", &[]);
    assert!(message.starts_with("cluster.toml, line 2: this line contains a no-break space (U+00A0)"), "{message}");

    // Other servers may have the secret without the mark. It is reported but not removed.
    let secret = folder.path().join("secret");
    std::fs::write(&secret, "\u{feff}a secret of some length\r\n").unwrap();
    let layers = ConfigLayers::of("", &[("MICROTOME_AUTH_SECRET_FILE", secret.to_str().unwrap())]).unwrap();
    assert_eq!(layers.auth().unwrap().secret.unwrap().as_str(), "\u{feff}a secret of some length");
    assert!(layers.warnings()[0].contains("a byte-order mark"), "{:?}", layers.warnings());
}

#[test]
fn a_configuration_is_validated_for_all_its_servers() {
    let text = "[[coordinators]]\nid = 1\nurl = 'http://192.0.2.1:7400'\n[[coordinators]]\nid = 2\nurl = 'http://192.0.2.2:7400'\n\
                [node]\nreserve = '10 GiB'\n[auth]\nsecret = 'a secret of some length'\n";
    let validated = ConfigLayers::of(text, &[]).unwrap().validate();
    assert_eq!(validated.errors, Vec::<String>::new());
    let value = |name: &str| (validated.settings[name].value.as_str(), validated.settings[name].from.as_str());
    assert_eq!(value("node.reserve"), ("10.0 GiB", "cluster.toml, line 8"));
    assert_eq!(value("coordinator 2.listen"), ("192.0.2.2:7400", "default"));
    assert_eq!(value("cluster.population"), ("2", "default"));
    assert!(!format!("{validated:?}").contains("a secret of some length"));
    let wrong = ConfigLayers::of("[cluster]\npopulation = 0\n[node]\nlisten = 'x'\n", &[]).unwrap().validate();
    assert_eq!(wrong.errors.len(), 2, "{:?}", wrong.errors);
    // Errors from the servers' startup checks.
    for (text, expected) in [
        ("[cluster]\nelection_timeout_ms = 7\n", "election_timeout_ms is 7"),
        ("[messages]\nsmtp = 'mail'\nsmtp_from = 'a@lab.example'\n", "smtp must be smtp://"),
        (
            "[[coordinators]]\nid = 1\nurl = 'http://192.0.2.1:7400'\n",
            "without a secret, anyone who can reach 192.0.2.1",
        ),
        ("[node]\nlisten = '0.0.0.0:7500'\n[auth]\nsecret = 'a secret of some length'\n", "set it with --url"),
    ] {
        let errors = ConfigLayers::of(text, &[]).unwrap().validate().errors;
        assert!(matches!(errors.as_slice(), [error] if error.contains(expected)), "{text}: {errors:?}");
    }
}

/// Variables are always strings, and users quote booleans in files too.
#[test]
fn require_mount_accepts_a_boolean_or_a_path() {
    let required = |value: &str| {
        let layers = ConfigLayers::of(&format!("[node]\nrequire_mount = {value}\n"), &[])?;
        Ok::<_, ConfigError>(layers.node(&ConfigFlags::default())?.folder.require_mount)
    };
    assert_eq!(required("true"), required("'true'"));
    assert_eq!(required("'false'"), Ok(Some(RequireMount::No)));
    assert_eq!(required("'/srv/slides'"), Ok(Some(RequireMount::At("/srv/slides".into()))));
    let message = required("'srv/slides'").unwrap_err().to_string();
    assert!(message.contains("line 2") && message.contains("'srv/slides' is neither"), "{message}");
}

/// With the defaults, a node would register as 127.0.0.1 with a remote coordinator.
#[test]
fn an_address_that_no_other_machine_reaches_is_noticed() {
    let noticed = |listen: &str, url: Option<&str>, coordinators: &[&str]| {
        let owned = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>();
        let flags = ConfigFlags {
            listen: Some(listen.to_owned()),
            url: url.map(str::to_owned),
            coordinators: owned(coordinators),
            ..ConfigFlags::default()
        };
        let node = ConfigLayers::of("", &[]).unwrap().node(&flags).unwrap();
        unreachable_loopback(&node).map(|(address, coordinator)| (address.to_owned(), coordinator.to_owned()))
    };
    let (here, present) = ("http://127.0.0.1:7400", "http://lab.example:7400");
    assert_eq!(noticed("127.0.0.1:7500", None, &[here]), None);
    assert_eq!(noticed("127.0.0.1:7500", None, &["localhost", "http://[::1]", "http://[::1]:7400/"]), None);
    assert_eq!(noticed("0.0.0.0:7500", Some("http://storage.example:7500"), &[present]), None);
    assert_eq!(noticed("127.0.0.1:7500", Some("http://storage.example:7500"), &[present]), None);
    let found = |address: &str| Some((address.to_owned(), present.to_owned()));
    assert_eq!(noticed("127.0.0.1:7500", None, &[here, present]), found("127.0.0.1:7500"));
    assert_eq!(noticed("[::1]:7500", None, &[present]), found("[::1]:7500"));
    assert_eq!(noticed("0.0.0.0:7500", Some("http://localhost:7500"), &[present]), found("http://localhost:7500"));
}

const PROVIDER: &str = "[auth]\nsecret = 'a secret of some length'\n[[auth.providers]]\nissuer = 'https://login.lab.example'\n\
                        audience = 'microtome'\njwks_url = 'https://login.lab.example/keys'\n";

#[test]
fn provider_errors_name_their_line() {
    let wrong = [
        ("jwks_file = 'x'\n", "cluster.toml, line 7: 'jwks_url' is set too"),
        ("role_claim = 'roles'\n", "cluster.toml, line 7: 'role_claim' requires 'administrator_role'"),
        ("administrator_role = 'x'\n", "cluster.toml, line 7: this role requires 'role_claim'"),
        ("secret = 'x'\n", "cluster.toml, line 7: unknown key 'secret'"),
        (
            "[[auth.providers]]\nissuer = 'https://login.lab.example'\naudience = 'x'\njwks_url = 'https://x/y'\n",
            "cluster.toml, line 8: two providers have the issuer 'https://login.lab.example'",
        ),
        (
            "[[auth.providers]]\nissuer = ''\naudience = 'x'\njwks_url = 'https://x/y'\n",
            "cluster.toml, line 8: issuer is empty",
        ),
        (
            "[[auth.providers]]\nissuer = 'y'\naudience = []\njwks_url = 'https://x/y'\n",
            "cluster.toml, line 9: an audience is needed",
        ),
        (
            "[[auth.providers]]\nissuer = 'y'\naudience = 'x'\njwks_url = 'http://login.lab.example/y'\n",
            "cluster.toml, line 10: 'http://login.lab.example/y' is not a valid key URL",
        ),
    ];
    for (more, expected) in wrong {
        let message = error_message(&format!("{PROVIDER}{more}"), &[]);
        assert!(message.starts_with(expected), "{more}\n  {message}\n  {expected}");
    }
    let alone = PROVIDER.lines().filter(|line| !line.starts_with("secret")).map(|line| format!("{line}\n"));
    let message = error_message(&alone.collect::<String>(), &[]);
    assert!(message.starts_with("cluster.toml, line 3: servers have to sign"), "{message}");
    let layers = ConfigLayers::of(&format!("{PROVIDER}administrators = ['ada']\n"), &[]).unwrap();
    let auth = layers.node(&ConfigFlags::default()).unwrap().auth;
    assert_eq!(auth.providers[0].policy.administrators, ["ada"]);
    assert_eq!(auth.providers[0].policy.audiences, ["microtome"]);
}

#[test]
fn secrets_and_keys_come_from_files_and_variables_too() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let pem = "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMREScVpezJpGXA7rAMcrn9g\n-----END \
               PRIVATE KEY-----\n";
    let (secret, key) = (file("secret", "a secret of some length\n"), file("key.pem", pem));
    let keys = file("keys.json", "{\"keys\":[]}");
    let variables = [
        ("MICROTOME_AUTH_PREVIOUS_SECRET_FILE", secret.as_str()),
        ("MICROTOME_AUTH_SIGNING_KEY_FILE", key.as_str()),
        ("MICROTOME_AUTH_VERIFYING_KEYS_FILE", keys.as_str()),
        ("MICROTOME_AUTH_FIRST_PASSWORD_FILE", secret.as_str()),
    ];
    let (empty, used) = (folder.path().join("empty"), folder.path());
    let first = ConfigLayers::of("", &variables).unwrap().first_password(&empty).unwrap();
    assert_eq!(first.unwrap().as_str(), "a secret of some length");
    let first = |file: &str, folder| {
        ConfigLayers::of("", &[("MICROTOME_AUTH_FIRST_PASSWORD_FILE", file)]).unwrap().first_password(folder)
    };
    assert!(first(&file("short", "short\n"), used).unwrap_err().to_string().contains("10 to 1024"));
    // The file may be deleted once the first user exists.
    std::fs::create_dir_all(empty.join("lost+found")).unwrap();
    assert!(first("/nowhere", &empty).unwrap_err().to_string().contains("cannot read /nowhere"));
    assert!(first("/nowhere", used).unwrap().is_none());
    let auth = ConfigLayers::of("", &variables).unwrap().auth().unwrap();
    assert_eq!(auth.previous_secret.unwrap().as_str(), "a secret of some length");
    assert!(auth.secret.is_none() && auth.signing_key.is_some());
    assert_eq!(auth.verifying_keys, Some(keys.into()));
}

#[test]
fn malformed_input_is_rejected_quickly() {
    let start = Instant::now();
    for text in ["[".repeat(10_000), "a=".repeat(1000), "[[node]]\n".to_owned(), "\u{0}".to_owned()] {
        assert!(ConfigLayers::of(&text, &[]).is_err());
    }
    assert!(start.elapsed().as_secs() < 5);
}

#[test]
fn check_settings_are_parsed_and_validated() {
    let node = |text: &str, variables: &[(&str, &str)]| {
        ConfigLayers::of(text, variables).unwrap().node(&ConfigFlags::default())
    };
    assert_eq!(node("", &[]).unwrap().checks, None);
    let written =
        "[checks]\nprogram = [\"/usr/bin/clamdscan\", \"{file}\"]\nurl = \"https://scanner/\"\nwithin = \"90s\"";
    let checks = node(written, &[]).unwrap().checks.unwrap();
    assert_eq!((checks.program.len(), checks.url.as_deref(), checks.concurrency), (2, Some("https://scanner/"), 2));
    assert_eq!(checks.timeout, Duration::from_secs(90));
    let checks = node("", &[("MICROTOME_CHECKS_PROGRAM", "/bin/check,-x")]).unwrap().checks.unwrap();
    assert_eq!((checks.program, checks.url), (vec!["/bin/check".to_owned(), "-x".to_owned()], None));
    for (wrong, word) in [
        ("program = [\"clamdscan\"]", "absolute path"),
        ("program = []", "empty"),
        ("url = \"ftp://scanner\"", "not a valid URL"),
        ("url = \"https://scanner/\"\nwithin = \"0s\"", "1 s"),
        ("url = \"https://scanner/\"\nat_once = 0", "at_once"),
    ] {
        let error = node(&format!("[checks]\n{wrong}"), &[]).unwrap_err().to_string();
        assert!(error.contains(word) && error.contains("line"), "{error}");
    }
}

#[test]
fn mistakes_in_archives_and_alerts_name_their_line() {
    let s3 = "location = 's3://b'\naccess_key_id = 'a'\nsecret_key_file = 'k'";
    for (text, expected) in [
        ("[archives.a]\nlocation = 'archive'".to_owned(), "line 2: location must be an absolute path"),
        ("[archives.a]\nlocation = 'S3://b'".to_owned(), "line 2: an S3 archive needs"),
        ("[archives.'a/b']\nlocation = '/a'".to_owned(), "line 2: an archive's name"),
        ("[archives.a]\nlocation = '/a'\nsecond_copy.location = '/a/'".to_owned(), "line 3: second_copy needs"),
        (format!("[archives.a]\n{s3}\nendpoint = 's3.lab.example:9000'"), "line 5: endpoint must be a URL"),
        (format!("[archives.a]\nlocation = '/a'\n[archives.b]\n{s3}"), "line 4: the archives 'a' and 'b'"),
        ("[alerts]\nslack = 'hooks.slack.com/secret'".to_owned(), "line 2: a webhook must be a URL"),
        ("[alerts]\ndisk_percent = 0".to_owned(), "line 2: disk_percent"),
    ] {
        let error = ConfigLayers::of(&text, &[]).unwrap().coordinator(&ConfigFlags::default()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_alert_webhook_can_be_in_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("slack");
    std::fs::write(&file, "\u{feff}https://hooks.example/secret\r\n").unwrap();
    let layers = ConfigLayers::of(&format!("[alerts]\nslack_file = '{}'", file.display()), &[]).unwrap();
    let urls: Vec<_> = layers.alerts().unwrap().webhooks.into_values().collect();
    assert_eq!(urls, [microtome_proto::token::Secret::new("https://hooks.example/secret".to_owned())]);
}
