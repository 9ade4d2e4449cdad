"""Checks a study's Parquet file against its rows as JSON, and its RO-Crate with the community's validator."""

import io
import json
import sys
import urllib.request
from importlib.resources import files

import fastparquet
import requests
import urllib3

table = fastparquet.ParquetFile("study.parquet").to_pandas()
rows = json.loads(sys.argv[1])
assert list(table["name"]) == [row["name"] for row in rows]
assert list(table["result.tiles"].dropna()) == [row["result.tiles"] for row in rows if "result.tiles" in row]
assert list(table["result.overlay.downsample"].isna()) == [row["state"] != "done" for row in rows]

# The validator would download the JSON-LD context. It gets the one that the package "rocrate" has instead.
CONTEXT = (files("rocrate") / "data/ro-crate.jsonld").read_bytes()


def send(adapter, request, **_):
    found = request.url.rstrip("/").endswith("/context")
    body, headers = io.BytesIO(CONTEXT if found else b""), {"Content-Type": "application/ld+json"}
    raw = urllib3.HTTPResponse(body, headers, 200 if found else 404, preload_content=False, request_url=request.url)
    return adapter.build_response(request, raw)


def refuse(*_, **__):
    raise OSError("no network")


requests.adapters.HTTPAdapter.send = send
urllib.request.OpenerDirector.open = refuse

from rocrate_validator import services

result = services.validate(services.ValidationSettings(rocrate_uri="crate", profile_identifier="process-run-crate"))
assert result.passed() and len(result.executed_checks) > 30, [issue.message for issue in result.get_issues()]
