"""The verdict and the chart of soak.py, as functions of its samples."""

import collections
import itertools
import math
import statistics
from collections.abc import Callable
from typing import NamedTuple

from chart import GRID, LINE, MEAN, MUTED, SHADE, WIDTH, polyline, svg, text
from report import number, table

TOLERANCE = 0.1


def rate(samples: list[dict]) -> float:
    return sum(s["requests"] for s in samples) / sum(s["seconds"] for s in samples)


def p99(samples: list[dict]) -> float:
    """Milliseconds, over all requests of the samples; not a number if there was no response."""
    counts: collections.Counter[int] = collections.Counter()
    for sample in samples:
        counts.update(dict(sample["latencies"]))
    left = counts.total() * 0.99
    for microseconds in sorted(counts):
        if (left := left - counts[microseconds]) <= 0:
            return microseconds / 1000
    return math.nan


def mean_mebibytes(field: str) -> Callable[[list[dict]], float]:
    return lambda samples: statistics.mean(s[field] for s in samples) / (1 << 20)


class Measure(NamedTuple):
    name: str
    unit: str
    of: Callable[[list[dict]], float]
    #: 1 if more is better, -1 if less is, 0 if the verdict ignores it.
    direction: int


MEASURES = [Measure("rate", "requests/s", rate, 1), Measure("p99", "ms", p99, -1),
            Measure("resident memory", "MiB", mean_mebibytes("resident"), 0), Measure("disk", "MiB", mean_mebibytes("disk"), -1)]


def windows(samples: list[dict]) -> list[list[dict]]:
    """The first and the last sixth after the warm-up; none if the run ended too early."""
    measured = [s for s in samples if not s["is_warm_up"]]
    count = len(measured) // 6
    return [measured[:count], measured[-count:]] if count else []


def change(measure: Measure, samples: list[dict]) -> float:
    first, last = map(measure.of, windows(samples))
    return last / first - 1 if first else math.nan


def judge(measure: Measure, samples: list[dict]) -> str:
    """A window without responses counts as worse."""
    if not measure.direction:
        return ""
    gain = change(measure, samples) * measure.direction
    return "within 10 %" if abs(gain) <= TOLERANCE else "better" if gain > 0 else "worse"


def degraded(samples: list[dict]) -> list[str]:
    return [measure.name for measure in MEASURES if judge(measure, samples) == "worse"]


def progress(samples: list[dict]) -> str:
    last = samples[-1]
    figures = "  ".join(f"{measure.name} {number(measure.of(samples))} {measure.unit}" for measure in MEASURES)
    return f"{last['time'] / 60:5.1f} min  {figures}  errors {last['errors'] + last['wrong']}{'  (warm-up)' if last['is_warm_up'] else ''}"


def summary(samples: list[dict], faults: list[str]) -> list[str]:
    lines = [f"**Failed: {'; '.join(faults)}.**" if faults else "No request failed; all results and the final contents are correct.", ""]
    if not (both := windows(samples)):
        return lines
    minutes = f"{sum(s['seconds'] for s in both[0]) / 60:.2g} min"
    lines += table(["", f"first {minutes}", f"last {minutes}", "change", ""], (
        [f"{m.name}, {m.unit}", *(number(m.of(window)) for window in both), f"{change(m, samples) * 100:+.1f} %", judge(m, samples)] for m in MEASURES))
    outside = [f"{m.name} is {verdict}" for m in MEASURES if (verdict := judge(m, samples)) in ("better", "worse")]
    share = (samples[-1]["generator_cpu"] - samples[0]["generator_cpu"]) / sum(s["seconds"] for s in samples[1:])
    verdict = "failed" if faults else f"not within 10 %: {', '.join(outside)}" if outside else "rate, p99 and disk are within 10 %"
    return [*lines, f"Verdict: {verdict}. {sum(s['requests'] for s in samples):,} requests; the generator used {share * 100:.0f} % of a core.", ""]


# The chart

LEFT, RIGHT, TOP, PANEL_HEIGHT, PLOT_HEIGHT = 64, 20, 72, 142, 100


def tick_step(span: float, count: int) -> float:
    """The least of 1, 2 and 5 times a power of ten that covers `span` in `count` steps."""
    power = 10 ** math.floor(math.log10(span / count))
    return next(factor * power for factor in (1, 2, 5, 10) if factor * power * count >= span)


def panel(measure: Measure, samples: list[dict], top: float, x: Callable[[float], float]) -> list[str]:
    """The axis starts at zero. A sample without responses leaves a gap in the p99."""
    values = [(s["time"], measure.of([s])) for s in samples]
    highest = max((value for _, value in values if value > 0), default=1)
    step = tick_step(highest, 4)
    ticks = math.ceil(highest / step)

    def y(value: float) -> float:
        return top + PLOT_HEIGHT * (1 - value / (ticks * step))

    spans = [(x(each[0]["time"] - each[0]["seconds"]), x(each[-1]["time"]), measure.of(each)) for each in windows(samples)]
    parts = [f'<rect x="{left:.1f}" y="{top}" width="{right - left:.1f}" height="{PLOT_HEIGHT}" fill="{SHADE}"/>' for left, right, _ in spans]
    for value in (tick * step for tick in range(ticks + 1)):
        parts += [polyline([(LEFT, y(value)), (WIDTH - RIGHT, y(value))], GRID, 0.7), text(LEFT - 6, y(value) + 4, f"{value:,g}", "end")]
    for is_gap, run in itertools.groupby(values, lambda point: math.isnan(point[1])):
        parts += [] if is_gap else [polyline([(x(time), y(value)) for time, value in run], LINE, 1.2)]
    parts += [polyline([(left, y(value)), (right, y(value))], MEAN, 2) for left, right, value in spans if not math.isnan(value)]
    parts.append(text(LEFT, top - 8, f"{measure.name}, {measure.unit}", style='font-weight="bold"'))
    if spans:
        label = f"first {number(spans[0][2])}, last {number(spans[1][2])} ({change(measure, samples) * 100:+.1f} %)"
        parts.append(text(WIDTH - RIGHT, top - 8, label, "end", f'fill="{MEAN}"'))
    return parts


def chart(samples: list[dict], title: str) -> str:
    """An SVG with one panel for each measure."""
    height = TOP + len(MEASURES) * PANEL_HEIGHT + 4
    parts = [text(LEFT, 22, title, style='font-size="13"'),
             text(LEFT, 40, "Shaded: the first and the last sixth after the warm-up, each with its overall value.", style=MUTED)]
    if samples:
        minutes = samples[-1]["time"] / 60

        def x(seconds: float) -> float:
            return LEFT + (WIDTH - LEFT - RIGHT) * seconds / 60 / minutes

        for index, measure in enumerate(MEASURES):
            parts += panel(measure, samples, TOP + index * PANEL_HEIGHT, x)
        step = tick_step(minutes, 8)
        parts += [text(x(tick * step * 60), height - 28, f"{tick * step:g}", "middle") for tick in range(int(minutes / step) + 1)]
        parts.append(text((LEFT + WIDTH - RIGHT) / 2, height - 10, "minutes", "middle"))
    return svg(title, height, parts)
