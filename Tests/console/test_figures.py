"""The arithmetic behind the charts and the topology, against values worked out by hand."""
import pytest


@pytest.fixture
def run(console):
    """`run("scale", "(m, x) => m.valueTicks(x)", 7)` calls a function with a module of panels/."""
    console.open("#/nowhere")
    return lambda module, function, argument=None: console.page.evaluate(
        f"async (argument) => ({function})(await import('./panels/{module}.js'), argument)", argument)


def test_the_parser_reads_escapes_exponents_and_timestamps(run):
    text = '# HELP a b\na{name="x\\"} 1,y=\\\\n\\n",le="+Inf"} 1e-06\na{name="z"} 2 1700000000\nb -Inf\nnot a sample\n'
    assert run("prometheus", "(m, text) => [...m.parseMetrics(text)]", text) == [
        ["a", [{"labels": {"name": 'x"} 1,y=\\n\n', "le": "+Inf"}, "value": 1e-6}, {"labels": {"name": "z"}, "value": 2}]],
        ["b", [{"labels": {}, "value": float("-inf")}]]]


@pytest.mark.parametrize("fraction, before, after, expected", [
    (0.5, [100, 100, 100], [110, 130, 130], 1.25),  # the 15th of 30 is the 5th of 20 in (1, 2]
    (0.5, [0, 0, 0], [10, 10, 10], 0.5),
    (0.99, [0, 0, 0], [1, 1, 10], 2),  # beyond the last finite bound
    (0.5, [5, 9, 9], [5, 9, 9], None),
    (0.5, [50, 90, 90], [0, 4, 4], 1.5),  # the counters were reset
])
def test_quantiles_cover_only_the_interval(run, fraction, before, after, expected):
    assert run("prometheus", """(m, [fraction, ...readings]) => m.quantile(fraction,
        ...readings.map((counts) => new Map([1, 2, Infinity].map((bound, i) => [bound, counts[i]]))))""",
               [fraction, before, after]) == expected


ADD_READINGS = """async (m, readings) => {
    const { parseMetrics } = await import("./panels/prometheus.js");
    const history = new m.History();
    for (const [seconds, uptime, count] of readings) {
        history.add(seconds * 1000, uptime === null ? null : parseMetrics(
            `nexadb_uptime_seconds ${uptime}\\nnexadb_request_seconds_count{class="read"} ${count}`));
    }
    return history.points.map((point) => point.isUnreachable ? "down" : point.values.read ?? null);
}"""


def test_no_rate_spans_an_outage_a_restart_or_an_absence(run):
    readings = [[0, 10, 100], [2, 12, 300], [4, None, 0], [6, 16, 900], [8, 20, 940],
                [10, 1, 5000], [12, 3, 5002], [100, 91, 9000], [102, 93, 9010]]
    assert run("history", ADD_READINGS, readings) == [None, 100, "down", None, 10, None, 1, None, None, 5]


def test_the_history_keeps_a_quarter_of_an_hour(run):
    assert len(run("history", ADD_READINGS, [[t, t, t] for t in range(0, 3000, 10)])) == 91


def test_load_rates_handle_new_idle_and_recreated_collections(run):
    def load(uptime, **rows):
        return {"uptime_seconds": uptime, "collections": [
            {"database": "d", "collection": name, "reads": reads, "writes": 0, "queries": 0, "documents_examined": 0, "busy_ms": busy}
            for name, (reads, busy) in rows.items()]}
    before, after = load(10, idle=(5, 5), recreated=(90, 90)), load(12, idle=(5, 5), recreated=(4, 2), new=(20, 8))
    rates = "(m, readings) => m.loadRates(...readings)?.map((row) => [row.collection, row.reads, row.busy_ms])"
    assert run("history", rates, [before, after]) == [["new", 10, 4], ["recreated", 2, 1]]
    assert run("history", rates, [after, before]) is None


def test_axes_have_round_ticks(run):
    assert run("scale", "(m) => [m.valueTicks(0.3), m.valueTicks(7), m.valueTicks(1000), m.valueTicks(5000, true)]") == [
        [0, 0.1, 0.2, 0.3], [0, 2, 4, 6, 8], [0, 500, 1000], [0, 2048, 4096, 6144]]
    assert run("scale", "(m) => [m.logTicks([0, 0.03, 15]), m.logTicks([])]") == [[0.01, 0.1, 1, 10, 100], [0.1, 1, 10]]
    assert run("scale", "(m) => m.timeTicks(1000, 61000, 4)") == [15000, 30000, 45000, 60000]
