"""The documents and queries of `text_search.py`."""

import collections
import hashlib
import itertools
import pathlib
import random
import re
import sys
from typing import NamedTuple

import cache
import debian_texts

SEED = 20261227
LIMIT, CATEGORIES = 10, 10
WORDS_MIN, CHARACTERS_MAX = 5, 4000
#: The classes of queries, with their least and greatest number of words.
CLASSES = {"one word": (1, 1), "any word": (2, 5), "all words": (2, 4), "phrase": (2, 3), "any word, filter 10 %": (2, 5)}
#: The Snowball project's English stop words, as the node and PostgreSQL have them.
STOP_WORDS = frozenset("""
    i me my myself we our ours ourselves you your yours yourself yourselves he him his himself she
    her hers herself it its itself they them their theirs themselves what which who whom this that
    these those am is are was were be been being have has had having do does did doing a an the and
    but if or because as until while of at by for with about against between into through during
    before after above below to from up down in out on off over under again further then once here
    there when where why how all any both each few more most other some such no nor not only own
    same so than too very s t can will just don should now
""".split())
#: Queries avoid these, and the words that only MongoDB drops.
AVOIDED = STOP_WORDS | {"cannot", "could", "ought", "would"}


class Query(NamedTuple):
    words: list[str]
    #: "any", "all" or "phrase".
    match: str
    category: int | None

    @property
    def text(self) -> str:
        return f'"{" ".join(self.words)}"' if self.match == "phrase" else " ".join(self.words)


class Corpus(NamedTuple):
    #: Identifies the documents in the cache.
    key: str
    #: A document's id is its position here, and its category that position modulo CATEGORIES.
    bodies: list[str]


def _collect(entry: cache.Entry, output: pathlib.Path, packages: list[str]) -> None:
    """Stores the paragraphs that are prose, shuffled. Two that differ only in case, digits or
    punctuation count as one."""
    distinct: dict[str, tuple[str, str]] = {}
    for package in packages:
        for text in debian_texts.paragraphs(package, output):
            words = re.findall(r"[a-z]+", text.lower())
            letters = "".join(words)
            if len(words) >= WORDS_MIN and len(text) <= CHARACTERS_MAX and len(letters) >= 0.6 * len(text) and text.isprintable():
                distinct.setdefault(letters, (package, text))
    found = list(distinct.values())
    random.Random(SEED).shuffle(found)
    with open(entry.directory / "paragraphs", "w", encoding="utf-8") as file:
        file.writelines(text + "\n" for _, text in found)
    entry.save(packages=collections.Counter(package for package, _ in found))


def corpus(count: int, output: pathlib.Path, packages: list[str]) -> Corpus:
    """A random sample of the packages' paragraphs. A smaller sample is a prefix of a larger one."""
    entry = cache.Entry(output, "paragraphs", packages, SEED, WORDS_MIN, CHARACTERS_MAX)
    if not entry.is_complete:
        _collect(entry, output, packages)
    with open(entry.directory / "paragraphs", encoding="utf-8") as file:
        bodies = [line[:-1] for line in itertools.islice(file, count)]
    if len(bodies) < count:
        sys.exit(f"the corpus has only {len(bodies):,} documents")
    return Corpus(hashlib.sha256("\n".join(bodies).encode()).hexdigest(), bodies)


def queries(bodies: list[str], name: str, count: int) -> list[Query]:
    """Distinct queries of a class. Each takes its words from one random document, so it has a
    match, and frequent words are frequent in queries too."""
    rng = random.Random(f"{SEED} {name}")
    match = {"all words": "all", "phrase": "phrase"}.get(name, "any")
    found: dict[str, Query] = {}
    while len(found) < count:
        length = rng.randint(*CLASSES[name])
        number = rng.randrange(len(bodies))
        # Only words between spaces, on whose boundaries all tokenisers agree.
        tokens = [each if re.fullmatch(r"[a-z]{3,20}", each) and each not in AVOIDED else "" for each in bodies[number].lower().split()]
        if match == "phrase":
            runs = [tokens[at:at + length] for at in range(len(tokens) - length + 1) if all(tokens[at:at + length])]
            words = rng.choice(runs) if runs else []
        else:
            usable = [each for each in dict.fromkeys(tokens) if each]
            words = rng.sample(usable, length) if len(usable) >= length else []
        if words:
            query = Query(words, match, number % CATEGORIES if "filter" in name else None)
            found.setdefault(query.text, query)
    return list(found.values())
