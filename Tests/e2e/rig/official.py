"""The Python client of this repository, within a test's own process."""
import functools
import importlib.util
import sys
from types import ModuleType

from .node import ROOT


@functools.cache
def official_client() -> ModuleType:
    """The Python client, under another name: an older package of the tests is called `nexadb` too."""
    spec = importlib.util.spec_from_file_location("official_client", ROOT / "clients/python/src/nexadb/__init__.py")
    sys.modules[spec.name] = module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
