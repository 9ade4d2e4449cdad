"""Logins, tokens, TLS, and where tokens are sent."""

import base64
import hmac
import json
import pickle
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import numpy as np
import pytest
from local_cluster import SECRET, TIMEOUT, Cluster
from mock_server import mock_server, response

import microtome

PASSWORD = "a long password"


def expired(token):
    """Returns the same token as if it had been signed with the secret a day earlier."""
    header = base64.urlsafe_b64encode(b'{"alg":"HS256"}').decode()
    payload = token.split(".")[1]
    claims = json.loads(base64.urlsafe_b64decode(payload + "=="))
    claims.update({name: claims[name] - 86400 for name in ("iat", "nbf", "exp") if name in claims})
    signed = header.encode() + b"." + base64.urlsafe_b64encode(json.dumps(claims).encode()).rstrip(b"=")
    signature = base64.urlsafe_b64encode(hmac.digest(SECRET.encode(), signed, "sha256")).rstrip(b"=")
    return (signed + b"." + signature).decode()


@pytest.fixture(scope="module")
def password_file(cluster):
    """Creates the user ada."""
    cluster.client._transport.post("/v1/users", {"name": "ada", "password": PASSWORD})
    path = cluster.folder / "password"
    path.write_text(PASSWORD)
    return path


def change_login(home, change):
    path = home / ".config/microtome/credentials.json"
    document = json.loads(path.read_text())
    change(document["logins"][0])
    path.write_text(json.dumps(document))
    return document["logins"][0]


def user_of(client):
    return client._transport.get("/v1/me")["user"]["name"]


def test_the_login_of_the_command_line_is_used_and_refreshed(cluster, password_file, home):
    cluster.command("login", "ada", "--password-file", password_file, HOME=str(home))
    assert user_of(microtome.Client()) == "ada"
    old = change_login(home, lambda login: login.update(access_ends_at="2020-01-01T00:00:00.5Z"))
    # A second use of the refresh token would end the session.
    with ThreadPoolExecutor(4) as threads:
        assert set(threads.map(user_of, [microtome.Client() for _ in range(4)])) == {"ada"}
    assert change_login(home, lambda login: None)["refresh_token"] != old["refresh_token"]
    assert "ada" in cluster.command("account", "show", HOME=str(home))


def test_a_login_from_python_is_saved_privately(cluster, password_file, home, stored):
    client = microtome.Client()
    with pytest.raises(microtome.ApiError, match="microtome login"):
        list(client.materials())
    client.login("ada", PASSWORD)
    assert "ada" in cluster.command("account", "show", HOME=str(home))
    assert (home / ".config/microtome/credentials.json").stat().st_mode & 0o777 == 0o600

    # The server's clock decides, whatever the file says.
    login = change_login(home, lambda login: login.update(access_token=expired(login["access_token"])))
    slide = client.slide(client.upload(stored("deflate.svs")[0]))
    assert slide.read_array((0, 0), 4).shape == (4, 4, 3)
    assert login["access_token"][:20].encode() not in pickle.dumps(slide)
    with pytest.raises(microtome.ApiError) as raised:
        client.slide(stored("rgb.svs")[1])
    assert raised.value.status in (403, 404)


def test_slides_are_opened_by_id_url_and_pointer(cluster, stored, monkeypatch, tmp_path):
    path, material = stored("rgb.svs")
    monkeypatch.setenv("MICROTOME_TOKEN", cluster.token)
    [pointer] = cluster.client.write_pointers([material], tmp_path)
    url = f"{cluster.url}/view/{material.id}"
    for name in [material, material.id, url, f"{url}?x=1#y", url.replace("//", "/"), pointer, str(pointer)]:
        assert microtome.Slide(name).dimensions == (1920, 1440)
    assert cluster.token not in pointer.read_text()
    with pytest.raises(FileExistsError):
        cluster.client.write_pointers([material], path.parent)


def test_a_node_serves_as_the_server(cluster, stored):
    client = microtome.Client(cluster.nodes[0].url, token=cluster.token)
    assert client.slide(stored("rgb.svs")[1]).level_count == 3


def test_a_token_for_one_material_opens_it(cluster, stored):
    material = stored("rgb.svs")[1]
    client = microtome.Client(token=cluster.command("cluster", "token", "--material", material.id))
    assert client.slide(material).read_array((0, 0), 4).shape == (4, 4, 3)


def test_a_token_for_uploads_only_starts_and_resumes_one(cluster, stored):
    path, material = stored("deflate.svs")
    client = microtome.Client(token=cluster.command("cluster", "token", "--space", "scanner"))
    with pytest.raises(ZeroDivisionError):
        client.upload(path, name="scanned", progress=lambda done, total: 1 / 0)
    uploaded = client.upload(path, name="scanned")
    assert [other.id for other in cluster.client.materials() if other.name == "scanned"] == [uploaded.id]
    cluster.wait_until_idle()
    assert cluster.client.material(uploaded).blake3 == material.blake3


