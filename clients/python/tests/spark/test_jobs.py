"""Jobs on a real Spark with two executor processes. Everything listens on 127.0.0.1 only."""

import datetime as dt
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path

import gated_stream
import pyarrow as pa
import pyspark
import pytest
from accounts import open_accounts, transactions_of, transfer
from driver import content, restarts_nodes
from gated import GatedSource
from pyspark.sql import SparkSession
from pyspark.sql.functions import window
from stored_values import documents as typed_documents
from stored_values import exact

from nexadb import NexaClient
from nexadb.spark import NexaDataSource

IS_SOAK = os.environ.get("NEXA_SOAK") == "1"
soak_only = pytest.mark.skipif(not IS_SOAK, reason="runs with NEXA_SOAK=1")
pytestmark = [pytest.mark.timeout(3600 if IS_SOAK else 600), pytest.mark.filterwarnings("ignore::ResourceWarning")]

#: Short jobs spend most of their time starting JVMs, which these flags make cheaper.
_QUICK_START = " -XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote"
JVM_FLAGS = "-XX:+UseSerialGC -XX:-UsePerfData" + ("" if IS_SOAK else _QUICK_START)


@pytest.fixture(scope="module")
def spark(tmp_path_factory):
    directory = tmp_path_factory.mktemp("spark")
    # Executors write their logs below SPARK_HOME.
    for part in ("bin", "jars", "python"):
        (directory / part).symlink_to(Path(pyspark.__file__).parent / part)
    (directory / "RELEASE").touch()
    environment = {
        "SPARK_HOME": directory,
        "SPARK_LOCAL_IP": "127.0.0.1",
        "SPARK_LOCAL_HOSTNAME": "127.0.0.1",
        "SPARK_LOCAL_DIRS": directory,
        "SPARK_SCALA_VERSION": "2.13",
        "SPARK_LAUNCHER_OPTS": JVM_FLAGS,
        "PYSPARK_PYTHON": sys.executable,
    }
    settings = {
        "spark.master": "local-cluster[2,1,1024]",
        "spark.ui.enabled": "false",
        "spark.ui.showConsoleProgress": "false",
        "spark.master.rest.enabled": "false",
        "spark.driver.host": "127.0.0.1",
        "spark.driver.bindAddress": "127.0.0.1",
        "spark.driver.extraJavaOptions": JVM_FLAGS,
        "spark.executor.extraJavaOptions": JVM_FLAGS,
        "spark.executorEnv.PYTHONPATH": os.environ["PYTHONPATH"],
        "spark.sql.warehouse.dir": str(directory / "warehouse"),
        "spark.sql.shuffle.partitions": "4",
        "spark.sql.session.timeZone": "Asia/Tokyo",
        "spark.sql.python.filterPushdown.enabled": "true",
    }
    with pytest.MonkeyPatch.context() as patch:
        for name, value in environment.items():
            patch.setenv(name, str(value))
        session = SparkSession.builder.config(map=settings).getOrCreate()
        gateway = session.sparkContext._gateway
        try:
            session.dataSource.register(GatedSource)
            yield session
        finally:
            session.stop()
            gateway.shutdown()
            # The JVM exits when its standard input ends.
            gateway.proc.communicate(timeout=120)


def executor_of(worker, spark):
    """The process id of the executor that started a Python worker. It is a child of this session's JVM."""
    pid = worker
    while (parent := int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])) != spark.sparkContext._gateway.proc.pid:
        assert parent > 1, f"process {worker} does not belong to this session"
        pid = parent
    return pid


