"""The public names of the Go, Java and Rust clients. Their frozen programs check the signatures."""
import re
import subprocess
from pathlib import Path


def go_names(checkout: Path) -> list[str]:
    """Exported functions, types, constants and variables; methods and fields with their type."""
    found = set()
    for path in (checkout / "clients/go").glob("*.go"):
        if path.name.endswith("_test.go"):
            continue
        source = re.sub(r"//.*", "", path.read_text())
        found |= {*re.findall(r"^(?:func|type|const|var) ([A-Z]\w*)", source, re.MULTILINE)}
        found |= {*map(".".join, re.findall(r"^func \(\w* ?\*?([A-Z]\w*).*?\) ([A-Z]\w*)\(", source, re.MULTILINE))}
        blocks = r"^(?:const \(|var \(|type ([A-Z]\w*).* (?:struct|interface) \{)$(?s:(.*?))^[)}]"
        for owner, body in re.findall(blocks, source, re.MULTILINE):
            for names in re.findall(r"^\t([A-Z]\w*(?:, [A-Z]\w*)*)", body, re.MULTILINE):
                found |= {f"{owner}.{name}".lstrip(".") for name in names.split(", ")}
    return sorted(found)


def java_members(installed: Path) -> dict[str, list[str]]:
    """The members of public classes with their parameter types, without package names."""
    listed = subprocess.run(["javap", "-public", *sorted((installed / "java").rglob("*.class"))],
                            capture_output=True, text=True, check=True).stdout
    classes = re.findall(r"^public .*?(?:class|interface) io\.nexadb\.([\w.$]+).*\{\n((?:  .*\n)*)\}",
                         listed, re.MULTILINE)
    return {name: sorted({*re.findall(r"\w+\(.*\)|\w+(?=;)", re.sub(r"\b(?:[a-z]\w*\.)+(?=[A-Z])", "", body))})
            for name, body in classes}


def rust_names(checkout: Path) -> list[str]:
    """Exported types with their public methods, fields and variants, and the builders' setters."""
    folder = checkout / "clients/rust/src"
    sources = {path: re.sub(r"//.*", "", path.read_text()) for path in folder.rglob("*.rs")}
    exported = {name for use in re.findall(r"^pub use [\w:]*::(\w+|\{.*?\});", sources[folder / "lib.rs"], re.MULTILINE | re.DOTALL)
                for name in re.findall(r"\w+", use)}
    exported |= {*re.findall(r"^pub (?:struct|enum|type) (\w+)", sources[folder / "model.rs"], re.MULTILINE)}
    found = set(exported)
    for source in sources.values():
        items = r"^(impl|pub struct|pub enum)(?:<.*?>)? (\w+)(?!.* for ).*\{$(?s:(.*?))^\}"
        for kind, owner, body in re.findall(items, source, re.MULTILINE):
            member = r"^    ([A-Z]\w*)" if kind == "pub enum" else r"^    pub (?:async |const |fn )*(\w+)"
            if owner in exported:
                found |= {f"{owner}::{name}" for name in re.findall(member, body, re.MULTILINE)}
    for owner, body in re.findall(r"^    (\w+), \w+;$(.*?)^\}", sources[folder / "request.rs"], re.MULTILINE | re.DOTALL):
        found |= {f"request::{owner}", *(f"request::{owner}::{name}" for name in re.findall(r"^    (\S+?)\(", body, re.MULTILINE))}
    return sorted(found)
