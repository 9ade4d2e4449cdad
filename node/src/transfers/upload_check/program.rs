//! Checks an upload by running a program.
//!
//! Exit status 0 accepts the file. The configured statuses reject it, with the end of the output as the reason. Any
//! other status is inconclusive. By default only 1 rejects, because scanners report their own failures with others.

use super::{CheckConfig, CheckSubject, CheckUnavailable, CheckVerdict, reason};
use microtome_proto::limits::CHECK_REASON_LEN_MAX;
use rustix::process::{Pid, Signal, kill_process_group};
use std::{collections::VecDeque, env, path::Path, process::Stdio, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _},
    process::{Child, Command},
};

/// How long to wait for output from child processes that outlive the program.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);

/// The end of a program's output.
struct OutputTail {
    text: String,
    /// False if earlier output was discarded.
    is_complete: bool,
}

/// Kills the program's process group when dropped.
struct ProcessGroupGuard(Option<Pid>);

impl Drop for ProcessGroupGuard {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            // Fails harmlessly if all processes have exited.
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

/// Runs the program on a file. User input reaches it only through environment variables. The path contains the material
/// id, not the file name.
///
/// # Errors
/// Fails if the program cannot start, is killed, times out or exits with an inconclusive status.
pub(super) async fn run(config: &CheckConfig, subject: &CheckSubject) -> Result<CheckVerdict, CheckUnavailable> {
    let (program, arguments) =
        config.program.split_first().ok_or_else(|| CheckUnavailable("no check program is configured".to_owned()))?;
    let timeout = config.timeout;
    let path = subject.path.to_string_lossy();
    let filled =
        arguments.iter().map(|argument| argument.replace("{file}", &path).replace("{id}", subject.id.as_str()));
    let mut command = Command::new(program);
    command.args(filled).current_dir(Path::new("/")).process_group(0).kill_on_drop(true);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // These variables may contain the cluster secret.
    for (name, _) in env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("MICROTOME_")) {
        command.env_remove(name);
    }
    let size = subject.size.to_string();
    for (name, value) in [
        ("MICROTOME_FILE", &*path),
        ("MICROTOME_ID", subject.id.as_str()),
        ("MICROTOME_NAME", &subject.name),
        ("MICROTOME_SIZE", &size),
        ("MICROTOME_MEDIA_TYPE", &subject.media_type),
        ("MICROTOME_BLAKE3", &subject.blake3),
        ("MICROTOME_SPACE", subject.space.as_deref().unwrap_or_default()),
        ("MICROTOME_CASE", subject.case.as_deref().unwrap_or_default()),
    ] {
        command.env(name, value.replace('\0', " "));
    }
    let mut child =
        command.spawn().map_err(|error| CheckUnavailable(format!("{program} cannot be started: {error}")))?;
    let group = ProcessGroupGuard(child.id().and_then(|id| Pid::from_raw(id.cast_signed())));
    let ended = tokio::time::timeout(timeout, wait_with_output(&mut child, group)).await;
    let (code, output) = match ended {
        Ok(ended) => ended.map_err(|error| CheckUnavailable(format!("{program}: {error}")))?,
        Err(_) => {
            return Err(CheckUnavailable(format!(
                "{program} did not finish within {} s and was killed",
                timeout.as_secs_f32()
            )));
        }
    };
    match code {
        Some(code) => decide(config, code, &output).ok_or_else(|| format!("{program} exited with status {code}")),
        None => Err(format!("{program} was killed")),
    }
    .map_err(|end| CheckUnavailable(format!("{end}: {}", reason(&output.text))))
}

/// The verdict from an exit status and the output; `None` if the check failed to decide.
fn decide(config: &CheckConfig, status: i32, output: &OutputTail) -> Option<CheckVerdict> {
    if status != 0 && !rejects(config, status) {
        return None;
    }
    let reason = reason(&output.text);
    Some(match status {
        _ if is_not_scanned(config, status, output) => CheckVerdict::NotScanned(reason),
        0 => CheckVerdict::Accepted,
        _ if reason.is_empty() => CheckVerdict::Rejected(format!("the check exited with status {status}")),
        _ => CheckVerdict::Rejected(reason),
    })
}

fn rejects(config: &CheckConfig, status: i32) -> bool {
    match config.refuse_on.as_slice() {
        [] => status == 1,
        statuses => statuses.iter().any(|statuses| i32::from(*statuses) == status),
    }
}

