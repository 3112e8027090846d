"""Backups in S3: through faults, encrypted, misconfigured, and under the lock."""
import contextlib
import json
import math
import os
import signal
import subprocess

import pytest

from rig import s3
from rig.backups import backup, content, fill, made
from rig.certificates import Authority
from rig.node import BINARY, Node, environment
from rig.ports import free_ports
from rig.s3.messages import Refusal
from rig.s3.sts import ROLE, SecurityTokenService
from rig.scale import scaled
from rig.waiting import wait_until

FOREIGN_LEASE = b"token=1\nhost=elsewhere\npid=1\n"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with s3.start(tmp_path_factory.mktemp("s3")) as started:
        yield started


@pytest.fixture
def own_server():
    """For tests that change the server's behaviour."""
    with s3.Server() as started:
        yield started


@pytest.fixture
def bucket(server):
    return server.bucket()


@pytest.fixture
def proxy(server, rng):
    with s3.FaultProxy(server, rng.getrandbits(32)) as started:
        yield started


@pytest.fixture
def env(proxy, tmp_path):
    return s3.environment(proxy, tmp_path)


@pytest.fixture(scope="module")
def source(node):
    fill(node, 500)
    return node


@pytest.fixture(scope="module")
def large_source(tmp_path_factory):
    """Has a file that needs a multipart upload."""
    node = Node(tmp_path_factory.mktemp("large") / "data", "--memory", "1GiB").start()
    try:
        fill(node, 1000, filler=12_000)
        yield node
    finally:
        node.kill()


def key_file(path):
    path.write_text(os.urandom(32).hex() + "\r\n")
    return path


def succeeds(command, url, *more, env):
    ran = backup(command, url, *more, "--json", env=env, timeout=120)
    assert ran.returncode == 0, ran
    return json.loads(ran.stdout)


def fails(command, url, *more, env) -> str:
    ran = backup(command, url, *more, env=env)
    assert ran.returncode > 0 and s3.SECRET_KEY not in ran.stdout + ran.stderr, ran
    return ran.stdout + ran.stderr


def is_upload(request) -> bool:
    return request.method == "PUT" and "objects/" in request.key


