"""Many clients on few documents: invariants hold at every snapshot, and every transaction completes."""
import collections
import itertools
import json
import random
import statistics
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from rig import wire
from rig.changes import Watcher
from rig.cluster import PATIENT
from rig.node import ROOT, environment, tool_ok
from rig.scale import scaled
from rig.transactions import Session
from rig.workload import SOURCES

TELLERS, OPENING_BALANCE = 64, 100
ACCOUNTS = [f"a{number:03}" for number in range(128)]
TOTAL = OPENING_BALANCE * len(ACCOUNTS)


def assert_consistent(accounts):
    """Transfers move money and exchange cards, so a part of one changes the total or loses a card."""
    assert sum(account["balance"] for account in accounts) == TOTAL
    assert min(account["balance"] for account in accounts) >= 0
    assert sorted(account["card"] for account in accounts) == ACCOUNTS


class Bank:
    """The clients. Each runs until `is_closed` is set; a writer returns the changes of balances that
    were acknowledged to it."""

    def __init__(self, leader):
        self.leader, self.is_closed, self.counts, self.lock = leader, threading.Event(), collections.Counter(), threading.Lock()
        with Session(leader, collection="accounts") as session:
            session.ask(wire.CREATE_INDEX, keys={"card": 1}, unique=True)
            session.ask(wire.CREATE_INDEX, keys={"balance": 1})
            session.ask(wire.CREATE_INDEX, collection="receipts", keys={"_created_at": 1}, expire_after=0)
            session.ask(wire.BATCH_WRITE, documents=[{"_id": key, "card": key, "balance": OPENING_BALANCE, "visits": 0} for key in ACCOUNTS])

    def count(self, what):
        with self.lock:
            self.counts[what] += 1

    def teller(self, rng):
        def transfer(transaction):
            source, target = transaction.ask(wire.MULTI_READ, keys=keys)
            amount = min(wanted, source["balance"])
            # The unique index is checked by each write, so the exchange needs a spare value.
            transaction.ask(wire.UPDATE, key=keys[0], updates={"balance": source["balance"] - amount, "card": f"spare {keys[0]}"})
            transaction.ask(wire.UPDATE, key=keys[1], updates={"balance": target["balance"] + amount, "card": source["card"]})
            transaction.ask(wire.UPDATE, key=keys[0], updates={"card": target["card"]})
            transaction.ask(wire.CREATE, collection="receipts", data={"amount": amount})
            return amount

        changes = collections.Counter()
        with Session(self.leader, collection="accounts") as session:
            while not self.is_closed.is_set():
                keys, wanted = rng.sample(ACCOUNTS, 2), rng.randint(1, 60)
                amount = session.run(transfer)
                changes.update({keys[0]: -amount, keys[1]: amount})
                self.count("transfers")
        return changes

    def plain_writer(self, rng):
        """Single updates, and transfers as guarded batches."""
        changes = collections.Counter()
        with Session(self.leader, collection="accounts") as session:
            while not self.is_closed.is_set():
                source, target = rng.sample(ACCOUNTS, 2)
                session.ask(wire.UPDATE, key=source, updates={"$inc": {"visits": 1}})
                self.count("visits")
                response = session.link.ask(wire.BATCH_WRITE, {"collection": "accounts", "operations": [
                    {"op": "update", "key": source, "filters": {"balance": {"$gte": 1}}, "updates": {"$inc": {"balance": -1}}},
                    {"op": "update", "key": target, "updates": {"$inc": {"balance": 1}}}]})
                if response.code != "CONFLICT":
                    assert response.type == wire.SUCCESS, response.value
                    changes.update({source: -1, target: 1})
        return changes

    def auditor(self, node):
        """Reads each snapshot in several requests, by key and through both indexes."""
        with Session(node, collection="accounts") as session:
            while not self.is_closed.is_set():
                audit = session.begin(read_only=True)
                accounts = audit.ask(wire.MULTI_READ, keys=ACCOUNTS[::2]) + audit.ask(wire.MULTI_READ, keys=ACCOUNTS[1::2])
                by_balance = [row for bound in ("$lt", "$gte") for row in audit.ask(wire.QUERY, filters={"balance": {bound: OPENING_BALANCE}}, hint="balance_1")]
                by_card = audit.ask(wire.QUERY, filters={"card": {"$gte": ""}}, sort={"card": 1}, hint="card_1")
                audit.commit()
                assert_consistent(accounts)
                assert by_card == sorted(accounts, key=lambda row: row["card"]) == sorted(by_balance, key=lambda row: row["card"])
                self.count(f"audits of {node.name}")
        return collections.Counter()


def accounts_of(node):
    with Session(node) as session:
        return session.ask(wire.QUERY, collection="accounts")


def replay(events, accounts):
    """Applies a change stream, and checks the state after each log record."""
    accounts = {account["_id"]: account for account in accounts}
    for _, record in itertools.groupby(events, key=lambda event: event["lsn"]):
        accounts |= {event["documentKey"]["_id"]: event["fullDocument"] for event in record}
        assert_consistent(accounts.values())
    return {key: account["balance"] for key, account in accounts.items()}


