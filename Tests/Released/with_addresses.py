"""with_addresses.py COMMAND...: runs it with three more arguments, loopback addresses for nodes.

No other test takes their ports while this process lives.
"""
import subprocess
import sys

from node import free_ports

sys.exit(subprocess.call([*sys.argv[1:], *(f"127.0.0.1:{port}" for port in free_ports(3))]))
