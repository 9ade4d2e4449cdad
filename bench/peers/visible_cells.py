"""Times the outlines of a million cells beside their tiles: visible_cells.py MICROTOME SLIDE [ROUNDS]

Needs chromium, playwright, and a sandbox for pipelines. The slide should have about 500 million pixels.
"""

import json
import os
import random
import shutil
import statistics
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any, NamedTuple

from local_servers import one_node_cluster, run
from playwright.sync_api import Page, sync_playwright

ZOOMS = [1, 0.5, 0.25, 0.06]
MANIFEST = """name = "cells"
version = "0.1.0"
description = "Writes a million cells"
kind = "process"
command = ["python3", "main.py"]
outputs = [{ name = "cells", file = "cells.geojson" }]
"""
PROGRAM = """import math, random
FEATURE = ('{"type":"Feature","geometry":{"type":"Polygon","coordinates":[[%s]]},'
    '"properties":{"objectType":"detection","classification":{"name":"%s"},'
    '"measurements":{"X px":%.1f,"Y px":%.1f,"Area":%.1f,"Hematoxylin":%.3f,"DAB":%.3f}}}\\n')
draw = random.Random(1).random
RAYS = [(math.cos(math.tau * nth / 16), math.sin(math.tau * nth / 16)) for nth in [*range(16), 0]]
with open("/outputs/cells.geojson", "w") as file:
    for nth in range(1_000_000):
        x, y = (nth % 1000 + draw() / 2) * WIDTH / 1000, (nth // 1000 + draw() / 2) * HEIGHT / 1000
        across, down = 4 + 3 * draw(), 4 + 3 * draw()
        ring = ",".join(["[%.1f,%.1f]" % (x + across * cos, y + down * sin) for cos, sin in RAYS])
        name = "Positive" if draw() < x / WIDTH else "Negative"
        file.write(FEATURE % (ring, name, x, y, across * down, draw(), draw()))
"""
# The layer of shapes replaces its canvas with each complete picture.
STOPWATCH = """{
  const [known, context] = [new WeakSet(), CanvasRenderingContext2D.prototype];
  context.drawImage = new Proxy(context.drawImage, { apply(draw, target, values) {
    const isTile = target.canvas.matches(".canvas .openseadragon-canvas canvas");
    if (isTile && !known.has(values[0]) && known.add(values[0])) window.sharpAt = performance.now();
    return draw.apply(target, values);
  } });
  new MutationObserver((changes) => {
    if (changes.some(({ target }) => target.matches?.(".shape-overlay"))) window.outlinedAt = performance.now();
  }).observe(document, { childList: true, subtree: true });
}"""


class Screen(NamedTuple):
    tiles_ms: float
    shapes_ms: float
    kilobytes: float


def get(url: str) -> Any:
    with urllib.request.urlopen(url) as response:
        return json.load(response)


def run_pipeline(program: str, slide: str, size: dict[str, int]) -> Any:
    run(program, "pipelines", "new", "cells", "--folder", "cells")
    Path("cells/pipeline.toml").write_text(MANIFEST)
    Path("cells/main.py").write_text(f"WIDTH, HEIGHT = {size['width']}, {size['height']}\n{PROGRAM}")
    run(program, "pipelines", "pack", "cells", "--output", "cells.zip")
    run(program, "pipelines", "install", "cells.zip")
    run(program, "run", "cells", slide, "--follow")
    return get(f"{os.environ['MICROTOME_SERVER']}/v1/runs")["items"][0]


def measure(page: Page, lengths: list[int]) -> Screen:
    page.wait_for_timeout(2000)
    for done in [".slide-pane[data-view=sharp]", ".laid:not([aria-busy])", ".shape-overlay[aria-busy=false]"]:
        page.locator(done).wait_for(state="attached")
    tiles_ms, shapes_ms = page.evaluate("[sharpAt, outlinedAt].map((at) => at - (window.askedAt ?? 0))")
    screen = Screen(tiles_ms, shapes_ms, sum(lengths) / 1000)
    lengths.clear()
    return screen


def one_round(link: str, size: dict[str, int], rng: random.Random) -> list[Screen]:
    def place(zoom: float) -> str:
        return (
            f"x={size['width'] * rng.uniform(0.2, 0.8):.0f}&y={size['height'] * rng.uniform(0.2, 0.8):.0f}&zoom={zoom}"
        )

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=shutil.which("chromium"), args=["--disable-gpu", "--disable-webgl"]
        )
        page = browser.new_page(viewport={"width": 1920, "height": 1080}, reduced_motion="reduce")
        page.add_init_script(STOPWATCH)
        lengths: list[int] = []
        page.on(
            "response",
            lambda got: lengths.append(int(got.headers.get("content-length", 0)) if "/shapes" in got.url else 0),
        )
        page.goto(f"{link}&{place(1)}")
        screens = [measure(page, lengths)]
        for zoom in ZOOMS:
            page.evaluate(
                f"window.askedAt = performance.now(); location.hash = '{link.partition('#')[2]}&{place(zoom)}'"
            )
            screens.append(measure(page, lengths))
        return screens


def report(url: str, slide: str, size: dict[str, int], finished: Any, rounds: int) -> None:
    cells = f"{url}/v1/materials/{finished['outputs'][0]['material']}"
    start = time.monotonic()
    while "percent" in get(f"{cells}/shapes"):
        pass
    print(f"The node read {get(cells)['size'] / 1e6:.0f} MB of cells in {time.monotonic() - start:.1f} s.")
    rng = random.Random(1)
    results = [one_round(f"{url}/view/{slide}#overlay={finished['id']}/cells,80", size, rng) for _ in range(rounds)]
    print("| step | tiles, ms | shapes, ms | shapes, kB | ratio |")
    for step, screens in zip(
        ["open a link", *(f"jump, zoom {zoom}" for zoom in ZOOMS)], zip(*results, strict=True), strict=True
    ):
        medians = " | ".join(f"{statistics.median(values):.0f}" for values in zip(*screens, strict=True))
        ratios = [screen.shapes_ms / screen.tiles_ms for screen in screens]
        print(f"| {step} | {medians} | {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f}) |")


def main(program: str, file: str, rounds: int) -> None:
    with one_node_cluster(program) as cluster:
        slide = json.loads(run(program, "put", file, "--json"))["id"]
        size = get(f"{cluster.url}/v1/materials/{slide}/slide")
        report(cluster.url, slide, size, run_pipeline(program, slide, size), rounds)


if __name__ == "__main__":
    paths = [os.path.abspath(path) for path in sys.argv[1:3]]
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        main(paths[0], paths[1], int(sys.argv[3]) if len(sys.argv) > 3 else 5)
