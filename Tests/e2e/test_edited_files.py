"""Files and variables as people's editors and tools save them: configurations, passwords, certificates. Read right, or refused with the
line and the cause."""
import pytest

from rig import wire
from rig.certificates import Authority
from rig.node import tool, tool_ok


def printed(*arguments: str, env: dict | None = None) -> dict[str, str]:
    shown = tool_ok("serve", "--print-config", *arguments, env=env)
    return {name.strip(): value.strip() for name, value in (line.split("=", 1) for line in shown.stdout.splitlines())}


TEXT = "# Knoten für Büro\r\nmax-connections = 77\r\ndata-dir = ./Büro\r\n"


@pytest.mark.parametrize("content", [
    TEXT.encode(), b"\xef\xbb\xbf" + TEXT.encode(), TEXT.replace("\r", "").encode(), TEXT.encode("utf-16"), b"\xfe\xff" + TEXT.encode("utf-16-be"),
    TEXT.replace(" = ", "\t=\t").replace("\r\n", " \t\r\n").encode(), TEXT.replace(" = ", "\u00a0=\u00a0").encode(),
    b"\xef\xbb\xbf" + TEXT.split("\r\n", 1)[1].encode(),
], ids=["lines of Windows", "Notepad", "lines of Unix", "UTF-16", "UTF-16, big end first", "tabs", "hard blanks", "mark before a name"])
def test_a_configuration_is_read_however_it_was_saved(tmp_path, content):
    (tmp_path / "conf").write_bytes(content)
    settings = printed("--config", str(tmp_path / "conf"))
    assert (settings["max-connections"], settings["data-dir"]) == ("77", "./Büro")


@pytest.mark.parametrize("written, read", [
    ('"./my data"', "./my data"), ("'./my data'", "./my data"), ("\u201c./my data\u201d", "./my data"), ("\u201e./my data\u201c", "./my data"),
    ('"./my data"   # where', "./my data"), ("./a#b # c", "./a#b"), ("./it's", "./it's"),
])
def test_quotes_around_a_value(tmp_path, written, read):
    (tmp_path / "conf").write_text(f"data-dir = {written}\n")
    assert printed("--config", str(tmp_path / "conf"))["data-dir"] == read


def test_a_value_with_a_comment_sign_is_read_and_printed_in_quotes(tmp_path):
    (tmp_path / "conf").write_text('data-dir = "./a # b"\n')
    shown = tool("serve", "--print-config", "--config", str(tmp_path / "conf")).stdout
    assert shown.splitlines()[0].endswith('= "./a # b"')
    (tmp_path / "again").write_text(shown)
    assert tool("serve", "--print-config", "--config", str(tmp_path / "again")).stdout == shown


@pytest.mark.parametrize("content, said", [
    (b"port = 1\ndata-dir = ./B\xfcro\n", ":2: not UTF-8 text"),
    ("port = 1\n".encode("utf-16-le"), ":1: not UTF-8 text"),
    (b'port = 1\n\ndata-dir = "./x\n', ":3: unterminated quoted value"),
    (b"port 6970\n", ":1: expected 'name = value'"),
    (b"[server]\nport = 1\n", ":1: expected 'name = value'"),
    ("max\u2013frame = 1MiB\n".encode(), ":1: there is no setting 'max\u2013frame'"),
    (b"max_frame = 1MiB\n", "did you mean max-frame?"),
], ids=["Latin-1", "UTF-16 without a mark", "open quote", "no sign", "section", "dash of a word processor", "underscore"])
def test_what_cannot_be_read_is_named_with_its_line(tmp_path, content, said):
    (tmp_path / "my.conf").write_bytes(content)
    shown = tool("serve", "--print-config", "--config", str(tmp_path / "my.conf"))
    assert shown.returncode == 64 and "my.conf" in shown.stderr and said in shown.stderr, shown.stderr


@pytest.mark.parametrize("name, why", [("", "s a directory"), ("absent", "No such file")])
def test_a_configuration_that_cannot_be_opened(tmp_path, name, why):
    shown = tool("serve", "--print-config", "--config", str(tmp_path / name))
    assert shown.returncode == 64 and why in shown.stderr and str(tmp_path) in shown.stderr, shown.stderr


@pytest.mark.parametrize("text, read", [
    ("1GB", "1000000000"), ("64 MiB", "64MiB"), ("1g", "1GiB"), ("1G", "1GiB"), ("512Mi", "512MiB"), ("512mb", "500000KiB"), ("134217728", "128MiB"),
])
def test_sizes_as_people_write_them(text, read):
    assert printed("--memory", text)["memory"] == read


