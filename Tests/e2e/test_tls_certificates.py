"""Which certificates the node loads, and which the tools accept from a node."""
import re
import socket
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig import wire
from rig.certificates import Authority, openssl, options
from rig.node import StartFailed, tool


def ping(node, authority, host="127.0.0.1"):
    return tool("ping", "--host", host, "--port", str(node.port), "--tls", "--tls-ca", str(authority.ca))


@pytest.mark.parametrize("names, accepted", [
    ("DNS:localhost", ["localhost"]), ("DNS:LocalHost", ["localhost"]), ("IP:127.0.0.1", ["127.0.0.1"]),
    ("DNS:db.example.org,IP:127.0.0.2", []), ("DNS:127.0.0.1", []), ("DNS:*", ["localhost"]), ("DNS:*.localhost", [])])
def test_a_certificate_has_to_name_the_host_as_it_was_given(make_node, authority, names, accepted):
    node = make_node("node", *options(authority.sign("named", names))).start()
    for host in ("localhost", "127.0.0.1"):
        done = ping(node, authority, host)
        assert done.returncode == (0 if host in accepted else 5), (host, done.stderr)
        assert host in accepted or f"not for {host}" in done.stderr, done.stderr


def test_an_expired_certificate_is_refused_as_expired(make_node, authority):
    done = ping(make_node("node", *options(authority.sign("old", days=-1))).start(), authority)
    assert done.returncode == 5 and "expired" in done.stderr, done.stderr


def test_the_common_name_does_not_count(make_node, authority):
    done = ping(make_node("node", *options(authority.sign("localhost", "IP:127.0.0.2"))).start(), authority, "localhost")
    assert done.returncode == 5 and "subjectAltName lacks DNS:localhost" in done.stderr, done.stderr


@pytest.mark.parametrize("days", [-1, 2])
def test_expiry_is_a_metric_and_a_warning(make_node, authority, days):
    certificate, key = authority.sign("dated", days=days)
    node = make_node("node", *options((certificate, key))).start()
    end = subprocess.check_output(["openssl", "x509", "-in", certificate, "-noout", "-enddate"], text=True).strip().partition("=")[2]
    assert f"\nnexadb_tls_certificate_expiry_timestamp_seconds {ssl.cert_time_to_seconds(end)}\n" in node.http("/metrics")[1]
    assert re.findall(r"the certificate (has expired|expires)", node.output()) == (["has expired"] if days < 0 else [])


def test_a_certificate_near_its_end_is_warned_of(make_node, authority, tmp_path):
    certificate, key = authority.sign("ending")
    # Of the commands of OpenSSL 3.0 only `ca` takes a start date.
    (tmp_path / "index").touch()
    (tmp_path / "ca.cnf").write_text(f"[ca]\ndefault_ca=own\n[own]\ndatabase={tmp_path}/index\nnew_certs_dir={tmp_path}\nrand_serial=yes\n"
                                     "default_md=sha256\npolicy=any\n[any]\ncommonName=optional\n")
    openssl("ca", "-batch", "-config", str(tmp_path / "ca.cnf"), "-cert", str(authority.ca), "-keyfile", str(authority.key),
            "-in", str(certificate.with_suffix(".csr")), "-out", str(certificate), "-startdate", "20200101000000Z", "-days", "10")
    assert re.search(r"the certificate expires in (9|10) days", make_node("node", *options((certificate, key))).start().output())


def test_an_intermediate_certificate_can_be_the_authority(make_node, authority, tmp_path):
    middle, sibling = Authority(tmp_path, "middle", parent=authority), Authority(tmp_path, "sibling", parent=authority)
    node = make_node("node", *options(middle.sign("node"))).start()
    assert ping(node, middle).returncode == 0
    assert ping(node, sibling).returncode == 5


def test_the_whole_chain_of_the_file_is_sent(make_node, authority, tmp_path):
    middle = Authority(tmp_path, "middle", parent=authority)
    certificate, key = middle.sign("node")
    assert ping(make_node("alone", *options((certificate, key))).start(), authority).returncode == 5
    # One file for both settings, with the key between the certificates.
    both = tmp_path / "both.pem"
    both.write_bytes(certificate.read_bytes() + key.read_bytes() + middle.ca.read_bytes())
    node = make_node("chain", *options((both, both))).start()
    assert ping(node, authority).returncode == 0
    with node.wire(tls=authority.context()) as link:
        assert link.ask(wire.PING, {}).type == wire.PONG


