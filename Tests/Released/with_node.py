"""with_node.py BIN COMMAND...: runs a command beside a new node, and exits with its status.

The arguments PORT and HTTP become the ports of the node. Each ADDRESS becomes a loopback address
that no other test takes while this process lives.
"""
import subprocess
import sys
import tempfile
from pathlib import Path

from node import free_ports, rig_node

binary, *command = sys.argv[1:]
with (tempfile.TemporaryDirectory() as folder,
      rig_node.Node(Path(folder, "data"), "--http-port", "0", "--memory", "64MiB", binary=binary) as node):
    ports = {"PORT": str(node.port), "HTTP": str(node.http_port)}
    sys.exit(subprocess.call([f"127.0.0.1:{free_ports(1)[0]}" if word == "ADDRESS" else ports.get(word, word)
                              for word in command]))
