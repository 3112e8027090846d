"""A directory in etcd, and the nodes that join it."""
import base64
import json

from . import wire
from .certificates import Authority
from .node import tool
from .thirdparty import Etcd
from .waiting import wait_until


class Directory:
    def __init__(self, etcd: Etcd, authority: Authority, make_node):
        self.etcd, self.make_node = etcd, make_node
        self.flags = ("--directory", etcd.address, "--coordination-tls", "--coordination-tls-ca", str(authority.ca))

    def keys(self, kind: str) -> dict:
        prefix = f"/nexadb/pair/directory/{kind}"
        found = self.etcd.call("kv/range", key=base64.b64encode(f"{prefix}/".encode()).decode(), range_end=base64.b64encode(f"{prefix}0".encode()).decode())
        return {base64.b64decode(each["key"]).decode()[len(prefix) + 1:]: json.loads(base64.b64decode(each["value"])) for each in found.get("kvs", [])}

    def wait_open(self, count: int):
        wait_until(lambda: sum(key.endswith("/room") for key in self.keys("clusters")) == count, f"{count} clusters that report")

    def join(self, names: str, *options: str) -> list:
        count = sum(key.endswith("/room") for key in self.keys("clusters"))
        nodes = [self.make_node(name, *self.flags, *options).start() for name in names]
        self.wait_open(count + len(nodes))
        for node in nodes:
            # At another address it would be taken for a copy.
            node.options += ["--port", str(node.port)]
        return nodes

    def listed(self, database: str) -> str | None:
        """The first address of the cluster that its entry names."""
        entry = self.keys("databases").get(database)
        return entry and self.keys("clusters")[f"{entry['cluster']}/addresses"]["addresses"][0]

    def run(self, *arguments: str, **options):
        return tool("directory", *arguments, *self.flags, **options)

    def json(self, *arguments: str) -> dict:
        done = self.run(*arguments, "--json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def holdings(self) -> dict[str, list[str]]:
        return {each["addresses"][0]: [database["name"] for database in each["databases"]] for each in self.json("list", "--databases")["clusters"]}


def names(node) -> set[str]:
    with node.wire() as link:
        return set(link.ok(wire.LIST_DATABASES)["databases"]) - {"default"}


def ask(node, kind: int, database: str, **fields) -> wire.Answer:
    with node.wire() as link:
        return link.ask(kind, {"database": database, "collection": "c", **fields})


def insert(node, database: str, key: int = 1, **fields) -> wire.Answer:
    return ask(node, wire.CREATE, database, data={"_id": key}, **fields)


def create_at(node, database: str) -> None:
    """A rename keeps the data on its cluster."""
    assert insert(node, "default").type == wire.SUCCESS
    response = ask(node, wire.RENAME_COLLECTION, "default", to="c", to_database=database)
    assert response.type == wire.SUCCESS, response.value
