# SPDX-License-Identifier: Apache-2.0
"""Shows the rows as a Markdown table and as an SVG plot."""
import math

from report import label, rounded, time_text
from timing import Row

_WIDTH, _LEFT, _RIGHT, _TOP, _ROW = 960, 560, 910, 44, 22
_FASTER, _SLOWER = "#0072b2", "#d55e00"


def table(rows: list[Row]) -> str:
    lines = ["| work | objd | baseline in the same run | speed-up | aim | met |", "|---" * 6 + "|"]
    for row in rows:
        aim = "- | -" if row.aim is None else \
            f">= {rounded(row.aim, 2)} | {'yes' if row.speed_up >= row.aim else '**no**'}"
        lines.append(f"| {row.work} | {time_text(row.seconds)} | {row.baseline}: "
                     f"{time_text(row.baseline_seconds)} | {rounded(row.speed_up, 3)} | {aim} |")
    return "\n".join(lines) + "\n"


def plot(rows: list[Row], captions: list[str]) -> str:
    """A bar for each row, from 1 to its speed-up on a logarithmic axis, and a tick for its aim."""
    powers = [math.log2(each) for row in rows for each in (row.speed_up, row.aim or 1, 1)]
    low, high = math.floor(min(powers)), math.floor(max(powers)) + 1
    bottom = _TOP + len(rows) * _ROW
    height = bottom + 34 + 16 * len(captions)

    def x_of(ratio: float) -> float:
        return _LEFT + (math.log2(ratio) - low) / (high - low) * (_RIGHT - _LEFT)

    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{_WIDTH}" height="{height}" '
             f'viewBox="0 0 {_WIDTH} {height}" font-family="sans-serif" fill="#222">',
             f'<rect width="{_WIDTH}" height="{height}" fill="#fff"/>',
             label(12, 24, "Speed-up of objd over the baseline (right of 1 is faster; a black "
                           "tick is an aim)", size=15)]
    for power in range(low, high + 1):
        x = x_of(2.0 ** power)
        parts += [f'<path d="M{x:.1f} {_TOP}V{bottom}" stroke="{"#ccc" if power else "#666"}"/>',
                  label(x, bottom + 16, f"1/{2 ** -power}" if power < 0 else str(2 ** power),
                        "middle", 11)]
    for index, row in enumerate(rows):
        y = _TOP + index * _ROW + _ROW // 2
        colour = _FASTER if row.speed_up >= 1 else _SLOWER
        parts += [label(_LEFT - 10, y + 4, f"{row.work} ({row.baseline})", "end", 12),
                  f'<path d="M{x_of(1):.1f} {y}H{x_of(row.speed_up):.1f}" stroke="{colour}" '
                  'stroke-width="12"/>',
                  label(_WIDTH - 10, y + 4, rounded(row.speed_up, 2), "end", 12)]
        if row.aim is not None:
            parts.append(f'<path d="M{x_of(row.aim):.1f} {y - 9}v18" stroke="#000" '
                         'stroke-width="2"/>')
    parts += [label(12, bottom + 40 + 16 * index, caption, size=11)
              for index, caption in enumerate(captions)]
    return "\n".join([*parts, "</svg>\n"])
