"""HTTP, the shell, import and export as printers and as readers of text."""
import http.client
import json
import re
import subprocess
from collections import Counter
from collections.abc import Sequence

from store import Store
from texts import Messages, Text, objects

from rig.node import BINARY, environment
from rig.terminal import Terminal

#: The summary of a transfer, and input that an error quotes: it names types but explains nothing.
NOISE = re.compile(r'^(complete: |.*"name").*\n', re.MULTILINE)


def run(store: Store, command: str, *arguments: str, stdin: bytes = b"") -> subprocess.CompletedProcess:
    """Standard output is bytes. Standard error is text, without NOISE."""
    result = subprocess.run([BINARY, command, "--port", str(store.node.port), "--database", store.database, *arguments],
                            input=stdin, capture_output=True, timeout=120, env=environment())
    result.stderr = NOISE.sub("", result.stderr.decode(errors="replace"))
    assert result.returncode in (0, 1, 2, 4, 64), result.stderr
    return result


def any_of(conditions: dict[str, str]) -> str:
    return f'{{"$or": [{",".join(conditions.values())}]}}'


def tally(conditions: dict[str, str], output: str) -> dict[str, int]:
    """Counts the printed matches of `any_of` by name."""
    names = Counter(json.loads(members["name"]) for _, members in objects(output))
    return {name: names[name] for name in conditions}


class Http:
    def __init__(self, store: Store) -> None:
        self.store = store
        self.connection = http.client.HTTPConnection("127.0.0.1", store.node.http_port, timeout=60)

    def post(self, path: str, body: str, **headers: str) -> tuple[str | None, str]:
        """The body of a success, and the warning or the error."""
        self.connection.request("POST", f"/databases/{self.store.database}/collections/{path}", body.encode(),
                                {"Content-Type": "application/json", **headers})
        response = self.connection.getresponse()
        text = response.read().decode()
        return (text, response.getheader("X-Nexa-Warning", "")) if response.status < 300 else (None, json.loads(text)["detail"])

    def print(self) -> str:
        return self.post("originals/query", "{}", Accept="application/x-ndjson")[0]

    def count(self, conditions: dict[str, str]) -> tuple[dict[str, int], Messages]:
        responses = {name: self.post("stored/count", f'{{"filter": {each}}}') for name, each in conditions.items()}
        return ({name: json.loads(body)["count"] for name, (body, _) in responses.items() if body},
                {name: message for name, (_, message) in responses.items()})

    def insert(self, collection: str, texts: Sequence[Text]) -> Messages:
        return {each.sample.name: self.post(collection, each.document)[1] for each in texts}

    def upsert(self, collection: str, texts: Sequence[Text]) -> Messages:
        body = '{"filter": {"_id": %s}, "document": %s, "upsert": true}'
        return {each.sample.name: self.post(f"{collection}/update", body % (each.key, each.document))[1] for each in texts}


class Shell:
    def __init__(self, store: Store) -> None:
        self.store = store

    def script(self, statements: Sequence[str]) -> tuple[str, str]:
        result = run(self.store, "shell", stdin="\n".join([*statements, ""]).encode())
        return result.stdout.decode(), result.stderr

    def print(self) -> str:
        return self.script(["db.originals.find()"])[0]

    def print_on_terminal(self) -> str:
        terminal = Terminal(self.store.node.port, "--database", self.store.database, term="dumb")
        prompt = f"{self.store.database}> "
        try:
            terminal.read_until(prompt, 60)
            output = terminal.run("db.originals.find().toArray()", prompt, 60)
        finally:
            terminal.child.close(force=True)
        return output[output.index("{"):output.rindex("}") + 1]

    def count(self, conditions: dict[str, str]) -> tuple[dict[str, int], str]:
        output, message = self.script([f"db.stored.count({each})" for each in conditions.values()])
        return dict(zip(conditions, map(int, output.split()), strict=False)), message

    def insert(self, collection: str, texts: Sequence[Text]) -> str:
        return self.script([f"db.{collection}.insertOne({each.document})" for each in texts])[1]

    def upsert(self, collection: str, texts: Sequence[Text]) -> str:
        return self.script([f"db.{collection}.replaceOne({{_id: {each.key}}}, {each.document}, {{upsert: true}})" for each in texts])[1]


class JsonLines:
    """`import` takes the documents, and `export --filter` the conditions."""

    def __init__(self, store: Store) -> None:
        self.store = store

    def print(self) -> str:
        return run(self.store, "export", "originals", "-").stdout.decode()

    def count(self, conditions: dict[str, str]) -> tuple[dict[str, int], str]:
        result = run(self.store, "export", "stored", "-", "--filter", any_of(conditions))
        return ({}, result.stderr) if result.returncode else (tally(conditions, result.stdout.decode()), "")

    def insert(self, collection: str, texts: Sequence[Text], *options: str) -> str:
        lines = "".join(f"{each.document}\n" for each in texts).encode()
        return load(self.store, collection, "jsonl", lines, *options)

    def upsert(self, collection: str, texts: Sequence[Text]) -> str:
        return self.insert(collection, texts, "--mode", "replace")


def load(store: Store, collection: str, file_format: str, content: bytes, *options: str) -> str:
    """Imports a file, and returns the warnings and errors."""
    return run(store, "import", collection, "-", "--format", file_format, "--quiet", "--on-error", "continue", *options, stdin=content).stderr
