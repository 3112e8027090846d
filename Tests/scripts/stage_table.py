"""The stages of `make test` and `make test-all`, and the decision of which to start."""
import os
from collections.abc import Collection, Iterable
from dataclasses import dataclass

CORES = len(os.sched_getaffinity(0))
#: One more than there are cores, because most tests also wait for nodes and disks.
SLOTS = min(CORES + 1, 8)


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


def swift(*arguments: str) -> tuple[str, ...]:
    """Not through `swift test`, which would lock .build against other builds."""
    scale = os.environ.get("NEXA_TEST_SCALE", "small")
    return ("env", f"NEXA_TEST_SCALE={scale}", ".build/release/nexadbPackageTests.xctest",
            "--testing-library", "swift-testing", "--no-parallel", *arguments)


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
#: Its command depends on the other stages: see `build_command`.
BUILD = Stage("build", BUILD_NODE, (), "build", slots=SLOTS - 1, has_tests=False)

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
    Stage("end-to-end", ("Tests/e2e/run.sh", "--shared"), setup="e2e", slots=SLOTS - 1),
    *client("rust", "cargo"),
    Stage("fuzz-smoke", ("Tests/Fuzz/run.sh", os.environ.get("FUZZ_SECONDS", "2")), (), "build"),
    *client("java", "javac"),
    *client("go", "go"),
    Stage("lint", ("Tests/scripts/lint.sh",), (), "lint", ("tsc",)),
    # After the others that need no build: it waits for SwiftPM's lock while the release build runs.
    Stage("swift-debug", ("Tests/scripts/debug.sh", "--skip", f"{VECTOR_SUITES}|{CRASH_SWEEPS}"), (), "build"),
    Stage("spark", ("clients/python/test-spark.sh",), setup="spark", programs=("java",)),
    Stage("console", ("Tests/console/run.sh",), setup="browser", programs=("chromium",)),
    Stage("released-programs", ("Tests/Released/check.sh", "programs"),
          ("build", "client-go-build", "client-java-build", "client-rust-build"), "released_programs", ("npm",)),
    Stage("round-trips", ("Tests/roundtrip/run.sh",),
          ("build", "client-go-build", "client-java-build", "client-rust-build"), "round_trips", ("node", "chromium")),
    Stage("client-javascript", ("clients/javascript/test.sh",), setup="javascript",
          programs=("npm", "tsc")),
    Stage("packages", ("Tests/packages/quick.sh",), setup="debian", programs=("dh", "lintian")),
    Stage("freed-arrays", ("Tests/scripts/freed_arrays.py", ".build/release/nexadb"),
          programs=("x86_64-linux-gnu-objdump",)),
    Stage("swift-vectors", swift("--filter", VECTOR_SUITES)),
    Stage("client-swift", swift("--filter", CLIENT_TESTS, "--skip", "RoundTripDriver")),
    Stage("exclusive", ("Tests/e2e/run.sh", "--exclusive"), setup="e2e", slots=SLOTS),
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
    """The cheapest build that serves these stages."""
    names = {stage.name for stage in plan}
    has_swift_tests = any(".xctest" in word for stage in plan for word in stage.command)
    if names & {"client-swift", "round-trips"} or (has_swift_tests and "released-programs" in names):
        return ("env", "NEXA_BENCHMARKS=1", "NEXA_RELEASED_PROGRAMS=1", *BUILD_TESTS)
    if "released-programs" in names:
        return ("env", "NEXA_RELEASED_PROGRAMS=1", "Tests/scripts/release.sh", "build")
    if has_swift_tests:
        return ("env", "NEXA_WITHOUT_CLIENT=1", *BUILD_TESTS)
    return ("true",) if has_node else BUILD_NODE


def next_stage(pending: Iterable[Stage], passed: Collection[str], free_slots: int) -> Stage | None:
    """The first stage whose needs have passed, unless it has to wait for slots. No later stage
    overtakes it then, so a stage that takes many slots is not left to run last and alone."""
    ready = next((stage for stage in pending if all(name in passed for name in stage.needs)), None)
    return ready if ready and ready.slots <= free_slots else None
