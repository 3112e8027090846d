"""Connection strings, with the test cases that all clients share."""

import json
from pathlib import Path

import pytest

from nexadb import ConfigurationError, NexaClient
from nexadb._core.tls import name_to_verify
from nexadb.uri import parse_uri

SHARED = Path(__file__).resolve().parents[2] / "conformance" / "uris.json"
CASES = json.loads(SHARED.read_text())


@pytest.mark.parametrize("case", CASES, ids=[case["description"] for case in CASES])
def test_an_address_means_what_the_shared_cases_say(case):
    if not case["valid"]:
        with pytest.raises(ConfigurationError) as raised:
            parse_uri(case["uri"])
        assert case["mentions"].lower() in str(raised.value).lower()
        assert "secret" not in str(raised.value)
        return
    parsed = parse_uri(case["uri"])
    assert parsed.hosts == tuple((each["host"], each["port"]) for each in case["hosts"])
    assert (parsed.username, parsed.password, parsed.database) == (case["username"], case["password"], case["database"])
    assert parsed.options == case["options"]
    assert {name: type(value) for name, value in parsed.options.items()} == {n: type(v) for n, v in case["options"].items()}
    assert (parsed.tls, len(parsed.warnings)) == (case["tls"], case["warnings"])


def test_what_is_given_beside_an_address_wins():
    client = NexaClient("nexadb://h1/a?timeoutMS=5", timeout_ms=7, database="b")
    assert (client.options.timeout_ms, client.options.database, client.options.hosts) == (7, "b", (("h1", 6970),))


@pytest.mark.parametrize(
    ("given", "host"),
    [(" localhost\n", "localhost"), ("::1", "::1"), ("[::1]", "::1"), ("FE80::1%eth0", "fe80::1%eth0"), ("[fe80::1%25eth0]", "fe80::1%eth0")],
)
def test_a_host_beside_its_port_may_stand_in_brackets_and_have_a_zone(given, host):
    assert NexaClient(host=given, port=7000).options.hosts == ((host, 7000),)


@pytest.mark.parametrize("given", ["localhost:7000", "nexadb://localhost", "[::1]:7000"])
def test_a_host_that_is_a_whole_address_is_refused_at_once(given):
    with pytest.raises(ConfigurationError, match="port="):
        NexaClient(host=given)


def test_a_certificate_names_no_zone():
    assert name_to_verify("fe80::1%eth0") == "fe80::1"


def test_a_password_is_in_no_text_of_the_options():
    client = NexaClient("nexadb://anna:s3cret@h1")
    assert "s3cret" not in repr(client) + repr(client.options)


@pytest.mark.parametrize("bad", [{"timeout_ms": -1}, {"pool_size": 0}, {"w": 0}, {"tls": "yes"}, {"hosts": ()}, {"frobnicate": 1}])
def test_a_bad_argument_is_refused(bad):
    with pytest.raises((ConfigurationError, TypeError)):
        NexaClient(**bad)


@pytest.mark.parametrize("option", [{"tls_ca_file": "ca.pem"}, {"tls_cert_file": "c.pem", "tls_key_file": "k.pem"}, {"tls_insecure": True}])
def test_a_keyword_of_tls_turns_it_on_and_contradicts_tls_false(option):
    assert NexaClient(**option).options.tls is True
    assert NexaClient("nexadb://localhost", **option).options.tls is True
    for address, keywords in [(None, {"tls": False}), ("nexadb://localhost/?tls=false", {})]:
        with pytest.raises(ConfigurationError, match="and tls=false contradict"):
            NexaClient(address, **keywords, **option)


def test_the_keyword_that_skips_verification_is_a_warning(caplog):
    NexaClient(tls_insecure=True)
    assert "not verified" in caplog.text


def test_compression_without_its_package_is_an_error(monkeypatch):
    monkeypatch.setattr("nexadb._core.lz4.IS_AVAILABLE", False)
    with pytest.raises(ConfigurationError, match="needs the package lz4"):
        parse_uri("nexadb://a?compress=lz4").to_options()
