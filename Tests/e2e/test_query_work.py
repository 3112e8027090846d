"""Replays MongoDB's recorded results and work; `rig/optimizer/work.py` describes the live run."""
from rig.optimizer import work

#: If 1 % of all cases are above the bound, a sample of 300 has more than this with probability 0.001.
EXCESS_COUNT_MAX = 9


def test_queries_examine_at_most_twice_what_mongodb_does(node, report):
    with work.connect(node) as session:
        results = [each for batch, answers in work.recorded() for each in work.outcomes(session, batch, answers)]
    report(f"Work against MongoDB's: {work.share(results):.1%} of {len(results)} queries are within the bound")
    assert len(results) == work.SAMPLE_DATASETS * work.CASES_PER_DATASET
    assert not work.differing(results), work.report(results)
    assert sum(not each.is_within_bound for each in results) <= EXCESS_COUNT_MAX, work.report(results)
