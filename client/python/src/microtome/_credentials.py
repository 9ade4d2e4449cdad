"""Tokens: given ones, and the logins that the command line saves."""

import json
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import datetime, timedelta, timezone

from . import _saved_clusters
from ._errors import ApiError, MicrotomeError
from ._files import user_folder, write_private
from ._records import parse_time
from ._transport import Credentials, Json, Transport

_FILE_VERSION = 1
_REFRESH_MARGIN = timedelta(minutes=1)
_LOGIN_ENDED = ("unauthorized", "token_revoked", "conflict")


class FixedToken:
    def __init__(self, token: str) -> None:
        self._token = token.lstrip("\ufeff").strip()
        if not re.fullmatch(r"[!-~]+", self._token):
            raise ValueError(
                "The token is empty or has invalid characters. Use the output of 'microtome cluster token'."
            )

    def token(self, transport: Transport) -> str:
        return self._token

    def renew(self, transport: Transport, expired: str) -> bool:
        return False

    def authority(self) -> None:
        return None


class SavedLogin:
    """The login for a cluster in the command line's file.

    A refresh token works once, and its reuse ends the session. So all processes take it from the file, under a lock.
    """

    def __init__(self, servers: Sequence[str]) -> None:
        self._servers = list(servers)
        self._path = user_folder("XDG_CONFIG_HOME", ".config") / "credentials.json"

    def token(self, transport: Transport) -> str | None:
        login = self._find()
        if login and parse_time(login["access_ends_at"]) - datetime.now(timezone.utc) < _REFRESH_MARGIN:
            self.renew(transport, login["access_token"])
            login = self._find()
        return login["access_token"] if login else None

    def renew(self, transport: Transport, expired: str) -> bool:
        with self._locked():
            login = self._find()
            if not login or login["access_token"] != expired:
                return login is not None
            try:
                response = transport.anonymous().post("/v1/login/refresh", {"refresh_token": login["refresh_token"]})
            except ApiError as error:
                if error.code not in _LOGIN_ENDED:
                    raise
                self._replace(None)
                return False
            self._replace(_entry(login["servers"], response))
            return True

    def authority(self) -> str | None:
        return _saved_clusters.authority(self._servers)

    def servers(self) -> list[str]:
        """Returns the servers for which the login was saved, if there is one."""
        login = self._find()
        return login["servers"] if login else []

    def save(self, response: Json) -> None:
        """Saves the response to a login."""
        with self._locked():
            self._replace(_entry(self._servers, response))

    def _is_ours(self, login: Json) -> bool:
        own = {server.lower() for server in self._servers}
        return any(server.lower() in own for server in login["servers"])

    def _find(self) -> Json | None:
        return next(filter(self._is_ours, self._read()), None)

    def _replace(self, login: Json | None) -> None:
        logins = [other for other in self._read() if not self._is_ours(other)] + ([login] if login else [])
        write_private(self._path, json.dumps({"version": _FILE_VERSION, "logins": logins}, indent=2))

    def _read(self) -> list[Json]:
        try:
            document = json.loads(self._path.read_bytes())
            if document["version"] == _FILE_VERSION:
                return list(document["logins"])
        except (FileNotFoundError, NotADirectoryError):
            return []
        except (ValueError, KeyError, TypeError):
            pass
        raise MicrotomeError(f"{self._path} is malformed or has another version. Delete it and log in again.")

    @contextmanager
    def _locked(self) -> Iterator[None]:
        import fcntl  # Windows lacks it, and can still use tokens and links.

        self._path.parent.mkdir(parents=True, exist_ok=True)
        descriptor = os.open(self._path.with_suffix(".lock"), os.O_WRONLY | os.O_CREAT, 0o600)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
            yield
        finally:
            # Closing alone would leave it locked if another thread has forked meanwhile.
            fcntl.flock(descriptor, fcntl.LOCK_UN)
            os.close(descriptor)


def _entry(servers: list[str], response: Json) -> Json:
    ends_at = datetime.now(timezone.utc) + timedelta(seconds=response["expires_in_s"])
    return {
        "servers": servers,
        "name": response["user"]["name"],
        "access_token": response["access_token"],
        "access_ends_at": ends_at.strftime("%Y-%m-%dT%H:%M:%SZ"),
        "refresh_token": response["refresh_token"],
    }


def default_credentials(servers: Sequence[str]) -> Credentials:
    """MICROTOME_TOKEN takes precedence over a saved login."""
    token = os.environ.get("MICROTOME_TOKEN")
    if token:
        return FixedToken(token)
    login = _saved_login(servers)
    # A script whose token is missing must not get the rights of whoever is logged in.
    if token is not None and login.servers():
        raise MicrotomeError("MICROTOME_TOKEN is empty. Give a token, or unset it to use your saved login.")
    return login


def _saved_login(servers: Sequence[str]) -> SavedLogin:
    own = SavedLogin(servers)
    # The login may be from another coordinator of the cluster, or from before the address was used with TLS.
    plain = [server.replace("https:", "http:", 1) for server in servers]
    related = SavedLogin(plain + _saved_clusters.addresses(servers, "named_by"))
    # A malformed file is reported by the first request.
    with suppress(MicrotomeError, OSError):
        if not own.servers() and related.servers():
            return related
    return own
