"""A webhook, a mail server and an identity provider on loopback, which tests can make fail."""

import base64
import email
import email.policy
import hashlib
import json
import os
import secrets
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import StreamRequestHandler
from urllib.parse import parse_qsl, urlsplit

import requests

# Longer than the first pause that a coordinator would choose itself.
RETRY_AFTER_S = 20 if "TEST_USUAL_TIMERS" in os.environ else 6


class Service(ThreadingHTTPServer):
    def __init__(self, handler):
        super().__init__(("127.0.0.1", 0), handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.url = f"http://{self.address}"
        self.refusal = None
        self.received = []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class JsonHandler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.text = self.rfile.read(int(self.headers["content-length"] or 0)).decode()
        status, body = self.server.respond(self)
        self.send_response_only(status)
        if status == 429:
            self.send_header("retry-after", str(RETRY_AFTER_S))
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_POST(self):
        self.do_GET()


class Hook(Service):
    def __init__(self):
        super().__init__(JsonHandler)
        self.times = []

    def respond(self, request):
        refusal = self.refusal
        self.times.append(time.monotonic())
        if refusal:
            return refusal
        self.received.append(json.loads(request.text))
        return 200, "ok"


class SmtpHandler(StreamRequestHandler):
    def handle(self):
        self.reply("220 ready")
        while line := self.rfile.readline().decode():
            match line.split():
                case ["EHLO", _]:
                    self.reply("250-ready\r\n250 AUTH PLAIN")
                case ["AUTH", _, login]:
                    is_right = base64.b64decode(login).decode() == f"\0post@lab\0{Mailbox.PASSWORD}"
                    self.reply("235 welcome" if is_right else "535 wrong password")
                case ["RCPT", _]:
                    self.reply(self.server.refusal or "250 known")
                case ["DATA"]:
                    self.take_mail()
                case _:
                    self.reply("250 done")

    def take_mail(self):
        self.reply("354 listening")
        text = b""
        while (line := self.rfile.readline()) not in (b".\r\n", b""):
            text += line
        self.server.received.append(email.message_from_bytes(text, policy=email.policy.default))
        self.reply("250 taken")

    def reply(self, text):
        self.wfile.write(f"{text}\r\n".encode())


class Mailbox(Service):
    PASSWORD = "12#a/b?c@d:e%"

    def __init__(self):
        super().__init__(SmtpHandler)
        url = f"smtp://post@lab:{self.PASSWORD}@{self.address}?tls=none"
        self.settings = f'[messages]\nsmtp = "{url}"\nsmtp_from = "post@lab.example"\n'

    def texts(self, address):
        return [f"{mail['subject']}\n{mail.get_content()}" for mail in self.received if mail["to"] == address]


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*words, data=b""):
    return subprocess.run(["openssl", *words], input=data, capture_output=True, check=True).stdout


def oauth_error(code, description=""):
    return 400, {"error": code, "error_description": description}


class Provider(Service):
    """Knows one person, and takes each code and refresh token once. `habits` names its departures from the usual."""

    def __init__(self, folder):
        super().__init__(JsonHandler)
        self.key = folder / "provider.pem"
        openssl("genpkey", "-algorithm", "RSA", "-out", self.key)
        self.modulus = bytes.fromhex(openssl("rsa", "-in", self.key, "-modulus", "-noout").decode().partition("=")[2])
        self.settings = f'[login]\nissuer = "{self.url}"\nclient_id = "page"\nclient_secret = "secret"\n'
        self.secret = "secret"
        self.habits = set()
        self.person = {"name": "A Reader", "preferred_username": "reader", "groups": ["pathology"]}
        self.grants = {}

    def log_in(self, cluster):
        """As the page does."""
        begun = requests.post(f"{cluster.url}/v1/login/provider/browser", json={})
        if not begun.ok:
            return begun
        code = self.grant(dict(parse_qsl(urlsplit(begun.json()["url"]).query)))
        return requests.post(
            f"{cluster.url}/v1/login/provider", json={"code": code, "verifier": begun.json()["verifier"]}
        )

    def grant(self, terms):
        code = secrets.token_hex()
        self.grants[code] = terms
        return code

    def respond(self, request):
        if self.refusal:
            return self.refusal
        if request.command == "POST" and "no token endpoint" in self.habits:
            return 404, ""
        if request.command == "POST":
            return self.respond_to_client(request, dict(parse_qsl(request.text)))
        if request.path == "/jwks_uri":
            key = {"kty": "RSA", "e": "AQAB", "n": base64url(self.modulus)}
            return (503, "") if "keys are down" in self.habits else (200, {"keys": [key]})
        if request.path == "/userinfo_endpoint":
            return (401, "") if "no user info" in self.habits else (200, {"sub": "c3ViamVjdA=="})
        endpoints = [f"{name}_endpoint" for name in ["authorization", "token", "userinfo", "device_authorization"]]
        return 200, {"issuer": self.url} | {name: f"{self.url}/{name}" for name in [*endpoints, "jwks_uri"]}

    def respond_to_client(self, request, form):
        if header := request.headers["authorization"]:
            if "client_id" in form and "credentials once" in self.habits:
                return oauth_error("invalid_request", "multiple client credentials")
            if "credentials in the form" not in self.habits:
                form["client_id"], form["client_secret"] = base64.b64decode(header.split()[1]).decode().split(":")
        code = form.get("code") or form.get("device_code") or form.get("refresh_token")
        is_public = "public terminal" in self.habits and "is_device" in self.grants.get(code, {})
        if form.get("client_secret") != (None if is_public else self.secret):
            return oauth_error("invalid_client", "the secret is out of date")
        return self.tokens(self.grants.pop(code, None), form) if code else self.device_codes(form)

    def device_codes(self, form):
        if "own client for the terminal" in self.habits and form["client_id"] != "terminal":
            return oauth_error("invalid_client", "wrong type of client")
        if "PKCE everywhere" in self.habits and "code_challenge" not in form:
            return oauth_error("invalid_request", "no challenge")
        address = "verification_url" if "verification_url" in self.habits else "verification_uri"
        code = self.grant(form | {"is_device": True})
        return 200, {address: self.url, "user_code": "1234", "device_code": code, "expires_in": 60, "interval": 1}

    def tokens(self, terms, form):
        if not terms or not self.person or terms["client_id"] != form["client_id"]:
            return oauth_error("invalid_grant")
        challenge = base64url(hashlib.sha256(form.get("code_verifier", "").encode()).digest())
        if terms.pop("code_challenge", challenge) != challenge:
            return oauth_error("invalid_grant")
        tokens = {"access_token": "opaque"}
        if "refresh_token" not in form or "no ID token at a refresh" not in self.habits:
            tokens["id_token"] = self.id_token(terms)
        conditions = [habit.split("=") for habit in self.habits if "=" in habit]
        if "is_device" in terms or all(terms.get(name) == value for name, value in conditions):
            tokens["refresh_token"] = self.grant(terms)
        if "slow tokens" in self.habits:
            time.sleep(7)
        return 200, tokens

    def id_token(self, terms):
        claims = self.person | {"iss": self.url, "sub": "c3ViamVjdA==", "aud": terms["client_id"]}
        claims |= {"exp": int(time.time()) + 600, "nonce": terms.get("nonce")}
        signed = base64url(b'{"alg": "RS256"}') + "." + base64url(json.dumps(claims).encode())
        return signed + "." + base64url(openssl("sha256", "-sign", self.key, data=signed.encode()))
