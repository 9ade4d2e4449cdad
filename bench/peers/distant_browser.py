"""The time to a sharp screen over a long line, beside tiles that were cut beforehand: distant_browser.py MICROTOME SLIDE [ROUNDS]

Needs root, chromium, nginx, vips, openssl, playwright, and `npm ci` in web/.
"""

import contextlib
import os
import random
import secrets
import shutil
import statistics
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from local_servers import free_port, run, server
from long_line import BYTES_PER_S, ONE_WAY_S
from playwright.sync_api import Page, sync_playwright
from spinning_disk import SpinningDisk, evict, microtome

PEERS = Path(__file__).resolve().parent
OPENSEADRAGON = PEERS / "../../web/node_modules/openseadragon/build/openseadragon/openseadragon.min.js"
CANVAS = ".canvas .openseadragon-canvas canvas"
# With the round trips that the page cannot do without: the replicas, the levels, the tiles.
STEPS = {"open a slide": 3, "jump to full resolution": 1, "zoom to a level between the file's": 1}
STOPWATCH = f"""{{
  const [known, context] = [new WeakSet(), CanvasRenderingContext2D.prototype];
  context.drawImage = new Proxy(context.drawImage, {{ apply(draw, target, values) {{
    if (!known.has(values[0]) && target.canvas.matches("{CANVAS}") && known.add(values[0])) window.sharpAt = performance.now();
    return draw.apply(target, values);
  }} }});
}}"""


class Screen(NamedTuple):
    ms: float
    reads: int
    kilobytes: float


@contextlib.contextmanager
def distant_page(*ports: int) -> Iterator[Page]:
    line = free_port()
    with server(sys.executable, str(PEERS / "long_line.py"), *map(str, [line, *ports])), sync_playwright() as playwright:
        flags = ["--disable-gpu", "--ignore-certificate-errors"]
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=flags, proxy={"server": f"127.0.0.1:{line}", "bypass": "<-loopback>"})
        page = browser.new_page(viewport={"width": 1920, "height": 1080}, reduced_motion="reduce")
        page.add_init_script(STOPWATCH)
        yield page


def screens(page: Page, disk: SpinningDisk, scripts: list[str]) -> Iterator[Screen]:
    """Reads and bytes include what is fetched ahead."""
    lengths: list[int] = []
    page.on("response", lambda response: lengths.append(int(response.headers.get("content-length", 0))))
    page.wait_for_timeout(3000)
    evict(".")
    for script in scripts:
        lengths.clear()
        reads = disk.reads()
        page.evaluate(f"window.askedAt = performance.now(); {script}; 0")
        page.wait_for_timeout(4000)
        ms = page.evaluate("sharpAt - askedAt")
        assert 0 < ms < 3000, f"no sharp screen after {script}"
        yield Screen(ms, disk.reads() - reads, sum(lengths) / 1000)


def main(program: str, slide: str, rounds: int) -> None:
    run("vips", "dzsave", slide, "cut")
    run(*"openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=peer -keyout peer.key -out peer.crt".split())
    width, height = (int(run("vipsheader", "-f", side, slide)) for side in ["width", "height"])
    peer_port, rng, results = free_port(), random.Random(1), []
    tls = "ssl_certificate peer.crt; ssl_certificate_key peer.key; ssl_protocols TLSv1.3;"
    site = f"access_log off; aio threads; server {{ listen 127.0.0.1:{peer_port} ssl http2; {tls} root .; }}"
    Path("nginx.conf").write_text(f"daemon off; master_process off; pid pid; error_log stderr; events {{}} http {{ {site} }}")
    os.environ["MICROTOME_AUTH_SECRET"] = secrets.token_hex(20)
    token = os.environ["MICROTOME_TOKEN"] = run(program, "cluster", "token").strip()
    for _ in range(rounds):
        first, second = ((rng.randrange(width // 5, width * 4 // 5), int(height * (top + rng.random() / 5))) for top in [0.2, 0.6])
        views = [(*first, 0.9), (*second, 0.225), (*second, 0.45)]
        with SpinningDisk() as disk, microtome(program, slide, disk) as (node_port, material):
            port = int(os.environ["MICROTOME_SERVER"].rpartition(":")[2])
            with distant_page(port, node_port) as page:
                page.goto(f"https://127.0.0.1:{port}/slides?token={token}")
                scripts = [f'location.hash = "x={x}&y={y}&zoom={zoom}"' for x, y, zoom in views]
                ours = list(screens(page, disk, [f"document.querySelector('a[href=\"/view/{material}\"]').click()", *scripts]))
                style = page.locator(CANVAS).first.evaluate("({ width, height }) => `width: ${width}px; height: ${height}px`")
        for name in ["coordinator", "node"]:
            shutil.rmtree(name)
        options = "id: 'slide', drawer: 'canvas', immediateRender: true, maxTilesPerFrame: 64, animationTime: 0, showNavigationControl: false"
        Path("index.html").write_text(f'<div id="slide" class="canvas" style="{style}"></div>')
        with SpinningDisk() as disk, server("nginx", "-p", ".", "-c", "nginx.conf") as peer, distant_page(peer_port) as page:
            disk.add(peer)
            page.goto(f"https://127.0.0.1:{peer_port}/")
            page.add_script_tag(content=f"{OPENSEADRAGON.read_text()}\nvar viewer = OpenSeadragon({{ {options} }}), view = viewer.viewport;")
            scripts = [f"view.zoomTo(view.imageToViewportZoom({zoom})).panTo(view.imageToViewportCoordinates({x}, {y}))" for x, y, zoom in views]
            pairs = list(zip(ours, screens(page, disk, ["viewer.open('cut.dzi')", *scripts])))
        results.append(pairs[:2] + pairs[3:])
    print("| step | ms; reads; kB | nginx | ratio | ms for round trips; reads; bytes |")
    for (step, trips), of_step in zip(STEPS.items(), zip(*results)):
        own, other = (Screen(*map(statistics.median, zip(*side))) for side in zip(*of_step))
        ratios = [one.ms / two.ms for one, two in of_step]
        limits = [2000 * ONE_WAY_S * trips, own.reads / 0.15, own.kilobytes * 1e6 / BYTES_PER_S]
        cells = ["; ".join(f"{value:.0f}" for value in values) for values in [own, other, limits]]
        print(f"| {step} | {cells[0]} | {cells[1]} | {statistics.median(ratios):.2f} ({min(ratios):.2f}–{max(ratios):.2f}) | {cells[2]} |")


if __name__ == "__main__":
    paths = [os.path.abspath(path) for path in sys.argv[1:3]]
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        main(paths[0], paths[1], int(sys.argv[3]) if len(sys.argv) > 3 else 5)
