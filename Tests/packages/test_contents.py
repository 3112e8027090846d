"""What lies in the Debian package, the portable archive and the chart: quick, and a part of `make test-all`."""
import gzip
import hashlib
import json
import re
import shutil
import subprocess
import tarfile

import pytest

from conftest import LICENCE, PACKAGES, ROOT, package
from rig.node import environment


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    """The files of the Debian package, unpacked."""
    folder = tmp_path_factory.mktemp("debian")
    subprocess.run(["dpkg-deb", "--extract", package("nexadb_*.deb"), folder], check=True)
    return folder


def run(*command) -> str:
    ran = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=60, env=environment())
    assert ran.returncode == 0, f"{ran.stdout}\n{ran.stderr}"
    return ran.stdout


def settings(tree, *options) -> dict[str, str]:
    return dict(re.findall(r"^(\S+) *= (.*)$", run(tree / "usr/bin/nexadb", "serve", *options, "--print-config"), re.M))


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="sources without a history name no commit")
def test_the_version_begins_as_programs_know_it_and_names_the_commit(tree):
    lines = run(tree / "usr/bin/nexadb", "--version").splitlines()
    assert re.fullmatch(r"nexadb \d+\.\d+\.\d+", lines[0])
    assert re.fullmatch(r"commit [0-9a-f]{12}(-changed)?", lines[1])
    run("git", "-C", ROOT, "merge-base", "--is-ancestor", lines[1].split()[1].removesuffix("-changed"), "HEAD")
    assert re.fullmatch(r"formats: protocol \d+, log \d+, table \d+, backup \d+", lines[2]) and len(lines) == 3


def test_every_setting_stands_in_the_file_with_its_default(tree, tmp_path):
    shipped = (tree / "etc/nexadb/nexadb.conf").read_text()
    assert settings(tree, "--config", tree / "etc/nexadb/nexadb.conf") == settings(tree)
    names = re.findall(r"^#([a-z-]+) = ", shipped, re.M)
    assert sorted(names) == sorted(settings(tree)) and len(names) == len(set(names))
    # Without the marks it is the same configuration, so each line can be used as it stands.
    used = tmp_path / "used.conf"
    used.write_text(re.sub(r"^#([a-z-]+ = )", r"\1", shipped, flags=re.M))
    assert settings(tree, "--config", used) == settings(tree)


def test_each_command_has_a_manual_page_that_troff_takes(tree):
    pages = {page.name for page in (tree / "usr/share/man").glob("man*/*")}
    commands = re.findall(r"^  ([a-z-]+) {2,}", run(tree / "usr/bin/nexadb", "--help").split("SUBCOMMANDS:")[1], re.M)
    assert len(commands) > 15
    assert {f"nexadb-{command}.1.gz" for command in commands} | {"nexadb.1.gz", "nexadb.conf.5.gz"} == pages
    if shutil.which("man"):
        for page in (tree / "usr/share/man").glob("man*/*"):
            shown = subprocess.run(["man", "--warnings", "-E", "UTF-8", "-l", "-Tutf8", "-Z", page], capture_output=True, text=True, timeout=30)
            assert shown.returncode == 0 and not shown.stderr, f"{page.name}: {shown.stderr}"


def test_the_program_asks_for_common_libraries_alone(tree):
    needed = set(re.findall(r"NEEDED.*\[(.*)\]", run("readelf", "-d", tree / "usr/bin/nexadb")))
    assert needed <= {"libc.so.6", "libm.so.6", "libgcc_s.so.1", "ld-linux-x86-64.so.2", "ld-linux-aarch64.so.1"}, needed
    versions = re.findall(r"GLIBC_(\d+)\.(\d+)", run("objdump", "-T", tree / "usr/bin/nexadb"))
    assert max((int(major), int(minor)) for major, minor in versions) <= (2, 34)


