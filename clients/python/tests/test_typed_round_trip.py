"""Typed collections return what was written, for the common options and field types of models and dataclasses."""

import collections
import dataclasses
import enum
import ipaddress
import os
import pathlib
import typing
from dataclasses import InitVar, dataclass, field
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, NamedTuple, TypeVar
from uuid import UUID

import pydantic
import pytest
from faces import FLAVOURS, run
from hypothesis import HealthCheck, given, seed, settings
from hypothesis import strategies as st
from pydantic import AliasChoices, AliasPath, BaseModel, ConfigDict, Field, RootModel, SecretStr, computed_field, field_serializer
from pydantic.alias_generators import to_camel
from typing_extensions import TypedDict

from nexadb import ConversionWarning, InsertOne, NexaClient, ObjectId, ReplaceOne, ValidationError, Vector

T = TypeVar("T")


class Color(enum.Enum):
    RED = 1
    GREEN = 2


class Size(str, enum.Enum):
    SMALL = "s"
    LARGE = "l"


class Corner(enum.Enum):
    TOP = (0, 1)
    BOTTOM = (0, 0)


class Access(enum.Flag):
    READ = 1
    WRITE = 2


def aware(moment):
    return moment.replace(tzinfo=timezone.utc)


#: Pairs of an annotation and a strategy for its values.
KEYS = [
    (str, st.text("abc é", max_size=3)),
    (int, st.integers(-(2**63), 2**63 - 1)),
    (bool, st.booleans()),
    (float, st.floats(allow_nan=False)),
    (Decimal, st.decimals(-(10**9), 10**9, places=4)),
    (UUID, st.uuids()),
    (date, st.dates()),
    (time, st.times()),
    (timedelta, st.timedeltas()),
    (datetime, st.datetimes() | st.datetimes().map(aware)),
    (Color, st.sampled_from(Color)),
    (Size, st.sampled_from(Size)),
    (pathlib.Path, st.text("ab/.", max_size=5).map(pathlib.Path)),
    (ipaddress.IPv4Address, st.ip_addresses(v=4)),
    (ipaddress.IPv6Address, st.ip_addresses(v=6)),
    (Literal[1, "a"], st.sampled_from([1, "a"])),
]
HASHABLE = [
    *KEYS,
    (bytes, st.binary(max_size=4)),
    (Corner, st.sampled_from(Corner)),
    (Access, st.sampled_from([Access.READ, Access.READ | Access.WRITE])),
    (SecretStr, st.text(max_size=3).map(SecretStr)),
    (pydantic.HttpUrl, st.text("ab", max_size=3).map(lambda path: pydantic.HttpUrl(f"https://example.com/{path}"))),
    (ipaddress.IPv4Network, st.just(ipaddress.IPv4Network("10.0.0.0/8"))),
]
ALIASES = [
    lambda name: {},
    lambda name: {"alias": name.upper()},
    lambda name: {"validation_alias": name.upper()},
    lambda name: {"serialization_alias": name.upper()},
    lambda name: {"validation_alias": AliasChoices(name.upper(), name.title()), "serialization_alias": name + "Out"},
    lambda name: {"validation_alias": AliasPath("path", name, 0)},
]
CONFIGS = st.fixed_dictionaries(
    {},
    optional={
        "alias_generator": st.just(to_camel),
        "extra": st.sampled_from(["allow", "forbid"]),
        **{name: st.just(True) for name in ("populate_by_name", "serialize_by_alias", "strict", "frozen")},
    },
)


@st.composite
def annotations(draw, depth, is_validated):
    form = draw(st.integers(0, 8 if depth else 0))
    if form == 0:
        return draw(st.sampled_from(HASHABLE))
    if form == 1:
        kind, values = draw(st.sampled_from(HASHABLE))
        return draw(st.sampled_from([(set[kind], st.sets(values, max_size=2)), (frozenset[kind], st.frozensets(values, max_size=2))]))
    if form == 2:
        return draw(records(depth - 1, is_validated))
    kind, values = draw(annotations(depth - 1, is_validated))
    key, keys = draw(st.sampled_from(KEYS))
    return [
        (list[kind], st.lists(values, max_size=2)),
        (tuple[kind, ...], st.lists(values, max_size=2).map(tuple)),
        (tuple[key, kind], st.tuples(keys, values)),
        (dict[key, kind], st.dictionaries(keys, values, max_size=2)),
        (typing.Optional[kind], st.none() | values),  # noqa: UP045
        (collections.deque[kind], st.lists(values, max_size=2).map(collections.deque)),
    ][form - 3]


