"""Fetches a screen of tiles as a browser does over HTTP/1.1. `requests` would take longer than the server."""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from urllib.request import Request

CONNECTIONS = 6


def fetch_screen(tiles: list[Request]) -> None:
    waiting = iter(tiles)

    def fetch(host: str) -> None:
        with contextlib.closing(HTTPConnection(host)) as connection:
            for tile in waiting:
                connection.request("GET", tile.selector, headers=tile.headers)
                assert connection.getresponse().read().startswith(b"\xff\xd8"), f"{tile.full_url} is no JPEG"

    with ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(fetch, [tiles[0].host] * CONNECTIONS))
