"""The tables and the chart of deployed.py, as functions of its measurements."""

import itertools
import math
import statistics
from typing import NamedTuple

from chart import GRID, LINE, MEAN, TEXT, WIDTH, polyline, svg, text
from report import table

TARGET_MS = 20


class Step(NamedTuple):
    """The load at one rate. Rates are requests per second, and latencies milliseconds."""

    rate: float
    #: The arrivals, which differ from `rate` by chance.
    offered: float
    achieved: float
    p50: float
    p99: float
    read_p50: float
    read_p99: float
    write_p50: float
    write_p99: float
    #: CPU time per request of all members together.
    member_microseconds: float
    relay_microseconds: float
    generator_cores: float

    @property
    def keeps_up(self) -> bool:
        return self.achieved >= 0.95 * self.offered

    @property
    def meets_target(self) -> bool:
        return self.keeps_up and self.p99 <= TARGET_MS


#: The steps of each server by ascending rate. NexaDB comes first.
Curves = dict[str, list[Step]]


def best(steps: list[Step]) -> Step | None:
    return max((step for step in steps if step.meets_target), key=lambda step: step.rate, default=None)


def tables(curves: Curves) -> list[str]:
    ours, summary = best(curves["NexaDB"]), []
    highest = {name: max(step.achieved for step in steps) for name, steps in curves.items()}
    for name, steps in curves.items():
        step = best(steps)
        summary.append([name, f"{step.achieved:,.0f}" if step else "none of the rates",
                        f"{ours.achieved / step.achieved:.2f}" if ours and step else "-",
                        f"{highest[name]:,.0f}", f"{highest['NexaDB'] / highest[name]:.2f}"])
    rows = [[name, f"{s.rate:,.0f}", f"{s.achieved:,.0f}",
             *(f"{value:,.2f}" for value in (s.p50, s.p99, s.read_p50, s.read_p99, s.write_p50, s.write_p99)),
             f"{s.member_microseconds:,.0f}", f"{s.relay_microseconds:,.0f}", f"{s.generator_cores:.2f}"] for name, steps in curves.items() for s in steps]
    return [*table(["server", f"requests/s at a p99 of {TARGET_MS} ms", "NexaDB's ratio", "highest requests/s", "NexaDB's ratio"], summary),
            *table(["server", "offered/s", "achieved/s", "p50, ms", "p99, ms", "read p50", "read p99", "write p50", "write p99",
                    "members' CPU, µs/request", "relay's CPU, µs/request", "generator, cores"], rows)]


def rate_at_target(points: list[tuple[float, float]]) -> float | None:
    """Where a curve of (rate, p99) crosses the target, interpolated on logarithmic axes."""
    for (rate, p99), (next_rate, next_p99) in itertools.pairwise(points):
        if p99 <= TARGET_MS < next_p99:
            return rate * (next_rate / rate) ** math.log(TARGET_MS / p99, next_p99 / p99)
    return None


def paired_tables(ours: list[list[Step]], baseline: list[list[Step]]) -> list[str]:
    """Each argument has, for ascending rates, the steps of all rounds."""
    def median(steps: list[Step], field: str) -> float:
        return statistics.median(getattr(step, field) for step in steps)

    def cell(left: list[Step], right: list[Step], field: str) -> str:
        low, middle, high = statistics.quantiles((getattr(a, field) / getattr(b, field) for a, b in zip(left, right, strict=True)), method="inclusive")
        return f"{median(left, field):,.1f} / {median(right, field):,.1f}: {middle:.2f} ({low:.2f} to {high:.2f})"

    new, old = (rate_at_target([(median(steps, "achieved"), median(steps, "p99")) for steps in each]) for each in (ours, baseline))
    summary = [f"{new:,.0f}", f"{old:,.0f}", f"{new / old:.2f}"] if new and old else ["-"] * 3
    rows = [[f"{left[0].rate:,.0f}", *(cell(left, right, field) for field in ("achieved", "p50", "p99", "member_microseconds"))]
            for left, right in zip(ours, baseline, strict=True)]
    return [*table([f"requests/s at a p99 of {TARGET_MS} ms", "baseline", "ratio"], [summary]),
            "Each cell has this build, the baseline, and the median of the rounds' ratios with its quartiles.", "",
            *table(["offered/s", "achieved/s", "p50, ms", "p99, ms", "members' CPU, µs/request"], rows)]


HEIGHT, LEFT, RIGHT, TOP, BOTTOM = 460, 64, 30, 64, 48
COLORS = [LINE, MEAN, "#6e7781"]
DASHED = 'stroke-dasharray="5 4"'


def log_ticks(values: list[float], factors: tuple[int, ...]) -> list[float]:
    """The multiples of powers of ten that enclose the values."""
    ticks = [factor * 10.0 ** power for power in range(-3, 8) for factor in factors]
    low, high = max(tick for tick in ticks if tick < min(values)), min(tick for tick in ticks if tick > max(values))
    return [tick for tick in ticks if low <= tick <= high]


def chart(curves: Curves) -> str:
    """An SVG with logarithmic axes."""
    steps = [step for each in curves.values() for step in each if step.achieved]
    rates = log_ticks([step.achieved for step in steps], (1, 2, 5))
    latencies = log_ticks([TARGET_MS, *(value for step in steps for value in (step.p50, step.p99))], (1,))

    def x(rate: float) -> float:
        return LEFT + (WIDTH - LEFT - RIGHT) * math.log(rate / rates[0], rates[-1] / rates[0])

    def y(latency: float) -> float:
        return HEIGHT - BOTTOM - (HEIGHT - TOP - BOTTOM) * math.log(latency / latencies[0], latencies[-1] / latencies[0])

    title = "Latency against throughput in the deployed case"
    parts = [text(LEFT, 22, f"{title}, ms: p99 solid, p50 dashed", style='font-size="13"'),
             text((LEFT + WIDTH - RIGHT) / 2, HEIGHT - 10, "achieved throughput, requests/s", "middle")]
    for rate in rates:
        parts += [polyline([(x(rate), TOP), (x(rate), HEIGHT - BOTTOM)], GRID, 0.7), text(x(rate), HEIGHT - BOTTOM + 18, f"{rate:,g}", "middle")]
    for latency in [*latencies, TARGET_MS]:
        parts += [polyline([(LEFT, y(latency)), (WIDTH - RIGHT, y(latency))], TEXT if latency == TARGET_MS else GRID, 0.7),
                  text(LEFT - 6, y(latency) + 4, f"{latency:,g}", "end")]
    for index, (name, each) in enumerate(curves.items()):
        color, top, shown = COLORS[index], best(each), [step for step in each if step.achieved]
        label = f"{name}: {top.achieved:,.0f}/s at {TARGET_MS} ms" if top else name
        parts += [text(LEFT + index * 260, 46, label, style=f'fill="{color}" font-weight="bold"'),
                  polyline([(x(step.achieved), y(step.p99)) for step in shown], color, 2),
                  f"<g {DASHED}>{polyline([(x(step.achieved), y(step.p50)) for step in shown], color, 1)}</g>",
                  *(f'<circle cx="{x(step.achieved):.1f}" cy="{y(step.p99):.1f}" r="{5 if step is top else 2.5}" fill="{color}"/>' for step in shown)]
    return svg(title, HEIGHT, parts)