@st.composite
def records(draw, depth, only_models=False):
    is_model = only_models or draw(st.booleans())
    fields = {name: draw(annotations(depth, is_model)) for name in ["first_one", "second_one", "third"][: draw(st.integers(1, 3))]}
    values = st.fixed_dictionaries({name: each for name, (_, each) in fields.items()})
    if not is_model:
        options = {name: draw(st.booleans()) for name in ("slots", "frozen", "kw_only")}
        kind = dataclasses.make_dataclass("Row", [(name, each) for name, (each, _) in fields.items()], **options)
        return kind, values.map(lambda each: kind(**each))
    declared = {name: (each, Field(**draw(st.sampled_from(ALIASES))(name))) for name, (each, _) in fields.items()}
    kind = pydantic.create_model("Model", __config__=draw(CONFIGS), **declared)
    return kind, values.map(lambda each: kind.model_validate(each, by_name=True, by_alias=False))


@pytest.mark.timeout(600)
@seed(int(os.environ.get("NEXA_TEST_SEED") or 1))
@settings(max_examples=150, deadline=None, database=None, suppress_health_check=list(HealthCheck))
@given(st.data())
def test_generated_classes_round_trip(db, name, data):
    kind, instances = data.draw(records(2))
    things = db.collection(name, kind)
    for _ in range(2):
        written = data.draw(instances)
        things.put("k", written)
        assert things.get("k") == written


class Account(BaseModel):
    login_count: int = Field(0, alias="loginCount")


class Plain(BaseModel):
    login_count: int
    name: str


class Camel(BaseModel):
    model_config = ConfigDict(alias_generator=to_camel, populate_by_name=True)
    login_count: int = 0


class Priced(BaseModel, extra="forbid"):
    cents: int
    note: str = Field("", exclude=True)

    @computed_field
    def euros(self) -> float:
        return self.cents / 100


class Open(BaseModel, extra="allow"):
    n: int = 0


class Cat(BaseModel):
    kind: Literal[Color.RED]
    pet_name: str = Field(alias="catName")


class Dog(BaseModel):
    kind: Literal[Color.GREEN]
    pet_name: str = Field(alias="dogName")


Pet = Annotated[Cat | Dog, Field(discriminator="kind")]


class Wrapper(BaseModel, Generic[T]):
    item: T


class Tags(BaseModel):
    tags: set[str]

    @field_serializer("tags")
    def joined(self, tags):
        return ",".join(sorted(tags))

    @pydantic.field_validator("tags", mode="before")
    @classmethod
    def split(cls, tags):
        return tags.split(",") if isinstance(tags, str) else tags


class Frozen(BaseModel, frozen=True):
    n: int = Field(alias="N")


class Tree(BaseModel):
    day_of: date = Field(alias="dayOf")
    children: list["Tree"] = []


class Span(NamedTuple):
    start: date
    length: timedelta


class Entry(TypedDict):
    day: date
    note: str | None


@dataclass
class Holder(Generic[T]):
    item: T


@dataclass
class DayHolder(Holder[date]):
    more: "list[Span]"
    entry: "Entry | None" = None
    either: "Holder[Color] | Span | int" = 0
    embedding: Vector | None = None


@dataclass(frozen=True)
class Token:
    seed: InitVar[int]
    name: str
    number: int = field(init=False)

    def __post_init__(self, seed):
        object.__setattr__(self, "number", seed * 2)


@dataclass
class Stamped:
    made: ObjectId = field(init=False, default_factory=ObjectId)


@dataclass
class Circle:
    kind: Literal["circle"]
    size: int


@dataclass
class Square:
    kind: Literal["square"]
    size: int


@dataclass
class Drawing:
    shapes: list[Circle | Square]
    counts: collections.Counter[Color]


@pydantic.dataclasses.dataclass
class Checked:
    login_count: int = Field(0, alias="loginCount")
    days: frozenset[date] = frozenset()


