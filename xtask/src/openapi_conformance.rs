//! Checks the built program against its OpenAPI description, with and without authentication. A public validator checks
//! the document, and schemathesis sends valid and invalid requests to each operation with all checks enabled.
//!
//! The node is tested first, then the coordinator. With authentication, the coordinator is tested as a logged-in user
//! and then with a token signed by the cluster secret, which no request can revoke. `openapi_conformance/*.toml` holds the
//! exceptions to the checks.

use crate::{
    Outcome,
    local_cluster::{TempFolder, field, microtome, put, start_server, succeed},
    python, root,
    skips::skip,
};
use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    path::Path,
    process::Command,
    time::Instant,
};

const TOOLS: &[&str] = &["schemathesis==4.32.5", "openapi-spec-validator==0.9.0"];
/// Validates the description as OpenAPI 3.1.
const VALIDATE: &str = "\
import sys; \
from openapi_spec_validator import OpenAPIV31SpecValidator, validate_url; \
validate_url(sys.argv[1], cls=OpenAPIV31SpecValidator)";
/// Random requests of each kind per operation, in addition to those derived from the description.
const EXAMPLES: &str = "5";
const SHORT_EXAMPLES: &str = "2";
const SEED: &str = "1";

/// Operations that would end the caller's session.
const ENDS_OWN_LOGIN: &[&str] = &["logout", "changePassword", "updateUser", "deleteUser", "endSession"];

/// One schemathesis invocation.
struct FuzzSuite<'a> {
    name: &'a str,
    /// Name of the configuration file.
    config: &'a str,
    url: &'a str,
    token: Option<&'a str>,
    /// Placeholders in the configuration and their values.
    substitutions: &'a [(&'a str, &'a str)],
    only: Vec<&'a str>,
    phases: &'a str,
}

/// `--examples N` and `--seed N`.
struct FuzzOptions {
    examples: String,
    seed: String,
    /// Leaves out the cluster without tokens and the phase that tries every boundary value.
    is_short: bool,
}

/// Runs all checks. Skipped if Python is missing.
pub fn check(arguments: &[String]) -> Outcome {
    let (examples, seed) = (option(arguments, "--examples", EXAMPLES), option(arguments, "--seed", SEED));
    run(&FuzzOptions { examples, seed, is_short: false })
}

/// The short form, which still calls every operation.
pub fn short() -> Outcome {
    run(&FuzzOptions { examples: SHORT_EXAMPLES.to_owned(), seed: SEED.to_owned(), is_short: true })
}

fn run(options: &FuzzOptions) -> Outcome {
    if !python::is_available() {
        return skip("OpenAPI description", python::NEED);
    }
    let python = python::venv(TOOLS)?;
    for secret in [None, Some("a secret of this run alone")].into_iter().skip(options.is_short.into()) {
        let kind = if secret.is_some() { "with tokens" } else { "without tokens" };
        eprintln!("\n== OpenAPI description, {kind}");
        check_cluster(&python, secret, options)?;
    }
    Ok(())
}

fn option(arguments: &[String], name: &str, default: &str) -> String {
    let given = arguments.iter().skip_while(|argument| *argument != name).nth(1);
    given.map_or_else(|| default.to_owned(), Clone::clone)
}

fn check_cluster(python: &Path, secret: Option<&str>, options: &FuzzOptions) -> Outcome {
    let folder = TempFolder::new("openapi")?;
    let config = folder.path().join("cluster.toml");
    let text = secret.map(|secret| format!("[auth]\nsecret = \"{secret}\"\n")).unwrap_or_default();
    fs::write(&config, text).map_err(|error| format!("cannot write {}: {error}", config.display()))?;
    let config = config.to_string_lossy();
    let coordinator = start_server(folder.path(), "coordinator", &["coordinator", "--config", &config])?;
    let arguments = ["node", "--config", &config, "--coordinator", &coordinator.url];
    let node = start_server(folder.path(), "node", &arguments)?;
    let token = match secret {
        Some(_) => {
            let output = succeed(
                microtome(folder.path()).args(["cluster", "token", "--json", "--config", &config]),
                "creating a token",
            )?;
            Some(field(&output, "token").ok_or_else(|| format!("'cluster token' printed no token: {output}"))?)
        }
        None => None,
    };
    let description = format!("{}/openapi.json", coordinator.url);
    succeed(Command::new(python).args(["-c", VALIDATE, &description]), "openapi-spec-validator")?;
    eprintln!("openapi-spec-validator: valid OpenAPI 3.1");

    let image = folder.path().join("slide.png");
    succeed(
        Command::new(python).arg(root().join("xtask/src/openapi_conformance/slide.py")).arg(&image),
        "generating a slide",
    )?;
    let slide = put(&coordinator.url, folder.path(), &image, token.as_deref())?;
    let upload = create_upload(&coordinator.url, token.as_deref())?;
    let token = token.as_deref();
    let user = match secret {
        Some(_) => Some(log_in(&coordinator.url, folder.path())?),
        None => None,
    };
    let (slides, uploads) = ([("SLIDE", slide.as_str())], [("UPLOAD", upload.as_str())]);
    let mut suites = vec![
        FuzzSuite {
            name: "pixels",
            config: "pixels",
            url: &node.url,
            token,
            substitutions: &slides,
            only: vec!["--include-tag", "Pixels", "--include-tag", "Files and slides"],
            phases: "examples,coverage,fuzzing",
        },
        FuzzSuite {
            name: "uploads",
            config: "uploads",
            url: &node.url,
            token,
            substitutions: &uploads,
            only: vec!["--include-path", "/v1/uploads/{id}"],
            phases: "examples,coverage,fuzzing",
        },
    ];
    if user.is_some() {
        let tags = ["Logging in", "Users", "Teams", "Cases", "Spaces", "Materials"];
        let only = tags.iter().flat_map(|tag| ["--include-tag", tag]);
        let own = ENDS_OWN_LOGIN.iter().flat_map(|id| ["--exclude-operation-id", id]);
        suites.push(FuzzSuite {
            name: "as a user",
            config: "coordinator",
            url: &coordinator.url,
            token: user.as_deref(),
            substitutions: &[],
            only: only.chain(own).collect(),
            phases: "examples,coverage,fuzzing",
        });
    }
    // Runs last, because it deletes whatever it finds.
    suites.push(FuzzSuite {
        name: "coordinator",
        config: "coordinator",
        url: &coordinator.url,
        token,
        substitutions: &[],
        only: Vec::new(),
        phases: "examples,coverage,fuzzing,stateful",
    });
    for suite in suites {
        let mut command = schemathesis(python, folder.path(), &suite, &description, options)?;
        if let Some(token) = suite.token {
            command.arg("--header").arg(format!("Authorization: Bearer {token}"));
        }
        let started = Instant::now();
        let output = succeed(&mut command, &format!("schemathesis, {}", suite.name))?;
        let cases = output.lines().find(|line| line.contains(" generated, ")).map(str::trim);
        let cases = cases.ok_or_else(|| format!("schemathesis, {}, reported no cases:\n{output}", suite.name))?;
        eprintln!("schemathesis, {}: {cases}, in {} s", suite.name, started.elapsed().as_secs());
    }
    Ok(())
}

