"""A `$project` that includes or excludes fields of change events. Pure functions."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, cast

from bson import DBRef

from ..types import Document
from ._errors import BAD_VALUE, CHANGE_STREAM_FATAL, failure, unsupported
from ._event_filter import BEFORE, DESCRIPTION_ARRAYS, SUBJECT

_DESCRIPTION = ("updatedFields", *DESCRIPTION_ARRAYS)


class EventProjection:
    def __init__(self, specification: Document):
        paths = list(_paths(specification, ""))
        modes = {is_included for path, is_included in paths if path != "_id"} or {is_included for _, is_included in paths}
        if len(modes) > 1:
            raise failure(BAD_VALUE, "$project cannot both include and exclude fields")
        (self._is_including,) = modes
        #: By the name of a field: True for all of it, or the tree of its parts.
        self._tree: Document = {}
        for path, is_included in paths:
            if is_included == self._is_including:
                self._add(path)
        if self._is_including:
            self._tree.setdefault("_id", True)
        probe = {"_id": {"_data": ""}}
        if ("_id", False) in paths or self.apply(probe) != probe:
            raise failure(CHANGE_STREAM_FATAL, f"$project in {SUBJECT} must keep _id, which is the resume token")

    def _add(self, path: str) -> None:
        *parents, name = path.split(".")
        tree: Any = self._tree
        for parent in parents:
            tree = True if tree is True else tree.setdefault(parent, {})
        if tree is True or name in tree:
            raise failure(BAD_VALUE, f"$project has a path collision at {path}")
        tree[name] = True

    def apply(self, event: Document) -> Document:
        return self._document(event, self._tree)

    def _document(self, fields: Document, tree: Document) -> Document:
        result: Document = {}
        for name, value in fields.items():
            branch = tree.get(name)
            if branch is None or branch is True:
                if (branch is True) == self._is_including:
                    result[name] = value
            elif self._keeps(value):
                result[name] = self._value(value, branch)
        return result

    def _keeps(self, value: object) -> bool:
        """An inclusion of a value's parts drops a value that has none."""
        return not self._is_including or isinstance(value, (dict, list, DBRef))

    def _value(self, value: object, tree: Document) -> object:
        if isinstance(value, dict):
            return self._document(cast("Document", value), tree)
        if isinstance(value, list):
            return [self._value(each, tree) for each in cast("list[object]", value) if self._keeps(each)]
        if isinstance(value, DBRef):
            fields = self._document(dict(value.as_doc()), tree)
            return fields if self._is_including else DBRef(fields.pop("$ref"), fields.pop("$id"), fields.pop("$db", None), fields)
        return value

    def pushed_down(self, has_before: bool) -> Document:
        """A projection of top-level fields for the node, which does not change the result of `apply`; empty if there is none.

        The node applies it to both documents and to `updateDescription`, so it may remove only
        the fields that are needed in none of them.
        """
        description = self._tree.get("updateDescription")
        parts = cast("Document", description) if isinstance(description, dict) else dict.fromkeys(_DESCRIPTION, description)
        unneeded = None if self._is_including else True
        if any(parts.get(name) is not unneeded for name in DESCRIPTION_ARRAYS):
            return {}
        branches = [self._tree.get("fullDocument"), parts.get("updatedFields"), self._tree.get(BEFORE) if has_before else unneeded]
        trees: list[Any] = [each for each in branches if each is not unneeded]
        if any(each is None or each is True for each in trees):
            return {}
        if self._is_including or not trees:
            names = {"_id"}.union(*trees)
            # The node adds its own fields, such as `_rev`, if they are included by name.
            return {} if any(name.startswith("_") for name in names - {"_id"}) else dict.fromkeys(sorted(names), 1)
        return {name: 0 for name in trees[0] if not name.startswith("_") and all(each.get(name) is True for each in trees)}


def _paths(specification: Document, prefix: str) -> Iterator[tuple[str, bool]]:
    """Each dotted path, and whether it is included."""
    if not specification:
        raise failure(BAD_VALUE, "$project and the documents in it must not be empty")
    for name, value in specification.items():
        path = prefix + name
        if not all(path.split(".")):
            raise failure(BAD_VALUE, f"the path {path!r} of $project has an empty name")
        if ".$" in f".{path}" or not isinstance(value, (dict, int, float)):
            raise unsupported(f"the expression at {path} of $project in {SUBJECT}")
        if isinstance(value, dict):
            yield from _paths(cast("Document", value), f"{path}.")
        else:
            yield path, bool(value)
