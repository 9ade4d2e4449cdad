"""Each page of the manual with `console` blocks gets a new cluster, and must show what its commands print.

What a page takes for granted is in `manual_scenes`: PAGE.toml has settings, and PAGE.sh runs first in the same shell.
If that defines a function such as `before_2`, it runs before the page's second block.
"""

from pathlib import Path

import pytest
import tifffile
from manual_pages import DOCS, blocks
from servers import Cluster
from slide_writing import picture
from transcripts import Terminal, match

pytestmark = pytest.mark.needs("bwrap", "curl", "openssl")

SCENES = Path(__file__).parent / "manual_scenes"
PAGES = sorted(str(page.relative_to(DOCS)) for page in DOCS.rglob("*.md") if blocks(page, "console"))


@pytest.mark.parametrize("page", PAGES)
def test_page(page, tmp_path):
    scene = SCENES / page.removeprefix("reference/").replace("/", "-")
    settings = scene.with_suffix(".toml")
    script = scene.with_suffix(".sh")
    description = "Aperio Image Library|AppMag = 20|MPP = 0.5"
    tifffile.imwrite(tmp_path / "slide.svs", picture(512, 512), tile=(256, 256), description=description, metadata=None)
    (tmp_path / "report.pdf").write_text("%PDF-1.4\n")
    configured = settings.read_text().replace("$PWD", str(tmp_path)) if settings.exists() else ""
    differences = []
    with (
        Cluster(tmp_path, configured) as cluster,
        Terminal(tmp_path, cluster.environment) as terminal,
    ):
        terminal.prepare(f"source '{SCENES}/common.sh'")
        if script.exists():
            terminal.prepare(f"source '{script}'")
        for number, block in enumerate(blocks(page, "console"), 1):
            terminal.prepare(f"if declare -F before_{number}; then before_{number}; fi")
            differences.extend(terminal.differences(block))
    if differences:
        pytest.fail("\n\n".join([f"docs/{page} does not show what these commands print:", *differences]), pytrace=False)


def test_only_what_varies_may_differ():
    shown = "id  m-0123456789ab\n…\nsize 9 B in …\n"
    assert match(shown, "id m-ba9876543210\na\nb\nsize  9 B in lab\n") == {"m-0123456789ab": "m-ba9876543210"}
    assert match(shown, "id m-ba9876543210\nsize 8 B in lab\n") is None
    assert match(shown, "id r-ba9876543210\nsize 9 B in lab\n") is None
    assert match(shown, "id m-ba9876543210\nsize 9 B in lab\nerror\n") is None
    assert match("", "error\n") is None
