"""Replays MongoDB's recorded results and work; `rig/optimizer/work.py` describes the live run."""
from rig.optimizer import work


def test_queries_examine_at_most_twice_what_mongodb_does(node, report):
    with work.connect(node) as session:
        results = [each for batch, answers in work.recorded() for each in work.outcomes(session, batch, answers)]
    report(f"Work against MongoDB's: {work.share(results):.1%} of {len(results)} queries are within the bound")
    assert len(results) == work.SAMPLE_DATASETS * work.CASES_PER_DATASET
    assert not work.differing(results), work.report(results)
    assert work.share(results) >= work.SHARE_MIN, work.report(results)