def rsa(bits, *more):
    return ["-newkey", f"rsa:{bits}", "-nodes", *more]


def test_an_rsa_key_of_2048_bits_is_accepted_and_the_signature_of_the_root_does_not_count(make_node, tmp_path):
    old = Authority(tmp_path, "old", kind=rsa(2048, "-sha1"))
    assert ping(make_node("node", *options(old.sign("node", kind=rsa(2048)))).start(), old).returncode == 0


def lax_context(protocol, identity):
    context = ssl.SSLContext(protocol)
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.load_cert_chain(*identity)
    return context


@pytest.fixture(params=[(2048, 1024, "sha256"), (1024, 2048, "sha256"), (2048, 2048, "sha1"), (2048, 2048, "md5")], ids=str)
def weak(request, tmp_path):
    """A CA and a certificate of it, with one short key or broken digest between them."""
    authority_bits, bits, digest = request.param
    issuer = Authority(tmp_path, "issuer", kind=rsa(authority_bits))
    return issuer, issuer.sign("weak", kind=rsa(bits), digest=digest)


def test_a_tool_refuses_a_weak_chain(weak):
    issuer, identity = weak
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        listener.settimeout(60)
        done = pool.submit(tool, "ping", "--port", str(listener.getsockname()[1]), "--tls-ca", str(issuer.ca))
        with pytest.raises(OSError), listener.accept()[0] as peer:
            lax_context(ssl.PROTOCOL_TLS_SERVER, identity).wrap_socket(peer, server_side=True).close()
        listener.close()
    assert done.result().returncode == 5 and "too weak" in done.result().stderr, done.result().stderr


def test_a_node_refuses_a_client_with_a_weak_chain(make_node, authority, weak):
    issuer, identity = weak
    node = make_node("node", *options(authority.sign("node"), "--tls-ca", str(issuer.ca))).start()
    context = lax_context(ssl.PROTOCOL_TLS_CLIENT, identity)
    context.load_verify_locations(authority.ca)
    with context.wrap_socket(socket.create_connection(("127.0.0.1", node.port), timeout=60), server_hostname="127.0.0.1") as peer:
        with pytest.raises(ssl.SSLError, match="(?i)alert"):
            peer.recv(1)


@pytest.mark.parametrize("bits, digest, cause", [(1024, "sha256", "key too small"), (2048, "sha1", "too weak")])
def test_a_node_does_not_start_with_a_weak_certificate(make_node, authority, bits, digest, cause):
    with pytest.raises(StartFailed, match=cause):
        make_node("node", *options(authority.sign("weak", kind=rsa(bits), digest=digest))).start()


def test_an_encrypted_key_and_a_cut_chain_are_named_at_the_start(make_node, authority, tmp_path):
    certificate, key = authority.sign("node")
    encrypted, cut = tmp_path / "encrypted.key", tmp_path / "cut.pem"
    openssl("pkey", "-in", str(key), "-aes128", "-passout", "pass:word", "-out", str(encrypted))
    cut.write_bytes(certificate.read_bytes() + authority.ca.read_bytes()[:200])
    rsa_key = authority.sign("rsa", kind=["-newkey", "rsa:2048", "-nodes"])[1]
    cases = {(certificate, encrypted): "without a passphrase", (cut, key): "cut.pem", (certificate, rsa_key): "do not match"}
    for number, (identity, words) in enumerate(cases.items()):
        with pytest.raises(StartFailed) as failure:
            make_node(f"node{number}", *options(identity)).start()
        assert words in failure.value.output, failure.value.output


def test_without_an_authority_that_of_the_system_counts(make_node, authority):
    node = make_node("node", *options(authority.sign("node"))).start()
    assert tool("ping", "--port", str(node.port), "--tls").returncode == 5
    assert tool("ping", "--port", str(node.port), "--tls", env={"SSL_CERT_FILE": str(authority.ca)}).returncode == 0
