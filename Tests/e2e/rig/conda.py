"""Programs from conda-forge."""
import fcntl
import shutil
import subprocess

from .node import ROOT


def install(package: str, program: str) -> str | None:
    """The path of the program, which is installed on first use; None without micromamba."""
    prefix = ROOT / ".bench" / package
    prefix.parent.mkdir(exist_ok=True)
    with open(prefix.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / "bin" / program).exists():
            if not shutil.which("micromamba"):
                return None
            subprocess.run(["micromamba", "create", "-y", "-q", "-p", str(prefix), "--override-channels", "-c", "conda-forge", package],
                           check=True, timeout=240)
    return str(prefix / "bin" / program)
