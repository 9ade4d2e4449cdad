"""The scenarios' own way to wait."""

import pytest
from servers import eventually


def test_a_wait_that_fails_says_what_it_last_saw():
    def status():
        return "a disk hangs"

    with pytest.raises(TimeoutError, match="status: 'a disk hangs'"):
        eventually(lambda: "All is well" in status(), timeout=0.1)
