"""What the end-to-end tests share: a raw wire client, a node as a process, an oracle, a lint. Nothing here comes from the product."""
import os
from pathlib import Path

# setup.sh unpacks the servers that the system lacks there.
os.environ["PATH"] += f":{Path(__file__).resolve().parents[3]}/.build/servers/bin"
