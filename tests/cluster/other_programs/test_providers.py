"""Logins at mocks that behave as real providers are reported to. Each row names a report on GitHub or a standard."""

import re

import pytest
import requests
from node_rack import Rack
from other_services import Provider
from servers import eventually

pytestmark = pytest.mark.needs("openssl")

MEMBERS = 'member_group = "pathology"'
EVERYBODY = "everybody_may_enter = true"
GUID = "0a1b2c3d-1111-2222-3333-4e5f6a7b8c9d"
TERMINAL = 'device_client_id = "terminal"\ndevice_client_secret = "secret"'
# The provider's habit, the person's claims if they are unusual, and further settings.
ROWS = {
    "Keycloak, int128/kubelogin#1470": ("PKCE everywhere", {"name": "reader", "groups": ["/pathology"]}, MEMBERS),
    "Entra ID, canonical/authd#1881": (
        "public terminal",
        {"name": "reader", "groups": [GUID]},
        f'member_group = "{GUID.upper()}"',
    ),
    "Entra ID, OpenID Connect Core 5.6.2": ("", {"name": "reader", "_claim_names": {"groups": "elsewhere"}}, ""),
    "AD FS, freifunkMUC/wg-access-server#213": ("no user info", None, MEMBERS),
    "AD FS, rustdesk/rustdesk-server-pro#860": ("", {"upn": "reader@lab.example"}, ""),
    "AD FS, sonar-auth-oidc/sonar-auth-oidc#61": (
        "",
        {"name": "reader", "group": "pathology"},
        f'groups_claim = "group"\n{MEMBERS}',
    ),
    "Okta, ueberauth/oauth2#175": ("credentials once", None, MEMBERS),
    "Google, cli/oauth#24": ("verification_url", None, ""),
    "Google, anxdpanic/plugin.video.youtube#325": ("own client for the terminal", None, TERMINAL),
    "Google, kubernetes-sigs/headlamp#7558": ("access_type=offline", None, ""),
    "RFC 6749 2.3.1": ("credentials in the form", None, ""),
    "OpenID Connect Core 11": ("prompt=consent", None, 'prompt = "consent"'),
    "OpenID Connect Core 12.2": ("no ID token at a refresh", None, MEMBERS),
}


def renew(cluster, token):
    return requests.post(f"{cluster.url}/v1/login/refresh", json={"refresh_token": token})


def token_of(response):
    assert response.ok, response.text
    return response.json()["refresh_token"]


@pytest.mark.parametrize("source", ROWS)
def test_people_log_in_both_ways_until_their_account_ends(tmp_path, source):
    habit, person, settings = ROWS[source]
    provider = Provider(tmp_path)
    provider.habits = {habit}
    provider.person = person or provider.person
    if "member_group" not in settings:
        settings += f"\n{EVERYBODY}"
    with Rack(tmp_path, provider.settings + settings, nodes=0, XDG_CONFIG_HOME=str(tmp_path / "own")) as cluster:
        eventually(lambda: cluster.request("/v1/users").json().get("items"))
        assert "logged in as reader" in cluster.run("login")
        saved = "".join(path.read_text() for path in (tmp_path / "own").rglob("*") if path.is_file())
        tokens = [re.search(r'[^"]*device~\w+', saved)[0], token_of(provider.log_in(cluster))]
        tokens = [token_of(renew(cluster, token)) for token in tokens]
        assert "works" in cluster.run("cluster", "test")
        provider.person = None
        assert [renew(cluster, token).status_code for token in tokens] == [401, 401]


def test_without_a_group_only_existing_accounts_enter_and_status_fails(tmp_path):
    """All users of the provider could log in."""
    provider = Provider(tmp_path)
    with Rack(tmp_path, provider.settings + EVERYBODY) as cluster:

        def restart_with(line, instead_of):
            file = tmp_path / "cluster.toml"
            file.write_text(file.read_text().replace(instead_of, line))
            cluster.restart_coordinator()

        assert provider.log_in(cluster).ok
        restart_with("# nothing", instead_of=EVERYBODY)
        assert provider.log_in(cluster).ok
        cluster.run("users", "rm", "reader")
        assert provider.log_in(cluster).status_code == 403
        eventually(
            lambda: re.search("failed: Admitting new people.*member_group", cluster.evidence("identity_provider"))
        )
        assert cluster.says("status")[0] != 0

        restart_with(MEMBERS, instead_of="# nothing")
        assert provider.log_in(cluster).ok
        eventually(lambda: "Admitting new people" not in cluster.evidence("identity_provider"))


def test_a_session_outlasts_lost_answers_and_administrators_learn_of_the_rest(tmp_path):
    provider = Provider(tmp_path)
    provider.person["email"] = "o'reader@lab.example"
    with Rack(tmp_path, provider.settings + MEMBERS) as cluster:
        token = token_of(provider.log_in(cluster))
        assert "o'reader@lab.example" in cluster.request("/v1/users").text
        renew(cluster, token)
        token = token_of(renew(cluster, token))
        for provider.habits in [
            {"keys are down"},
            {"slow tokens"},
            {"no ID token at a refresh", "no user info"},
            set(),
        ]:
            token = token_of(renew(cluster, token))
        assert re.search("neither an ID token nor groups.*401", cluster.run("status", check=False))

        provider.habits = {"no token endpoint"}
        assert "token_endpoint: 404" in cluster.run("cluster", "test", check=False)
        provider.habits = set()
        provider.secret = "new"
        assert "out of date" in provider.log_in(cluster).text
        assert "out of date" in cluster.run("status", check=False)
        eventually(lambda: "failed: The identity provider" in cluster.evidence("identity_provider"))
        provider.secret = "secret"
        eventually(lambda: "failed:" not in cluster.evidence("identity_provider"))

        provider.habits = {"prompt=consent"}
        assert provider.log_in(cluster).ok
        provider.person["groups"] = ["Pathology", "canteen"]
        assert provider.log_in(cluster).status_code == 403
        for hint in ["no refresh token", "reader was refused: [login] names none of its 2 groups: Pathology, canteen"]:
            assert hint in cluster.run("status", check=False)
