"""Certificates and CAs rotate under a running client, and a certificate can be the login."""

import asyncio
import shutil
import subprocess
from pathlib import Path

import pytest
from faces import FLAVOURS, client
from hostile_node import Hostile
from rig.node import tool_ok
from rig.ports import free_ports

from nexadb import AuthenticationError, ConfigurationError, ServerSelectionError


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tls")
    subprocess.run([Path(__file__).parents[2] / "conformance/tls_files.sh", folder], check=True, timeout=60)
    return folder


def point(link, target):
    """Replaces all files at once, as Kubernetes does."""
    link.with_suffix(".next").symlink_to(target)
    link.with_suffix(".next").replace(link)


def flags(folder):
    return "--tls-cert", f"{folder}/node.pem", "--tls-key", f"{folder}/node.key", "--tls-ca", f"{folder}/ca.pem"


def uri(node, folder, user=""):
    paths = f"tlsCAFile={folder}/ca.pem&tlsCertFile={folder}/cert.pem&tlsKeyFile={folder}/key.pem"
    return f"nexadbs://{user}127.0.0.1:{node.port}/?{paths}&serverSelectionTimeoutMS=30000"


async def reconnect(db, node):
    node.kill()
    node.start()
    await db.ping()


@pytest.mark.timeout(300)
@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_new_connection_uses_the_last_usable_files(make_node, files, flavour, tmp_path, caplog):
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    point(ours, files / "old")
    point(theirs, files / "old")
    node = make_node("node", *flags(theirs), "--port", str(free_ports(1)[0])).start()

    def warning_count():
        return sum("keeping the previous TLS files" in message and str(ours) in message for message in caplog.messages)

    async def run():
        async with client(flavour, uri(node, ours)) as db:
            await db.ping()
            faults = sorted((files / "bad").iterdir())
            for count, fault in enumerate(faults, 1):
                point(ours, fault)
                await reconnect(db, node)
                assert warning_count() == count, fault
            await reconnect(db, node)
            point(ours, files / "new")
            point(theirs, files / "new")
            await reconnect(db, node)
            assert warning_count() == len(faults) > 0

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_files_can_be_overwritten_in_place_and_named_by_relative_paths(make_node, files, flavour, tmp_path, monkeypatch):
    folder = shutil.copytree(files / "old", tmp_path / "live")
    node = make_node("node", *flags(folder), "--port", str(free_ports(1)[0])).start()
    monkeypatch.chdir(tmp_path)

    async def run():
        async with client(flavour, uri(node, "live")) as db:
            await db.ping()
            monkeypatch.undo()
            shutil.copytree(files / "new", folder, dirs_exist_ok=True)
            await reconnect(db, node)

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_files_that_were_never_usable_fail_the_call(node, files, flavour):
    async def run():
        async with client(flavour, uri(node, files / "bad/wrong-key")) as db:
            await db.ping()

    with pytest.raises(ConfigurationError, match=r"wrong-key/key\.pem"):
        asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_certificate_is_the_login(make_node, files, flavour, tmp_path):
    tool_ok("user", "add", "app", "--role", "admin", "--no-password", "--data-dir", str(tmp_path / "node"))
    node = make_node("node", *flags(files / "old"), "--tls-login").start()

    async def users(user):
        async with client(flavour, uri(node, files / "old", user)) as db:
            return list(await db.list_users())

    assert asyncio.run(users("")) == asyncio.run(users("app@")) == ["app"]
    with pytest.raises(AuthenticationError):
        asyncio.run(users("app:wrong@"))


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_certificate_logs_in_again_after_its_session_was_ended(make_node, files, flavour, tmp_path):
    tool_ok("user", "add", "app", "--role", "admin", "--no-password", "--data-dir", str(tmp_path / "node"))
    node = make_node("node", *flags(files / "old"), "--tls-login").start()

    async def run():
        async with client(flavour, uri(node, files / "old")) as db:
            await db.create_user("ann", "correct-horse", "admin")
            async with client(flavour, uri(node, files / "old", "ann:correct-horse@")) as admin:
                await admin.delete_user("app")
                await admin.create_user("app", "battery-staple", "admin")
            assert sorted(await db.list_users()) == ["ann", "app"]

    asyncio.run(run())


@pytest.mark.parametrize("flavour", FLAVOURS)
@pytest.mark.parametrize("directory", ["new", "weak/short-key", "weak/short-ca-key", "weak/sha1"])
def test_a_ca_file_alone_means_tls_and_a_weak_certificate_is_refused(files, flavour, directory):
    async def get(port, patience_ms):
        options = {"tls_ca_file": str(files / directory / "ca.pem"), "server_selection_timeout_ms": patience_ms}
        async with client(flavour, host="127.0.0.1", port=port, **options) as db:
            return await db.get("c", "k")

    with Hostile("good", files / directory) as node:
        if directory == "new":
            assert asyncio.run(get(node.port, 20_000))["_id"] == "k"
        else:
            with pytest.raises(ServerSelectionError, match="too weak"):
                asyncio.run(get(node.port, 1000))
