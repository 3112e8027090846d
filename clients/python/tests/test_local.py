"""`nexadb.local`: finding the binary, starting nodes and clusters, and failed starts."""

import os
import socket
import sys
import tempfile
from pathlib import Path

import pytest
from rig.node import BINARY, DIRECT

from nexadb import ConfigurationError, NexaClient
from nexadb.local import LocalNodeError, find_binary, start_cluster, start_node

SMALL = {"memory": "64MiB", "threads": 1}


@pytest.fixture(autouse=True)
def temporary(tmp_path, monkeypatch):
    """The directory of temporary data, which every test must leave empty."""
    folder = tmp_path / "temporary files"
    folder.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    monkeypatch.setenv("NEXADB_BIN", str(BINARY))
    yield folder
    assert list(folder.iterdir()) == []


def script(path, body=""):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)
    return path


def test_temporary_data_survives_a_crash_but_not_stop(temporary):
    with start_node(**SMALL) as node, NexaClient(node.url) as db:
        db.collection("c").put("k", {"n": 1})
        assert node.directory.parent == temporary
        node.kill()
        assert not node.is_running
        node.restart()
        assert db.collection("c").get("k")["n"] == 1
    assert not Path(f"/proc/{node.pid}").exists()
    node.stop()
    with pytest.raises(LocalNodeError, match="stopped node"):
        node.restart()


def test_a_users_directory_is_kept_and_takes_one_node(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with start_node("-my data", **SMALL) as node, NexaClient(node.url) as db:
        db.collection("c").put("k", {"n": 1})
        with pytest.raises(LocalNodeError, match=r"(?s)exited with status.*-my data"):
            start_node("-my data", **SMALL)
    assert "stopped" in node.log
    with start_node(tmp_path / "-my data", **SMALL) as node, NexaClient(node.url) as db:
        assert db.collection("c").get("k")["n"] == 1


def test_the_environment_does_not_configure_the_node(tmp_path, monkeypatch, make_node):
    real = make_node("real").start()
    (tmp_path / "real.conf").write_text(f"follow = 127.0.0.1:{real.port}\n")
    monkeypatch.setenv("NEXADB_CONFIG", str(tmp_path / "real.conf"))
    monkeypatch.setenv("NEXADB_DATA_DIR", str(real.data))
    monkeypatch.setenv("NEXADB_AUTH", "on")
    with start_node(**SMALL) as node, NexaClient(node.url) as db, NexaClient(port=real.port, host="127.0.0.1") as real_db:
        db.collection("c").put("k", {})
        assert real_db.list_collections() == []


def test_settings_reach_the_node():
    with start_node(http_port=0, slow_query_values=True, **SMALL) as node, NexaClient(node.url) as db:
        db.collection("c").put("k", {"name": "Ada"})
        with DIRECT.open(f"{node.http_url}/collections/c/k", timeout=30) as response:
            assert b'"name":"Ada"' in response.read()
        assert "memory 64MiB" in node.log


@pytest.mark.parametrize(
    ("arguments", "error", "message"),
    [
        ({"memory": "plenty"}, LocalNodeError, "plenty"),
        ({"memroy": "1GiB"}, LocalNodeError, "--memroy"),
        ({"binary": "/no/nexadb"}, LocalNodeError, "binary is '/no/nexadb'"),
        ({"data_dir": "data"}, ConfigurationError, "`directory`"),
        ({"host": "localhost"}, ConfigurationError, "'host'"),
        ({"http_console": False}, ConfigurationError, "'http_console'"),
        ({"directory": ""}, ConfigurationError, "'directory'"),
        ({"port": "1"}, ConfigurationError, "'port'"),
        ({"timeout": 0}, ConfigurationError, "'timeout'"),
    ],
)
@pytest.mark.parametrize("start", [start_node, start_cluster])
def test_bad_arguments_are_named(start, arguments, error, message):
    with pytest.raises(error, match=message):
        start(**arguments)


def test_a_port_in_use_is_reported():
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(LocalNodeError, match="in use"):
        start_node(port=taken.getsockname()[1], **SMALL)


def test_a_silent_program_times_out(tmp_path):
    with pytest.raises(LocalNodeError, match=r"did not start within 0\.1 s"):
        start_node(binary=script(tmp_path / "silent", "exec sleep 600"), timeout=0.1)


@pytest.mark.parametrize("site", ["venv/lib/site", "venv"], ids=["virtual environment", "pip install --target"])
def test_the_search_order_of_the_binary(tmp_path, monkeypatch, site):
    monkeypatch.delenv("NEXADB_BIN")
    monkeypatch.setenv("PATH", str(tmp_path / "path"))
    monkeypatch.setattr(sys, "path", [entry for entry in sys.path if not list(Path(entry).glob("nexadb_server-*"))])
    with pytest.raises(LocalNodeError, match="pip install"):
        find_binary()

    on_path = script(tmp_path / "path/nexadb")
    assert find_binary() == on_path

    packaged = script(tmp_path / "venv/bin/nexadb")
    info = tmp_path / site / "nexadb_server-1.0.0.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Name: nexadb-server\nVersion: 1.0.0\n")
    (info / "RECORD").write_text("../../bin/nexadb,,\n")
    sys.path.insert(0, str(info.parent))
    assert os.path.samefile(find_binary(), packaged)

    monkeypatch.setenv("NEXADB_BIN", str(on_path))
    assert (find_binary(), find_binary(packaged)) == (on_path, packaged)
    monkeypatch.setenv("NEXADB_BIN", str(tmp_path))
    with pytest.raises(LocalNodeError, match="NEXADB_BIN is"):
        find_binary()


def test_a_cluster_survives_the_loss_of_two_leaders_in_turn():
    with start_cluster(**SMALL) as cluster, NexaClient(cluster.url, server_selection_timeout_ms=30_000) as db:
        first = cluster.kill_leader()
        db.collection("c").put("k", {"n": 1})
        first.restart()
        cluster.kill_leader()
        assert db.collection("c").get("k")["n"] == 1
        cluster.kill_leader()
        with pytest.raises(LocalNodeError, match="fewer than two"):
            cluster.leader()
