import sys
import uuid
from pathlib import Path

import pytest

from nexadb import AsyncNexaClient

# With the parent folder on the path, `import langchain` would find this folder.
sys.path[:] = [each for each in sys.path if Path(each) != Path(__file__).parents[1]]


def pytest_configure(config):
    # Importing langchain_tests also imports its suites for chat models, which use these.
    for marker in ("benchmark", "vcr"):
        config.addinivalue_line("markers", marker)


@pytest.fixture
def name():
    """A collection name for this test. Inherited tests have the same names in several classes."""
    return f"c_{uuid.uuid4().hex}"


@pytest.fixture(params=["NexaClient", "AsyncNexaClient"])
async def either_client(request, node, db):
    if request.param == "NexaClient":
        yield db
    else:
        async with AsyncNexaClient(host="127.0.0.1", port=node.port) as client:
            yield client
