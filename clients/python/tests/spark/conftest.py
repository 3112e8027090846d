import pytest

from nexadb import NexaClient


@pytest.fixture(scope="session")
def url(node):
    return f"nexadb://127.0.0.1:{node.port}"


@pytest.fixture
def items(url, name):
    with NexaClient(url) as db:
        yield db.collection(name)


@pytest.fixture
def target(url, name):
    """The options that name the collection `items`."""
    return {"url": url, "collection": name}
