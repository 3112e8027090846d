"""A node, tantivy, PostgreSQL and MongoDB, each with a text index on the same documents.

A document has an id, a `body` and a `category`. A search returns the best ten with all three.
"""

import importlib.metadata
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import cache
import search_servers
import systems
from generators import replay
from runner import Bench, timed
from search_servers import COLLECTION, request
from systems import mongo, postgres, programs
from systems.postgres import INT8, TEXT
from text_data import CATEGORIES, LIMIT, STOP_WORDS, Corpus, Query

from rig import wire


def documents(corpus: Corpus, key: type) -> Iterator[dict]:
    return ({"_id": key(number), "category": number % CATEGORIES, "body": body} for number, body in enumerate(corpus.bodies))


class Engine:
    build_seconds: float
    entry: cache.Entry

    def load(self, corpus: Corpus) -> None:
        """Builds the index, unless it is in the cache."""
        raise NotImplementedError

    def found(self, queries: list[Query]) -> list[list[int]]:
        """The ids that each query returns."""
        raise NotImplementedError

    def rate(self, queries: list[Query], passes: int) -> float:
        """Queries a second, one at a time. Only whole passes count, as queries differ in cost by
        orders of magnitude."""
        raise NotImplementedError

    def index_bytes(self) -> int:
        """The size of the text index on disk, without the documents. Call it after measuring."""
        return self.entry.facts["byte_count"]

    def use(self, entry: cache.Entry) -> None:
        self.entry, self.build_seconds = entry, entry.facts["build_seconds"]


class Server(Engine):
    """An engine that the load generator measures."""

    def search(self, query: Query) -> bytes:
        raise NotImplementedError

    def rate(self, queries: list[Query], passes: int) -> float:
        # The clock starts at the first response, which excludes the setup of the connection.
        return replay(self, map(self.search, queries), 1, 3600, count=passes * len(queries) + 1, warm_up=1e-6)["rate"]


class Nexa(search_servers.Node, Server):
    def load(self, corpus: Corpus) -> None:
        self.insert(COLLECTION, documents(corpus, str))
        self.build("category", "body", text={"language": "english"})

    def index_bytes(self) -> int:
        """Compacts first, so that the whole index is in table files."""
        operation = self.call(wire.COMPACT, collection=COLLECTION)["operation"]
        while self.call(wire.COMPACT, collection=COLLECTION, operation=operation)["state"] == "running":
            time.sleep(0.1)
        return self.describe_index("text")["disk_bytes"]

    def search(self, query: Query) -> bytes:
        options = {"match": "all"} if query.match == "all" else {}
        filters = {} if query.category is None else {"filters": {"category": query.category}}
        return request(wire.TEXT_SEARCH, text=query.text, limit=LIMIT, **options, **filters)

    def found(self, queries: list[Query]) -> list[list[int]]:
        return [[int(hit["id"]) for hit in hits] for hits in self.send(*map(self.search, queries))]


class Tantivy(Engine):
    """In this process, as one segment, with positions and the node's stop words. A search parses
    the query, counts no hits, and fetches the stored documents."""

    def __init__(self, bench: Bench):
        # Imported here, so that the other engines and `--help` work without it.
        self.library = importlib.import_module("tantivy")
        self.version = f"tantivy-py {importlib.metadata.version('tantivy')}"
        self.output = bench.output
        bench.note(self.version, "versions")

    def load(self, corpus: Corpus) -> None:
        tantivy = self.library
        entry = cache.Entry(self.output, "tantivy", corpus.key, self.version, sorted(STOP_WORDS))
        directory = entry.directory / "index"
        directory.mkdir(exist_ok=True)
        self.schema = (tantivy.SchemaBuilder().add_integer_field("id", stored=True).add_integer_field("category", stored=True, indexed=True)
                       .add_text_field("body", stored=True, tokenizer_name="english").build())
        self.index = tantivy.Index(self.schema, str(directory))
        analyzer = tantivy.TextAnalyzerBuilder(tantivy.Tokenizer.simple())
        for step in (tantivy.Filter.lowercase(), tantivy.Filter.ascii_fold(), tantivy.Filter.custom_stopword(sorted(STOP_WORDS)),
                     tantivy.Filter.stemmer("english")):
            analyzer = analyzer.filter(step)
        self.index.register_tokenizer("english", analyzer.build())
        if not entry.is_complete:
            begin = time.monotonic()
            # The Python API cannot force a merge; one thread with enough memory writes one segment.
            writer = self.index.writer(heap_size=2_000_000_000, num_threads=1)
            for number, body in enumerate(corpus.bodies):
                writer.add_document(tantivy.Document(id=number, category=number % CATEGORIES, body=body))
            writer.commit()
            writer.wait_merging_threads()
            entry.save(build_seconds=time.monotonic() - begin,
                       byte_count=sum(path.stat().st_size for path in directory.iterdir() if path.suffix != ".store"))
        self.use(entry)
        self.index.reload()
        self.searcher = self.index.searcher()
        if self.searcher.num_segments != 1:
            raise OSError(f"tantivy wrote {self.searcher.num_segments} segments instead of one")

    def search(self, text: str, is_conjunction: bool, category: int | None) -> list[Any]:
        tantivy = self.library
        query = self.index.parse_query(text, ["body"], conjunction_by_default=is_conjunction)
        if category is not None:
            selected = tantivy.Query.const_score_query(tantivy.Query.term_query(self.schema, "category", category, "basic"), 0.0)
            query = tantivy.Query.boolean_query([(tantivy.Occur.Must, query), (tantivy.Occur.Must, selected)])
        return [self.searcher.doc(address) for _, address in self.searcher.search(query, LIMIT, count=False).hits]

    def found(self, queries: list[Query]) -> list[list[int]]:
        return [[document["id"][0] for document in self.search(query.text, query.match == "all", query.category)] for query in queries]

    def rate(self, queries: list[Query], passes: int) -> float:
        calls = [(query.text, query.match == "all", query.category) for query in queries] * passes
        begin = time.monotonic()
        for arguments in calls:
            self.search(*arguments)
        return len(calls) / (time.monotonic() - begin)


