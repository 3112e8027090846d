import argparse
import re
import signal
import sys
import time

from . import kinds, run


def mebibytes(text: str) -> int:
    if not (size := re.fullmatch(r"(\d+)([MG])iB", text)):
        raise argparse.ArgumentTypeError("expected a size such as 256MiB or 1GiB")
    return int(size[1]) << (10 if size[2] == "G" else 0)


def kind_names(text: str) -> list[str]:
    if unknown := set(text.split(",")) - set(kinds.KINDS):
        raise argparse.ArgumentTypeError(f"unknown: {', '.join(sorted(unknown))}")
    return text.split(",")


parser = argparse.ArgumentParser(prog="python -m rig.stress", description="Heavy requests to a node with a memory limit.")
parser.add_argument("--memory", type=mebibytes, default=256, help="the node's setting (default: 256MiB)")
parser.add_argument("--seconds", type=float, default=20)
parser.add_argument("--seed", type=int, default=time.time_ns() % 1_000_000_007)
parser.add_argument("--clients", type=int, default=64)
parser.add_argument("--only", type=kind_names, metavar="KIND,...", help=", ".join(kinds.KINDS))
parser.add_argument("--no-group", action="store_true", help="no control group: shows how far the node exceeds the limit")
given = parser.parse_args()
# The node, its data and its control group are removed on SIGTERM as well.
signal.signal(signal.SIGTERM, signal.default_int_handler)
result = run.run(given.memory, given.seconds, given.seed, given.only, given.clients, uses_group=not given.no_group)
print("\n".join(result.report() + [f"FAULT {fault}" for fault in result.faults]))
sys.exit(1 if result.faults else 0)
