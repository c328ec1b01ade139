"""Draws factors as bars on a logarithmic axis, as an SVG of a few kilobytes without a background."""

import math
from html import escape

GREY, BLUE, ORANGE = "#787e87", "#2f81f7", "#d9730d"  # readable on white and on black
WIDTH, LABELS_END, FACTORS_END, AXIS_START, AXIS_END, TOP, LINE = 760, 300, 345, 360, 745, 60, 16
TICKS = (0.01, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 1000)
MARKS = ("m-4 0a4 4 0 0 0 8 0a4 4 0 0 0-8 0", "m-5 0l5 5l5-5l-5-5z", "m-4-4h8v8h-8z")
MARK_FILLS = ("#fff", "#24292f")


def text(x: float, y: float, anchor: str, content: str, more: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y}" text-anchor="{anchor}"{more}>{escape(content)}</text>'


def mark(x: float, y: float, series: int) -> str:
    shape, fill = MARKS[series % len(MARKS)], MARK_FILLS[series % len(MARK_FILLS)]
    return f'<path d="M{x:.0f} {y - 4}{shape}" fill="{fill}" stroke="{GREY}"/>'


def draw(title: str, series: list[str], groups: dict[str, dict[str, list[float]]]) -> str:
    """Returns the chart. `groups[heading][label]` is a row, with one factor for each series. Each factor gets
    a mark, and the row's bar extends to its lowest factor."""
    factors = [0.5, 10, *(factor for group in groups.values() for row in group.values() for factor in row)]
    low, high = min(factors), max(factors)

    def position(factor: float) -> int:
        return round(AXIS_START + (AXIS_END - AXIS_START) * math.log(factor / low, high / low))

    rows, y = [], TOP
    for heading, group in groups.items():
        y += LINE + 6
        rows.append(text(LABELS_END, y, "end", heading, ' font-weight="bold"'))
        for label, row in group.items():
            y += LINE
            factor = min(row)
            start, end = sorted((position(1), position(factor)))
            colour = BLUE if factor >= 1 else ORANGE
            rows.append(text(LABELS_END, y, "end", label))
            rows.append(f'<path d="M{start} {y - 4}H{end}" stroke="{colour}" stroke-width="10"/>')
            rows += [mark(position(each), y, number) for number, each in enumerate(row)]
            rounded = f"{factor:.0f}×" if factor >= 9.95 else f"{factor:#.2g}×"
            rows.append(text(FACTORS_END, y, "end", rounded))
    axis = [text((AXIS_START + AXIS_END) / 2, LINE, "middle", title, ' font-weight="bold"')]
    for number, name in enumerate(series):
        left, line = AXIS_START + (AXIS_END - AXIS_START) * number / len(series), 2 * LINE + 4
        axis += [mark(left, line, number), text(left + 10, line, "start", f"over {name}")]
    for tick in (tick for tick in TICKS if low <= tick <= high):
        x, opacity = position(tick), 1 if tick == 1 else 0.25
        axis.append(f'<path d="M{x} {TOP + 6}V{y + 6}" stroke="{GREY}" opacity="{opacity}"/>')
        axis.append(text(x, TOP, "middle", f"{tick:g}"))
    size = f'width="{WIDTH}" height="{y + LINE}" viewBox="0 0 {WIDTH} {y + LINE}"'
    font = f'font-family="sans-serif" font-size="12" fill="{GREY}"'
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" {size} {font}>', *axis, *rows, "</svg>\n"])
