"""Under /v1 no part of a request is dropped, and a checksum only verifies."""

import re
from pathlib import Path

import pytest
import requests
from blake3 import blake3
from node_rack import Rack
from servers import eventually, quick_session

TUS = {"Tus-Resumable": "1.0.0"}
# A refusal names the first unknown parameter. So with this one last, a request tries all others and changes nothing.
UNKNOWN = "no_such_parameter"
AT_NODES = re.compile(r"/v1/materials/\{id\}/(file|dicom|slide|icc|associated|shapes)")
# A server has made these values, and its client only hands them on. They are stored or answered too.
HANDED_ON = {"Agreed", "Amount", "CopiedItem", "CopiedRun", "Output", "PopulationChange", "PortableNote", "Tie"}


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with Rack(tmp_path_factory.mktemp("lab"), nodes=2) as cluster:
        eventually(lambda: len(cluster.request("/v1/nodes/candidates").json()["items"]) == 2)
        yield cluster


@pytest.fixture(scope="module")
def description(lab):
    return lab.request("/openapi.json").json()


def operations(description):
    for path, methods in description["paths"].items():
        for method, operation in methods.items():
            # The answer to HEAD has no text, and that to OPTIONS is the same for all routes.
            if path.startswith("/v1") and method not in ("head", "options"):
                yield method.upper(), path, operation


def create(lab, content, name, **fields):
    return lab.request("/v1/materials", "POST", json={"name": name, "size": len(content), **fields})


def store(lab, content, name, **fields):
    created = create(lab, content, name, **fields)
    assert created.status_code == 201, created.text
    headers = TUS | {"Upload-Offset": "0", "Content-Type": "application/offset+octet-stream"}
    headers["Authorization"] = f"Bearer {lab.token}"
    requests.patch(created.json()["upload_url"], content, headers=headers).raise_for_status()
    lab.wait_until_idle()
    return created.json()["id"]


def refusal(response):
    assert response.status_code == 400, f"{response.request.method} {response.url}: {response.text}"
    return response.json()["detail"]


def filled(template, material):
    return re.sub(r"\{\w+\}", "1", template.replace("{id}", material))


def assert_accepted(lab, material, method, template, names):
    """Asks each kind of server that serves the route. They must also agree on what it takes."""
    path = filled(template, material)
    servers = [lab.url, lab.node_url(0)] if method == "GET" and AT_NODES.match(template) else [lab.url]
    query = dict.fromkeys(names, "1") | {"token": lab.token, UNKNOWN: "1"}
    with quick_session() as session:
        details = {refusal(session.request(method, url + path, params=query, allow_redirects=False)) for url in servers}
    assert len(details) == 1, f"{template}: {details}"
    assert details.pop().startswith(f"unknown parameter '{UNKNOWN}'"), f"{method} {template} refuses one of {names}"


def test_every_route_takes_what_is_described_and_nothing_else(lab, description):
    material = store(lab, b"described", "described.bin")
    for method, template, operation in operations(description):
        names = [it["name"] for it in operation.get("parameters", []) if it.get("in") == "query"]
        assert_accepted(lab, material, method, template, names)
        if "requestBody" not in operation:
            path = filled(template, material)
            assert "takes no body" in refusal(lab.request(path, method, json={UNKNOWN: 1})), f"{method} {template}"


def test_all_parameters_of_the_last_release_stay_accepted(lab):
    material = store(lab, b"released", "released.bin")
    lines = Path(__file__).with_name("parameters_of_0_9_0.txt").read_text().splitlines()
    routes = [line.split() for line in lines if not line.startswith("#")]
    assert len(routes) > 90
    for method, template, *names in routes:
        assert_accepted(lab, material, method, template, names)