def test_transfers_keep_the_total_at_every_snapshot_on_every_node(cluster, make_node, tmp_path, rng, report):
    nodes = cluster(3, *PATIENT)
    leader, wanted = nodes[0], scaled(300, 20_000)
    bank = Bank(leader)
    nodes.wait_caught_up(*nodes.nodes[1:])
    opening = accounts_of(leader)
    with (Watcher(nodes[1], collection="accounts") as stream, Watcher(leader, collection="receipts", operations=["delete"]) as expiries,
          ThreadPoolExecutor(TELLERS + 5) as pool):
        clients = [pool.submit(work, random.Random(rng.random())) for work in [bank.teller] * TELLERS + [bank.plain_writer] * 2]
        clients += [pool.submit(bank.auditor, node) for node in nodes.nodes]

        def has_reached(transfers):
            for client in clients:
                if client.done():
                    client.result()
            return bank.counts["transfers"] >= transfers and expiries.events and all(bank.counts[f"audits of {node.name}"] >= 5 for node in nodes.nodes)

        try:
            nodes.wait(lambda: has_reached(wanted // 2), "transfers, audits and an expiry", 250)
            backup = tool_ok("backup", "create", str(tmp_path / "backup"), "--port", str(leader.port), "--json")
            nodes.wait(lambda: has_reached(wanted), "transfers", 250)
        finally:
            bank.is_closed.set()
        changes = [client.result() for client in clients]
        with Session(leader) as session:
            session.ask(wire.UPDATE, collection="accounts", key=ACCOUNTS[0], updates={"is_last": True})
        events = stream.wait(lambda events: events and "is_last" in events[-1]["fullDocument"], "the last write")

    balances = {key: OPENING_BALANCE + sum(each[key] for each in changes) for key in ACCOUNTS}
    assert replay(events, opening) == balances
    nodes.wait_caught_up(*nodes.nodes[1:])
    for accounts in map(accounts_of, nodes.nodes):
        assert {account["_id"]: account["balance"] for account in accounts} == balances
        assert sum(account["visits"] for account in accounts) == bank.counts["visits"]

    summary, copy = json.loads(backup.stdout), make_node("copy")
    tool_ok("backup", "restore", str(tmp_path / "backup"), summary["name"], str(copy.data))
    restored = accounts_of(copy.start())
    assert_consistent(restored)
    assert {account["_id"]: account["balance"] for account in restored} == replay([event for event in events if event["lsn"] <= summary["lsn"]], opening)
    report(f"bank: {dict(bank.counts)}, {len(expiries.events)} receipts expired")


@pytest.mark.parametrize("transactional, increments, work_seconds, plain", [(1_000, scaled(1, 10), 0, 0), (8, 1, 0.15, 0), (1, scaled(3, 100), 0.01, 4)])
def test_every_transaction_on_a_hot_key_completes(node, name, report, transactional, increments, work_seconds, plain):
    with Session(node, collection=name) as session:
        session.ask(wire.CREATE, data={"_id": "hot", "n": 0})
        arguments = [ROOT / "Tests/e2e/rig/hot_counter.py", f"nexadb://127.0.0.1:{node.port}", name, transactional, increments, work_seconds, plain]
        ran = subprocess.run([sys.executable, *map(str, arguments)], capture_output=True, text=True, env=environment({"PYTHONPATH": str(SOURCES)}))
        assert ran.returncode == 0, ran.stderr[-3000:]
        result = json.loads(ran.stdout)
        assert session.ask(wire.READ, key="hot")["n"] == transactional * increments + result["plain"]
    if not plain:
        assert statistics.mean(result["attempts"]) < 8
    report(f"hot key, {transactional} transactional and {plain} plain clients: {statistics.mean(result['attempts']):.1f} attempts on average, "
           f"at most {max(result['attempts'])} and {max(result['seconds']):.2f} s; {result['plain']} plain writes")


def test_the_transactions_of_one_connection_take_turns(make_node):
    """More BEGINs wait than `max-in-flight` allows, each with a statement pipelined behind it."""
    count, attempts = 300, 0
    with Session(make_node("node", "--max-in-flight", "16").start(), collection="c") as session:
        session.ask(wire.CREATE, data={"_id": "hot", "n": 0})
        link, kinds = session.link, {}

        def send(kind, number, **fields):
            kinds[len(kinds) + 1] = (kind, number)
            link.send(kind, {"txn": number, **fields}, request_id=len(kinds))

        def begin(**options):
            nonlocal attempts
            attempts += 1
            send(wire.BEGIN, attempts, **options)
            send(wire.READ, attempts, collection="c", key="hot")

        for _ in range(count):
            begin()
        committed = 0
        while committed < count:
            response = link.recv()
            kind, number = kinds[response.request_id]
            if response.code == "TRANSACTION_CONFLICT":
                begin(retry=response.value["retry"])
                continue
            assert response.type == wire.SUCCESS, response
            if kind == wire.READ:
                send(wire.UPDATE, number, collection="c", key="hot", updates={"n": response.value["n"] + 1})
                send(wire.COMMIT, number)
            committed += kind == wire.COMMIT
        assert session.ask(wire.READ, key="hot")["n"] == count
    assert attempts < 8 * count
