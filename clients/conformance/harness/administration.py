"""Each administrative call sends all of its arguments, and returns what the node has responded."""

import json
from pathlib import Path
from typing import Any

from requestgen.calls import folded
from requestgen.load import load
from requestgen.outputs import TABLE

from rig import wire

from .driver import INCREMENT, STEP_SECONDS, Fields, call
from .scene import Scene, ask

FOLDER = Path(__file__).parents[1]
CALLS = {each.name: each for each in load(FOLDER.parents[1] / TABLE).calls}
STEPS: list[Fields] = json.loads((FOLDER / "administration.json").read_text())


def test_the_steps_cover_the_table(scene: Scene) -> None:
    for name, each in CALLS.items():
        steps = [step for step in STEPS if step["call"] == name]
        missing = {field.name for field in each.arguments}.difference(*(step.get("arguments", ()) for step in steps))
        assert steps and not missing, f"administration.json lacks {name} {missing or ''}"


def test_each_call_sends_its_arguments_and_returns_its_result(scene: Scene) -> None:
    node = scene.node()
    shop, relay = scene.shop(node), scene.relay(node)
    ask(node, wire.CREATE_INDEX, database=shop, collection="items", keys={"at": 1})
    ask(node, wire.CREATE_USER, username="root", password="secret", role="admin")
    client, responses, problems = scene.client(shop, f"root:secret@{relay.address}"), {"shop": shop}, []
    client.do("feed", collection="items", key="record", last=True)

    def resolved(value: Any) -> Any:
        """`$name` is that field of the latest response that has it."""
        return responses[value[1:]] if isinstance(value, str) and value.startswith("$") else value

    for step in STEPS:
        arguments = {name: resolved(value) for name, value in step.get("arguments", {}).items()}
        scope = {name: resolved(step[name]) for name in ("database", "collection") if name in step}
        written = {name: value.hex() if isinstance(value, bytes) else value for name, value in arguments.items()}
        relay.requests.clear()
        outcome = client.start(**call(step["call"], written, **scope))
        if error := outcome.exception(STEP_SECONDS):
            problems.append(str(error))
            continue
        request = [each for each in relay.sent(CALLS[step["call"]].request.byte) if each.response is not None][-1]
        responses |= request.response
        # A method of a collection omits its name if it is asked for all databases.
        expected = arguments if "all_databases" in arguments else arguments | scope
        problems += [f"{step}: sent {request.fields}" for name, value in expected.items() if request.fields.get(name) != value]
        shown = folded(json.dumps(outcome.result()))
        problems += [f"{step}: {word!r} is not in {shown}" for word in map(resolved, step.get("shows", ())) if folded(str(word)) not in shown]
    assert not problems, "\n".join(problems)


def test_empty_grants_are_not_sent(scene: Scene) -> None:
    """A node of release 1.1.0 would give the user all databases."""
    relay = scene.relay(scene.source)
    client = scene.client(scene.shop(), relay.address)
    for name, arguments in (("create_user", {"password": "secret", "role": "read"}), ("alter_user", {})):
        error = client.fails(**call(name, {"username": "ann", "databases": {}, **arguments}))
        assert not relay.sent(CALLS[name].request.byte), f"{name} has sent empty grants"
        assert "databases" in error.message, error


def test_a_stream_takes_a_filter_on_its_events(scene: Scene) -> None:
    client = scene.client(scene.shop())
    stream = client.watch("items", eventFilters={"documentKey._id": "k1"})
    for key in ("k0", "k1"):
        client.do(**INCREMENT | {"key": key})
    assert stream.keys(1) == ["k1"]