def test_no_json_body_ignores_a_field(description):
    schemas = description["components"]["schemas"]
    seen = set(HANDED_ON)

    def assert_closed(schema, name):
        if isinstance(schema, list):
            for part in schema:
                assert_closed(part, name)
        if not isinstance(schema, dict):
            return
        referred = schema.get("$ref", "").rpartition("/")[2]
        if referred and referred not in seen:
            seen.add(referred)
            assert_closed(schemas[referred], referred)
        if "properties" in schema:
            is_closed = False in (schema.get("additionalProperties"), schema.get("unevaluatedProperties"))
            assert is_closed, f"{name} needs #[serde(deny_unknown_fields)]"
        for keyword, value in schema.items():
            assert_closed(list(value.values()) if keyword == "properties" else value, name)

    for _, template, operation in operations(description):
        assert_closed(operation.get("requestBody", {}).get("content", {}).get("application/json"), template)
    assert "CreateMaterial" in seen


def test_a_misplaced_option_changes_nothing_and_is_told_its_place(lab):
    material = store(lab, b"kept", "kept.bin")
    path = f"/v1/materials/{material}"
    assert "did you mean 'for_good'?" in refusal(lab.request(f"{path}?for-good=true", "DELETE"))
    assert "more than once" in refusal(lab.request(f"{path}?for_good=false&for_good=true", "DELETE"))
    assert "give 'population' in the JSON body" in refusal(lab.request(f"{path}?population=1", "PATCH", json={}))
    assert lab.request(path).json()["population"] == 2
    assert "did you mean 'where'?" in refusal(lab.request("/v1/materials?filter=batch%3D12"))
    assert "did you mean 'clones'?" in refusal(lab.request("/v1/cluster/bandwidth", "PUT", json={"clone": 10**9}))
    limit = {"clones": 10**9}
    assert lab.request("/v1/cluster/bandwidth", "PUT", json=limit).json() == limit

    removal = lab.request("/v1/nodes/n-1/remove", "POST", json={"dry_run": True})
    assert refusal(removal) == "this request takes no body: give 'dry_run' in the query"
    assert lab.request("/v1/nodes/n-1/remove?dry_run=true", "POST", json={}).ok
    assert lab.request("/v1/nodes/n-1").json()["lifecycle"] == "member"

    headers = TUS | {"Authorization": f"Bearer {lab.token}"}
    creation = requests.post(f"{lab.url}/v1/uploads", b"lost", headers=headers | {"Upload-Length": "4"})
    assert "application/offset+octet-stream" in refusal(creation)
    upload = create(lab, b"half", "half.bin").json()["upload_url"]
    assert "takes no body" in refusal(requests.delete(upload, json={"dry_run": True}, headers=headers))
    assert requests.head(upload, headers=headers).headers["Upload-Offset"] == "0"


def test_a_checksum_answers_with_a_stored_file_only_if_asked(lab):
    content = b"the same slide"
    same = {"space": "app", "blake3": blake3(content).hexdigest()}
    first = store(lab, content, "first.bin", metadata={"accession": "17"}, **same)
    assert create(lab, content, "other.bin", skip_if_stored=True, **same).json()["id"] == first
    assert "needs blake3" in refusal(create(lab, content, "other.bin", skip_if_stored=True, space="app"))

    for name in "first.bin", "second.bin":
        second = store(lab, content, name, metadata={"accession": "18"}, **same)
        assert second != first
        assert lab.request(f"/v1/materials/{second}", "DELETE").ok
    assert lab.request(f"/v1/materials/{first}").json()["metadata"] == {"accession": "17"}

    for field in "key", "path":
        named = {field: f"{field}/first.bin"}
        stored = store(lab, content, "first.bin", **named, **same)
        assert stored != first
        again = create(lab, content, "first.bin", **named, **same)
        assert again.status_code == 200
        assert again.json()["id"] == stored


def test_put_still_skips_what_is_stored(lab):
    (lab.folder / "once.bin").write_bytes(b"once")
    first = lab.put("once.bin")
    assert lab.put("once.bin", "--once") == first
