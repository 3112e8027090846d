"""The console in Chromium, as a printer and a reader of text and of its own files."""
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from browser_rig import Console as Tab
from cells import WRITE, Cell
from samples import Sample
from store import Store
from texts import Messages, Text, check_writes, objects

SHOW = """async (_, texts) => {
    const { parse } = await import("./core/json.js"), { documentText } = await import("./core/notation.js");
    return texts.map((text) => documentText(parse(text), "  "));
}"""


class Console:
    def __init__(self, tab: Tab, store: Store) -> None:
        source = (Path(__file__).parent / "drivers/console.js").read_text()
        self.store = store
        self.driver = tab.open().page.evaluate_handle(source, store.database)

    def call(self, function: str, *arguments: Any) -> Any:
        return self.driver.evaluate("(driver, [name, values]) => driver[name](...values)", [function, list(arguments)])

    def print(self) -> str:
        """The documents as the editor shows them."""
        return "\n".join(self.driver.evaluate(SHOW, [text for text, _ in objects(self.call("show"))]))

    def count(self, conditions: dict[str, str]) -> tuple[dict[str, int], Messages]:
        results = self.call("count", "stored", conditions)
        return {name: each for name, each in results.items() if isinstance(each, int)}, {name: str(each) for name, each in results.items()}

    def insert(self, collection: str, texts: Sequence[Text]) -> Messages:
        return self.call("insert", collection, {each.sample.name: each.document for each in texts})

    def upsert(self, collection: str, texts: Sequence[Text]) -> Messages:
        return self.call("save", collection, {each.sample.name: [each.key, each.document] for each in texts})

    def import_texts(self, source: str, texts: Sequence[Text]) -> list[Cell]:
        lines = {each.sample.name: each.document for each in texts}
        return check_writes(self.store, "console import", WRITE, [each.sample for each in texts],
                            lambda collection, some: self.call("importText", collection, "\n".join(lines[each.name] for each in some)), source)

    def reimport(self, interface: str, file_format: str, samples: Sequence[Sample]) -> list[Cell]:
        """Exports the samples and imports the file."""
        return check_writes(self.store, interface, WRITE, samples,
                            lambda collection, some: self.call("copy", collection, file_format, [each.name for each in some]))
