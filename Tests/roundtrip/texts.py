"""Feeds what each text interface prints to all of them, as a condition, an id and a document."""
import json
import re
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, Protocol

from cells import CONDITION, WRITE, WRITE_BACK, Cell, judge_condition, judge_write
from samples import Sample, spell
from store import COUNTS, Store

STRING = r'"(?:[^"\\]|\\.)*"'
TOKEN = re.compile(STRING + r"|[][{}(),:]")
#: The sources of the texts that are made here and not printed.
MANUAL_JSON, MANUAL_SHELL = "the manual's JSON", "the manual's constructors"
#: Warnings and errors: those of each sample by its name, or all that a process printed.
Messages = dict[str, str] | str


class Text(NamedTuple):
    """A sample as one interface printed it."""

    sample: Sample
    document: str
    key: str
    operand: str

    def condition(self, operator: str) -> str:
        return f'{{"name": "{self.sample.name}", "{self.sample.field}": {{"{operator}": {self.operand}}}}}'


class Reader(Protocol):
    """An interface that takes text."""

    def count(self, conditions: dict[str, str]) -> tuple[dict[str, int], Messages]:
        """Returns the number of matches in `stored` by name, for the conditions not refused."""

    def insert(self, collection: str, texts: Sequence[Text]) -> Messages: ...

    def upsert(self, collection: str, texts: Sequence[Text]) -> Messages: ...


def objects(output: str) -> Iterator[tuple[str, dict[str, str]]]:
    """The outermost objects of JSON or the shell's syntax, each with the texts of its members."""
    depth = 0
    for token in TOKEN.finditer(output):
        if token[0] in "{[(":
            depth += 1
            if depth == 1:
                start, members, name, after = token.start(), {}, "", token.end()
        elif depth == 1 and token[0] == ":":
            name, after = json.loads(output[after:token.start()]), token.end()
        elif depth == 1 and token[0] in ",}":
            members[name], after = output[after:token.start()].strip(), token.end()
        if token[0] in "}])":
            depth -= 1
            if depth == 0:
                yield output[start:token.end()], members


def split(samples: Sequence[Sample], output: str) -> list[Text]:
    """Drops the white space between tokens, so that a document fits on a line."""
    compact = re.sub(rf"({STRING})|\s+", r"\1", output)
    printed = {json.loads(members["name"]): (document, members) for document, members in objects(compact)}
    return [Text(each, document, members["_id"], members[each.field]) for each in samples for document, members in [printed[each.name]]]


def manual_texts(samples: Sequence[Sample], *sources: str) -> dict[str, list[Text]]:
    return {source: split(samples, "".join(spell(each.document, source == MANUAL_SHELL) for each in samples)) for source in sources}


def isolate(samples: Sequence[Sample], attempt: Callable[[Sequence[Sample]], tuple[list[Cell], Messages]]) -> list[Cell]:
    """Attempts all samples at once, because a process is costly. Its message cannot be attributed
    to a sample, so those that are not exact are attempted again, until they are of one kind."""
    cells, messages = attempt(samples) if samples else ([], "")
    if not messages or isinstance(messages, dict) or len({each.kind for each in samples}) == 1:
        return cells
    rest = [cell.sample for cell in cells if cell.verdict != "exact"]
    kinds = list(dict.fromkeys(each.kind for each in rest))
    # After an error, most of the rest were not reached. Halving finds the causes in fewer attempts.
    groups = [kinds[:len(kinds) // 2], kinds[len(kinds) // 2:]] if len(kinds) > 8 else [[kind] for kind in kinds]
    return [cell for cell in cells if cell.verdict == "exact"] + [
        cell for group in groups for cell in isolate([each for each in rest if each.kind in group], attempt)]


def message_for(sample: Sample, messages: Messages) -> str:
    return messages if isinstance(messages, str) else messages[sample.name]


def check_writes(store: Store, interface: str, step: str, samples: Sequence[Sample],
                 write: Callable[[str, Sequence[Sample]], Messages], source: str = "a file", ignored: str = "") -> list[Cell]:
    """`write` brings samples into a collection. The field `ignored` is not compared."""
    def attempt(some: Sequence[Sample]) -> tuple[list[Cell], Messages]:
        collection = store.target(some if step == WRITE_BACK else ())
        messages = write(collection, some)
        found = store.by_name(collection, ignored)
        return [Cell(interface, step, each, judge_write(each, found[each.name], message), f"from {source}: stored {found[each.name]} {message}")
                for each in some for message in [message_for(each, messages)]], messages

    return isolate(samples, attempt)


def check_conditions(interface: str, reader: Reader, operator: str, texts: dict[str, Text], source: str) -> list[Cell]:
    def attempt(some: Sequence[Sample]) -> tuple[list[Cell], Messages]:
        counts, messages = reader.count({each.name: texts[each.name].condition(operator) for each in some})
        return [Cell(interface, CONDITION, each, judge_condition(each, operator, counts.get(each.name), message),
                     f"from {source}: {operator} {texts[each.name].operand} counts {counts.get(each.name)} {message}")
                for each in some for message in [message_for(each, messages)]], messages

    # `$ne` is known to refuse a regular expression, which would make all samples be attempted again.
    apart = [each.sample for each in texts.values() if operator == "$ne" and each.sample.type == "regex"]
    return isolate([each.sample for each in texts.values() if each.sample not in apart], attempt) + isolate(apart, attempt)


def feed(store: Store, interface: str, reader: Reader, printed: dict[str, list[Text]]) -> Iterator[Cell]:
    """The manual's texts are inserted, and printed ones written back. A text that several
    interfaces print alike is fed once."""
    operands, documents = set(), set()
    for source, texts in printed.items():
        new = {each.sample.name: each for each in texts if (each.sample.name, each.operand) not in operands}
        operands.update((name, each.operand) for name, each in new.items())
        for operator in COUNTS:
            yield from check_conditions(interface, reader, operator, new, source)
        new = {each.sample.name: each for each in texts if each.document not in documents}
        documents.update(each.document for each in texts)
        step, write = (WRITE, reader.insert) if source in (MANUAL_JSON, MANUAL_SHELL) else (WRITE_BACK, reader.upsert)
        yield from check_writes(store, interface, step, [each.sample for each in new.values()],
                                lambda collection, some: write(collection, [new[each.name] for each in some]), source)