def write_through_faults(spark, cluster, frame, gate, gate_rows, **options):
    """Writes the collection `copy`. When both executors are in the middle of a task, kills one and the leader."""
    gate.mkdir()
    url = "nexadb://" + ",".join(node.address for node in cluster.nodes)
    is_over = threading.Event()

    def inject():
        try:
            cluster.wait(lambda: is_over.is_set() or len(list(gate.iterdir())) >= 2, "two paused tasks", within=500, every=0.2)
            executors = {executor_of(int(each.name), spark) for each in gate.iterdir()}
            assert len(executors) == 2
            with NexaClient(url) as db:
                cluster.wait(lambda: db.count("copy"), "written documents")
            leader = cluster.wait_leader()
            os.kill(executors.pop(), signal.SIGKILL)
            leader.kill()
        finally:
            (gate / "open").touch()

    # Only the thread that created the session finds its data sources.
    with ThreadPoolExecutor() as pool:
        faults = pool.submit(inject)
        try:
            frame.write.format("gated").options(url=url, gate=str(gate), gateRows=gate_rows, **options).mode("append").save("copy")
        finally:
            is_over.set()
        faults.result()
    return url


def documents(start, end):
    numbers = range(start, end)
    return pa.record_batch(
        {
            "_id": [f"k{n:08}" for n in numbers],
            "n": [2**62 + n if n % 5 else None for n in numbers],
            "x": [n / 7 for n in numbers],
            "at": pa.array([n * 1_000_003 - 10**9 for n in numbers], pa.timestamp("us", "UTC")),
            "tags": [["é", str(n)][: n % 3] for n in numbers],
            "place": [{"city": f"city {n % 100}", "open": n % 2 == 0} if n % 11 else None for n in numbers],
        }
    )


def test_the_examples_run(spark, url, tmp_path):
    examples = re.findall(r"```python\n(.*?)```", (Path(__file__).parents[2] / "docs" / "spark.md").read_text(), re.S)
    program = "".join(each for each in examples if 'format("kafka")' not in each)
    assert "nexadb://localhost" in program
    (tmp_path / "clicks").mkdir()
    (tmp_path / "clicks" / "1.json").write_text('{"user": "ann", "clicks": 2}\n{"user": "bo", "clicks": 1}\n{"user": "ann", "clicks": 3}\n')
    exec(program.replace("nexadb://localhost", url).replace('"/data/', f'"{tmp_path}/'), {})
    with NexaClient(f"{url}/shop") as db:
        assert {each["_id"]: each["clicks"] for each in db.find("totals")} == {"ann": 5, "bo": 1}
        history = [(each["_operation"], each["user"], each["clicks"]) for each in db.find("history", sort="_sequence")]
        assert history == [("insert", "ann", 2), ("insert", "bo", 1), ("update", "ann", 5)]
        db.drop_consumer("history")


def test_a_copy_is_equal_although_an_executor_and_the_leader_are_killed(spark, make_cluster, tmp_path):
    count = 5_000_000 if IS_SOAK else 6000
    cluster = make_cluster(3, *(("--memory", "512MiB") if IS_SOAK else ()))
    url = f"nexadb://{cluster[0].address}"
    with NexaClient(url) as db:
        parts = (documents(start, min(count, start + 10_000)) for start in range(0, count, 10_000))
        db.collection("original").insert_frame(pa.RecordBatchReader.from_batches(documents(0, 20).schema, parts))

    started = time.monotonic()
    options = {"partitions": 16} if IS_SOAK else {"partitions": 3, "batchSize": 100}
    frame = spark.read.format("gated").options(url=url, **options).load("original")
    # The writer must get several batches for each task.
    spark.conf.set("spark.sql.execution.arrow.maxRecordsPerBatch", 10_000 if IS_SOAK else 100)
    url = write_through_faults(spark, cluster, frame, tmp_path / "gate", 50_000 if IS_SOAK else 300, batchSize=1000 if IS_SOAK else 100)
    print(f"copied {count} documents in {time.monotonic() - started:.0f} s")

    with NexaClient(url) as db:
        assert db.count("copy") == count
        for original, copy in itertools.zip_longest(db.find("original"), db.find("copy")):
            assert content(copy) == content(original)