@contextlib.contextmanager
def stalled_backup(url, node, proxy, env):
    """A `backup create` that holds the lock and retries its first upload until the rule ends."""
    rule = proxy.inject("slow_down", is_upload, math.inf)
    with subprocess.Popen([BINARY, "backup", "create", url, "--port", str(node.port), "--name", "stalled"], env=environment(env),
                          stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
        try:
            wait_until(lambda: rule.hits or process.poll() is not None, "the first upload")
            assert process.poll() is None, process.stderr.read()
            yield process, rule
        finally:
            process.kill()
            rule.count = 0


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_backups_survive_random_faults(make_node, bucket, proxy, env, tmp_path, is_encrypted):
    url = bucket.url("a b+c/é=&")
    key = ["--key-file", key_file(tmp_path / "key")] if is_encrypted else []
    proxy.rate, proxy.page_size = 0.2, 2
    node = make_node("source").start()
    names = [f"b{number}" for number in range(scaled(2, 20))]
    for number, name in enumerate(names):
        fill(node, 500, start=500 * number)
        made(url, node, "--name", name, *key, env=env, timeout=120)
    assert [row["name"] for row in succeeds("list", url, *key, env=env)] == names
    assert succeeds("delete", url, "--keep", "1", *key, env=env)["removed"] == names[:-1]
    assert succeeds("verify", url, *key, env=env)["ok"]
    copy = make_node("copy")
    succeeds("restore", url, names[-1], copy.data, *key, env=env)
    assert content(copy.start(), "docs") == content(node, "docs")
    assert all(bucket.get(name).startswith(b"NXCRYPT\n") == is_encrypted for name in bucket.sizes() if not name.endswith("LOCK"))
    succeeds("delete", url, names[-1], *key, env=env)
    assert [name.rpartition("/")[2] for name in bucket.sizes()] == ["LOCK", "NEXADB-BACKUPS"]
    assert not list((tmp_path / "tmp").iterdir())


@pytest.mark.parametrize("fault", s3.FAULTS)
def test_each_kind_of_request_survives_a_fault(source, bucket, proxy, env, fault):
    # Twice, because libcurl itself repeats a request once if a reused connection fails.
    for operation in ("GetObject", "PutObject", "ListObjectsV2", "DeleteObject", "DeleteObjects"):
        proxy.inject(fault, lambda request, operation=operation: request.operation == operation and request.key != "LOCK", 2)
    proxy.inject(fault, lambda request: request.method == "PUT" and request.key == "LOCK", 2)
    made(bucket.url(), source, "--name", "b", env=env)
    assert succeeds("verify", bucket.url(), env=env)["ok"]
    succeeds("delete", bucket.url(), "b", env=env)
    assert list(bucket.sizes()) == ["LOCK", "NEXADB-BACKUPS"] and proxy.injected[fault]


def test_a_large_file_is_uploaded_in_parts(large_source, make_node, bucket, proxy, env, tmp_path):
    key = ["--key-file", key_file(tmp_path / "key")]
    rules = [proxy.inject(fault, lambda request, operation=operation: request.operation == operation) for fault, operation in [
        ("cut_request", "UploadPart"), ("cut_after", "UploadPart"), ("late_error", "CompleteMultipartUpload"),
        ("cut_after", "CompleteMultipartUpload")]]
    made(bucket.url(), large_source, "--name", "b", *key, env=env)
    assert all(rule.hits for rule in rules) and not bucket.unfinished_uploads()
    proxy.requests.clear()
    copy = make_node("copy")
    succeeds("restore", bucket.url(), "b", copy.data, *key, env=env)
    assert content(copy.start(), "docs") == content(large_source, "docs")
    largest = max(bucket.sizes().items(), key=lambda item: item[1])[0]
    assert proxy.requests.count(("GetObject", largest)) <= 10, "sequential reads use a growing window"


@pytest.mark.parametrize("operation, refusal", [("UploadPart", Refusal(403, "AccessDenied")), ("CompleteMultipartUpload", Refusal(404, "NoSuchUpload"))])
def test_a_failed_multipart_upload_is_aborted(large_source, bucket, proxy, env, operation, refusal):
    proxy.inject(refusal, lambda request: request.operation == operation, math.inf)
    assert str(refusal) in fails("create", bucket.url(), "--port", large_source.port, env=env)
    assert not bucket.unfinished_uploads() and not bucket.sizes("backups/")


def test_an_encrypted_repository_needs_its_key_and_reports_tampering(source, bucket, env, tmp_path):
    key, other = key_file(tmp_path / "key"), key_file(tmp_path / "other")
    made(bucket.url("secret"), source, "--name", "b", env={**env, "NEXADB_BACKUP_KEY_FILE": str(key)})
    made(bucket.url("plain"), source, env=env)
    assert "is encrypted" in fails("list", bucket.url("secret"), env=env)
    assert "wrong key" in fails("create", bucket.url("secret"), "--port", source.port, "--key-file", other, env=env)
    assert "not encrypted" in fails("list", bucket.url("plain"), "--key-file", key, env=env)
    assert "No such file" in fails("list", bucket.url("secret"), "--key-file", tmp_path / "absent", env=env)
    name = max(bucket.sizes("secret/objects/").items(), key=lambda item: item[1])[0]
    good = bucket.get(name)
    for bad in (good[:-1], b"", good[:100] + bytes([good[100] ^ 1]) + good[101:], bucket.get("secret/backups/b.json")):
        bucket.put(name, bad)
        assert name.rpartition("/")[2] in fails("verify", bucket.url("secret"), "--key-file", key, env=env)
    bucket.put(name, good)
    assert succeeds("verify", bucket.url("secret"), "--key-file", key, env=env)["ok"]


def test_an_encrypted_directory_holds_no_plaintext(source, env, tmp_path):
    key = ["--key-file", key_file(tmp_path / "key")]
    made(tmp_path / "repo", source, *key, env=env)
    assert succeeds("verify", tmp_path / "repo", *key, env=env)["ok"]
    assert [path.name for path in (tmp_path / "repo").rglob("*") if path.is_file() and not path.read_bytes().startswith(b"NXCRYPT\n")] == ["LOCK"]


def test_one_database_is_extracted_through_encrypted_files(source, env, tmp_path):
    key = ["--key-file", key_file(tmp_path / "key")]
    made(tmp_path / "repo", source, "--database", "default", *key, env=env)
    assert succeeds("verify", tmp_path / "repo", *key, env=env)["ok"]
    assert not list((tmp_path / "tmp").iterdir())


def test_mistakes_are_named_and_not_retried(source, bucket, proxy, env):
    for url, more, cause in [
        (bucket.url(), {"AWS_SECRET_ACCESS_KEY": "mistyped"}, "secret access key from the environment is wrong"),
        (bucket.url(), {"AWS_ACCESS_KEY_ID": "mistyped"}, "does not know the access key"),
        (bucket.url(), {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}, "no S3 credentials"),
        ("s3://no-such-bucket/x", {}, "the bucket 'no-such-bucket' does not exist"),
        (bucket.url("x?regoin=a"), {}, "unknown parameter 'regoin'"),
    ]:
        for command in (["list", url], ["create", url, "--port", source.port]):
            proxy.requests.clear()
            assert cause in fails(*command, env={**env, **more})
            assert len(proxy.requests) <= 1
    assert "cannot connect" in fails("list", bucket.url(f"?endpoint=http://127.0.0.1:{free_ports(1)[0]}"), env=env)
    proxy.inject(Refusal(301, "PermanentRedirect", Region="far-1"))
    assert "?region=far-1" in fails("list", bucket.url(), env=env)
    proxy.inject("slow_down", count=math.inf)
    assert "after 3 attempts" in fails("list", bucket.url(), env={**env, "AWS_MAX_ATTEMPTS": "3"})
    assert not bucket.sizes()


def test_tls_is_verified_and_connections_are_reused(source, tmp_path):
    authority = Authority(tmp_path)
    with s3.Server(authority.sign("s3")) as server:
        url, env = server.bucket().url(), s3.environment(server, tmp_path)
        assert "certificate" in fails("list", url, env=env)
        before = server.connection_count
        made(url, source, env={**env, "AWS_CA_BUNDLE": str(authority.ca)})
        assert server.connection_count - before <= 4


def test_credentials_are_rotated_under_a_running_command(source, own_server, tmp_path):
    file = tmp_path / "aws-credentials"
    file.write_text(f"[db]\naws_access_key_id = {s3.ACCESS_KEY}\naws_secret_access_key = {s3.SECRET_KEY}\n")
    with s3.FaultProxy(own_server) as proxy, stalled_backup(
            own_server.bucket().url("?profile=db"), source, proxy, s3.environment(proxy, tmp_path)) as (process, rule):
        proxy.is_down = True
        file.write_text("\ufeff[db]\r\naws_access_key_id = NEW\r\naws_secret_access_key = new\r\naws_session_token = a/b+c=\r\n")
        own_server.secrets, own_server.session_token = {"NEW": "new"}, "a/b+c="
        rule.count, proxy.is_down = 0, False
        assert process.wait(60) == 0, process.stderr.read()


def test_the_lock_excludes_writers_until_its_holder_dies(source, bucket, proxy, env):
    with stalled_backup(bucket.url(), source, proxy, env) as (process, _):
        assert backup("create", bucket.url(), "--port", source.port, env=env).returncode == 4
        assert succeeds("list", bucket.url(), env=env) == []
    made(bucket.url(), source, env=env)
    assert succeeds("verify", bucket.url(), env=env)["ok"]


def test_an_interrupt_ends_the_retries_and_releases_the_lock(source, bucket, proxy, env):
    with stalled_backup(bucket.url(), source, proxy, env) as (process, _):
        process.send_signal(signal.SIGINT)
        assert process.wait(20) == 1 and "interrupted" in process.stderr.read()
    assert bucket.get("LOCK").startswith(b"token=\n")


def test_a_holder_stops_when_its_lease_is_taken(source, bucket, proxy, env):
    with stalled_backup(bucket.url(), source, proxy, env) as (process, _):
        bucket.put("LOCK", FOREIGN_LEASE)
        assert process.wait(60) > 0 and "was lost" in process.stderr.read()
    assert bucket.get("LOCK") == FOREIGN_LEASE and not bucket.sizes("backups/")


@pytest.mark.parametrize("offset", [-600, 600])
def test_a_lease_expires_by_the_clock_of_the_server(source, own_server, tmp_path, offset):
    bucket, env = own_server.bucket(), s3.environment(own_server, tmp_path)
    own_server.clock_offset = offset
    made(bucket.url(), source, "--name", "b", env=env)
    bucket.put("LOCK", FOREIGN_LEASE)
    assert backup("delete", bucket.url(), "b", env=env).returncode == 4
    own_server.clock_offset += 32
    assert succeeds("delete", bucket.url(), "b", env=env)["removed"] == ["b"]


@pytest.mark.parametrize("honoured", [[], ["if-match"], ["if-none-match"]])
def test_a_server_that_ignores_conditions_needs_consent(source, own_server, tmp_path, honoured):
    bucket, env = own_server.bucket(), s3.environment(own_server, tmp_path)
    own_server.conditions = set(honoured)
    assert "conditional-writes=false" in fails("create", bucket.url(), "--port", source.port, env=env)
    made(bucket.url("?conditional-writes=false"), source, "--name", "b", env=env)
    bucket.put("LOCK", FOREIGN_LEASE)
    assert backup("delete", bucket.url("?conditional-writes=false"), "b", env=env).returncode == 4


def test_object_lock_unquoted_etags_and_a_wrong_clock_do_not_stop_backups(large_source, own_server, tmp_path):
    bucket, env = own_server.bucket(), s3.environment(own_server, tmp_path)
    own_server.has_object_lock, own_server.unquotes_etags, own_server.clock_offset = True, True, 7200
    for name in "ab":
        made(bucket.url(), large_source, "--name", name, env=env)
    assert succeeds("delete", bucket.url(), "--keep", "1", env=env)["removed"] == ["a"]
    assert succeeds("verify", bucket.url(), env=env)["ok"]


def test_a_web_identity_is_exchanged_for_keys_and_read_again(source, own_server, tmp_path):
    url, file = own_server.bucket().url(), tmp_path / "token"
    with SecurityTokenService(own_server, "first.jwt+/=") as sts, s3.FaultProxy(own_server) as proxy:
        env = s3.environment(proxy, tmp_path, AWS_ACCESS_KEY_ID="", AWS_SECRET_ACCESS_KEY="", AWS_ENDPOINT_URL_STS=sts.url,
                             AWS_WEB_IDENTITY_TOKEN_FILE=str(file), AWS_ROLE_ARN=ROLE)
        assert "is missing or empty" in fails("list", url, env=env)
        assert "no AWS_ROLE_ARN" in fails("list", url, env=env | {"AWS_ROLE_ARN": ""})
        file.write_text("mistaken")
        assert "InvalidIdentityToken: [redacted] is not valid" in fails("list", url, env=env)
        file.write_text(sts.token + "\n")
        made(url, source, "--name", "b", env=env)
        assert sts.session_count == 1

        (tmp_path / "aws-config").write_text(f"[profile pod]\nrole_arn = {ROLE}\nweb_identity_token_file = {file}\n")
        assert succeeds("delete", url + "?profile=pod", "b", env=env | {"AWS_WEB_IDENTITY_TOKEN_FILE": ""})["removed"] == ["b"]

        sts.lifetime = 2
        with stalled_backup(url, source, proxy, env) as (process, rule):
            count = sts.session_count
            wait_until(lambda: sts.session_count > count, "a session before the last one expires")
            (tmp_path / "next").write_text("second")
            with sts.lock:
                (tmp_path / "next").rename(file)
                sts.token, sts.lifetime, own_server.session_token = "second", 3600, "revoked"
            rule.count = 0
            assert process.wait(60) == 0, process.stderr.read()
