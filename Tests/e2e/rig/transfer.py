"""`nexadb import` and `nexadb export` as a test runs them, and what is in a collection afterwards."""
import csv
import io
import json
import subprocess

import msgpack

from . import wire
from .node import BINARY, environment, tool, tool_ok
from .plain import PlainClient
from .waiting import wait_until

META = ("_created_at", "_updated_at")


def load(node, *arguments, code=0, **more):
    ran = tool("import", "--port", str(node.port), *map(str, arguments), **more)
    assert ran.returncode == code, ran
    return ran


def summary(node, *arguments, **more):
    return json.loads(load(node, *arguments, "--json", **more).stdout)


def documents(node, collection, *arguments):
    """The documents of a collection as the MessagePack export has them, one by one; none if it does not exist."""
    with subprocess.Popen([str(BINARY), "export", "--port", str(node.port), collection, "-", "--format", "msgpack", *arguments],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, stdin=subprocess.DEVNULL, env=environment()) as running:
        yield from msgpack.Unpacker(running.stdout, raw=False, timestamp=0, max_buffer_size=0, strict_map_key=False)
        code, said = running.wait(60), running.stderr.read()
        assert code == 0 or (code == 3 and b"NO_SUCH_COLLECTION" in said), said


def dump(node, collection, *arguments):
    """All of them, without the times that the node keeps."""
    return [{k: v for k, v in document.items() if k not in META} for document in documents(node, collection, *arguments)]


def write_lines(file, count):
    """Every third record brings its own id."""
    with open(file, "w") as out:
        for n in range(count):
            own, more = (f'"_id": "own{n}", ', "") if n % 3 == 0 else ("", ', "city": "Rome"')
            out.write(f'{{{own}"n": {n}, "name": "User {n:07}", "email": "user{n:07}@example.com", "age": {n % 90}{more}}}\n')


class Running:
    """An import in the background."""

    def __init__(self, node, *arguments, stdin=subprocess.DEVNULL):
        self.process = subprocess.Popen(
            [str(BINARY), "import", "--port", str(node.port), *map(str, arguments), "--json"], stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, stdin=stdin, text=True, env=environment())

    def wait(self, timeout=600):
        out, err = self.process.communicate(timeout=timeout)
        return self.process.returncode, out, err

    def kill_after(self, seconds):
        """SIGKILL; False when it had ended before."""
        try:
            self.process.wait(seconds)
            return False
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            return True
        finally:
            self.process.stdout.close()
            self.process.stderr.close()

    def reaches(self, state, offset, within=120):
        """Waits until the state file keeps a position behind `offset`; False when the import ended first."""
        wait_until(lambda: position(state) > offset or self.process.poll() is not None, f"a position after {offset}", within, every=0.002)
        return self.process.poll() is None


def position(state):
    """0 before the import has begun: then there is no file, or an empty one."""
    text = state.read_text() if state.exists() else ""
    return json.loads(text)["position"]["offset"] if text else 0


def channels(node, collection: str) -> list[str]:
    with PlainClient(node.port) as client:
        return [each["name"] for each in client.call(wire.LIST_CHANNELS, {"collection": collection})["channels"]]


def numbers(node, collection, count):
    """Asserts that each number stands there exactly once."""
    seen, total = bytearray(count), 0
    for document in documents(node, collection, "--fields", "n"):
        seen[document["n"]] = 1
        total += 1
    assert total == count and sum(seen) == count, (total, sum(seen), count)


def export(node, *arguments):
    return tool_ok("export", "--port", str(node.port), *map(str, arguments))


def insert(node, collection, documents):
    with PlainClient(node.port, features=[]) as client:
        client.batch(collection, documents=documents)


def rows(file, delimiter=","):
    return list(csv.reader(io.StringIO(file.read_bytes().decode(), newline=""), delimiter=delimiter))


def fields(node, collection):
    return [{key: value for key, value in document.items() if key != "_id"} for document in dump(node, collection)]


def written(file, content):
    file.write_bytes(content)
    return file


def indexes(node, collection):
    with PlainClient(node.port) as client:
        found = client.call(wire.LIST_INDEXES, {"collection": collection})["indexes"]
    return {index["name"]: {key: index[key] for key in ("keys", "unique", "sparse", "filters", "expire_after", "text") if key in index}
            for index in found if index["state"] == "ready"}


def run(node, *arguments, code=0):
    result = tool(arguments[0], "--port", str(node.port), *map(str, arguments[1:]))
    assert result.returncode == code, result.stderr
    return result.stderr if code else result.stdout