def test_a_read_during_transfers_sums_to_the_total(spark, make_cluster, rng):
    count, action_count = (200_000, 20) if IS_SOAK else (2000, 2)
    cluster = make_cluster()
    url = "nexadb://" + ",".join(node.address for node in cluster.nodes)
    spark.dataSource.register(NexaDataSource)
    is_over = threading.Event()

    def transfer_all_the_time(db):
        transfers = 0
        while not is_over.wait(0.002 if IS_SOAK else 0.03):
            transfer(db, *rng.sample(range(count), 2), rng.randrange(1, 10**6))
            transfers += 1
        return transfers

    def totals(**options):
        accounts = (
            spark.read.format("nexadb").options(url=url, partitions=16 if IS_SOAK else 3, **options).schema("balance long").load("accounts")
        )
        assert accounts.rdd.getNumPartitions() > 1
        while True:
            yield tuple(accounts.selectExpr("sum(balance)", "count(*)").first())

    with NexaClient(url) as db, ThreadPoolExecutor() as pool:
        open_accounts(db, count)
        transfers = pool.submit(transfer_all_the_time, db)
        try:
            for added, total in zip(range(action_count), totals(), strict=False):
                assert total == (100 * count, count + added)
                # The next action of the same DataFrame has a new snapshot.
                db.collection("accounts").insert_one({"balance": 0})
            assert sum(map(transactions_of, cluster.nodes[1:])) > 0
            wrong = next(total for total, _ in itertools.islice(totals(snapshot=False), 20) if total != 100 * count)
        finally:
            is_over.set()
        print(f"{action_count} sums of {100 * count} during {transfers.result()} transfers; without a snapshot: {wrong}")


def paused_at(cluster, gate, count, is_running):
    """Waits until that many processes have reached a gate of `gated_stream`, and returns their ids."""

    def paused():
        is_running()
        pids = [int(each.suffix[1:]) for each in gate.parent.glob(f"{gate.name}.*")]
        return len(pids) >= count and pids

    return cluster.wait(paused, f"{count} processes at {gate.name}", within=500, every=0.1)


def kill_a_driver_while_it_commits(cluster, url, directory, partitions, gate):
    gate.mkdir()
    settings = "--conf spark.ui.enabled=false --conf spark.driver.host=127.0.0.1"
    arguments = f"--master local[2] {settings} --driver-java-options '{JVM_FLAGS}' pyspark-shell"
    command, log = [sys.executable, gated_stream.__file__, url, directory, str(partitions)], directory / "driver.log"
    with log.open("w") as output:
        environment = os.environ | {"PYSPARK_SUBMIT_ARGS": arguments}
        driver = subprocess.Popen(command, cwd=directory, env=environment, stdout=output, stderr=output, start_new_session=True)

    def is_running():
        assert driver.poll() is None, log.read_text()[-5000:]

    try:
        for worker in paused_at(cluster, gate, 2, is_running):
            # The JVM must not learn that the commit has failed.
            os.killpg(driver.pid, signal.SIGSTOP)
            os.kill(worker, signal.SIGKILL)
    finally:
        os.killpg(driver.pid, signal.SIGKILL)
        driver.wait()
    gate.rmdir()


@restarts_nodes
def test_the_sink_is_exact_although_the_driver_an_executor_and_the_leader_are_killed(spark, make_cluster, tmp_path, rng):
    rounds, row_count = (6, 20_000) if IS_SOAK else (1, 1200)
    cluster = make_cluster()
    url = "nexadb://" + ",".join(node.address for node in cluster.nodes)
    gates, written = tmp_path / "gates", Counter()
    gates.mkdir()
    (tmp_path / "input").mkdir()
    spark.conf.set("spark.sql.execution.arrow.maxRecordsPerBatch", 100)

    def add_file(number):
        rows = [(f"user-{rng.randrange(50)}", rng.randrange(1, 10)) for _ in range(row_count)]
        (tmp_path / "input" / f"{number}.json").write_text("".join(json.dumps({"user": user, "n": n}) + "\n" for user, n in rows))
        written.update(rows)

    def are_running():
        assert all(each.isActive for each in queries), [each.exception() for each in queries]

    for number in range(0, 2 * rounds, 2):
        add_file(number)
        kill_a_driver_while_it_commits(cluster, url, tmp_path, rng.choice((1, 3)), gates / f"commit-{number}")
        with NexaClient(url) as db:
            assert number * row_count < db.count("events") < (number + 1) * row_count
            assert number * row_count < db.collection("totals").list_channels()[0]["written"] < (number + 1) * row_count

        # This driver replays that micro-batch in other partitions, and meets further faults in the next.
        add_file(number + 1)
        task, commit = gates / f"task-{number + 1}", gates / f"commit-{number + 1}"
        task.mkdir()
        commit.mkdir()
        queries = gated_stream.start_queries(spark, url, tmp_path, 2)
        try:
            os.kill(executor_of(paused_at(cluster, task, 1, are_running)[0], spark), signal.SIGKILL)
            task.rmdir()
            paused_at(cluster, commit, 2, are_running)
            leader = cluster.wait_leader()
            leader.kill()
            commit.rmdir()
            for each in queries:
                each.awaitTermination()
        finally:
            for each in queries:
                each.stop()
        leader.start()
        cluster.settle(cluster.wait_leader())

    with NexaClient(url) as db:
        assert Counter((each["user"], each["n"]) for each in db.find("events")) == written
        totals = Counter()
        for (user, n), count in written.items():
            totals[user] += n * count
        assert {each["_id"]: each["n"] for each in db.find("totals")} == totals
        assert db.count("_spark_staging") == 0
    print(f"{written.total()} rows exact in each of two queries, after {rounds} kills each of a driver, an executor and the leader")


