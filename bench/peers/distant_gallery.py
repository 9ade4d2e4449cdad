"""The time to a complete gallery over a long line, beside the same pictures as files.

Usage, in an empty folder: distant_gallery.py MICROTOME PICTURE [SLIDES]

The slides of the first screen are made from PICTURE. Needs chromium, nginx, openssl and playwright.
"""

import contextlib
import itertools
import json
import shutil
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import imagecodecs
import numpy as np
import psutil
import requests
import tifffile
from distant_browser import distant_page
from local_servers import free_port, run, server
from playwright.sync_api import Page

ROUNDS = 7
TILE = 256
# More than a screen shows.
LARGE_SLIDES = 80
# In tiles. The smallest level has 2,048 pixels a side, as in a scanner's file.
LEVELS = [32, 8]
GALLERY = ".gallery li"
# Resolves to the time until every card on the screen shows its picture.
STOPWATCH = f"""(start) => new Promise((resolve) => {{
  const began = performance.now();
  const look = () => {{
    const drawn = [...document.querySelectorAll("{GALLERY}")];
    const cards = drawn.filter((card) => card.getBoundingClientRect().top < innerHeight);
    const isComplete = cards.length >= 24 && cards.every((card) => card.querySelector("img")?.naturalWidth > 0);
    if (isComplete) resolve([performance.now() - began, cards.length]);
    else requestAnimationFrame(look);
  }};
  document.querySelector(start).click();
  look();
}})"""
# It asks for the list of names first, as any gallery does.
PEER_PAGE = """<style>ul { display: flex; flex-wrap: wrap; width: 1200px }
li, img { width: 160px; height: 176px }</style>
<button>Show</button><ul class="gallery"></ul><script>
document.querySelector("button").onclick = async () => {
  const names = await (await fetch("names.json")).json();
  document.querySelector("ul").innerHTML = names.map((name) => `<li><img src="${name}"></li>`).join("");
};
</script>"""


def write_slide(path: Path, picture: Path, sides: list[int]) -> None:
    """Each level repeats the picture's tiles. `sides` are in tiles."""
    pixels = imagecodecs.imread(picture)[..., :3]
    corners = itertools.product(*(range(0, side - TILE + 1, TILE) for side in pixels.shape[:2]))
    tiles = [imagecodecs.jpeg_encode(pixels[y : y + TILE, x : x + TILE].copy(), level=85) for y, x in corners]
    path.parent.mkdir(parents=True, exist_ok=True)
    with tifffile.TiffWriter(path) as file:
        for side in sides:
            file.write(
                (bytes(tiles[number % len(tiles)]) for number in range(side * side)),
                shape=(side * TILE, side * TILE, 3),
                dtype="uint8",
                tile=(TILE, TILE),
                compression="jpeg",
                subfiletype=int(side != sides[0]),
                metadata=None,
            )


def write_small_slides(count: int) -> None:
    """No two have the same bytes."""
    tifffile.imwrite("one.tif", np.full((256, 256, 3), 200, "uint8"), tile=(256, 256), compression="jpeg")
    slide = Path("one.tif").read_bytes()
    for number in range(count):
        path = Path(f"slides/batch-{number // 100}/S26-{number:06}-HE.svs")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(slide + str(number).encode())
    # Files that have just been written would wait.
    time.sleep(6)


def write_folder(picture: Path, count: int) -> None:
    write_slide(Path("large.tif"), picture, LEVELS)
    Path("slides/a-first").mkdir(parents=True)
    for number in range(LARGE_SLIDES):
        with open(shutil.copyfile("large.tif", f"slides/a-first/{number}.tif"), "ab") as copy:
            copy.write(str(number).encode())
    write_small_slides(count - LARGE_SLIDES)


def wait_for(check: Callable[[], Any], pause: float = 0.05) -> Any:
    deadline = time.monotonic() + 900
    while time.monotonic() < deadline:
        with contextlib.suppress(requests.RequestException):
            if found := check():
                return found
        time.sleep(pause)
    raise TimeoutError("the server did not get there in 15 minutes")


