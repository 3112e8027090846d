"""Nodes and clusters that demand client certificates."""
import socket
import ssl
from pathlib import Path

from . import wire
from .certificates import Authority
from .cluster import Cluster
from .node import Node

Identity = tuple[Path, Path]


class Files:
    """The certificate, key and CA file of a process, which a test replaces while it runs."""

    def __init__(self, directory: Path, identity: Identity, *authorities: Authority) -> None:
        directory.mkdir()
        self.certificate, self.key, self.ca = (directory / name for name in ("tls.pem", "tls.key", "ca.pem"))
        self.present(identity)
        self.trust(*authorities)

    @staticmethod
    def replace(path: Path, *sources: Path) -> None:
        path.with_suffix(".new").write_bytes(b"".join(source.read_bytes() for source in sources))
        path.with_suffix(".new").replace(path)

    def present(self, identity: Identity) -> None:
        self.replace(self.certificate, identity[0])
        self.replace(self.key, identity[1])

    def trust(self, *authorities: Authority) -> None:
        self.replace(self.ca, *(authority.ca for authority in authorities))

    @property
    def options(self) -> list[str]:
        """Of a node, a witness or a tool."""
        return ["--tls-cert", str(self.certificate), "--tls-key", str(self.key), "--tls-ca", str(self.ca)]

    @property
    def member_options(self) -> list[str]:
        return [*self.options, "--replication-tls", "--replication-tls-ca", str(self.ca)]

    @property
    def variables(self) -> dict[str, str]:
        return {"NEXADB_TLS_AUTHORITY": str(self.ca), "NEXADB_TLS_CLIENT_CERT": str(self.certificate),
                "NEXADB_TLS_CLIENT_KEY": str(self.key)}

    def context(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.ca)
        context.load_cert_chain(self.certificate, self.key)
        return context


def reach(node: Node, client: Files) -> Node:
    """Makes `node.wire()`, and so the rig's own requests, use the client's present files and log in."""
    def connect(**options: float) -> wire.Wire:
        link = wire.Wire(node.port, host=node.ip, tls=client.context(), **options)
        link.ask(wire.CONNECT, {"dialect": "plain"})
        return link
    node.wire = connect
    return node


def secured_cluster(directory: Path, member: Files, client: Files, *options: str) -> Cluster:
    """Three members, not started yet."""
    cluster = Cluster(directory, 3, (*member.member_options, *options))
    for node in cluster.nodes:
        reach(node, client)
    return cluster


def reload(node: Node) -> bool:
    """Sends SIGHUP, and returns whether the node took its files."""
    def counts() -> tuple[int, int]:
        log = node.output()
        return log.count("certificate reloaded"), log.count("certificate not reloaded")
    before = counts()
    node.hang_up()
    node.wait_until(lambda: counts() != before, "the result of the reload")
    return counts()[0] > before[0]


def served_name(port: int, client: Files) -> str:
    """The common name of the certificate that a new connection is shown."""
    with client.context().wrap_socket(socket.create_connection(("127.0.0.1", port), timeout=15), server_hostname="127.0.0.1") as peer:
        return dict(each[0] for each in peer.getpeercert()["subject"])["commonName"]
