"""The complete programs in the READMEs of the compiled clients, with the checkout's clients."""
import re
import tempfile
from collections.abc import Callable
from pathlib import Path

from node import Node

from . import ROOT, Build, Results
from .examples import execute, failure

#: The Rust tour is a function.
RUST_MAIN = """
#[tokio::main]
async fn main() -> nexadb::Result<()> {
    tour(&nexadb::Client::connect("nexadb://localhost:6970/tour").await?).await
}
"""


def blocks(tree: Path, client: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", (tree / f"clients/{client}/README.md").read_text(), re.MULTILINE | re.DOTALL)


def run_program(build: Build, name: str, source: str, output: str | None = None) -> str | None:
    with tempfile.TemporaryDirectory() as folder, Node(build.binary, Path(folder, "data")) as node:
        address = f"127.0.0.1:{node.port}"
        Path(folder, name).write_text(source.replace("localhost:6970", address))
        ran = execute([ROOT / "Tests/Released/run_program.sh", Path(folder, name), f"nexadb://{address}/tour"], ROOT, build)
    return failure(ran) or (None if output in (None, ran.stdout) else f"printed\n{ran.stdout}instead of\n{output}")


def find_swift(tree: Path) -> str | None:
    """Compiling the Swift client takes minutes. So the tour must stand word for word in that
    client's tests, and the stage `client-swift` runs it."""
    tour = next(block for block in blocks(tree, "swift", "swift") if "func tour" in block)
    is_kept = any(tour in path.read_text() for path in (ROOT / "Tests/NexaClientTests").rglob("*.swift"))
    return None if is_kept else "no file of Tests/NexaClientTests contains the tour"


def run(tree: Path, build: Build, cases: list[str]) -> Results:
    def printing(client: str, name: str) -> str | None:
        return run_program(build, name, blocks(tree, client, client)[0], blocks(tree, client, "text")[0])

    first, tour = blocks(tree, "rust", "rust")
    tours: dict[str, Callable[[], str | None]] = {
        "go": lambda: printing("go", "main.go"),
        "java": lambda: printing("java", "Tour.java"),
        "rust example": lambda: run_program(build, "main.rs", first),
        "rust": lambda: run_program(build, "main.rs", tour + RUST_MAIN),
        "swift": lambda: find_swift(tree),
    }
    return {name: check() for name, check in tours.items() if not cases or name in cases}
