"""Beanie on `nexadb.pymongo`. Its source distribution has no tests."""

import asyncio
from datetime import datetime
from typing import Annotated
from uuid import UUID, uuid4

import pytest
from beanie import BulkWriter, Document, Indexed, Link, PydanticObjectId, WriteRules, init_beanie
from beanie.exceptions import RevisionIdWasChanged
from beanie.operators import In, Inc, RegEx, Set
from nexadb.pymongo.errors import DuplicateKeyError
from pydantic import BaseModel, Field

from nexadb.pymongo import AsyncMongoClient


class Maker(Document):
    id: UUID = Field(default_factory=uuid4)
    name: str

    class Settings:
        use_revision = use_state_management = True


class Product(Document):
    name: Annotated[str, Indexed(unique=True)]
    price: float = 0
    at: datetime | None = None
    maker: Link[Maker] | None = None


class Name(BaseModel):
    name: str


@pytest.fixture
def run(node, name):
    async def connected(body):
        async with AsyncMongoClient(f"nexadb://127.0.0.1:{node.port}", uuidRepresentation="standard") as client:
            # The second time, it finds the indexes.
            for _ in range(2):
                await init_beanie(client[name[:60]], document_models=[Maker, Product], allow_index_dropping=True)
            await body(client)

    return lambda body: asyncio.run(connected(body))


def with_client(body):
    def test(run):
        run(body)

    test.__name__ = body.__name__
    return test


@with_client
async def test_a_document_is_saved_changed_and_deleted(client):
    mug = await Product(name="mug", at=datetime.fromisoformat("2026-01-02T03:04:05")).insert()
    assert isinstance(mug.id, PydanticObjectId)
    mug.price = 4.5
    await mug.save()
    assert await Product.get(mug.id) == mug
    with pytest.raises(DuplicateKeyError):
        await Product(name="mug").insert()
    await mug.delete()
    assert await Product.count() == 0


@with_client
async def test_queries_updates_and_aggregations(client):
    await Product.insert_many([Product(name=f"p{n}", price=n) for n in range(6)])
    assert await Product.find(Product.price > 1).sort(-Product.price).skip(1).limit(2).project(Name).to_list() == [
        Name(name="p4"),
        Name(name="p3"),
    ]
    await Product.find(In(Product.name, ["p0", "p1"])).update(Inc({Product.price: 10}))
    assert await Product.find(RegEx(Product.name, "^P[01]", "i")).sum(Product.price) == 21
    await Product.find_one(Product.name == "new").upsert(Set({Product.price: 1}), on_insert=Product(name="new", price=2))
    async with BulkWriter() as writer:
        await Product.insert_one(Product(name="bulk"), bulk_writer=writer)
        await Product.find(Product.price > 2).delete(bulk_writer=writer)
    assert await Product.distinct("name") == ["bulk", "new", "p2"]


@with_client
async def test_links(client):
    maker = Maker(name="Acme")
    await Product(name="mug", maker=maker).insert(link_rule=WriteRules.WRITE)
    assert (await Product.find_one(Product.maker.name == "Acme", fetch_links=True)).maker.id == maker.id
    lazy = await Product.find_one(Product.maker.id == maker.id)
    await lazy.fetch_all_links()
    assert lazy.maker.name == "Acme"


@with_client
async def test_revisions(client):
    first = await Maker(name="Acme").insert()
    second = await Maker.get(first.id)
    first.name, second.name = "First", "Second"
    await first.save_changes()
    with pytest.raises(RevisionIdWasChanged):
        await second.save_changes()


@with_client
async def test_transactions(client):
    async with client.start_session() as session:
        async with await session.start_transaction():
            await Product(name="kept").insert(session=session)
        await session.start_transaction()
        await Product(name="dropped").insert(session=session)
        await session.abort_transaction()
    assert await Product.distinct("name") == ["kept"]
