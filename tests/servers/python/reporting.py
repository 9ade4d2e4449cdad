"""A plugin for pytest, with which 'cargo xtask' counts skips."""

import os
from pathlib import Path


def pytest_runtest_logreport(report):
    """The reason of a skip names what the test needs."""
    if report.skipped and not hasattr(report, "wasxfail") and "SKIPPED_TESTS_FILE" in os.environ:
        with Path(os.environ["SKIPPED_TESTS_FILE"]).open("a") as skips:
            skips.write(f"{report.longrepr[2].removeprefix('Skipped: ')}\t{report.nodeid}\n")


# A whole file can be skipped too.
pytest_collectreport = pytest_runtest_logreport