DAY = date(2026, 2, 3)
DOG = Dog(kind=Color.GREEN, dogName="Rex")
INSTANCES = [
    Account(loginCount=7),
    Camel(login_count=7),
    Priced(cents=250),
    Wrapper[list[Priced]](item=[Priced(cents=1)]),
    Open(n=1, more=[2], nothing=None),
    Open(),
    Wrapper[list[Pet]](item=[DOG, Cat(kind=Color.RED, catName="Tom")]),
    Wrapper[set[Frozen]](item={Frozen(N=1), Frozen(N=2)}),
    Wrapper[Entry](item={"day": DAY, "note": None}),
    Wrapper[Span](item=Span(DAY, timedelta(microseconds=1))),
    Wrapper[Holder[set[int]]](item=Holder({1})),
    Wrapper[RootModel[list[Account]]](item=[{"loginCount": 1}]),
    Wrapper[pydantic.Base64Bytes](item=b"AAE="),
    Wrapper[pydantic.SecretBytes](item=b"\xff"),
    Wrapper[pydantic.IPvAnyAddress](item="::1"),
    Wrapper[pydantic.PostgresDsn](item="postgres://a:b@one:1,two:2/db"),
    Wrapper[pydantic.Json[list[int]]](item="[1]"),
    Wrapper[int | str | None](item="1"),
    Wrapper[list[Account | Plain]](item=[Plain(login_count=1, name="a"), Account(loginCount=2)]),
    RootModel[dict[str, int]]({"a": 1}),
    RootModel[dict[int, date]]({1: DAY}),
    RootModel[list[Account]]([Account(loginCount=1)]),
    RootModel[Pet](DOG),
    Tags(tags={"a", "b"}),
    Tree(dayOf=DAY, children=[Tree(dayOf=DAY)]),
    DayHolder(DAY, [Span(DAY, timedelta(1))], {"day": DAY, "note": None}, Holder(Color.RED), Vector([1])),
    Token(21, "a"),
    Stamped(),
    Drawing([Square("square", 1), Circle("circle", 1)], collections.Counter([Color.RED])),
    Checked(loginCount=7, days=frozenset([DAY])),
]


@pytest.mark.parametrize("written", INSTANCES, ids=lambda each: type(each).__name__)
def test_an_instance_round_trips(db, name, written):
    things = db.collection(name, type(written))
    assert things.insert_one(written) == written
    things.put("k", written)
    things.put("k", things.get("k"))
    assert things.find().to_list() == [written, written]


def test_a_generic_dataclass_is_a_shape(db, name):
    assert db.collection(name, Holder[set[date]]).insert_one(Holder({DAY})) == Holder({DAY})


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_every_write_stores_the_same_form(node, name, flavour):
    value = Wrapper[Account](item=Account(loginCount=7))

    async def body(db):
        things = db.collection(name, type(value))
        await things.insert_one(value)
        await things.insert_many([value])
        await things.put("put", value)
        await things.replace_one({"_id": "replaced"}, value, upsert=True)
        await things.find_one_and_replace({"_id": "found"}, value, upsert=True)
        await things.update("updated", {"$set": {"item": value.item}}, upsert=True)
        await things.update_one({"_id": "one"}, {"item": value.item}, upsert=True)
        await things.bulk_write([InsertOne(value), ReplaceOne({"_id": "bulk"}, value, upsert=True)])
        async with things.bulk_writer() as writer:
            await writer.insert(value)
            await writer.put("writer", value)
            await writer.update("writer2", value, upsert=True)
        await db.transaction(lambda tx: tx.collection(name, type(value)).insert_one(value))
        assert [each["item"] for each in await db.query(name)] == [{"loginCount": 7}] * 13

    run(flavour, node, body)


class Keyed(BaseModel, extra="forbid", arbitrary_types_allowed=True):
    id: ObjectId | None = Field(None, alias="_id")


def test_an_alias_names_the_key(db, name):
    things, key = db.collection(name, Keyed), ObjectId()
    assert things.insert_one(Keyed(_id=key)) == things.get(key) == Keyed(_id=key)
    later = things.insert_many([Keyed() for _ in range(20)])
    assert [each.id for each in things.find(sort="_id")] == [key, *later]


def test_id_is_an_ordinary_field_of_a_verbatim_client(node, name):
    kind = pydantic.create_model("Numbered", __config__=ConfigDict(extra="forbid"), id=(int | None, None))
    with NexaClient(host="127.0.0.1", port=node.port, verbatim=True) as db:
        db.collection(name, kind).put("a", kind(id=1))
        db.collection(name).put("b", kind(id=1))
        db.batch_write(name, operations=[{"op": "put", "key": "c", "data": kind(id=1)}])
        assert db.query(name) == [{"_id": key, "id": 1} for key in "abc"]
        assert db.collection(name, kind).insert_one(kind()) == kind()


