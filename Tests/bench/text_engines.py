"""A node, tantivy, PostgreSQL and MongoDB, each with a text index on the same documents.

A document has an id, a `body` and a `category`. A search returns the best ten with all three.
"""

import contextlib
import importlib.metadata
import pathlib
import time

import cache
import mongo_wire
import peers
import postgres_wire
import replay
import search_servers
import tantivy
from postgres_wire import INT8, TEXT
from search_servers import COLLECTION, CONNECT, request, wire
from text_data import CATEGORIES, LIMIT, STOP_WORDS, Corpus, Query


def batches(bodies: list[str], size: int) -> list[range]:
    return [range(start, min(start + size, len(bodies))) for start in range(0, len(bodies), size)]


class Engine:
    version: str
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

    protocol: str
    greeting: tuple[int, bytes] = (0, b"")
    generator: pathlib.Path
    directory: pathlib.Path
    port: int

    def encode(self, query: Query) -> bytes:
        raise NotImplementedError

    def rate(self, queries: list[Query], passes: int) -> float:
        path = replay.write(self.directory.with_suffix(".requests"), map(self.encode, queries), self.greeting)
        # The clock starts at the first response, which excludes the setup of the connection.
        return replay.run(self.generator, self.port, self.protocol, path, 1, 3600, count=passes * len(queries) + 1, warm_up=1e-6)["rate"]


class Nexa(search_servers.Node, Server):
    protocol, greeting, version = "nexa", (1, CONNECT), ""

    def __init__(self, program: str, directory: pathlib.Path, memory: str, generator: pathlib.Path):
        super().__init__(program, directory, memory)
        self.generator = generator

    def load(self, corpus: Corpus) -> None:
        for numbers in batches(corpus.bodies, 1000):
            self.ask(wire.BATCH_WRITE, documents=[{"_id": str(number), "category": number % CATEGORIES, "body": corpus.bodies[number]}
                                                  for number in numbers])
        self.create_index(keys=["category"])
        self.build_seconds = self.create_index(keys=["body"], text={"language": "english"})
        self.rest()

    def index_bytes(self) -> int:
        """Compacts first, so that the whole index is in table files."""
        operation = self.ask(wire.COMPACT)["operation"]
        while self.ask(wire.COMPACT, operation=operation)["state"] == "running":
            time.sleep(0.1)
        return self.describe_index("text")["disk_bytes"]

    def encode(self, query: Query) -> bytes:
        options = {"match": "all"} if query.match == "all" else {}
        filters = {} if query.category is None else {"filters": {"category": query.category}}
        return request(wire.TEXT_SEARCH, text=query.text, limit=LIMIT, **options, **filters)

    def found(self, queries: list[Query]) -> list[list[int]]:
        return [[int(hit["id"]) for hit in search_servers.send(self.link, self.encode(query))] for query in queries]


