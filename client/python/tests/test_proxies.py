"""Which requests take the proxy of the environment, and what a failure behind it says."""

import os
from urllib.parse import urlsplit

import pytest
from ports import free_port

import microtome
from microtome._proxies import advice, proxy_for

PROXY = "http://proxy.invalid:3128"


@pytest.fixture(autouse=True)
def without_proxies(monkeypatch):
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)


@pytest.mark.parametrize(
    "server, variables, expected",
    [
        ("https://slides.invalid", {}, None),
        ("https://slides.invalid", {"HTTPS_PROXY": PROXY}, PROXY),
        ("https://slides.invalid", {"https_proxy": "proxy.invalid:3128"}, PROXY),
        ("https://slides.invalid", {"HTTP_PROXY": PROXY}, None),
        ("http://slides.invalid", {"HTTP_PROXY": PROXY, "ALL_PROXY": "other.invalid"}, PROXY),
        ("http://slides.invalid", {"ALL_PROXY": PROXY}, PROXY),
        ("http://slides.invalid:7400", {"ALL_PROXY": PROXY, "NO_PROXY": "a, slides.invalid"}, None),
        ("http://slides.invalid:7400", {"ALL_PROXY": PROXY, "NO_PROXY": "slides.invalid:7400"}, None),
        ("http://node.lab.invalid", {"ALL_PROXY": PROXY, "NO_PROXY": ".lab.invalid"}, None),
        ("http://[fd00::1]:7400", {"ALL_PROXY": PROXY, "NO_PROXY": "fd00::1"}, None),
        ("http://LOCALHOST:7400", {"ALL_PROXY": PROXY}, None),
        ("http://127.0.0.2:7400", {"ALL_PROXY": PROXY}, None),
        ("http://[::1]:7400", {"ALL_PROXY": PROXY}, None),
    ],
)
def test_the_environment_chooses_the_proxy(server, variables, expected, monkeypatch):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert proxy_for(urlsplit(server)) == expected


@pytest.mark.parametrize("variable", ["NO_PROXY", "no_proxy"])
def test_the_advised_line_keeps_other_hosts_and_avoids_the_proxy(variable, monkeypatch):
    monkeypatch.setenv("HTTPS_PROXY", PROXY)
    monkeypatch.setenv(variable, "a.invalid, b.invalid,")
    line = advice(PROXY, "slides.invalid").split()[-1]
    assert line == f"{variable}=a.invalid,b.invalid,slides.invalid"
    monkeypatch.setenv(*line.split("="))
    assert proxy_for(urlsplit("https://slides.invalid:7400")) is None


@pytest.mark.parametrize("scheme", ["http", "socks5h", "ftp"])
@pytest.mark.parametrize("password", ["sesame", "sesame/unencoded"])
def test_a_failure_names_the_proxy_without_its_password(scheme, password, monkeypatch):
    address = f"127.0.0.1:{free_port()}"
    monkeypatch.setenv("HTTPS_PROXY", f"{scheme}://ada:{password}@{address}")
    with pytest.raises(microtome.UnreachableError) as raised:
        list(microtome.Client("https://slides.invalid:7400", timeout=0).materials())
    message = str(raised.value)
    assert f"The request went through the proxy {scheme}://{address}. " in message
    assert message.endswith("If slides.invalid is in your own network, set NO_PROXY=slides.invalid")
    assert "sesame" not in message
