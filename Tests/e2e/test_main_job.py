"""What people run a node for, from end to end: a spreadsheet's file goes in as it was saved, is asked for by HTTP, by the shell and by the
official clients, and is all there after the node was killed."""
import json
import os
import subprocess
import sys
import urllib.parse

import pytest

from rig.node import DIRECT, ROOT, tool_ok

#: As a German spreadsheet saves it: Windows-1252, semicolons, decimal commas, CRLF, empty rows at the end.
SAVED = ("Stadt;Einwohner;Fläche;Fluss\r\nMünchen;1512491;310,7;Isar\r\nKöln;1087353;405,01;Rhein\r\n"
         "Weil am Rhein;30175;19,47;Rhein\r\n\"Halle (Saale); Stadt\";242083;135,01;Saale\r\n;;;\r\n;;;\r\n").encode("cp1252")
CITIES = {
    "München": {"Einwohner": 1_512_491, "Fläche": 310.7, "Fluss": "Isar"},
    "Köln": {"Einwohner": 1_087_353, "Fläche": 405.01, "Fluss": "Rhein"},
    "Weil am Rhein": {"Einwohner": 30_175, "Fläche": 19.47, "Fluss": "Rhein"},
    "Halle (Saale); Stadt": {"Einwohner": 242_083, "Fläche": 135.01, "Fluss": "Saale"},
}
AT_THE_RHINE = ["Köln", "Weil am Rhein"]

PYTHON = """
import json, sys
from nexadb import NexaClient
with NexaClient(sys.argv[1]) as db:
    found = {one["_id"]: one for one in db.query("cities")}
    assert all(db.get("cities", key) == one for key, one in found.items())
    rhine = [one["_id"] for one in db.query("cities", {"Fluss": "Rhein"}, sort="_id")]
print(json.dumps([found, rhine]))
"""
JAVASCRIPT = """
const { NexaClient } = require('nexaclient');
(async () => {
  const db = new NexaClient(process.argv[2]);
  const found = {};
  for (const one of await db.query('cities')) found[one._id] = await db.get('cities', one._id);
  const rhine = (await db.query('cities', { Fluss: 'Rhein' }, { sort: { _id: 1 } })).map((one) => one._id);
  console.log(JSON.stringify([found, rhine]));
  await db.disconnect();
})();
"""


@pytest.fixture(scope="module")
def clients(tmp_path_factory):
    """The Python and the JavaScript client, installed from this checkout as their users install them."""
    folder = tmp_path_factory.mktemp("clients")
    subprocess.run([ROOT / "Tests/Released/install_clients.sh", ROOT, folder], check=True, timeout=120, capture_output=True,
                   env={**os.environ, "PYTHON": sys.executable})
    (folder / "query.py").write_text(PYTHON)
    (folder / "query.cjs").write_text(JAVASCRIPT)
    return folder


def by_http(base: str):
    def get(path: str):
        with DIRECT.open(base + path, timeout=10) as answer:
            return json.load(answer)
    found = {key: get(f"/collections/cities/{urllib.parse.quote(key, safe='')}?bare=true") for key in CITIES}
    rhine = get("/collections/cities?sort=_id&filter=" + urllib.parse.quote(json.dumps({"Fluss": "Rhein"})))
    return found, [one["_id"] for one in rhine["documents"]]


def answers(node, clients) -> dict:
    """Who asked, and what came back: the documents by their ids, and the ids of those at the Rhine."""
    http_port = node.output().rsplit("HTTP on http://127.0.0.1:", 1)[1].split(",")[0]
    address = f"nexadb://127.0.0.1:{node.port}"

    def program(*command, **variables):
        ran = subprocess.run([*command, address], capture_output=True, text=True, timeout=60, env={**os.environ, **variables})
        assert ran.returncode == 0, ran.stderr
        return json.loads(ran.stdout)

    lines = tool_ok("shell", address, "--mode", "jsonl", "-e", "db.cities.find()", "-e", 'db.cities.find({Fluss: "Rhein"}).sort({_id: 1})')
    shown = [json.loads(line) for line in lines.stdout.splitlines() if line.startswith("{")]
    return {
        "HTTP": by_http(f"http://127.0.0.1:{http_port}"),
        "Python": program(sys.executable, clients / "query.py", PYTHONPATH=str(clients / "python")),
        "JavaScript": program("node", clients / "query.cjs"),
        "shell": ({one["_id"]: one for one in shown[:len(CITIES)]}, [one["_id"] for one in shown[len(CITIES):]]),
    }


def test_a_spreadsheet_goes_in_is_found_by_everybody_and_outlives_the_node(make_node, clients, tmp_path):
    node = make_node("node", "--http-port", "0").start()
    (tmp_path / "Städte.csv").write_bytes(SAVED)
    tool_ok("import", "--port", str(node.port), "cities", str(tmp_path / "Städte.csv"), "--id-field", "Stadt",
            "--types", "Einwohner=int,Fläche=double", "--encoding", "windows-1252")
    for _ in range(2):
        for who, (documents, rhine) in answers(node, clients).items():
            assert {key: {name: one[name] for name in CITIES[key]} for key, one in documents.items()} == CITIES, who
            assert all(one["Stadt"] == key for key, one in documents.items()), who
            assert rhine == AT_THE_RHINE, who
        node.kill()
        node.start()
