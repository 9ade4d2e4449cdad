"""Runs all applicable iiif-validator-ng checks and prints how many passed. The validator's CLI never fails.

Usage: run_iiif_validator_ng.py BASE_URL IDENTIFIER VERSION
"""

import importlib.util
import pathlib
import sys

package = pathlib.Path(importlib.util.find_spec("iiif_validator").origin).parent
# The package uses Python 3.12 syntax. Patch in the equivalent for older versions.
source = package / "validate.py"
text = source.read_text()
older = text.replace("class SizedGenerator[T]:", "from typing import Generic, TypeVar\n\nT = TypeVar('T')\n\n\nclass SizedGenerator(Generic[T]):")
if older != text:
    source.write_text(older)

from iiif_validator.tests.test import IIIFVersion, TargetServer, ValidationFailure  # noqa: E402
from iiif_validator.validate import run_tests  # noqa: E402

base, identifier, version = sys.argv[1:]
server = TargetServer(base, validation_id=identifier, version=IIIFVersion(version))
passed, failed = 0, []
for test, results in run_tests(server):
    for result in results if isinstance(results, list) else [results]:
        if isinstance(result, ValidationFailure):
            failed.append(f"{test.name}: {result.details}: {result.received} for {result.expected} at {result.url}")
        else:
            passed += 1
print(f"{passed} of {passed + len(failed)}")
sys.exit("\n".join(failed) if failed or passed == 0 else 0)
