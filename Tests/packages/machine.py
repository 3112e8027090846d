"""A machine for one package: a small Debian with systemd and an own loopback, without this checkout. It needs root."""
import os
import signal
import subprocess
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = Path(os.environ.get("PACKAGE_FOLDER", ROOT / ".build/packages"))


class Machine:
    def __init__(self, folder: Path):
        self.root, self.log = folder / "root", folder / "machine.log"

    def __enter__(self) -> "Machine":
        base = PACKAGES / "work/machine.tar"
        subprocess.run([ROOT / "cluster/packaging/base.sh", base, "adduser,curl,libgcc-s1,procps,systemd-sysv"], check=True, timeout=900)
        self.root.mkdir(parents=True)
        subprocess.run(["tar", "-xf", base, "-C", self.root], check=True)
        with open(self.log, "wb") as log:
            self.container = subprocess.Popen(
                ["systemd-nspawn", "--quiet", f"--directory={self.root}", "--boot", "--private-network", "--register=no", "--keep-unit"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        end = time.monotonic() + 60
        while self.run("systemctl is-system-running --wait", check=False).stdout.strip() not in ("running", "degraded"):
            if time.monotonic() > end or self.container.poll() is not None:
                self.__exit__()
                raise RuntimeError(f"the machine does not start: {self.log.read_text(errors='replace')[-2000:]}")
            time.sleep(0.2)
        return self

    def __exit__(self, *_):
        if self.container.poll() is None:
            self.container.send_signal(signal.SIGTERM)
            try:
                self.container.wait(60)
            except subprocess.TimeoutExpired:
                self.container.kill()
                self.container.wait()

    @property
    def first_process(self) -> str:
        children = Path(f"/proc/{self.container.pid}/task/{self.container.pid}/children").read_text().split()
        return children[0] if children else ""

    def run(self, script: str, check: bool = True, timeout: float = 120, **variables: str) -> subprocess.CompletedProcess:
        """A script of bash as root of the machine, in /root."""
        environment = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LC_ALL": "C.UTF-8",
                       "DEBIAN_FRONTEND": "noninteractive", **variables}
        ran = subprocess.run(["nsenter", f"--target={self.first_process}", "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup", "--root",
                              "bash", "-euo", "pipefail", "-c", f"cd; {script}"],
                             capture_output=True, text=True, timeout=timeout, env=environment, stdin=subprocess.DEVNULL)
        assert not check or ran.returncode == 0, f"{script}\nended with {ran.returncode}:\n{ran.stdout[-3000:]}\n{ran.stderr[-3000:]}"
        return ran

    def take(self, file: Path, place: str = "/root"):
        """Copies a file into the machine."""
        subprocess.run(["cp", "-r", file, f"{self.root}{place}"], check=True)


def can_run() -> str:
    """Why no machine can run here; nothing where one can."""
    if os.geteuid() != 0:
        return "it takes root"
    missing = [program for program in ("systemd-nspawn", "mmdebstrap", "nsenter") if subprocess.run(["which", program], capture_output=True).returncode]
    return f"{', '.join(missing)} is not installed" if missing else ""
