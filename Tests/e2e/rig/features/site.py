"""The files by which applications find the clusters: addresses, certificates and repositories."""
import json
import ssl
from pathlib import Path

from .. import wire

ADMIN, PASSWORD = "root", "made-up password"
CLUSTERS = ("east", "west")
#: Of each application. The last is enough to train a vector index.
KEY_COUNTS = (60, 600, 11_000)
#: The collection whose requests are in the audit log.
AUDITED = "uploads"
#: What only some steps of a kind lead to. A full run has each.
OUTCOMES = ("refused write", "dead letter", "denial", "accepted old key", "refused old key", "resumed upload", "dropped copy")


def tenant(key_count: int) -> str:
    """The name of an application's database, and of the user who owns it."""
    return f"d{key_count}"


class Site:
    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def publish(self, description: dict) -> None:
        """Has `members` and `gateways` for each cluster, and `spare_address`."""
        (self.directory / "site.new").write_text(json.dumps(description))
        (self.directory / "site.new").replace(self.directory / "site.json")

    def read(self) -> dict:
        return json.loads((self.directory / "site.json").read_text())

    def members(self, cluster: str) -> list[str]:
        return self.read()[cluster]["members"]

    def repository(self, cluster: str) -> Path:
        return self.directory / cluster / "backups"

    def identity(self, user: str) -> Path:
        """The directory of the user's `mutual_tls.Files`."""
        return self.directory / f"tls-{user}"

    def tls_files(self, user: str) -> tuple[str, str, str]:
        """The CA file, the certificate and its key."""
        return tuple(str(self.identity(user) / name) for name in ("ca.pem", "tls.pem", "tls.key"))

    def uri(self, cluster: str, database: str, user: str) -> str:
        """Without further credentials, a client logs in by the user's certificate."""
        ca, certificate, key = self.tls_files(user)
        return (f"nexadbs://{','.join(self.members(cluster))}/{database}?tlsCAFile={ca}&tlsCertFile={certificate}&tlsKeyFile={key}"
                "&serverSelectionTimeoutMS=30000&timeoutMS=60000")

    def tool_variables(self) -> dict[str, str]:
        return dict(zip(("NEXADB_TLS_AUTHORITY", "NEXADB_TLS_CLIENT_CERT", "NEXADB_TLS_CLIENT_KEY"), self.tls_files(ADMIN), strict=True))

    def context(self, user: str) -> ssl.SSLContext:
        ca, certificate, key = self.tls_files(user)
        context = ssl.create_default_context(cafile=ca)
        context.load_cert_chain(certificate, key)
        return context

    def wire(self, address: str, user: str, source: str | None = None) -> wire.Wire:
        """Not logged in yet. Its timeout is short, because the node may be paused."""
        host, port = address.split(":")
        return wire.Wire(int(port), host=host, tls=self.context(user), timeout=5, source=source)
