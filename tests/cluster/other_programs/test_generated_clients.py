"""Clients that are generated from /openapi.json do an application's job, with only a service account's token."""

import base64
import importlib
import inspect
import io
import json
import pkgutil
import re
import shutil
import subprocess
import sys
from datetime import datetime
from pathlib import Path
from types import SimpleNamespace

import httpx
import numpy as np
import pytest
import tifffile
from manual_pages import blocks
from servers import Cluster, eventually
from slide_writing import picture

PIXELS = np.pad(picture(256, 256), [(128, 128), (128, 128), (0, 0)], constant_values=245)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), nodes=2) as cluster:
        (cluster.folder / "openapi.json").write_bytes(cluster.request("/openapi.json").content)
        yield cluster


@pytest.fixture(scope="module")
def application(cluster):
    cluster.run("users", "add", "backend", "--service")
    cluster.run("spaces", "set", "app", "--member", "user:backend=manager")
    slide = cluster.folder / "slide.tiff"
    tifffile.imwrite(slide, PIXELS, tile=(256, 256), resolution=(2500, 2500), resolutionunit="CENTIMETER")
    return SimpleNamespace(
        token=cluster.run("users", "token", "backend", "--label", "application"),
        node=next(node for node in cluster.request("/v1/nodes").json()["items"] if node["name"] == "node-1"),
        slide=slide,
    )


def succeed(folder, *command):
    done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == 0, done.stdout[:5000]
    return done.stdout


def described_operations(cluster):
    paths = json.loads((cluster.folder / "openapi.json").read_text())["paths"]
    return [operation["operationId"] for methods in paths.values() for operation in methods.values()]


@pytest.fixture(scope="module")
def generated(cluster):
    """The Python package, with its operations in `api`, whatever their tags."""
    (settings,) = blocks("guide/application.md", "yaml")
    (cluster.folder / "tus.yml").write_text(settings)
    project = cluster.folder / "microtome-client"
    options = ["--path=openapi.json", "--config=tus.yml"]
    succeed(cluster.folder, sys.executable, "-m", "openapi_python_client", "generate", "--fail-on-warning", *options)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(project)
        package = importlib.import_module("microtome_client")
        api = {}
        for module in pkgutil.walk_packages([str(project / "microtome_client/api")], "microtome_client.api."):
            if not module.ispkg:
                api[module.name.rpartition(".")[2]] = importlib.import_module(module.name)
        yield SimpleNamespace(
            api=SimpleNamespace(**api),
            models=package.models,
            File=package.types.File,
            Client=package.Client,
            AuthenticatedClient=package.AuthenticatedClient,
        )


def test_python_has_every_operation(cluster, generated):
    assert len(vars(generated.api)) == len(described_operations(cluster))


