"""A repository with a week of segments: requests and memory grow no faster than the job needs."""
import struct
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

import pytest
from xxhash import xxh3_64_intdigest as xxh3

from rig import lz4block, s3, wire
from rig.archive import Repository, moment, wait_restorable
from rig.node import BINARY, environment
from rig.s3.messages import Request
from rig.scale import scaled
from rig.transaction_link import Link

COUNT = scaled(1100, 20_000)
# A child of this process would start with its peak of memory.
MEASURE = """import os, sys
_, status, usage = os.wait4(os.spawnv(os.P_NOWAIT, sys.argv[1], sys.argv[1:]), 0)
print(usage.ru_maxrss)
sys.exit(status != 0)"""


def records(segment):
    offset = 8 * (15 + 2 * struct.unpack_from("<Q", segment, 16)[0])
    while offset < len(segment):
        raw, stored = struct.unpack_from("<II", segment, offset)
        block, offset = segment[offset + 16:offset + 16 + stored], offset + 16 + stored
        block, start = lz4block.decompress(block, raw) if stored < raw else block, 0
        while start < raw:
            end = start + 40 + struct.unpack_from("<I", block, start + 24)[0]
            yield block[start:end]
            start = end


def cut(segment, times):
    """One segment for each record, by docs/reference/formats/archive.md. `times` are by LSN."""
    words = [*struct.unpack_from(f"<{14 + 2 * struct.unpack_from('<Q', segment, 16)[0]}Q", segment)]
    words[8] = words[7]
    for record in records(segment):
        digest, lsn = struct.unpack_from("<QQ", record)
        words[5:10] = lsn, lsn, words[8], xxh3(struct.pack("<QQ", words[8], digest)), int(times[lsn] * 1e6)
        header, lengths = struct.pack(f"<{len(words)}Q", *words), len(record) << 32 | len(record)
        yield f"log/{words[4]:020}-{lsn:020}-{lsn:020}.wal", header + struct.pack("<QQQ", xxh3(header), lengths, xxh3(record, lengths)) + record
        words[3] = 0


@pytest.mark.timeout(scaled(300, 1200))
def test_a_week_of_segments_is_listed_verified_restored_and_pruned(make_node, tmp_path, report):
    local = Repository(tmp_path / "backups")
    node, times = make_node("data", *local.settings("1s")).start(), {}
    wait_restorable(node)
    with Link(node) as link:
        link.ok(wire.CREATE_COLLECTION, collection="c")
        times[1] = time.time()
        for lsn in range(2, COUNT + 1):
            link.ok(wire.CREATE, collection="c", data={"_id": lsn}, durability="os")
            times[lsn] = time.time()
            if lsn == COUNT - 500:
                # The head names the last segment before `cut`, so its records are listed again.
                wait_restorable(node)
            if lsn == COUNT * 6 // 7:
                local.ok("create", "--port", node.port, "--name", "yesterday")
    assert node.stop() == 0

    with s3.Server() as server, s3.FaultProxy(server) as proxy:
        bucket, env = server.bucket(), s3.environment(proxy, tmp_path)
        for path in filter(Path.is_file, (tmp_path / "backups").rglob("*")):
            objects = cut(path.read_bytes(), times) if path.suffix == ".wal" else [(path.relative_to(local.location), path.read_bytes())]
            for key, content in objects if path.name != "LOCK" else ():
                server.store(Request("PUT", f"/{bucket.name}/{key}"), content, '"1"')

        def run(command, *arguments, segments):
            """`segments`: how many the job has to read."""
            proxy.requests.clear()
            start = time.monotonic()
            ran = subprocess.run([sys.executable, "-Sc", MEASURE, BINARY, "backup", command, bucket.url(), *map(str, arguments)],
                                 env=environment(env), capture_output=True, text=True)
            output, peak = (ran.stderr + ran.stdout).rsplit(maxsplit=1)
            requests, mebibytes = Counter(operation for operation, _ in proxy.requests), int(peak) >> 10
            report(f"{COUNT} segments, {command}: {dict(requests)}, {mebibytes} MiB, {time.monotonic() - start:.1f} s")
            assert ran.returncode == 0, output
            assert mebibytes <= 100 + 2 * COUNT / 1024
            assert requests["ListObjectsV2"] <= COUNT / 1000 + 10 and requests.total() <= segments + 3 * COUNT / 1000 + 90
            return output

        assert f"to {COUNT}," in run("list", segments=0)
        assert f"{COUNT} WAL segments" in run("verify", segments=COUNT)
        assert run("log", "--from", moment(times[COUNT] + 60), segments=0)
        for target, lsn, replayed in ((moment(times[COUNT // 7]), COUNT // 7, COUNT // 7), ("latest", COUNT, COUNT // 7)):
            copy = make_node(f"copy{lsn}")
            run("restore", copy.data, "--to", target, segments=replayed)
            with copy, Link(copy) as link:
                assert link.ids("c") == [*range(2, lsn + 1)]
        run("delete", "--keep", 1, segments=0)
        assert len(bucket.sizes("log/")) == COUNT - COUNT * 6 // 7 + 1
        assert "no corruption" in run("verify", segments=COUNT // 7)
