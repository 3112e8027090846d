"""The two servers of the comparison of indexes: filled, indexed and asked in the same words."""

import json
from pathlib import Path
from typing import Any

import systems
from index_questions import INDEXES, Question
from systems import postgres
from systems.nexa import ADDED, PLAIN, frame
from systems.server import Greeting

from rig import wire

#: The greeting of a connection, and its requests.
Prepared = tuple[Greeting, list[bytes]]


def in_order(question: Question, documents: list[dict]) -> list[dict]:
    return documents if question.is_ordered else sorted(documents, key=lambda each: each["_id"])


class Nexa(systems.Nexa):
    """Measured in the compact form, as the project's clients send it."""

    greeting = PLAIN
    #: How a document begins in the file that `fill` takes.
    begin = '{{"_id":"{}",'

    def fill(self, path: Path) -> None:
        self.tool("import", "documents", path, "--format", "jsonl", "--no-state")

    def analyze(self) -> None:
        """Its planner asks the indexes themselves."""

    def warm_up(self) -> None:
        """Reads the documents and the entries of all indexes into memory."""
        self.count("documents", {"none": 1})
        for name, (keys, _) in INDEXES.items():
            field = next(iter(keys))
            self.count("documents", {field: {"$gte": 0 if field in ("at", "score") else ""}}, hint=name)

    def index(self, name: str, collection: str = "documents") -> None:
        self.create_index(collection, INDEXES[name][0], name=name)

    def drop_index(self, name: str) -> None:
        self.call(wire.DROP_INDEX, collection="documents", name=name)

    def new_collection(self, name: str) -> None:
        if name in self.call(wire.LIST_COLLECTIONS)["collections"]:
            self.call(wire.DROP_COLLECTION, collection=name)
        self.call(wire.CREATE_COLLECTION, collection=name)

    def queries(self, question: Question, arguments: list[tuple]) -> Prepared:
        greeting, (bound,) = self.bind(["documents"])
        return greeting, [frame(kind, collection="documents", **fields[0]) if kind == wire.AGGREGATE else wire.request(kind, [bound, *fields])
                          for kind, *fields in (question.request(*each) for each in arguments)]

    def creates(self, collection: str, documents: list[dict]) -> Prepared:
        greeting, (bound,) = self.bind([collection])
        return greeting, [wire.request(wire.CREATE, [bound, each, {"return": "id"}]) for each in documents]

    def comparable(self, question: Question, found: Any) -> object:
        if question.name == "count":
            return found["count"]
        if question.name.startswith("distinct"):
            return found["values"]
        if question.name == "group":
            return sorted([row["_id"], row["count"], row["sum"]] for row in found)
        documents = [{k: v for k, v in each.items() if k not in ADDED} for each in (found if isinstance(found, list) else [found])]
        return in_order(question, documents)


class Postgres(systems.Postgres):
    begin = "{}\t{{"
    #: `random_page_cost` is that of a solid-state disk, without which it ignores some indexes.
    CONFIGURATION = {"random_page_cost": "1.1", "maintenance_work_mem": "256MB"}

    def fill(self, path: Path) -> None:
        self.sql("create table documents(id text primary key, document jsonb not null)")
        with open(path) as lines:
            self.sql("copy documents from stdin", stdin=lines)

    def analyze(self) -> None:
        self.sql("vacuum analyze documents")

    def warm_up(self) -> None:
        """Reads the table and its indexes into memory."""
        self.sql("create extension if not exists pg_prewarm")
        self.sql("select pg_prewarm(indexrelid) from pg_index where indrelid = 'documents'::regclass")
        self.sql("select pg_prewarm('documents')")

    def index(self, name: str, collection: str = "documents") -> None:
        self.sql(f"create index {collection}_{name} on {collection} ({INDEXES[name][1]})")

    def drop_index(self, name: str) -> None:
        self.sql(f"drop index documents_{name}")

    def new_collection(self, name: str) -> None:
        self.sql(f"drop table if exists {name}")
        self.sql(f"create table {name}(id bigserial primary key, document jsonb not null)")

    def queries(self, question: Question, arguments: list[tuple]) -> Prepared:
        return postgres.greeting({question.name: (question.sql, question.types)}), [postgres.bind(question.name, *each) for each in arguments]

    def creates(self, collection: str, documents: list[dict]) -> Prepared:
        statement = f"insert into {collection}(document) values ($1) returning id"
        return postgres.greeting({"create": (statement, (postgres.JSONB,))}), [postgres.bind("create", each) for each in documents]

    def comparable(self, question: Question, rows: list) -> object:
        if question.name == "count":
            return int(rows[0][0])
        if question.name.startswith("distinct"):
            return sorted(row[0] for row in rows)
        if question.name == "group":
            return sorted([team, int(count), int(total)] for team, count, total in rows)
        return in_order(question, [{"_id": key, **json.loads(text)} for key, text in rows])
