"""Runs tasks with py-tes, the client that Snakemake and cwl-tes use."""

import sys

import requests
import tes

SERVER = sys.argv[1]
client = tes.HTTPClient(SERVER, timeout=240)


def finished(task):
    return client.get_task(client.wait(client.create_task(task), timeout=240).id, "FULL")


def stored(key):
    response = requests.get(f"{SERVER}/v1/spaces/lab/files/{key}")
    return response.text if response.ok else None


def shell(script, image="debian:12", **more):
    return tes.Executor(image=image, command=["sh", "-c", script], **more)


assert client.get_service_info().type["artifact"] == "tes"
for name, image in [("process", "debian:12"), ("container", "quay.io/lab/shell:1")]:
    task = finished(
        tes.Task(
            name=name,
            tags={"kind": name},
            inputs=[
                tes.Input(url="s3://lab/in/a b.txt", path="/work/a.txt"),
                tes.Input(url="s3://lab/in/", path="/inputs", type="DIRECTORY"),
                tes.Input(content="given", path="/tmp/c"),
            ],
            outputs=[
                tes.Output(url=f"s3://lab/{name}/out.txt", path="/work/out.txt"),
                tes.Output(url=f"s3://lab/{name}", path="/work", type="DIRECTORY"),
                tes.Output(url=f"s3://lab/{name}/globbed/", path="/outputs/*.csv", path_prefix="/outputs/"),
            ],
            volumes=["/shared"],
            resources=tes.Resources(cpu_cores=1, ram_gb=0.5, disk_gb=50.0),
            executors=[
                shell("cat a.txt /inputs/more/b.txt - > /shared/x; exit 3", image, workdir="/work", stdin="/tmp/c", ignore_error=True),
                shell("cat /shared/x; echo $WORD; echo no > /work/a.txt || echo kept", image, env={"WORD": "it's"}, stdout="/work/out.txt"),
                shell("echo 1 > /outputs/1.csv; : > /outputs/empty.csv; echo > /outputs/2.txt", image),
            ],
        )
    )
    assert task.state == "COMPLETE", task.logs
    assert stored(f"{name}/out.txt") == "abgivenit's\nkept\n"
    assert [stored(f"{name}/{key}") for key in ["globbed/1.csv", "globbed/empty.csv", "globbed/2.txt", "a.txt"]] == ["1\n", "", None, None]
    assert [(file.path, file.size_bytes) for file in task.logs[0].outputs] == [("/work/out.txt", 17), ("/outputs/1.csv", 2), ("/outputs/empty.csv", 0)]

failed = finished(tes.Task(executors=[shell("echo why >&2; exit 7"), shell("true")]))
assert (failed.state, failed.logs[0].logs[0].exit_code, failed.logs[0].logs[0].stderr.strip()) == ("EXECUTOR_ERROR", 7, "why")
link = finished(tes.Task(executors=[shell("ln -s /etc/passwd /out/x")], outputs=[tes.Output(url="s3://lab/x", path="/out/x")]))
assert link.state == "SYSTEM_ERROR" and "has not written /out/x" in link.logs[0].system_logs[0]
slow = client.create_task(tes.Task(executors=[shell("sleep 600")]))
client.cancel_task(slow)
assert client.get_task(slow, "MINIMAL").state == "CANCELED"

TASKS = f"{SERVER}/ga4gh/tes/v1/tasks"
page = client.list_tasks(page_size=3)
assert len(page.tasks) == 3 and len(client.list_tasks(page_token=page.next_page_token).tasks) == 2
for query, names in [("name_prefix=pro", ["process"]), ("tag_key=kind&tag_value=container", ["container"]), ("state=COMPLETE", ["container", "process"])]:
    assert [task["name"] for task in requests.get(f"{TASKS}?view=BASIC&{query}").json()["tasks"]] == names

for change, cause in [
    ({"executors": [{"image": "ubuntu", "command": ["true"]}]}, "tes_images"),
    ({"inputs": [{"url": "file:///etc/passwd", "path": "/a/b"}]}, "s3://SPACE/KEY"),
    ({"inputs": [{"url": "s3://lab/missing", "path": "/a/b"}]}, "does not exist"),
    ({"outputs": [{"url": "s3://lab/x", "path": "/usr/bin/x"}]}, "belongs to the system"),
    ({"inputs": [{"content": "", "path": "/a"}], "volumes": ["/a/b"]}, "both an input file and a folder"),
    ({"volumes": ["/a/../etc"]}, "without '..'"),
    ({"resources": {"ram_gb": 64}}, "allows 2048 MiB"),
    ({"resources": {"cpu_cores": 100000}}, "fits on no node"),
]:
    response = requests.post(TASKS, json={"executors": [{"image": "debian:12", "command": ["true"]}], "name": None, **change})
    assert response.status_code in (400, 422) and cause in response.json()["detail"], response.text
