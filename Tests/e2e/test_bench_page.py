"""The generated parts of the page of benchmarks."""
import sys

import pytest

from rig.node import ROOT

sys.path.append(str(ROOT / "Tests/bench"))
import headline  # noqa: E402
import page  # noqa: E402
import page_tables  # noqa: E402
from report import Results  # noqa: E402


def test_each_marked_section_has_a_run():
    marked = {name for name, _ in page_tables.SECTION.findall(headline.PAGE.read_text())}
    assert len(marked) > 10 and marked <= {*page_tables.TABLES, "sizes", "run"}
    assert page_tables.TABLES.keys() == page.RUNS.keys()


def test_results_replace_only_their_section_and_reach_the_chart():
    rates = [("NexaDB", 1, 3000), ("NexaDB", 1, 1000), ("NexaDB", 1, 2000), ("MongoDB 7.0.34", 1, 500), ("NexaDB", 16, 900), ("MongoDB 7.0.34", 16, 1000)]
    results = Results({"what": "by key", "peer": peer, "connections": connections, "rate": rate} for peer, connections, rate in rates)
    text, unused = page_tables.filled("Before.\n<!-- cached -->\n| old |\n<!-- end -->\nAfter.\n", {"cached": page_tables.documents(results), "lag": []})
    assert text.startswith("Before.\n<!-- cached -->\n\n| workload |") and text.endswith("| by key | 2,000 | 4.00 | 900 | **0.90** |\n\n<!-- end -->\nAfter.\n")
    assert unused == ["lag"]
    assert headline.ratios(text) == {"MongoDB 7.0, queries": [4, 0.9]}


def test_the_rates_of_channels_need_every_client():
    lines = [f"{name:10}    225,510  1,259,415           1.17   0.90   1.50" for name in page_tables.CLIENTS]
    assert page_tables.channel_rates("\n".join(lines))[0] == {"client": "Python", "plain": 225_510, "channel": 1_259_415, "ratio": 1.17}
    with pytest.raises(OSError, match="has not measured rust"):
        page_tables.channel_rates("\n".join([*lines[:-1], "rust       skipped: no cargo"]))
