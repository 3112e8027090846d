"""The pytest plugin, and the Python examples of the manual's page on testing."""

import os
import subprocess
import sys

import pytest
from rig.manual import blocks
from rig.node import BINARY

APPLICATION_TESTS, *PROGRAMS = blocks("docs/using/testing.md")

#: Each run leaves behind what could disturb the next.
UNTIDY_TESTS = """
import pytest
from nexadb import NexaClient

@pytest.fixture(scope="session")
def nexadb_settings():
    return {"memory": "96MiB"}

@pytest.mark.parametrize("mess", ["data", "user", "crash", "data", "none"])
def test_untidy(mess, nexadb_client, nexadb_url, nexadb_node):
    own = nexadb_url.rpartition("/")[2]
    assert sorted(nexadb_client.list_databases()) == ["default", own]
    assert "memory 96MiB" in nexadb_node.log
    for database in (None, "default", "shop"):
        assert nexadb_client.collection("c", database=database).count() == 0
        nexadb_client.collection("c", database=database).put("k", {})
    with NexaClient(nexadb_url) as other:
        assert other.list_collections() == ["c"]
    if mess == "user":
        nexadb_client.create_user("ada", "a long password", "admin")
    if mess == "crash":
        nexadb_node.kill()
"""


def run(tmp_path, source, *arguments, binary=BINARY):
    (tmp_path / "tmp").mkdir()
    (tmp_path / "example.py").write_text(source)
    variables = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    variables |= {"NEXADB_BIN": str(binary), "TMPDIR": str(tmp_path / "tmp"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    result = subprocess.run([sys.executable, *arguments, "example.py"], cwd=tmp_path, env=variables, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
    assert list((tmp_path / "tmp").glob("nexadb-*")) == []
    return result.stdout


def run_tests(tmp_path, source, *arguments, **options):
    return run(tmp_path, source, "-m", "pytest", "-p", "pytest_nexadb", "-W", "error", *arguments, **options)


def test_the_manuals_tests_pass_with_xdist(tmp_path):
    assert "3 passed" in run_tests(tmp_path, APPLICATION_TESTS.source, "-p", "xdist.plugin", "-n", "2")


@pytest.mark.parametrize("program", PROGRAMS, ids=["node", "cluster"])
def test_the_manuals_programs_print_what_it_shows(tmp_path, program):
    assert run(tmp_path, program.source, "-W", "error") == program.output


def test_no_test_sees_what_an_earlier_one_left(tmp_path):
    assert "5 passed" in run_tests(tmp_path, UNTIDY_TESTS)


def test_unused_fixtures_need_no_binary(tmp_path):
    source = "import sys\ndef test_other(): assert 'nexadb.local' not in sys.modules"
    assert "1 passed" in run_tests(tmp_path, source, binary="/no/nexadb")
