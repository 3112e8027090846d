"""The SBOMs: valid CycloneDX, true to the build, reproducible, and inside each package of the server."""
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile

import pytest
from cyclonedx.schema import SchemaVersion
from cyclonedx.spdx import is_expression, is_supported_id
from cyclonedx.validation.json import JsonStrictValidator
from packageurl import PackageURL

from conftest import ROOT, package

BUILD = ROOT / ".build"
GENERATOR = ROOT / "cluster/packaging/sbom.py"


def output(*command, **options) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=120, **options).stdout


def validated(text: str) -> dict[str, dict]:
    """The libraries of a valid document, by name."""
    assert JsonStrictValidator(SchemaVersion.V1_6).validate_str(text) is None
    document = json.loads(text)
    libraries = [each for each in document["components"] if each["type"] == "library"]
    for each in [document["metadata"]["component"], *libraries]:
        assert PackageURL.from_string(each["purl"]).to_string() == each["purl"]
        for licence in each.get("licenses", []):
            assert is_expression(licence["expression"]) if "expression" in licence else is_supported_id(licence["license"]["id"])
    assert document["dependencies"][0]["dependsOn"] == [each["bom-ref"] for each in libraries]
    return {each["name"]: each for each in libraries}


@pytest.fixture(scope="module")
def sbom() -> str:
    return package("nexadb-server.cdx.json").read_text()


@pytest.fixture
def build(tmp_path):
    """A build folder that a test can change."""
    (tmp_path / "release").mkdir()
    for path in (BUILD / "checkouts", BUILD / "release/nexadb.product", *BUILD.glob("release/swift-version-*")):
        (tmp_path / path.relative_to(BUILD)).symlink_to(path)
    shutil.copytree(BUILD / "libraries", tmp_path / "libraries", symlinks=True)
    return tmp_path


def test_every_library_has_a_version_and_a_licence(sbom):
    libraries = validated(sbom)
    assert [name for name, each in libraries.items() if not (each.get("version") and each.get("licenses"))] == []
    assert {"openssl", "zlib", "expat", "re2", "llhttp", "swift", "swift-foundation", "swift-nio"} <= libraries.keys()


def test_openssl_has_the_version_of_its_headers(sbom):
    version = output("pkg-config", "--modversion", "openssl").strip()
    openssl = validated(sbom)["openssl"]
    assert openssl["cpe"].startswith(f"cpe:2.3:a:openssl:openssl:{version}:")
    url = PackageURL.from_string(openssl["purl"])
    assert (url.type, url.name, url.version) == ("deb", "openssl", output("dpkg-query", "-Wf", "${source:Version}", "libssl-dev"))


def test_swift_packages_are_listed_with_their_pins_if_they_are_linked(sbom):
    pins = {pin["identity"]: pin["state"]["version"] for pin in json.loads((ROOT / "Package.resolved").read_text())["pins"]}
    listed = {name: each["version"] for name, each in validated(sbom).items() if each["purl"].startswith("pkg:swift/")}
    assert listed.items() <= pins.items()
    # Only the Swift client uses swift-metrics.
    assert {"swift-nio", "swift-log", "swift-argument-parser"} <= listed.keys() and "swift-metrics" not in listed


def test_each_package_of_the_server_contains_it(sbom, installed, tmp_path):
    output("dpkg-deb", "--extract", package("nexadb_*.deb"), tmp_path)
    output(sys.executable, "-m", "pip", "install", "--no-index", "--disable-pip-version-check", "--target", tmp_path, package("nexadb_server-*.whl"))
    in_wheel, = tmp_path.glob("nexadb_server-*.dist-info/sboms/*.cdx.json")
    for file in (tmp_path / "usr/share/nexadb/nexadb.cdx.json", installed / "share/nexadb/nexadb.cdx.json", in_wheel):
        assert file.read_text() == sbom
    with tarfile.open(package("nexadb-server-*.tgz")) as archive:
        assert archive.extractfile("package/nexadb.cdx.json").read().decode() == sbom


