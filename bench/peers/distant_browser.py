"""The time to a sharp screen over a long line, beside tiles that were cut beforehand: distant_browser.py MICROTOME SLIDE [ROUNDS]

Needs root, chromium, nginx, vips, openssl, playwright, `npm ci` in web/, and what spinning_disk.py needs.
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
from spinning_disk import SpinningDisk, evict, microtome, spinning_disk, wait_until_idle

PEERS = Path(__file__).resolve().parent
OPENSEADRAGON = PEERS / "../../web/node_modules/openseadragon/build/openseadragon/openseadragon.min.js"
CANVAS = ".canvas .openseadragon-canvas canvas"
# With the round trips that the page cannot do without: the replicas, the levels, the tiles.
STEPS = {"open a slide": 3, "jump to full resolution": 1, "zoom to a level between the file's": 1, "the next slide of the case": 0}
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
    evict("disk")
    for script in scripts:
        lengths.clear()
        reads = disk.reads()
        page.evaluate(f"window.askedAt = performance.now(); {script}; 0")
        page.wait_for_timeout(4000)
        ms = page.evaluate("sharpAt - askedAt")
        assert 0 < ms < 3000, f"no sharp screen after {script}"
        yield Screen(ms, disk.reads() - reads, sum(lengths) / 1000)


def add_next_slide(program: str, slide: str, first: str) -> None:
    """Puts a copy of the slide behind it in a case."""
    run(program, "users", "add", "scanner", "--service")
    run(program, "teams", "add", "lab", "--administrator", "scanner")
    run(program, "cases", "add", "lab", "S26-1")
    run(program, "materials", "mv", first, "--case", "S26-1")
    with open(shutil.copyfile(slide, "zz-next.svs"), "ab") as copy:
        copy.write(b"other bytes")
    run(program, "put", "zz-next.svs", "--case", "S26-1")
    wait_until_idle()


def main(program: str, slide: str, rounds: int, disk: SpinningDisk) -> None:
    run("vips", "dzsave", slide, "disk/cut")
    run(*"openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=peer -keyout peer.key -out peer.crt".split())
    width, height = (int(run("vipsheader", "-f", side, slide)) for side in ["width", "height"])
    peer_port, rng, results = free_port(), random.Random(1), []
    tls = "ssl_certificate peer.crt; ssl_certificate_key peer.key; ssl_protocols TLSv1.3;"
    site = f"access_log off; aio threads; server {{ listen 127.0.0.1:{peer_port} ssl http2; {tls} root disk; }}"
    Path("nginx.conf").write_text(f"daemon off; master_process off; pid pid; error_log stderr; events {{}} http {{ {site} }}")
    os.environ["MICROTOME_AUTH_SECRET"] = secrets.token_hex(20)
    token = os.environ["MICROTOME_TOKEN"] = run(program, "cluster", "token").strip()
    for _ in range(rounds):
        first, second = ((rng.randrange(width // 5, width * 4 // 5), int(height * (top + rng.random() / 5))) for top in [0.2, 0.6])
        views = [(*first, 0.9), (*second, 0.225), (*second, 0.45)]
        with microtome(program, slide) as (node_port, material):
            add_next_slide(program, slide, material)
            port = int(os.environ["MICROTOME_SERVER"].rpartition(":")[2])
            with distant_page(port, node_port) as page:
                page.goto(f"https://127.0.0.1:{port}/slides?token={token}")
                scripts = [f'location.hash = "x={x}&y={y}&zoom={zoom}"' for x, y, zoom in views]
                scripts.append("document.querySelector('[aria-label=\"Next slide\"]').click()")
                ours = list(screens(page, disk, [f"document.querySelector('a[href=\"/view/{material}\"]').click()", *scripts]))
                style = page.locator(CANVAS).first.evaluate("({ width, height }) => `width: ${width}px; height: ${height}px`")
        for name in ["coordinator", "disk/node"]:
            shutil.rmtree(name)
        options = "id: 'slide', drawer: 'canvas', immediateRender: true, maxTilesPerFrame: 64, animationTime: 0, showNavigationControl: false"
        Path("disk/index.html").write_text(f'<div id="slide" class="canvas" style="{style}"></div>')
        with server("nginx", "-p", ".", "-c", "nginx.conf"), distant_page(peer_port) as page:
            page.goto(f"https://127.0.0.1:{peer_port}/")
            page.add_script_tag(content=f"{OPENSEADRAGON.read_text()}\nvar viewer = OpenSeadragon({{ {options} }}), view = viewer.viewport;")
            scripts = [f"view.zoomTo(view.imageToViewportZoom({zoom})).panTo(view.imageToViewportCoordinates({x}, {y}))" for x, y, zoom in views]
            pairs = list(zip(ours, screens(page, disk, ["viewer.open('cut.dzi')", *scripts])))
        results.append(pairs[:2] + pairs[3:] + [(ours[-1], pairs[0][1])])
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
        with spinning_disk() as mounted:
            main(paths[0], paths[1], int(sys.argv[3]) if len(sys.argv) > 3 else 5, mounted)
