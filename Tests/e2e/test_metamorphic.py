"""Results do not depend on optimizations, plans, storage or pending writes; see `rig/optimizer/metamorphic.py`."""
import pytest

from rig.optimizer import metamorphic, workloads
from rig.scale import scaled

ROUNDS = scaled(1, 200, "NEXA_METAMORPHIC_ROUNDS")


@pytest.mark.parametrize("number", range(ROUNDS))
def test_every_way_to_run_a_query_gives_the_same_result(number, rng, tmp_path, report):
    # The plan cache needs 2,048 documents, and a parallel scan 8,192. Only the first round has to be quick.
    document_count, scale = (2100, 1) if number == 0 else (rng.choice([300, 2100, 2100, 10_000]), 4)
    chosen = [workloads.everyday(rng, document_count, 12 * scale), *(workloads.rewritable(rng, 25) for _ in range(3 * scale)),
              *(workloads.of_family(rng, name, 10 * scale) for name in workloads.FAMILIES)]
    counts, failures = metamorphic.run(rng, tmp_path, chosen)
    report(f"Metamorphic round {number}, {len(metamorphic.optimizations())} optimizations: " + ", ".join(f"{count} {name}" for name, count in counts.items()))
    assert not failures, f"{len(failures)} queries differ:\n" + "\n".join(sorted(failures, key=len)[:5])
    assert counts["compared"] > counts["queries"] and counts["page tokens"]
