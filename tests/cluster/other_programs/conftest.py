"""Skips the scenarios whose tools are missing. 'cargo xtask pytest' provides the program, packages and tools."""

import shutil
from importlib.util import find_spec

import pytest


class WithoutPyTorch(pytest.File):
    """Stands for a file that cannot be imported."""

    def collect(self):
        yield pytest.Function.from_parent(self, name="all", callobj=lambda: pytest.skip("PyTorch"))


def pytest_pycollect_makemodule(module_path, parent):
    if module_path.name == "test_model_layouts.py" and not find_spec("timm"):
        return WithoutPyTorch.from_parent(parent, path=module_path)
    return None


def pytest_runtest_setup(item):
    for marker in item.iter_markers("needs"):
        for program in marker.args:
            if not shutil.which(program):
                pytest.skip(program)
