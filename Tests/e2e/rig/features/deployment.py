"""Two clusters of three with mutual TLS, logins, audit logs, gateways and archives, and perhaps a
directory."""
import time
from pathlib import Path

from .. import wire
from ..archive import wait_restorable
from ..audit import AuditLog
from ..certificates import Authority
from ..cluster import ClusterNode
from ..mutual_tls import Files, reach, reload
from ..network import Network
from ..ports import free_ports
from ..scene import default_cluster
from ..thirdparty import EtcdMember
from .site import ADMIN, AUDITED, CLUSTERS, KEY_COUNTS, Site, tenant

MEMBER = "member"


class Deployment:
    def __init__(self, directory: Path, network: Network | None, has_directory: bool) -> None:
        self.site, self.network = Site(directory), network
        for name in CLUSTERS:
            (directory / name).mkdir()
        self.clusters = {name: default_cluster(directory / name, network) for name in CLUSTERS}
        self.nodes = [node for cluster in self.clusters.values() for node in cluster.nodes]
        host = network and network.add_host()
        self.etcd = EtcdMember(directory / "etcd", host, [host]) if has_directory else None
        #: An address of this machine from which no other client connects.
        self.spare_address = host.address[:-1] + "1" if host else "127.0.0.2"
        self.authorities = [Authority(directory, "ca-0")]
        names = ",".join(sorted({"IP:127.0.0.1", *(f"IP:{node.ip}" for node in self.nodes)}))
        self.identities = {user: self.authorities[0].sign(user, names) for user in (MEMBER, ADMIN, *map(tenant, KEY_COUNTS))}
        self.files = {user: Files(self.site.identity(user), identity, *self.authorities) for user, identity in self.identities.items()}
        self.audit_logs = [AuditLog(node.data.with_suffix(".audit")) for node in self.nodes]
        #: When nodes were killed, in Unix seconds.
        self.kills: list[float] = []
        for node, log, port in zip(self.nodes, self.audit_logs, free_ports(len(self.nodes)), strict=True):
            self.configure(node, log, port)

    def configure(self, node: ClusterNode, log: AuditLog, http_port: int) -> None:
        """By variables, because faults replace the options."""
        def kill(original=node.kill) -> None:
            original()
            self.kills.append(time.time())

        ca, certificate, key = self.site.tls_files(MEMBER)
        settings = {
            # Little memory, so that flushes and compactions take part.
            "memory": "128MiB", "backup_repository": self.site.repository(node.data.parent.name), "archive_interval": "500ms",
            "backup_interval": "1m", "tls_cert": certificate, "tls_key": key, "tls_ca": ca, "tls_login": "true", "replication_tls": "true",
            "replication_tls_ca": ca, "replication_user": MEMBER, "http_port": http_port, "audit_log": log.path,
            "audit_collections": f"*/{AUDITED}"} | ({"directory": f"etcd://{self.etcd.ip}:2379"} if self.etcd else {})
        node.env |= {f"NEXADB_{name.upper()}": str(value) for name, value in settings.items()}
        reach(node, self.files[ADMIN]).kill = kill

    def start(self) -> None:
        if self.etcd:
            self.etcd.spawn()
        for cluster in self.clusters.values():
            leader = cluster.start()[0]
            for user, role in ((ADMIN, "admin"), (MEMBER, "replication")):
                with leader.wire() as link:
                    link.ok(wire.CREATE_USER, username=user, password="never used", role=role, w=3)
            wait_restorable(leader)
            if self.etcd:
                cluster.wait(lambda: leader.metric("nexadb_directory_leased"), "a lease in the directory")
        for node in self.nodes:
            node.env["NEXADB_AUTH"] = "on"
        self.publish()

    def publish(self) -> None:
        self.site.publish({"spare_address": self.spare_address} | {
            name: {"members": [node.address for node in cluster.nodes],
                   "gateways": [f"{node.ip}:{node.env['NEXADB_HTTP_PORT']}" for node in cluster.nodes]} for name, cluster in self.clusters.items()})

    def trust(self, *authorities: Authority) -> None:
        for files in self.files.values():
            files.trust(*authorities)
        self.reload()

    def renew(self, authority: Authority) -> None:
        """The keys stay, so that a process which starts just then never finds a key of another
        certificate."""
        for user, files in self.files.items():
            files.present(authority.renew(self.identities[user]))
        self.reload()

    def reload(self) -> None:
        for node in self.nodes:
            assert reload(node), node.output()[-2000:]

    def kill(self) -> None:
        for node in filter(None, (*self.nodes, self.etcd)):
            node.kill()
