"""Draws latency as SVG, against its percentiles or against the rate. Both axes are logarithmic: each further nine, and each factor of ten,
takes the same room."""

import html
import math
import textwrap
from collections.abc import Callable
from typing import NamedTuple

Curve = dict[str, float]  # milliseconds by percentile
Points = list[tuple[float, ...]]  # a value of the horizontal axis, milliseconds, and optionally the two ends of their range

WIDTH, HEIGHT = 350, 260  # the size of one panel
LEFT, GAP, TOP, BOTTOM = 70, 25, 65, 75
LETTER_WIDTH, LINE_HEIGHT, CAP = 7, 17, 4  # of the caption; half of the stroke that ends a range
PERCENTILES = (50, 90, 99, 99.9, 99.99)
STROKES = ('stroke="#0969da"', 'stroke="#bc4c00" stroke-dasharray="7 3"', 'stroke="#57606a" stroke-dasharray="2 3"')


class Axis(NamedTuple):
    title: str
    ticks: list[float]
    share: Callable[[float], float]  # where a value lies, from 0 to 1


def text(x: float, y: float, words: str, anchor: str = "middle") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{html.escape(words)}</text>'


def line(points: list[tuple[float, float]], style: str = 'stroke="#d8dee4"') -> str:
    return f'<polyline points="{" ".join(f"{x:.1f},{y:.1f}" for x, y in points)}" fill="none" {style}/>'


def curve_style(index: int) -> str:
    return f'{STROKES[index % len(STROKES)]} stroke-width="2"'


def shown_points(curve: Curve) -> Points:
    return [(float(percent), ms) for percent, ms in curve.items() if float(percent) <= PERCENTILES[-1]]


def ticks_around(values: list[float]) -> list[float]:
    ticks = [digit * 10.0**power for power in range(-4, 7) for digit in (1, 2, 5)]
    low, high = max(t for t in ticks if t < min(values)), min(t for t in ticks if t > max(values))
    return [t for t in ticks if low <= t <= high]


def draw_panel(left: float, title: str, curves: list[Points], axis: Axis, ticks: list[float]) -> list[str]:
    def x(value: float) -> float:
        return left + WIDTH * axis.share(value)

    def y(ms: float) -> float:
        return TOP + HEIGHT * (1 - math.log(ms / ticks[0], ticks[-1] / ticks[0]))

    parts = [text(left + WIDTH / 2, TOP - 12, title), text(left + WIDTH / 2, TOP + HEIGHT + 36, axis.title)]
    for value in axis.ticks:
        parts += [line([(x(value), TOP), (x(value), TOP + HEIGHT)]), text(x(value), TOP + HEIGHT + 18, f"{value:g}")]
    for ms in ticks:
        parts += [line([(left, y(ms)), (left + WIDTH, y(ms))]), text(left - 6, y(ms) + 4, f"{ms:,g} ms", "end")]
    for index, curve in enumerate(curves):
        parts.append(line([(x(value), y(ms)) for value, ms, *_ in curve], curve_style(index)))
        color = STROKES[index % len(STROKES)].split()[0]
        for value, _, *ends in curve:
            if ends:
                parts.append(line([(x(value), y(ms)) for ms in ends], color))
                parts += [line([(x(value) - CAP, y(ms)), (x(value) + CAP, y(ms))], color) for ms in ends]
    return parts


def draw_panels(names: list[str], panels: dict[str, list[Points]], axis: Axis, caption: str) -> str:
    """panels: by title, a curve for each of the names. All panels have the same scale."""
    ticks = ticks_around([ms for curves in panels.values() for curve in curves for point in curve for ms in point[1:]])
    step = LEFT + WIDTH + GAP
    width = len(panels) * step
    captions = textwrap.wrap(caption, width // LETTER_WIDTH)
    height = TOP + HEIGHT + BOTTOM + LINE_HEIGHT * (len(captions) - 1)
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="13" role="img">',
        f"<title>Latency of {html.escape(' and '.join(names))}</title>",
        f'<rect width="{width}" height="{height}" fill="white"/>',
        *(text(width / 2, TOP + HEIGHT + BOTTOM - 12 + LINE_HEIGHT * number, words) for number, words in enumerate(captions)),
    ]

    for index, name in enumerate(names):
        left = LEFT + 200 * index
        parts += [line([(left, 20), (left + 30, 20)], curve_style(index)), text(left + 38, 24, name, "start")]
    for index, (title, curves) in enumerate(panels.items()):
        parts += draw_panel(LEFT + index * step, title, curves, axis, ticks)
    return "\n".join([*parts, "</svg>\n"])


def draw(names: list[str], panels: dict[str, list[Curve]], caption: str) -> str:
    first, last = 100 - PERCENTILES[0], 100 - PERCENTILES[-1]
    axis = Axis("percentile", list(PERCENTILES), lambda percent: math.log((100 - percent) / first, last / first))
    return draw_panels(names, {title: [shown_points(curve) for curve in curves] for title, curves in panels.items()}, axis, caption)


def draw_rates(names: list[str], panels: dict[str, list[Points]], caption: str) -> str:
    """The points have records a second."""
    scaled = {title: [[(rate / 1000, *ms) for rate, *ms in curve] for curve in curves] for title, curves in panels.items()}
    ticks = ticks_around([rate for curves in scaled.values() for curve in curves for rate, *_ in curve])
    axis = Axis("thousands of records a second", ticks, lambda rate: math.log(rate / ticks[0], ticks[-1] / ticks[0]))
    return draw_panels(names, scaled, axis, caption)
