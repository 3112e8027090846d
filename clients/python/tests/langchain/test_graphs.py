"""Real LangGraph graphs on the checkpointer, and the examples of the manual."""

import asyncio
import operator
import re
from pathlib import Path
from typing import Annotated, TypedDict

import pytest
from langgraph.channels.delta import DeltaChannel
from langgraph.channels.transcript import TranscriptChannel
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from langgraph.graph import START, StateGraph
from langgraph.types import Command, interrupt

from nexadb import AsyncNexaClient, NexaClient
from nexadb.langchain import NexaSaver

THREAD = {"configurable": {"thread_id": "t"}}
PAGE = Path(__file__).parents[2] / "docs" / "langchain.md"


class Log(TypedDict):
    log: Annotated[list, operator.add]


class DeltaLog(TypedDict):
    log: Annotated[list, DeltaChannel(lambda state, writes: [*state, *(item for each in writes for item in each)], snapshot_frequency=5)]


def chain(state, saver, **nodes):
    return StateGraph(state).add_sequence(list(nodes.items())).add_edge(START, next(iter(nodes))).compile(checkpointer=saver)


# The rig leaves a socket open when a dying node resets its connection.
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.usefixtures("leaves_sockets")
@pytest.mark.parametrize("flavour", ["sync", "async"])
def test_a_graph_is_interrupted_and_resumed_through_leader_kills(make_cluster, flavour):
    cluster, runs, killed = make_cluster(), [], []
    url = "nexadb://" + ",".join(each.address for each in cluster.nodes)

    def kill_leader():
        for each in killed:
            each.start()
            cluster.settle(cluster.wait_leader())
            cluster.wait(each.votes, "a restarted member that votes")
        killed[:] = [cluster.wait_leader()]
        killed[0].kill()

    def draft(state):
        runs.append("draft")
        kill_leader()
        return {"log": ["x" * 100_000]}

    def invoke(argument):
        """Each call has a new client and graph, as after a restart of the application."""
        options = {"timeout_ms": 120_000, "server_selection_timeout_ms": 120_000}
        client = NexaClient(url, **options) if flavour == "sync" else AsyncNexaClient(url, **options)
        graph = chain(Log, NexaSaver(client), draft=draft, review=lambda state: {"log": [interrupt("send?")]})
        if flavour == "sync":
            with client:
                return graph.invoke(argument, THREAD)

        async def run():
            async with client:
                return await graph.ainvoke(argument, THREAD)

        return asyncio.run(run())

    assert [each.value for each in invoke({"log": ["start"]})["__interrupt__"]] == ["send?"]
    kill_leader()
    assert invoke(Command(resume="yes")) == {"log": ["start", "x" * 100_000, "yes"]}
    assert runs == ["draft"]


def test_a_subgraph_resumes_in_a_copied_and_pruned_thread(db, name):
    saver = NexaSaver(db, name)
    inner = chain(Log, None, ask=lambda state: {"log": [interrupt("first?"), interrupt("second?")]})
    graph, copy = chain(Log, saver, inner=inner), {"configurable": {"thread_id": "copy"}}
    graph.invoke({"log": []}, THREAD)
    graph.invoke(Command(resume="a"), THREAD)
    saver.copy_thread("t", "copy")
    saver.prune(["copy"])
    assert graph.invoke(Command(resume="b"), copy) == {"log": ["a", "b"]}
    assert graph.invoke(Command(resume="c"), THREAD) == {"log": ["a", "c"]}


def test_time_travel_forks_the_history(db, name):
    graph = chain(Log, NexaSaver(db, name), a=lambda state: {"log": ["a"]}, b=lambda state: {"log": ["b"]})
    graph.invoke({"log": []}, THREAD)
    end, before_b, *_ = graph.get_state_history(THREAD)
    assert graph.invoke(None, graph.update_state(before_b.config, {"log": ["fork"]})) == {"log": ["a", "fork", "b"]}
    assert graph.get_state(end.config).values == {"log": ["a", "b"]}


@pytest.mark.parametrize("durability", ["sync", "exit"])
def test_pruning_keeps_what_a_delta_channel_needs(db, name, durability):
    saver, expected = NexaSaver(db, name), []
    graph = chain(DeltaLog, saver, a=lambda state: {"log": ["a"]}, idle=lambda state: {})
    for turn in range(9):
        graph.invoke({"log": [turn]}, THREAD, durability=durability)
        expected += [turn, "a"]
        if turn % 3 == 1:
            graph.update_state(THREAD, {"log": ["edit"]}, as_node="idle")
            expected.append("edit")
        saver.prune(["t"])
        assert graph.get_state(THREAD).values == {"log": expected}
    assert min(each.metadata["step"] for each in saver.list(THREAD)) > 10


def test_a_run_that_a_delta_channel_needs_is_not_deleted(db, name):
    saver = NexaSaver(db, name)
    graph = chain(DeltaLog, saver, a=lambda state: {})
    for run in ("one", "two"):
        graph.invoke({"log": [run]}, {**THREAD, "metadata": {"run_id": run}})
    with pytest.raises(ValueError, match=r"cannot delete run one.*'log'"):
        saver.delete_for_runs(["one"])
    assert graph.get_state(THREAD).values == {"log": ["one", "two"]}
    saver.delete_for_runs(["two"])
    assert graph.get_state(THREAD).values == {"log": ["one"]}


def test_a_transcript_channel_is_refused_by_name(db, name):
    class Chat(TypedDict):
        messages: Annotated[list, TranscriptChannel(list)]

    with pytest.raises(NotImplementedError, match="TranscriptChannel"):
        chain(Chat, NexaSaver(db, name), a=lambda state: {}).invoke({"messages": [("user", "hello")]}, THREAD)


def test_the_serializer_covers_values_writes_and_metadata(db, name):
    class Reversing:
        def encrypt(self, plaintext):
            return "reversed", plaintext[::-1]

        def decrypt(self, ciphername, ciphertext):
            return ciphertext[::-1]

    graph = chain(Log, NexaSaver(db, name, serde=EncryptedSerializer(Reversing())), a=lambda state: {"log": ["secret"]})
    graph.invoke({"log": []}, {**THREAD, "metadata": {"note": "secret"}})
    state = graph.get_state(THREAD)
    assert (state.values, state.metadata["note"]) == ({"log": ["secret"]}, "secret")
    assert "secret" not in repr(db.query(name))


def test_the_manual_prints_what_it_shows(node, capsys):
    """The fences say `py`: test_readme.py runs those that say `python`, without LangGraph."""
    examples = re.findall(r"```py\n(.*?)```\n\n```text\n(.*?)```", PAGE.read_text(), re.S)
    assert len(examples) == PAGE.read_text().count("```py") > 0
    for source, output in examples:
        exec(source.replace("nexadb://localhost", f"nexadb://127.0.0.1:{node.port}"), {"__name__": "__main__"})
        assert capsys.readouterr().out == output
