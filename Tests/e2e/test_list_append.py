"""The checker of transaction histories, on a history of each anomaly and on generated ones."""
import itertools

import pytest

from rig.list_append import ABORTED, APPEND, READ, UNKNOWN, Transaction, check
from rig.scale import scaled


def t(text, began=0, ended=9, **fields):
    """`x+1` appends 1 to x, and `x=12` reads x as [1, 2]. By default all transactions overlap."""
    return Transaction([(APPEND, word[0], int(word[2:])) if word[1] == "+" else (READ, word[0], [*map(int, word[2:])]) for word in text.split()],
                       began, ended, **fields)


def state(text):
    return {key: values for _, key, values in t(text).operations}


# The history, its final state, and the anomalies.
CASES = {
    "empty": ([], "", []),
    "serial": ([t("x= x+1 x=1", 0, 1), t("x+2 x=12 y+3", 2, 3), t("x=12 y=3", 4, 5)], "x=12 y=3", []),
    "overlapping transactions commit in any order": ([t("x+1", 0, 2), t("x+2", 1, 3), t("x=", 2, 4)], "x=21", []),
    "dirty write": ([t("x+1 y+1"), t("x+2 y+2")], "x=12 y=21", ["G0"]),
    "interleaved appends": ([t("x+1 x+3"), t("x+2")], "x=123", ["G0"]),
    "aborted read": ([t("x+1", outcome=ABORTED), t("x=1")], "", ["G1a"]),
    "aborted append survives": ([t("x+1", outcome=ABORTED), t("x+2")], "x=12", ["G1a"]),
    "intermediate read": ([t("x+1 x+2"), t("x=1")], "x=12", ["G1b"]),
    "circular information flow": ([t("x+1 y=2"), t("y+2 x=1")], "x=1 y=2", ["G1c"]),
    "cycle of a read and a write dependency": ([t("x+1 y+1"), t("x=1 y+2")], "x=1 y=21", ["G1c"]),
    "read skew": ([t("x+1 y+1"), t("x= y=1")], "x=1 y=1", ["G-single"]),
    "lost update": ([t("x= x+1"), t("x= x+2")], "x=12", ["G-single"]),
    "write skew": ([t("x= y+1"), t("y= x+2")], "x=2 y=1", ["G2"]),
    "long fork, also on followers": ([t("x+1"), t("y+1"), t("x=1 y=", is_strict=False), t("x= y=1", is_strict=False)], "x=1 y=1", ["G2"]),
    "two separate cycles": ([t("x= y+1"), t("y= x+2"), t("a+1 b+1"), t("a+2 b+2")], "x=2 y=1 a=12 b=21", ["G0", "G2"]),
    "stale read": ([t("x+1", 0, 1), t("y+1", 0, 2), t("x=", 3, 4)], "x=1 y=1", ["G-single-realtime"]),
    "stale read on a follower": ([t("x+1", 0, 1), t("x=", 3, 4, is_strict=False)], "x=1", []),
    "leader behind a follower": ([t("x+1"), t("x=1", 1, 2, is_strict=False), t("x=", 3, 4)], "x=1", ["G-single-realtime"]),
    "write into the past": ([t("x+1", 0, 1), t("x+2", 2, 3)], "x=21", ["G0-realtime"]),
    "read of the future": ([t("x=1", 0, 1), t("x+1", 2, 3)], "x=1", ["G1c-realtime"]),
    "two anti-dependencies and real time": ([t("x+1", 0, 1), t("y=", 2, 3), t("x= y+1")], "x=1 y=1", ["G2-realtime"]),
    "own append is missing": ([t("x+1 x=")], "x=1", ["internal"]),
    "non-repeatable read": ([t("x+1"), t("x= x=1")], "x=1", ["internal"]),
    "own later append is visible": ([t("x=1 x+1")], "x=1", ["internal"]),
    "own appends are reordered": ([t("x+1 x+2")], "x=21", ["internal"]),
    "applied twice": ([t("x+1")], "x=11", ["duplicate"]),
    "read twice": ([t("x+1"), t("x=11")], "x=1", ["duplicate"]),
    "value from nowhere": ([t("x=7")], "", ["garbage"]),
    "lost append": ([t("x+1"), t("x+2")], "x=2", ["lost"]),
    "diverging reads": ([t("x+1"), t("x+2"), t("x=21")], "x=12", ["incompatible-order"]),
    "reads of an aborted transaction are provisional": ([t("x+1 y+1"), t("x= y=1", outcome=ABORTED)], "x=1 y=1", []),
    "unknown and never committed": ([t("y= x+1", outcome=UNKNOWN), t("x= y+1")], "y=1", []),
    "unknown and committed late": ([t("x+1", 0, 1, outcome=UNKNOWN), t("x=", 2, 3), t("x=1", 4, 5)], "x=1", []),
    "unknown and committed in a cycle": ([t("y= x+1", outcome=UNKNOWN), t("x= y+1")], "x=1 y=1", ["G2"]),
    "unknown and committed in part": ([t("x+1 y+1", outcome=UNKNOWN)], "x=1", ["lost"]),
    "unknown, read and then rolled back": ([t("x+1", outcome=UNKNOWN), t("x=1")], "", ["incompatible-order"]),
}


@pytest.mark.parametrize("case", CASES)
def test_history(case):
    history, final, expected = CASES[case]
    assert sorted(anomaly.kind for anomaly in check(history, state(final))) == expected


def execute(program, lists):
    """Applies the appends to `lists`, and returns the operations with the results of the reads."""
    operations = []
    for kind, key, value in program:
        if kind == APPEND:
            lists[key] = [*lists.get(key, []), value]
        operations.append((kind, key, value if kind == APPEND else lists.get(key, [])))
    return operations


def has_serial_order(history, final):
    def explains(order):
        lists = {}
        return (not any(later.ended < earlier.began for earlier, later in itertools.combinations(order, 2))
                and all(execute(each.operations, lists) == each.operations for each in order) and lists == final)
    return any(map(explains, itertools.permutations(history)))


def test_the_verdict_is_that_of_trying_every_serial_order(rng):
    """Transactions read from a random earlier snapshot, and have random times."""
    verdicts, values = {True: 0, False: 0}, itertools.count()
    while min(verdicts.values()) < scaled(100, 10_000):
        history, states = [], [{}]
        for number in range(4):
            program = [(rng.choice([APPEND, READ]), rng.choice("xyz"), next(values)) for _ in range(rng.randint(1, 3))]
            began = number + rng.uniform(-2, 2)
            history.append(Transaction(execute(program, dict(rng.choice(states[-2:]))), began, began + rng.uniform(0, 3)))
            states.append(dict(states[-1]))
            execute(program, states[-1])
        expected = has_serial_order(history, states[-1])
        assert (check(history, states[-1]) == []) == expected, history
        verdicts[expected] += 1


def test_one_stale_read_is_found_in_a_long_history(rng):
    lists, values, count = {}, itertools.count(), scaled(2000, 100_000)
    history = [Transaction(execute([(rng.choice([APPEND, READ]), str(number // 4 + rng.randrange(8)), next(values)) for _ in range(4)], lists),
                           number, number + rng.uniform(0, 8)) for number in range(count)]
    assert check(history, lists) == []
    history.append(Transaction([(READ, next(iter(lists)), [])], count, count + 1))
    assert [anomaly.kind for anomaly in check(history, lists)] == ["G-single-realtime"]