@soak_only
def test_shuffled_rows_without_keys_are_written_once_through_the_same_faults(spark, make_cluster, tmp_path):
    cluster = make_cluster()
    frame = spark.range(0, 200_000, numPartitions=8).selectExpr("id % 70000 AS n").repartition(4, "n")
    url = write_through_faults(spark, cluster, frame, tmp_path / "gate", 10_000)
    with NexaClient(url) as db:
        assert Counter(each["n"] for each in db.find("copy")) == Counter(n % 70_000 for n in range(200_000))


@soak_only
def test_a_failed_job_removes_its_rows_without_keys(spark, target, items):
    spark.dataSource.register(NexaDataSource)
    frame = spark.range(0, 100_000, numPartitions=1).selectExpr("id AS n", "assert_true(id < 90000, 'too late') AS checked")
    with pytest.raises(Exception, match="too late"):
        frame.write.format("nexadb").options(**target).mode("append").save()
    # The collection exists, so rows were written.
    assert items.stats()["documents_count"] == 0


@soak_only
def test_the_types_of_spark_round_trip(spark, target, items):
    spark.dataSource.register(NexaDataSource)
    frame = spark.sql(
        """SELECT 1Y AS tiny, 0.1F AS single, 1.10BD AS price, DATE'1969-12-31' AS day, TIMESTAMP'2026-03-01 09:00:00.000001' AS at,
        TIMESTAMP_NTZ'2026-03-01 09:00:00' AS local, INTERVAL '1 00:00:00.5' DAY TO SECOND AS span, X'00ff' AS raw, NULL AS nothing,
        map('a', array(1L, NULL)) AS lists, named_struct('x', 1, 'y', CAST(NULL AS string)) AS point"""
    )
    frame.write.format("nexadb").options(**target).mode("append").save()
    assert spark.read.format("nexadb").options(**target).schema(frame.schema).load().collect() == frame.collect()
    stored = items.find_one()
    assert (stored["at"], stored["price"]) == (dt.datetime(2026, 3, 1, 0, 0, 0, 1, dt.timezone.utc), Decimal("1.10"))


@soak_only
def test_a_copy_keeps_every_stored_type(spark, url, items):
    spark.dataSource.register(NexaDataSource)
    items.insert_many(typed_documents("objectid"))
    frame = spark.read.format("nexadb").options(url=url).load(items.name).where("price IS NOT NULL").repartition(2)
    frame.write.format("nexadb").options(url=url).mode("append").save(f"{items.name}_copy")
    with NexaClient(url) as db:
        assert exact(db.collection(f"{items.name}_copy")) == exact(items)