class Tantivy(Engine):
    """In this process, as one segment, with positions and the node's stop words. A search parses
    the query, counts no hits, and fetches the stored documents."""

    version = f"tantivy-py {importlib.metadata.version('tantivy')}"

    def __init__(self, output: pathlib.Path):
        self.output = output

    def load(self, corpus: Corpus) -> None:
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

    def search(self, text: str, is_conjunction: bool, category: int | None) -> list[tantivy.Document]:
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
    protocol = "postgres"
    greeting = (2, postgres_wire.greeting({"search": (SEARCH.format(""), (TEXT,)), "filtered": (SEARCH.format("and category = $2"), (TEXT, INT8))}))

    def __init__(self, programs: pathlib.Path, corpus: Corpus, output: pathlib.Path, generator: pathlib.Path):
        self.version, self.generator = peers.version(str(programs / "postgres")).removeprefix("postgres ").replace("(", "").replace(")", ""), generator
        self.entry = cache.Entry(output, "postgres-text", corpus.key, self.version)
        self.directory = self.entry.directory / "server"
        super().__init__(programs, self.directory)

    def load(self, corpus: Corpus) -> None:
        if not self.entry.is_complete:
            self.do("create extension pg_prewarm; create table documents(id int, category int, body text, "
                    "terms tsvector generated always as (to_tsvector('english', body)) stored)")
            rows = "".join(f"{number}\t{number % CATEGORIES}\t{body}\n" for number, body in enumerate(corpus.bodies)).replace("\\", "\\\\").encode()
            begin = time.monotonic()
            self.do("copy documents(id, category, body) from stdin", rows)
            self.do("create index by_terms on documents using gin(terms)")
            seconds = time.monotonic() - begin
            for statement in ("create index by_category on documents(category)", "vacuum analyze documents", "checkpoint"):
                self.do(statement)
            self.entry.save(build_seconds=seconds, byte_count=int(self.do("select pg_relation_size('by_terms')")))
        self.use(self.entry)
        self.do("select pg_prewarm('documents'), pg_prewarm('by_terms'), pg_prewarm('by_category')")

    def encode(self, query: Query) -> bytes:
        text = " or ".join(query.words) if query.match == "any" else query.text
        return postgres_wire.execute("search", text) if query.category is None else postgres_wire.execute("filtered", text, query.category)

    def found(self, queries: list[Query]) -> list[list[int]]:
        with contextlib.closing(postgres_wire.Link(self.port, self.greeting[1])) as link:
            return [[int(row[0]) for row in link.ask(self.encode(query))] for query in queries]


class Mongo(peers.Mongo, Server):
    """A text index sorted by textScore. It ends with `category`, so the filter reads no document."""

    protocol, DATABASE = "mongo", "bench"

    def __init__(self, program: str, corpus: Corpus, output: pathlib.Path, generator: pathlib.Path):
        self.version, self.generator = peers.version(program), generator
        self.entry = cache.Entry(output, "mongodb-text", corpus.key, self.version)
        super().__init__(program, self.entry.directory / "server", 4096)
        self.wait_for_port()

    def run(self, command: dict) -> dict:
        response = mongo_wire.run(self.port, command, self.DATABASE, timeout=3600)
        if "writeErrors" in response:
            raise OSError(f"MongoDB: {response['writeErrors'][0]}")
        return response

    def load(self, corpus: Corpus) -> None:
        if not self.entry.is_complete:
            for numbers in batches(corpus.bodies, 1000):
                self.run({"insert": COLLECTION, "documents": [{"_id": number, "category": number % CATEGORIES, "body": corpus.bodies[number]}
                                                              for number in numbers]})
            begin = time.monotonic()
            self.run({"createIndexes": COLLECTION, "indexes": [{"name": "text", "key": {"body": "text", "category": 1}, "default_language": "english"}]})
            seconds = time.monotonic() - begin
            mongo_wire.run(self.port, {"fsync": 1}, timeout=3600)
            self.entry.save(build_seconds=seconds, byte_count=self.run({"collStats": COLLECTION})["indexSizes"]["text"])
        self.use(self.entry)
        # Reads the documents into the cache.
        self.run({"count": COLLECTION, "query": {"absent": 1}})

    @staticmethod
    def command(query: Query) -> dict:
        # MongoDB requires a word only as a phrase.
        text = " ".join(f'"{word}"' for word in query.words) if query.match == "all" else query.text
        score = {"score": {"$meta": "textScore"}}
        return {"find": COLLECTION, "filter": {"$text": {"$search": text}, **({} if query.category is None else {"category": query.category})},
                "projection": score, "sort": score, "limit": LIMIT, "singleBatch": True}

    def encode(self, query: Query) -> bytes:
        return mongo_wire.message(self.DATABASE, self.command(query))

    def found(self, queries: list[Query]) -> list[list[int]]:
        return [[document["_id"] for document in self.run(self.command(query))["cursor"]["firstBatch"]] for query in queries]