def test_python_does_the_job(cluster, application, generated):
    api = generated.api
    models = generated.models
    slide = application.slide.read_bytes()
    backend = generated.AuthenticatedClient(cluster.url, token=application.token, follow_redirects=True)

    def with_ticket(url, ticket):
        return generated.Client(url, follow_redirects=True, httpx_args={"params": {"token": ticket}})

    def code(answer):
        assert isinstance(answer, models.Problem), answer
        return answer.code

    metadata = models.CreateMaterialMetadata.from_dict({"client": "python"})
    node = application.node["id"]
    body = models.CreateMaterial(
        name="slide.tiff", size=len(slide), space="app", node=f"{node}!", user="ada", metadata=metadata
    )
    created = api.create_material.sync(client=backend, body=body)
    assert created.state == models.MaterialState.RECEIVING
    assert created.upload_url.startswith(application.node["url"])

    def send(offset, **more):
        return api.append_to_upload.sync_detailed(
            created.id,
            client=with_ticket(application.node["url"], httpx.URL(created.upload_url).params["token"]),
            body=generated.File(io.BytesIO(slide[offset:])),
            tus_resumable=models.AppendToUploadTusResumable("1.0.0"),
            upload_offset=str(offset),
            **more,
        )

    assert code(send(1).parsed) == models.Code.OFFSET_MISMATCH
    damaged = send(0, upload_checksum=f"sha1 {base64.b64encode(bytes(20)).decode()}")
    assert damaged.status_code == 460
    assert code(damaged.parsed) == models.Code.CHECKSUM_MISMATCH
    assert send(0).status_code == 204

    def show():
        return api.show_material.sync(created.id, client=backend)

    eventually(lambda: show().state == models.MaterialState.READY and isinstance(show().content, models.ContentSlide))

    def listed(where):
        return [material.id for material in api.list_materials.sync(client=backend, space="app", where=[where]).items]

    assert listed("client=python") == [created.id]
    assert listed("client=none") == []

    body = models.CreateToken(scope=[models.TicketRight.PIXELS], user="ada")
    ticket = api.create_material_token.sync(created.id, client=backend, body=body)
    assert ticket.user == "ada"
    viewer = with_ticket(cluster.url, ticket.token)
    region = api.get_region.sync(created.id, client=viewer, x=200, y=200, w=8, h=4, format_=models.GetRegionFormat.RAW)
    assert region.payload.read() == PIXELS[200:204, 200:208].tobytes()
    assert api.get_tile.sync(created.id, 0, 0, 0, client=viewer).payload.read(2) == b"\xff\xd8"
    assert code(api.get_file.sync(created.id, client=viewer)) == models.Code.FORBIDDEN
    assert api.get_file.sync(created.id, client=backend).payload.read() == slide

    assert code(api.create_run.sync(client=backend, body=models.CreateRun(pipeline="tissue"))) == models.Code.BAD_RUN
    submitted = api.create_run.sync(client=backend, body=models.CreateRun(pipeline="tissue", inputs=[created.id]))
    ends = [models.RunState.DONE, models.RunState.ERROR]
    eventually(lambda: api.show_run.sync(submitted.id, client=backend).state in ends)
    run = api.show_run.sync(submitted.id, client=backend)
    assert run.state == models.RunState.DONE, run
    assert run.result["fraction"] > 0
    mask = next(output.material for output in run.outputs if output.name == "mask")
    assert api.get_file.sync(mask, client=backend).payload.read(4) == b"\x89PNG"

    assert code(api.list_materials.sync(client=generated.Client(cluster.url))) == models.Code.UNAUTHORIZED
    body = models.CreateMaterial(name="", size=1, space="app")
    assert code(api.create_material.sync(client=backend, body=body)) == models.Code.BAD_REQUEST

    assert api.delete_material.sync_detailed(created.id, client=backend).status_code == 202
    assert listed("client=python") == []
    assert code(show()) == models.Code.NOT_FOUND


def with_times(value):
    """Python spells a time differently."""
    if isinstance(value, dict):
        return {name: with_times(field) for name, field in value.items()}
    if isinstance(value, list):
        return [with_times(item) for item in value]
    if isinstance(value, str) and re.fullmatch(r"[\d-]+T[\d:.]+(Z|\+00:00)", value):
        return datetime.fromisoformat(value)
    return value


def test_python_loses_no_part_of_an_answer(cluster, application, generated):
    """It reads all that takes no argument."""
    cluster.put(application.slide)
    client = generated.AuthenticatedClient(cluster.url, token=cluster.token)
    compared = []
    for name, operation in vars(generated.api).items():
        parameters = inspect.signature(operation._get_kwargs).parameters.values()
        needs_arguments = any(parameter.default is parameter.empty for parameter in parameters)
        # The stream of events does not end.
        if needs_arguments or operation._get_kwargs()["method"] != "get" or name == "listen":
            continue
        answer = operation.sync_detailed(client=client)
        if hasattr(answer.parsed, "to_dict"):
            assert with_times(answer.parsed.to_dict()) == with_times(json.loads(answer.content)), name
            compared.append(name)
    assert {"list_materials", "list_nodes", "list_spaces", "list_audit", "list_pipelines"} <= set(compared)


@pytest.mark.needs("npm")
def test_typescript_compiles_strictly_and_does_the_job(cluster, application, tmp_path):
    shutil.copytree(Path(__file__).with_name("generated_clients"), tmp_path, dirs_exist_ok=True)
    succeed(tmp_path, "npm", "ci", "--prefer-offline", "--ignore-scripts", "--no-audit")
    tools = tmp_path / "node_modules/.bin"
    said = succeed(tmp_path, tools / "openapi-typescript", cluster.folder / "openapi.json", "--output", "api.ts")
    assert len(said.splitlines()) == 2, f"more than its version and its result: {said}"
    types = (tmp_path / "api.ts").read_text()
    assert [name for name in described_operations(cluster) if f'operations["{name}"]' not in types] == []
    succeed(tmp_path, tools / "tsc")
    succeed(tmp_path, "node", "job.js", cluster.url, application.token, application.node["id"], application.slide)
