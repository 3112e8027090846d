"""A Maven project outside the checkout runs the README's tour with the Java client, from its package and from Git."""
import os
import shutil
import subprocess
import zipfile
from pathlib import Path

import pytest

from conftest import LICENCE, first_example, package

PAGE = "clients/java/README.md"
POM = """\
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId><artifactId>app</artifactId><version>1</version>
  <properties><maven.compiler.release>17</maven.compiler.release></properties>
  <dependencies>DEPENDENCY</dependencies>
  <!-- The version that the client names is not in Debian's repository. -->
  <dependencyManagement><dependencies>
    <dependency><groupId>org.msgpack</groupId><artifactId>msgpack-core</artifactId><version>debian</version></dependency>
  </dependencies></dependencyManagement>
  <build><plugins>
    <plugin><artifactId>maven-resources-plugin</artifactId><version>3.3.0</version></plugin>
    <plugin><artifactId>maven-compiler-plugin</artifactId><version>3.10.1</version></plugin>
  </plugins></build>
</project>
"""
#: The version in Debian's repository; Maven's default one is not there.
INSTALL = "org.apache.maven.plugins:maven-install-plugin:3.1.0"


def run(*command: object, cwd: Path) -> str:
    ran = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=300, cwd=cwd,
                         env={**os.environ, "MAVEN_OPTS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"})
    assert ran.returncode == 0, f"{command}\n{ran.stdout[-3000:]}\n{ran.stderr[-3000:]}"
    return ran.stdout


@pytest.mark.parametrize("source", ["jar", "git"])
def test_java(source, node, request, tmp_path):
    local = tmp_path / "repository"
    run("cp", "-rs", "/usr/share/maven-repo", local, cwd=tmp_path)
    maven = ("mvn", "--offline", "--batch-mode", "--quiet", f"-Dmaven.repo.local={local}")
    if source == "jar":
        pom = package("nexadb-client-*.pom")
        run(*maven, f"{INSTALL}:install-file", f"-Dfile={pom.with_suffix('.jar')}", f"-DpomFile={pom}", cwd=tmp_path)
        assert "io/nexadb/NexaClient.html" in zipfile.ZipFile(package("nexadb-client-*-javadoc.jar")).namelist()
        assert "io/nexadb/NexaClient.java" in zipfile.ZipFile(package("nexadb-client-*-sources.jar")).namelist()
    else:
        # Maven has no Git dependencies: a user clones and installs.
        run("git", "clone", "--quiet", "--depth=1", f"file://{request.getfixturevalue('repository')}", "nexadb", cwd=tmp_path)
        run(*maven, "-Pdebian", "-f", "nexadb/clients/java", "compile", "jar:jar", f"{INSTALL}:install", cwd=tmp_path)
        shutil.rmtree(tmp_path / "nexadb")
    (jar,) = local.glob("io/nexadb/nexadb-client/*/*.jar")
    assert zipfile.ZipFile(jar).read("META-INF/LICENSE").decode() == LICENCE

    app = tmp_path / "app"
    (app / "src/main/java").mkdir(parents=True)
    (app / "pom.xml").write_text(POM.replace("DEPENDENCY", first_example(PAGE, "xml")))
    tour = first_example(PAGE, "java").replace("localhost:6970/library", f"127.0.0.1:{node.port}/java_{source}")
    (app / "src/main/java/Tour.java").write_text(tour)
    run(*maven, "compile", cwd=app)
    # Without lz4-java, which is optional.
    class_path = f"target/classes:{jar}:/usr/share/java/msgpack-core.jar"
    assert run("java", "-cp", class_path, "Tour", cwd=app) == first_example(PAGE, "text")
