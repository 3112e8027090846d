"""TLS towards etcd: client certificates, TLS 1.2, and etcd's explanation of a refusal."""
import http.server
import ssl
import subprocess
import threading

import pytest

from rig import wire
from rig.certificates import Authority
from rig.manual import security_blocks
from rig.ports import free_ports
from rig.thirdparty import ETCD, PASSWORD, Etcd
from rig.waiting import wait_until


class StrictEtcd(Etcd):
    """Requires client certificates."""

    def __init__(self, data, authority: Authority):
        super().__init__(data, free_ports(3), authority)
        self.ca = authority.ca
        self.context.load_cert_chain(self.certificate, self.key)

    def command(self) -> list[str]:
        return [*super().command(), "--client-cert-auth", "--trusted-ca-file", str(self.ca)]


def coordinated(make_node, name: str, address: str, authority: Authority, *more: str):
    first, second = free_ports(2)
    return make_node(name, "--port", str(first), "--node-name", "n1", "--members", f"n1=127.0.0.1:{first},n2=127.0.0.1:{second}",
                     "--coordination", address, "--coordination-tls", "--coordination-tls-ca", str(authority.ca), *more).start()


def coordination(node) -> str:
    with node.wire() as link:
        return link.ask(wire.STATUS, {}).value["replication"]["coordination"]


@pytest.mark.skipif(not ETCD, reason="no etcd: `Tests/scripts/setup.sh e2e` installs etcd-server")
def test_etcd_with_users_takes_the_documented_certificate_and_explains_a_common_name(make_node, tmp_path):
    authority = Authority(tmp_path)
    recipe, = [block for block in security_blocks("TLS") if "openssl req" in block]
    # The recipe makes an authority in the same files.
    subprocess.run(["bash", "-ec", recipe], cwd=tmp_path, check=True, capture_output=True, timeout=30)
    (tmp_path / "password").write_text(PASSWORD + "\n")
    with StrictEtcd(tmp_path / "etcd", authority) as etcd:
        etcd.secure("nexa")
        for name, (certificate, key), expected in [("named", authority.sign("named"), "without a common name"),
                                                   ("documented", (tmp_path / "node.pem", tmp_path / "node.key"), " answers: ")]:
            node = coordinated(make_node, name, f"etcd://127.0.0.1:{etcd.port}", authority, "--coordination-user", "nexa",
                               "--coordination-password-file", str(tmp_path / "password"),
                               "--coordination-tls-cert", str(certificate), "--coordination-tls-key", str(key))
            wait_until(lambda: expected in coordination(node))
            assert ("CommonName" in node.output()) == (name == "named")


def test_an_etcd_with_tls_1_2_and_no_gateway_is_reached_and_explained(make_node, tmp_path):
    class NoGateway(http.server.BaseHTTPRequestHandler):
        """Responds as Go's `http.NotFound` does."""

        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.wfile.write(b"HTTP/1.1 404 Not Found\r\nContent-Length: 19\r\n\r\n404 page not found\n")

    authority = Authority(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(*authority.sign("etcd"))
    with http.server.HTTPServer(("127.0.0.1", 0), NoGateway) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        node = coordinated(make_node, "node", f"etcd://127.0.0.1:{server.server_port}", authority)
        wait_until(lambda: "404 page not found" in coordination(node) and "enable-grpc-gateway" in coordination(node))
        server.shutdown()
