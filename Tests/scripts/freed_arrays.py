#!/usr/bin/env python3
"""freed_arrays.py FILE...: finds x86-64 code that fills a new array after it has freed it.

If nothing reads the result of `Array(collection)`, dead code elimination in Swift 6.3 can release
the storage before the elements are copied into it. Inlining makes such results, as in `pair().0`.
No compiler flag avoids this, and a sanitized build inlines differently, so the release binary
itself is checked: each allocation is followed along all branches until it may have a second owner.
"""
import re
import subprocess
import sys
from collections.abc import Iterator

ALLOCATION = re.compile(r"call .*<(swift_allocObject|\$ss22_ContiguousArrayBufferV19_uninitializedCount)")
#: Among allocations, only those of arrays ask for their capacity.
ARRAY = re.compile("<malloc_usable_size|19_uninitializedCount")
RELEASE = re.compile(r"<swift_(release|bridgeObjectRelease)[@>]")
ARGUMENTS = {"rdi", "rsi", "rdx", "rcx", "r8", "r9"}
STACK_SLOT = re.compile(r"\[r[bs]p([+-]0x\w+)?\]")
DISTANCE_MAX = 80


def location(operand: str) -> str:
    """Returns the whole register, or the memory reference without its size."""
    return re.sub(r"^e(..)$|^r(\d+)[bwd]$", r"r\1\2", operand.rpartition("PTR ")[2])


def is_used_after_free(code: tuple[str, ...], positions: dict[str, int], start: int) -> bool:
    """`held` are the registers and stack slots that point into the object."""
    paths, seen = [(start, {"rax"}, False, 0)], set()
    while paths:
        position, held, is_freed, distance = paths.pop()
        if not held or distance > DISTANCE_MAX or position >= len(code) or (position, is_freed) in seen:
            continue
        seen.add((position, is_freed))
        operation, _, rest = code[position].partition(" ")
        target, _, source = map(location, rest.partition("#")[0].strip().partition(","))
        is_base = any(base in held for base in re.findall(r"\[(\w+)", rest))
        following = [position + 1]
        if operation in ("ret", "ud2") or "<__stack_chk_fail" in rest:
            continue
        if operation == "call":
            if is_freed and "rdi" in held:
                return True
            if "rdi" in held and RELEASE.search(rest):
                is_freed = True
            elif held & (ARGUMENTS | {"r13"}) and "<malloc_usable_size" not in rest:
                continue
            held = held - ARGUMENTS - {"rax", "r10", "r11"}
        elif operation.startswith("j"):
            following = following[:operation != "jmp"] + [positions.get(rest.split()[0], len(code))]
        elif is_freed and is_base and operation != "lea" and "nop" not in code[position]:
            return True
        elif operation == "lea" and is_base or operation == "mov" and source in held:
            if "[" in target and not STACK_SLOT.fullmatch(target):
                continue
            held = held | {target}
        elif operation not in ("add", "cmp", "test", "push"):
            held = held - {target}
        paths += [(each, held, is_freed, distance + 1) for each in following]
    return False


def findings(files: list[str]) -> Iterator[str]:
    listing = subprocess.check_output(["x86_64-linux-gnu-objdump", "-d", "-Mintel", "--no-show-raw-insn", *files], text=True)
    for function in listing.split("\n\n"):
        if ARRAY.search(function):
            title, *lines = function.splitlines()
            addresses, _, code = zip(*(line.strip().partition(":\t") for line in lines), strict=True)
            positions = {address: position for position, address in enumerate(addresses)}
            for position, text in enumerate(code):
                is_array = ALLOCATION.match(text) and any(map(ARRAY.search, code[position:position + 16]))
                if is_array and is_used_after_free(code, positions, position + 1):
                    yield f"{addresses[position]} in {title.split()[1][1:-2]}"


if __name__ == "__main__":
    found = list(findings(sys.argv[1:]))
    for each in found:
        print(f"FAIL the allocation at {each} is used after its release")
    print(f"{int(not found)} passed, {len(found)} failed")
    sys.exit(bool(found))
