"""Nothing forgotten: every method of the existing clients has a test in one of the files that this one reads."""
import importlib

import pytest

from rig.existing_clients import COVERED, One, Three

# Their `@covers` marks fill COVERED.
for subject in ("catalog", "documents", "queries"):
    importlib.import_module(f"test_clients_{subject}")


@pytest.mark.parametrize("client", [Three, One])
def test_every_method_of_the_client_has_a_test(client):
    offered = {member for n, member in vars(client).items()
               if callable(member) and (not n.startswith("_") or n in ("__init__", "__enter__", "__exit__", "__repr__"))}
    assert len(offered) > 12
    assert {m.__qualname__ for m in offered - COVERED} == set()
