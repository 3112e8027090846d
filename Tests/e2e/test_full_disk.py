"""A disk that is full, and has room again: the node refuses by name, reads on, and takes writes again without anybody's help."""
import errno
import shutil
import time

from rig.faults import fill_up, takes_writes, write_until_refused
from rig.pagecache import PageCache, build, needs_compiler
from rig.plain import PlainClient
from rig.waiting import holds, wait_until

MIB = 1 << 20
REFUSED = ("STORAGE_FAILED", "READ_ONLY")


def check(node, written: list[str]):
    with PlainClient(node.port) as c:
        assert all(c.get("c", key) is not None for key in written), "an answered write is lost"


def test_a_node_goes_on_by_itself_when_there_is_room_again(make_node, small_disk):
    node = make_node("node")
    node.data = small_disk / "data"
    node.start()
    written: list[str] = []
    assert takes_writes(node, "first")
    filler = small_disk / "filler"
    fill_up(filler, leaving=MIB)
    refusal = write_until_refused(node, written)
    assert refusal.code == "READ_ONLY" and "the disk is full" in str(refusal), refusal
    status, text = node.http("/health")
    assert status == 503 and "the disk is full" in text, text
    check(node, written)
    wait_until(lambda: "writes that add data are refused" in node.output(), "the refusal in the log")
    filler.unlink()
    wait_until(lambda: "disk space is available again" in node.output(), "the recovery in the log")
    assert node.http("/health") == (200, "ok\n") and takes_writes(node, "again")
    check(node, ["first", *written])
    output = node.output()
    assert output.count("the disk is full: ") == 1 and "restarting" not in output, output[-3000:]
    assert node.stop() == 0


def test_a_leader_goes_on_by_itself_when_there_is_room_again(cluster, small_disk):
    c = cluster(3, "--memory", "1GiB", "--failover", "off")
    leader = c[0]
    assert leader.stop() == 0
    shutil.move(leader.data, small_disk / "data")
    leader.data = small_disk / "data"
    filler, written = small_disk / "filler", []
    fill_up(filler, leaving=8 * MIB)
    leader.start()
    c.settle(leader)
    write_until_refused(leader, written)
    filler.unlink()
    wait_until(lambda: takes_writes(leader, f"again-{time.monotonic()}"), "writes after room was made")
    c.settle(leader)
    for node in c.nodes:
        check(node, written)


@needs_compiler
def test_a_sync_that_finds_no_room_is_got_over_without_loss(make_node, tmp_path, rng):
    """Where space is given out late, a write finds room and its sync does not; what the system shows then is not on the disk."""
    node = make_node("node")
    cache = PageCache(build(tmp_path), node.data, tmp_path / "cache", PAGECACHE_ERRNO=str(errno.ENOSPC))
    node.env = cache.environment(fail_at=40, seed=rng.randrange(1 << 32))
    node.start()
    written: list[str] = []
    refusal = write_until_refused(node, written)
    assert refusal.code in REFUSED and "No space left on device" in str(refusal), refusal
    wait_until(lambda: takes_writes(node, "again"), "writes after a start of its own")
    check(node, written)
    node.kill()
    cache.cut_power(rng)
    node.env = cache.environment(0, 0)
    node.start()
    check(node, [*written, "again"])


@needs_compiler
def test_any_other_failure_waits_for_a_restart(make_node, tmp_path, rng):
    node = make_node("node")
    cache = PageCache(build(tmp_path), node.data, tmp_path / "cache")
    node.env = cache.environment(fail_at=40, seed=rng.randrange(1 << 32))
    node.start()
    written: list[str] = []
    refusal = write_until_refused(node, written)
    assert refusal.code in REFUSED and "restart" in str(refusal), refusal
    holds(lambda: not takes_writes(node, "refused") and node.http("/health")[0] == 503, "no recovery", 2.5, every=0.5)
    assert node.output().count("writes are refused until a restart") == 1
    assert node.stop() == 0
    node.start()
    assert takes_writes(node, "again")
    check(node, written)