def test_stored_forms(db, name):
    moment = datetime(2026, 2, 3, 4, 5)  # noqa: DTZ001
    value = Wrapper[tuple[set[int], datetime, time, timedelta, dict[int, Color], SecretStr, Camel, Priced]](
        item=({9, 1}, moment, time(4), timedelta(seconds=1.5), {1: Color.GREEN}, "secret", Camel(), Priced(cents=50))
    )
    db.collection(name, type(value)).put("k", value)
    scalars = ["2026-02-03T04:05:00.000000", "04:00:00.000000", 1.5]
    assert db.get(name, "k")["item"] == [[1, 9], *scalars, {"1": 2}, "secret", {"login_count": 0}, {"cents": 50, "euros": 0.5}]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"login_count": 7}, Account(loginCount=7)),
        ({"login_count": 7, "loginCount": 8}, Account(loginCount=8)),
        ({"item": [{"kind": 2, "pet_name": "Rex"}]}, Wrapper[list[Pet]](item=[DOG])),
        ({"cents": 50, "euros": 0.5}, Priced(cents=50)),
        ({"_id": ObjectId("0" * 24), "id": ObjectId("0" * 24)}, Keyed(_id=ObjectId("0" * 24))),
    ],
)
def test_documents_of_release_1_0_0_are_read(db, name, fields, expected):
    db.create(name, fields)
    assert db.collection(name, type(expected)).find_one() == expected


def test_an_open_model_still_has_the_fields_of_the_server(db, name):
    read = db.collection(name, Open).insert_one(Open(more=1))
    assert (read.model_extra["_id"], dict(read.model_extra)) == (db.query(name)[0]["_id"], {"more": 1})


def test_a_strict_model_refuses_a_stored_value_of_another_type(db, name):
    db.create(name, {"item": [[1], "7"]})
    with pytest.raises(pydantic.ValidationError):
        db.collection(name, Wrapper[tuple[set[int], pydantic.StrictInt]]).find_one()


class Rounded(BaseModel):
    price: Annotated[float, pydantic.PlainSerializer(round)]


class Hidden(BaseModel):
    password: str = Field(exclude=True)


class Admin(Account):
    rights: int = 1


@dataclass
class Doubled:
    n: int

    def __post_init__(self):
        self.n *= 2


@pytest.mark.parametrize(
    ("written", "cause"),
    [
        (Rounded(price=1.5), "'price'.*another value"),
        (Hidden(password="a"), "could not be read back: password: Field required"),
        (Wrapper[Account](item=Admin()), "'item'.*Admin would be read as a Account"),
        (Wrapper[Any](item={1}), "'item'.*set would be read as a list"),
        (Wrapper[dict](item={1: 2}), "'item.1'.*key of type int"),
        (Wrapper[dict[tuple[int, int], int]](item={(1, 2): 3}), "tuple cannot be the key"),
        (Wrapper[int](item=2**70), "'item'.*64 bits"),
        (Wrapper[complex](item=1j), "cannot be stored"),
        (Holder(pathlib.Path("a")), "'item'.*Path would be read as a str"),
        (Doubled(1), "'n'.*another value"),
    ],
)
def test_what_cannot_round_trip_is_refused(db, name, written, cause):
    with pytest.raises(ValidationError, match=cause):
        db.collection(name, type(written)).insert_many([written])
    assert db.count(name) == 0


def test_a_default_that_pydantic_does_not_validate_is_stored(db, name):
    kind = pydantic.create_model("Site", url=(pydantic.HttpUrl, "https://example.com"), n=(int, None), m=(int | None, 1))
    with pytest.warns(UserWarning, match="serializer warnings"):
        assert db.collection(name, kind).insert_one(kind()).url == pydantic.HttpUrl("https://example.com")


@pytest.mark.parametrize(
    ("annotation", "given", "read"),
    [
        (pathlib.Path, "a/b", pathlib.Path("a/b")),
        (set[int], [2, 1], {1, 2}),
        (Circle, {"size": 1, "kind": "circle"}, Circle("circle", 1)),
        (Any, Account(loginCount=7), {"loginCount": 7}),
    ],
)
def test_a_value_of_another_type_with_the_same_data_is_stored_with_a_warning(db, name, annotation, given, read):
    kind = dataclasses.make_dataclass("Unchecked", [("value", annotation)])
    with pytest.warns(ConversionWarning):
        assert db.collection(name, kind).insert_one(kind(given)).value == read


def test_a_changed_type_without_an_annotation_warns_once(db, name):
    kind = dataclasses.make_dataclass("Loose", [("anything", Any)])
    things = db.collection(name, kind)
    with pytest.warns(ConversionWarning, match="'anything' of Loose, a tuple would be read as a list") as caught:
        things.insert_many([kind((1, 2)), kind((3,))])
    assert [each.filename for each in caught] == [__file__]
    assert things.count() == 2
