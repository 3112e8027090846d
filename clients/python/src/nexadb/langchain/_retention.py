"""Decides which checkpoints of a thread may be deleted. Pure functions.

A `DeltaChannel` has no value in most checkpoints. LangGraph rebuilds it from the writes of their
ancestors back to the last snapshot, and takes a missing ancestor for an empty channel.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ..types import Document

#: What these functions read of a checkpoint.
FIELDS = ["namespace", "checkpoint_id", "parent_id", "run_id", "delta_channels", "empty_channels"]


def _delta_channels(history: Sequence[Document]) -> set[tuple[str, str]]:
    return {(each["namespace"], channel) for each in history for channel in each["delta_channels"]}


def _empty_channels(checkpoint: Document) -> set[tuple[str, str]]:
    return {(checkpoint["namespace"], channel) for channel in checkpoint["empty_channels"]}


def superseded(history: Sequence[Document]) -> list[Document]:
    """All but the latest of each namespace and the ancestors that it needs. `history` is in key order."""
    by_id = {(each["namespace"], each["checkpoint_id"]): each for each in history}
    delta_channels = _delta_channels(history)
    for namespace, latest in {each["namespace"]: each for each in history}.items():
        needed = delta_channels
        kept: Document | None = by_id.pop((namespace, latest["checkpoint_id"]))
        while kept is not None and (needed := needed & _empty_channels(kept)):
            kept = by_id.pop((namespace, kept["parent_id"]), None)
    return list(by_id.values())


def of_runs(history: Sequence[Document], run_ids: Collection[str]) -> list[Document]:
    """The checkpoints of these runs. Raises ValueError if another checkpoint needs one of them."""
    chosen = {(each["namespace"], each["checkpoint_id"]): each for each in history if each.get("run_id") in run_ids}
    delta_channels = _delta_channels(history)
    for each in history:
        parent = chosen.get((each["namespace"], each["parent_id"]))
        if parent is not None and each.get("run_id") not in run_ids and (needed := delta_channels & _empty_channels(each)):
            raise ValueError(
                f"cannot delete run {parent['run_id']}: checkpoint {each['checkpoint_id']} needs it for the DeltaChannel {min(needed)[1]!r}"
            )
    return list(chosen.values())
