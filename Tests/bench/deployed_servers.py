"""NexaDB and MongoDB as deployed.py runs them: three members with TLS, users and slow syncs.

Members know each other by the ports of a relay that delays their traffic. Clients connect directly.
"""

import base64
import contextlib
import functools
import hashlib
import hmac
import pathlib
import secrets
import socket
import struct
import subprocess
from collections.abc import Callable
from typing import Any

import mongo_wire
import msgpack
import peers
import shop_servers
from replicated import wait
from shop import Request

# isort: split
from rig import wire
from rig.certificates import Authority

MEMBERS, MEBIBYTES, SYNC_DELAY_US, ROUND_TRIP_US, TIMEOUT = 3, 1024, 2000, 500, 60
ADMIN, USER = "admin", "app"

#: Sends a message and returns the response.
Exchange = Callable[[bytes], bytes]


class Environment:
    """What all clusters of a run share: programs, certificates and a password."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        library = peers.compile_c("slow_sync", directory, "-shared", "-fPIC", f"-DSYNC_DELAY_US={SYNC_DELAY_US}")
        self.launcher = ["env", f"LD_PRELOAD={library}"]
        self.relay = peers.compile_c("delay_relay", directory)
        self.generator = peers.compile_c("open_loop", directory, "-lssl", "-lcrypto", "-lm")
        self.authority = Authority(directory)
        self.certificate, self.key = self.authority.sign("member")
        self.password, self.password_file = secrets.token_hex(16), directory / "password"
        self.password_file.touch(0o600)
        self.password_file.write_text(self.password)


class Process(peers.Peer):
    def __init__(self, command: list[object], directory: pathlib.Path, port: int) -> None:
        self.name, self.port = directory.name, port
        super().__init__(list(map(str, command)), directory)


class Cluster:
    """`cleanup` kills its processes. The first member leads."""

    protocol: str

    def __init__(self, environment: Environment, directory: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        self.environment, self.directory, self.cleanup = environment, directory, cleanup
        self.members: list[peers.Peer] = []
        self.relay_ports = [peers.free_port() for _ in range(MEMBERS)]
        self.addresses = [f"127.0.0.1:{port}" for port in self.relay_ports]

    def own(self, process: peers.Peer) -> peers.Peer:
        self.cleanup.callback(process.stop)
        # A clean shutdown of a member can take 15 s, and the data is discarded anyway.
        self.cleanup.callback(process.process.kill)
        return process

    def start_relay(self, ports: list[int]) -> None:
        routes = [f"{public}:{port}" for public, port in zip(self.relay_ports, ports, strict=True)]
        self.relay = self.own(Process([self.environment.relay, ROUND_TRIP_US // 2, *routes], self.directory / "relay", self.relay_ports[-1]))
        self.relay.wait_for_port()

    def connect(self, member: peers.Peer) -> Exchange:
        link = socket.create_connection(("127.0.0.1", member.port), TIMEOUT)
        tls = self.cleanup.enter_context(self.environment.authority.context().wrap_socket(link, server_hostname="127.0.0.1"))
        stream = self.cleanup.enter_context(tls.makefile("rb"))

        def exchange(message: bytes) -> bytes:
            tls.sendall(message)
            if len(header := stream.read(12)) < 12:
                raise OSError(f"{member.name} closed the connection")
            return header + bytes(stream.read(self.body_length(header)))

        return exchange

    def body_length(self, header: bytes) -> int:
        """The bytes of a response after its first 12."""
        raise NotImplementedError


class Nexa(Cluster):
    protocol = "nexa"

    def __init__(self, program: str, environment: Environment, directory: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        super().__init__(environment, directory, cleanup)
        ports = [peers.free_port() for _ in range(MEMBERS)]
        self.start_relay(ports)
        for name, role in ((ADMIN, "admin"), ("node", "replication"), (USER, "write")):
            added = subprocess.run([program, "user", "add", name, "--role", role, "--new-password-file", environment.password_file,
                                    "--data-dir", directory / "n1"], capture_output=True, text=True, timeout=TIMEOUT)
            if added.returncode != 0:
                raise OSError(f"nexadb user add: {added.stderr}")
        members = ",".join(f"n{number}={address}" for number, address in enumerate(self.addresses, 1))
        for number, (port, address) in enumerate(zip(ports, self.addresses, strict=True), 1):
            data = directory / f"n{number}"
            self.members.append(self.own(Process(
                [*environment.launcher, program, "serve", "--data-dir", data, "--port", port, "--admin-port", "off", "--memory", f"{MEBIBYTES}MiB",
                 "--node-name", data.name, "--members", members, "--advertise", address, *(["--follow", self.addresses[0]] if number > 1 else []),
                 "--tls-cert", environment.certificate, "--tls-key", environment.key, "--replication-tls", "--replication-tls-ca",
                 environment.authority.ca, "--auth", "on", "--replication-user", "node", "--replication-password-file", environment.password_file],
                data, port)))
            self.members[-1].wait_for_port()
        self.exchange = self.connect(self.members[0])
        self.log_in(self.exchange)
        wait(lambda: self.status().get("role_in_cluster") == "leader" and len(self.status()["replication"]["followers"]) == MEMBERS - 1,
             "a leader with all followers")

    def body_length(self, header: bytes) -> int:
        return int.from_bytes(header[8:], "big")

    @staticmethod
    def decode(response: bytes) -> Any:
        value = msgpack.unpackb(response[12:], timestamp=3)
        if response[5] != wire.SUCCESS:
            raise OSError(f"the node returned {value}")
        return value

    def log_in(self, exchange: Exchange) -> None:
        self.decode(exchange(wire.request(wire.CONNECT, {"username": USER, "password": self.environment.password, "dialect": "plain"})))

    def status(self) -> Any:
        return self.decode(self.exchange(wire.request(wire.STATUS, {})))

    def default_write_concern(self) -> str:
        return str(self.status().get("default_write_concern", 1))

    def encode(self, request: Request) -> bytes:
        if request.verb != "insert":
            return shop_servers.Node.encode(request)
        first, *others = documents = request.arguments["documents"]
        if others:
            return shop_servers.Node.frame(wire.BATCH_WRITE, collection="orders", documents=documents)
        return shop_servers.Node.frame(wire.CREATE, collection="orders", data=first)

    def ask(self, request: Request) -> Any:
        response = self.decode(self.exchange(self.encode(request)))
        return [response] if request.verb == "get" else response


@functools.cache
def salted_password(password: str, salt: str, iterations: int) -> bytes:
    return hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(salt), iterations)


class Mongo(Cluster):
    """Only the first member can become primary, and both secondaries replicate from it."""

    protocol = "mongo"

    def __init__(self, program: str, environment: Environment, directory: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        super().__init__(environment, directory, cleanup)
        identity = environment.directory / "mongod.pem"
        identity.write_text(environment.certificate.read_text() + environment.key.read_text())
        settings = ["--replSet", "bench", "--keyFile", str(environment.password_file), "--tlsMode", "requireTLS",
                    "--tlsCertificateKeyFile", str(identity), "--tlsCAFile", str(environment.authority.ca),
                    "--tlsAllowConnectionsWithoutCertificates", "--tlsDisabledProtocols", "TLS1_0,TLS1_1,TLS1_2"]
        for number in range(1, MEMBERS + 1):
            self.members.append(self.own(peers.Mongo(program, directory / f"m{number}", MEBIBYTES, *settings, launcher=environment.launcher)))
        self.start_relay([member.port for member in self.members])
        for member in self.members:
            member.wait_for_port()
        self.exchange, *secondaries = map(self.connect, self.members)
        members = [{"_id": i, "host": address, "priority": int(i == 0)} for i, address in enumerate(self.addresses)]
        # The localhost exception permits this and the creation of the first user.
        self.run(self.exchange, {"replSetInitiate": {"_id": "bench", "members": members, "settings": {"chainingAllowed": False}}})
        wait(lambda: self.run(self.exchange, {"hello": 1})["isWritablePrimary"], "a primary")
        wait(lambda: all(self.run(each, {"hello": 1})["secondary"] for each in secondaries), "all secondaries")
        self.run(self.exchange, {"createUser": ADMIN, "pwd": environment.password, "roles": ["root"]})
        self.log_in(self.exchange, ADMIN)
        self.run(self.exchange, {"createUser": USER, "pwd": environment.password, "roles": ["readWriteAnyDatabase"]})

    def body_length(self, header: bytes) -> int:
        return int(struct.unpack_from("<i", header)[0]) - 12

    @staticmethod
    def decode(response: bytes) -> dict[str, Any]:
        value = mongo_wire.decode(response[21:])
        if not value["ok"] or value.keys() & {"writeErrors", "writeConcernError"}:
            raise OSError(f"MongoDB returned {value}")
        return value

    def run(self, exchange: Exchange, command: dict[str, Any]) -> dict[str, Any]:
        return self.decode(exchange(mongo_wire.message("admin", command)))

    def log_in(self, exchange: Exchange, user: str = USER) -> None:
        """SCRAM-SHA-256 (RFC 5802 and 7677). The certificate has authenticated the server."""
        first = f"n={user},r={secrets.token_hex(16)}"
        started = self.run(exchange, {"saslStart": 1, "mechanism": "SCRAM-SHA-256", "payload": f"n,,{first}".encode(),
                                      "options": {"skipEmptyExchange": True}})
        challenge = started["payload"].decode()
        fields = dict(field.split("=", 1) for field in challenge.split(","))
        key = hmac.digest(salted_password(self.environment.password, fields["s"], int(fields["i"])), b"Client Key", "sha256")
        final = f"c=biws,r={fields['r']}"
        signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()
        self.run(exchange, {"saslContinue": 1, "conversationId": started["conversationId"], "payload": f"{final},p={proof}".encode()})

    def default_write_concern(self) -> str:
        return str(self.run(self.exchange, {"getDefaultRWConcern": 1})["defaultWriteConcern"]["w"])

    def encode(self, request: Request) -> bytes:
        command = {"insert": "orders", **request.arguments} if request.verb == "insert" else shop_servers.Mongo.command(request)
        command.pop("writeConcern", None)
        return mongo_wire.message("shop", command)

    def ask(self, request: Request) -> Any:
        return self.decode(self.exchange(self.encode(request))).get("cursor", {}).get("firstBatch")
