"""The Debian package on a machine of its own, under systemd: installed, used, upgraded with the data of a release, removed, purged."""
import json
import os
import subprocess

import pytest

import machine
from conftest import ROOT, package, tour

RELEASED = ROOT / "Tests/Released/ba2ffc6"
#: Who may read everything there.
ANN = {"NEXADB_USER": "ann", "NEXADB_PASSWORD": json.loads((RELEASED / "content.json").read_text())["users"]["ann"]["password"]}
# The first test's time includes bootstrapping Debian and building a package.
pytestmark = [pytest.mark.skipif(bool(machine.can_run()), reason=machine.can_run()), pytest.mark.timeout(1400)]


@pytest.fixture(scope="module")
def older(tmp_path_factory):
    """The same files as version 0.0.1: what is upgraded from."""
    folder = tmp_path_factory.mktemp("older")
    (folder / "work").mkdir()
    subprocess.run([ROOT / "cluster/packaging/package.sh", "debian"], check=True, timeout=300, stdout=subprocess.DEVNULL,
                   env={**os.environ, "PACKAGE_FOLDER": str(folder), "PACKAGE_VERSION": "0.0.1"})
    return next(folder.glob("nexadb_0.0.1_*.deb"))


@pytest.fixture(scope="module")
def debian(tmp_path_factory):
    with machine.Machine(tmp_path_factory.mktemp("machine")) as one:
        yield one


def state(debian) -> dict[str, str]:
    shown = debian.run("systemctl show nexadb --property=ActiveState,MainPID,NRestarts,User").stdout
    return dict(line.split("=", 1) for line in shown.splitlines())


def documents(debian) -> dict[str, str]:
    """What each collection holds."""
    found = {}
    for database in json.loads(debian.run("nexadb shell --mode json -e 'LIST_DATABASES {}'", **ANN).stdout)["databases"]:
        listed = json.loads(debian.run(f"nexadb shell --mode json -e 'LIST_COLLECTIONS {{database: \"{database}\"}}'", **ANN).stdout)
        for collection in listed["collections"]:
            found[f"{database}/{collection}"] = debian.run(f"nexadb export --database '{database}' '{collection}'", **ANN).stdout
    return found


def test_installing_starts_a_node_that_answers_the_first_example(debian, older):
    debian.take(older)
    debian.run(f"dpkg --install /root/{older.name}")
    assert debian.run("nexadb ping").returncode == 0
    found = state(debian)
    assert found["ActiveState"] == "active" and found["User"] == "nexadb" and found["NRestarts"] == "0"
    assert debian.run("stat --format='%U %a' /var/lib/nexadb").stdout == "nexadb 700\n"
    shown = debian.run(tour()).stdout
    assert all(text in shown for text in ("Grace", '"name":"Ada"', "backup ")), shown


def test_an_upgrade_restarts_the_node_on_the_data_of_a_release(debian, older):
    debian.run("systemctl stop nexadb; rm -rf /var/lib/nexadb/*")
    debian.take(RELEASED / "data.tar.gz")
    debian.run("tar -xzf data.tar.gz -C /var/lib/nexadb --strip-components=1; chown -R nexadb: /var/lib/nexadb")
    debian.run("echo 'max-connections = 500' >>/etc/nexadb/nexadb.conf; systemctl start nexadb; nexadb ping", **ANN)
    before, stored = state(debian), documents(debian)
    assert sum(len(text.splitlines()) for text in stored.values()) > 100
    newer = package("nexadb_*.deb")
    debian.take(newer)
    debian.run(f"dpkg --install /root/{newer.name}; nexadb ping --wait 20", **ANN)
    after = state(debian)
    assert after["ActiveState"] == "active" and after["MainPID"] != before["MainPID"] and after["NRestarts"] == "0"
    assert documents(debian) == stored
    # The edited file stays, and the old node ended in order.
    assert "max-connections = 500" in debian.run("cat /etc/nexadb/nexadb.conf").stdout
    assert "Failed with result" not in debian.run("journalctl --unit nexadb --output cat").stdout


def test_the_doctor_finds_a_node_that_can_run(debian):
    shown = debian.run("nexadb doctor --config /etc/nexadb/nexadb.conf --data-dir /var/lib/nexadb").stdout
    assert "a node runs on this data directory" in shown and "bad " not in shown, shown


def test_removing_stops_and_purging_keeps_the_data_unless_told(debian):
    newer = package("nexadb_*.deb").name
    debian.run("dpkg --remove nexadb")
    assert debian.run("pgrep --exact nexadb", check=False).returncode == 1
    debian.run("test ! -e /usr/bin/nexadb; test -e /etc/nexadb/nexadb.conf; test -e /var/lib/nexadb/LOCK")
    assert "/var/lib/nexadb is kept" in debian.run("dpkg --purge nexadb").stdout
    debian.run("test ! -e /etc/nexadb; test -e /var/lib/nexadb/LOCK")
    debian.run(f"dpkg --install /root/{newer}; nexadb ping --wait 20", **ANN)
    assert documents(debian)
    debian.run("dpkg --purge nexadb", NEXADB_PURGE="data")
    debian.run("test ! -e /var/lib/nexadb; ! id nexadb")


def test_the_portable_archive_makes_the_same_service(debian):
    archive = package("nexadb-*-linux-*.tar.gz")
    debian.take(archive)
    debian.run(f"tar -xzf {archive.name}; nexadb-*/install.sh --service; nexadb ping --wait 20")
    found = state(debian)
    assert found["ActiveState"] == "active" and found["User"] == "nexadb"
    debian.run("nexadb-*/install.sh --remove; test ! -e /usr/local/bin/nexadb; test -e /var/lib/nexadb/LOCK")
    assert debian.run("pgrep --exact nexadb", check=False).returncode == 1
