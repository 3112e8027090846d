"""The Swift client's declarations, reduced to what a caller depends on.

A function is named by its required parameters, its effects and its result, and lists its optional
parameters, so that more may be added. A type lists its conformances, a property its mutability.
"""
import re
from pathlib import Path

from surface.clients import swift_declarations

DECLARATION = re.compile(r"(?:([\w.]+): )?(.*?)\b(func|init|subscript|var|let|case|typealias"
                         r"|struct|class|enum|actor|protocol)\b ?(.*)")


def split(text: str) -> tuple[list[str], str]:
    """The comma-separated items before the first unmatched `)`, and the text after it."""
    items, depth, start = [], 0, 0
    for bracket in re.finditer(r"->|[][(),]|(?<=\w)<|>", text + ")"):
        depth += (bracket[0] in "([<") - (bracket[0] in ")]>")
        if depth < 0 or (depth == 0 and bracket[0] == ","):
            items.append(text[start:bracket.start()].strip())
            start = bracket.end()
        if depth < 0:
            break
    return [item for item in items if item], text[start:]


def signatures(checkout: Path) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    hidden = {name for path in checkout.glob("Sources/Client/**/*.swift") for name in
              re.findall(r"^(?:package |private )?protocol (\w+)", path.read_text(), re.MULTILINE)}
    for declaration in swift_declarations(checkout):
        owner, modifiers, kind, rest = DECLARATION.fullmatch(declaration).groups("")
        prefix = ("static " if "static" in modifiers else "") + (f"{owner}." if owner else "")
        if kind in ("func", "init", "subscript"):
            name, _, rest = (rest if kind == "func" else kind + rest).partition("(")
            parameters, effects = split(rest)
            # A parameter's second name is internal.
            parameters = [re.sub(r"^(\w+) \w+:", r"\1:", one).partition(" = ") for one in parameters]
            required = ", ".join(one for one, _, default in parameters if not default)
            optional = [one for one, _, default in parameters if default]
            found.setdefault(f"{prefix}{name}({required}){effects}", []).extend(optional)
        elif kind in ("var", "let"):
            # Declarations lack their bodies, so a read-only computed property counts as mutable.
            is_mutable = kind == "var" and "(set)" not in modifiers
            found[prefix + rest.partition(" = ")[0]] = ["var"] if is_mutable else []
        elif kind == "case":
            found |= {prefix + case: [] for case in split(rest)[0]}
        else:
            name, conformances = re.fullmatch(r"(\w+(?:<.*?>)?):?(.*)", rest).groups()
            found[prefix + name] = [one for one in split(conformances.replace("@unchecked ", ""))[0]
                                    if one not in hidden]
    return found
