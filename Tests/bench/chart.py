"""The SVG elements of the charts."""

from collections.abc import Iterable

WIDTH = 860
LINE, MEAN, SHADE, GRID, TEXT = "#1f6fb2", "#c4500b", "#eef2f6", "#d5dae0", "#24292f"
MUTED = 'fill="#59636e"'


def text(x: float, y: float, content: str, anchor: str = "start", style: str = "") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}" {style}>{content}</text>'


def polyline(points: list[tuple[float, float]], color: str, width: float) -> str:
    return f'<polyline points="{" ".join(f"{x:.1f},{y:.1f}" for x, y in points)}" fill="none" stroke="{color}" stroke-width="{width}"/>'


def svg(title: str, height: int, parts: Iterable[str]) -> str:
    """The background is white, so that the chart is legible in a dark theme."""
    root = (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}" '
            f'font-family="Helvetica, Arial, DejaVu Sans, sans-serif" font-size="12" fill="{TEXT}">')
    return "\n".join([root, f"<title>{title}</title>", '<rect width="100%" height="100%" fill="white"/>', *parts, "</svg>", ""])
