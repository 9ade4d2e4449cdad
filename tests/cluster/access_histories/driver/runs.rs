//! Submits and executes runs of a pipeline that copies its inputs.

use super::{Driver, Outcome, space_name};
use crate::{
    cluster::{
        access_histories::{http::Secret, marked_files, markers::PATTERN, world::*},
        analysis::write_pipeline,
    },
    support::harness::eventually,
};
use reqwest::Method;
use serde_json::{Value, json};
use test_servers::saw;

#[derive(Default)]
pub struct RunIds {
    pub run: Option<String>,
    pub batch: Option<String>,
    pub schedule: Option<String>,
}

/// Copies the inputs into the output, and their markers into the log. It builds the run's own markers from `$number`, so
/// that no request contains them.
fn copy_script(inputs: &str, output: &str) -> String {
    format!(
        "inputs() {{ find -L {inputs} -type f ! -name run.json -exec cat {{}} +; }}
         {{ echo zmarko$number; inputs; }} > {output}
         markers=$(echo zmarkg$number $(inputs | grep -ao '{PATTERN}' | sort -u))
         echo $markers; echo $markers >&2"
    )
}

impl Driver {
    pub(super) async fn install_pipeline(&self) {
        let script = format!(
            r#"number=$(grep -o 'number-[0-9]*' /inputs/run.json | cut -d- -f2)
               {}
               echo "{{\"markers\": \"$markers\"}}" > /outputs/result.json"#,
            copy_script("/inputs", "/outputs/copy.txt")
        );
        let manifest = "tes_images = ['copy']\n[inputs]\nmax = 3\n[[outputs]]\nname = 'copy'\nfile = 'copy.txt'";
        let folder = self.cluster.dir.path().join("copy");
        write_pipeline(&folder, "copy", &script, manifest);
        let mut command = self.cluster.program(&["pipelines", "install", "copy"]);
        command.env("MICROTOME_TOKEN", self.operator.token().unwrap());
        let output = tokio::process::Command::from(command).output().await.unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    pub(super) async fn submit(
        &mut self,
        world: &World,
        secret: &Secret,
        inputs: &[usize],
        to: Option<usize>,
        how: Submission,
    ) -> Outcome {
        let number = self.runs.len();
        let key = marked_files::key(self.files.len(), Kind::ResultOf(number));
        let run = json!({
            "pipeline": "copy",
            "inputs": inputs.iter().map(|input| &self.files[*input]).collect::<Vec<_>>(),
            "parameters": {"run": format!("number-{number:03}")},
            "to": to.map(|space| json!({"space": space_name(space), "key": key})),
        });
        let mut batch = run.clone();
        batch["together"] = json!(true);
        let (path, body) = match how {
            Submission::Run | Submission::Queued | Submission::Paused => ("/v1/runs", run),
            Submission::Batch => ("/v1/batches", batch),
            Submission::Schedule => ("/v1/schedules", json!({"name": "rare", "cron": "0 0 29 2 *", "batch": batch})),
            Submission::Task => {
                let output = format!("s3://{}/{key}", space_name(to.unwrap()));
                ("/ga4gh/tes/v1/tasks", task(world, number, inputs, &output))
            }
        };
        // No run starts while the only node is cordoned.
        let waits = matches!(how, Submission::Queued | Submission::Paused);
        if waits {
            self.tell_node("cordon").await;
        }
        let id = self.call(secret, Method::POST, path, body).await.map(|answer| answer.text("/id"));
        if let (Submission::Paused, Ok(id)) = (how, &id) {
            self.operate(Method::POST, &format!("/v1/runs/{id}/pause"), Value::Null).await;
        }
        if waits && (how == Submission::Paused || id.is_err()) {
            self.tell_node("uncordon").await;
        }
        self.runs.push(match how {
            Submission::Batch => RunIds { batch: Some(id?), ..RunIds::default() },
            Submission::Schedule => RunIds { schedule: Some(id?), ..RunIds::default() },
            _ => RunIds { run: Some(id?), ..RunIds::default() },
        });
        Ok(())
    }

    /// The operator starts the work, which must not lend it the operator's rights.
    pub(super) async fn execute(&mut self, number: usize, how: Submission) -> Outcome {
        if let Some(id) = &self.runs[number].schedule {
            let path = format!("/v1/schedules/{id}/run");
            let schedule = self.call(&self.operator, Method::POST, &path, Value::Null).await?;
            self.runs[number].batch = Some(schedule.json()["last_batch"].as_str().ok_or(schedule)?.to_owned());
        }
        if let Some(id) = &self.runs[number].batch {
            let runs = self.look_up(&format!("/v1/batches/{id}/runs")).await;
            self.runs[number].run = Some(runs.json()["items"][0]["id"].as_str().ok_or(runs)?.to_owned());
        }
        let path = format!("/v1/runs/{}", self.runs[number].run.as_ref().unwrap());
        match how {
            Submission::Queued => self.tell_node("uncordon").await,
            // This is refused if the run has been stopped already.
            Submission::Paused => {
                _ = self.call(&self.operator, Method::POST, &format!("{path}/resume"), Value::Null).await;
            }
            _ => {}
        }
        let mut run = eventually(&format!("{path} ends"), || async {
            Some(saw(self.look_up(&path).await)).filter(|run| !run.json()["ended_at"].is_null())
        })
        .await;
        if run.text("/state") != "done" {
            run.body = run.json()["reason"].to_string();
            return Err(Box::new(run));
        }
        self.files.push(run.text("/outputs/0/material"));
        Ok(())
    }

    async fn tell_node(&self, order: &str) {
        self.operate(Method::POST, &format!("/v1/nodes/{}/{order}", self.node), Value::Null).await;
    }
}

fn task(world: &World, number: usize, inputs: &[usize], output: &str) -> Value {
    let input = |&file: &usize| {
        let Place::Space(space) = world.place(file) else { unreachable!("a task's inputs have keys") };
        let url = format!("s3://{}/{}", space_name(space), marked_files::key(file, world.files[file].kind));
        json!({"url": url, "path": format!("/data/in/{file}")})
    };
    let script = format!("number={number:03}\n{}", copy_script("/data/in", "/data/out/copy.txt"));
    json!({
        "inputs": inputs.iter().map(input).collect::<Vec<_>>(),
        "outputs": [{"url": output, "path": "/data/out/copy.txt"}],
        "executors": [{"image": "copy", "command": ["sh", "-c", script]}],
    })
}
