"""The stages of `make test` and `make test-all`, and the decision of which to start."""
import os
from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from pathlib import Path

CORES = len(os.sched_getaffinity(0))
#: One more than there are cores, because most tests also wait for nodes and disks.
SLOTS = min(CORES + 1, 8)
ROOT = Path(__file__).resolve().parents[2]
SWIFT_TESTS = ".build/release/nexadbPackageTests.xctest"
#: These examine the release build itself, or run programs that only it has.
RELEASE_ONLY = {"freed-arrays", "packages", "round-trips"}
NEED_SWIFT_CLIENT = {"client-swift", "round-trips"}


@dataclass(frozen=True)
class Stage:
    name: str
    command: tuple[str, ...]
    #: Stages that must have passed.
    needs: tuple[str, ...] = ("build",)
    #: Its group in setup.sh.
    setup: str = "test"
    #: Without one of these programs the stage is skipped.
    programs: tuple[str, ...] = ()
    #: How many of the SLOTS it takes while it runs.
    slots: int = 1
    #: False for a build, which passes by its exit status and reports no tests.
    has_tests: bool = True
    #: The Swift test targets that it runs, if not all; the checked build leaves out the others.
    targets: tuple[str, ...] = ()


def swift(*arguments: str) -> tuple[str, ...]:
    """Not through `swift test`, which would lock .build against other builds."""
    scale = os.environ.get("NEXA_TEST_SCALE", "small")
    return ("env", f"NEXA_TEST_SCALE={scale}", SWIFT_TESTS,
            "--testing-library", "swift-testing", "--no-parallel", *arguments)


def checked(stage: Stage) -> Stage:
    """The same stage against the checked build, or against NEXADB_BIN if that is set."""
    if "build" not in stage.needs or stage.name in RELEASE_ONLY:
        return stage
    node = os.path.abspath(os.environ.get("NEXADB_BIN") or ROOT / ".build/debug/nexadb")
    slow = ("NEXA_TURN_MILLISECONDS=10000", "NEXA_RESPONSE_SECONDS=150")
    command = (word.replace("release", "debug") if word == SWIFT_TESTS else word for word in stage.command)
    return replace(stage, command=("env", f"NEXADB_BIN={node}", *slow, *command),
                   needs=tuple("checked-build" if name == "build" else name for name in stage.needs))


def client(name: str, *programs: str) -> list[Stage]:
    script, build = f"clients/{name}/test.sh", f"client-{name}-build"
    return [Stage(build, (script, "build"), (), "clients", programs),
            Stage(f"client-{name}", (script,), ("build", build), "clients", programs)]


SERVER_TESTS = r"^NexaServerTests\."
CLIENT_TESTS = r"^NexaClientTests\."
SIMULATIONS = r"^(Crash|Simulation)Tests\."
#: These spend minutes on generating vectors and searching them by brute force.
VECTOR_SUITES = r"\.(Code|VectorCache|VectorIndexModel|VectorIndexSearch)Tests/"
#: These repeat an operation with a crash at each of its calls: two minutes unless optimized.
CRASH_SWEEPS = r"\.(Snapshot|Truncation)Tests/(aCrashAtAnyCall|aCopyThatIsReady)"
BUILD_NODE = ("Tests/scripts/release.sh", "build", "--product", "nexadb")
BUILD_TESTS = ("Tests/scripts/release.sh", "build", "--build-tests")
#: Their commands depend on the other stages: see `with_builds`.
BUILD = Stage("build", BUILD_NODE, (), "build", slots=SLOTS - 1, has_tests=False)
CHECKED_BUILD = Stage("checked-build", ("Tests/scripts/checked.sh",), (), "build", slots=SLOTS - 1, has_tests=False)

# Stages start in this order as slots become free, so long ones come first.

#: `make test`: these need only Swift, the C libraries and Python.
CORE = [
    BUILD,
    Stage("swift-server", swift("--filter", SERVER_TESTS)),
    Stage("end-to-end-core", ("Tests/e2e/run.sh", "--core")),
    Stage("swift", swift("--skip", "|".join((SERVER_TESTS, CLIENT_TESTS, SIMULATIONS, VECTOR_SUITES)))),
    Stage("client-python", ("clients/python/test.sh",)),
    Stage("simulations", swift("--filter", SIMULATIONS)),
    Stage("released-data", ("Tests/Released/check.sh", "data")),
]