fn schemathesis(
    python: &Path,
    folder: &Path,
    suite: &FuzzSuite<'_>,
    description: &str,
    options: &FuzzOptions,
) -> Result<Command, String> {
    let sources = root().join("xtask/src/openapi_conformance");
    let file = sources.join(format!("{}.toml", suite.config));
    let mut config = fs::read_to_string(&file).map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    let hooks = sources.join("hooks.py").to_string_lossy().into_owned();
    for (placeholder, value) in suite.substitutions.iter().chain(&[("HOOKS", hooks.as_str())]) {
        config = config.replace(&format!("\"{placeholder}\""), &format!("\"{value}\""));
    }
    let config_here = folder.join(format!("{}.toml", suite.config));
    fs::write(&config_here, config).map_err(|error| format!("cannot write {}: {error}", config_here.display()))?;
    let mut command = Command::new(python.with_file_name("schemathesis"));
    command
        .current_dir(folder)
        .arg("--config-file")
        .arg(&config_here)
        .args(["run", description, "--url", suite.url, "--checks", "all", "--phases"])
        .arg(if options.is_short { suite.phases.replace("coverage,", "") } else { suite.phases.to_owned() })
        .args(["--max-examples", &options.examples, "--seed", &options.seed, "--no-color", "--continue-on-failure"])
        // Test machines are busy, so slowness is not a failure.
        .args(["--suppress-health-check", "all", "--warnings", "off", "--request-timeout", "120"])
        .args(&suite.only);
    Ok(command)
}

/// Logs in as the initial administrator and returns the access token.
fn log_in(coordinator: &str, folder: &Path) -> Result<String, String> {
    let file = folder.join("coordinator/first-password");
    let password = fs::read_to_string(&file).map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    let body = format!("{{\"name\":\"admin\",\"password\":\"{}\"}}", password.trim());
    let response = post(coordinator, "/v1/login", "Content-Type: application/json\r\n", &body)?;
    response
        .lines()
        .last()
        .and_then(|output| field(output, "access_token"))
        .ok_or_else(|| format!("logging in:\n{response}"))
}

/// Creates an empty upload and returns its id.
fn create_upload(coordinator: &str, token: Option<&str>) -> Result<String, String> {
    let token = token.map(|token| format!("Authorization: Bearer {token}\r\n")).unwrap_or_default();
    let headers = format!("Tus-Resumable: 1.0.0\r\nUpload-Length: 100000\r\n{token}");
    let response = post(coordinator, "/v1/uploads", &headers, "")?;
    let location = response.lines().find_map(|line| line.strip_prefix("location: "));
    let id = location.and_then(|location| location.trim().split('?').next()?.rsplit('/').next());
    id.map(str::to_owned).ok_or_else(|| format!("creating an upload: no Location header:\n{response}"))
}

/// Sends a POST and returns the raw response, including the head.
fn post(server: &str, path: &str, headers: &str, body: &str) -> Result<String, String> {
    let host = server.trim_start_matches("http://");
    let length = body.len();
    let request = format!(
        "POST {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
    );
    let mut response = String::new();
    let sent = TcpStream::connect(host).and_then(|mut stream| {
        stream.write_all(request.as_bytes())?;
        stream.read_to_string(&mut response)
    });
    sent.map_err(|error| format!("POST {path}: {error}"))?;
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_have_defaults() {
        let arguments = ["--seed", "7", "--examples"].map(str::to_owned);
        assert_eq!(option(&arguments, "--seed", "1"), "7");
        assert_eq!(option(&arguments, "--examples", "5"), "5");
    }
}
