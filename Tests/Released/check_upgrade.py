#!/usr/bin/env python3
"""check_upgrade.py OLD NEW: a rolling upgrade under load, from a released binary to a later one."""
import filecmp
import os
import sys

import check_restart

if len(sys.argv) != 3:
    sys.exit("use: check_upgrade.py OLD NEW")
old, new = map(os.path.abspath, sys.argv[1:])
if filecmp.cmp(old, new, shallow=False):
    sys.exit("OLD and NEW are the same binary; check_restart.py BIN tests a rolling restart")
sys.exit(check_restart.rolling_restart(old, new))