#: What `make test-all` adds.
REST = [
    Stage("end-to-end", ("Tests/e2e/run.sh", "--shared", "--junit-xml=.build/test-logs/end-to-end.xml"), setup="e2e", slots=SLOTS - 1),
    *client("rust", "cargo"),
    Stage("fuzz-smoke", ("Tests/Fuzz/run.sh", os.environ.get("FUZZ_SECONDS", "2")), (), "build"),
    *client("java", "javac"),
    *client("go", "go"),
    Stage("lint", ("Tests/scripts/lint.sh",), (), "lint", ("tsc",)),
    # After the others that need no build: it waits for SwiftPM's lock while the release build runs.
    CHECKED_BUILD,
    checked(Stage("checked-swift", swift("--skip", f"{VECTOR_SUITES}|{CRASH_SWEEPS}"),
                  targets=("NexaStorageTests", "NexaReplicationTests", "NexaDocumentsTests", "NexaServerTests"))),
    Stage("spark", ("clients/python/test-spark.sh",), setup="spark", programs=("java",)),
    Stage("migrate", ("clients/python/test-migrate.sh",), setup="python_client", programs=("micromamba",), slots=2),
    Stage("odms", ("clients/python/test-odms.sh",), setup="odms"),
    Stage("langchain", ("clients/python/test-langchain.sh",), setup="langchain"),
    Stage("console", ("Tests/console/run.sh",), setup="console", programs=("chromium",)),
    Stage("released-manual", ("Tests/Released/check.sh", "manual"), setup="released_manual",
          programs=("npm", "go", "javac", "cargo", "curl"), slots=2),
    Stage("released-removals", ("Tests/Released/check.sh", "removals"), setup="released_manual", programs=("npm",)),
    Stage("round-trips", ("Tests/roundtrip/run.sh",),
          ("build", "client-go-build", "client-java-build", "client-rust-build"), "round_trips", ("node", "chromium")),
    Stage("client-javascript", ("clients/javascript/test.sh",), setup="javascript",
          programs=("npm", "tsc")),
    Stage("packages", ("Tests/packages/quick.sh",), setup="debian", programs=("dh", "lintian")),
    Stage("freed-arrays", ("Tests/scripts/freed_arrays.py", ".build/release/nexadb"),
          programs=("x86_64-linux-gnu-objdump",)),
    Stage("swift-vectors", swift("--filter", VECTOR_SUITES)),
    Stage("client-swift", swift("--filter", CLIENT_TESTS, "--skip", "RoundTripDriver")),
    Stage("exclusive", ("Tests/e2e/run.sh", "--exclusive", "--junit-xml=.build/test-logs/exclusive.xml"), setup="e2e", slots=SLOTS),
]

ALL = {stage.name: stage for stage in CORE + REST}


def with_needs(stages: Iterable[Stage]) -> list[Stage]:
    """Returns the stages, each after those that it needs."""
    found: dict[str, Stage] = {}
    for stage in stages:
        for needed in with_needs(ALL[name] for name in stage.needs):
            found.setdefault(needed.name, needed)
        found[stage.name] = stage
    return list(found.values())


def build_command(plan: Collection[Stage], has_node: bool) -> tuple[str, ...]:
    """The cheapest release build that serves these stages."""
    names = {stage.name for stage in plan}
    has_swift_tests = any(SWIFT_TESTS in stage.command for stage in plan)
    if names & NEED_SWIFT_CLIENT and (has_swift_tests or "round-trips" in names):
        return ("env", "NEXA_BENCHMARKS=1", *BUILD_TESTS)
    if has_swift_tests:
        return ("env", "NEXA_WITHOUT_CLIENT=1", *BUILD_TESTS)
    return ("true",) if has_node else BUILD_NODE


def checked_build_command(plan: Collection[Stage], has_node: bool) -> tuple[str, ...]:
    """The same for the checked build."""
    swift_stages = [stage for stage in plan if any(".xctest" in word for word in stage.command)]
    if not swift_stages:
        return ("true",) if has_node else (*CHECKED_BUILD.command, "--product", "nexadb")
    needs_node = any(stage not in swift_stages or stage.name == "client-swift" for stage in plan)
    targets = ",".join(sorted({target for stage in swift_stages for target in stage.targets}))
    only = [f"NEXA_TEST_TARGETS={targets}"] if all(stage.targets for stage in swift_stages) else []
    return ("env", *only, *CHECKED_BUILD.command, *(["--build-tests"] if needs_node else ["--product", "nexadbPackageTests"]))


def with_builds(stages: Iterable[Stage], has_node: bool) -> list[Stage]:
    """Adds what the stages need, with the cheapest builds."""
    plan = with_needs(stages)
    commands = {BUILD.name: build_command, CHECKED_BUILD.name: checked_build_command}
    return [replace(stage, command=commands[stage.name]([each for each in plan if stage.name in each.needs], has_node))
            if stage.name in commands else stage for stage in plan]


def next_stage(pending: Iterable[Stage], passed: Collection[str], free_slots: int) -> Stage | None:
    """The first stage whose needs have passed, unless it has to wait for slots. No later stage
    overtakes it then, so a stage that takes many slots is not left to run last and alone."""
    ready = next((stage for stage in pending if all(name in passed for name in stage.needs)), None)
    return ready if ready and ready.slots <= free_slots else None
