"""Retrieves paragraphs of text files by hybrid search, with a small local embedding model.

pip install sentence-transformers
python search_text.py ../../../../docs/operating/*.md \\
    --ask "my disk died, how do I get the data back?"

The first run downloads the model, 90 MB. Without files it searches those of the previous run.
"""

import argparse
import re
from collections.abc import Iterator
from pathlib import Path

from sentence_transformers import SentenceTransformer

from nexadb import NexaClient, Ranking, Vector


def paragraphs(file: Path) -> Iterator[dict[str, str]]:
    """The paragraphs of more than a few words, each with the Markdown heading above it."""
    heading = ""
    for number, text in enumerate(re.split(r"\n\s*\n", file.read_text(encoding="utf-8"))):
        if text.startswith("#"):
            heading = text.lstrip("# ")
        elif len(text.split()) > 8:
            yield {"_id": f"{file}:{number}", "file": file.name, "heading": heading, "text": " ".join(text.split())}


def rank(ranking: Ranking | None) -> str:
    return "-" if ranking is None else str(ranking.rank)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("files", nargs="*", type=Path)
    parser.add_argument("--ask", required=True)
    parser.add_argument("--model", default="sentence-transformers/all-MiniLM-L6-v2")
    parser.add_argument("--node", default="nexadb://localhost")
    arguments = parser.parse_args()

    model = SentenceTransformer(arguments.model)
    question = Vector(model.encode(arguments.ask))
    with NexaClient(arguments.node) as db:
        texts = db.collection("example_texts")
        if arguments.files:
            documents = [each for file in dict.fromkeys(arguments.files) for each in paragraphs(file)]
            vectors = model.encode([f"{each['heading']}. {each['text']}" for each in documents])
            texts.delete_many({})
            with texts.bulk_writer() as writer:
                for document, vector in zip(documents, vectors, strict=True):
                    writer.put(document["_id"], {**document, "embedding": Vector(vector)})
            texts.create_index(["heading", "text"], text={"weights": {"heading": 2}})
            texts.create_index("embedding", vector={"metric": "cosine", "dimensions": len(question)})
        for hit in texts.hybrid_search(arguments.ask, question, 3, field="embedding", projection={"embedding": 0}):
            found = hit.document
            print(f"{found['file']}, {found['heading']} (text rank {rank(hit.text)}, vector rank {rank(hit.vector)})")
            print(f"    {found['text'][:90]}")


if __name__ == "__main__":
    main()