def test_lintian_finds_no_error():
    ran = subprocess.run(["lintian", "--allow-root", "--fail-on", "error", package("nexadb_*.deb")], capture_output=True, text=True, timeout=120)
    assert ran.returncode == 0, ran.stdout + ran.stderr


def test_the_archive_has_what_its_script_installs():
    with tarfile.open(package("nexadb-*-linux-*.tar.gz")) as archive:
        names = {name.partition("/")[2] for name in archive.getnames()}
    assert {"install.sh", "bin/nexadb", "nexadb.conf", "nexadb.service", "README.md", "LICENSE", "NOTICES", "share/man/man1/nexadb.1",
            "share/bash-completion/completions/nexadb"} <= names


@pytest.mark.parametrize("kind", ["debian", "archive"])
def test_no_relative_link_in_the_manual_is_dead(kind, tree, installed):
    manual = (tree / "usr/share/doc/nexadb" if kind == "debian" else next(installed.parent.glob("nexadb-*"))).resolve()
    links = {(page, (page.parent / target).resolve()) for page in manual.rglob("*.md")
             for target in re.findall(r"\]\((?![a-z]+:)([^)\s#]+)(?:#[^)\s]*)?\)", page.read_text())}
    assert [(page, target) for page, target in links if not (target.exists() and target.is_relative_to(manual))] == []
    # Packaging unlinks what it does not ship, which must not happen to the files that users need.
    needed = [f"clients/{client}/README.md" for client in ("python", "javascript", "swift", "go", "java", "rust", "conformance")]
    needed += ["clients/python/docs/reference.md", "clients/python/examples/basic.py", "clients/javascript/examples/watch.mjs",
               "cluster/chart/values.yaml"]
    assert {manual / name for name in needed} <= {target for _, target in links}


def test_the_packages_of_the_node_carry_the_licence(tree, installed):
    assert LICENCE.startswith("MIT License\n\nCopyright (c) 2026 The NexaDB authors\n")
    assert (tree / "usr/share/doc/nexadb/copyright").read_text().startswith(LICENCE)
    assert (installed / "share/doc/nexadb/LICENSE").read_text() == LICENCE
    assert (installed / "share/doc/nexadb/NOTICES").is_file()


def test_every_statically_linked_library_has_its_notice(tree):
    notices = gzip.decompress((tree / "usr/share/doc/nexadb/NOTICES.gz").read_bytes()).decode()
    named = {name for line in re.findall(r"^={100}\n(.+)\n={100}$", notices, re.M) for name in line.split(", ")}
    # libcrypto is a part of OpenSSL, like libssl.
    archives = {archive.stem for archive in (ROOT / ".build/libraries").glob("lib*.a")} - {"libcrypto"}
    assert archives | {"libssl", "swift-nio", "CNIOLLHTTP", "swift-argument-parser", "Swift's runtime"} <= named


def test_the_clients_declare_and_hold_the_licence():
    """Each has a copy, because it is also installed from its folder alone. test_clients.py checks the installed packages."""
    assert '\nlicense = "MIT"\nlicense-files = ["LICENSE"]\n' in (ROOT / "clients/python/pyproject.toml").read_text()
    manifest = json.loads((ROOT / "clients/javascript/package.json").read_text())
    assert manifest["license"] == "MIT" and "LICENSE" in manifest["files"]
    for client in ("python", "javascript"):
        assert (ROOT / "clients" / client / "LICENSE").read_text() == LICENCE


def test_the_chart_holds_the_files_that_its_folder_links_to():
    folder = ROOT / "cluster/chart"
    with tarfile.open(package("nexadb-[0-9]*.tgz")) as archive:
        packed = {member.name: archive.extractfile(member).read() for member in archive if member.isfile()}
    assert packed == {f"nexadb/{path.relative_to(folder)}": path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_the_checksums_are_those_of_all_files():
    files = sorted(path for path in PACKAGES.iterdir() if path.is_file() and path.name != "SHA256SUMS")
    assert (PACKAGES / "SHA256SUMS").read_text() == "".join(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in files)