/// Whether the program skipped the file. If the exit status rejects the file, every line must say so, because another
/// line may report a virus in the part that was scanned.
fn is_not_scanned(config: &CheckConfig, status: i32, output: &OutputTail) -> bool {
    let Some(text) = &config.not_scanned else { return false };
    let mut lines = output.text.split(['\n', '\r']).filter(|line| !line.trim().is_empty());
    let has_marker = |line: &str| line.contains(text.as_str());
    match status {
        0 => lines.any(has_marker),
        _ => output.is_complete && lines.next().is_some_and(has_marker) && lines.all(has_marker),
    }
}

/// Waits for the program and returns its exit status and output.
async fn wait_with_output(child: &mut Child, group: ProcessGroupGuard) -> std::io::Result<(Option<i32>, OutputTail)> {
    let (out, err) = (child.stdout.take(), child.stderr.take());
    let mut reading = tokio::spawn(async move {
        let (out, err) = tokio::join!(read_tail(out), read_tail(err));
        OutputTail { text: format!("{}\n{}", out.text, err.text), is_complete: out.is_complete && err.is_complete }
    });
    let status = child.wait().await?;
    // Leftover child processes may keep the pipes open. Killing them ends the output, which may say "not scanned".
    let mut output = tokio::time::timeout(OUTPUT_TIMEOUT, &mut reading).await.ok().transpose()?;
    drop(group);
    if output.is_none() {
        let rest = tokio::time::timeout(OUTPUT_TIMEOUT, reading).await.ok().and_then(Result::ok);
        output = rest.map(|output| OutputTail { is_complete: false, ..output });
    }
    let output = output.unwrap_or(OutputTail { text: String::new(), is_complete: false });
    Ok((status.code(), output))
}

