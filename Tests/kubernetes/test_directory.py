"""Two releases in one directory, and a move between them under writes."""
import json
import subprocess

from control_plane import ADDRESS
from release import Program, Release, metric
from rig.waiting import wait_until

DIRECTORY = f"etcd://{ADDRESS}:3379"


def test_a_second_release_joins_and_a_database_moves_to_it(release, tmp_path):
    client, second = f"http://{ADDRESS}:3379", Release(release.namespace, "more", tmp_path)
    with open(tmp_path / "etcd.log", "w") as log, subprocess.Popen(
            ["etcd", f"--data-dir={tmp_path}/etcd", f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
             "--listen-peer-urls=http://127.0.0.1:3380"], stderr=log) as etcd:
        try:
            release.install(f"directory={DIRECTORY}", "proxy.count=0")
            with Program(release.uri().replace("?", "/shop?")) as program:
                program.check()
                second.install(f"directory={DIRECTORY}", f"sharesSecretsWith={release.release}", "proxy.count=0")
                wait_until(lambda: metric(second.pods()[second.leader()], "nexadb_directory_leased"), "the second release's lease")
                plan = json.loads(release.as_admin("directory", "drain", release.host(0), "--run", "--drop-copies", "--json"))
                assert [each["database"] for each in plan["moves"]] == ["shop"]
                program.check()
                clusters = json.loads(release.as_admin("directory", "list", "--json"))["clusters"]
                assert {each["addresses"][0]: (each["state"], each["database_count"]) for each in clusters} == {
                    f"{release.host(0)}:6970": ("draining", 0), f"{second.host(0)}:6970": ("open", 1)}
                print(f"{program.count} writes, the longest in {program.longest_seconds:.2f} s")
                second.kubectl("delete", "pod", second.leader())
                second.wait_ready(3)
        finally:
            etcd.terminate()