@soak_only
def test_pushed_filters_give_the_results_of_spark(spark, target, items):
    spark.dataSource.register(NexaDataSource)
    items.insert_frame(pa.Table.from_batches([documents(0, 2000)]))
    items.insert_one({"_id": "nan", "x": float("nan")})
    conditions = ["x > 200", "n IS NULL", "place.city IN ('city 1', 'city 2')", "at < TIMESTAMP'1970-01-01 09:00:00'", "_id LIKE 'k000001%'"]
    for condition in [*conditions, "NOT place.open <=> true", "_created_at > TIMESTAMP'2020-01-01 00:00:00' AND x < 1"]:
        plain, pushed = (spark.read.format("nexadb").options(pushFilters=each, **target).load().where(condition) for each in (False, True))
        keys = plain.select("_id").collect()
        assert 0 < len(keys) < 2000
        assert pushed.select("_id").collect() == keys, condition


@soak_only
def test_a_frame_can_be_scanned_repeatedly_unless_filters_are_pushed(spark, target, items):
    spark.dataSource.register(NexaDataSource)
    items.insert_many({"n": n} for n in range(10))
    plain, pushed = (spark.read.format("nexadb").options(pushFilters=each, **target).load() for each in (False, True))
    assert (plain.where("n > 5").count(), plain.count(), plain.where("n < 2").union(plain.where("n > 6")).count()) == (4, 10, 5)
    # The defect of Spark that clients/python/docs/spark.md describes. Once this fails, pushdown can be the default.
    assert (pushed.where("n > 5").count(), pushed.count()) == (4, 4)


@soak_only
@restarts_nodes
def test_the_source_feeds_the_sink_exactly_through_restarts_and_failovers(spark, make_cluster, tmp_path):
    spark.dataSource.register(NexaDataSource)
    cluster = make_cluster()
    url = "nexadb://" + ",".join(node.address for node in cluster.nodes)

    def start(**trigger):
        source = spark.readStream.format("nexadb").options(url=url, consumer="copy", maxEventsPerTrigger=3000)
        changes = source.schema("_operation string, _sequence long, n long").load("original")
        writer = changes.writeStream.format("nexadb").options(url=url, checkpointLocation=str(tmp_path / "checkpoint"))
        return writer.trigger(**trigger).start("copy")

    with NexaClient(url) as db:
        db.create_consumer("copy")
        for first in range(0, 30_000, 10_000):
            query = start(processingTime="0 seconds")
            db.collection("original").insert_many({"n": n} for n in range(first, first + 10_000))
            copied = db.count("copy")
            cluster.wait(lambda: query.exception() or db.count("copy") > copied, "a micro-batch", within=300)  # noqa: B023
            cluster.failover()
            assert query.isActive, query.exception()
            query.stop()
        query = start(availableNow=True)
        query.awaitTermination()
        assert max(each.numInputRows for each in query.recentProgress) == 3000
        assert sorted((each["_sequence"], each["n"]) for each in db.find("copy")) == [(n + 1, n) for n in range(30_000)]
        with db.collection("original").watch(consumer="copy") as changes:
            unacknowledged = changes.next(2000)
        assert unacknowledged is None or unacknowledged.document["n"] >= 27_000

        # The sink's own writes to the log cause no further micro-batches.
        query = start(processingTime="0 seconds")
        query.processAllAvailable()
        query.stop()


@soak_only
def test_a_window_is_written_once_and_other_output_modes_are_refused(spark, target, items, tmp_path):
    spark.dataSource.register(NexaDataSource)
    (tmp_path / "input").mkdir()
    (tmp_path / "input" / "1.json").write_text("".join(f'{{"at": "2026-03-01T08:{minute:02}:00Z"}}\n' for minute in (0, 1, 12, 59)))
    rows = spark.readStream.schema("at timestamp").json(str(tmp_path / "input")).withWatermark("at", "1 minute")
    counts = rows.groupBy(window("at", "10 minutes")).count()

    def run(mode):
        writer = counts.writeStream.format("nexadb").options(checkpointLocation=str(tmp_path / mode), **target)
        writer.outputMode(mode).trigger(availableNow=True).start().awaitTermination()

    run("append")
    assert [each["count"] for each in items.find(sort="window.start")] == [2, 1]
    for mode, message in (("update", "does not support Update mode"), ("complete", "'complete' is not supported")):
        with pytest.raises(Exception, match=message):
            run(mode)