def test_a_ticket_for_pixels_opens_the_slide_without_its_label(client, stored):
    material = stored("rgb.svs")[1]
    ticket = client.ticket(material, scope=["pixels"], user="ada")
    assert (ticket.scope, ticket.user) == (("pixels",), "ada")
    slide = microtome.Client(token=ticket.token).slide(material.id)
    assert np.array_equal(slide.read_array((0, 0), 900), client.slide(material).read_array((0, 0), 900))
    assert not slide.associated_images


def test_an_expired_ticket_is_renewed(client, stored):
    material = stored("rgb.svs")[1]
    slide = client.slide(material)
    access = slide._fetcher._access
    old = expired(access.token)
    with pytest.raises(microtome.ApiError, match="material_token_expired"):
        microtome.Client(token=old).material(material)
    slide._fetcher._access = replace(access, token=old)
    assert np.array_equal(slide.read_array((0, 0), 900), client.slide(material).read_array((0, 0), 900))
    assert slide._fetcher._access.token != old


def test_a_cluster_without_tokens(stored, tmp_path):
    with Cluster(tmp_path, nodes=1, secret=None) as open_cluster:
        material = open_cluster.store(stored("deflate.svs")[0])
        for token in (None, "ignored"):
            client = microtome.Client(open_cluster.url, token=token, timeout=TIMEOUT)
            assert client.slide(material).read_array((0, 0), 4).shape == (4, 4, 3)


def test_tls_reaches_the_nodes(cluster, client, stored, tmp_path):
    path, _ = stored("rgb.svs")
    url = cluster.url.replace("http:", "https:")
    with pytest.raises(microtome.MicrotomeError, match="microtome cluster ca"):
        list(microtome.Client(url, token=cluster.token).materials())
    (tmp_path / "ca.pem").write_text(cluster.command("cluster", "ca"))
    secure = microtome.Client(url, token=cluster.token, ca=tmp_path / "ca.pem")
    material = secure.upload(path)
    slide = secure.slide(material)
    assert np.array_equal(slide.read_array((0, 0), 900), client.slide(material).read_array((0, 0), 900))
    assert all(node.startswith("https:") for node in slide._fetcher._access.nodes)
    assert secure.read(material) == path.read_bytes()


def test_a_url_of_another_host_gets_no_token(cluster, client, password_file, monkeypatch):
    monkeypatch.setenv("MICROTOME_TOKEN", cluster.token)
    with mock_server(lambda path: response(404)) as (url, requests):
        for given in (None, client):
            with pytest.raises(microtome.ApiError):
                microtome.Slide(f"{url}/view/m-0000000000", client=given)
        # A pointer file can list several servers.
        with pytest.raises(microtome.ApiError):
            microtome.Slide(f"{url},{cluster.url}/view/m-0000000000")
        monkeypatch.setenv("MICROTOME_SERVER", cluster.nodes[0].url)
        microtome.Client(cluster.url).login("ada", PASSWORD)
        with pytest.raises(microtome.ApiError, match=r"not_found|forbidden"):
            microtome.Slide(f"{url},{cluster.url}/view/m-0000000000")
    assert [headers["Authorization"] for _, headers in requests] == [None, None]


@pytest.mark.parametrize("status", [302, 307])
def test_a_redirect_to_a_login_page_is_not_followed(status):
    with (
        mock_server(lambda path: response(200)) as (other, requests),
        mock_server(lambda path: response(status, Location=f"{other}/login?next={path}")) as (url, _),
        pytest.raises(microtome.MicrotomeError, match="Microtome server"),
    ):
        microtome.Client(url, token="secret").material("m-0000000000")
    assert requests == []


@pytest.mark.parametrize("prefix", ["", "/login"])
def test_a_sign_on_proxy_that_keeps_the_path_gets_no_token_to_its_login_server(prefix):
    with (
        mock_server(lambda path: response(200)) as (other, requests),
        mock_server(lambda path: response(307, Location=other + prefix + path)) as (url, _),
    ):
        client = microtome.Client(url, token="secret")
        for call in (lambda: client.material("m-1"), lambda: microtome.Slide(f"{url}/t/a/files/b", client=client)):
            with pytest.raises(microtome.MicrotomeError, match="not part of the cluster"):
                call()
    assert requests == []


def test_tls_is_never_given_up():
    with pytest.raises(microtome.MicrotomeError, match="unencrypted"):
        microtome._addresses.redirect_target("https://127.0.0.1:1", "/v1/me", "http://127.0.0.1:1/v1/me")


def test_tokens_are_not_shown(cluster, client, stored):
    slide = client.slide(stored("rgb.svs")[1])
    shown = repr([client, vars(client), slide, vars(slide), vars(slide._fetcher)])
    assert cluster.token not in shown and slide._fetcher._access.token not in shown
    with pytest.raises(ValueError, match="invalid characters") as raised:
        microtome.Client(token="secret\r\nX: y")
    assert "secret" not in str(raised.value)
