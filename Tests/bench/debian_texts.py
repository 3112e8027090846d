"""English texts from Debian's packages, which are downloaded and read but not installed.

Each package names its authors and licence in /usr/share/doc/PACKAGE/copyright. WordNet 3.0 is
copyright 2006 by Princeton University. No text is stored in this repository.
"""

import gzip
import html
import pathlib
import re
import subprocess
import sys
import tarfile
from collections.abc import Callable, Iterator


def files(package: str, pattern: str, output: pathlib.Path) -> Iterator[str]:
    """The contents of the package's files whose paths match, in the order of its archive."""
    directory = output / "debian"
    directory.mkdir(parents=True, exist_ok=True)
    if not any(directory.glob(f"{package}_*.deb")):
        ran = subprocess.run(["apt-get", "download", "-q", package], cwd=directory, capture_output=True, text=True)
        if ran.returncode != 0:
            sys.exit(f"cannot download Debian 12's {package}; try apt-get update\n{ran.stderr}")
    command = ["dpkg-deb", "--fsys-tarfile", str(max(directory.glob(f"{package}_*.deb")))]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process, tarfile.open(fileobj=process.stdout, mode="r|", bufsize=1 << 16) as archive:
        for member in archive:
            if member.isfile() and re.search(pattern, member.name):
                data = archive.extractfile(member).read()
                yield (gzip.decompress(data) if member.name.endswith((".gz", ".dz")) else data).decode(errors="replace")


def glosses(text: str) -> list[str]:
    """The definitions, with their examples, in one of WordNet's data files."""
    return [line.split("| ", 1)[1] for line in text.splitlines() if not line.startswith(" ")]


def definitions(output: pathlib.Path) -> list[str]:
    """WordNet's 116,697 distinct definitions, without their examples."""
    texts = files("wordnet-base", SOURCES["wordnet-base"][0], output)
    return list(dict.fromkeys(gloss.split('; "')[0].strip() for text in texts for gloss in glosses(text)))


def plain_paragraphs(text: str) -> list[str]:
    return re.split(r"\n\s*\n", text)


def dictionary_paragraphs(text: str) -> list[str]:
    """Without pronunciations, source tags such as [1913 Webster], and the braces of references."""
    return plain_paragraphs(re.sub(r"\\[^\\\n]*\\|\[[^\[\]]*\]|[{}]", "", text))


def pod_paragraphs(text: str) -> list[str]:
    """Without commands, code blocks and formatting codes."""
    return [re.sub(r"\b[A-Z]<([^<>]*)>", r"\1", each) for each in plain_paragraphs(text) if each[:1].isalpha()]


def html_paragraphs(text: str) -> list[str]:
    found = re.findall(r'<(?:p(?: [^>]*)?|div class="block")>([^<]*(?:<(?!/?(?:p|div|pre)\b)[^<]*)*)', text)
    return [html.unescape(re.sub(r"<[^>]*>", "", each)) for each in dict.fromkeys(found)]


def json_paragraphs(text: str) -> list[str]:
    """The HTML paragraphs within JSON strings."""
    return [re.sub(r"\\(.)", lambda match: " " if match[1] == "n" else match[1], each) for each in html_paragraphs(text)]


HTML = (r"\.html$", html_paragraphs)
#: For each package, the paths of its texts and the function that splits them into paragraphs.
SOURCES: dict[str, tuple[str, Callable[[str], list[str]]]] = {
    "wordnet-base": (r"/wordnet/data\.(adj|adv|noun|verb)$", glosses),
    "dict-gcide": (r"\.dict\.dz$", dictionary_paragraphs),
    "dict-foldoc": (r"\.dict\.dz$", dictionary_paragraphs),
    "linux-doc-6.1": (r"/html/(?!translations/).*\.html$", html_paragraphs),
    "perl-doc": (r"\.pod$", pod_paragraphs),
    "python3-botocore": (r"/service-2\.json$", json_paragraphs),
    "python3.11-doc": HTML,
    "python-django-doc": HTML,
    "python-scipy-doc": HTML,
    "postgresql-doc-15": HTML,
    "openjdk-17-doc": HTML,
    "erlang-doc": HTML,
    "libboost1.74-doc": HTML,
    "qtbase5-doc-html": HTML,
    "racket-doc": HTML,
    "sagemath-doc": (r"/html/en/.*\.html$", html_paragraphs),
    "libreoffice-help-en-us": HTML,
}


def paragraphs(package: str, output: pathlib.Path) -> Iterator[str]:
    """The package's paragraphs, each as one line."""
    pattern, split = SOURCES[package]
    for text in files(package, pattern, output):
        yield from (" ".join(each.split()) for each in split(text))