@contextlib.contextmanager
def microtome(program: str, port: int) -> Iterator[str]:
    """Yields a token once all slides are verified, and the server is idle. It has logins and TLS."""
    words = ["serve", "slides", "--data=server", "--no-browser", "--address=127.0.0.1", f"--listen=127.0.0.1:{port}"]
    with server(program, *words) as process:
        token = run(program, "cluster", "token", "--config=server/cluster.toml").strip()
        wait_for(lambda: is_verified(port, token), 2)
        wait_for(lambda: psutil.Process(process).cpu_percent(3) < 10)
        yield token


def ask(port: int, token: str, path: str) -> requests.Response:
    response = requests.get(f"http://127.0.0.1:{port}{path}", headers={"Authorization": f"Bearer {token}"}, timeout=60)
    response.raise_for_status()
    return response


def is_verified(port: int, token: str) -> bool:
    source = ask(port, token, "/v1/sources/slides").json()
    return "last_scan" in source and source["totals"]["unverified"] == 0


def first_screen(page: Page, address: str, start: str) -> tuple[float, int]:
    page.set_viewport_size({"width": 1440, "height": 900})
    page.goto(address)
    page.wait_for_selector(start)
    page.wait_for_timeout(2000)
    milliseconds, cards = page.evaluate(STOPWATCH, start)
    return milliseconds, cards


def our_screen(port: int, token: str) -> float:
    """Saves the pictures of the screen for nginx. Each call has a new browser, with an empty cache."""
    with distant_page(port, port + 100) as page:
        asked: list[str] = []
        page.on("request", lambda request: asked.append(request.url))
        address = f"https://127.0.0.1:{port}/spaces?token={token}"
        milliseconds, cards = first_screen(page, address, 'main a[href^="/spaces/slides"]')
    pictures = [urlsplit(url) for url in asked if "/dzi/" in url]
    for number, picture in enumerate(pictures[:cards]):
        Path(f"files/{number}.jpg").write_bytes(ask(port, token, f"{picture.path}?{picture.query}").content)
    Path("files/names.json").write_text(json.dumps([f"{number}.jpg" for number in range(cards)]))
    return milliseconds


def peer_screen(port: int) -> float:
    with distant_page(port) as page:
        return first_screen(page, f"https://127.0.0.1:{port}/", "button")[0]


def prepare_nginx(port: int) -> None:
    Path("files").mkdir(exist_ok=True)
    Path("files/index.html").write_text(PEER_PAGE)
    request = "openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=peer -keyout peer.key -out peer.crt"
    run(*request.split())
    tls = "ssl_certificate peer.crt; ssl_certificate_key peer.key; ssl_protocols TLSv1.3;"
    site = f"access_log off; server {{ listen 127.0.0.1:{port} ssl http2; {tls} root files; }}"
    general = "daemon off; master_process off; pid pid; error_log stderr; events {}"
    Path("nginx.conf").write_text(f"{general} http {{ {site} }}")


def report(what: str, pairs: list[tuple[float, float]]) -> None:
    ratios = [ours / other for ours, other in pairs]
    medians = " | ".join(f"{statistics.median(side):.0f}" for side in zip(*pairs, strict=True))
    print(f"| {what} | {medians} | {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f}) |")


def main(program: str, picture: str, count: str = "100000") -> None:
    if not Path("slides").exists():
        write_folder(Path(picture), int(count))
    port = free_port()
    peer_port = free_port()
    prepare_nginx(peer_port)
    # The second start leaves nothing of the verification in the server's memory.
    with microtome(program, port):
        pass
    with microtome(program, port) as token, server("nginx", "-p", ".", "-c", "nginx.conf"):
        pairs = [(our_screen(port, token), peer_screen(peer_port)) for _ in range(1 + ROUNDS)]
    print(f"| {len(json.loads(Path('files/names.json').read_text()))} pictures | ms | nginx | ratio |")
    report("the first person after the server's start", pairs[:1])
    report("the next people", pairs[1:])


if __name__ == "__main__":
    main(*sys.argv[1:])