def test_it_does_not_depend_on_the_folder_or_the_time_zone(build):
    first, second = (output(GENERATOR, "server", folder, "1.2.3", env={**os.environ, "SOURCE_DATE_EPOCH": "1700000000", "TZ": zone})
                     for folder, zone in ((BUILD, "UTC"), (build, "JST-9")))
    assert first == second and json.loads(first)["metadata"]["timestamp"] == "2023-11-14T22:13:20Z"


def test_an_unknown_archive_stops_the_packaging(build, capfd):
    (build / "libraries/libunknown.a").touch()
    with pytest.raises(subprocess.CalledProcessError):
        output(GENERATOR, "server", build, "1.2.3")
    assert "add libunknown" in capfd.readouterr().err


def test_a_library_that_is_newer_than_the_binary_stops_the_packaging(build, capfd):
    (build / "release/nexadb").touch()
    os.utime(build / "release/nexadb", (0, -1))
    with pytest.raises(subprocess.CalledProcessError):
        output(GENERATOR, "server", build, "1.2.3")
    assert "is newer than" in capfd.readouterr().err


def test_a_library_that_dpkg_did_not_install_has_the_version_of_pkg_config(build):
    (build / "libraries/libz.a").unlink()
    (build / "libraries/libz.a").touch()
    (build / "libraries/zlib.pc").write_text("Name: zlib\nVersion: 1.3.1\n")
    assert validated(output(GENERATOR, "server", build, "1.2.3"))["zlib"]["purl"] == "pkg:generic/zlib@1.3.1"


@pytest.mark.parametrize(("client", "expected"), [
    ("python", {"pkg:pypi/msgpack": "required", "pkg:pypi/pyarrow": "optional", "pkg:pypi/hatchling": None}),
    ("javascript", {}),
    ("go", {"pkg:golang/github.com/vmihailenco/msgpack/v5": "required"}),
    ("java", {"pkg:maven/org.msgpack/msgpack-core": "required", "pkg:maven/at.yawk.lz4/lz4-java": "optional", "pkg:maven/junit/junit": None}),
    ("rust", {"pkg:cargo/tokio": "required", "pkg:cargo/openssl": "optional", "pkg:cargo/serde_json": None}),
])
def test_a_client_lists_its_run_time_dependencies(client, expected):
    scopes = {re.sub("@.*", "", each["purl"]): each["scope"] for each in validated(output(GENERATOR, client)).values()}
    assert {url: scopes.get(url) for url in expected} == expected and bool(scopes) == bool(expected)


def test_an_sbom_that_is_added_to_a_wheel_is_recorded(tmp_path):
    with zipfile.ZipFile(tmp_path / "a.whl", "w") as wheel:
        wheel.writestr("a-1.dist-info/RECORD", "a-1.dist-info/RECORD,,\n")
    (tmp_path / "a.cdx.json").touch()
    output(ROOT / "cluster/packaging/wheel_sbom.py", tmp_path / "a.whl", tmp_path / "a.cdx.json")
    with zipfile.ZipFile(tmp_path / "a.whl") as wheel:
        assert wheel.read("a-1.dist-info/sboms/a.cdx.json") == b""
        assert wheel.read("a-1.dist-info/RECORD").decode().splitlines() == [
            "a-1.dist-info/sboms/a.cdx.json,sha256=47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU,0", "a-1.dist-info/RECORD,,"]


@pytest.mark.parametrize(("variable", "cause"), [("APT_NEWER", "is linked, and 99 is available"), ("APT_UNLISTED", "is in none of apt's lists")])
def test_a_library_that_may_lack_an_update_stops_the_packaging(build, variable, cause):
    variables = os.environ | {"PATH": f"{ROOT}/Tests/packages/offline:{os.environ['PATH']}", variable: "libssl-dev"}
    done = subprocess.run([GENERATOR, "server", build, "1.2.3"], capture_output=True, text=True, timeout=120, env=variables)
    reason, = (line for line in done.stderr.splitlines() if line.startswith("  "))
    assert (done.returncode, done.stdout) == (1, "") and reason.startswith("  libssl-dev") and reason.endswith(cause)
