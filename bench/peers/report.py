# SPDX-License-Identifier: Apache-2.0
"""Shows the times of all systems as a Markdown table and as an SVG plot."""
import math
import os
import pathlib
import platform
from xml.sax.saxutils import escape

from work import Times

Results = dict[str, Times]  # by system; the first is objd, and all have the same rows

# Each system has a shape of its own, for readers who cannot tell the colours apart.
_MARKS = {
    "objd": ("#0072b2", "M-6 0a6 6 0 1 0 12 0a6 6 0 1 0-12 0"),
    "Ray": ("#d55e00", "M-4.5-4.5h9v9h-9z"),
    "Redis": ("#009e73", "M0-6l6 11h-12z"),
    "Open MPI": ("#cc79a7", "M0-6l5 6l-5 6l-5-6z"),
}
_WIDTH, _LEFT, _RIGHT, _TOP, _ROW = 840, 265, 805, 66, 28


def rounded(value: float, digits: int) -> str:
    value = float(f"{value:.{digits}g}")
    return f"{value:,.0f}" if value >= 1000 else f"{value:g}"


def time_text(seconds: float) -> str:
    seconds = float(f"{seconds:.3g}")
    for unit, scale in (("s", 1.0), ("ms", 1e-3), ("us", 1e-6)):
        if seconds >= scale:
            return f"{rounded(seconds / scale, 3)} {unit}"
    return f"{rounded(seconds / 1e-9, 3)} ns"


def machine_text() -> str:
    lines = pathlib.Path("/proc/cpuinfo").read_text().splitlines()
    models = [line.partition(":")[2].strip() for line in lines if line.startswith("model name")]
    return (f"{len(os.sched_getaffinity(0))} CPUs ({(models or [platform.machine()])[0]}), "
            f"Linux {platform.release()}, Python {platform.python_version()}, TCP on loopback.")


def _rows(results: Results) -> list[str]:
    return list(next(iter(results.values())))


def table(results: Results) -> str:
    """The fastest time of a row is bold. A peer's time is followed by its ratio to objd's."""
    lines = [f"| work | {' | '.join(results)} |", "|---" * (1 + len(results)) + "|"]
    for row in _rows(results):
        times = [each[row] for each in results.values()]
        cells = [f"**{time_text(time)}**" if time == min(times) else time_text(time)
                 for time in times]
        for index in range(1, len(times)):
            cells[index] += f" ({rounded(times[index] / times[0], 2)}x)"
        lines.append(f"| {row} | {' | '.join(cells)} |")
    return "\n".join(lines) + "\n"


def label(x: float, y: float, words: str, anchor: str = "start", size: int = 13) -> str:
    return (f'<text x="{x:.1f}" y="{y}" text-anchor="{anchor}" font-size="{size}">'
            f"{escape(words)}</text>")


def _mark(system: str, x: float, y: float) -> str:
    colour, shape = _MARKS[system]
    return (f'<path transform="translate({x:.1f} {y})" d="{shape}" fill="{colour}" '
            'stroke="#fff" stroke-width="0.7"/>')


def _bands(rows: list[str]) -> list[str]:
    """Shades every other kind of work."""
    kinds = list(dict.fromkeys(row.split(",")[0] for row in rows))
    return [f'<rect x="0" y="{_TOP + index * _ROW}" width="{_WIDTH}" height="{_ROW}" '
            'fill="#f2f2f2"/>'
            for index, row in enumerate(rows) if kinds.index(row.split(",")[0]) % 2 == 0]


def plot(results: Results, captions: list[str]) -> str:
    """A line for each row of the table, and on it a mark for each system on a logarithmic axis."""
    rows = _rows(results)
    powers = [math.log10(time) for times in results.values() for time in times.values()]
    low, high = math.floor(min(powers)), math.floor(max(powers)) + 1
    bottom = _TOP + len(rows) * _ROW
    height = bottom + 34 + 16 * len(captions)

    def x_of(power: float) -> float:
        return _LEFT + (power - low) / (high - low) * (_RIGHT - _LEFT)

    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{_WIDTH}" height="{height}" '
             f'viewBox="0 0 {_WIDTH} {height}" font-family="sans-serif" fill="#222">',
             f'<rect width="{_WIDTH}" height="{height}" fill="#fff"/>', *_bands(rows),
             label(12, 24, "Time of one operation from Python (further left is faster)", size=15)]
    for power in range(low, high + 1):
        parts += [f'<path d="M{x_of(power):.1f} {_TOP}V{bottom}" stroke="#ccc"/>',
                  label(x_of(power), bottom + 16, time_text(10.0 ** power), "middle")]
    for index, system in enumerate(results):
        x = _LEFT + 100 * index
        parts += [_mark(system, x, _TOP - 16), label(x + 12, _TOP - 12, system)]
    for index, row in enumerate(rows):
        y = _TOP + index * _ROW + _ROW // 2
        parts.append(label(12, y + 4, row))
        # Each system is a little lower than the one before, so that equal times stay visible.
        parts += [_mark(system, x_of(math.log10(times[row])), y + 4 * place - 6)
                  for place, (system, times) in enumerate(results.items())]
    parts += [label(12, bottom + 40 + 16 * index, caption, size=11)
              for index, caption in enumerate(captions)]
    return "\n".join([*parts, "</svg>\n"])
