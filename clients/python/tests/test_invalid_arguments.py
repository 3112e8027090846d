"""An invalid argument fails its own call, and no other."""

import pytest
from faces import FLAVOURS, run

from nexadb import NexaClient, ValidationError

pytestmark = pytest.mark.parametrize("flavour", FLAVOURS)


class Broken:
    def model_dump(self, **options):
        raise ZeroDivisionError


@pytest.mark.parametrize(
    ("call", "error"),
    [
        (lambda db, name: db.create(5, {}), ValidationError),
        (lambda db, name: db.count([name]), ValidationError),
        (lambda db, name: db.count(name, database=["d"]), ValidationError),
        (lambda db, name: db.count(name, timeout_ms=float("nan")), ValidationError),
        (lambda db, name: db.count(name, timeout_ms="1"), ValidationError),
        (lambda db, name: db.batch_write(name, [{"n": 1}, {"n": object()}]), ValidationError),
        (lambda db, name: db.create(name, {"a": 1, "b": Broken()}), ZeroDivisionError),
    ],
)
def test_a_cursor_on_the_same_connection_continues(node, name, flavour, call, error):
    async def body(db):
        await db.batch_write(name, [{"n": n} for n in range(20)])
        cursor = db.find(name, batch_size=1)
        await cursor.next()
        with pytest.raises(error):
            await call(db, name)
        assert len(await cursor.to_list()) == 19
        assert await db.count(name, timeout_ms=float("inf")) == 20

    run(flavour, node, body)


def test_a_bulk_writer_continues(node, name, flavour):
    async def body(db):
        async with db.collection(name).bulk_writer() as writer:
            await writer.insert({"_id": "a"})
            with pytest.raises(ValidationError):
                await writer.insert({"_id": "b", "n": object()})
            with pytest.raises(ZeroDivisionError):
                await writer.insert({"_id": "c", "n": Broken()})
            await writer.insert({"_id": "d"})
        assert writer.result.ids == ["a", "d"]

    run(flavour, node, body)


def test_an_unparsable_write_fails_only_its_own_transaction(node, name, flavour):
    async def body(db):
        runs = []

        async def bystander(tx):
            runs.append(await tx.create(name, {"_id": "k"}))
            if len(runs) == 1:
                with pytest.raises(ValidationError):
                    await db.create(name, {1: "not a field name"})

        async def culprit(tx):
            runs.append(None)
            await tx.create(name, {1: "not a field name"})

        await db.transaction(bystander)
        assert await db.count(name) == 1
        runs.clear()
        with pytest.raises(ValidationError):
            await db.transaction(culprit)
        assert len(runs) == 1

    run(flavour, node, body)


def test_an_invalid_position_is_not_kept(node, name, flavour):
    async def body(db):
        client = db.inner if isinstance(getattr(db, "inner", None), NexaClient) else db
        for position in ("1/2", (1,), (1, -2)):
            with pytest.raises(ValidationError, match="position"):
                client.position = position
        client.position = [0, 0]
        assert (await db.create(name, {"n": 1}))["n"] == 1

    run(flavour, node, body)
