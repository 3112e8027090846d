"""What decides between two nodes: `nexadb witness`, and Debian's etcd with users and TLS, as processes on loopback."""
import base64
import contextlib
import json
import re
import shutil
import ssl
import subprocess
import urllib.request
from pathlib import Path

from . import wire
from .certificates import Authority
from .network import Host
from .node import BINARY, Node, environment
from .ports import free_ports

SHARED_RECORD = 0x67
PASSWORD = "gehe im"
ETCD = shutil.which("etcd")


class Witness(Node):
    """On the port that it had before, once it has started."""

    def command(self) -> list[str]:
        return [str(BINARY), "witness", "--data-dir", str(self.data), "--port", str(self.port), *self.options]

    def start(self) -> "Witness":
        self.port = self.port or free_ports(1)[0]
        self.spawn()
        self.port = int(self.wait_started(lambda: re.search(r"witness .* listening on 127\.0\.0\.1:(\d+)", self.output()))[1])
        return self

    @property
    def address(self) -> str:
        return f"witness://127.0.0.1:{self.port}/pair"

    def ask(self, **fields) -> wire.Answer:
        with self.wire(timeout=10) as link:
            return link.ask(SHARED_RECORD, fields)


class Etcd(Node):
    """One member. `secure` gives it a user for NexaDB, who may change keys below /nexadb/ and nothing else."""

    def __init__(self, data: Path, ports: list[int], authority: Authority):
        super().__init__(data)
        self.port, self.peer_port, self.dead_port = ports
        self.certificate, self.key = authority.sign("etcd")
        self.context = ssl.create_default_context(cafile=str(authority.ca))

    def command(self) -> list[str]:
        client, peer = f"https://127.0.0.1:{self.port}", f"http://127.0.0.1:{self.peer_port}"
        return [ETCD, "--name", "one", "--data-dir", str(self.data), "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"one={peer}",
                "--cert-file", str(self.certificate), "--key-file", str(self.key), "--log-level", "error", "--logger", "zap",
                "--bcrypt-cost", "4", *self.options]

    def start(self) -> "Etcd":
        def status() -> dict | None:
            with contextlib.suppress(OSError):
                return self.call("maintenance/status")

        self.spawn()
        self.wait_started(status, within=60)
        return self

    @property
    def address(self) -> str:
        """Behind an endpoint where nobody answers."""
        return f"etcd://127.0.0.1:{self.dead_port},127.0.0.1:{self.port}/pair"

    def call(self, path: str, token: str | None = None, **fields) -> dict:
        request = urllib.request.Request(f"https://127.0.0.1:{self.port}/v3/{path}", json.dumps(fields).encode(),
                                         {"Authorization": token} if token else {})
        with urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.context)).open(
                request, timeout=10) as answer:
            return json.load(answer)

    def back_up(self):
        """Its log goes back with a restore, as that of a snapshot does."""
        self.kill()
        shutil.copytree(self.data, self.data.with_name("etcd-backup"))
        self.start()

    def restore(self):
        self.kill()
        shutil.rmtree(self.data)
        self.data.with_name("etcd-backup").rename(self.data)
        self.start()

    def set_full(self, is_full: bool):
        member = self.call("maintenance/status")["header"]["member_id"]
        self.call("maintenance/alarm", action="ACTIVATE" if is_full else "DEACTIVATE", alarm="NOSPACE", memberID=member)

    def secure(self, user: str) -> "Etcd":
        below = {"permType": "READWRITE", "key": base64.b64encode(b"/nexadb/").decode(),
                 "range_end": base64.b64encode(b"/nexadb0").decode()}
        for path, fields in [
                ("auth/user/add", {"name": "root", "password": "root"}), ("auth/role/add", {"name": "root"}),
                ("auth/user/grant", {"user": "root", "role": "root"}), ("auth/role/add", {"name": "nexadb"}),
                ("auth/role/grant", {"name": "nexadb", "perm": below}), ("auth/user/add", {"name": user, "password": PASSWORD}),
                ("auth/user/grant", {"user": user, "role": "nexadb"}), ("auth/enable", {})]:
            self.call(path, **fields)
        return self


class EtcdMember(Node):
    """One of several members, each on a host of its own; without TLS and users."""

    def __init__(self, data: Path, host: Host, hosts: list[Host]):
        super().__init__(data, host=host)
        self.hosts = hosts

    def command(self) -> list[str]:
        client, peer = f"http://{self.ip}:2379", f"http://{self.ip}:2380"
        members = ",".join(f"{host.address}=http://{host.address}:2380" for host in self.hosts)
        return [ETCD, "--name", self.ip, "--data-dir", str(self.data), "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", members,
                "--log-level", "error", "--logger", "zap"]


def witness_tool(*arguments: str, timeout: float = 20) -> subprocess.CompletedProcess:
    """A witness that is to end by itself."""
    return subprocess.run([str(BINARY), "witness", *arguments], capture_output=True, text=True, timeout=timeout, stdin=subprocess.DEVNULL,
                          env=environment())
