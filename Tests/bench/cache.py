"""Corpora, exact results and peers' indexes that one run builds and later runs reuse."""

import hashlib
import json
import pathlib
import shutil

from runner import progress


class Entry:
    """A directory under `output`/cache, named by everything that determines its contents.

    `facts` holds figures such as the build time. The entry is complete once they are saved; what
    an interrupted build left is deleted.
    """

    def __init__(self, output: pathlib.Path, name: str, *parameters: object):
        self.key = f"{name}-{hashlib.sha256(repr(parameters).encode()).hexdigest()[:12]}"
        self.directory = output.absolute() / "cache" / self.key
        self._path = self.directory / "facts.json"
        self.is_complete = self._path.exists()
        self.facts: dict = json.loads(self._path.read_text()) if self.is_complete else {}
        if not self.is_complete:
            progress(f"  building {self.key} ...")
            shutil.rmtree(self.directory, ignore_errors=True)
            self.directory.mkdir(parents=True)

    def save(self, **facts: object) -> None:
        self.facts.update(facts)
        draft = self._path.with_suffix(".new")
        draft.write_text(json.dumps(self.facts))
        draft.replace(self._path)
        self.is_complete = True