class Postgres(search_servers.Postgres, Server):
    """A stored tsvector with a GIN index, ranked by ts_rank in prepared statements. The build time
    includes the load, which computes the tsvectors."""

    SEARCH = ("select id, category, body, ts_rank(terms, query) as score from documents, websearch_to_tsquery('english', $1) query "
              f"where terms @@ query {{}} order by score desc limit {LIMIT}")
    greeting = postgres.greeting({"search": (SEARCH.format(""), (TEXT,)), "filtered": (SEARCH.format("and category = $2"), (TEXT, INT8))})

    def __init__(self, bench: Bench, program: Path, corpus: Corpus):
        super().__init__(bench, self.title, program, cache.Entry(bench.output, "postgres-text", corpus.key, programs.version(program / "postgres")))

    def load(self, corpus: Corpus) -> None:
        if not self.entry.is_complete:
            self.sql("create extension pg_prewarm; create table documents(id int, category int, body text, "
                    "terms tsvector generated always as (to_tsvector('english', body)) stored)")
            rows = "".join(f"{number}\t{number % CATEGORIES}\t{body}\n" for number, body in enumerate(corpus.bodies)).replace("\\", "\\\\").encode()
            begin = time.monotonic()
            self.sql("copy documents(id, category, body) from stdin", input=rows)
            self.sql("create index by_terms on documents using gin(terms)")
            seconds = time.monotonic() - begin
            for statement in ("create index by_category on documents(category)", "vacuum analyze documents", "checkpoint"):
                self.sql(statement)
            self.entry.save(build_seconds=seconds, byte_count=int(self.sql("select pg_relation_size('by_terms')")))
        self.use(self.entry)
        self.sql("select pg_prewarm('documents'), pg_prewarm('by_terms'), pg_prewarm('by_category')")

    def search(self, query: Query) -> bytes:
        text = " or ".join(query.words) if query.match == "any" else query.text
        return postgres.bind("search", text) if query.category is None else postgres.bind("filtered", text, query.category)

    def found(self, queries: list[Query]) -> list[list[int]]:
        return [[int(row[0]) for row in rows] for rows in self.send(*map(self.search, queries))]


class Mongo(systems.Mongo, Server):
    """A text index sorted by textScore. It ends with `category`, so the filter reads no
    document."""

    def __init__(self, bench: Bench, program: str, corpus: Corpus):
        self.entry = cache.Entry(bench.output, "mongodb-text", corpus.key, programs.version(program), mongo.DATABASE)
        super().__init__(bench, program=program, mebibytes=4096, directory=self.entry.directory / "server")

    def load(self, corpus: Corpus) -> None:
        if not self.entry.is_complete:
            self.insert(COLLECTION, documents(corpus, int))
            seconds, _ = timed(self.create_index, COLLECTION, {"body": "text", "category": 1}, name="text", default_language="english")
            self.checkpoint()
            self.entry.save(build_seconds=seconds, byte_count=self.call(collStats=COLLECTION)["indexSizes"]["text"])
        self.use(self.entry)
        # Reads the documents into the cache.
        self.count(COLLECTION, {"absent": 1})

    def search(self, query: Query) -> bytes:
        # MongoDB requires a word only as a phrase.
        text = " ".join(f'"{word}"' for word in query.words) if query.match == "all" else query.text
        score = {"score": {"$meta": "textScore"}}
        condition = {"$text": {"$search": text}, **({} if query.category is None else {"category": query.category})}
        return mongo.message({"find": COLLECTION, "filter": condition, "projection": score, "sort": score, "limit": LIMIT, "singleBatch": True})

    def found(self, queries: list[Query]) -> list[list[int]]:
        return [[document["_id"] for document in response["cursor"]["firstBatch"]] for response in self.send(*map(self.search, queries))]