@pytest.mark.parametrize("text, read", [
    ("90", "90s"), ("500 ms", "500ms"), ("5min", "5m"), ("30 seconds", "30s"), ("1d", "24h"), ("0", "off"), ("2 hours", "2h")])
def test_times_as_people_write_them(text, read):
    assert printed("--idle-timeout", text)["idle-timeout"] == read


@pytest.mark.parametrize("setting, text, forms", [
    ("memory", "1.5GiB", "64KiB, 16MiB, 1GiB"), ("memory", "1,5 GiB", "64KiB, 16MiB, 1GiB"), ("memory", "80%", "64KiB, 16MiB, 1GiB"),
    ("memory", "-1GiB", "64KiB, 16MiB, 1GiB"), ("idle-timeout", "1.5s", "250ms, 30s, 10m"), ("idle-timeout", "soon", "250ms, 30s, 10m"),
    ("insecure", "perhaps", "true"), ("host", "127.0.0.1:6970", "without a port")])
def test_other_forms_are_refused_with_those_that_there_are(setting, text, forms):
    shown = tool("serve", "--print-config", env={f"NEXADB_{setting.upper().replace('-', '_')}": text})
    assert shown.returncode == 64 and text in shown.stderr and forms in " ".join(shown.stderr.split()), shown.stderr


def test_members_may_have_blanks_between_them():
    settings = printed("--node-name", "a", "--members", " a=db1:6970, b = db2:6970 ,c=[fe80::1%eth0]:6970\t")
    assert settings["members"] == "a=db1:6970,b=db2:6970,c=[fe80::1%eth0]:6970"


def test_variables_keep_what_docker_leaves_around_a_value():
    """`--env-file` takes neither quotes nor a Windows line's end away."""
    settings = printed(env={"NEXADB_MAX_CONNECTIONS": "12\r", "NEXADB_MEMORY": '"64MiB"', "NEXADB_DATA_DIR": "'./my data' ", "NEXADB_INSECURE": "True"})
    assert [settings[name] for name in ("max-connections", "memory", "data-dir", "insecure")] == ["12", "64MiB", "./my data", "true"]


@pytest.mark.parametrize("content", [
    b"s3cret word\n", b"s3cret word\r\nsecond line\r\n", b"\xef\xbb\xbfs3cret word\r\n", "s3cret word\r\n".encode("utf-16"), b"s3cret word"],
    ids=["Unix", "Windows", "Notepad", "UTF-16", "no end"])
def test_a_password_file_holds_the_password_that_is_typed(make_node, tmp_path, content):
    (tmp_path / "password").write_bytes(content)
    tool_ok("user", "add", "ann", "--role", "admin", "--data-dir", str(tmp_path / "node"), "--new-password-file", str(tmp_path / "password"))
    node = make_node().start()
    with node.wire() as c:
        assert c.ask(wire.CONNECT, {"username": "ann", "password": "s3cret word"}).type != wire.ERROR
    tool_ok("ping", "--port", str(node.port), "--user", "ann", "--password-file", str(tmp_path / "password"), "--count", "1")


def test_a_node_reads_its_password_file_alike_or_says_why_not(make_node, tmp_path):
    (tmp_path / "empty").write_bytes(b"\r\nsecond line\r\n")
    for name, said in (("absent", "No such file"), ("empty", "the first line of")):
        shown = tool("serve", "--data-dir", str(tmp_path / "n"), "--port", "0", "--admin-port", "off", "--node-name", "n1", "--replication-user", "node",
                     "--replication-password-file", str(tmp_path / name), timeout=10)
        assert shown.returncode > 0 and said in shown.stderr and "replication-password-file" in shown.stderr, shown.stderr


@pytest.mark.parametrize("change", [
    lambda text: text.replace(b"\n", b"\r\n"), lambda text: b"\xef\xbb\xbf" + text, lambda text: b"Bag Attributes\n  friendlyName: db1\n" + text + b"\n\n",
], ids=["lines of Windows", "Notepad", "text around it"])
def test_certificates_that_were_edited(make_node, tmp_path, change):
    authority = Authority(tmp_path)
    certificate, key = authority.sign("node")
    for path in (certificate, key):
        path.write_bytes(change(path.read_bytes()))
    node = make_node("node", "--tls-cert", str(certificate), "--tls-key", str(key)).start()
    with node.wire(tls=authority.context()) as c:
        assert c.ask(wire.PING, {}).type == wire.PONG
