"""Accounts of 100 each, whose sum only a read of one snapshot finds."""


def open_accounts(db, count):
    for start in range(0, count, 5000):
        db.collection("accounts").insert_many({"_id": n, "balance": 100, "text": "x" * 50} for n in range(start, min(count, start + 5000)))


def transfer(db, source, destination, amount):
    def move(transaction):
        for key, change in ((source, -amount), (destination, amount)):
            transaction.collection("accounts").update(key, {"$inc": {"balance": change}})

    db.transaction(move)


def transactions_of(node):
    """How many have ended on a node."""
    return sum(float(row.rpartition(" ")[2]) for row in node.http("/metrics")[1].splitlines() if row.startswith("nexadb_transactions_total"))
