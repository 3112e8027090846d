"""A release of the chart, and a program that uses it."""
import base64
import json
import re
import secrets
import threading
import time
from pathlib import Path

from nexadb import NexaClient

from control_plane import KUBECONFIG, apply, run
from rig.node import DIRECT, ROOT
from rig.waiting import wait_until

CHART = ROOT / "cluster/chart"
#: Everything else keeps its default.
SMALL = ["image.repository=localhost/nexadb", "image.pullPolicy=Never", "proxy.image=localhost/haproxy:test",
         *(f"{kind}.resources.{value}" for kind in ("members", "replicas") for value in ("requests.cpu=50m", "limits.memory=500Mi"))]


def new_namespace() -> str:
    name = f"test-{secrets.token_hex(2)}"
    apply({"apiVersion": "v1", "kind": "Namespace",
           "metadata": {"name": name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
    return name


def flags(*values: str) -> list[str]:
    return [each if each.startswith("--") else f"--set={each}" for each in values]


class Release:
    def __init__(self, namespace: str, name: str, directory: Path) -> None:
        self.namespace, self.release, self.name, self.directory = namespace, name, f"{name}-nexadb", directory

    def kubectl(self, *arguments: object, check: bool = True, stdin: str = "") -> str:
        return run("kubectl", KUBECONFIG, "-n", self.namespace, *arguments, check=check, stdin=stdin)

    def helm(self, verb: str, *arguments: object) -> str:
        return run("helm", KUBECONFIG, "-n", self.namespace, *verb.split(), self.release, *arguments)

    def install(self, *values: str, chart: Path = CHART) -> None:
        self.helm("install", chart, *flags("--wait", "--set-string=image.tag=1", *SMALL, *values))

    def upgrade(self, *values: str) -> None:
        self.helm("upgrade", CHART, *flags("--wait", "--reset-then-reuse-values", *values))

    def render_and_apply(self, *values: str) -> None:
        self.kubectl("apply", "-f", "-", stdin=self.helm("template", CHART, *flags("--set-string=image.tag=1", *SMALL, *values)))

    def put_secret(self, name: str, data: dict[str, str]) -> None:
        apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": self.namespace}, "stringData": data})

    def secret(self, suffix: str) -> dict[str, str]:
        data = json.loads(self.kubectl("get", "secret", f"{self.name}-{suffix}", "-o=json"))["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def uri(self) -> str:
        """What the commands in the release's notes print."""
        commands = "\n".join(line for line in self.helm("get notes").splitlines() if line.startswith("  "))
        return run("env", "-C", self.directory, "sh", "-ec", commands).strip().replace("File=", f"File={self.directory}/")

    def host(self, suffix: object) -> str:
        return f"{self.name}-{suffix}.{self.namespace}.svc.cluster.local"

    def pods(self, component: str = "member") -> dict[str, dict]:
        selector = f"app.kubernetes.io/instance={self.release},app.kubernetes.io/component={component}"
        return {pod["metadata"]["name"]: pod for pod in json.loads(self.kubectl("get", "pods", "-l", selector, "-o=json"))["items"]}

    def identities(self) -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.pods().values()}

    def images(self) -> list[str]:
        return [pod["spec"]["containers"][0]["image"] for pod in self.pods().values()]

    def wait_ready(self, count: int, component: str = "member") -> None:
        def readiness() -> list[bool]:
            return [pod["status"].get("containerStatuses", [{}])[0].get("ready") for pod in self.pods(component).values()]
        wait_until(lambda: readiness() == [True] * count, f"{count} of {component}", within=180, every=1)

    def tool(self, *arguments: object, member: int = 0) -> str:
        return self.kubectl("exec", f"{self.name}-{member}", "--", "nexadb", *arguments)

    def as_admin(self, *arguments: object) -> str:
        secret = self.secret("auth")
        return self.kubectl("exec", "-i", f"{self.name}-0", "--", "bash", "/scripts/login.sh", secret["admin-username"], *arguments,
                            stdin=secret["admin-password"])

    def users(self) -> dict[str, str]:
        """The role of each user."""
        return dict(row.split()[:2] for row in self.as_admin("user", "list").splitlines())

    def leader(self) -> str:
        return re.search(r"^(\S+) +\S+ +leader ", self.tool("cluster", "status", "localhost"), re.M)[1]

    def voter_count(self) -> int:
        return len(re.findall(r" yes +ok$", self.tool("cluster", "status", "localhost"), re.M))

    def slots(self) -> set[str]:
        return {row.split()[0] for member in range(3) for row in self.tool("cluster", "slots", "localhost", member=member).splitlines()[1:]}


def metric(pod: dict, prefix: str) -> float:
    """The sum of the samples that begin so."""
    with DIRECT.open(f"http://{pod['status']['podIP']}:6971/metrics", timeout=10) as response:
        return sum(float(line.split()[-1]) for line in response.read().decode().splitlines() if line.startswith(prefix))


class Program:
    """Inserts numbers with default settings, and reads from followers. It never retries."""

    def __init__(self, uri: str) -> None:
        self.count, self.longest_seconds, self.errors, self.stopped = 0, 0.0, [], threading.Event()
        self.start(uri)

    def start(self, uri: str) -> None:
        self.db, self.reader = NexaClient(uri), NexaClient(f"{uri}&readPreference=secondaryPreferred")
        self.stopped.clear()
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def __enter__(self) -> "Program":
        return self

    def __exit__(self, error: object, *_: object) -> None:
        try:
            if not error:
                self.check()
        finally:
            self.stop()

    def stop(self) -> None:
        self.stopped.set()
        self.thread.join()
        self.db.close()
        self.reader.close()

    def work(self) -> None:
        while not self.stopped.wait(0.02):
            try:
                begin = time.monotonic()
                self.db.create("numbers", {"n": self.count})
                self.count += 1
                self.longest_seconds = max(self.longest_seconds, time.monotonic() - begin)
                # Ten seconds of writes, or more.
                assert self.reader.count("numbers") >= self.count - 500, "a stale node has served a read"
            except Exception as error:
                self.errors.append(f"{time.strftime('%X')} {error!r}")

    def check(self) -> None:
        """Writes continue, none has failed, and each is stored once."""
        count = self.count + 10
        wait_until(lambda: self.count >= count or self.errors, "more writes")
        assert not self.errors
        assert sorted(each["n"] for each in self.db.query("numbers", {"n": {"$lt": count}})) == list(range(count))