/// Returns the last bytes of a stream. Reads all of it, so that the writer never blocks.
async fn read_tail(output: Option<impl AsyncRead + Unpin>) -> OutputTail {
    let (mut last, mut is_complete) = (VecDeque::new(), true);
    if let Some(mut output) = output {
        let mut piece = [0; 4096];
        while let Ok(len @ 1..) = output.read(&mut piece).await {
            last.extend(piece.iter().take(len));
            let surplus = last.len().saturating_sub(CHECK_REASON_LEN_MAX);
            last.drain(..surplus);
            is_complete &= surplus == 0;
        }
    }
    OutputTail { text: String::from_utf8_lossy(&Vec::from(last)).into_owned(), is_complete }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Instant;

    fn subject() -> CheckSubject {
        CheckSubject {
            id: "m-0123456789".parse().unwrap(),
            name: "; touch \"$(pwd)\"".to_owned(),
            size: 7,
            media_type: "image/tiff".to_owned(),
            blake3: "ab".repeat(32),
            space: Some("lab".to_owned()),
            case: None,
            url: String::new(),
            path: "/some where/file".into(),
        }
    }

    async fn shell(script: &str, timeout: Duration) -> Result<CheckVerdict, CheckUnavailable> {
        run(&sh(script, timeout), &subject()).await
    }

    fn sh(script: &str, timeout: Duration) -> CheckConfig {
        let program = ["/bin/sh", "-c", script, "check", "{file}", "{id}"].map(str::to_owned).to_vec();
        CheckConfig { program, timeout, ..CheckConfig::default() }
    }

    const LONG: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn exit_statuses_accept_reject_or_are_inconclusive() {
        assert_eq!(shell("exit 0", LONG).await, Ok(CheckVerdict::Accepted));
        let rejected = shell("echo Eicar; echo FOUND >&2; exit 1", LONG).await;
        assert_eq!(rejected, Ok(CheckVerdict::Rejected("Eicar FOUND".to_owned())));
        let silent = shell("exit 1", LONG).await;
        assert_eq!(silent, Ok(CheckVerdict::Rejected("the check exited with status 1".to_owned())));
        for script in ["exit 2", "exit 125", "exit 127", "exit 130", "kill -9 $$"] {
            assert!(shell(script, LONG).await.is_err(), "{script}");
        }
        let missing = CheckConfig { program: vec!["/no/such/program".to_owned()], ..sh("", LONG) };
        assert!(run(&missing, &subject()).await.unwrap_err().0.contains("/no/such/program"));
    }

    /// Mimics the documented behaviour of clamdscan: 1 for a virus, 2 for an error, and a special signature name for
    /// files over a limit.
    #[tokio::test]
    async fn scanner_errors_are_inconclusive_and_skipped_files_are_marked() {
        let scan = async |script: &str| {
            let not_scanned = Some("Heuristics.Limits.Exceeded".to_owned());
            run(&CheckConfig { not_scanned, ..sh(script, LONG) }, &subject()).await
        };
        assert_eq!(scan("exit 0").await, Ok(CheckVerdict::Accepted));
        let with_leftover_child = scan("echo Heuristics.Limits.Exceeded; sleep 60 & exit 0").await;
        assert_eq!(with_leftover_child, Ok(CheckVerdict::NotScanned("Heuristics.Limits.Exceeded".to_owned())));
        let found = "file: Eicar-Signature FOUND";
        assert_eq!(scan(&format!("echo {found}; exit 1")).await, Ok(CheckVerdict::Rejected(found.to_owned())));
        let failed = scan("echo ERROR: Could not connect to clamd; exit 2").await;
        assert!(failed.unwrap_err().0.contains("Could not connect"));
        let large = "file: Heuristics.Limits.Exceeded.MaxFileSize FOUND";
        assert_eq!(scan(&format!("echo {large}; exit 1")).await, Ok(CheckVerdict::NotScanned(large.to_owned())));
        assert_eq!(scan(&format!("echo {large}; exit 0")).await, Ok(CheckVerdict::NotScanned(large.to_owned())));
    }

    #[tokio::test]
    async fn a_virus_in_a_partly_scanned_file_is_rejected() {
        let found = "file: Eicar-Signature FOUND";
        let large = "file: Heuristics.Limits.Exceeded.MaxFileSize FOUND";
        let many = format!("for n in $(seq 200); do echo {large}; done");
        for script in [
            format!("echo {found}; echo {large}; exit 1"),
            format!("echo {large}; echo {found} >&2; exit 1"),
            format!("echo {found}; {many}; exit 1"),
            "exit 1".to_owned(),
        ] {
            let not_scanned = Some("Heuristics.Limits.Exceeded".to_owned());
            let result = run(&CheckConfig { not_scanned, ..sh(&script, LONG) }, &subject()).await;
            assert!(matches!(result, Ok(CheckVerdict::Rejected(_))), "{script}: {result:?}");
        }
    }

    #[test]
    fn only_status_1_rejects_unless_others_are_listed() {
        for (refuse_on, expected) in [(vec![], vec![1]), (vec![3, 13], vec![3, 13])] {
            let config = CheckConfig { refuse_on, ..sh("", LONG) };
            let rejecting: Vec<_> = (1..256).filter(|status| rejects(&config, *status)).collect();
            assert_eq!(rejecting, expected);
        }
    }

    #[tokio::test]
    async fn the_program_receives_the_path_and_environment_variables() {
        let script = r#"[ "$1|$2" = "/some where/file|m-0123456789" ] || exit 3
            [ "$MICROTOME_NAME" = '; touch "$(pwd)"' ] || exit 4
            [ "$MICROTOME_SIZE|$MICROTOME_MEDIA_TYPE|$MICROTOME_SPACE|$MICROTOME_CASE" = "7|image/tiff|lab|" ] || exit 5
            read line && exit 6
            exit 0"#;
        assert_eq!(shell(script, LONG).await, Ok(CheckVerdict::Accepted));
    }

    #[tokio::test]
    async fn a_hanging_program_is_killed_with_its_children() {
        let dir = tempfile::tempdir().unwrap();
        let pid_file = dir.path().join("begun");
        let script = format!("sleep 1000 & echo $! > {}; wait", pid_file.display());
        let start = Instant::now();
        let result = shell(&script, Duration::from_secs(2)).await;
        assert!(result.unwrap_err().0.contains("within 2 s") && start.elapsed() < LONG);
        let child = std::fs::read_to_string(&pid_file).unwrap();
        let is_gone = || {
            let status = std::fs::read_to_string(format!("/proc/{}/stat", child.trim())).unwrap_or_default();
            status.is_empty() || status.contains(") Z ")
        };
        while !is_gone() {
            assert!(start.elapsed() < LONG, "the child process is still running");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    #[tokio::test]
    async fn long_output_is_read_to_the_end() {
        let result = shell("yes no | head -c 9999999; echo last; exit 1", LONG).await;
        let Ok(CheckVerdict::Rejected(reason)) = result else { panic!("{result:?}") };
        assert!(reason.len() <= CHECK_REASON_LEN_MAX && reason.ends_with("no last"), "{}", reason.len());
    }
}
