"""Debian's Prometheus on loopback, with the shipped configuration and rules on a faster clock."""
import json
import re
import shutil
import subprocess
import urllib.error
import urllib.parse
from pathlib import Path

import yaml

from .node import DIRECT, ROOT
from .ports import free_ports
from .waiting import wait_until

CONFIGURATION = ROOT / "cluster/prometheus/prometheus.yml"
RULE_FILE = ROOT / "cluster/prometheus/nexadb.rules.yml"
RULES: dict[str, dict] = {rule["alert"]: rule for group in yaml.safe_load(RULE_FILE.read_text())["groups"] for rule in group["rules"]}
SPEEDUP = 120
INTERVAL = "250ms"


def program(name: str) -> str:
    found = shutil.which(name)
    assert found, f"{name} is not installed: run `Tests/scripts/setup.sh e2e`"
    return found


def promtool(*arguments: str | Path, stdin: str = "") -> subprocess.CompletedProcess:
    return subprocess.run([program("promtool"), *arguments], input=stdin, capture_output=True, text=True, timeout=120)


def faster(rules: str) -> str:
    """Divides each `for` and each range by SPEEDUP."""
    return re.sub(r"(?:(?<=for: )|(?<=\[))(\d+)([mh])\b",
                  lambda found: f"{int(found[1]) * {'m': 60_000, 'h': 3_600_000}[found[2]] // SPEEDUP}ms", rules)


class Prometheus:
    def __init__(self, directory: Path, admin_ports: dict[str, list[int]]):
        """Scrapes these loopback ports, by cluster, in place of the shipped targets."""
        directory.mkdir()
        settings = yaml.safe_load(CONFIGURATION.read_text())
        settings["global"] = {"scrape_interval": INTERVAL, "evaluation_interval": INTERVAL}
        [job] = settings["scrape_configs"]
        job["static_configs"] = [{"targets": [f"127.0.0.1:{port}" for port in ports], "labels": {"cluster": cluster}}
                                 for cluster, ports in admin_ports.items()]
        (directory / CONFIGURATION.name).write_text(yaml.safe_dump(settings))
        (directory / RULE_FILE.name).write_text(faster(RULE_FILE.read_text()))
        self.address, self.log = f"127.0.0.1:{free_ports(1)[0]}", directory / "log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [program("prometheus"), f"--config.file={directory / CONFIGURATION.name}", f"--storage.tsdb.path={directory / 'data'}",
                 # Discovery publishes the targets after 5 s. A reload just before that would cost 5 s more.
                 "--scrape.discovery-reload-interval=5200ms", f"--web.listen-address={self.address}"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def wait_ready(self) -> None:
        wait_until(lambda: "Server is ready" in self.log.read_text(), lambda: f"Prometheus:\n{self.log.read_text()}", every=0.1)

    def get(self, path: str, **parameters: object):
        """The `data` of a response of the HTTP API."""
        try:
            with DIRECT.open(f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}", timeout=30) as response:
                return json.load(response)["data"]
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{parameters}: {error.read().decode()}") from None

    def query(self, expression: str) -> list[dict]:
        return self.get("query", query=expression)["result"]

    def alerts(self) -> list[dict]:
        """Both pending and firing."""
        return self.get("alerts")["alerts"]
